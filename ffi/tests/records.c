/* Structs in both directions: options, their growth, and results. */
#include "harness.h"

static void wrong_options_are_refused(void) {
  const char *const tunings[] = {"tick=1", "tick_ms", "tick_ms=1B", "tick_ms=-1", "cluster=1"};
  libraft_node_options options = node_options(1, fresh_directory());
  libraft_credentials empty = {.struct_size = sizeof empty};
  libraft_node *node = NULL;
  for (size_t i = 0; i < sizeof tunings / sizeof *tunings; i++) {
    options.tuning = tunings[i];
    EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_node_open(&options, &node, &failure));
  }
  options.tuning = NULL;
  options.credentials = &empty;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_node_open(&options, &node, &failure));
  options.struct_size = sizeof &options;
  EXPECT(LIBRAFT_ERR_INVALID_SIZE, libraft_node_open(&options, &node, &failure));
}

static void structs_of_an_older_or_a_newer_header_work_also_in_arrays(void) {
  struct {
    libraft_initial_member known;
    uint64_t added;
  } members[] = {{{sizeof *members, 2, fresh_address()}, 0},
                 {{sizeof *members, 1, fresh_address()}, 1}};
  libraft_group_options older = {
      .struct_size = offsetof(libraft_group_options, tuning), .group_id = 1, .tuning = "never read",
      .initial_members = &members->known, .initial_members_count = 2};
  world w = {open_node(1, fresh_directory()), NULL, memory_new()};
  libraft_state_machine machine = memory_machine(w.memory);
  EXPECT(LIBRAFT_ERR_INVALID_SIZE,
         libraft_group_start(w.node, &older, &machine, &w.group, &failure));
  memory_free(w.memory); /* a refused state machine is destroyed */
  machine = memory_machine(w.memory = memory_new());
  members[1].added = 0;
  OK(libraft_group_start(w.node, &older, &machine, &w.group, &failure));
  close_world(&w);
}

static void check_text(const char *text, const char *part) {
  CHECK(strstr(text, part) != NULL);
  libraft_free(text);
}

static void a_node_and_its_group_describe_themselves(void) {
  world w = {open_node(1, fresh_directory()), NULL, memory_new()};
  libraft_state_machine machine = memory_machine(w.memory);
  libraft_initial_member self = {sizeof self, 1, "127.0.0.1:0"};
  libraft_group_options options = {
      .struct_size = sizeof options, .group_id = 7, .initial_members = &self,
      .initial_members_count = 1,
      .tuning = " refuse_emptied_nodes=1\nsnapshot_entries=0"};
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  OK(libraft_group_wait_ready(w.group, NULL, NULL, &failure));
  OK(libraft_node_limit_snapshots(w.node, 1, 1, &failure));
  OK(libraft_node_drain(w.node, NULL, NULL, &failure));

  const libraft_node_status *node = NULL;
  const libraft_member *const *members = NULL;
  const uint64_t *ids = NULL;
  size_t count = 0;
  OK(libraft_node_get_status(w.node, &node, &failure));
  OK(libraft_group_members(w.group, &members, &count, &failure));
  CHECK(node->struct_size == sizeof *node && node->drained && node->failure == NULL);
  CHECK(count == 1 && strcmp(members[0]->incarnation, node->incarnation) == 0);
  OK(libraft_node_groups(w.node, &ids, &count, &failure));
  CHECK(count == 1 && ids[0] == 7);
  libraft_free(node);
  libraft_free(members);
  libraft_free(ids);
  libraft_free(&count); /* ignored */

  const char *text = NULL;
  OK(libraft_node_metrics(w.node, &text, &failure));
  check_text(text, "# TYPE libraft_");
  OK(libraft_node_diagnostics(w.node, &text, &failure));
  check_text(text, "{\"cluster\":\"tests\",\"node_id\":1,");
  OK(libraft_group_diagnostics(w.group, &text, &failure));
  check_text(text, "},\"members\":[{\"raft_id\":1,");
  EXPECT(LIBRAFT_ERR_GROUP_EXISTS, libraft_node_forget_group(w.node, 7, NULL, NULL, &failure));
  close_world(&w);
}

static void a_backup_is_found_restored_and_removed(void) {
  world w = open_world();
  libraft_storage *archive = NULL;
  const libraft_backup *backup = NULL;
  const libraft_backup_list *list = NULL;
  OK(libraft_storage_open_directory(fresh_directory(), &archive, &failure));
  OK(libraft_group_propose(w.group, "state", 5, NULL, NULL, &failure));
  GET(get_backup, &backup, libraft_group_backup, w.group, archive);
  close_world(&w);
  CHECK(backup->voters == 1 && !backup->is_deleted);
  libraft_find_options older = {
      .struct_size = sizeof older, .before_seconds = backup->made_at_seconds - 1};
  GET(get_backup, &backup, libraft_find_backup, archive, 1, &older);
  CHECK(backup == NULL);
  GET(get_backup_list, &list, libraft_list_backups, archive);
  CHECK(list->backups_count == 1 && list->backups[0]->bytes == 5 && !list->problems_count);

  w = (world){open_node(1, fresh_directory()), NULL, memory_new()};
  libraft_state_machine machine = memory_machine(w.memory);
  libraft_initial_member self = {sizeof self, 1, "127.0.0.1:0"};
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1,
                                   .restore_from = archive,
                                   .initial_members = &self, .initial_members_count = 1};
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  OK(libraft_group_wait_ready(w.group, NULL, NULL, &failure));
  CHECK_EQ(w.memory->length, 5);
  close_world(&w);

  OK(libraft_remove_backups(archive, "1", NULL, NULL, &failure));
  GET(get_backup, &backup, libraft_find_backup, archive, 1, NULL);
  CHECK(backup == NULL);
  libraft_storage_free(archive);
}

static void the_versions_agree(void) {
  int major = 0, minor = 0, patch = 0;
  CHECK(sscanf(libraft_version(), "%d.%d.%d", &major, &minor, &patch) == 3);
  CHECK_EQ(1000000 * major + 1000 * minor + patch, libraft_version_number());
  /* A frozen header is older than the library. */
  CHECK(libraft_version_number() >= LIBRAFT_VERSION_NUMBER);
}

int main(void) {
  RUN(wrong_options_are_refused);
  RUN(structs_of_an_older_or_a_newer_header_work_also_in_arrays);
  RUN(a_node_and_its_group_describe_themselves);
  RUN(a_backup_is_found_restored_and_removed);
  RUN(the_versions_agree);
  return 0;
}
