/* A store on disk, and the other options of a group that version 1.0 lacks. */
#include "store.h"

static void the_options_of_a_group_have_a_backup_key_and_a_store_directory(void) {
  const char *keys = fresh_directory();
  libraft_store *store = NULL;
  libraft_extension *on_disk = NULL;
  OK(libraft_store_directory_open(keys, &on_disk, &failure));
  libraft_initial_member member = {sizeof member, 1, "127.0.0.1:0"};
  libraft_node_options node = node_options(1, fresh_directory());
  libraft_group_options group = store_options(&member);
  group.backup_key = "no key";
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_store_open(&node, &group, &store, &failure));
  group.backup_key = NULL;
  group.extensions = node.extensions = &on_disk;
  group.extensions_count = node.extensions_count = 1;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_store_open(&node, &group, &store, &failure));
  node.extensions_count = 0;
  OK(libraft_store_open(&node, &group, &store, &failure));
  libraft_extension_free(on_disk);
  libraft_store_put_options brief = {.struct_size = sizeof brief, .ttl_ms = TIMEOUT_MS};
  OK(libraft_store_put(store, TEXT("a"), TEXT("x"), &brief, NULL, NULL, &failure));
  const libraft_store_item *item = NULL;
  GET(get_item, &item, libraft_store_get, store, TEXT("a"));
  CHECK(item->lease != 0 && access(keys, F_OK) == 0);
  close_store(store);
}

static void a_catalog_of_stores_needs_no_factory(void) {
  const char *directory = fresh_directory();
  libraft_node *node = NULL;
  libraft_catalog *catalog = NULL;
  libraft_store *store = NULL;
  libraft_initial_member member = {sizeof member, 1, "127.0.0.1:0"};
  libraft_node_options of_node = node_options(1, directory);
  libraft_group_options of_catalog = store_options(&member);
  of_catalog.group_id = 1;
  OK(libraft_node_open(&of_node, &node, &failure));
  OK(libraft_catalog_start_stores(node, &of_catalog, &catalog, &failure));
  libraft_group_spec tenant = {.struct_size = sizeof tenant, .group_id = 7, .voters = 1};
  OK(libraft_catalog_create_group(catalog, &tenant, NULL, NULL, &failure));
  libraft_store_attach_options where = {sizeof where, directory, TIMEOUT_MS};
  OK(libraft_store_attach(&where, 7, &store, &failure));
  put(store, "a", "x");
  CHECK(has(store, "a", "x"));
  close_store(store);
  libraft_catalog_free(catalog);
  libraft_node_free(node);
}

int main(void) {
  RUN(a_catalog_of_stores_needs_no_factory);
  RUN(the_options_of_a_group_have_a_backup_key_and_a_store_directory);
  return 0;
}
