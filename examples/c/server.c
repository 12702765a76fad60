/* The parts of the servers that are not about replication. server.h documents the functions. */
#define _GNU_SOURCE /* for program_invocation_short_name */
#include "server.h"

#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CLIENTS_MAX = 256, MEMBERS_MAX = 16 };

/* ---------------------------------------------------------------- connections */

static struct service service;
static sem_t free_slots; /* one for each client that may still connect */

static int send_all(int socket, const char *bytes, size_t length)
{
    while (length > 0) {
        ssize_t sent = send(socket, bytes, length, MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR)
            return -1;
        bytes += sent > 0 ? (size_t)sent : 0;
        length -= sent > 0 ? (size_t)sent : 0;
    }
    return 0;
}

static void *serve_client(void *context)
{
    int socket = (int)(intptr_t)context, on = 1, result = 0;
    struct client client = {.in = allocated(fdopen(socket, "r"))};
    char *line = allocated(malloc((size_t)service.line_bytes_max));
    setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    while (result == 0 && fgets(line, service.line_bytes_max, client.in)) {
        size_t length = strcspn(line, "\r\n"), answer_len = 0;
        char *answer = NULL;
        if (line[length] == '\0')
            break; /* too long, or cut off */
        line[length] = '\0';
        if (length == 0)
            continue; /* such as the line break that a person types after a value */
        client.answer = allocated(open_memstream(&answer, &answer_len));
        result = service.serve(&client, line);
        fclose(client.answer);
        if (send_all(socket, answer, answer_len) != 0)
            result = -1;
        free(answer);
    }
    free(line);
    fclose(client.in);
    sem_post(&free_slots);
    return NULL;
}

/* Returns 0, or an error number. */
static int start_thread(void *(*run)(void *), int socket)
{
    pthread_t thread;
    int failure = pthread_create(&thread, NULL, run, (void *)(intptr_t)socket);
    if (!failure)
        pthread_detach(thread);
    return failure;
}

static void *accept_clients(void *context)
{
    int listener = (int)(intptr_t)context;
    for (;;) {
        while (sem_wait(&free_slots) != 0) /* further clients wait in the kernel's queue */
            continue;
        int socket = accept(listener, NULL, NULL);
        if (socket < 0 && errno != EINTR && errno != ECONNABORTED)
            err(1, "cannot accept clients any more");
        if (socket >= 0 && start_thread(serve_client, socket) == 0)
            continue;
        if (socket >= 0)
            close(socket);
        sem_post(&free_slots);
    }
}

void start_server(const char *address, struct service given)
{
    const char *port = strrchr(address, ':');
    char host[INET_ADDRSTRLEN] = "127.0.0.1";
    if (port)
        snprintf(host, sizeof host, "%.*s", (int)(port - address), address);
    struct sockaddr_in here = {.sin_family = AF_INET,
                               .sin_port = htons((uint16_t)atoi(port ? port + 1 : address))};
    if (here.sin_port == 0 || inet_pton(AF_INET, host, &here.sin_addr) != 1)
        errx(1, "cannot listen for clients on %s: expected PORT or IPV4-ADDRESS:PORT", address);

    int on = 1, listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&here, sizeof here) != 0 || listen(listener, 64) != 0)
        err(1, "cannot listen for clients on %s", address);
    service = given;
    sem_init(&free_slots, 0, CLIENTS_MAX);
    if ((errno = start_thread(accept_clients, listener)) != 0)
        err(1, "cannot start a thread");
}

/* ---------------------------------------------------------------- command line and signals */

