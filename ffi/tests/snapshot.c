/* Snapshot folders and metadata as a state machine sees them. */
#include "harness.h"

static void write_file(const char *path, const char *text) {
  FILE *file = fopen(path, "w");
  CHECK(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

/* A state machine whose state is the folder `from`, and which restores it to the folder `to`. */
typedef struct {
  const char *from, *to;
  libraft_snapshot_info info;
} folder;

static int32_t ignore_entries(void *user_data, libraft_request *request,
                              const libraft_entry *const *entries, size_t count,
                              libraft_results *results) {
  (void)user_data, (void)request, (void)entries, (void)count, (void)results;
  return LIBRAFT_OK;
}

static int32_t save_folder(void *user_data, libraft_request *request, void *snapshot,
                           libraft_snapshot_writer *writer) {
  folder *f = user_data;
  (void)request, (void)snapshot;
  CHECK(!libraft_snapshot_writer_is_comparison(writer));
  OK(libraft_snapshot_writer_write(writer, "head", 4, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_snapshot_writer_write_folder(writer, NULL, &failure));
  int32_t code = libraft_snapshot_writer_write_folder(writer, f->from, NULL);
  return code;
}

static int32_t restore_folder(void *user_data, libraft_request *request,
                              libraft_snapshot_reader *reader) {
  folder *f = user_data;
  char head[4];
  size_t length = 0;
  (void)request;
  const libraft_snapshot_info *info = NULL;
  OK(libraft_snapshot_reader_info(reader, &info, &failure));
  f->info = *info;
  OK(libraft_snapshot_reader_read(reader, head, sizeof(head), &length, &failure));
  CHECK(length == sizeof(head) && memcmp(head, "head", 4) == 0);
  /* This folder is not empty. */
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_snapshot_reader_read_folder(reader, f->from, &failure));
  OK(libraft_snapshot_reader_read_folder(reader, f->to, &failure));
  OK(libraft_snapshot_reader_read(reader, head, sizeof(head), &length, &failure));
  CHECK_EQ(length, 0);
  EXPECT(LIBRAFT_ERR_CORRUPTED, libraft_snapshot_reader_read_folder(reader, "rest", &failure));
  return LIBRAFT_OK;
}

static void a_folder_is_saved_and_restored_and_the_reader_says_what_it_yields(void) {
  folder f = {"folder", "restored", {0, 0, 0, 0}};
  const char *directory = fresh_directory();
  uint64_t index = 0;
  libraft_state_machine machine = {.struct_size = sizeof machine};
  machine.user_data = &f;
  machine.apply = ignore_entries;
  machine.save_snapshot = save_folder;
  machine.restore_snapshot = restore_folder;
  CHECK(mkdir("folder", 0700) == 0 && mkdir("folder/sub", 0700) == 0);
  write_file("folder/a", "alpha");
  write_file("folder/sub/b", "beta");
  for (int run = 0; run < 2; run++) {
    libraft_node *node = open_node(1, directory);
    libraft_group *group = start_alone(node, 1, &machine);
    if (run == 0) {
      OK(libraft_group_propose(group, "x", 1, NULL, NULL, &failure));
      f.from = "no-such-folder";
      EXPECT(LIBRAFT_ERR_SAVE_FAILED, libraft_group_take_snapshot(group, NULL, NULL, &failure));
      f.from = "folder";
      GET(get_number, &index, libraft_group_take_snapshot, group);
    }
    OK(libraft_node_close(node, NULL, NULL, &failure));
    libraft_group_free(group);
    libraft_node_free(node);
  }
  CHECK(system("diff -r folder restored") == 0);
  CHECK_EQ(f.info.index, index);
  CHECK(f.info.term > 0);
  CHECK(f.info.bytes > strlen("head" "alpha" "beta"));
}

static int32_t succeed(void *user_data, libraft_request *request) {
  (void)user_data, (void)request;
  return LIBRAFT_OK;
}

static int32_t open_empty(void *user_data, libraft_request *request) {
  (void)user_data;
  return libraft_request_set_opened(request, 0, NULL);
}

static int32_t restore_linked(void *user_data, libraft_request *request,
                              libraft_snapshot_reader *reader) {
  struct stat restored;
  int32_t code = restore_folder(user_data, request, reader);
  CHECK(stat("linked/file", &restored) == 0);
  CHECK_EQ(restored.st_nlink, 2);
  return code;
}

static void a_new_member_links_the_files_of_a_state_on_disk(void) {
  folder f = {"on-disk", "linked", {0, 0, 0, 0}};
  char address[64];
  libraft_state_machine machine = {.struct_size = sizeof machine};
  machine.user_data = &f;
  machine.kind = LIBRAFT_MACHINE_ON_DISK;
  machine.open = open_empty;
  machine.sync = machine.prepare_snapshot = succeed;
  machine.apply = ignore_entries;
  machine.save_snapshot = save_folder;
  machine.restore_snapshot = restore_linked;
  CHECK(system("mkdir on-disk && seq 100000 > on-disk/file") == 0);
  libraft_node *nodes[] = {open_node(1, fresh_directory()), open_node(2, fresh_directory())};
  libraft_group *groups[] = {start_alone(nodes[0], 1, &machine), NULL};
  /* A group of one grows only after a start without its initial member. */
  OK(libraft_group_stop(groups[0], NULL, NULL, &failure));
  libraft_group_free(groups[0]);
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1};
  options.tuning = "retained_entries=0";
  OK(libraft_group_start(nodes[0], &options, &machine, &groups[0], &failure));
  OK(libraft_group_wait_ready(groups[0], WITHIN(60000), NULL, &failure));
  OK(libraft_group_propose(groups[0], "x", 1, NULL, NULL, &failure));
  OK(libraft_group_take_snapshot(groups[0], NULL, NULL, &failure));
  OK(libraft_group_start(nodes[1], &options, &machine, &groups[1], &failure));
  node_address(nodes[1], address, sizeof address);
  libraft_member_change change = {sizeof change, LIBRAFT_CHANGE_ADD_LEARNER, 0, 2, address, NULL};
  OK(libraft_group_change_membership(groups[0], &change, 1, WITHIN(60000), NULL, &failure));
  OK(libraft_group_wait_ready(groups[1], WITHIN(60000), NULL, &failure));
  for (int i = 0; i < 2; i++) {
    OK(libraft_node_close(nodes[i], NULL, NULL, &failure));
    libraft_group_free(groups[i]);
    libraft_node_free(nodes[i]);
  }
  CHECK(system("diff -r on-disk linked") == 0);
}

enum { LARGE_BYTES = (3 << 20) + 5 };
static unsigned char large[LARGE_BYTES], large_restored[2 * LARGE_BYTES];

static int32_t save_large(void *user_data, libraft_request *request, void *snapshot,
                          libraft_snapshot_writer *writer) {
  (void)user_data, (void)request, (void)snapshot;
  return libraft_snapshot_writer_write(writer, large, LARGE_BYTES, NULL);
}

static int32_t restore_large(void *user_data, libraft_request *request,
                             libraft_snapshot_reader *reader) {
  size_t half = LARGE_BYTES / 2, length = 0;
  (void)user_data, (void)request;
  OK(libraft_snapshot_reader_read(reader, large_restored, half, &length, &failure));
  CHECK_EQ(length, half);
  OK(libraft_snapshot_reader_read(reader, large_restored + half, LARGE_BYTES, &length, &failure));
  CHECK_EQ(length, LARGE_BYTES - half);
  return LIBRAFT_OK;
}

static void a_read_fills_its_buffer_unless_the_snapshot_ends(void) {
  const char *directory = fresh_directory();
  libraft_state_machine machine = {.struct_size = sizeof machine};
  machine.apply = ignore_entries;
  machine.save_snapshot = save_large;
  machine.restore_snapshot = restore_large;
  for (size_t i = 0; i < LARGE_BYTES; i++) {
    large[i] = (unsigned char)(i % 251);
  }
  for (int run = 0; run < 2; run++) {
    libraft_node *node = open_node(1, directory);
    libraft_group *group = start_alone(node, 1, &machine);
    if (run == 0) {
      OK(libraft_group_propose(group, "x", 1, NULL, NULL, &failure));
      OK(libraft_group_take_snapshot(group, NULL, NULL, &failure));
    }
    OK(libraft_node_close(node, NULL, NULL, &failure));
    libraft_group_free(group);
    libraft_node_free(node);
  }
  CHECK(memcmp(large, large_restored, LARGE_BYTES) == 0);
}

int main(void) {
  RUN(a_folder_is_saved_and_restored_and_the_reader_says_what_it_yields);
  RUN(a_new_member_links_the_files_of_a_state_on_disk);
  RUN(a_read_fills_its_buffer_unless_the_snapshot_ends);
  return 0;
}
