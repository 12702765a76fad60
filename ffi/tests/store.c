/* The store: keys, transactions, changes, its status, and misuse. */
#include "store.h"

static void an_item_has_its_bytes_and_a_nul_behind_them(void) {
  libraft_store *store = open_store(fresh_directory());
  const libraft_item *item = NULL;
  libraft_bytes *owner = NULL;
  OK(libraft_store_put_wait(store, "k\0\xff", 3, NULL, 0, 0, NONE, NULL, &failure));
  OK(libraft_store_put_wait(store, "k\0\xff", 3, "1234\0" "678", 8, 0, NONE, NULL, &failure));
  OK(libraft_store_get_wait(store, "k\0\xff", 3, &item, &owner, &failure));
  CHECK(has(store, "k", NULL));
  close_store(store); /* The result does not depend on the store. */
  CHECK(item->key_len == 3 && memcmp(item->key, "k\0\xff", 4) == 0);
  CHECK(item->value_len == 8 && memcmp(item->value, "1234\0" "678", 9) == 0);
  CHECK(item->create_revision == 2 && item->mod_revision == 3 && item->version == 2);
  libraft_bytes_free(owner);
}

static void a_query_selects_its_range_revision_and_limit(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_query query;
  put(store, "a", "1"), put(store, "b", "2"), put(store, "c", "3");
  OK(libraft_query_init(&query));
  query.range = range_of(LIBRAFT_RANGE_FROM, "b");
  query.limit = 1;
  query.keys_only = query.local = 1;
  OK(libraft_store_range(store, &query, &to, NULL, &failure));
  const libraft_page *page = completed(&to, LIBRAFT_OK);
  CHECK(page->size == sizeof(*page) && page->items_count == 1 && page->count == 2);
  CHECK(page->more == 1 && page->revision == 4);
  CHECK(strcmp(page->items[0].key, "b") == 0 && strcmp(page->items[0].value, "") == 0);

  query.range = (libraft_range){LIBRAFT_RANGE_BETWEEN, 0, TEXT("a"), TEXT("c")};
  query.revision = 2;
  OK(libraft_store_range(store, &query, &to, NULL, &failure));
  page = completed(&to, LIBRAFT_OK);
  CHECK(page->count == 1 && page->more == 0);

  OK(libraft_store_compact(store, 3, &to, NULL, &failure));
  CHECK(completed(&to, LIBRAFT_OK) == NULL);
  OK(libraft_store_range(store, &query, &to, NULL, &failure));
  CHECK(completed(&to, LIBRAFT_ERR_COMPACTED) == NULL);
  EXPECT(LIBRAFT_ERR_FUTURE_REVISION, libraft_store_compact_wait(store, 99, &failure));
  libraft_queue_free(to.queue);
  close_store(store);
}

static void a_transaction_returns_the_results_of_one_branch(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  put(store, "a", "1");
  libraft_compare compares[] = {
      {LIBRAFT_TARGET_VALUE, LIBRAFT_RELATION_LESS, TEXT("a"), TEXT("2"), 0, {0, 0}},
      {LIBRAFT_TARGET_VERSION, LIBRAFT_RELATION_EQUAL, TEXT("a"), NONE, 1, {0, 0}},
      {LIBRAFT_TARGET_MOD_REVISION, LIBRAFT_RELATION_GREATER, TEXT("a"), NONE, 1, {0, 0}},
      {LIBRAFT_TARGET_LEASE, LIBRAFT_RELATION_NOT_EQUAL, TEXT("a"), NONE, 2, {0, 0}}};
  libraft_operation then[] = {
      {.kind = LIBRAFT_OPERATION_PUT, .range = range_of(0, "b"), .value = "x", .value_len = 1},
      {.kind = LIBRAFT_OPERATION_INCREMENT, .range = range_of(0, "n"), .amount = -4},
      {.kind = LIBRAFT_OPERATION_DELETE, .range = range_of(0, "a")},
      {.kind = LIBRAFT_OPERATION_GET, .range = range_of(LIBRAFT_RANGE_PREFIX, ""), .limit = 1}};
  libraft_txn txn;
  OK(libraft_txn_init(&txn));
  txn.compares = compares, txn.compares_count = 4;
  txn.then = then, txn.then_count = 4;
  txn.otherwise = &then[1], txn.otherwise_count = 1;

  const libraft_txn_result *done = NULL;
  libraft_bytes *owner = NULL;
  OK(libraft_store_txn_wait(store, &txn, &done, &owner, &failure));
  CHECK(done->succeeded == 1 && done->revision == 3 && done->results_count == 4);
  for (size_t i = 0; i < 4; i++) {
    CHECK_EQ(done->results[i].kind, then[i].kind);
  }
  CHECK(done->results[1].value == -4 && done->results[2].deleted == 1);
  const libraft_page *page = done->results[3].page;
  CHECK(page->count == 2 && page->items_count == 1 && strcmp(page->items->value, "x") == 0);
  libraft_bytes_free(owner);

  OK(libraft_store_txn(store, &txn, &to, NULL, &failure));
  done = completed(&to, LIBRAFT_OK);
  CHECK(done->succeeded == 0 && done->results_count == 1 && done->results->value == -8);
  libraft_queue_free(to.queue);
  close_store(store);
}

