/* The nodes and groups of this process, and the commands that operate on them. */
#ifndef DRIVER_HOST_H
#define DRIVER_HOST_H

#include "machine.h"

/* Starts the command of a line, and frees the request once it is answered. A command that blocks
 * gets its own thread. */
void serve(struct request *request);

/* Answer with the status of a node, a group or its members. */
void answer_node_status(const char *id, libraft_node *node);
void answer_group_status(const char *id, libraft_group *group);
void answer_members(const char *id, libraft_group *group);
/* Prints the line for an event; `node_id` is the callback's user_data. */
void print_event(void *node_id, uint64_t group_id, const libraft_event *event);

/* The value of an item, as an answer to `read`. */
void answer_value(const char *id, struct machine *machine, const struct bytes *key, uint64_t index);

#endif
