/* `evaluate` and `wake_at`: their tables, their answers, and their misuse. */
#include "harness.h"

/* What the callbacks of a test have seen. Its state machines have no other state. */
static struct {
  gate evaluated, applied;
  libraft_batch batch;
  libraft_entry entry;
  libraft_request *pending;
  size_t requests_count_max;
  char effects[64];
  uint64_t wake_at_open_ms;
} seen;

static void forget(void) {
  memset(&seen, 0, sizeof seen);
  seen.evaluated = (gate)GATE;
  seen.applied = (gate)GATE;
  seen.wake_at_open_ms = LIBRAFT_WAKE_NEVER;
}

static int32_t open_machine(void *, libraft_request *request) {
  const libraft_batch *batch = nullptr;
  EXPECT(LIBRAFT_ERR_UNSUPPORTED, libraft_request_get_batch(request, &batch, &failure));
  EXPECT(LIBRAFT_ERR_UNSUPPORTED, libraft_request_set_evaluation(request, 1, "", 0, &failure));
  OK(libraft_request_wake_at(request, seen.wake_at_open_ms, &failure));
  return libraft_request_set_opened(request, 0, nullptr);
}

static int32_t apply(void *, libraft_request *, const libraft_entry *const *entries, size_t count,
                     libraft_results *) {
  for (size_t i = 0; i < count; i++) {
    seen.entry = *entries[i];
    strncat(seen.effects, entries[i]->data, entries[i]->data_len);
    gate_pass(&seen.applied);
  }
  return LIBRAFT_OK;
}

static int32_t succeed(void *, libraft_request *) { return LIBRAFT_OK; }

static int32_t save(void *, libraft_request *, void *, libraft_snapshot_writer *) {
  return LIBRAFT_OK;
}

static int32_t restore(void *, libraft_request *, libraft_snapshot_reader *) { return LIBRAFT_OK; }

/* A request is one letter. This sets the results of all, but answers only the first two. */
static int32_t evaluate(void *, libraft_request *request, const libraft_batch *batch,
                        libraft_results *results) {
  char effect[3] = {};
  size_t count = batch->requests_count < 2 ? batch->requests_count : 2;
  seen.batch = *batch;
  if (batch->requests_count > seen.requests_count_max) {
    seen.requests_count_max = batch->requests_count;
  }
  for (size_t i = 0; i < batch->requests_count; i++) {
    const char *letter = batch->requests[i]->data_len > 0 ? batch->requests[i]->data : "0";
    if (*letter == 'F' || *letter == 'H') {
      OK(libraft_request_set_message(request, "the test wants it", &failure));
      return *letter == 'F' ? -1 : LIBRAFT_HOST_FAULT;
    }
    if (*letter == 'N') {
      return LIBRAFT_OK;
    }
    if (*letter == 'P') {
      seen.pending = request;
      gate_pass(&seen.evaluated);
      return LIBRAFT_PENDING;
    }
    if (*letter == 'R') {
      OK(libraft_results_refuse(results, i, "the test refuses it", &failure));
      continue;
    }
    OK(libraft_results_set(results, i, letter, 1, &failure));
    if (i < count) {
      strncat(effect, letter, 1);
    }
  }
  return libraft_request_set_evaluation(request, count, effect, strlen(effect), nullptr);
}

static const libraft_evaluator by_callback = {sizeof by_callback, evaluate, 0};

static libraft_state_machine machine_of(int32_t kind, const libraft_evaluator *evaluator) {
  return (libraft_state_machine){.struct_size = sizeof(libraft_state_machine),
                                 .kind = kind,
                                 .open = open_machine,
                                 .apply = apply,
                                 .sync = succeed,
                                 .prepare_snapshot = succeed,
                                 .save_snapshot = save,
                                 .restore_snapshot = restore,
                                 .evaluator = evaluator};
}

