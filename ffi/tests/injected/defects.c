/* Library defects, injected by the feature `injected-faults`. The library reports each to the host
 * with its error code, and the host keeps running. See the CMake preset asan. */
#include "harness.h"

/* See ffi/src/injected_faults.rs. */
int32_t libraft_inject_panic(libraft_group *group, libraft_error **error);
int32_t libraft_inject_gap(libraft_group *group, libraft_error **error);

/* A panic inside a call fails that call, and everything else keeps running. */
static void a_panic_becomes_an_error_of_the_call(void) {
  world w = open_world();
  libraft_error *error = NULL;
  CHECK_EQ(libraft_inject_panic(w.group, &error), LIBRAFT_ERR_PANICKED);
  CHECK(strstr(libraft_error_message(error), "injected, as the test asked for") != NULL);
  CHECK_EQ(libraft_error_outcome(error), LIBRAFT_OUTCOME_UNKNOWN);
  CHECK_EQ(libraft_error_retriable(error), 0);
  libraft_error_free(error);
  OK(libraft_group_propose(w.group, "and on", 6, NULL, NULL, &failure));
  close_world(&w);
}

/* This entry would leave a gap in the log. The node goes out of service before any part of the
 * entry reaches the disk. Another node in the process keeps running, and all acknowledged entries
 * are intact when the directory is reopened. */
static void a_broken_invariant_takes_the_node_out_of_service_and_loses_nothing(void) {
  world w = open_world(), other = open_world();
  const libraft_node_status *info = NULL;
  OK(libraft_group_propose(w.group, "kept", 4, NULL, NULL, &failure));
  OK(libraft_inject_gap(w.group, &failure));
  EXPECT(LIBRAFT_ERR_INTERNAL,
         libraft_group_propose(w.group, "after the gap", 13, NULL, NULL, &failure));
  OK(libraft_node_get_status(w.node, &info, &failure));
  CHECK_EQ(libraft_error_code(info->failure), LIBRAFT_ERR_INTERNAL);
  CHECK(strstr(libraft_error_message(info->failure), "would leave a gap") != NULL);
  libraft_free(info);
  OK(libraft_group_propose(other.group, "fine", 4, NULL, NULL, &failure));
  close_world(&other);
  EXPECT(LIBRAFT_ERR_INTERNAL, libraft_node_close(w.node, NULL, NULL, &failure));
  libraft_group_free(w.group);
  libraft_node_free(w.node);
  memory_free(w.memory);

  memory *again = memory_new();
  libraft_state_machine machine = memory_machine(again);
  libraft_node *node = open_node(1, "data-1");
  libraft_group *group = start_alone(node, 1, &machine);
  CHECK(again->length == 4 && memcmp(again->bytes, "kept", 4) == 0);
  OK(libraft_node_close(node, NULL, NULL, &failure));
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(again);
}

int main(void) {
  RUN(a_panic_becomes_an_error_of_the_call);
  RUN(a_broken_invariant_takes_the_node_out_of_service_and_loses_nothing);
  return 0;
}
