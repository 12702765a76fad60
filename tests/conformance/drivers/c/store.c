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
  libraft_watch *watch;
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

static libraft_store_key_range range_argument(struct command *command) {
  struct bytes key = bytes_argument(command, "key"), prefix = bytes_argument(command, "prefix"),
               start = bytes_argument(command, "start"), end = bytes_argument(command, "end");
  int32_t kind = key.data      ? LIBRAFT_STORE_RANGE_KEY
                 : prefix.data ? LIBRAFT_STORE_RANGE_PREFIX
                 : end.data    ? LIBRAFT_STORE_RANGE_BETWEEN
                               : LIBRAFT_STORE_RANGE_FROM;
  struct bytes first = key.data ? key : prefix.data ? prefix : start;
  return (libraft_store_key_range){sizeof(libraft_store_key_range), kind, 0, first.data,
                                   first.length, end.data, end.length};
}

static void print_item(FILE *out, const char *before, const libraft_store_item *item) {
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
  libraft_initial_member members[STEPS_MAX] = {{0}};
  libraft_group_options group = {.struct_size = sizeof group};
  group.group_id = request_number(request, "group");
  group.initial_members = members;
  group.proposal_timeout_ms = request_number(request, "proposal_timeout_ms");
  char *rest = keep(command, strdup(request_text(request, "members"))), *part;
  while ((part = next_part(&rest)) != NULL && group.initial_members_count < STEPS_MAX) {
    libraft_initial_member *member = &members[group.initial_members_count++];
    member->struct_size = sizeof *member;
    split_address(part, &member->node_id, &member->address);
  }
  libraft_node_options options = {.struct_size = sizeof options};
  options.cluster = request_text(request, "cluster");
  options.node_id = request_number(request, "node");
  options.directory = (char *)bytes_argument(command, "directory").data;
  char tuning[TUNING_BYTES];
  options.tuning = request_tuning(request, 1, tuning);
  libraft_store *store = NULL;
  int32_t code = is_command(request, "store_open")
                     ? libraft_store_open(&options, &group, &store, &command->error)
                     : libraft_store_start(command->node, &group, &store, &command->error);
  return add(code, &stores, command, "node", (struct named){.store = store});
}

static int32_t read_range(struct command *command) {
  libraft_store_range_options query = {.struct_size = sizeof query};
  libraft_store_key_range range = range_argument(command);
  query.revision = request_number(command->request, "revision");
  query.limit = request_number(command->request, "limit");
  query.keys_only = request_is(command->request, "keys_only", "1");
  query.count = request_is(command->request, "count", "1");
  query.local = request_is(command->request, "local", "1");
  const libraft_store_page *page = NULL;
  int32_t code = CALL(get_page, &page, libraft_store_range, command->store, &range, &query);
  if (code == LIBRAFT_OK) {
    fprintf(command->out, " count=%" PRIu64 " more=%" PRId32 " revision=%" PRIu64, page->count,
            page->more, page->revision);
    print_item(command->out, " items=", page->items_count ? page->items[0] : NULL);
    for (size_t i = 1; i < page->items_count; i++) {
      print_item(command->out, ",", page->items[i]);
    }
  }
  return code;
}

static int32_t watch(struct command *command) {
  libraft_store_key_range range = range_argument(command);
  libraft_store_watch_options options = {sizeof options, request_number(command->request, "after")};
  libraft_watch *watch = NULL;
  int32_t code = CALL(take_watch, &watch, libraft_store_watch, command->store, &range, &options);
  return add(code, &objects, command, "name", (struct named){.watch = watch});
}

static int32_t next_event(struct command *command, struct named *watch) {
  const libraft_store_event *event = NULL;
  while (event == NULL) {
    if (libraft_watch_ready(watch->watch, NULL, NULL, &command->error) ||
        libraft_watch_take(watch->watch, &event, &command->error)) {
      return libraft_error_code(command->error);
    }
  }
  fputs(event->kind == LIBRAFT_STORE_EVENT_PUT ? " kind=put" : " kind=delete", command->out);
  print_item(command->out, " item=", event->item);
  print_item(command->out, " previous=", event->previous);
  libraft_free(event);
  return LIBRAFT_OK;
}

static int32_t take_lock(struct command *command) {
  struct bytes name = bytes_argument(command, "lock"), value = bytes_argument(command, "value");
  libraft_store_lock_options options = {.struct_size = sizeof options};
  options.value = value.data;
  options.value_len = value.length;
  options.ttl_ms = request_number(command->request, "ttl_ms");
  libraft_lease *lock = NULL;
  int is_try = is_command(command->request, "store_try_lock");
  int32_t code = CALL(take_lease, &lock, (is_try ? libraft_store_try_lock : libraft_store_lock),
                      command->store, name.data, name.length, &options);
  if (is_try) {
    fprintf(command->out, " acquired=%d", lock != NULL);
  }
  if (lock == NULL) {
    return code;
  }
  fprintf(command->out, " token=%" PRIu64 " lease=%" PRIu64, libraft_lease_token(lock),
          libraft_lease_id(lock));
  return add(code, &objects, command, "name", (struct named){.lease = lock});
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
    return libraft_lease_renew(object->lease, NULL, NULL, error);
  } else if (is_command(request, "store_revoke")) {
    return libraft_lease_release(object->lease, NULL, NULL, error);
  } else if (is_command(request, "store_unlock")) {
    int32_t was_valid = 0, code = CALL(get_flag, &was_valid, libraft_lease_release, object->lease);
    fprintf(command->out, " was_valid=%" PRId32, was_valid);
    return code;
  } else if (is_command(request, "store_valid")) {
    uint64_t left = libraft_lease_valid_for_ms(object->lease);
    fprintf(command->out, " valid=%d", left > 0);
    return LIBRAFT_OK;
  } else if (is_command(request, "store_lost")) {
    return libraft_lease_lost(object->lease, NULL, NULL, error);
  }
  return UNKNOWN;
}

