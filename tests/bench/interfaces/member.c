/* The member in C: see run.py. */
#include <libraft.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>
#include <time.h>

enum { BATCH_ENTRIES = 64, SIZE_BYTES_MAX = 10000 };
enum call { PROPOSE, KEYED, BATCH, QUERY };

static uint64_t counter;
static libraft_group *group;
static libraft_error *error;

/* The completion of one call makes the next. */
static struct {
    enum call call;
    size_t offsets[BATCH_ENTRIES + 1];
    double end_s;
    atomic_long count;
    atomic_long open;
} load;

static void must(int32_t code)
{
    if (code != LIBRAFT_OK) {
        (void)fprintf(stderr, "%s\n", error ? libraft_error_message(error) : libraft_code_name(code));
        abort();
    }
}

static int32_t apply(void *, libraft_request *, const libraft_entry *const *, size_t count,
                     libraft_results *results)
{
    for (size_t i = 0; i < count; i++) {
        counter++;
        must(libraft_results_set(results, i, &counter, sizeof counter, nullptr));
    }
    return LIBRAFT_OK;
}

static int32_t query(void *, libraft_request *, const void *, size_t, libraft_results *results)
{
    return libraft_results_set(results, 0, &counter, sizeof counter, nullptr);
}

static int32_t save(void *, libraft_request *, void *, libraft_snapshot_writer *writer)
{
    return libraft_snapshot_writer_write(writer, &counter, sizeof counter, nullptr);
}

static int32_t restore(void *, libraft_request *, libraft_snapshot_reader *reader)
{
    size_t length = 0;
    return libraft_snapshot_reader_read(reader, &counter, sizeof counter, &length, nullptr);
}

static double now_s(void)
{
    struct timespec time;
    (void)timespec_get(&time, TIME_UTC);
    return (double)time.tv_sec + ((double)time.tv_nsec / 1e9);
}

static void repeat(void *, const libraft_completion *const *completions, size_t count)
{
    static const char data[BATCH_ENTRIES * SIZE_BYTES_MAX];
    for (size_t i = 0; i < count; i++)
        must(completions[i]->code);
    if (now_s() >= load.end_s) {
        load.open--;
        return;
    }
    load.count++;
    const libraft_call_options how = {
        .struct_size = sizeof how, .callback = repeat, .idempotent = load.call == KEYED};
    if (load.call == BATCH)
        must(libraft_group_propose_batch(group, data, load.offsets, BATCH_ENTRIES, &how, nullptr,
                                         &error));
    else if (load.call == QUERY)
        must(libraft_group_query(group, data, load.offsets[1], nullptr, &how, nullptr, &error));
    else
        must(libraft_group_propose(group, data, load.offsets[1], &how, nullptr, &error));
}

static double rate(const char *line)
{
    static const char *const names[] = {"propose ", "keyed ", "batch ", "query "};
    for (enum call call = PROPOSE; call <= QUERY; call++)
        if (strstr(line, names[call]))
            load.call = call;
    char *rest = nullptr;
    const size_t size_bytes = strtoul(strchr(line, ' '), &rest, 10);
    const long in_flight = strtol(rest, &rest, 10);
    for (size_t i = 0; i <= BATCH_ENTRIES; i++)
        load.offsets[i] = i * size_bytes;
    const double began_s = now_s();
    load.end_s = began_s + strtod(rest, nullptr);
    load.count = 0;
    load.open = in_flight;
    for (long i = 0; i < in_flight; i++)
        repeat(nullptr, nullptr, 0);
    while (load.open > 0)
        (void)thrd_sleep(&(struct timespec){.tv_nsec = 2000000}, nullptr);
    return (double)load.count / (now_s() - began_s);
}

static bool leads(void)
{
    const libraft_group_status *status = nullptr;
    must(libraft_group_get_status(group, &status, &error));
    const bool is_leader = status->role == LIBRAFT_ROLE_LEADER;
    libraft_free(status);
    return is_leader;
}

int main(int, char **arguments)
{
    const uint64_t node_id = strtoull(arguments[2], nullptr, 10);
    const libraft_node_options of_node = {.struct_size = sizeof of_node,
                                          .cluster = "bench",
                                          .node_id = node_id,
                                          .directory = arguments[3],
                                          .listen_address = arguments[3 + node_id]};
    libraft_initial_member members[3];
    for (size_t i = 0; i < 3; i++)
        members[i] = (libraft_initial_member){
            .struct_size = sizeof *members, .node_id = i + 1, .address = arguments[4 + i]};
    const libraft_group_options of_group = {.struct_size = sizeof of_group,
                                            .group_id = 1,
                                            .initial_members = members,
                                            .initial_members_count = 3};
    const libraft_state_machine machine = {.struct_size = sizeof machine,
                                           .apply = apply,
                                           .query = query,
                                           .save_snapshot = save,
                                           .restore_snapshot = restore};
    libraft_node *node = nullptr;
    must(libraft_node_open(&of_node, &node, &error));
    must(libraft_group_start(node, &of_group, &machine, &group, &error));
    for (char line[64]; fgets(line, sizeof line, stdin); (void)fflush(stdout)) {
        if (strcmp(line, "leads\n") == 0)
            puts(leads() ? "true" : "false");
        else
            printf("%f\n", rate(line));
    }
    must(libraft_node_close(node, nullptr, nullptr, &error));
}
