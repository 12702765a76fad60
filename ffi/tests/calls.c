/* The ways to make a call: blocking, with a handle, and with a callback. */
#include "harness.h"

static gate may_apply = GATE;

static int32_t apply_when_allowed(void *user_data, libraft_request *request,
                                  const libraft_entry *const *entries, size_t count,
                                  libraft_results *results) {
  gate_wait(&may_apply, 1);
  return memory_apply(user_data, request, entries, count, results);
}

static void a_pending_call_ends_once_by_its_timeout_its_cancellation_or_its_result(void) {
  world w = {open_node(1, fresh_directory()), NULL, memory_new()};
  libraft_state_machine machine = memory_machine(w.memory);
  machine.apply = apply_when_allowed;
  w.group = start_alone(w.node, 1, &machine);
  EXPECT(LIBRAFT_ERR_TIMEOUT, libraft_group_propose(w.group, "a", 1, WITHIN(1), NULL, &failure));

  recorder r = RECORDER;
  libraft_call_options how = recording(&r);
  libraft_call *call = NULL;
  int32_t completed = 1;
  how.timeout_ms = LIBRAFT_WAIT_FOREVER;
  OK(libraft_group_propose(w.group, "b", 1, &how, &call, &failure));
  OK(libraft_call_poll(call, 1, &completed, &failure));
  CHECK(!completed);
  OK(libraft_call_cancel(call, &failure));
  OK(libraft_call_cancel(call, &failure));
  EXPECT(LIBRAFT_ERR_CANCELLED, libraft_call_wait(call, &failure));
  gate_wait(&r.done, 1);
  CHECK(r.completions == 1 && r.last.outcome == LIBRAFT_OUTCOME_UNKNOWN);
  libraft_call_free(call);

  /* Freeing the handle does not cancel. */
  OK(libraft_group_propose(w.group, "c", 1, &how, &call, &failure));
  libraft_call_free(call);
  gate_pass(&may_apply);
  gate_wait(&r.done, 2);
  close_world(&w);
  CHECK(r.completions == 2 && strcmp(r.result, "!c") == 0);
}

