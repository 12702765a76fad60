/* Forks, and other process-wide behaviour. */
#include "harness.h"

#include <dirent.h>
#include <signal.h>
#include <sys/wait.h>

/* Runs `body` in a forked child, which must exit by itself. */
static void in_child(void (*body)(world *), world *w) {
  fflush(NULL);
  pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    alarm(300); /* a hang is a failure */
    body(w);
    fflush(NULL);
    /* Do not use _exit: a leak checker would report memory that only the parent's
     * threads refer to. */
    execl("/bin/true", "true", (char *)NULL);
    _exit(1);
  }
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child);
  CHECK(WIFEXITED(status) && WEXITSTATUS(status) == 0);
}

static void use_handles_of_the_parent(world *w) {
  enum { E = LIBRAFT_ERR_FORKED };
  const libraft_node_status *info = NULL;
  libraft_error *error = NULL;
  libraft_call_options how = recording(NULL);
  EXPECT(E, libraft_group_propose(w->group, "x", 1, &how, NULL, &failure));
  EXPECT(E, libraft_group_propose(w->group, "x", 1, NULL, NULL, &failure));
  EXPECT(E, libraft_group_stop(w->group, NULL, NULL, &failure));
  EXPECT(E, libraft_node_close(w->node, NULL, NULL, &failure));
  EXPECT(E, libraft_node_get_status(w->node, &info, &failure));
  CHECK_EQ(libraft_node_close(w->node, NULL, NULL, &error), E);
  CHECK(strstr(libraft_error_message(error), "fork") != NULL);
  libraft_error_free(error);
  libraft_group_free(w->group);
  libraft_node_free(w->node);
}

static void a_forked_child_cannot_use_its_parents_handles(void) {
  world w = open_world();
  in_child(use_handles_of_the_parent, &w);
  OK(libraft_group_propose(w.group, "x", 1, NULL, NULL, &failure));
  close_world(&w);
}

static void open_a_node(world *parent) {
  libraft_node *node = NULL;
  libraft_node_options options = node_options(1, "data-child");
  (void)parent;
  EXPECT(LIBRAFT_ERR_FORKED, libraft_node_open(&options, &node, &failure));
  CHECK(node == NULL && access("data-child", F_OK) != 0);
}

/* All nodes of a process share some threads, and fork does not copy them. */
static void a_forked_child_cannot_open_a_node_if_its_parent_did(void) {
  world w = open_world();
  in_child(open_a_node, &w);
  close_world(&w);
  in_child(open_a_node, &w);
}

static void open_a_world(world *parent) {
  world w = open_world();
  (void)parent;
  OK(libraft_group_propose(w.group, "child", 5, NULL, NULL, &failure));
  close_world(&w);
}

/* Like a server that forks before it opens a node. */
static void a_child_of_a_process_that_opened_no_node_may_open_one(void) {
  libraft_queue *queue = NULL;
  int fd = -1;
  OK(libraft_queue_open(NULL, &queue, &failure));
  in_child(open_a_world, NULL);
  OK(libraft_queue_fd(queue, &fd, &failure));
  libraft_queue_free(queue);
}

/* Opens a node, forks a worker that lives until `lifeline` ends, and is killed. */
static void run_and_be_killed(const libraft_node_options *options, int lifeline) {
  libraft_node *node = NULL;
  int started[2];
  char byte = 0;
  alarm(300);
  OK(libraft_node_open(options, &node, &failure));
  CHECK(pipe(started) == 0);
  pid_t worker = fork();
  CHECK(worker >= 0);
  if (worker == 0) {
    CHECK(write(started[1], &byte, 1) == 1);
    CHECK(read(lifeline, &byte, 1) == 0);
  } else {
    CHECK(read(started[0], &byte, 1) == 1);
  }
  raise(SIGKILL);
}

