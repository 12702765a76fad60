/*
 * What the servers here have in common: the command line, a TCP server for requests of one line,
 * and the reporting of errors. It needs Linux with glibc.
 */
#ifndef SERVER_H
#define SERVER_H

#include <libraft.h>
#include <stdio.h>

/* A connection. Each has a thread of its own. */
struct client {
    FILE *in;     /* what follows the request's line, such as the bytes of a value */
    FILE *answer; /* buffered in memory, so that a slow client holds no lock or transaction */
};

struct service {
    /* A longer line closes the connection. */
    int line_bytes_max;
    /* Answers a line, which is not empty and has no line break. Returns 0, or -1 to close the
     * connection after the answer. */
    int (*serve)(struct client *client, char *line);
};

/* Sets the options from the command line and LIBRAFT_CLUSTER_KEY, and returns the value of
 * --clients. Prints the usage and exits if the command line is invalid. */
const char *read_options(int argc, char **argv, libraft_node_options *node,
                         libraft_group_options *group);

/* Reserves SIGINT and SIGTERM for `wait_for_stop_signal`. Call it before any thread starts. */
void block_stop_signals(void);
void wait_for_stop_signal(void);

/* Serves clients in the background until the process ends, or exits if it cannot listen.
 * `address` is PORT, on 127.0.0.1, or HOST:PORT. Call it once. */
void start_server(const char *address, struct service service);

/* Answers with an error of libraft, and frees the error. Returns 0. */
int refuse(struct client *client, libraft_error *error);

/* Answers that the request is invalid. Returns 0. */
int refuse_request(struct client *client, const char *message);

/* Exits with a message unless `code` is LIBRAFT_OK. It takes the address of the error, because the
 * call that sets the error is in the same argument list. */
void check(const char *what, int32_t code, libraft_error *const *error);

/* Returns `memory`, or exits if it is NULL. */
void *allocated(void *memory);

/* A log callback that prints to stderr. */
void print_log_record(void *context, const libraft_log_record *record);

const char *role_name(int32_t role);
const char *member_role_name(int32_t role);

#endif