static world start(int32_t kind, const libraft_evaluator *evaluator) {
  libraft_state_machine machine = machine_of(kind, evaluator);
  world w = {.node = open_node(1, fresh_directory())};
  w.group = start_alone_tuned(w.node, 1, &machine, "evaluate_timeout_ms=600000");
  return w;
}

static void finish(world w) {
  libraft_group_free(w.group);
  libraft_node_free(w.node);
  forget();
}

static void expect_failure(libraft_group *group, const char *data, int32_t code, const char *text) {
  libraft_error *error = nullptr;
  CHECK_EQ(libraft_group_propose(group, data, 1, nullptr, nullptr, &error), code);
  CHECK(strstr(libraft_error_message(error), text) != nullptr);
  libraft_error_free(error);
}

static void each_kind_gets_the_batch_and_applies_its_effect(void) {
  for (int32_t kind = LIBRAFT_MACHINE_IN_MEMORY; kind <= LIBRAFT_MACHINE_ON_DISK; kind++) {
    world w = start(kind, &by_callback);
    libraft_call *call = nullptr;
    const libraft_completion *done = nullptr;
    OK(libraft_group_propose(w.group, "a!", 2, nullptr, &call, &failure));
    OK(libraft_call_get_completion(call, 0, &done, &failure));
    CHECK(done->result_len == 1 && *(const char *)done->result == 'a');
    CHECK(strcmp(seen.effects, "a") == 0 && seen.entry.is_effect == 1);
    CHECK(seen.batch.index == done->index && seen.entry.index == done->index);
    CHECK(seen.batch.term == done->term && seen.batch.machine_version == 0);
    CHECK(seen.batch.time_ms > 1'600'000'000'000 && seen.batch.time_ms == seen.entry.time_ms);
    libraft_call_free(call);
    finish(w);
  }
}

static void requests_that_are_not_answered_come_again(void) {
  world w = start(LIBRAFT_MACHINE_IN_MEMORY, &by_callback);
  const size_t offsets[] = {0, 1, 2, 3, 4, 5};
  const char *letters = "abcRd";
  libraft_call *call = nullptr;
  OK(libraft_group_propose_batch(w.group, letters, offsets, 5, nullptr, &call, &failure));
  for (size_t i = 0; i < 5; i++) {
    const libraft_completion *done = nullptr;
    int32_t code = libraft_call_get_completion(call, i, &done, nullptr);
    CHECK_EQ(code, i == 3 ? LIBRAFT_ERR_ENTRY_REFUSED : LIBRAFT_OK);
    CHECK(i == 3 || *(const char *)done->result == letters[i]);
  }
  CHECK(seen.requests_count_max > 2 && strcmp(seen.effects, "abcd") == 0);
  libraft_call_free(call);
  finish(w);
}

static void a_failure_rejects_a_request_and_a_host_fault_stops_the_member(void) {
  world w = start(LIBRAFT_MACHINE_IN_MEMORY, &by_callback);
  expect_failure(w.group, "F", LIBRAFT_ERR_EVALUATE_FAILED, "the test wants it");
  expect_failure(w.group, "N", LIBRAFT_ERR_EVALUATE_FAILED, "libraft_request_set_evaluation");
  OK(libraft_group_propose(w.group, "a", 1, nullptr, nullptr, &failure));
  expect_failure(w.group, "H", LIBRAFT_ERR_APPLY_FAILED, "HOST_FAULT: the test wants it");
  CHECK(strcmp(seen.effects, "a") == 0);
  finish(w);
}