/* Runs in a child, so that the test's own process has still opened no node afterwards. */
static void reopen_beside_an_orphan(world *parent) {
  libraft_node *node = NULL;
  libraft_node_options options = node_options(1, fresh_directory());
  int lifeline[2], status = 0;
  (void)parent;
  options.listen_address = fresh_address();
  CHECK(pipe(lifeline) == 0);
  pid_t killed = fork();
  CHECK(killed >= 0);
  if (killed == 0) {
    close(lifeline[1]);
    run_and_be_killed(&options, lifeline[0]);
  }
  CHECK(waitpid(killed, &status, 0) == killed);
  CHECK(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
  OK(libraft_node_open(&options, &node, &failure));
  OK(libraft_node_close(node, NULL, NULL, &failure));
  libraft_node_free(node);
  close(lifeline[0]);
  close(lifeline[1]);
}

static void a_child_keeps_neither_the_directory_nor_the_port_of_a_killed_parent(void) {
  in_child(reopen_beside_an_orphan, NULL);
}

static void a_node_closes_and_opens_again_while_a_forked_child_lives(void) {
  libraft_node_options options = node_options(1, fresh_directory());
  pid_t workers[2];
  int lifeline[2];
  options.listen_address = fresh_address();
  CHECK(pipe(lifeline) == 0);
  for (int i = 0; i < 2; i++) {
    libraft_node *node = NULL;
    OK(libraft_node_open(&options, &node, &failure));
    workers[i] = fork();
    CHECK(workers[i] >= 0);
    if (workers[i] == 0) {
      char byte;
      close(lifeline[1]);
      CHECK(read(lifeline[0], &byte, 1) == 0);
      execl("/bin/true", "true", (char *)NULL);
      _exit(1);
    }
    OK(libraft_node_close(node, NULL, NULL, &failure));
    libraft_node_free(node);
  }
  close(lifeline[0]);
  close(lifeline[1]);
  for (int i = 0; i < 2; i++) {
    CHECK(waitpid(workers[i], NULL, 0) == workers[i]);
  }
}

/* Counts only the library's own threads, because sled keeps a few idle ones for a while. */
static size_t threads_of_the_library(void) {
  size_t count = 0;
  DIR *tasks = opendir("/proc/self/task");
  CHECK(tasks != NULL);
  for (struct dirent *task = readdir(tasks); task != NULL; task = readdir(tasks)) {
    char path[300], name[32] = "";
    snprintf(path, sizeof(path), "/proc/self/task/%s/comm", task->d_name);
    FILE *file = fopen(path, "r");
    if (file != NULL) {
      CHECK(fgets(name, sizeof(name), file) != NULL);
      CHECK(fclose(file) == 0);
      count += strncmp(name, "libraft", 7) == 0;
    }
  }
  closedir(tasks);
  return count;
}

/* The kernel still lists a thread for a moment after it has been joined. */
static int no_thread_of_the_library_is_left(void) {
  for (int i = 0; i < 10000 && threads_of_the_library() > 0; i++) {
    nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
  }
  return threads_of_the_library() == 0;
}

static size_t open_descriptors(void) {
  size_t count = 0;
  DIR *directory = opendir("/proc/self/fd");
  CHECK(directory != NULL);
  while (readdir(directory) != NULL) {
    count++;
  }
  closedir(directory);
  return count;
}

static void closing_gives_back_threads_and_descriptors(void) {
  world w = open_world();
  close_world(&w); /* creates what exists only once in a process */
  size_t descriptors = open_descriptors();
  for (int i = 0; i < 3; i++) {
    CHECK(no_thread_of_the_library_is_left());
    w = open_world();
    CHECK(threads_of_the_library() > 0);
    close_world(&w);
  }
  CHECK(no_thread_of_the_library_is_left());
  CHECK_EQ(open_descriptors(), descriptors);
}

int main(void) {
  /* These two need a process that has opened no node. */
  RUN(a_child_of_a_process_that_opened_no_node_may_open_one);
  RUN(a_child_keeps_neither_the_directory_nor_the_port_of_a_killed_parent);
  RUN(a_node_closes_and_opens_again_while_a_forked_child_lives);
  RUN(a_forked_child_cannot_use_its_parents_handles);
  RUN(a_forked_child_cannot_open_a_node_if_its_parent_did);
  RUN(closing_gives_back_threads_and_descriptors);
  return 0;
}
