/* File-system adaptors: a table of POSIX calls is a storage, whatever one of them answers. */
#include "harness.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>

/* What the callbacks do wrong. */
enum {
  NOTHING,
  CLOSE_FAILS,
  DISK_IS_FULL,
  WRITES_TOO_MUCH,
  WRITES_NOTHING,
  READS_TOO_MUCH,
  READS_WITHOUT_COUNT,
  LISTS_A_PATH,
  LISTS_NULL,
  LISTS_INVALID_UTF8
};
static int fault;
static gate opened = GATE, closed = GATE, destroyed = GATE;

static void set_fault(int value) { __atomic_store_n(&fault, value, __ATOMIC_SEQ_CST); }
static int has_fault(int value) { return __atomic_load_n(&fault, __ATOMIC_SEQ_CST) == value; }

/* The answer for the result of a system call. */
static int32_t answer(libraft_request *request, long result) {
  if (result >= 0) {
    return LIBRAFT_OK;
  }
  int32_t code = errno == ENOENT ? LIBRAFT_ERR_NOT_FOUND : LIBRAFT_ERR_IO;
  OK(libraft_request_set_message(request, strerror(errno), &failure));
  return code;
}

static int32_t file_open(void *user_data, libraft_request *request, const char *path, int32_t mode,
                         void **file) {
  CHECK(user_data == &destroyed);
  int flags = mode == LIBRAFT_FILE_CREATE ? O_WRONLY | O_CREAT | O_EXCL | O_APPEND : O_RDONLY;
  int descriptor = open(path, flags, 0600);
  if (descriptor >= 0) {
    *file = (void *)(intptr_t)descriptor;
    gate_pass(&opened);
  }
  return answer(request, descriptor);
}

/* Reads and writes move at most three bytes. */
static int32_t file_read(void *user_data UNUSED, libraft_request *request, void *file, void *buffer,
                         size_t capacity, size_t *count) {
  CHECK_EQ(capacity, 1 << 20);
  ssize_t result = read((int)(intptr_t)file, buffer, 3);
  if (!has_fault(READS_WITHOUT_COUNT)) {
    *count = has_fault(READS_TOO_MUCH) ? capacity + 1 : (size_t)result;
  }
  return answer(request, result);
}

static int32_t file_write(void *user_data UNUSED, libraft_request *request, void *file,
                          const void *data, size_t data_len, size_t *count) {
  ssize_t result = write((int)(intptr_t)file, data, data_len < 3 ? data_len : 3);
  *count = has_fault(WRITES_TOO_MUCH) ? data_len + 1 : (size_t)result;
  *count = has_fault(WRITES_NOTHING) ? 0 : *count;
  return has_fault(DISK_IS_FULL) ? LIBRAFT_ERR_NO_SPACE : answer(request, result);
}

static int32_t file_sync(void *user_data UNUSED, libraft_request *request, void *file) {
  return answer(request, fsync((int)(intptr_t)file));
}

static int32_t file_close(void *user_data UNUSED, libraft_request *request, void *file) {
  CHECK(close((int)(intptr_t)file) == 0);
  gate_pass(&closed);
  errno = EIO;
  return answer(request, has_fault(CLOSE_FAILS) ? -1 : 0);
}

static int32_t file_rename(void *user_data UNUSED, libraft_request *request, const char *from,
                           const char *to) {
  return answer(request, rename(from, to));
}

static int32_t file_delete(void *user_data UNUSED, libraft_request *request, const char *path) {
  return answer(request, unlink(path));
}

static int32_t folder_list(void *user_data UNUSED, libraft_request *request, const char *path,
                           libraft_names *names) {
  DIR *folder = opendir(path);
  if (folder == NULL) {
    return answer(request, -1);
  }
  for (struct dirent *entry; (entry = readdir(folder)) != NULL;) {
    char name[300];
    snprintf(name, sizeof name, "%s%s", entry->d_name, entry->d_type == DT_DIR ? "/" : "");
    if (name[0] != '.') {
      OK(libraft_names_add(names, name, &failure));
    }
  }
  closedir(folder);
  if (has_fault(LISTS_A_PATH)) {
    OK(libraft_names_add(names, "../outside", &failure));
  } else if (has_fault(LISTS_NULL)) {
    EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_names_add(names, NULL, &failure));
  } else if (has_fault(LISTS_INVALID_UTF8)) {
    EXPECT(LIBRAFT_ERR_INVALID_UTF8, libraft_names_add(names, "\xff", &failure));
  }
  return LIBRAFT_OK;
}

