/*
 * Makes calls into the C library fail temporarily. It is loaded with LD_PRELOAD, and shares the
 * file that FAILING_CALLS names with the test (src/failing_calls.rs). The file is mapped, so
 * the shim needs no descriptor, and its counts survive a restart of the process.
 *
 * A *site* is a kind of call together with the stack that leads to it. With FAILING_CALLS_TRACE,
 * every failed call is printed.
 */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum kind {
  NEVER = 0,
  DESCRIPTORS = 1,
  THREADS = 2,
  READS = 4,
  NAMES = 8,
  WRITES = 16,
  SYNCS = 32,
  SOCKETS = 64,
  POLLS = 128,
  RANDOM = 256,
};

enum { SITES = 1 << 16, FRAMES = 20 };

struct site {
  _Atomic uint64_t hash, calls;
};

static struct {
  /* Set by the test: the kinds that fail, and their errno (0 for the usual one of each kind). */
  _Atomic uint64_t kinds, error;
  /* At each site the nth call fails, and then all of its kind for duration_ms. With 0, all fail. */
  _Atomic uint64_t nth, duration_ms;
  /* Read by the test. */
  _Atomic uint64_t failed_calls, failed_sites;
  /* For each kind, when its calls work again. */
  _Atomic uint64_t until_ms[32];
  struct site sites[SITES];
} *shared;

static _Thread_local int is_inside;

__attribute__((constructor)) static void map_file(void) {
  const char *path = getenv("FAILING_CALLS");
  int fd = path ? (int)syscall(SYS_openat, AT_FDCWD, path, O_RDWR) : -1;
  if (fd < 0 || syscall(SYS_ftruncate, fd, sizeof *shared) != 0)
    abort();
  /* The first backtrace loads a library. */
  void *frame;
  backtrace(&frame, 1);
  void *mapped = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED)
    abort();
  close(fd);
  shared = mapped;
}

static int usual_error(enum kind kind) {
  switch (kind) {
  case DESCRIPTORS:
    return EMFILE;
  case THREADS:
    return EAGAIN;
  case WRITES:
    return EDQUOT;
  case SOCKETS:
    return ENOBUFS;
  case RANDOM:
    return EINTR;
  default:
    return ENOMEM;
  }
}

/* Only addresses in the program count, relative to its start: they are the same in every run. */
static struct site *site_of(const char *name) {
  void *frames[FRAMES];
  int count = backtrace(frames, FRAMES);
  uint64_t hash = 0xcbf29ce484222325;
  for (; *name; name++)
    hash = (hash ^ (uint64_t)*name) * 0x100000001b3;
  for (int frame = 0; frame < count; frame++) {
    uint64_t offset = (uintptr_t)frames[frame] - getauxval(AT_PHDR);
    if (offset < 1u << 30)
      hash = (hash ^ offset) * 0x100000001b3;
  }
  for (uint64_t at = hash >> 32;; at++) {
    struct site *site = &shared->sites[at % SITES];
    uint64_t found = 0;
    if (atomic_compare_exchange_strong(&site->hash, &found, hash) || found == hash)
      return site;
  }
}

static int is_due(const char *name, enum kind kind) {
  uint64_t nth = shared->nth;
  if (nth == 0)
    return 1;
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
  _Atomic uint64_t *until_ms = &shared->until_ms[__builtin_ctz(kind)];
  if (now_ms < *until_ms)
    return 1;
  if (++site_of(name)->calls != nth)
    return 0;
  *until_ms = now_ms + shared->duration_ms;
  shared->failed_sites++;
  return 1;
}

/* Whether this call is to fail. If so, errno is set. */
static int fails(const char *name, enum kind kind, const char *path) {
  if (!shared || !(shared->kinds & kind) || is_inside)
    return 0;
  is_inside = 1;
  int is_failing = is_due(name, kind);
  if (is_failing && getenv("FAILING_CALLS_TRACE"))
    fprintf(stderr, "process %d: %s fails %s\n", getpid(), name, path);
  is_inside = 0;
  if (is_failing) {
    shared->failed_calls++;
    errno = shared->error ? (int)shared->error : usual_error(kind);
  }
  return is_failing;
}