static void a_pending_evaluation_checks_its_answer_and_ends_with_it(void) {
  world w = start(LIBRAFT_MACHINE_IN_MEMORY, &by_callback);
  libraft_call *call = nullptr;
  OK(libraft_group_propose(w.group, "P", 1, nullptr, &call, &failure));
  gate_wait(&seen.evaluated, 1);
  libraft_request *request = seen.pending;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_request_set_evaluation(request, 0, "", 0, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_request_set_evaluation(request, 2, "", 0, &failure));
  OK(libraft_request_set_evaluation(request, 1, "replaced", 8, &failure));
  OK(libraft_request_set_evaluation(request, 1, "later", 5, &failure));
  OK(libraft_request_complete(request, LIBRAFT_OK, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_request_set_evaluation(request, 1, "", 0, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_request_wake_at(request, 1, &failure));
  const libraft_completion *done = nullptr;
  OK(libraft_call_get_completion(call, 0, &done, &failure));
  CHECK(strcmp(seen.effects, "later") == 0);
  libraft_call_free(call);
  finish(w);
}

static const libraft_request_info *next_request(libraft_queue *queue, int32_t kind) {
  const libraft_queue_events *events = nullptr;
  OK(libraft_queue_poll(queue, 1, 60000, &events, &failure));
  CHECK(events->requests_count == 1 && events->requests[0]->kind == kind);
  return events->requests[0];
}

static void a_queue_delivers_the_batch_and_its_loss_stops_the_member(void) {
  libraft_evaluator evaluator = {.struct_size = sizeof evaluator};
  libraft_state_machine machine = {.struct_size = sizeof machine, .evaluator = &evaluator};
  libraft_initial_member self = {sizeof self, 1, "127.0.0.1:0"};
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1};
  options.initial_members = &self;
  options.initial_members_count = 1;
  options.tuning = "evaluate_timeout_ms=600000";
  options.proposal_timeout_ms = 60000;
  world w = {.node = open_node(1, fresh_directory())};
  OK(libraft_queue_open(nullptr, &machine.queue, &failure));
  OK(libraft_group_start(w.node, &options, &machine, &w.group, &failure));
  const libraft_request_info *info = next_request(machine.queue, LIBRAFT_REQUEST_OPEN);
  OK(libraft_request_wake_at(info->request, 1, &failure));
  OK(libraft_request_complete(info->request, LIBRAFT_OK, &failure));

  const libraft_batch *batch = nullptr;
  info = next_request(machine.queue, LIBRAFT_REQUEST_EVALUATE);
  OK(libraft_request_get_batch(info->request, &batch, &failure));
  CHECK(batch->requests_count == 1 && batch->requests[0]->data_len == 0);
  int32_t code = evaluate(nullptr, info->request, batch, info->results);
  OK(libraft_request_complete(info->request, code, &failure));
  info = next_request(machine.queue, LIBRAFT_REQUEST_APPLY);
  CHECK(info->entries[0]->is_effect && *(const char *)info->entries[0]->data == '0');
  OK(libraft_request_complete(info->request, LIBRAFT_OK, &failure));

  libraft_queue_free(machine.queue);
  expect_failure(w.group, "a", LIBRAFT_ERR_APPLY_FAILED, "was freed");
  finish(w);
}

static void an_evaluator_is_checked_and_a_refused_one_destroys_its_state_machine(void) {
  libraft_node *node = open_node(1, fresh_directory());
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1};
  libraft_group *group = nullptr;
  libraft_queue *queue = nullptr;
  OK(libraft_queue_open(nullptr, &queue, &failure));
  const struct {
    libraft_evaluator evaluator;
    bool has_queue;
    int32_t code;
  } cases[] = {
      {{0, evaluate, 0}, false, LIBRAFT_ERR_INVALID_SIZE},
      {{sizeof by_callback, nullptr, 0}, false, LIBRAFT_ERR_INVALID_ARGUMENT},
      {by_callback, true, LIBRAFT_ERR_INVALID_ARGUMENT},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    memory *m = memory_new();
    libraft_state_machine machine = memory_machine(m);
    if (cases[i].has_queue) {
      machine = (libraft_state_machine){
          .struct_size = sizeof machine, .user_data = m, .destroy = memory_destroy, .queue = queue};
    }
    machine.evaluator = &cases[i].evaluator;
    EXPECT(cases[i].code, libraft_group_start(node, &options, &machine, &group, &failure));
    memory_free(m);
  }
  libraft_queue_free(queue);
  libraft_node_free(node);
}