static void the_shorthands_take_an_idempotency_key(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_range all = range_of(LIBRAFT_RANGE_PREFIX, "");
  for (int repetition = 0; repetition < 2; repetition++) {
    uint64_t revision = 0, deleted = 0;
    int64_t sum = 0;
    int32_t was_put = 0;
    OK(libraft_store_put_wait(store, TEXT("a"), TEXT("x"), 0, TEXT("1"), &revision, &failure));
    OK(libraft_store_increment_wait(store, TEXT("n"), 5, TEXT("2"), &sum, &failure));
    OK(libraft_store_compare_and_set_wait(store, TEXT("b"), NONE, TEXT("y"), TEXT("3"), &was_put,
                                          &failure));
    OK(libraft_store_delete_wait(store, &all, TEXT("4"), &deleted, &failure));
    CHECK(revision == 2 && sum == 5 && was_put == 1 && deleted == 3);
    CHECK_EQ(put(store, "other", ""), 6 + repetition);
  }
  EXPECT(LIBRAFT_ERR_IDEMPOTENCY_CONFLICT,
         libraft_store_increment_wait(store, TEXT("n"), 6, TEXT("2"), NULL, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_store_increment_wait(store, TEXT("n"), 6, TEXT(""), NULL, &failure));
  int32_t was_put = 0;
  OK(libraft_store_compare_and_set_wait(store, TEXT("other"), TEXT(""), TEXT("z"), NONE, &was_put,
                                        &failure));
  CHECK(was_put == 1 && has(store, "other", "z"));
  close_store(store);
}

static void changes_wait_for_an_event_and_continue_after_its_revision(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_range range = range_of(LIBRAFT_RANGE_KEY, "a");
  OK(libraft_store_revision(store, &to, NULL, &failure));
  uint64_t after = *(const uint64_t *)completed(&to, LIBRAFT_OK);
  OK(libraft_store_changes(store, &range, after, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
  put(store, "other", "x"), put(store, "a", "1");
  const libraft_changes *changes = completed(&to, LIBRAFT_OK);
  CHECK(changes->events_count == 1 && changes->revision == 3);
  CHECK(changes->events->kind == LIBRAFT_STORE_EVENT_PUT && changes->events->previous == NULL);
  CHECK(strcmp(changes->events->item.value, "1") == 0);

  libraft_bytes *owner = NULL;
  OK(libraft_store_delete_wait(store, &range, NONE, NULL, &failure));
  OK(libraft_store_changes_wait(store, &range, 3, 0, &changes, &owner, &failure));
  CHECK(changes->events_count == 1 && changes->events->kind == LIBRAFT_STORE_EVENT_DELETE);
  CHECK(changes->events->item.mod_revision == 4);
  CHECK(strcmp(changes->events->previous->value, "1") == 0);
  libraft_bytes_free(owner);
  OK(libraft_store_revision_wait(store, &after, &failure));
  OK(libraft_store_changes_wait(store, &range, after, 1, &changes, &owner, &failure));
  CHECK(changes->events_count == 0 && changes->revision == 4);
  libraft_bytes_free(owner);
  libraft_queue_free(to.queue);
  close_store(store);
}

static void cancelling_or_freeing_a_handle_ends_only_its_own_waits(void) {
  libraft_store *store = open_store(fresh_directory()), *others[2] = {NULL, NULL};
  libraft_completer to = queueing();
  libraft_range range = range_of(LIBRAFT_RANGE_KEY, "a");
  OK(libraft_store_changes(store, &range, 1, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
  for (int i = 0; i < 2; i++) {
    OK(libraft_store_cancellable(store, &others[i], &failure));
    OK(libraft_store_changes(others[i], &range, 1, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
  }
  OK(libraft_store_cancel(others[0], &failure));
  completed(&to, LIBRAFT_ERR_STOPPED);
  libraft_store_free(others[1]);
  completed(&to, LIBRAFT_ERR_STOPPED);
  put(others[0], "a", "x");
  completed(&to, LIBRAFT_OK);

  OK(libraft_store_changes(store, &range, 2, LIBRAFT_WAIT_FOREVER, &to, NULL, &failure));
  libraft_store_free(store);
  completed(&to, LIBRAFT_ERR_CLOSED);
  EXPECT(LIBRAFT_ERR_CLOSED, libraft_store_revision_wait(others[0], NULL, &failure));
  close_store(others[0]);
  libraft_queue_free(to.queue);
}

static void only_the_limits_that_are_given_change(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_store_limits limits;
  libraft_store_status status;
  static char large[8192];
  OK(libraft_store_limits_init(&limits));
  limits.history_ms = 0;
  OK(libraft_store_set_limits_wait(store, &limits, &failure));
  OK(libraft_store_limits_init(&limits));
  limits.quota_bytes = 4096;
  OK(libraft_store_set_limits_wait(store, &limits, &failure));
  put(store, "a", "x");
  EXPECT(LIBRAFT_ERR_QUOTA_EXCEEDED,
         libraft_store_put_wait(store, TEXT("b"), large, sizeof(large), 0, NONE, NULL, &failure));
  OK(libraft_store_status_init(&status));
  OK(libraft_store_get_status_wait(store, &status, &failure));
  CHECK(status.revision == 2 && status.keys == 1 && status.used_bytes > 0);
  CHECK(status.quota_bytes == 4096 && status.history_ms == 0 && status.lock_ttl_ms_max == 60000);
  OK(libraft_store_get_status(store, &to, NULL, &failure));
  CHECK_EQ(((const libraft_store_status *)completed(&to, LIBRAFT_OK))->quota_bytes, 4096);
  libraft_queue_free(to.queue);
  close_store(store);
}

static void pass_if_closed(void *closed, int32_t code, const libraft_error *error) {
  CHECK(code == LIBRAFT_OK && error == NULL);
  gate_pass(closed);
}

static void a_store_on_the_programs_node_serves_one_that_is_attached(void) {
  const char *directory = fresh_directory();
  libraft_node *node = open_node(1, directory);
  libraft_store *store = NULL, *attached = NULL;
  libraft_group *group = NULL;
  libraft_completer to = queueing();
  char address[64];
  node_address(node, address, sizeof(address));
  libraft_initial_member member = {1, address, {0, 0}};
  libraft_group_options options = store_options(&member);
  options.group_id = 7;
  OK(libraft_store_start(node, &options, &store, &failure));
  put(store, "a", "x");
  EXPECT(LIBRAFT_ERR_GROUP_NOT_FOUND, libraft_store_attach(directory, 1, &attached, &failure));
  OK(libraft_store_attach(directory, 7, &attached, &failure));
  CHECK(has(attached, "a", "x"));
  EXPECT(LIBRAFT_ERR_NOT_FOUND, libraft_store_group(attached, &group, &failure));
  OK(libraft_store_group(store, &group, &failure));

  const libraft_health *health = NULL;
  libraft_bytes *owner = NULL;
  OK(libraft_store_health_wait(attached, &health, &owner, &failure));
  CHECK_EQ(health->healthy, health->problems[0] == '\0');
  libraft_bytes_free(owner);
  OK(libraft_store_health(attached, &to, NULL, &failure));
  health = completed(&to, LIBRAFT_OK);
  CHECK_EQ(health->healthy, health->problems[0] == '\0');
  OK(libraft_store_metrics_wait(attached, &owner, &failure));
  CHECK(memmem(libraft_bytes_data(owner), libraft_bytes_len(owner), TEXT("libraft_group")));
  libraft_bytes_free(owner);
  OK(libraft_store_metrics(attached, &to, NULL, &failure));
  CHECK(memcmp(completed(&to, LIBRAFT_OK), "# ", 2) == 0);
  close_store(attached);

  static gate closed = GATE;
  OK(libraft_store_close_async(store, pass_if_closed, &closed, &failure));
  gate_wait(&closed, 1);
  EXPECT(LIBRAFT_ERR_STOPPED, libraft_group_wait_ready(group, TIMEOUT_MS, &failure));
  libraft_group_free(group);
  libraft_store_free(store);
  libraft_queue_free(to.queue);
  OK(libraft_node_close(node, &failure));
  libraft_node_free(node);
}

static gate called_back = GATE;
static pthread_t main_thread;

static void block_and_close(void *store, const libraft_completion *completions, size_t count) {
  CHECK(count == 1 && completions->code == LIBRAFT_OK);
  CHECK(!pthread_equal(pthread_self(), main_thread));
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK, libraft_store_revision_wait(store, NULL, &failure));
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK, libraft_store_close(store, &failure));
  gate_pass(&called_back);
}

/* The status is known at once, so only the library keeps this callback off the caller's thread. */
static void a_callback_cannot_block_but_can_begin_to_close(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer completer = recording_completer(1);
  completer.callback = block_and_close;
  main_thread = pthread_self();
  OK(libraft_store_get_status(store, &completer, store, &failure));
  gate_wait(&called_back, 1);
  EXPECT(LIBRAFT_ERR_CLOSED, libraft_store_revision_wait(store, NULL, &failure));
  close_store(store);
}

static void refuse_operation(libraft_store *store, libraft_operation operation) {
  libraft_txn txn;
  OK(libraft_txn_init(&txn));
  txn.otherwise = &operation, txn.otherwise_count = 1;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_store_txn(store, &txn, NULL, NULL, &failure));
}

static void misuse_is_refused_and_changes_nothing(void) {
  enum { E = LIBRAFT_ERR_INVALID_ARGUMENT, PUT = LIBRAFT_OPERATION_PUT };
  libraft_store *store = open_store(fresh_directory()), *none = NULL;
  libraft_range key = range_of(LIBRAFT_RANGE_KEY, "a"), ended = {0, 0, TEXT("a"), TEXT("b")};
  const libraft_item *item = NULL;
  refuse_operation(store, (libraft_operation){.kind = 0, .range = key});
  refuse_operation(store, (libraft_operation){.kind = PUT, .range = range_of(9, "a")});
  refuse_operation(store, (libraft_operation){.kind = PUT, .range = range_of(1, "a")});
  refuse_operation(store, (libraft_operation){.kind = PUT, .range = ended});
  refuse_operation(store, (libraft_operation){.kind = PUT, .range = key, .value_len = 1});
  refuse_operation(store, (libraft_operation){.kind = PUT, .range = key, .reserved = {0, 1}});
  libraft_compare compare = {.target = 0, .key = "a", .key_len = 1};
  libraft_txn txn;
  OK(libraft_txn_init(&txn));
  txn.compares = &compare, txn.compares_count = 1;
  EXPECT(E, libraft_store_txn(store, &txn, NULL, NULL, &failure));
  compare.target = LIBRAFT_TARGET_VALUE, compare.relation = 4;
  EXPECT(E, libraft_store_txn(store, &txn, NULL, NULL, &failure));
  txn.size = 8;
  EXPECT(LIBRAFT_ERR_INVALID_SIZE, libraft_store_txn(store, &txn, NULL, NULL, &failure));
  EXPECT(E, libraft_store_put_wait(store, TEXT(""), NONE, 0, NONE, NULL, &failure));
  EXPECT(E, libraft_store_delete_wait(store, NULL, NONE, NULL, &failure));
  EXPECT(E, libraft_store_range(store, NULL, NULL, NULL, &failure));
  EXPECT(E, libraft_store_get_wait(store, TEXT("a"), &item, NULL, &failure));
  EXPECT(E, libraft_store_open(NULL, NULL, &none, &failure));
  EXPECT(E, libraft_store_attach(NULL, 1, &none, &failure));
  EXPECT(E, libraft_store_close(NULL, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_store_close((libraft_store *)&txn, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_node_close((libraft_node *)store, &failure));
  CHECK_EQ(put(store, "a", "x"), 2);
  close_store(store);
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_store_close(store, &failure));
  libraft_store_free(store);
  libraft_store_free(NULL);
}

int main(void) {
  RUN(an_item_has_its_bytes_and_a_nul_behind_them);
  RUN(a_query_selects_its_range_revision_and_limit);
  RUN(a_transaction_returns_the_results_of_one_branch);
  RUN(the_shorthands_take_an_idempotency_key);
  RUN(changes_wait_for_an_event_and_continue_after_its_revision);
  RUN(cancelling_or_freeing_a_handle_ends_only_its_own_waits);
  RUN(only_the_limits_that_are_given_change);
  RUN(a_store_on_the_programs_node_serves_one_that_is_attached);
  RUN(a_callback_cannot_block_but_can_begin_to_close);
  RUN(misuse_is_refused_and_changes_nothing);
  return 0;
}