const char *read_options(int argc, char **argv, libraft_node_options *node,
                         libraft_group_options *group)
{
    static libraft_initial_member members[MEMBERS_MAX];
    static libraft_credentials credentials = {.struct_size = sizeof credentials};
    static char tuning[96];
    uint64_t snapshot_entries = 100000, retained_entries = 10000;
    const char *clients = NULL;
    const struct {
        const char *name;
        uint64_t *number;
        const char **text;
    } known[] = {
        {"--node", &node->node_id, NULL},
        {"--directory", NULL, &node->directory},
        {"--listen", NULL, &node->listen_address},
        {"--advertise", NULL, &node->advertised_address},
        {"--clients", NULL, &clients},
        {"--cluster", NULL, &node->cluster},
        {"--snapshot-entries", &snapshot_entries, NULL},
        {"--retained-entries", &retained_entries, NULL},
    };
    const size_t known_count = sizeof known / sizeof *known;
    credentials.cluster_key = getenv("LIBRAFT_CLUSTER_KEY");
    if (credentials.cluster_key && *credentials.cluster_key) /* otherwise plain connections */
        node->credentials = &credentials;
    group->initial_members = members;
    int valid = argc % 2 == 1;
    for (int i = 1; valid && i < argc; i += 2) {
        size_t at = 0;
        char *end = NULL;
        uint64_t number = strtoull(argv[i + 1], &end, 10);
        while (at < known_count && strcmp(argv[i], known[at].name) != 0)
            at++;
        if (at < known_count && known[at].text)
            *known[at].text = argv[i + 1];
        else if (at < known_count && *end == '\0')
            *known[at].number = number;
        else if (strcmp(argv[i], "--member") == 0 && *end == '=' &&
                 group->initial_members_count < MEMBERS_MAX)
            members[group->initial_members_count++] = (libraft_initial_member){
                .struct_size = sizeof *members, .node_id = number, .address = end + 1};
        else
            valid = 0;
    }
    snprintf(tuning, sizeof tuning, "snapshot_entries=%" PRIu64 " retained_entries=%" PRIu64,
             snapshot_entries, retained_entries);
    group->tuning = tuning;
    if (valid && node->directory && clients)
        return clients;
    fprintf(stderr,
            "usage: %s --node N --directory DIR --listen HOST:PORT --clients [HOST:]PORT\n"
            "       [--member N=HOST:PORT ...] [--advertise HOST:PORT] [--cluster NAME]\n"
            "       [--snapshot-entries N] [--retained-entries N]\n",
            program_invocation_short_name);
    exit(2);
}

static sigset_t stop_signals;

void block_stop_signals(void)
{
    sigemptyset(&stop_signals);
    sigaddset(&stop_signals, SIGTERM);
    sigaddset(&stop_signals, SIGINT);
    pthread_sigmask(SIG_BLOCK, &stop_signals, NULL);
}

void wait_for_stop_signal(void)
{
    int number;
    sigwait(&stop_signals, &number);
}

/* ---------------------------------------------------------------- errors and names */

int refuse(struct client *client, libraft_error *error)
{
    fprintf(client->answer, "error %s %s %s %s\n", libraft_code_name(libraft_error_code(error)),
            libraft_error_outcome(error) == LIBRAFT_OUTCOME_UNKNOWN ? "unknown" : "rejected",
            libraft_error_retriable(error) ? "retriable" : "final", libraft_error_message(error));
    libraft_error_free(error);
    return 0;
}

int refuse_request(struct client *client, const char *message)
{
    fprintf(client->answer, "error INVALID_ARGUMENT rejected final %s\n", message);
    return 0;
}

void check(const char *what, int32_t code, libraft_error *const *error)
{
    if (code != LIBRAFT_OK)
        errx(1, "cannot %s: %s (%s)", what, libraft_error_message(*error), libraft_code_name(code));
}

void *allocated(void *memory)
{
    if (!memory)
        errx(1, "out of memory");
    return memory;
}

void print_log_record(void *context, const libraft_log_record *record)
{
    (void)context;
    fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, record->target, record->message);
}

const char *role_name(int32_t role)
{
    static const char *const names[] = {"forming", "follower", "pre-candidate", "candidate",
                                        "leader",  "learner",  "stopped"};
    return (size_t)role < sizeof names / sizeof *names ? names[role] : "unknown";
}

const char *member_role_name(int32_t role)
{
    return role == LIBRAFT_MEMBER_VOTER      ? "voter"
           : role == LIBRAFT_MEMBER_LEARNER  ? "learner"
           : role == LIBRAFT_MEMBER_OUTGOING ? "outgoing"
                                             : "witness";
}