static void a_batch_has_a_completion_for_each_entry(void) {
  world w = open_world();
  recorder r = RECORDER;
  libraft_call_options how = recording(&r);
  libraft_call *call = NULL;
  const libraft_completion *first = NULL, *second = NULL;
  const size_t offsets[] = {0, 3, 8, 7};
  OK(libraft_group_propose_batch(w.group, "onethree", offsets, 2, &how, &call, &failure));
  OK(libraft_call_get_completion(call, 0, &first, &failure));
  OK(libraft_call_get_completion(call, 1, &second, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_call_get_completion(call, 2, &second, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_group_propose_batch(w.group, "onethree", offsets, 3, NULL, NULL, &failure));
  close_world(&w);
  CHECK(r.completions == 2 && second->index > first->index);
  CHECK(second->result_len == 6 && memcmp(second->result, "!three", 6) == 0);
  libraft_call_free(call);
}

static void getters_check_the_call_and_the_type_of_its_result(void) {
  world w = open_world();
  libraft_call *call = NULL;
  libraft_error *error = NULL;
  const libraft_backup *backup = NULL;
  uint64_t index = 0;
  EXPECT(LIBRAFT_ERR_EMPTY_PROPOSAL, libraft_group_propose(w.group, "", 0, NULL, &call, &failure));
  CHECK(call == NULL);
  OK(libraft_group_take_snapshot(w.group, NULL, &call, &failure));
  CHECK_EQ(libraft_call_get_backup(call, &backup, &error), LIBRAFT_ERR_INVALID_ARGUMENT);
  CHECK(!libraft_error_retriable(error));
  CHECK_EQ(libraft_error_leader(error, NULL, NULL), LIBRAFT_ERR_NO_LEADER);
  libraft_error_free(error);
  OK(libraft_call_get_number(call, &index, &failure));

  libraft_call *stale = call;
  libraft_call_free(call);
  OK(libraft_group_transfer_leadership(w.group, 77, NULL, &call, &failure));
  EXPECT(LIBRAFT_ERR_UNKNOWN_MEMBER, libraft_call_get_number(call, &index, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_call_get_number(stale, &index, &failure));
  libraft_call_free(call);
  close_world(&w);
}

static gate called = GATE;
static libraft_call *lent, *closing;

static void close_from_here(void *user_data, const libraft_completion *const *completions,
                            UNUSED size_t count) {
  world *w = user_data;
  uint64_t index = 0;
  OK(libraft_call_get_number(lent = completions[0]->call, &index, &failure));
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK, libraft_group_wait_for_room(w->group, NULL, NULL, &failure));
  OK(libraft_node_close(w->node, NULL, &closing, &failure));
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK, libraft_call_wait(closing, &failure));
  gate_pass(&called);
}

static void a_callback_may_get_its_result_and_make_calls_but_not_wait(void) {
  world w = open_world();
  libraft_call_options how = {
      .struct_size = sizeof how, .callback = close_from_here, .user_data = &w};
  OK(libraft_group_take_snapshot(w.group, &how, NULL, &failure));
  gate_wait(&called, 1);
  OK(libraft_call_wait(closing, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_call_wait(lent, &failure));
  libraft_call_free(closing);
  close_world(&w);
}

static int32_t open_without_an_index(void *user_data, libraft_request *request) {
  (void)user_data, (void)request;
  return LIBRAFT_OK;
}

static void an_on_disk_state_machine_that_reports_no_index_is_refused(void) {
  world w = {open_node(1, fresh_directory()), NULL, memory_new()};
  libraft_state_machine machine = memory_machine(w.memory);
  machine.kind = LIBRAFT_MACHINE_ON_DISK;
  machine.open = machine.sync = machine.prepare_snapshot = open_without_an_index;
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1};
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  EXPECT(LIBRAFT_ERR_OPEN_FAILED, libraft_group_wait_ready(w.group, NULL, NULL, &failure));
  close_world(&w);
}

static int is_ready(libraft_node *node) {
  const libraft_health *health = NULL;
  OK(libraft_node_health(node, &health, &failure));
  int ready = health->ready;
  libraft_free(health);
  return ready;
}

static void a_node_that_waits_to_be_added_is_not_ready_and_its_calls_name_the_problem(void) {
  world w = open_world();
  for (time_t begun = time(NULL); !is_ready(w.node);) {
    CHECK(time(NULL) - begun < 60);
    OK(libraft_group_read_index(w.group, NULL, NULL, &failure));
  }

  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 2};
  libraft_group *waiting = NULL;
  OK(libraft_group_start(w.node, &options, &machine, &waiting, &failure));
  int32_t kind = 0;
  /* Its first calls may time out before its replica has opened. */
  for (int tries = 0; kind != LIBRAFT_PROBLEM_NOT_ADDED; tries++) {
    libraft_error *error = NULL;
    CHECK(tries < 600);
    CHECK_EQ(libraft_group_wait_ready(waiting, WITHIN(100), NULL, &error), LIBRAFT_ERR_TIMEOUT);
    kind = libraft_error_problem_kind(error);
    libraft_error_free(error);
  }
  CHECK(!is_ready(w.node));
  OK(libraft_group_stop(waiting, NULL, NULL, &failure));
  libraft_group_free(waiting);
  close_world(&w);
  memory_free(m);
}

#ifdef LIBRAFT_ERR_TERM_MISMATCH
static void only_proposals_take_a_term(void) {
  world w = open_world();
  const size_t offsets[] = {0, 1};
  libraft_call_options how = {.struct_size = sizeof how, .expected_term = 77};
  EXPECT(LIBRAFT_ERR_TERM_MISMATCH, libraft_group_propose(w.group, "a", 1, &how, NULL, &failure));
  EXPECT(LIBRAFT_ERR_TERM_MISMATCH,
         libraft_group_propose_batch(w.group, "a", offsets, 1, &how, NULL, &failure));
  /* A program that was compiled before these fields has other bytes there. */
  how.struct_size = offsetof(libraft_call_options, idempotency_key);
  OK(libraft_group_propose(w.group, "a", 1, &how, NULL, &failure));
  close_world(&w);
}
#endif

int main(void) {
#ifdef LIBRAFT_ERR_TERM_MISMATCH
  RUN(only_proposals_take_a_term);
#endif
  RUN(a_node_that_waits_to_be_added_is_not_ready_and_its_calls_name_the_problem);
  RUN(an_on_disk_state_machine_that_reports_no_index_is_refused);
  RUN(a_pending_call_ends_once_by_its_timeout_its_cancellation_or_its_result);
  RUN(a_batch_has_a_completion_for_each_entry);
  RUN(getters_check_the_call_and_the_type_of_its_result);
  RUN(a_callback_may_get_its_result_and_make_calls_but_not_wait);
  return 0;
}
