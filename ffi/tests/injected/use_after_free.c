/* An injected defect: the host frees the data of a proposal before the library has copied it.
 * Rust code reads the data, so a report proves that the Rust code is instrumented. See
 * the CMake preset asan. */
#include "harness.h"

int main(void) {
  world w = open_world();
  char *data = malloc(1000);
  memset(data, 'x', 1000);
  char *volatile stale = data;
  free(data);
  OK(libraft_group_propose(w.group, stale, 1000, NULL, NULL, &failure));
  close_world(&w);
  return 0;
}