static int32_t folder_create(void *user_data UNUSED, libraft_request *request, const char *path) {
  return answer(request, mkdir(path, 0700) == 0 || errno == EEXIST ? 0 : -1);
}

static int32_t folder_sync(void *user_data UNUSED, libraft_request *request, const char *path) {
  int descriptor = open(path, O_RDONLY | O_DIRECTORY);
  if (descriptor < 0) {
    return answer(request, -1);
  }
  int32_t code = answer(request, fsync(descriptor));
  close(descriptor);
  return code;
}

static void destroy(void *user_data) {
  CHECK_EQ(gate_passed(&opened), gate_passed(&closed));
  gate_pass(user_data);
}

/* It has no `delete_folder`. */
static const libraft_file_system_adaptor posix = {
    .struct_size = sizeof posix, .user_data = &destroyed, .destroy = destroy,
    .open = file_open, .read = file_read, .write = file_write, .sync = file_sync,
    .close = file_close, .rename = file_rename, .list = folder_list, .delete_file = file_delete,
    .create_folder = folder_create, .sync_folder = folder_sync};

static libraft_storage *open_storage(const char *root) {
  libraft_storage *storage = NULL;
  CHECK(mkdir(root, 0700) == 0);
  OK(libraft_storage_open_file_system(&posix, root, &storage, &failure));
  return storage;
}

/* Frees the last handle of a storage. `before` is how many were destroyed until it was opened. */
static void free_storage(libraft_storage *storage, uint64_t before) {
  CHECK_EQ(gate_passed(&destroyed), before);
  libraft_storage_free(storage);
  gate_wait(&destroyed, before + 1);
  CHECK_EQ(gate_passed(&destroyed), before + 1);
}

/* One member, whose state is only in its snapshot once it has taken one. */
static world start(const char *directory, libraft_storage *snapshots, libraft_storage *archive) {
  world w = {.memory = memory_new()};
  libraft_state_machine machine = memory_machine(w.memory);
  libraft_node_options of_node = node_options(1, directory);
  of_node.snapshot_storage = snapshots;
  OK(libraft_node_open(&of_node, &w.node, &failure));
  libraft_initial_member member = {sizeof member, 1, "127.0.0.1:0"};
  libraft_group_options options = {
      .struct_size = sizeof options, .group_id = 1, .initial_members = &member,
      .initial_members_count = 1, .proposal_timeout_ms = 60000, .restore_from = archive,
      .tuning = "retained_entries=0"};
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  OK(libraft_group_wait_ready(w.group, WITHIN(60000), NULL, &failure));
  return w;
}

static void check_restored(world w, const char *state) {
  CHECK_EQ(w.memory->restores, 1);
  CHECK(w.memory->length == strlen(state) && memcmp(w.memory->bytes, state, strlen(state)) == 0);
  close_world(&w);
}

static void check_failed(int32_t code, int32_t returned, libraft_error **error, const char *text) {
  check_code(code, returned, *error, text, __FILE__, __LINE__);
  CHECK(strstr(libraft_error_message(*error), text) != NULL);
  libraft_error_free(*error);
}

static void snapshots_and_backups_are_restored_through_short_reads_and_writes(void) {
  uint64_t before = gate_passed(&destroyed);
  const char *root = fresh_directory(), *directory = fresh_directory();
  libraft_storage *storage = open_storage(root), *plain = NULL;
  world w = start(directory, storage, NULL);
  OK(libraft_group_propose(w.group, "saved", 5, NULL, NULL, &failure));
  OK(libraft_group_take_snapshot(w.group, NULL, NULL, &failure));
  OK(libraft_group_backup(w.group, storage, NULL, NULL, &failure));
  close_world(&w);
  check_restored(start(directory, storage, NULL), "saved");
  check_restored(start(fresh_directory(), NULL, storage), "saved");
  OK(libraft_storage_open_directory(root, &plain, &failure));
  check_restored(start(fresh_directory(), NULL, plain), "saved");
  libraft_storage_free(plain);
  OK(libraft_remove_backups(storage, "1", NULL, NULL, &failure));
  EXPECT(LIBRAFT_ERR_NOT_FOUND, libraft_remove_backups(storage, "1", NULL, NULL, &failure));
  free_storage(storage, before);
}

