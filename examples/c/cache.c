/*
 * cache: a replicated cache, which keeps values under random tokens until they expire.
 *
 * Chance and clocks differ between processes, so `apply` must not use them. Here the leader runs
 * each request once (evaluate), and all processes apply only its effect. This is experimental: see
 * EFFECTS in libraft_experimental.h.
 *
 * `make cache` builds it with server.c. Start three processes as kv.c says, and try
 * `nc 127.0.0.1 8001`:
 *
 *     put TTL_MS VALUE   ok TOKEN
 *     get TOKEN          ok VALUE, or none. Linearizable.
 *     take TOKEN         ok VALUE, and removes it: only one caller gets it, and the others an error
 *     status             ok ROLE APPLIED_INDEX SNAPSHOT_INDEX
 */
#include <inttypes.h>
#include <libraft_experimental.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "server.h"

enum { ITEMS_MAX = 4096, LINE_BYTES_MAX = 216, TOKEN_BYTES = 16, TTL_MS_MAX = 86'400'000 };

/* ---------------------------------------------------------------- the state */

/* An effect is one of these, and a snapshot all, so the hosts must have the same byte order. */
struct item {
    uint64_t expires_ms;
    char token[40];
    char value[LINE_BYTES_MAX];
};

/* Only callbacks of the state machine use these. They never overlap, so there is no lock. */
static struct item items[ITEMS_MAX];
static size_t items_count;

static struct item *find(const char *token, size_t token_len)
{
    for (size_t i = 0; i < items_count; i++)
        if (strlen(items[i].token) == token_len && memcmp(items[i].token, token, token_len) == 0)
            return &items[i];
    return nullptr;
}

/* Removes what has expired, and asks to be woken for the next item. Every process asks, so a new
 * leader knows the time. */
static int32_t expire(libraft_request *request, uint64_t time_ms)
{
    uint64_t next_ms = LIBRAFT_WAKE_NEVER;
    for (size_t i = items_count; i-- > 0;) {
        if (items[i].expires_ms <= time_ms)
            items[i] = items[--items_count];
        else if (items[i].expires_ms < next_ms)
            next_ms = items[i].expires_ms;
    }
    return libraft_request_wake_at(request, next_ms, nullptr);
}

/* ---------------------------------------------------------------- on the leader */

static bool make_token(char *token)
{
    unsigned char bytes[TOKEN_BYTES];
    if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        return false;
    for (size_t i = 0; i < sizeof bytes; i++)
        snprintf(token + 2 * i, 3, "%02x", bytes[i]);
    return true;
}

/* Each of these two answers a request, and writes the item that it changes to `change`. */
static int32_t put(char *arguments, uint64_t time_ms, struct item *change, libraft_results *results)
{
    char *value = nullptr;
    uint64_t ttl_ms = strtoull(arguments, &value, 10);
    if (ttl_ms == 0 || ttl_ms > TTL_MS_MAX || value[0] != ' ' || !value[1])
        return libraft_results_refuse(results, 0, "usage: put TTL_MS VALUE, up to a day", nullptr);
    if (items_count == ITEMS_MAX)
        return libraft_results_refuse(results, 0, "the cache is full", nullptr);
    if (!make_token(change->token))
        return LIBRAFT_HOST_FAULT; /* the request is fine, so another process takes it over */
    change->expires_ms = time_ms + ttl_ms;
    snprintf(change->value, sizeof change->value, "%s", value + 1);
    return libraft_results_set(results, 0, change->token, strlen(change->token), nullptr);
}

static int32_t take(char *token, uint64_t time_ms, struct item *change, libraft_results *results)
{
    const struct item *item = find(token, strlen(token));
    if (!item || item->expires_ms <= time_ms)
        return libraft_results_refuse(results, 0, "the token is unknown, or has expired", nullptr);
    memcpy(change->token, item->token, sizeof change->token); /* with an expiry in the past */
    return libraft_results_set(results, 0, item->value, strlen(item->value), nullptr);
}

/* It changes nothing. A request must see the changes of those before it, so this answers only the
 * first, and the others come again. To be faster, answer all that do not depend on each other. */
static int32_t evaluate(void *, libraft_request *request, const libraft_batch *batch,
                        libraft_results *results)
{
    const libraft_batch_request *first = batch->requests[0];
    char line[LINE_BYTES_MAX] = {};
    if (first->data_len < sizeof line)
        memcpy(line, first->data, first->data_len);
    /* Without a token it changes no item, but `apply` still runs, and removes what has expired.
     * The empty request, which `expire` has asked for, needs no more than that. */
    struct item change = {};
    int32_t code = LIBRAFT_OK;
    if (strncmp(line, "put ", 4) == 0)
        code = put(line + 4, batch->time_ms, &change, results);
    else if (strncmp(line, "take ", 5) == 0)
        code = take(line + 5, batch->time_ms, &change, results);
    else if (first->data_len > 0)
        code = libraft_results_refuse(results, 0, "there are put, get, take and status", nullptr);
    if (code != LIBRAFT_OK)
        return code;
    return libraft_request_set_evaluation(request, 1, &change, sizeof change, nullptr);
}

