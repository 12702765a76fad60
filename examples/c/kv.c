/*
 * kv: a complete replicated key-value store.
 *
 * Every process holds all keys in memory. Changes go through libraft, which passes them to every
 * process in the same order (apply_entries). They are safe as long as a majority of the processes
 * survives. A client may connect to any process. The sockets and the command line are in server.c;
 * `make kv` builds both files.
 *
 * Three processes form a group. Give each the same three --member, at every start:
 *
 *     M="--member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003"
 *     kv --node 1 --directory data-1 --listen 127.0.0.1:7001 --clients 8001 $M
 *     kv --node 2 --directory data-2 --listen 127.0.0.1:7002 --clients 8002 $M
 *     kv --node 3 --directory data-3 --listen 127.0.0.1:7003 --clients 8003 $M
 *
 * A process that joins later starts without --member. Ask the leader to add it:
 *
 *     kv --node 4 --directory data-4 --listen 127.0.0.1:7004 --clients 8004
 *     printf 'add 4 127.0.0.1:7004\npromote 4\n' | nc -N 127.0.0.1 8001
 *
 * To encrypt and authenticate the connections between the processes, give all of them the same
 * secret in the environment: LIBRAFT_CLUSTER_KEY=$(raftctl cluster-key). Without it, --listen takes
 * only loopback addresses. --clients accepts an address as well, such as 10.0.0.1:8001.
 * --advertise is the address that the others dial, if it differs from --listen.
 *
 * Clients connect to a port of 127.0.0.1. Each request is one line. The bytes of a value follow the
 * line, and may be any bytes. Try it with `nc 127.0.0.1 8001`.
 *
 *     put LENGTH KEY, then the bytes   ok INDEX
 *     del KEY                          ok INDEX, or none
 *     get KEY                          value LENGTH, then the bytes; or none. Linearizable.
 *     keys                             keys COUNT, then a line for each. Linearizable.
 *     dump INDEX                       dump APPLIED COUNT, then for each LENGTH KEY and the bytes:
 *                                      this process's own state, once it has applied INDEX
 *     status                           status NAME=VALUE ...
 *     members                          members COUNT, then NODE ROLE ADDRESS for each
 *     add NODE ADDRESS, promote NODE,  ok. A new node is a learner, which votes once it is
 *     remove NODE, transfer NODE       promoted. Only the leader takes a transfer.
 *
 * Any request may fail with: error CODE OUTCOME retriable|final MESSAGE. After the outcome
 * `unknown` the change may still take effect.
 */
#define _GNU_SOURCE /* for twalk_r and tdestroy */
#include <inttypes.h>
#include <libraft.h>
#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "server.h"

enum {
    KEY_BYTES_MAX = 4095,
    LINE_BYTES_MAX = KEY_BYTES_MAX + 64,
    VALUE_BYTES_MAX = (8 << 20) - 2 * KEY_BYTES_MAX, /* an entry may have 8 MiB */
    DUMP_TIMEOUT_S = 30
};

/* ---------------------------------------------------------------- the state */

struct item {
    size_t value_len;
    unsigned char *value; /* after the key and a zero byte */
    char *key;
    char bytes[];
};

/* Callbacks of the state machine change this; clients' threads read it. All under `lock`. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t applied_changed = PTHREAD_COND_INITIALIZER;
static void *items; /* a tree of struct item, see tsearch(3) */
static uint64_t items_count;
static uint64_t applied_index; /* of the last entry that is in the tree */
static uint64_t snapshot_bytes, installed_index;

static libraft_group *group;

static struct item *new_item(const char *key, size_t value_len)
{
    size_t key_len = strlen(key);
    struct item *item = allocated(calloc(1, sizeof *item + key_len + 1 + value_len));
    item->key = memcpy(item->bytes, key, key_len);
    item->value = (unsigned char *)item->bytes + key_len + 1;
    item->value_len = value_len;
    return item;
}

