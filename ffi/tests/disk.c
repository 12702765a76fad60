/* A disk that fills up and is freed again, and a disk that fails. This program interposes some
 * system calls: its definitions take precedence over the C library's, also for libraft. */
#include "harness.h"

#include <dlfcn.h>
#include <errno.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>

/* The library's threads read these flags. */
static int full_flag, broken_flag;
#define IS(flag) __atomic_load_n(&flag, __ATOMIC_SEQ_CST)
#define SET(flag, value) __atomic_store_n(&flag, value, __ATOMIC_SEQ_CST)

static int fails(int code) {
  errno = code;
  return -1;
}

int fdatasync(int fd) {
  return IS(broken_flag) ? fails(EIO) : (int)syscall(SYS_fdatasync, fd);
}

int fsync(int fd) { return IS(broken_flag) ? fails(EIO) : (int)syscall(SYS_fsync, fd); }

/* Whether the disk is full and the file would grow. */
static int has_no_room(int fd, off_t end) {
  struct stat file;
  return IS(full_flag) && fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && end > file.st_size;
}

ssize_t pwrite64(int fd, const void *data, size_t length, off_t offset) {
  if (has_no_room(fd, offset + (off_t)length)) {
    return fails(ENOSPC);
  }
  return syscall(SYS_pwrite64, fd, data, length, offset);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off_t offset) {
  off_t end = offset;
  for (int part = 0; part < count; part++) {
    end += (off_t)parts[part].iov_len;
  }
  return has_no_room(fd, end) ? fails(ENOSPC) : syscall(SYS_pwritev, fd, parts, count, offset, 0);
}

int ftruncate64(int fd, off_t length) {
  return has_no_room(fd, length) ? fails(ENOSPC) : (int)syscall(SYS_ftruncate, fd, length);
}

int fallocate64(int fd, int mode, off_t offset, off_t length) {
  if (has_no_room(fd, offset + length)) {
    return fails(ENOSPC);
  }
  return (int)syscall(SYS_fallocate, fd, mode, offset, length);
}

int statvfs64(const char *path, struct statvfs64 *answer) {
  int (*next)(const char *, struct statvfs64 *) = NULL;
  *(void **)&next = dlsym(RTLD_NEXT, "statvfs64");
  int result = next(path, answer);
  if (result == 0 && IS(full_flag)) {
    answer->f_bavail = answer->f_bfree = 0;
  }
  return result;
}

static int32_t propose(world *w, const void *data, size_t length, int32_t *outcome) {
  libraft_error *error = NULL;
  int32_t code = libraft_group_propose_wait(w->group, data, length, NULL, NULL, NULL, &error);
  record_code(code);
  if (code != LIBRAFT_OK) {
    *outcome = libraft_error_outcome(error);
  }
  libraft_error_free(error);
  return code;
}

static int32_t status_of(world *w, int32_t *full) {
  libraft_node_status info;
  OK(libraft_node_status_init(&info));
  OK(libraft_node_get_status(w->node, &info, &failure));
  *full = info.full;
  return info.failure_code;
}

/* Entries that need new space are refused. The space that is already allocated
 * still holds a few. */
static void a_full_disk_refuses_proposals_until_there_is_space_again(void) {
  static const char large[64 << 10];
  world w = open_world();
  int32_t code = LIBRAFT_OK, outcome = LIBRAFT_OUTCOME_UNKNOWN, full = 0;
  SET(full_flag, 1);
  for (int i = 0; i < 2000 && code == LIBRAFT_OK; i++) {
    code = propose(&w, large, sizeof(large), &outcome);
  }
  CHECK_EQ(code, LIBRAFT_ERR_NO_SPACE);
  CHECK_EQ(outcome, LIBRAFT_OUTCOME_REJECTED);
  CHECK_EQ(status_of(&w, &full), LIBRAFT_OK);
  SET(full_flag, 0);
  /* The node checks for space periodically, and needs no restart. */
  time_t deadline = time(NULL) + 60;
  while ((code = propose(&w, large, sizeof(large), &outcome)) != LIBRAFT_OK) {
    CHECK_EQ(code, LIBRAFT_ERR_NO_SPACE);
    CHECK(time(NULL) < deadline);
  }
  CHECK_EQ(status_of(&w, &full), LIBRAFT_OK);
  CHECK_EQ(full, 0);
  close_world(&w);
}

/* The proposal whose sync failed may still be on the disk. Later proposals are refused. */
static void a_sync_that_fails_is_final_for_the_node(void) {
  world w = open_world();
  int32_t outcome = LIBRAFT_OUTCOME_APPLIED, full = 0;
  OK(libraft_group_propose_wait(w.group, "x", 1, NULL, NULL, NULL, &failure));
  SET(broken_flag, 1);
  CHECK_EQ(propose(&w, "y", 1, &outcome), LIBRAFT_ERR_STORAGE_FAILED);
  CHECK_EQ(outcome, LIBRAFT_OUTCOME_UNKNOWN);
  SET(broken_flag, 0);
  CHECK_EQ(propose(&w, "z", 1, &outcome), LIBRAFT_ERR_STORAGE_FAILED);
  CHECK_EQ(outcome, LIBRAFT_OUTCOME_REJECTED);
  CHECK_EQ(status_of(&w, &full), LIBRAFT_ERR_STORAGE_FAILED);
  CHECK_EQ(w.memory->entries, 1);
  EXPECT(LIBRAFT_ERR_STORAGE_FAILED, libraft_node_close(w.node, &failure));
  libraft_group_free(w.group);
  libraft_node_free(w.node);
  memory_free(w.memory);
}

int main(void) {
  RUN(a_full_disk_refuses_proposals_until_there_is_space_again);
  RUN(a_sync_that_fails_is_final_for_the_node);
  return 0;
}