/* ---------------------------------------------------------------- on every process */

/* An effect meets the very state from which it was computed, so it needs no checks. */
static int32_t apply(void *, libraft_request *request, const libraft_entry *const *entries,
                     size_t count, libraft_results *)
{
    int32_t code = LIBRAFT_OK;
    for (size_t i = 0; i < count && code == LIBRAFT_OK; i++) {
        struct item change;
        memcpy(&change, entries[i]->data, sizeof change);
        if (change.token[0]) {
            struct item *item = find(change.token, strlen(change.token));
            *(item ? item : &items[items_count++]) = change;
        }
        code = expire(request, entries[i]->time_ms);
    }
    return code;
}

static int32_t query(void *, libraft_request *, const void *token, size_t token_len,
                     libraft_results *results)
{
    const struct item *item = find(token, token_len);
    const char *value = item ? item->value : "";
    return libraft_results_set(results, 0, value, strlen(value), nullptr);
}

static int32_t save(void *, libraft_request *, void *, libraft_snapshot_writer *writer)
{
    return libraft_snapshot_writer_write(writer, items, items_count * sizeof *items, nullptr);
}

static int32_t restore(void *, libraft_request *request, libraft_snapshot_reader *reader)
{
    size_t length = 0;
    int32_t code = libraft_snapshot_reader_read(reader, items, sizeof items, &length, nullptr);
    items_count = length / sizeof *items;
    /* A restore has cleared the time to wake at. */
    return code == LIBRAFT_OK ? expire(request, 0) : code;
}

/* ---------------------------------------------------------------- the program */

static libraft_group *group;

static int serve_line(struct client *client, char *line)
{
    /* The library repeats a proposal through a failover, and still makes only one token. */
    libraft_call_options once = {.struct_size = sizeof once, .idempotent = 1};
    libraft_error *error = nullptr;
    libraft_call *call = nullptr;
    if (strcmp(line, "status") == 0) {
        const libraft_group_status *status = nullptr;
        if (libraft_group_get_status(group, &status, &error) == LIBRAFT_OK)
            fprintf(client->answer, "ok %s %" PRIu64 " %" PRIu64 "\n", role_name(status->role),
                    status->applied_index, status->snapshot_index);
        libraft_free(status);
    } else if (strncmp(line, "get ", 4) == 0) {
        const char *token = line + 4;
        const libraft_query_answer *answer = nullptr;
        if (!libraft_group_query(group, token, strlen(token), nullptr, nullptr, &call, &error) &&
            !libraft_call_get_query_answer(call, &answer, &error))
            fprintf(client->answer, "%s%s\n", answer->result_len ? "ok " : "none", answer->result);
    } else {
        const libraft_completion *done = nullptr;
        if (!libraft_group_propose(group, line, strlen(line), &once, &call, &error) &&
            !libraft_call_get_completion(call, 0, &done, &error))
            fprintf(client->answer, "ok %.*s\n", (int)done->result_len, (const char *)done->result);
    }
    libraft_call_free(call);
    return error ? refuse(client, error) : 0;
}

int main(int argc, char **argv)
{
    libraft_node_options options = {.struct_size = sizeof options, .cluster = "cache"};
    libraft_group_options group_options = {.struct_size = sizeof group_options, .group_id = 1};
    const char *clients = read_options(argc, argv, &options, &group_options);
    libraft_evaluator evaluator = {.struct_size = sizeof evaluator, .evaluate = evaluate};
    libraft_state_machine machine = {.struct_size = sizeof machine,
                                     .evaluator = &evaluator,
                                     .apply = apply,
                                     .query = query,
                                     .save_snapshot = save,
                                     .restore_snapshot = restore};

    libraft_node *node = nullptr;
    libraft_error *error = nullptr;
    block_stop_signals();
    check("set the log callback",
          libraft_set_log_callback(LIBRAFT_LOG_INFO, print_log_record, nullptr, nullptr, &error),
          &error);
    check("open the node", libraft_node_open(&options, &node, &error), &error);
    check("start the group", libraft_group_start(node, &group_options, &machine, &group, &error),
          &error);
    start_server(clients, (struct service){LINE_BYTES_MAX, serve_line});
    wait_for_stop_signal();
    check("close the node", libraft_node_close(node, nullptr, nullptr, &error), &error);
    return 0;
}
