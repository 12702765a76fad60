/* The stores of this process, and the commands that operate on them. */
#ifndef DRIVER_STORE_H
#define DRIVER_STORE_H

#include "line.h"

/* Serves a command that begins with `store_` on its own thread, and frees the request. `node` is
 * the node that the request names, or NULL. */
void serve_store(struct request *request, libraft_node *node);

/* One command, with what it needs until it is answered. */
struct command {
  struct request *request;
  libraft_node *node;
  libraft_store *store;
  FILE *out; /* the named values of the answer */
  libraft_error *error;
  libraft_call *call;
  void **kept; /* freed with the command */
  size_t kept_count;
};

/* Makes the call of a command, with its timeout, and gets the result. Evaluates to the code. */
#define CALL(getter, result, function, ...)                                                      \
  (function(__VA_ARGS__, WITHIN(request_number(command->request, "timeout_ms")), &command->call, \
            &command->error) == LIBRAFT_OK                                                       \
       ? libraft_call_##getter(command->call, result, &command->error)                           \
       : libraft_error_code(command->error))

/* Returns `memory`, and frees it with the command. */
void *keep(struct command *command, void *memory);
/* The bytes of an argument; `data` is NULL if it is missing. */
struct bytes bytes_argument(struct command *command, const char *name);

/* `store_txn`. `guard` may be NULL. */
int32_t serve_txn(struct command *command, const libraft_lease *guard);

#endif