static int compare(const void *one, const void *other)
{
    return strcmp(((const struct item *)one)->key, ((const struct item *)other)->key);
}

static struct item *find(void **tree, char *key)
{
    struct item wanted = {.key = key}, **found = tfind(&wanted, tree, compare);
    return found ? *found : NULL;
}

/* Returns whether there was such an item. */
static int remove_item(void **tree, uint64_t *count, char *key)
{
    struct item *item = find(tree, key);
    if (!item)
        return 0;
    tdelete(item, tree, compare);
    free(item);
    --*count;
    return 1;
}

/* Takes ownership of the item. */
static void insert_item(void **tree, uint64_t *count, struct item *item)
{
    remove_item(tree, count, item->key);
    allocated(tsearch(item, tree, compare));
    ++*count;
}

static void print_key(const void *place, VISIT visit, void *out)
{
    const struct item *item = *(struct item *const *)place;
    if (visit == postorder || visit == leaf)
        fprintf(out, "%s\n", item->key);
}

static void print_item(const void *place, VISIT visit, void *out)
{
    const struct item *item = *(struct item *const *)place;
    if (visit != postorder && visit != leaf)
        return;
    fprintf(out, "%zu %s\n", item->value_len, item->key);
    fwrite(item->value, 1, item->value_len, out);
    putc('\n', out);
}

/* ---------------------------------------------------------------- the state machine */

/* An entry is 'P' or 'D', the key, a zero byte, and for 'P' the value. */
static int32_t apply_entries(void *context, libraft_request *request,
                             const libraft_entry *const *entries,
                             size_t count, libraft_results *results)
{
    (void)context;
    int32_t code = LIBRAFT_OK;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < count && code == LIBRAFT_OK; i++) {
        const unsigned char *data = entries[i]->data;
        const unsigned char *zero = memchr(data, '\0', entries[i]->data_len);
        int found = 1;
        if (!zero || (data[0] != 'P' && data[0] != 'D')) {
            /* Better to stop than to differ from the others. */
            code = libraft_request_set_message(request, "an entry is not kv's: who else is here?",
                                               NULL);
            code = code == LIBRAFT_OK ? LIBRAFT_ERR_APPLY_FAILED : code;
            break;
        } else if (data[0] == 'P') {
            size_t value_len = (size_t)(data + entries[i]->data_len - zero - 1);
            struct item *item = new_item((const char *)data + 1, value_len);
            memcpy(item->value, zero + 1, value_len);
            insert_item(&items, &items_count, item);
        } else {
            found = remove_item(&items, &items_count, (char *)data + 1);
        }
        code = libraft_results_set(results, i, found ? "1" : "0", 1, NULL);
        applied_index = entries[i]->index;
    }
    pthread_cond_broadcast(&applied_changed);
    pthread_mutex_unlock(&lock);
    return code;
}

/* A snapshot is what `dump` prints. These two let stdio write and read it, see fopencookie(3). */
static ssize_t write_snapshot(void *writer, const char *data, size_t length)
{
    int32_t code = libraft_snapshot_writer_write(writer, data, length, NULL);
    return code == LIBRAFT_OK ? (ssize_t)length : 0;
}

static ssize_t read_snapshot(void *reader, char *buffer, size_t capacity)
{
    size_t length = 0;
    int32_t code = libraft_snapshot_reader_read(reader, buffer, capacity, &length, NULL);
    return code == LIBRAFT_OK ? (ssize_t)length : -1;
}

static void print_state(FILE *out)
{
    fprintf(out, "dump %" PRIu64 " %" PRIu64 "\n", applied_index, items_count);
    twalk_r(items, print_item, out);
}

/* This needs no lock, because nothing is applied meanwhile, and clients only read. */
static int32_t save_snapshot(void *context, libraft_request *request, void *prepared,
                             libraft_snapshot_writer *writer)
{
    (void)context, (void)request, (void)prepared;
    FILE *out = fopencookie(writer, "w", (cookie_io_functions_t){.write = write_snapshot});
    if (!out)
        return LIBRAFT_ERR_SAVE_FAILED;
    print_state(out);
    int failed = ferror(out);
    return fclose(out) != 0 || failed ? LIBRAFT_ERR_SAVE_FAILED : LIBRAFT_OK;
}

