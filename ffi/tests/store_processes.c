/* The store in several processes: forks, takeover, and exit. */
#include "store.h"

#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

/* Returns 0 in the child, which dies with this process. */
static pid_t fork_child(void) {
  fflush(NULL);
  pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    alarm(300); /* a hang is a failure */
  }
  return child;
}

/* Not _exit: a leak checker would report memory that only the parent's threads refer to. */
static void end_child(void) {
  execl("/bin/true", "true", (char *)NULL);
  _exit(1);
}

static void expect_success(pid_t child) {
  int status = -1;
  CHECK(waitpid(child, &status, 0) == child);
  CHECK_EQ(status, 0);
}

/* Tells the parent that the store is open, holds a lock, and waits to be killed. */
static void run_the_node(const char *directory, int opened) {
  libraft_store *store = open_store(directory);
  libraft_lock *lock = NULL;
  libraft_lock_options options;
  OK(libraft_lock_options_init(&options));
  options.ttl_ms = 3000;
  OK(libraft_store_lock_wait(store, TEXT("job"), &options, &lock, &failure));
  CHECK(write(opened, "", 1) == 1);
  for (;;) {
    pause();
  }
}

static pid_t start_runner(const char *directory) {
  int opened[2];
  char byte = 0;
  CHECK(pipe(opened) == 0);
  pid_t runner = fork_child();
  if (runner == 0) {
    run_the_node(directory, opened[1]);
  }
  close(opened[1]);
  CHECK(read(opened[0], &byte, 1) == 1);
  close(opened[0]);
  return runner;
}

/* Goes on counting through the death of the node's process, and then runs the node itself. */
static void count_and_take_over(libraft_store *store, pid_t runner) {
  enum { WRITES = 64 };
  libraft_completer to = queueing(), watching = queueing();
  libraft_range last = range_of(LIBRAFT_RANGE_KEY, "last");
  libraft_group *group = NULL;
  libraft_lock *lock = NULL;
  EXPECT(LIBRAFT_ERR_NOT_FOUND, libraft_store_group(store, &group, &failure));
  OK(libraft_store_changes(store, &last, 1, LIBRAFT_WAIT_FOREVER, &watching, NULL, &failure));

  libraft_operation increment = {LIBRAFT_OPERATION_INCREMENT, 0, range_of(0, "n"), .amount = 1};
  libraft_txn txn;
  OK(libraft_txn_init(&txn));
  txn.then = &increment, txn.then_count = 1;
  for (int i = 0; i < WRITES; i++) {
    txn.idempotency_key = &i, txn.idempotency_key_len = sizeof(i);
    OK(libraft_store_txn(store, &txn, &to, NULL, &failure));
    if (i == WRITES / 2) {
      completed(&to, LIBRAFT_OK);
      CHECK(kill(runner, SIGKILL) == 0);
    }
  }
  for (int i = 1; i < WRITES; i++) {
    completed(&to, LIBRAFT_OK);
  }
  OK(libraft_store_lock_wait(store, TEXT("job"), NULL, &lock, &failure));
  CHECK(has(store, "n", "64"));
  OK(libraft_store_group(store, &group, &failure));
  put(store, "last", "x");
  const libraft_changes *changes = completed(&watching, LIBRAFT_OK);
  if (changes->events_count == 0) { /* the takeover has reported progress */
    OK(libraft_store_changes(store, &last, changes->revision, LIBRAFT_WAIT_FOREVER, &watching, NULL, &failure));
    changes = completed(&watching, LIBRAFT_OK);
  }
  CHECK_EQ(changes->events_count, 1);
  libraft_lock_free(lock);
  close_store(store);
}

/* As in a server that opens the store and then forks a worker. This process must not have opened a
 * node yet, or its children could not. */
static void a_forked_child_takes_over_from_a_killed_process_and_no_keyed_write_doubles(void) {
  const char *directory = fresh_directory();
  pid_t runner = start_runner(directory);
  libraft_store *store = open_store(directory);
  int closed[2];
  char byte = 0;
  CHECK(pipe(closed) == 0);
  pid_t worker = fork_child();
  if (worker == 0) {
    CHECK(read(closed[0], &byte, 1) == 1);
    count_and_take_over(store, runner);
    end_child();
  }
  close_store(store);
  CHECK(write(closed[1], "", 1) == 1);
  expect_success(worker);
  CHECK(waitpid(runner, NULL, 0) == runner);
}

static void a_program_can_exit_with_an_open_store_a_held_lock_and_a_waiting_call(void) {
  const char *directory = fresh_directory();
  pid_t child = fork_child();
  if (child == 0) {
    libraft_store *store = open_store(directory);
    libraft_range range = range_of(LIBRAFT_RANGE_KEY, "never");
    libraft_lock *held = NULL, *waiting = NULL;
    OK(libraft_store_lock_wait(store, TEXT("job"), NULL, &held, &failure));
    OK(libraft_store_lock(store, TEXT("job"), NULL, &waiting, NULL, NULL, &failure));
    OK(libraft_store_changes(store, &range, 1, LIBRAFT_WAIT_FOREVER, NULL, NULL, &failure));
    put(store, "a", "x");
    exit(0);
  }
  expect_success(child);
  libraft_store *store = open_store(directory);
  CHECK(has(store, "a", "x"));
  close_store(store);
}