static void a_callback_that_fails_or_lies_fails_only_its_call(void) {
  static const struct {
    int fault;
    int32_t code;
    const char *text;
  } of_puts[] = {{CLOSE_FAILS, LIBRAFT_ERR_IO, "cannot close"},
                 {DISK_IS_FULL, LIBRAFT_ERR_NO_SPACE, "cannot write"},
                 {WRITES_TOO_MUCH, LIBRAFT_ERR_IO, "`write` returned a count of 6 for 5 bytes"},
                 {WRITES_NOTHING, LIBRAFT_ERR_IO, "`write` returned a count of 0"}},
    of_searches[] = {{READS_TOO_MUCH, LIBRAFT_ERR_IO, "`read` returned a count of 1048577"},
                     {READS_WITHOUT_COUNT, LIBRAFT_ERR_IO, "`read` returned a count"},
                     {LISTS_A_PATH, LIBRAFT_ERR_IO, "\"../outside\", which is no name"},
                     {LISTS_NULL, LIBRAFT_ERR_IO, "name is NULL"},
                     {LISTS_INVALID_UTF8, LIBRAFT_ERR_IO, "not UTF-8"}};
  uint64_t before = gate_passed(&destroyed);
  libraft_storage *archive = open_storage(fresh_directory());
  libraft_error *error = NULL;
  world w = open_world();
  OK(libraft_group_propose(w.group, "saved", 5, NULL, NULL, &failure));
  for (size_t i = 0; i < sizeof of_puts / sizeof *of_puts; i++) {
    set_fault(of_puts[i].fault);
    int32_t code = libraft_group_backup(w.group, archive, NULL, NULL, &error);
    check_failed(of_puts[i].code, code, &error, of_puts[i].text);
  }
  set_fault(NOTHING);
  OK(libraft_group_backup(w.group, archive, NULL, NULL, &failure));
  close_world(&w);
  for (size_t i = 0; i < sizeof of_searches / sizeof *of_searches; i++) {
    libraft_call *call = NULL;
    const libraft_backup *backup = NULL;
    set_fault(of_searches[i].fault);
    OK(libraft_find_backup(archive, 1, NULL, NULL, &call, &failure));
    int32_t code = libraft_call_get_backup(call, &backup, &error);
    check_failed(of_searches[i].code, code, &error, of_searches[i].text);
    libraft_call_free(call);
  }
  set_fault(NOTHING);
  check_restored(start(fresh_directory(), NULL, archive), "saved");
  free_storage(archive, before);
}

static void a_table_that_is_refused_is_destroyed_once(void) {
  uint64_t before = gate_passed(&destroyed);
  libraft_storage *storage = NULL;
  libraft_file_system_adaptor incomplete = posix;
  incomplete.close = NULL;
  const int32_t invalid = LIBRAFT_ERR_INVALID_ARGUMENT;
  EXPECT(invalid, libraft_storage_open_file_system(&incomplete, "root", &storage, &failure));
  EXPECT(invalid, libraft_storage_open_file_system(&posix, NULL, &storage, &failure));
  EXPECT(invalid, libraft_storage_open_file_system(&posix, "", &storage, &failure));
  EXPECT(invalid, libraft_storage_open_file_system(&posix, "root", NULL, &failure));
  CHECK(storage == NULL);
  CHECK_EQ(gate_passed(&destroyed), before + 4);
}

/* `make demo-encrypted` runs a log. */
static void a_log_needs_offsets(void) {
  libraft_extension *log = NULL;
  uint64_t before = gate_passed(&destroyed);
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_log_file_system_open(&posix, ".", &log, &failure));
  CHECK_EQ(gate_passed(&destroyed), before + 1);
}

int main(void) {
  RUN(snapshots_and_backups_are_restored_through_short_reads_and_writes);
  RUN(a_callback_that_fails_or_lies_fails_only_its_call);
  RUN(a_table_that_is_refused_is_destroyed_once);
  RUN(a_log_needs_offsets);
  return 0;
}