/* Reads one item, or returns NULL. */
static struct item *read_item(FILE *in)
{
    char line[LINE_BYTES_MAX], *key = NULL;
    if (!fgets(line, sizeof line, in))
        return NULL;
    uint64_t value_len = strtoull(line, &key, 10);
    size_t key_len = strcspn(key, "\n");
    if (*key != ' ' || key[key_len] != '\n' || value_len > VALUE_BYTES_MAX)
        return NULL;
    key[key_len] = '\0';
    struct item *item = new_item(key + 1, value_len);
    if (fread(item->value, 1, value_len, in) == value_len && getc(in) == '\n')
        return item;
    free(item);
    return NULL;
}

/* Replaces the state only once the whole snapshot was read. */
static int32_t restore_snapshot(void *context, libraft_request *request,
                                libraft_snapshot_reader *reader)
{
    (void)context, (void)request;
    FILE *in = fopencookie(reader, "r", (cookie_io_functions_t){.read = read_snapshot});
    if (!in)
        return LIBRAFT_ERR_RESTORE_FAILED;
    void *tree = NULL;
    struct item *item = NULL;
    uint64_t index = 0, count = 0, restored = 0;
    int whole = fscanf(in, "dump %" SCNu64 " %" SCNu64, &index, &count) == 2 && getc(in) == '\n';
    while (whole && restored < count && (item = read_item(in)))
        insert_item(&tree, &restored, item);
    whole = whole && restored == count;
    if (whole) {
        pthread_mutex_lock(&lock);
        void *old = items;
        items = tree;
        tree = old;
        items_count = count;
        applied_index = index;
        pthread_cond_broadcast(&applied_changed);
        pthread_mutex_unlock(&lock);
    }
    tdestroy(tree, free);
    fclose(in);
    return whole ? LIBRAFT_OK : LIBRAFT_ERR_RESTORE_FAILED;
}

/* ---------------------------------------------------------------- the requests of clients */

/* A function for each request follows. It returns 0 to continue with this client, or -1. */

/* Proposes a change, whose value the client sends next, and waits until it is applied here. */
static int propose(struct client *client, char kind, const char *key, size_t value_len)
{
    size_t start = 1 + strlen(key) + 1;
    char *entry = allocated(calloc(1, start + value_len));
    entry[0] = kind;
    memcpy(entry + 1, key, start - 2);
    if (fread(entry + start, 1, value_len, client->in) != value_len) {
        free(entry);
        return -1; /* the client is gone */
    }
    libraft_error *error = NULL;
    libraft_call *call = NULL;
    const libraft_completion *done = NULL;
    int failed = libraft_group_propose(group, entry, start + value_len, NULL, &call, &error) ||
                 libraft_call_get_completion(call, 0, &done, &error);
    free(entry);
    if (failed)
        refuse(client, error);
    else if (done->result_len == 1 && *(const char *)done->result == '0')
        fputs("none\n", client->answer);
    else
        fprintf(client->answer, "ok %" PRIu64 "\n", done->index);
    libraft_call_free(call);
    return 0;
}

static int put(struct client *client, char *arguments)
{
    char *key = NULL;
    uint64_t value_len = strtoull(arguments, &key, 10);
    if (key == arguments || key[0] != ' ' || !key[1] || value_len > VALUE_BYTES_MAX) {
        refuse_request(client, "usage: put LENGTH KEY, then the bytes (8 MiB at most)");
        return -1; /* the start of the next request is unknown */
    }
    return propose(client, 'P', key + 1, value_len);
}

static int del(struct client *client, char *arguments)
{
    return propose(client, 'D', arguments, 0);
}