static void a_forked_child_uses_the_store_but_inherits_no_lock_or_lease(void) {
  const char *directory = fresh_directory();
  libraft_store *store = open_store(directory), *attached = NULL, *other = NULL;
  libraft_lock *lock = NULL;
  libraft_lease *lease = NULL;
  libraft_completer to = queueing();
  libraft_range range = range_of(LIBRAFT_RANGE_KEY, "from");
  OK(libraft_store_attach(directory, 1, &attached, &failure));
  OK(libraft_store_cancellable(store, &other, &failure));
  OK(libraft_store_lock_wait(store, TEXT("job"), NULL, &lock, &failure));
  OK(libraft_store_lease_wait(store, 60000, 1, &lease, &failure));
  OK(libraft_store_changes(other, &range, 1, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
  pid_t child = fork_child();
  if (child == 0) {
    libraft_lock *own = NULL;
    CHECK(libraft_lock_valid_for_ms(lock) == 0 && libraft_lease_valid_for_ms(lease) == 0);
    EXPECT(LIBRAFT_ERR_FORKED, libraft_lock_unlock_wait(lock, NULL, &failure));
    EXPECT(LIBRAFT_ERR_FORKED, libraft_lease_revoke_wait(lease, &failure));
    EXPECT(LIBRAFT_ERR_FORKED, libraft_store_revision(store, &to, NULL, &failure));
    libraft_lock_free(lock);
    OK(libraft_store_try_lock_wait(store, TEXT("job"), NULL, &own, &failure));
    CHECK(own == NULL);
    /* An inherited handle cancels the waits of the child. */
    to = queueing();
    OK(libraft_store_changes(other, &range, 1, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
    OK(libraft_store_cancel(other, &failure));
    completed(&to, LIBRAFT_ERR_STOPPED);
    put(attached, "from", "child");
    close_store(attached);
    close_store(store);
    end_child();
  }
  expect_success(child);
  completed(&to, LIBRAFT_OK);
  CHECK(has(store, "from", "child") && has(attached, "from", "child"));
  wait_for_keys(store, "job/", 1);
  OK(libraft_lease_renew_wait(lease, &failure));
  libraft_lease_free(lease);
  libraft_lock_free(lock);
  libraft_queue_free(to.queue);
  libraft_store_free(other);
  close_store(attached);
  close_store(store);
}

static void a_store_on_the_parents_own_node_is_refused_in_a_child(void) {
  libraft_node *node = open_node(1, fresh_directory());
  libraft_store *store = NULL;
  char address[64];
  node_address(node, address, sizeof(address));
  libraft_initial_member member = {1, address, {0, 0}};
  libraft_group_options options = store_options(&member);
  OK(libraft_store_start(node, &options, &store, &failure));
  pid_t child = fork_child();
  if (child == 0) {
    EXPECT(LIBRAFT_ERR_FORKED, libraft_store_revision_wait(store, NULL, &failure));
    EXPECT(LIBRAFT_ERR_FORKED, libraft_store_close(store, &failure));
    libraft_store_free(store);
    end_child();
  }
  expect_success(child);
  put(store, "a", "x");
  close_store(store);
  OK(libraft_node_close(node, &failure));
  libraft_node_free(node);
}

static gate forked = GATE;

static void *use_handles(void *store) {
  while (gate_passed(&forked) == 0) {
    for (int i = 0; i < 100; i++) {
      libraft_store *other = NULL;
      OK(libraft_store_cancellable(store, &other, &failure));
      libraft_store_free(other);
    }
    sched_yield();
  }
  return NULL;
}

static void a_fork_is_safe_while_other_threads_use_the_handles(void) {
  libraft_store *store = open_store(fresh_directory());
  pthread_t thread;
  CHECK(pthread_create(&thread, NULL, use_handles, store) == 0);
  for (int i = 0; i < 16; i++) {
    pid_t child = fork_child();
    if (child == 0) {
      OK(libraft_store_increment_wait(store, TEXT("n"), 1, NONE, NULL, &failure));
      end_child();
    }
    expect_success(child);
  }
  gate_pass(&forked);
  CHECK(pthread_join(thread, NULL) == 0);
  CHECK(has(store, "n", "16"));
  close_store(store);
}

int main(void) {
  RUN(a_forked_child_takes_over_from_a_killed_process_and_no_keyed_write_doubles);
  RUN(a_program_can_exit_with_an_open_store_a_held_lock_and_a_waiting_call);
  RUN(a_forked_child_uses_the_store_but_inherits_no_lock_or_lease);
  RUN(a_store_on_the_parents_own_node_is_refused_in_a_child);
  RUN(a_fork_is_safe_while_other_threads_use_the_handles);
  return 0;
}
