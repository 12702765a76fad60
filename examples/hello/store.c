#include <inttypes.h>
#include <libraft.h>
#include <stdio.h>

int main(void) {
  libraft_node_options options;
  libraft_node_options_init(&options);
  options.cluster = "hello";
  options.node_id = 1;
  options.directory = "hello-store";

  libraft_initial_member member = {1, "127.0.0.1:0", {0, 0}};
  libraft_group_options group_options;
  libraft_group_options_init(&group_options);
  group_options.initial_members = &member;
  group_options.initial_members_count = 1;

  libraft_store *store = NULL;
  libraft_error *error = NULL;
  int64_t runs = 0;
  int failed = libraft_store_open(&options, &group_options, &store, &error) ||
               libraft_store_increment_wait(store, "runs", 4, 1, NULL, 0, &runs, &error) ||
               libraft_store_close(store, &error);
  if (failed)
    fprintf(stderr, "%s\n", libraft_error_message(error));
  else
    printf("the counter is %" PRId64 "\n", runs);
  libraft_error_free(error);
  libraft_store_free(store);
  return failed;
}