static int get(struct client *client, char *arguments)
{
    /* After this, the state of this process has everything that was acknowledged before. */
    libraft_error *error = NULL;
    if (libraft_group_read_index(group, NULL, NULL, &error) != LIBRAFT_OK)
        return refuse(client, error);
    pthread_mutex_lock(&lock);
    const struct item *item = find(&items, arguments);
    if (item) {
        fprintf(client->answer, "value %zu\n", item->value_len);
        fwrite(item->value, 1, item->value_len, client->answer);
        putc('\n', client->answer);
    } else {
        fputs("none\n", client->answer);
    }
    pthread_mutex_unlock(&lock);
    return 0;
}

static int keys(struct client *client, char *arguments)
{
    (void)arguments;
    libraft_error *error = NULL;
    if (libraft_group_read_index(group, NULL, NULL, &error) != LIBRAFT_OK)
        return refuse(client, error);
    pthread_mutex_lock(&lock);
    fprintf(client->answer, "keys %" PRIu64 "\n", items_count);
    twalk_r(items, print_key, client->answer);
    pthread_mutex_unlock(&lock);
    return 0;
}

static int dump(struct client *client, char *arguments)
{
    uint64_t index = strtoull(arguments, NULL, 10);
    struct timespec deadline;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += DUMP_TIMEOUT_S;
    pthread_mutex_lock(&lock);
    int waited = 0;
    while (applied_index < index && waited == 0)
        waited = pthread_cond_timedwait(&applied_changed, &lock, &deadline);
    if (waited == 0)
        print_state(client->answer);
    pthread_mutex_unlock(&lock);
    return waited == 0 ? 0 : refuse_request(client, "this process has not applied that index");
}

static int status(struct client *client, char *arguments)
{
    (void)arguments;
    const libraft_group_status *now = NULL;
    libraft_error *error = NULL;
    if (libraft_group_get_status(group, &now, &error) != LIBRAFT_OK)
        return refuse(client, error);
    pthread_mutex_lock(&lock);
    fprintf(client->answer,
            "status role=%s term=%" PRIu64 " leader=%" PRIu64 " first=%" PRIu64 " last=%" PRIu64
            " commit=%" PRIu64 " applied=%" PRIu64 " keys=%" PRIu64 " snapshot=%" PRIu64
            " snapshot_bytes=%" PRIu64 " installed=%" PRIu64 "\n",
            role_name(now->role), now->term, now->leader ? now->leader->node_id : 0,
            now->first_index, now->last_index, now->commit_index, applied_index, items_count,
            now->snapshot_index, snapshot_bytes,
            installed_index);
    libraft_free(now);
    pthread_mutex_unlock(&lock);
    return 0;
}

static int members(struct client *client, char *arguments)
{
    (void)arguments;
    const libraft_member *const *all = NULL;
    size_t count = 0;
    libraft_error *error = NULL;
    if (libraft_group_members(group, &all, &count, &error) != LIBRAFT_OK)
        return refuse(client, error);
    fprintf(client->answer, "members %zu\n", count);
    for (size_t i = 0; i < count; i++) {
        const libraft_member *member = all[i];
        fprintf(client->answer, "%" PRIu64 " %s %s\n", member->node_id,
                member_role_name(member->role), member->address);
    }
    libraft_free(all);
    return 0;
}

static int change(struct client *client, int32_t kind, char *arguments)
{
    char *rest = NULL;
    libraft_member_change step = {.struct_size = sizeof step, .kind = kind};
    step.node_id = strtoull(arguments, &rest, 10);
    step.address = *rest == ' ' ? rest + 1 : NULL;
    libraft_error *error = NULL;
    if (libraft_group_change_membership(group, &step, 1, NULL, NULL, &error) != LIBRAFT_OK)
        return refuse(client, error);
    fputs("ok\n", client->answer);
    return 0;
}

