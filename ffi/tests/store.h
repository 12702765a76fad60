/* Shared by the tests of the store. */
#ifndef STORE_H
#define STORE_H

#include "harness.h"

/* A string, as the two arguments for bytes. */
#define TEXT(text) (text), strlen(text)
/* No idempotency key, or no expected value. */
#define NONE NULL, 0

enum { TIMEOUT_MS = 60000 };

static inline libraft_group_options store_options(const libraft_initial_member *member) {
  libraft_group_options options;
  OK(libraft_group_options_init(&options));
  options.initial_members = member;
  options.initial_members_count = 1;
  options.proposal_timeout_ms = TIMEOUT_MS;
  return options;
}

static inline libraft_store *open_store(const char *directory) {
  libraft_store *store = NULL;
  libraft_initial_member member = {1, "127.0.0.1:0", {0, 0}};
  libraft_node_options options = node_options(1, directory);
  libraft_group_options group_options = store_options(&member);
  OK(libraft_store_open(&options, &group_options, &store, &failure));
  OK(libraft_store_wait_ready(store, TIMEOUT_MS, &failure));
  return store;
}

static inline void close_store(libraft_store *store) {
  OK(libraft_store_close(store, &failure));
  libraft_store_free(store);
}

static inline libraft_range range_of(int32_t kind, const char *key) {
  libraft_range range = {kind, 0, TEXT(key), NULL, 0};
  return range;
}

static inline uint64_t put(libraft_store *store, const char *key, const char *value) {
  uint64_t revision = 0;
  OK(libraft_store_put_wait(store, TEXT(key), TEXT(value), 0, NONE, &revision, &failure));
  return revision;
}

/* Whether the key has this value; with NULL, whether it does not exist. */
static inline int has(libraft_store *store, const char *key, const char *value) {
  const libraft_item *item = NULL;
  libraft_bytes *owner = NULL;
  OK(libraft_store_get_wait(store, TEXT(key), &item, &owner, &failure));
  int is_so = item == NULL ? value == NULL : value != NULL && strcmp(item->value, value) == 0;
  libraft_bytes_free(owner);
  return is_so;
}

/* Returns once this many keys have the prefix. */
static inline void wait_for_keys(libraft_store *store, const char *prefix, uint64_t count) {
  libraft_query query;
  OK(libraft_query_init(&query));
  query.range = range_of(LIBRAFT_RANGE_PREFIX, prefix);
  for (;;) {
    const libraft_page *page = NULL;
    const libraft_changes *changes = NULL;
    libraft_bytes *owner = NULL;
    OK(libraft_store_range_wait(store, &query, &page, &owner, &failure));
    uint64_t found = page->count, revision = page->revision;
    libraft_bytes_free(owner);
    if (found == count) {
      return;
    }
    OK(libraft_store_changes_wait(store, &query.range, revision, TIMEOUT_MS, &changes, &owner,
                                  &failure));
    CHECK(changes->events_count > 0);
    libraft_bytes_free(owner);
  }
}

/* A completer with a queue of its own. */
static inline libraft_completer queueing(void) {
  libraft_completer completer;
  OK(libraft_completer_init(&completer));
  OK(libraft_queue_open(NULL, &completer.queue, &failure));
  return completer;
}

/* The result of the queue's next completion, which must have this code. */
static inline const void *completed(const libraft_completer *completer, int32_t code) {
  libraft_queue_event event;
  size_t count = 0;
  OK(libraft_queue_poll(completer->queue, &event, 1, TIMEOUT_MS, &count, &failure));
  CHECK(count == 1 && event.completions_count == 1);
  check_code(code, event.completions->code, event.completions->error, "the completion", __FILE__,
             __LINE__);
  CHECK_EQ((uintptr_t)event.completions->result % 8, 0);
  return event.completions->result;
}

#endif
