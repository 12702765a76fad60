/*
 * Makes the disk of one process slow, broken or full. It is loaded with LD_PRELOAD. At every call
 * it reads the fault from the file that DISK_SHIM names:
 *
 *   slow <ms>   every sync takes this much longer
 *   hung        every sync blocks until the file changes
 *   broken      every sync fails with EIO, and syncs nothing
 *   full        no file can grow: ENOSPC, and statvfs reports that nothing is free
 *
 * With any other text, or without the file, the disk works.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum fault { NONE, SLOW, HUNG, BROKEN, FULL };

static enum fault read_fault(long *ms) {
  const char *file = getenv("DISK_SHIM");
  char text[64] = "";
  int fd = file ? open(file, O_RDONLY | O_CLOEXEC) : -1;
  if (fd < 0)
    return NONE;
  ssize_t count = read(fd, text, sizeof text - 1);
  close(fd);
  if (count <= 0)
    return NONE;
  if (sscanf(text, "slow %ld", ms) == 1)
    return SLOW;
  if (strncmp(text, "hung", 4) == 0)
    return HUNG;
  if (strncmp(text, "broken", 6) == 0)
    return BROKEN;
  return strncmp(text, "full", 4) == 0 ? FULL : NONE;
}

static int sync_with_fault(long number, int fd) {
  long ms = 0;
  switch (read_fault(&ms)) {
  case BROKEN:
    errno = EIO;
    return -1;
  case SLOW: {
    struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    while (nanosleep(&pause, &pause) != 0 && errno == EINTR) {
    }
    break;
  }
  case HUNG:
    while (read_fault(&ms) == HUNG) {
      struct timespec pause = {.tv_nsec = 10000000};
      nanosleep(&pause, NULL);
    }
    break;
  default:
    break;
  }
  return (int)syscall(number, fd);
}

int fdatasync(int fd) { return sync_with_fault(SYS_fdatasync, fd); }

int fsync(int fd) { return sync_with_fault(SYS_fsync, fd); }

/* Whether the disk is full and the call would make the file grow. */
static int would_grow(int fd, off_t end) {
  long ms = 0;
  struct stat file;
  if (read_fault(&ms) != FULL || fstat(fd, &file) != 0 || !S_ISREG(file.st_mode))
    return 0;
  return end > file.st_size;
}

static ssize_t refuse(void) {
  errno = ENOSPC;
  return -1;
}

ssize_t pwrite64(int fd, const void *data, size_t length, off_t offset) {
  if (would_grow(fd, offset + (off_t)length))
    return refuse();
  return syscall(SYS_pwrite64, fd, data, length, offset);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off_t offset) {
  off_t end = offset;
  for (int part = 0; part < count; part++)
    end += (off_t)parts[part].iov_len;
  return would_grow(fd, end) ? refuse() : syscall(SYS_pwritev, fd, parts, count, offset, 0);
}

ssize_t write(int fd, const void *data, size_t length) {
  off_t position = lseek(fd, 0, SEEK_CUR);
  if (position >= 0 && would_grow(fd, position + (off_t)length))
    return refuse();
  return syscall(SYS_write, fd, data, length);
}

int ftruncate64(int fd, off_t length) {
  if (would_grow(fd, length))
    return (int)refuse();
  return (int)syscall(SYS_ftruncate, fd, length);
}

int fallocate64(int fd, int mode, off_t offset, off_t length) {
  if (would_grow(fd, offset + length))
    return (int)refuse();
  return (int)syscall(SYS_fallocate, fd, mode, offset, length);
}

int statvfs64(const char *path, struct statvfs64 *answer) {
  static int (*next)(const char *, struct statvfs64 *);
  long ms = 0;
  if (!next)
    *(void **)&next = dlsym(RTLD_NEXT, "statvfs64");
  int result = next(path, answer);
  if (result == 0 && read_fault(&ms) == FULL)
    answer->f_bavail = answer->f_bfree = 0;
  return result;
}