static void proposals_are_commands_below_the_first_version_that_evaluates(void) {
  const libraft_evaluator later = {sizeof later, evaluate, 1};
  world w = start(LIBRAFT_MACHINE_IN_MEMORY, &later);
  OK(libraft_group_propose(w.group, "F!", 2, nullptr, nullptr, &failure));
  CHECK(strcmp(seen.effects, "F!") == 0 && seen.entry.is_effect == 0);
  finish(w);
}

static void a_callback_and_a_group_ask_for_an_empty_entry(void) {
  seen.wake_at_open_ms = 1;
  world w = start(LIBRAFT_MACHINE_IN_MEMORY, nullptr);
  gate_wait(&seen.applied, 1);
  CHECK(seen.entry.data_len == 0 && seen.entry.is_effect == 0);
  uint64_t time_ms = seen.entry.time_ms + 50;
  OK(libraft_group_wake_at(w.group, time_ms, &failure));
  gate_wait(&seen.applied, 2);
  CHECK(seen.entry.data_len == 0 && seen.entry.time_ms >= time_ms);
  finish(w);
}

static int32_t start_replica(void *, libraft_request *, const libraft_catalog_group *group,
                             libraft_replica *replica) {
  libraft_evaluator evaluator = by_callback;
  libraft_state_machine machine = machine_of(LIBRAFT_MACHINE_IN_MEMORY, &evaluator);
  libraft_group_options options = {.struct_size = sizeof options, .group_id = group->group_id};
  options.proposal_timeout_ms = 60000;
  int32_t code = libraft_replica_set(replica, &options, &machine, nullptr);
  memset(&evaluator, 0, sizeof evaluator);
  return code;
}

static void a_factory_turns_on_evaluate(void) {
  libraft_node_options of_node = node_options(1, fresh_directory());
  of_node.listen_address = fresh_address();
  libraft_initial_member self = {sizeof self, 1, of_node.listen_address};
  libraft_group_options options = {.struct_size = sizeof options, .group_id = 1};
  options.initial_members = &self;
  options.initial_members_count = 1;
  options.proposal_timeout_ms = 600000;
  libraft_group_factory factory = {.struct_size = sizeof factory, .start = start_replica};
  libraft_group_spec spec = {
      .struct_size = sizeof spec, .group_id = 7, .members = &self.node_id, .members_count = 1};
  libraft_catalog *catalog = nullptr;
  world w = {};
  OK(libraft_node_open(&of_node, &w.node, &failure));
  OK(libraft_catalog_start(w.node, &options, &factory, &catalog, &failure));
  OK(libraft_catalog_wait_ready(catalog, WITHIN(600000), nullptr, &failure));
  OK(libraft_catalog_create_group(catalog, &spec, nullptr, nullptr, &failure));
  OK(libraft_node_group(w.node, 7, &w.group, &failure));
  OK(libraft_group_propose(w.group, "a!", 2, nullptr, nullptr, &failure));
  CHECK(strcmp(seen.effects, "a") == 0 && seen.entry.is_effect == 1);
  libraft_catalog_free(catalog);
  finish(w);
}

int main(void) {
  forget();
  RUN(each_kind_gets_the_batch_and_applies_its_effect);
  RUN(requests_that_are_not_answered_come_again);
  RUN(a_failure_rejects_a_request_and_a_host_fault_stops_the_member);
  RUN(a_pending_evaluation_checks_its_answer_and_ends_with_it);
  RUN(a_queue_delivers_the_batch_and_its_loss_stops_the_member);
  RUN(an_evaluator_is_checked_and_a_refused_one_destroys_its_state_machine);
  RUN(proposals_are_commands_below_the_first_version_that_evaluates);
  RUN(a_callback_and_a_group_ask_for_an_empty_entry);
  RUN(a_factory_turns_on_evaluate);
  return 0;
}
