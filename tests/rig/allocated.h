/* How much memory a process has allocated and not freed. Tests for leaks compare this, because
 * resident memory also depends on what the allocator keeps, on the number of threads, and on the
 * load of the machine.
 *
 * The memory of entries, snapshots and caches grows and shrinks, and on a busy machine a buffer may
 * grow once at any time. So a run is divided into tenths, and each tenth is represented by its
 * minimum. A leak makes this minimum grow from every tenth to the next. Without a leak, it stays
 * the same at some point. */
#ifndef ALLOCATED_H
#define ALLOCATED_H

#include <malloc.h>
#include <stdint.h>

#define TENTHS 10
/* The limit for `least_growth`. With a million proposals, it is five bytes per proposal. */
#define GROWTH_BYTES_MAX (1 << 20)

static inline uint64_t allocated_bytes(void) {
  struct mallinfo2 now = mallinfo2();
  return now.uordblks + now.hblkhd;
}

/* Records the memory that is allocated after `done` of `all`. `least` must be zero-initialised. */
static inline void note_allocated(uint64_t least[TENTHS], uint64_t done, uint64_t all) {
  uint64_t bytes = allocated_bytes();
  uint64_t *tenth = &least[done < all ? done * TENTHS / all : TENTHS - 1];
  if (*tenth == 0 || bytes < *tenth) {
    *tenth = bytes;
  }
}

/* The smallest growth over any fifth of the run. The first tenth is excluded as warm-up. */
static inline uint64_t least_growth(const uint64_t least[TENTHS]) {
  uint64_t growth = UINT64_MAX;
  for (int i = 3; i < TENTHS; i++) {
    uint64_t here = least[i] > least[i - 2] ? least[i] - least[i - 2] : 0;
    growth = here < growth ? here : growth;
  }
  return growth;
}

#endif
