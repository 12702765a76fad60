/* Backups: created while the group is running, completed through every delivery method, found,
 * verified and removed. */
#include "harness.h"

static libraft_storage *open_archive(const char *path) {
  libraft_storage *archive = NULL;
  OK(libraft_storage_open_directory(path, &archive, &failure));
  return archive;
}

static libraft_backup find(libraft_storage *archive, uint64_t before_index) {
  libraft_backup backup;
  OK(libraft_backup_init(&backup));
  OK(libraft_backup_find(archive, 1, before_index, 1, &backup, &failure));
  return backup;
}

static void expect_none(libraft_storage *archive, uint64_t group_id, uint64_t before_index) {
  libraft_backup backup;
  OK(libraft_backup_init(&backup));
  EXPECT(LIBRAFT_ERR_NOT_FOUND,
         libraft_backup_find(archive, group_id, before_index, 0, &backup, &failure));
  CHECK_EQ(backup.index, 0);
}

static void backups_are_found_from_the_newest_on_until_they_are_removed(void) {
  world w = open_world();
  libraft_storage *archive = open_archive(fresh_directory());
  libraft_backup made[2], found;
  uint64_t index = 0;
  expect_none(archive, 1, 0);
  for (int i = 0; i < 2; i++) {
    OK(libraft_group_propose_wait(w.group, "state", 5, &index, NULL, NULL, &failure));
    OK(libraft_backup_init(&made[i]));
    OK(libraft_group_backup_wait(w.group, archive, &made[i], &failure));
    CHECK_EQ(made[i].group_id, 1);
    CHECK(made[i].index >= index && made[i].term > 0);
    CHECK_EQ(made[i].bytes, 5 * (i + 1));
    CHECK_EQ(made[i].written_bytes, made[i].bytes);
  }
  close_world(&w);

  /* This needs no node. */
  found = find(archive, 0);
  CHECK(memcmp(&found, &made[1], sizeof(found)) == 0);
  found = find(archive, made[1].index);
  CHECK(memcmp(&found, &made[0], sizeof(found)) == 0);
  expect_none(archive, 1, made[0].index);
  expect_none(archive, 2, 0);
  OK(libraft_backup_remove(archive, 1, made[1].index, &failure));
  OK(libraft_backup_remove(archive, 1, made[1].index, &failure));
  CHECK_EQ(find(archive, 0).index, made[0].index);
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_backup_find(archive, 1, 0, 2, &found, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_backup_find(archive, 1, 0, 0, NULL, &failure));
  libraft_storage_free(archive);
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_backup_find(archive, 1, 0, 0, &found, &failure));
}

typedef struct {
  gate done;
  libraft_backup backup;
  libraft_storage *archive;
} receiver;

static void receive(void *user_data, const libraft_completion *completions, size_t count) {
  receiver *r = user_data;
  const libraft_backup *backup = (const libraft_backup *)(const void *)completions->result;
  CHECK(count == 1 && completions->code == LIBRAFT_OK);
  CHECK_EQ(completions->result_len, sizeof(*backup));
  CHECK(backup->index == completions->index && backup->term == completions->term);
  r->backup = *backup;
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK,
         libraft_backup_find(r->archive, 1, 0, 0, &r->backup, &failure));
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK, libraft_backup_remove(r->archive, 1, 1, &failure));
  gate_pass(&r->done);
}

static void a_backup_is_delivered_by_a_callback_or_a_queue_and_costs_nothing_if_nothing_is_new(void) {
  world w = open_world();
  receiver r = {GATE, {0, 0, 0, 0, 0, 0}, open_archive(fresh_directory())};
  libraft_completer completer;
  libraft_queue *queue = NULL;
  libraft_queue_event event;
  size_t count = 0;
  OK(libraft_group_propose_wait(w.group, "state", 5, NULL, NULL, NULL, &failure));
  OK(libraft_completer_init(&completer));
  completer.callback = receive;
  OK(libraft_group_backup(w.group, r.archive, &completer, &r, &failure));
  gate_wait(&r.done, 1);
  CHECK_EQ(r.backup.written_bytes, 5);

  OK(libraft_queue_open(NULL, &queue, &failure));
  completer.callback = NULL;
  completer.queue = queue;
  OK(libraft_group_backup(w.group, r.archive, &completer, &r, &failure));
  /* The library keeps its own reference to the archive. */
  libraft_storage_free(r.archive);
  OK(libraft_queue_poll(queue, &event, 1, 60000, &count, &failure));
  CHECK(count == 1 && event.completions->code == LIBRAFT_OK);
  const libraft_backup *again = (const libraft_backup *)(const void *)event.completions->result;
  CHECK_EQ(again->index, r.backup.index);
  CHECK_EQ(again->written_bytes, 0);
  libraft_queue_free(queue);
  close_world(&w);
}

