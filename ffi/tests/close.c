/* Closing while callbacks are unfinished, and freeing without closing. */
#include "harness.h"

typedef struct {
  libraft_request *request;
  gate asked, destroyed;
} pending;

static int32_t keep_request(void *user_data, libraft_request *request,
                            const libraft_entry *const *entries, size_t count,
                            libraft_results *results) {
  pending *p = user_data;
  (void)entries, (void)count, (void)results;
  p->request = request;
  gate_pass(&p->asked);
  return LIBRAFT_PENDING;
}

static void destroy_pending(void *user_data) { gate_pass(&((pending *)user_data)->destroyed); }

static void a_pending_request_outlives_its_node_and_keeps_the_state_machine(void) {
  memory *unused = memory_new();
  pending p = {NULL, GATE, GATE};
  recorder r = RECORDER;
  libraft_call_options how = recording(&r);
  libraft_state_machine machine = memory_machine(unused);
  machine.user_data = &p;
  machine.destroy = destroy_pending;
  machine.apply = keep_request;
  libraft_node *node = open_node(1, fresh_directory());
  libraft_group *group = start_alone(node, 1, &machine);
  OK(libraft_group_propose(group, "x", 1, &how, NULL, &failure));
  gate_wait(&p.asked, 1);
  OK(libraft_node_close(node, NULL, NULL, &failure)); /* it does not wait for the request */
  gate_wait(&r.done, 1); /* the proposal completes at once: it may or may not be applied */
  CHECK_EQ(r.last.code, LIBRAFT_ERR_CLOSED);
  CHECK_EQ(r.last.outcome, LIBRAFT_OUTCOME_UNKNOWN);
  CHECK_EQ(gate_passed(&p.destroyed), 0);
  OK(libraft_request_complete(p.request, LIBRAFT_OK, &failure));
  gate_wait(&p.destroyed, 1);
  CHECK_EQ(r.completions, 1);
  libraft_group_free(group);
  libraft_node_free(node);
  free(unused);
}

static gate saving = GATE;

static int32_t save_until_cancelled(void *user_data, libraft_request *request, void *snapshot,
                                    libraft_snapshot_writer *writer) {
  (void)user_data, (void)snapshot, (void)writer;
  gate_pass(&saving);
  while (!libraft_request_cancelled(request)) {
    usleep(1000);
  }
  return LIBRAFT_ERR_SAVE_FAILED;
}

static void a_callback_that_takes_long_learns_that_its_node_closes(void) {
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  libraft_node *node = open_node(1, fresh_directory());
  machine.save_snapshot = save_until_cancelled;
  libraft_group *group = start_alone(node, 1, &machine);
  recorder r = RECORDER;
  libraft_call_options how = recording(&r);
  OK(libraft_group_propose(group, "x", 1, NULL, NULL, &failure));
  OK(libraft_group_take_snapshot(group, &how, NULL, &failure));
  gate_wait(&saving, 1);
  OK(libraft_node_close(node, NULL, NULL, &failure));
  gate_wait(&m->destroyed, 1);
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(m);
}

static void a_forgotten_close_is_made_up_for_by_free(void) {
  world w = open_world();
  const char *directory = "data-forgotten";
  libraft_node_options options = node_options(7, directory);
  libraft_node *node = NULL;
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  OK(libraft_node_open(&options, &node, &failure));
  libraft_group *group = start_alone(node, 7, &machine);
  OK(libraft_group_propose(group, "x", 1, NULL, NULL, &failure));
  libraft_node_free(node); /* does not block, and closes */
  gate_wait(&m->destroyed, 1);
  EXPECT(LIBRAFT_ERR_CLOSED,
         libraft_group_propose(group, "x", 1, NULL, NULL, &failure));
  libraft_group_free(group);
  memory_free(m);
  close_world(&w);
}

static void a_group_runs_on_when_its_handle_is_freed(void) {
  world w = open_world();
  libraft_group_free(w.group);
  w.group = NULL;
  OK(libraft_node_group(w.node, 1, &w.group, &failure));
  OK(libraft_group_propose(w.group, "x", 1, NULL, NULL, &failure));
  CHECK_EQ(w.memory->entries, 1);
  close_world(&w);
}

int main(void) {
  RUN(a_pending_request_outlives_its_node_and_keeps_the_state_machine);
  RUN(a_callback_that_takes_long_learns_that_its_node_closes);
  RUN(a_forgotten_close_is_made_up_for_by_free);
  RUN(a_group_runs_on_when_its_handle_is_freed);
  return 0;
}
