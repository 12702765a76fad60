/* A queue that runs callbacks, and carries events. */
#include "harness.h"

static pthread_t loop;

static const libraft_queue_events *poll_once(libraft_queue *queue) {
  const libraft_queue_events *events = NULL;
  OK(libraft_queue_poll(queue, 0, 60000, &events, &failure));
  return events;
}

static void poll_until(libraft_queue *queue, gate *done, uint64_t count) {
  while (gate_passed(done) < count) {
    const libraft_queue_events *events = poll_once(queue);
    CHECK(events->completions_count + events->requests_count + events->group_events_count == 0);
  }
}

static int32_t apply_on_loop(void *user_data, libraft_request *request,
                             const libraft_entry *const *entries, size_t count,
                             libraft_results *results) {
  CHECK(pthread_equal(pthread_self(), loop));
  return memory_apply(user_data, request, entries, count, results);
}

static void a_poll_runs_the_callbacks_of_a_state_machine_and_of_calls(void) {
  world w = {open_node(1, fresh_directory()), NULL, memory_new()};
  recorder r = RECORDER;
  libraft_call_options how = recording(&r);
  how.queue = queueing().queue;
  libraft_initial_member self = {sizeof self, 1, "127.0.0.1:0"};
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1,
                                   .initial_members = &self, .initial_members_count = 1,
                                   .tuning = "proposal_timeout_ms=1m entry_cache_bytes=8MiB"};
  libraft_state_machine machine = memory_machine(w.memory);
  machine.apply = apply_on_loop;
  machine.queue = how.queue;
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  OK(libraft_group_wait_ready(w.group, &how, NULL, &failure));
  poll_until(how.queue, &r.done, 1);
  OK(libraft_group_propose(w.group, "x", 1, &how, NULL, &failure));
  poll_until(how.queue, &r.done, 2);
  CHECK(strcmp(r.result, "!x") == 0);

  /* A request that outlasts its group in the queue is not applied. */
  EXPECT(LIBRAFT_ERR_TIMEOUT, libraft_group_propose(w.group, "y", 1, WITHIN(300), NULL, &failure));
  OK(libraft_node_close(w.node, &how, NULL, &failure));
  OK(libraft_node_close(w.node, NULL, NULL, &failure));
  poll_until(how.queue, &r.done, 3);
  CHECK_EQ(w.memory->entries, 1);
  close_world(&w);
  libraft_queue_free(how.queue);
}

static void pass(void *user_data) { gate_pass(user_data); }

static void events_are_returned_in_order(void) {
  world w = open_world();
  libraft_queue *queue = queueing().queue;
  gate destroyed = GATE;
  OK(libraft_group_set_event_queue(w.group, queue, NULL, &destroyed, pass, &failure));
  OK(libraft_group_propose(w.group, "x", 1, NULL, NULL, &failure));
  OK(libraft_group_take_snapshot(w.group, NULL, NULL, &failure));
  close_world(&w);
  int32_t expected[] = {LIBRAFT_EVENT_LEADER_START, LIBRAFT_EVENT_SNAPSHOT_TAKEN,
                        LIBRAFT_EVENT_LEADER_STOP};
  size_t seen = 0;
  const libraft_queue_events *events = poll_once(queue);
  for (size_t i = 0; i < events->group_events_count && seen < 3; i++) {
    const libraft_group_event *each = events->group_events[i];
    CHECK(each->group_id == 1 && each->user_data == &destroyed);
    seen += each->event->kind == expected[seen];
  }
  CHECK(seen == 3 && gate_passed(&destroyed) == 0);
  libraft_queue_free(queue);
  CHECK_EQ(gate_passed(&destroyed), 1);
}

static void a_call_that_was_made_notifies_a_callback_or_a_queue_or_is_abandoned(void) {
  world w = open_world();
  recorder r = RECORDER;
  libraft_call_options how = recording(&r);
  libraft_call *call = NULL;
  OK(libraft_group_propose(w.group, "x", 1, NULL, &call, &failure));
  OK(libraft_call_notify(call, &how, &failure));
  gate_wait(&r.done, 1);
  CHECK(strcmp(r.result, "!x") == 0);
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_call_notify(call, NULL, &failure));

  how.queue = queueing().queue;
  how.abandon = pass; /* a recorder begins with its gate */
  OK(libraft_call_notify(call, &how, &failure));
  CHECK_EQ(gate_passed(&r.done), 1);
  poll_until(how.queue, &r.done, 2);
  OK(libraft_call_notify(call, &how, &failure));
  libraft_queue_free(how.queue);
  CHECK(gate_passed(&r.done) == 3 && r.completions == 2);
  libraft_call_free(call);
  close_world(&w);
}

int main(void) {
  loop = pthread_self();
  RUN(a_poll_runs_the_callbacks_of_a_state_machine_and_of_calls);
  RUN(events_are_returned_in_order);
  RUN(a_call_that_was_made_notifies_a_callback_or_a_queue_or_is_abandoned);
  return 0;
}