static void a_damaged_backup_is_found_out_by_verifying_it(void) {
  world w = open_world();
  const char *path = fresh_directory();
  libraft_storage *archive = open_archive(path);
  libraft_backup found;
  char command[128];
  OK(libraft_group_propose_wait(w.group, "state", 5, NULL, NULL, NULL, &failure));
  OK(libraft_group_backup_wait(w.group, archive, NULL, &failure));
  close_world(&w);
  snprintf(command, sizeof(command), "for f in %s/backup-blocks/*; do printf stale >$f; done", path);
  CHECK(system(command) == 0);
  OK(libraft_backup_init(&found));
  OK(libraft_backup_find(archive, 1, 0, 0, &found, &failure));
  EXPECT(LIBRAFT_ERR_CORRUPTED, libraft_backup_find(archive, 1, 0, 1, &found, &failure));
  libraft_storage_free(archive);
}

static void a_new_group_begins_with_the_state_of_a_backup(void) {
  world w = open_world();
  libraft_storage *archive = open_archive(fresh_directory());
  memory *restored = memory_new();
  libraft_state_machine machine = memory_machine(restored);
  libraft_group_options options;
  libraft_group *group = NULL;
  char address[64];
  libraft_initial_member member = {2, address, {0, 0}};
  OK(libraft_group_propose_wait(w.group, "state", 5, NULL, NULL, NULL, &failure));
  OK(libraft_group_backup_wait(w.group, archive, NULL, &failure));
  close_world(&w);

  libraft_node *node = open_node(2, fresh_directory());
  node_address(node, address, sizeof(address));
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.initial_members = &member;
  options.initial_members_count = 1;
  options.restore_from = archive;
  OK(libraft_group_start(node, &options, &machine, &group, &failure));
  libraft_storage_free(archive);
  OK(libraft_group_wait_ready(group, 60000, &failure));
  CHECK(restored->length == 5 && memcmp(restored->bytes, "state", 5) == 0);
  OK(libraft_group_propose_wait(group, "more", 4, NULL, NULL, NULL, &failure));
  OK(libraft_node_close(node, &failure));
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(restored);
}

typedef struct {
  uint64_t backups, problems, index;
} listing;

static void add_to_listing(void *user_data, const libraft_archived_backup *archived,
                           const char *problem) {
  listing *l = user_data;
  CHECK((archived == NULL) != (problem == NULL));
  if (problem != NULL) {
    CHECK(strstr(problem, "backups/stray") != NULL);
    l->problems++;
    return;
  }
  CHECK(archived->cluster[0] != 0 && archived->made_at_seconds > 0);
  l->backups++;
  l->index = archived->backup->index;
}

/* The test fails after a minute. */
static void await_verified_backup(libraft_group *group) {
  const struct timespec pause = {0, 5000000};
  const time_t deadline = time(NULL) + 60;
  libraft_group_status status;
  OK(libraft_group_status_init(&status));
  while (status.backup_index == 0) {
    CHECK(time(NULL) < deadline);
    nanosleep(&pause, NULL);
    OK(libraft_group_get_status(group, &status, &failure));
  }
}

static void a_scheduled_backup_is_listed_and_pruned_once_it_is_removed(void) {
  const char *path = fresh_directory();
  libraft_storage *archive = open_archive(path);
  libraft_node *node = open_node(1, fresh_directory());
  memory *state = memory_new();
  libraft_state_machine machine = memory_machine(state);
  libraft_group_options options;
  libraft_group *group = NULL;
  libraft_error *backup_failure = NULL;
  char address[64], command[128];
  libraft_initial_member member = {1, address, {0, 0}};
  listing l = {0, 0, 0};
  uint64_t removed = 0;
  node_address(node, address, sizeof(address));
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.initial_members = &member;
  options.initial_members_count = 1;
  options.backup_to = archive;
  OK(libraft_group_start(node, &options, &machine, &group, &failure));
  await_verified_backup(group);
  OK(libraft_group_backup_failure(group, &backup_failure, &failure));
  CHECK(backup_failure == NULL);
  OK(libraft_group_propose_wait(group, "state", 5, NULL, NULL, NULL, &failure));
  OK(libraft_group_backup_wait(group, archive, NULL, &failure));
  OK(libraft_node_close(node, &failure));

  OK(libraft_backup_list(archive, add_to_listing, &l, &failure));
  CHECK(l.backups == 2 && l.problems == 0);
  OK(libraft_backup_remove(archive, 1, l.index, &failure));
  OK(libraft_backup_prune(archive, &removed, &failure));
  CHECK_EQ(removed, 1);
  snprintf(command, sizeof(command), "touch %s/backups/stray", path);
  CHECK(system(command) == 0);
  OK(libraft_backup_list(archive, add_to_listing, &l, &failure));
  CHECK(l.backups == 3 && l.problems == 1);
  EXPECT(LIBRAFT_ERR_CORRUPTED, libraft_backup_prune(archive, NULL, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_backup_list(archive, NULL, NULL, &failure));
  libraft_storage_free(archive);
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(state);
}

int main(void) {
  RUN(backups_are_found_from_the_newest_on_until_they_are_removed);
  RUN(a_backup_is_delivered_by_a_callback_or_a_queue_and_costs_nothing_if_nothing_is_new);
  RUN(a_damaged_backup_is_found_out_by_verifying_it);
  RUN(a_new_group_begins_with_the_state_of_a_backup);
  RUN(a_scheduled_backup_is_listed_and_pruned_once_it_is_removed);
  return 0;
}