/* Like `fails`, for a call on a descriptor. `kind` is that of the call on a file. */
static int fails_on(const char *name, enum kind kind, int fd) {
  if (!shared || !shared->kinds || fd <= STDERR_FILENO)
    return 0;
  char link[32], path[PATH_MAX] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) < 0)
    return 0;
  if (strncmp(path, "socket:", 7) == 0)
    return fails(name, SOCKETS, path);
  /* A failed write or sync of the journal is final, and so is a failed sync of the checkpoint. */
  int is_journal = strstr(path, "/journal/") && !strstr(path, ".new");
  int is_final = kind == WRITES ? is_journal : kind == SYNCS && (is_journal || strstr(path, "/sled/") || strstr(path, ".values"));
  return path[0] == '/' && !is_final && fails(name, kind, path);
}

#define NEXT(name)                                                                                 \
  static __typeof__(name) *next;                                                                   \
  if (!next)                                                                                       \
  *(void **)&next = dlsym(RTLD_NEXT, #name)

#define WRAP(type, name, parameters, arguments, is_failing, failure)                               \
  type name parameters {                                                                           \
    NEXT(name);                                                                                    \
    return (is_failing) ? (failure) : next arguments;                                              \
  }
#define CALL(type, name, kind, parameters, ...)                                                    \
  WRAP(type, name, parameters, (__VA_ARGS__), fails(#name, kind, ""), -1)
#define ON_PATH(name, parameters, ...)                                                             \
  WRAP(int, name, parameters, (__VA_ARGS__), fails(#name, NAMES, path), -1)
#define ON_FD(type, name, kind, parameters, ...)                                                   \
  WRAP(type, name, parameters, (__VA_ARGS__), fails_on(#name, kind, fd), -1)
#define LAST_ARGUMENT(type, after)                                                                 \
  va_list list;                                                                                    \
  va_start(list, after);                                                                           \
  type last = va_arg(list, type);                                                                  \
  va_end(list)

int open64(const char *path, int flags, ...) {
  NEXT(open64);
  LAST_ARGUMENT(mode_t, flags);
  return fails("open", DESCRIPTORS, path) ? -1 : next(path, flags, last);
}

int openat64(int at, const char *path, int flags, ...) {
  NEXT(openat64);
  LAST_ARGUMENT(mode_t, flags);
  return fails("openat", DESCRIPTORS, path) ? -1 : next(at, path, flags, last);
}

int fcntl(int fd, int command, ...) {
  NEXT(fcntl);
  LAST_ARGUMENT(uintptr_t, command);
  enum kind kind = command == F_DUPFD_CLOEXEC ? DESCRIPTORS : NEVER;
  return fails("dup", kind, "") ? -1 : next(fd, command, last);
}

/* The compiler must not assume the answer from a declaration. */
static int is_given(const char *volatile path) { return path != NULL; }

/* Rust calls it without a path to find out whether the kernel has it. */
WRAP(int, statx, (int at, const char *path, int flags, unsigned mask, struct statx *found),
     (at, path, flags, mask, found), fails("statx", is_given(path) ? NAMES : NEVER, path), -1)
WRAP(DIR *, opendir, (const char *path), (path), fails("opendir", DESCRIPTORS, path), NULL)
WRAP(struct dirent64 *, readdir64, (DIR *folder), (folder), fails("readdir", READS, ""), NULL)
WRAP(char *, realpath, (const char *path, char *to), (path, to), fails("realpath", NAMES, path), NULL)
ON_PATH(statvfs64, (const char *path, struct statvfs64 *found), path, found)
ON_PATH(mkdir, (const char *path, mode_t mode), path, mode)
ON_PATH(chmod, (const char *path, mode_t mode), path, mode)
ON_PATH(rename, (const char *path, const char *to), path, to)
ON_PATH(unlink, (const char *path), path)
ON_PATH(unlinkat, (int at, const char *path, int flags), at, path, flags)
ON_PATH(rmdir, (const char *path), path)

ON_FD(int, flock, NAMES, (int fd, int operation), fd, operation)
ON_FD(ssize_t, read, READS, (int fd, void *data, size_t bytes), fd, data, bytes)
ON_FD(ssize_t, pread64, READS, (int fd, void *data, size_t bytes, off64_t at), fd, data, bytes, at)
ON_FD(ssize_t, write, WRITES, (int fd, const void *data, size_t bytes), fd, data, bytes)
ON_FD(ssize_t, writev, WRITES, (int fd, const struct iovec *parts, int count), fd, parts, count)
ON_FD(ssize_t, pwrite64, WRITES, (int fd, const void *data, size_t bytes, off64_t at), fd, data, bytes, at)
ON_FD(ssize_t, pwritev64, WRITES, (int fd, const struct iovec *parts, int count, off64_t at), fd, parts, count, at)
ON_FD(int, fallocate64, WRITES, (int fd, int mode, off64_t at, off64_t bytes), fd, mode, at, bytes)
ON_FD(int, ftruncate64, WRITES, (int fd, off64_t bytes), fd, bytes)
ON_FD(int, fsync, SYNCS, (int fd), fd)
ON_FD(int, fdatasync, SYNCS, (int fd), fd)

CALL(int, socket, DESCRIPTORS, (int domain, int type, int protocol), domain, type, protocol)
CALL(int, accept4, DESCRIPTORS, (int fd, __SOCKADDR_ARG from, socklen_t *bytes, int flags), fd, from, bytes, flags)
CALL(int, bind, SOCKETS, (int fd, __CONST_SOCKADDR_ARG to, socklen_t bytes), fd, to, bytes)
CALL(int, connect, SOCKETS, (int fd, __CONST_SOCKADDR_ARG to, socklen_t bytes), fd, to, bytes)
CALL(int, listen, SOCKETS, (int fd, int backlog), fd, backlog)
CALL(int, getsockname, SOCKETS, (int fd, __SOCKADDR_ARG name, socklen_t *bytes), fd, name, bytes)
CALL(int, getpeername, SOCKETS, (int fd, __SOCKADDR_ARG name, socklen_t *bytes), fd, name, bytes)
CALL(int, getsockopt, SOCKETS, (int fd, int level, int name, void *value, socklen_t *bytes), fd, level, name, value, bytes)
CALL(int, setsockopt, SOCKETS, (int fd, int level, int name, const void *value, socklen_t bytes), fd, level, name, value, bytes)
CALL(ssize_t, recv, SOCKETS, (int fd, void *data, size_t bytes, int flags), fd, data, bytes, flags)
CALL(ssize_t, send, SOCKETS, (int fd, const void *data, size_t bytes, int flags), fd, data, bytes, flags)
CALL(ssize_t, sendmsg, SOCKETS, (int fd, const struct msghdr *message, int flags), fd, message, flags)

CALL(int, eventfd, DESCRIPTORS, (unsigned count, int flags), count, flags)
CALL(int, epoll_create1, DESCRIPTORS, (int flags), flags)
CALL(int, epoll_ctl, POLLS, (int poll, int operation, int fd, struct epoll_event *event), poll, operation, fd, event)
CALL(int, epoll_wait, POLLS, (int poll, struct epoll_event *events, int count, int ms), poll, events, count, ms)
CALL(ssize_t, getrandom, RANDOM, (void *data, size_t bytes, unsigned flags), data, bytes, flags)

WRAP(int, pthread_create, (pthread_t *thread, const pthread_attr_t *how, void *(*body)(void *), void *argument),
     (thread, how, body, argument), fails("pthread_create", THREADS, ""), errno)
WRAP(int, getaddrinfo, (const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found),
     (name, port, hints, found), fails("getaddrinfo", DESCRIPTORS, name), EAI_SYSTEM)
