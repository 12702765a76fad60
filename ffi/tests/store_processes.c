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
  libraft_lease *lock = NULL;
  libraft_store_lock_options options = {.struct_size = sizeof options};
  options.ttl_ms = 3000;
  GET(take_lease, &lock, libraft_store_lock, store, TEXT("job"), &options);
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
  libraft_call_options to = queueing(), watching = queueing();
  libraft_store_key_range last = range_of(LIBRAFT_STORE_RANGE_KEY, "last");
  libraft_group *group = NULL;
  libraft_lease *lock = NULL;
  EXPECT(LIBRAFT_ERR_NOT_FOUND, libraft_store_group(store, &group, &failure));
  OK(libraft_store_changes(store, &last, 1, LIBRAFT_WAIT_FOREVER, &watching, NULL, &failure));

  libraft_store_operation increment = {.struct_size = sizeof increment, .key = "n", .key_len = 1};
  increment.kind = LIBRAFT_STORE_OPERATION_INCREMENT, increment.amount = 1;
  libraft_store_transaction txn = {.struct_size = sizeof txn};
  txn.then = &increment, txn.then_count = 1;
  for (int i = 0; i < WRITES; i++) {
    txn.idempotency_key = &i, txn.idempotency_key_len = sizeof(i);
    OK(libraft_store_txn(store, &txn, &to, NULL, &failure));
    if (i == WRITES / 2) {
      next_call(&to, LIBRAFT_OK);
      CHECK(kill(runner, SIGKILL) == 0);
    }
  }
  for (int i = 1; i < WRITES; i++) {
    next_call(&to, LIBRAFT_OK);
  }
  GET(take_lease, &lock, libraft_store_lock, store, TEXT("job"), NULL);
  CHECK(has(store, "n", "64"));
  OK(libraft_store_group(store, &group, &failure));
  put(store, "last", "x");
  const libraft_store_change_list *changes = NULL;
  OK(libraft_call_get_changes(next_call(&watching, LIBRAFT_OK), &changes, &failure));
  if (changes->events_count == 0) { /* the takeover has reported progress */
    OK(libraft_store_changes(store, &last, changes->revision, LIBRAFT_WAIT_FOREVER, &watching, NULL,
                             &failure));
    OK(libraft_call_get_changes(next_call(&watching, LIBRAFT_OK), &changes, &failure));
  }
  CHECK_EQ(changes->events_count, 1);
  libraft_lease_free(lock);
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
    libraft_store_key_range range = range_of(LIBRAFT_STORE_RANGE_KEY, "never");
    libraft_lease *held = NULL;
    libraft_call *waiting = NULL;
    GET(take_lease, &held, libraft_store_lock, store, TEXT("job"), NULL);
    OK(libraft_store_lock(store, TEXT("job"), NULL, NULL, &waiting, &failure));
    OK(libraft_store_changes(store, &range, 1, LIBRAFT_WAIT_FOREVER, NULL, &waiting, &failure));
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
  libraft_store *store = open_store(directory), *attached = NULL;
  libraft_lease *lock = NULL;
  libraft_lease *lease = NULL;
  libraft_call_options to = queueing();
  libraft_store_key_range range = range_of(LIBRAFT_STORE_RANGE_KEY, "from");
  libraft_store_attach_options at = {.struct_size = sizeof at, .directory = directory};
  OK(libraft_store_attach(&at, 1, &attached, &failure));
  GET(take_lease, &lock, libraft_store_lock, store, TEXT("job"), NULL);
  GET(take_lease, &lease, libraft_store_lease, store, 60000, NULL);
  OK(libraft_store_changes(store, &range, 1, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
  pid_t child = fork_child();
  if (child == 0) {
    libraft_lease *own = NULL;
    CHECK(libraft_lease_valid_for_ms(lock) == 0 && libraft_lease_valid_for_ms(lease) == 0);
    EXPECT(LIBRAFT_ERR_FORKED, libraft_lease_release(lock, NULL, NULL, &failure));
    EXPECT(LIBRAFT_ERR_FORKED, libraft_lease_release(lease, NULL, NULL, &failure));
    EXPECT(LIBRAFT_ERR_FORKED, libraft_store_revision(store, &to, NULL, &failure));
    libraft_lease_free(lock);
    GET(take_lease, &own, libraft_store_try_lock, store, TEXT("job"), NULL);
    CHECK(own == NULL);
    put(attached, "from", "child");
    close_store(attached);
    close_store(store);
    end_child();
  }
  expect_success(child);
  next_call(&to, LIBRAFT_OK);
  CHECK(has(store, "from", "child") && has(attached, "from", "child"));
  const libraft_store_item *holder = NULL;
  GET(get_item, &holder, libraft_store_holder, store, TEXT("job"));
  CHECK(holder != NULL && holder->create_revision == libraft_lease_token(lock));
  OK(libraft_lease_renew(lease, NULL, NULL, &failure));
  libraft_lease_free(lease);
  libraft_lease_free(lock);
  libraft_queue_free(to.queue);
  close_store(attached);
  close_store(store);
}

static void a_store_on_the_parents_own_node_is_refused_in_a_child(void) {
  libraft_node *node = open_node(1, fresh_directory());
  libraft_store *store = NULL;
  char address[64];
  node_address(node, address, sizeof(address));
  libraft_initial_member member = {sizeof(libraft_initial_member), 1, address};
  libraft_group_options options = store_options(&member);
  OK(libraft_store_start(node, &options, &store, &failure));
  pid_t child = fork_child();
  if (child == 0) {
    EXPECT(LIBRAFT_ERR_FORKED, libraft_store_revision(store, NULL, NULL, &failure));
    EXPECT(LIBRAFT_ERR_FORKED, libraft_store_close(store, NULL, NULL, &failure));
    libraft_store_free(store);
    end_child();
  }
  expect_success(child);
  put(store, "a", "x");
  close_store(store);
  OK(libraft_node_close(node, NULL, NULL, &failure));
  libraft_node_free(node);
}

static gate forked = GATE;

static void *use_handles(void *store) {
  while (gate_passed(&forked) == 0) {
    for (int i = 0; i < 100; i++) {
      libraft_group *group = NULL;
      OK(libraft_store_group(store, &group, &failure));
      libraft_group_free(group);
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
      OK(libraft_store_increment(store, TEXT("n"), 1, NULL, NULL, NULL, &failure));
      end_child();
    }
    expect_success(child);
  }
  gate_pass(&forked);
  CHECK(pthread_join(thread, NULL) == 0);
  CHECK(has(store, "n", "16"));
  close_store(store);
}

static void a_client_with_a_key_works_also_in_a_forked_child(void) {
  const char *cluster_key = NULL, *client_key = NULL;
  OK(libraft_generate_cluster_key(&cluster_key, &failure));
  OK(libraft_generate_client_key(cluster_key, "tests", "c", "write", 600000, &client_key, &failure));
  libraft_credentials credentials = {.struct_size = sizeof credentials, .cluster_key = cluster_key};
  libraft_node_options of_node = node_options(1, fresh_directory());
  of_node.credentials = &credentials;
  of_node.tuning = "segment_bytes=4194304 clients_max=16";
  libraft_node *node = NULL;
  libraft_store *store = NULL, *client = NULL;
  char address[64];
  OK(libraft_node_open(&of_node, &node, &failure));
  node_address(node, address, sizeof(address));
  libraft_initial_member member = {sizeof(libraft_initial_member), 1, address};
  libraft_group_options options = store_options(&member);
  OK(libraft_store_start(node, &options, &store, &failure));
  libraft_connect_options to = {.struct_size = sizeof to, .addresses = address};
  EXPECT(LIBRAFT_ERR_HANDSHAKE_REFUSED, libraft_store_connect(&to, 1, &client, &failure));
  to.client_key = client_key;
  OK(libraft_store_connect(&to, 1, &client, &failure));
  pid_t child = fork_child();
  if (child == 0) {
    put(client, "from", "child");
    end_child();
  }
  expect_success(child);
  CHECK(has(client, "from", "child") && has(store, "from", "child"));
  close_store(client);
  close_store(store);
  OK(libraft_node_close(node, NULL, NULL, &failure));
  libraft_node_free(node);
  libraft_free(client_key);
  libraft_free(cluster_key);
}

int main(void) {
  RUN(a_forked_child_takes_over_from_a_killed_process_and_no_keyed_write_doubles);
  RUN(a_program_can_exit_with_an_open_store_a_held_lock_and_a_waiting_call);
  RUN(a_forked_child_uses_the_store_but_inherits_no_lock_or_lease);
  RUN(a_store_on_the_parents_own_node_is_refused_in_a_child);
  RUN(a_client_with_a_key_works_also_in_a_forked_child);
  RUN(a_fork_is_safe_while_other_threads_use_the_handles);
  return 0;
}
