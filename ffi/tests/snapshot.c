/* Snapshot folders and metadata as a state machine sees them, and the rate of
 * snapshot transfers. */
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
                              const libraft_entry *entries, size_t count,
                              libraft_results *results) {
  (void)user_data, (void)request, (void)entries, (void)count, (void)results;
  return LIBRAFT_OK;
}

static int32_t save_folder(void *user_data, libraft_request *request, void *snapshot,
                           libraft_snapshot_writer *writer) {
  folder *f = user_data;
  (void)request, (void)snapshot;
  OK(libraft_snapshot_writer_write(writer, "head", 4, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_snapshot_writer_write_folder(writer, NULL, &failure));
  int32_t code = libraft_snapshot_writer_write_folder(writer, f->from, NULL);
  record_code(code);
  return code;
}

static int32_t restore_folder(void *user_data, libraft_request *request,
                              libraft_snapshot_reader *reader) {
  folder *f = user_data;
  char head[4];
  size_t length = 0;
  (void)request;
  OK(libraft_snapshot_info_init(&f->info));
  OK(libraft_snapshot_reader_info(reader, &f->info, &failure));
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
  libraft_state_machine machine;
  OK(libraft_state_machine_init(&machine));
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
      OK(libraft_group_propose_wait(group, "x", 1, NULL, NULL, NULL, &failure));
      f.from = "no-such-folder";
      EXPECT(LIBRAFT_ERR_SAVE_FAILED, libraft_group_take_snapshot_wait(group, NULL, &failure));
      f.from = "folder";
      OK(libraft_group_take_snapshot_wait(group, &index, &failure));
    }
    OK(libraft_node_close(node, &failure));
    libraft_group_free(group);
    libraft_node_free(node);
  }
  CHECK(system("diff -r folder restored") == 0);
  CHECK_EQ(f.info.index, index);
  CHECK(f.info.term > 0);
  CHECK(f.info.bytes > strlen("head" "alpha" "beta"));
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
  libraft_state_machine machine;
  OK(libraft_state_machine_init(&machine));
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
      OK(libraft_group_propose_wait(group, "x", 1, NULL, NULL, NULL, &failure));
      OK(libraft_group_take_snapshot_wait(group, NULL, &failure));
    }
    OK(libraft_node_close(node, &failure));
    libraft_group_free(group);
    libraft_node_free(node);
  }
  CHECK(memcmp(large, large_restored, LARGE_BYTES) == 0);
}

static double seconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Adds a second node, which needs the state of the first. Returns how long that takes. */
static double add_a_node(libraft_group *group, uint64_t node_id) {
  char address[64];
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  libraft_node *node = open_node(node_id, fresh_directory());
  libraft_group *added = NULL;
  libraft_group_options options;
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  OK(libraft_group_start(node, &options, &machine, &added, &failure));
  node_address(node, address, sizeof(address));
  libraft_change change = {LIBRAFT_CHANGE_ADD_LEARNER, 0, node_id, address, {0}, 0};
  double start = seconds();
  OK(libraft_group_change_membership_wait(group, &change, 1, &failure));
  OK(libraft_group_wait_ready(added, 60000, &failure));
  double took = seconds() - start;
  CHECK_EQ(m->restores, 1);
  OK(libraft_node_close(node, &failure));
  libraft_group_free(added);
  libraft_node_free(node);
  memory_free(m);
  return took;
}

static void snapshots_travel_no_faster_than_the_node_allows(void) {
  world w = open_world();
  /* A group of one grows only when it is started without initial members. */
  OK(libraft_group_stop(w.group, &failure));
  libraft_group_free(w.group);
  memory_free(w.memory);
  w.memory = memory_new();
  libraft_state_machine machine = memory_machine(w.memory);
  libraft_group_options options;
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.proposal_timeout_ms = 60000;
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  static char entry[50000];
  for (size_t i = 0; i < sizeof(entry); i++) {
    entry[i] = (char)rand();
  }
  OK(libraft_group_propose_wait(w.group, entry, sizeof(entry), NULL, NULL, NULL, &failure));
  OK(libraft_node_limit_snapshots(w.node, 25000, 0, &failure));
  CHECK(add_a_node(w.group, 2) > 1.5);
  OK(libraft_node_limit_snapshots(w.node, 0, 0, &failure));
  add_a_node(w.group, 3);
  close_world(&w);
}

static gate compared = GATE, saved = GATE;

static int32_t save_or_hash(void *user_data, libraft_request *request, void *snapshot,
                            libraft_snapshot_writer *writer) {
  int is_comparison = libraft_snapshot_writer_is_comparison(writer);
  gate_pass(is_comparison ? &compared : &saved);
  return is_comparison ? libraft_snapshot_writer_write(writer, "hash", 4, NULL)
                       : memory_save(user_data, request, snapshot, writer);
}

static void a_machine_learns_that_its_state_is_only_compared(void) {
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  libraft_node *node = open_node(1, fresh_directory());
  libraft_group *group = start_alone(node, 1, &machine);
  OK(libraft_group_propose_wait(group, "x", 1, NULL, NULL, NULL, &failure));
  OK(libraft_group_stop(group, &failure));
  libraft_group_free(group);
  memory_free(m);

  m = memory_new();
  machine = memory_machine(m);
  machine.save_snapshot = save_or_hash;
  libraft_group_options options;
  libraft_group_status status;
  OK(libraft_group_options_init(&options));
  OK(libraft_group_status_init(&status));
  options.group_id = 1;
  options.state_comparison_interval_ms = 20;
  OK(libraft_group_start(node, &options, &machine, &group, &failure));
  gate_wait(&compared, 1);
  CHECK_EQ(gate_passed(&saved), 0);
  while (status.compared_index == 0) {
    OK(libraft_group_get_status(group, &status, &failure));
    usleep(1000);
  }
  OK(libraft_group_take_snapshot_wait(group, NULL, &failure));
  CHECK_EQ(gate_passed(&saved), 1);
  CHECK_EQ(libraft_snapshot_writer_is_comparison(NULL), 0);
  OK(libraft_node_close(node, &failure));
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(m);
}

int main(void) {
  RUN(a_folder_is_saved_and_restored_and_the_reader_says_what_it_yields);
  RUN(a_read_fills_its_buffer_unless_the_snapshot_ends);
  RUN(a_machine_learns_that_its_state_is_only_compared);
  RUN(snapshots_travel_no_faster_than_the_node_allows);
  return 0;
}
