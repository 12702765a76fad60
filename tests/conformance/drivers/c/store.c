#define _GNU_SOURCE
#include "store.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "call.h"

/* Returned in place of a code for a request that names nothing of this process. */
enum { UNKNOWN = -1 };

/* A store, a lease, a lock or a watch. They are never freed, and the newest of a name counts. */
struct named {
  struct named *older;
  char *name; /* for a store, its node id */
  libraft_store *store;
  libraft_lease *lease;
  libraft_lock *lock;
  /* A watch: its range, the changes that it has received, and how many it has returned. */
  libraft_range range;
  uint64_t after;
  const libraft_changes *changes;
  libraft_bytes *memory;
  size_t position;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the lists */
static struct named *stores, *objects;

/* Adds an entry, whose name is the argument `by`, if `code` is LIBRAFT_OK. Returns `code`. */
static int32_t add(int32_t code, struct named **list, const struct command *command, const char *by,
                   struct named entry) {
  if (code == LIBRAFT_OK) {
    entry.name = present(strdup(request_text(command->request, by)));
    pthread_mutex_lock(&mutex);
    entry.older = *list;
    *list = memcpy(present(malloc(sizeof entry)), &entry, sizeof entry);
    pthread_mutex_unlock(&mutex);
  }
  return code;
}

static struct named *find(struct named **list, const struct command *command, const char *by) {
  pthread_mutex_lock(&mutex);
  struct named *entry = *list;
  while (entry != NULL && !request_is(command->request, by, entry->name)) {
    entry = entry->older;
  }
  pthread_mutex_unlock(&mutex);
  return entry;
}

void *keep(struct command *command, void *memory) {
  command->kept = present(realloc(command->kept, (command->kept_count + 1) * sizeof(void *)));
  return command->kept[command->kept_count++] = present(memory);
}

struct bytes bytes_argument(struct command *command, const char *name) {
  struct bytes bytes = {NULL, 0};
  if (request_find(command->request, name) != NULL) {
    bytes = request_bytes(command->request, name);
    keep(command, bytes.data);
  }
  return bytes;
}

static libraft_range range_argument(struct command *command) {
  struct bytes key = bytes_argument(command, "key"), prefix = bytes_argument(command, "prefix"),
               start = bytes_argument(command, "start"), end = bytes_argument(command, "end");
  int32_t kind = key.data      ? LIBRAFT_RANGE_KEY
                 : prefix.data ? LIBRAFT_RANGE_PREFIX
                 : end.data    ? LIBRAFT_RANGE_BETWEEN
                               : LIBRAFT_RANGE_FROM;
  struct bytes first = key.data ? key : prefix.data ? prefix : start;
  return (libraft_range){kind, 0, first.data, first.length, end.data, end.length};
}

static void print_item(FILE *out, const char *before, const libraft_item *item) {
  fputs(before, out);
  if (item == NULL) {
    fputs("-", out);
    return;
  }
  print_hex(out, item->key, item->key_len);
  fputs(":", out);
  print_hex(out, item->value, item->value_len);
  fprintf(out, ":%" PRIu64 ":%" PRIu64 ":%" PRIu64 ":%" PRIu64, item->create_revision,
          item->mod_revision, item->version, item->lease);
}

static int32_t open_store(struct command *command) {
  const struct request *request = command->request;
  libraft_initial_member members[STEPS_MAX] = {{0, NULL, {0, 0}}};
  libraft_group_options group;
  libraft_group_options_init(&group);
  group.group_id = request_number(request, "group");
  group.initial_members = members;
  request_set(request, "proposal_timeout_ms", &group.proposal_timeout_ms);
  char *rest = keep(command, strdup(request_text(request, "members"))), *part;
  while ((part = next_part(&rest)) != NULL && group.initial_members_count < STEPS_MAX) {
    libraft_initial_member *member = &members[group.initial_members_count++];
    split_address(part, &member->node_id, &member->address);
  }
  libraft_node_options options;
  libraft_node_options_init(&options);
  options.cluster = request_text(request, "cluster");
  options.node_id = request_number(request, "node");
  options.directory = (char *)bytes_argument(command, "directory").data;
  request_set(request, "tick_ms", &options.tick_ms);
  request_set(request, "election_ticks", &options.election_ticks);
  request_set(request, "heartbeat_ticks", &options.heartbeat_ticks);
  libraft_store *store = NULL;
  int32_t code = is_command(request, "store_open")
                     ? libraft_store_open(&options, &group, &store, &command->error)
                     : libraft_store_start(command->node, &group, &store, &command->error);
  return add(code, &stores, command, "node", (struct named){.store = store});
}

static int32_t read_range(struct command *command) {
  libraft_query query;
  libraft_query_init(&query);
  query.range = range_argument(command);
  query.revision = request_number(command->request, "revision");
  query.limit = request_number(command->request, "limit");
  query.keys_only = request_is(command->request, "keys_only", "1");
  query.local = request_is(command->request, "local", "1");
  const libraft_page *page = NULL;
  int32_t code =
      libraft_store_range_wait(command->store, &query, &page, &command->memory, &command->error);
  if (code == LIBRAFT_OK) {
    fprintf(command->out, " count=%" PRIu64 " more=%" PRId32 " revision=%" PRIu64, page->count,
            page->more, page->revision);
    print_item(command->out, " items=", page->items);
    for (size_t i = 1; i < page->items_count; i++) {
      print_item(command->out, ",", &page->items[i]);
    }
  }
  return code;
}

static int32_t watch(struct command *command) {
  struct named watch = {.store = command->store, .range = range_argument(command)};
  command->kept_count = 0; /* the watch owns the bounds of its range */
  watch.after = request_number(command->request, "after");
  int32_t code = request_find(command->request, "after") != NULL
                     ? LIBRAFT_OK
                     : libraft_store_revision_wait(watch.store, &watch.after, &command->error);
  return add(code, &objects, command, "name", watch);
}

static int32_t next_event(struct command *command, struct named *watch) {
  while (watch->changes == NULL || watch->position == watch->changes->events_count) {
    libraft_bytes *old = watch->memory;
    int32_t code =
        libraft_store_changes_wait(watch->store, &watch->range, watch->after, LIBRAFT_WAIT_FOREVER,
                                   &watch->changes, &watch->memory, &command->error);
    if (code != LIBRAFT_OK) {
      return code;
    }
    libraft_bytes_free(old);
    watch->after = watch->changes->revision;
    watch->position = 0;
  }
  const libraft_store_event *event = &watch->changes->events[watch->position++];
  fputs(event->kind == LIBRAFT_STORE_EVENT_PUT ? " kind=put" : " kind=delete", command->out);
  print_item(command->out, " item=", &event->item);
  print_item(command->out, " previous=", event->previous);
  return LIBRAFT_OK;
}

static int32_t take_lock(struct command *command) {
  struct bytes name = bytes_argument(command, "lock"), value = bytes_argument(command, "value");
  libraft_lock_options options;
  libraft_lock_options_init(&options);
  options.value = value.data;
  options.value_len = value.length;
  request_set(command->request, "ttl_ms", &options.ttl_ms);
  request_set(command->request, "timeout_ms", &options.timeout_ms);
  libraft_lock *lock = NULL;
  int is_try = is_command(command->request, "store_try_lock");
  int32_t code = (is_try ? libraft_store_try_lock_wait : libraft_store_lock_wait)(
      command->store, name.data, name.length, &options, &lock, &command->error);
  if (is_try) {
    fprintf(command->out, " acquired=%d", lock != NULL);
  }
  if (lock == NULL) {
    return code;
  }
  fprintf(command->out, " token=%" PRIu64 " lease=%" PRIu64, libraft_lock_token(lock),
          libraft_lock_lease_id(lock));
  return add(code, &objects, command, "name", (struct named){.lock = lock});
}

static int is_for_object(const struct request *request) {
  return is_command(request, "store_next") || is_command(request, "store_renew") ||
         is_command(request, "store_revoke") || is_command(request, "store_unlock") ||
         is_command(request, "store_valid") || is_command(request, "store_lost");
}

/* The commands for a lease, a lock or a watch. */
static int32_t serve_object(struct command *command, struct named *object) {
  const struct request *request = command->request;
  libraft_error **error = &command->error;
  if (is_command(request, "store_next")) {
    return next_event(command, object);
  } else if (is_command(request, "store_renew")) {
    return libraft_lease_renew_wait(object->lease, error);
  } else if (is_command(request, "store_revoke")) {
    return libraft_lease_revoke_wait(object->lease, error);
  } else if (is_command(request, "store_unlock")) {
    int32_t was_valid = 0, code = libraft_lock_unlock_wait(object->lock, &was_valid, error);
    fprintf(command->out, " was_valid=%" PRId32, was_valid);
    return code;
  } else if (is_command(request, "store_valid")) {
    uint64_t left = object->lock != NULL ? libraft_lock_valid_for_ms(object->lock)
                                         : libraft_lease_valid_for_ms(object->lease);
    fprintf(command->out, " valid=%d", left > 0);
    return LIBRAFT_OK;
  } else if (is_command(request, "store_lost")) {
    return object->lock != NULL ? libraft_lock_lost_wait(object->lock, error)
                                : libraft_lease_lost_wait(object->lease, error);
  }
  return UNKNOWN;
}

/* The commands for one key, and `store_delete`. */
static int32_t serve_key(struct command *command) {
  const struct request *request = command->request;
  libraft_store *store = command->store;
  libraft_error **error = &command->error;
  struct bytes key = bytes_argument(command, "key"), value = bytes_argument(command, "value"),
               once = bytes_argument(command, "idempotency_key");
  uint64_t number = 0;
  int32_t code = UNKNOWN;
  if (is_command(request, "store_get")) {
    const libraft_item *item = NULL;
    code = libraft_store_get_wait(store, key.data, key.length, &item, &command->memory, error);
    fprintf(command->out, " found=%d", item != NULL);
    if (item != NULL) {
      print_item(command->out, " item=", item);
    }
  } else if (is_command(request, "store_put")) {
    code = libraft_store_put_wait(store, key.data, key.length, value.data, value.length,
                                  request_number(request, "lease"), once.data, once.length, &number,
                                  error);
    fprintf(command->out, " revision=%" PRIu64, number);
  } else if (is_command(request, "store_delete")) {
    libraft_range range = range_argument(command);
    code = libraft_store_delete_wait(store, &range, once.data, once.length, &number, error);
    fprintf(command->out, " deleted=%" PRIu64, number);
  } else if (is_command(request, "store_increment")) {
    int64_t amount = strtoll(request_text(request, "amount"), NULL, 10), sum = 0;
    code = libraft_store_increment_wait(store, key.data, key.length, amount, once.data, once.length,
                                        &sum, error);
    fprintf(command->out, " value=%" PRId64, sum);
  } else if (is_command(request, "store_compare_and_set")) {
    struct bytes old = bytes_argument(command, "expected");
    int32_t succeeded = 0;
    code = libraft_store_compare_and_set_wait(store, key.data, key.length, old.data, old.length,
                                              value.data, value.length, once.data, once.length,
                                              &succeeded, error);
    fprintf(command->out, " succeeded=%" PRId32, succeeded);
  }
  return code;
}

static int32_t read_status(struct command *command) {
  libraft_store_status status;
  libraft_store_status_init(&status);
  int32_t code = libraft_store_get_status_wait(command->store, &status, &command->error);
  fprintf(command->out,
          " revision=%" PRIu64 " compacted_revision=%" PRIu64 " keys=%" PRIu64 " leases=%" PRIu64
          " watchers=%" PRIu64 " quota_bytes=%" PRIu64,
          status.revision, status.compacted_revision, status.keys, status.leases, status.watchers,
          status.quota_bytes);
  return code;
}

static int32_t read_holder(struct command *command) {
  struct bytes name = bytes_argument(command, "lock");
  const libraft_item *item = NULL;
  int32_t code = libraft_store_holder_wait(command->store, name.data, name.length, &item,
                                           &command->memory, &command->error);
  fprintf(command->out, " found=%d", item != NULL);
  if (item != NULL) {
    fprintf(command->out, " token=%" PRIu64 " value=", item->create_revision);
    print_hex(command->out, item->value, item->value_len);
  }
  return code;
}

static int32_t execute(struct command *command) {
  const struct request *request = command->request;
  libraft_error **error = &command->error;
  if (is_command(request, "store_open") || is_command(request, "store_start")) {
    return open_store(command);
  }
  int is_object = is_for_object(request);
  struct named *found =
      is_object ? find(&objects, command, "name") : find(&stores, command, "node");
  if (found == NULL) {
    return UNKNOWN;
  }
  if (is_object) {
    return serve_object(command, found);
  }
  libraft_store *store = command->store = found->store;
  if (is_command(request, "store_ready")) {
    return libraft_store_wait_ready(store, request_number(request, "timeout_ms"), error);
  } else if (is_command(request, "store_close")) {
    return libraft_store_close(store, error);
  } else if (is_command(request, "store_range")) {
    return read_range(command);
  } else if (is_command(request, "store_txn")) {
    struct named *guard = find(&objects, command, "guard");
    int is_missing = guard == NULL && request_find(request, "guard") != NULL;
    return is_missing ? UNKNOWN : serve_txn(command, guard == NULL ? NULL : guard->lock);
  } else if (is_command(request, "store_compact")) {
    return libraft_store_compact_wait(store, request_number(request, "revision"), error);
  } else if (is_command(request, "store_status")) {
    return read_status(command);
  } else if (is_command(request, "store_set_quota")) {
    libraft_store_limits limits;
    libraft_store_limits_init(&limits);
    limits.quota_bytes = request_number(request, "quota_bytes");
    return libraft_store_set_limits_wait(store, &limits, error);
  } else if (is_command(request, "store_watch")) {
    return watch(command);
  } else if (is_command(request, "store_lease")) {
    libraft_lease *lease = NULL;
    int32_t code = libraft_store_lease_wait(store, request_number(request, "ttl_ms"),
                                            request_is(request, "auto_renew", "1"), &lease, error);
    fprintf(command->out, " id=%" PRIu64, libraft_lease_id(lease));
    return add(code, &objects, command, "name", (struct named){.lease = lease});
  } else if (is_command(request, "store_lock") || is_command(request, "store_try_lock")) {
    return take_lock(command);
  }
  return is_command(request, "store_holder") ? read_holder(command) : serve_key(command);
}

static void *execute_and_answer(void *context) {
  struct command *command = context;
  struct answer answer;
  answer_begin(&answer, command->request->id, "ok");
  command->out = answer.out;
  int32_t code = execute(command);
  if (code == LIBRAFT_OK) {
    answer_end(&answer);
  } else {
    fclose(answer.out);
    free(answer.text);
    if (code == UNKNOWN) {
      answer_invalid_request(command->request->id, "there is no such command, store or name here");
    } else {
      answer_code(command->request->id, code, command->error);
    }
  }
  for (size_t i = 0; i < command->kept_count; i++) {
    free(command->kept[i]);
  }
  free(command->kept);
  libraft_bytes_free(command->memory);
  request_free(command->request);
  free(command);
  return NULL;
}

void serve_store(struct request *request, libraft_node *node) {
  struct command *command = present(malloc(sizeof *command));
  *command = (struct command){.request = request, .node = node};
  detach(execute_and_answer, command);
}