/* The commands for one key, and `store_delete`. */
static int32_t serve_key(struct command *command) {
  const struct request *request = command->request;
  libraft_store *store = command->store;
  struct bytes key = bytes_argument(command, "key"), value = bytes_argument(command, "value"),
               once = bytes_argument(command, "idempotency_key");
  libraft_store_write_options write = {sizeof write, once.data, once.length};
  libraft_store_put_options put = {sizeof put, once.data, once.length,
                                   request_number(request, "lease"), 0};
  uint64_t number = 0;
  int32_t code = UNKNOWN;
  if (is_command(request, "store_get")) {
    const libraft_store_item *item = NULL;
    code = CALL(get_item, &item, libraft_store_get, store, key.data, key.length);
    fprintf(command->out, " found=%d", item != NULL);
    if (item != NULL) {
      print_item(command->out, " item=", item);
    }
  } else if (is_command(request, "store_put")) {
    code = CALL(get_number, &number, libraft_store_put, store, key.data, key.length,
                value.data, value.length, &put);
    fprintf(command->out, " revision=%" PRIu64, number);
  } else if (is_command(request, "store_delete")) {
    libraft_store_key_range range = range_argument(command);
    code = CALL(get_number, &number, libraft_store_delete_range, store, &range, &write);
    fprintf(command->out, " deleted=%" PRIu64, number);
  } else if (is_command(request, "store_increment")) {
    int64_t amount = strtoll(request_text(request, "amount"), NULL, 10), sum = 0;
    code = CALL(get_integer, &sum, libraft_store_increment, store, key.data, key.length, amount,
                &write);
    fprintf(command->out, " value=%" PRId64, sum);
  } else if (is_command(request, "store_compare_and_set")) {
    struct bytes old = bytes_argument(command, "expected");
    libraft_bytes expected = {sizeof expected, (const char *)old.data, old.length};
    int32_t succeeded = 0;
    code = CALL(get_flag, &succeeded, libraft_store_compare_and_set, store, key.data, key.length,
                old.data == NULL ? NULL : &expected, value.data, value.length, &write);
    fprintf(command->out, " succeeded=%" PRId32, succeeded);
  }
  return code;
}

static int32_t read_status(struct command *command) {
  const libraft_store_status *status = NULL;
  int32_t code = CALL(get_store_status, &status, libraft_store_get_status, command->store);
  if (code != LIBRAFT_OK) {
    return code;
  }
  fprintf(command->out,
          " revision=%" PRIu64 " compacted_revision=%" PRIu64 " keys=%" PRIu64 " leases=%" PRIu64
          " watchers=%" PRIu64 " quota_bytes=%" PRIu64,
          status->revision, status->compacted_revision, status->keys, status->leases,
          status->watchers,
          status->limits->quota_bytes);
  return code;
}

static int32_t read_holder(struct command *command) {
  struct bytes name = bytes_argument(command, "lock");
  const libraft_store_item *item = NULL;
  int32_t code = CALL(get_item, &item, libraft_store_holder, command->store, name.data,
                      name.length);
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
    return libraft_store_wait_ready(store, WITHIN(request_number(request, "timeout_ms")), NULL,
                                    error);
  } else if (is_command(request, "store_close")) {
    return libraft_store_close(store, NULL, NULL, error);
  } else if (is_command(request, "store_range")) {
    return read_range(command);
  } else if (is_command(request, "store_txn")) {
    struct named *guard = find(&objects, command, "guard");
    int is_missing = guard == NULL && request_find(request, "guard") != NULL;
    return is_missing ? UNKNOWN : serve_txn(command, guard == NULL ? NULL : guard->lease);
  } else if (is_command(request, "store_compact")) {
    return libraft_store_compact(store, request_number(request, "revision"), NULL, NULL, error);
  } else if (is_command(request, "store_status")) {
    return read_status(command);
  } else if (is_command(request, "store_set_quota")) {
    char limits[64];
    snprintf(limits, sizeof limits, "quota_bytes=%s", request_text(request, "quota_bytes"));
    return libraft_store_set_limits(store, limits, NULL, NULL, error);
  } else if (is_command(request, "store_watch")) {
    return watch(command);
  } else if (is_command(request, "store_lease")) {
    libraft_lease *lease = NULL;
    libraft_store_lease_options options = {.struct_size = sizeof options};
    options.manual_renewal = !request_is(request, "auto_renew", "1");
    int32_t code = CALL(take_lease, &lease, libraft_store_lease, store,
                        request_number(request, "ttl_ms"), &options);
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
  libraft_call_free(command->call);
  request_free(command->request);
  free(command);
  return NULL;
}

void serve_store(struct request *request, libraft_node *node) {
  struct command *command = present(malloc(sizeof *command));
  *command = (struct command){.request = request, .node = node};
  detach(execute_and_answer, command);
}
