/* The ledger as a libraft state machine. It supports every kind and style, and fails on the
 * suite's request. */
#ifndef DRIVER_MACHINE_H
#define DRIVER_MACHINE_H

#include <libraft_experimental.h>
#include <pthread.h>
#include <stdatomic.h>

#include "ledger.h"

/* The ledger and its behaviour, shared by the callbacks and the driver's commands. It lives as long
 * as the driver. */
struct machine {
  int32_t kind;
  int is_async; /* answers from another thread, after the callback has returned */
  int is_quick;
  char *folder; /* of an on-disk state machine */

  pthread_mutex_t mutex; /* guards everything below */
  pthread_cond_t released;
  struct ledger ledger;
  uint64_t block_ms, releases;
  char fail[16], pend[16]; /* the name of a callback, or empty */
  void (*before_apply)(void *context);
  void *before_context;
};

/* The number of state machines destroyed since the driver started. */
extern atomic_uint_fast64_t destroyed;

struct machine *machine_new(int32_t kind, int is_async, int is_quick, const char *folder);
/* The callbacks for the library. */
libraft_state_machine machine_table(struct machine *machine);
libraft_evaluator machine_evaluator(uint64_t evaluates_from);

void machine_set_fail(struct machine *machine, const char *callback);
void machine_set_pend(struct machine *machine, const char *callback);
void machine_set_block(struct machine *machine, uint64_t block_ms);
void machine_release(struct machine *machine);
/* The next apply calls this first. */
void machine_before_next_apply(struct machine *machine, void (*action)(void *), void *context);

#endif