static int transfer(struct client *client, char *arguments)
{
    uint64_t to = strtoull(arguments, NULL, 10);
    libraft_error *error = NULL;
    if (libraft_group_transfer_leadership(group, to, NULL, NULL, &error) != LIBRAFT_OK)
        return refuse(client, error);
    fputs("ok\n", client->answer);
    return 0;
}

static int serve_line(struct client *client, char *line)
{
    static const struct {
        const char *name;
        int has_arguments;
        int (*serve)(struct client *, char *); /* NULL for a membership change */
        int32_t change;
    } requests[] = {
        {"get", 1, get, 0},
        {"put", 1, put, 0},
        {"del", 1, del, 0},
        {"keys", 0, keys, 0},
        {"dump", 1, dump, 0},
        {"status", 0, status, 0},
        {"members", 0, members, 0},
        {"add", 1, NULL, LIBRAFT_CHANGE_ADD_LEARNER},
        {"promote", 1, NULL, LIBRAFT_CHANGE_PROMOTE},
        {"remove", 1, NULL, LIBRAFT_CHANGE_REMOVE},
        {"transfer", 1, transfer, 0},
    };
    char *arguments = line + strcspn(line, " ");
    if (*arguments)
        *arguments++ = '\0';
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
        if (strcmp(line, requests[i].name) == 0 && !*arguments == !requests[i].has_arguments)
            return requests[i].serve ? requests[i].serve(client, arguments)
                                     : change(client, requests[i].change, arguments);
    return refuse_request(client, "there are get, put, del, keys, dump, status, members, add, "
                                  "promote, remove and transfer");
}

/* ---------------------------------------------------------------- the program */

/* The library calls this for each event: on one thread, in order. */
static void on_event(void *context, uint64_t group_id, const libraft_event *event)
{
    (void)context, (void)group_id;
    pthread_mutex_lock(&lock);
    if (event->kind == LIBRAFT_EVENT_SNAPSHOT_TAKEN)
        snapshot_bytes = event->bytes;
    if (event->kind == LIBRAFT_EVENT_SNAPSHOT_INSTALLED)
        installed_index = event->index;
    pthread_mutex_unlock(&lock);
    if (event->kind == LIBRAFT_EVENT_ROLE)
        printf("kv: %s in term %" PRIu64 "\n", role_name(event->role), event->term);
    if (event->kind == LIBRAFT_EVENT_SNAPSHOT_INSTALLED)
        printf("kv: installed a snapshot of index %" PRIu64 "\n", event->index);
    if (event->kind == LIBRAFT_EVENT_FAILED)
        printf("kv: the group is out of service on this node\n");
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        printf("kv with libraft %s\n", libraft_version());
        return 0;
    }
    libraft_node_options options = {.struct_size = sizeof options};
    options.cluster = "kv";
    libraft_group_options group_options = {.struct_size = sizeof group_options};
    group_options.group_id = 1;
    const char *clients = read_options(argc, argv, &options, &group_options);

    libraft_state_machine machine = {.struct_size = sizeof machine};
    machine.apply = apply_entries;
    machine.save_snapshot = save_snapshot;
    machine.restore_snapshot = restore_snapshot;

    libraft_node *node = NULL;
    libraft_error *error = NULL;
    block_stop_signals();
    setvbuf(stdout, NULL, _IOLBF, 0);
    check("set the log callback",
          libraft_set_log_callback(LIBRAFT_LOG_INFO, print_log_record, NULL, NULL, &error), &error);
    check("open the node", libraft_node_open(&options, &node, &error), &error);
    check("start the group", libraft_group_start(node, &group_options, &machine, &group, &error),
          &error);
    check("listen to events", libraft_group_set_event_callback(group, on_event, NULL, NULL, &error),
          &error);

    start_server(clients, (struct service){LINE_BYTES_MAX, serve_line});
    printf("kv: node %" PRIu64 " serves clients on %s\n", options.node_id, clients);
    wait_for_stop_signal();
    check("close the node", libraft_node_close(node, NULL, NULL, &error), &error);
    puts("kv: closed");
    return 0;
}
