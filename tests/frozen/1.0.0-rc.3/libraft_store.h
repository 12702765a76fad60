// This file is generated from ffi/src and ffi/manual.
// SPDX-License-Identifier: Apache-2.0
//
// A replicated key-value store with etcd's data model: revisions, transactions, watches, leases,
// and locks with fencing tokens. The rules and the promises of libraft.h hold here too.
//
//   libraft_store_open    opens a node that runs a store, or shares it with other processes
//   libraft_store_get     reads a key, and libraft_store_range many
//   libraft_store_put     writes a key, and libraft_store_txn many, under conditions
//   libraft_store_watch   follows the changes of a range
//   libraft_store_lease   takes a lease, and libraft_store_lock a lock
//   libraft_store_close   closes it
//
//   libraft_call *call = NULL;
//   const libraft_store_item *item = NULL;
//   int failed = libraft_store_put(store, "color", 5, "red", 3, NULL, NULL, NULL, &error) ||
//                libraft_store_get(store, "color", 5, NULL, &call, &error) ||
//                libraft_call_get_item(call, &item, &error);
//   if (!failed && item)
//     puts(item->value);
//   libraft_call_free(call);
//
// A key has from 1 byte to 8 KiB, a value up to 2 MiB, and a transaction up to 4 MiB. In results, a
// NUL follows each key and value, which its length does not count. A `group_id` of 0 means 1. A
// comparison that does not hold is no error: get the result of its call. An `idempotency_key` is
// never empty, and NULL means none.
//
// A call waits through elections, and retries where that is safe. At its timeout it fails with
// LIBRAFT_ERR_TIMEOUT, or with LIBRAFT_ERR_UNREACHABLE if no process runs the node. A write may
// then have an unknown outcome. One with an `idempotency_key` can be repeated safely. Calls that
// are in flight together take effect in any order. Closing waits for the callbacks of pending
// calls, so one that gets LIBRAFT_ERR_CLOSED must not call again.
//
//
// WATCHES
//
// Waiting and taking are separate, so a wait that times out or is cancelled loses no event. By
// default libraft_watch_ready has no timeout. After a retriable error, run this loop again:
//
//   const libraft_store_event *event;
//   while (libraft_watch_ready(watch, NULL, NULL, &error) == LIBRAFT_OK &&
//          libraft_watch_take(watch, &event, &error) == LIBRAFT_OK) {
//     if (event)
//       printf("%s is %s\n", event->item->key, event->item->value);
//     libraft_free(event);
//   }
//
//
// LEASES AND LOCKS
//
// Keys that are put with the id of a lease are deleted when it ends. A lock is a lease that also
// has a token. The library renews it until libraft_lease_release or libraft_lease_free.
//
// A holder can lose its lock at any time, for example while it is paused. So guard writes to the
// store with libraft_lease_guard, and let any other resource refuse a libraft_lease_token that is
// lower than one it has seen. Nothing else protects an outside resource.
//
//
// FORK
//
// The handle from libraft_store_open, libraft_store_attach or libraft_store_connect stays valid in
// a forked child, which connects to the node at its first call. The child inherits no call, watch,
// lease or queue, and nothing that it closes or frees affects the parent. It can take over the node
// only if its parent has never run one.

#ifndef LIBRAFT_STORE_H
#define LIBRAFT_STORE_H

#include "libraft.h"

// The key was created or modified.
#define LIBRAFT_STORE_EVENT_PUT 1
// The key was deleted, by a transaction or by the end of its lease.
#define LIBRAFT_STORE_EVENT_DELETE 2

// A range was read. Fields: `page`.
#define LIBRAFT_STORE_OPERATION_GET 1
// The key was put.
#define LIBRAFT_STORE_OPERATION_PUT 2
// A range was deleted. Fields: `count`.
#define LIBRAFT_STORE_OPERATION_DELETE 3
// An integer was changed. Fields: `value`.
#define LIBRAFT_STORE_OPERATION_INCREMENT 4

// A range of exactly one key.
#define LIBRAFT_STORE_RANGE_KEY 0
// The keys that start with `key`. An empty prefix selects all keys.
#define LIBRAFT_STORE_RANGE_PREFIX 1
// The keys from `key`, inclusive, to `end`, exclusive.
#define LIBRAFT_STORE_RANGE_BETWEEN 2
// The keys from `key` on.
#define LIBRAFT_STORE_RANGE_FROM 3

// A comparison examines the value of its key. If the key does not exist, it does not hold.
#define LIBRAFT_STORE_TARGET_VALUE 1
// It examines the version. This and the other numbers are 0 if the key does not exist.
#define LIBRAFT_STORE_TARGET_VERSION 2
// It examines the revision that created the key.
#define LIBRAFT_STORE_TARGET_CREATE_REVISION 3
// It examines the revision that last modified the key.
#define LIBRAFT_STORE_TARGET_MOD_REVISION 4
// It examines the id of the key's lease.
#define LIBRAFT_STORE_TARGET_LEASE 5

// The key's field equals the operand of the comparison.
#define LIBRAFT_STORE_RELATION_EQUAL 0
// It differs from the operand.
#define LIBRAFT_STORE_RELATION_NOT_EQUAL 1
// It is less than the operand.
#define LIBRAFT_STORE_RELATION_LESS 2
// It is greater than the operand.
#define LIBRAFT_STORE_RELATION_GREATER 3

// A lease or a lock that this process holds: see LEASES AND LOCKS.
typedef struct libraft_lease libraft_lease;

// A replicated key-value store.
typedef struct libraft_store libraft_store;

// The changes of a range, in order, each exactly once: see WATCHES.
typedef struct libraft_watch libraft_watch;

// A key and its value, at some revision.
typedef struct libraft_store_item {
  size_t struct_size;
  // The key. Never empty.
  const char *key;
  size_t key_len;
  // The value. Empty if only keys were asked for.
  const char *value;
  size_t value_len;
  // The revision that created the key. A key that is deleted and put again gets a new one.
  uint64_t create_revision;
  // The revision that last modified the key.
  uint64_t mod_revision;
  // How many times the key was put since it was created.
  uint64_t version;
  // The lease whose end deletes the key; 0 if there is none.
  uint64_t lease;
} libraft_store_item;

// One change of one key.
typedef struct libraft_store_event {
  size_t struct_size;
  // The key after the change. Its `mod_revision` is the revision of the change. After a
  // deletion, the value is empty and the other numbers are 0.
  const struct libraft_store_item *item;
  // The key before the change, if it existed. May be NULL.
  const struct libraft_store_item *previous;
  // What happened to the key. One of LIBRAFT_STORE_EVENT_...
  int32_t kind;
  int32_t reserved0;
} libraft_store_event;

// A part of the history of a range.
typedef struct libraft_store_change_list {
  size_t struct_size;
  // In the order in which they were applied. A revision is never split between two results.
  const struct libraft_store_event *const *events;
  size_t events_count;
  // The revision through which the events are complete. Continue after it.
  uint64_t revision;
} libraft_store_change_list;

// A key or a value, as an element of an array, or where NULL means that there is none.
typedef struct libraft_bytes {
  size_t struct_size;
  const char *data;
  size_t data_len;
} libraft_bytes;

// The status of a lease.
typedef struct libraft_lease_info {
  size_t struct_size;
  // The lease's id.
  uint64_t id;
  // The TTL that was granted.
  uint64_t ttl_ms;
  // An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
  // the holder must use `valid_for`.
  uint64_t remaining_ms;
  // The keys that its end will delete, in order.
  const struct libraft_bytes *const *keys;
  size_t keys_count;
} libraft_lease_info;

// The result of reading a range.
typedef struct libraft_store_page {
  size_t struct_size;
  // In the order of their keys, compared as bytes: ascending, unless the read was in reverse.
  const struct libraft_store_item *const *items;
  size_t items_count;
  // The number of items. If the read has asked for a count, the keys beyond the limit are
  // included.
  uint64_t count;
  // The revision of the store when the read began. Unless the query named another, the items are
  // those of this revision, and a watch after it misses no change.
  uint64_t revision;
  // Whether the limit has cut off further items.
  int32_t more;
  int32_t reserved0;
} libraft_store_page;

// The limits that decide results. They are replicated state, so that all members decide alike:
// see `set_limits`.
typedef struct libraft_store_limits {
  size_t struct_size;
  // Puts and new leases are refused if the keys, their history and the leases would take more
  // than this, in memory or on disk. 1 GiB by default.
  uint64_t quota_bytes;
  // History is compacted when it is older than this, or earlier if it takes more than half of
  // the quota that the keys leave free. 0 means never by age. Five minutes by default.
  uint64_t history_ms;
  // An idempotency key is kept for at least this long. Ten minutes by default.
  uint64_t idempotency_window_ms;
  // New idempotency keys are refused if the keys and their results would take more memory than
  // this. 256 MiB by default, in addition to the quota.
  uint64_t idempotency_bytes_max;
  // The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long.
  // 60 seconds by default.
  uint64_t lock_ttl_ms_max;
  // How many comparisons a transaction may have, and how many operations in each branch. 128 by
  // default, and at most 65,536.
  uint64_t operations_max;
} libraft_store_limits;

// The status of a store, as one member has applied it.
typedef struct libraft_store_status {
  size_t struct_size;
  // The current revision.
  uint64_t revision;
  // The oldest revision that can be read; 0 if nothing was compacted.
  uint64_t compacted_revision;
  // The index of the last entry that the store has applied.
  uint64_t applied_index;
  // How many keys exist.
  uint64_t keys;
  // What the keys, their history and the leases count toward the quota.
  uint64_t used_bytes;
  // The part of `used_bytes` that a compaction would free.
  uint64_t history_bytes;
  // How many leases exist, including those of locks.
  uint64_t leases;
  // How many watchers are waiting for a change on this member.
  uint64_t watchers;
  // How many idempotency keys are kept.
  uint64_t idempotency_keys;
  // What they count toward `idempotency_bytes_max`.
  uint64_t idempotency_bytes;
  // The limits in force.
  const struct libraft_store_limits *limits;
} libraft_store_status;

// The result of the operation of the same name.
typedef struct libraft_store_operation_result {
  size_t struct_size;
  // One of LIBRAFT_STORE_OPERATION_... Fields that this kind does not use are zero.
  int32_t kind;
  int32_t reserved0;
  // The items.
  const struct libraft_store_page *page;
  // How many keys were deleted.
  uint64_t count;
  // The new value.
  int64_t value;
} libraft_store_operation_result;

// The result of a transaction.
typedef struct libraft_store_txn_result {
  size_t struct_size;
  // One for each operation of the branch that was executed.
  const struct libraft_store_operation_result *const *results;
  size_t results_count;
  // The revision of the store after the transaction.
  uint64_t revision;
  // Whether all comparisons held.
  int32_t succeeded;
  int32_t reserved0;
} libraft_store_txn_result;

// A condition of a transaction, on one key.
typedef struct libraft_store_compare {
  size_t struct_size;
  // One of LIBRAFT_STORE_TARGET_...: the field of the key.
  int32_t target;
  // One of LIBRAFT_STORE_RELATION_...: how it must relate to the operand.
  int32_t relation;
  const void *key;
  size_t key_len;
  // The operand of LIBRAFT_STORE_TARGET_VALUE.
  const void *value;
  size_t value_len;
  // The operand of the other targets.
  uint64_t number;
} libraft_store_compare;

// How a process reaches a store of this host. Set `directory`.
typedef struct libraft_store_attach_options {
  size_t struct_size;
  // The data directory of the store's node.
  const char *directory;
  // How long to wait for a process to run the store. 0 means two seconds.
  uint64_t timeout_ms;
} libraft_store_attach_options;

// A set of adjacent keys. Keys are compared as bytes.
typedef struct libraft_store_key_range {
  size_t struct_size;
  // One of LIBRAFT_STORE_RANGE_...
  int32_t kind;
  int32_t reserved0;
  // The key, the prefix, or the start.
  const void *key;
  size_t key_len;
  // Only for LIBRAFT_STORE_RANGE_BETWEEN.
  const void *end;
  size_t end_len;
} libraft_store_key_range;

// The options of a write.
typedef struct libraft_store_write_options {
  size_t struct_size;
  // With a key, the write is applied at most once: a repetition through any member returns the
  // first result, for ten minutes by default. The same key with another request is an error. May
  // be NULL.
  const void *idempotency_key;
  size_t idempotency_key_len;
} libraft_store_write_options;

// The options of a lease.
typedef struct libraft_store_lease_options {
  size_t struct_size;
  // 1 if the program calls libraft_lease_renew, and so loses the lease if it hangs. By default
  // the library renews it, on its own thread.
  int32_t manual_renewal;
  int32_t reserved0;
} libraft_store_lease_options;

// How to take a lock.
typedef struct libraft_store_lock_options {
  size_t struct_size;
  // How long the lock outlives a holder that has crashed or is cut off. 10 seconds by default;
  // at most `lock_ttl_ms_max`.
  uint64_t ttl_ms;
  // What `holder` shows to others, such as the address of an elected leader.
  const void *value;
  size_t value_len;
} libraft_store_lock_options;

// The options of a put.
typedef struct libraft_store_put_options {
  size_t struct_size;
  // With a key, the put is applied at most once: a repetition returns the first result. May be
  // NULL.
  const void *idempotency_key;
  size_t idempotency_key_len;
  // The key is deleted when this lease ends. Without it, the key loses any lease that it had. 0
  // means none.
  uint64_t lease;
  // The key is deleted after this long, from 0.1 seconds to a year, unless it is put again. It
  // gets a lease of its own, so this excludes `lease`. 0 means none.
  uint64_t ttl_ms;
} libraft_store_put_options;

// The options of a read.
typedef struct libraft_store_range_options {
  size_t struct_size;
  // Reads the keys as they were at this revision. 0 means the current one.
  uint64_t revision;
  // Returns at most this many items. 0 means no limit.
  uint64_t limit;
  // Omits the values.
  int32_t keys_only;
  // Reads what this member has applied, without asking the leader. The result may be stale, and
  // after a restart older than an earlier one. Ignored within a transaction.
  int32_t local;
  // Also counts the keys beyond the limit, which takes time in proportion to their number.
  int32_t count;
  // Returns the items in descending order, so that a limit keeps the last keys of the range.
  int32_t reverse;
} libraft_store_range_options;

// One step of a transaction.
typedef struct libraft_store_operation {
  size_t struct_size;
  // One of LIBRAFT_STORE_OPERATION_...
  int32_t kind;
  int32_t reserved0;
  const void *key;
  size_t key_len;
  // For a get or a delete, a range in place of `key`.
  const struct libraft_store_key_range *range;
  // For a get.
  const struct libraft_store_range_options *options;
  // For a put, the new value.
  const void *value;
  size_t value_len;
  // For a put, as in libraft_store_put_options.
  uint64_t lease;
  // For an increment, as in libraft_store_increment.
  int64_t amount;
  // For a put, as in libraft_store_put_options.
  uint64_t ttl_ms;
} libraft_store_operation;

// An atomic "if, then, else". Each list has at most `operations_max` items, by default 128.
typedef struct libraft_store_transaction {
  size_t struct_size;
  // The transaction succeeds if all of these hold.
  const struct libraft_store_compare *compares;
  size_t compares_count;
  // Executed in order if it succeeds. Later operations see the effects of earlier ones. No key
  // may be written twice.
  const struct libraft_store_operation *then;
  size_t then_count;
  // Executed instead if it does not succeed.
  const struct libraft_store_operation *otherwise;
  size_t otherwise_count;
  // With a key, the transaction is applied at most once: a repetition returns the first result.
  // May be NULL.
  const void *idempotency_key;
  size_t idempotency_key_len;
} libraft_store_transaction;

// The options of a watch.
typedef struct libraft_store_watch_options {
  size_t struct_size;
  // Watches the changes after this revision, such as that of a page. Without it, the watch sees
  // every change that begins after the call has completed. 0 means none.
  uint64_t after;
} libraft_store_watch_options;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_changes(libraft_call *call,
                                 const struct libraft_store_change_list **changes,
                                 libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_flag(libraft_call *call, int32_t *flag, libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_health(libraft_call *call, const libraft_health **health,
                                libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_integer(libraft_call *call, int64_t *integer, libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_item(libraft_call *call, const struct libraft_store_item **item,
                              libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_lease_info(libraft_call *call,
                                    const struct libraft_lease_info **lease_info,
                                    libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_numbers(libraft_call *call, const uint64_t **numbers,
                                 size_t *numbers_count, libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_page(libraft_call *call, const struct libraft_store_page **page,
                              libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_store_status(libraft_call *call,
                                      const struct libraft_store_status **store_status,
                                      libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_text(libraft_call *call, const char **text, libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_txn_result(libraft_call *call,
                                    const struct libraft_store_txn_result **txn_result,
                                    libraft_error **error);

// Waits for a call, and takes its lease or lock, which the caller then owns. That works once. One
// that is never taken is freed with the call.
LIBRAFT_NODISCARD
int32_t libraft_call_take_lease(libraft_call *call, struct libraft_lease **lease,
                                libraft_error **error);

// Waits for a call, and takes its watch, which the caller then owns. That works once.
LIBRAFT_NODISCARD
int32_t libraft_call_take_watch(libraft_call *call, struct libraft_watch **watch,
                                libraft_error **error);

// Frees the handle. A lock begins to unlock. Any other lease is no longer renewed, and expires.
void libraft_lease_free(struct libraft_lease *lease);

// Fills in a comparison that holds as long as the store counts this as the holder of the lock. Set
// its `struct_size` first. Its `key` is the holder's key in the store, and belongs to the lock.
LIBRAFT_NODISCARD
int32_t libraft_lease_guard(const struct libraft_lease *lock, struct libraft_store_compare *guard,
                            libraft_error **error);

// The id of a lease, for a put. If the handle is invalid, it is UINT64_MAX, so that the put fails.
uint64_t libraft_lease_id(const struct libraft_lease *lease);

// Completes when the lease is lost, for whatever reason: also if it is released or freed, or its
// store closed. By default the call has no timeout.
LIBRAFT_NODISCARD
int32_t libraft_lease_lost(struct libraft_lease *lease, const libraft_call_options *how,
                           libraft_call **call, libraft_error **error);

// Ends a lease and deletes its keys, which unlocks a lock. It counts as lost from the start of the
// call. The call waits no longer than it was still valid; if the call fails, it expires. Optional
// result: libraft_call_get_flag, whether it was still valid.
LIBRAFT_NODISCARD
int32_t libraft_lease_release(struct libraft_lease *lease, const libraft_call_options *how,
                              libraft_call **call, libraft_error **error);

// Renews a lease that is no lock. Fails with LIBRAFT_ERR_LEASE_LOST if it has ended, or the
// renewal came too late.
LIBRAFT_NODISCARD
int32_t libraft_lease_renew(struct libraft_lease *lease, const libraft_call_options *how,
                            libraft_call **call, libraft_error **error);

// The fencing token of a lock. Every later holder has a higher one. 0 for any other handle.
uint64_t libraft_lease_token(const struct libraft_lease *lock);

// The TTL of a lease. 0 if the handle is invalid.
uint64_t libraft_lease_ttl_ms(const struct libraft_lease *lease);

// How much longer the lease is certain to last, unless it is revoked, the key of its lock is
// deleted, or the group is restored or recovered. 0 once it is lost, or if the handle is invalid.
uint64_t libraft_lease_valid_for_ms(const struct libraft_lease *lease);

// Uses the store that another process of this host runs, and never runs its node. If that process
// ends, calls wait for its successor. Blocks until it is connected. Fails with
// LIBRAFT_ERR_UNREACHABLE, LIBRAFT_ERR_GROUP_NOT_FOUND or LIBRAFT_ERR_PERMISSION_DENIED.
LIBRAFT_NODISCARD
int32_t libraft_store_attach(const struct libraft_store_attach_options *options, uint64_t group_id,
                             struct libraft_store **store, libraft_error **error);

// The next changes of a range after the revision `after`, in whole revisions. If there are
// none, it waits for up to `wait_ms`. By default neither that nor the call has a limit.
//
// The result may have no events, also earlier, to report how far other keys have advanced:
// continue after its revision. Fails with LIBRAFT_ERR_COMPACTED, or with LIBRAFT_ERR_NO_LEADER
// if this member has lost contact with its group. In C, `wait_ms` has no default. Result:
// libraft_call_get_changes.
LIBRAFT_NODISCARD
int32_t libraft_store_changes(struct libraft_store *store,
                              const struct libraft_store_key_range *range, uint64_t after,
                              uint64_t wait_ms, const libraft_call_options *how,
                              libraft_call **call, libraft_error **error);

// Closes the store in this process: stops its group, or closes the node that `open` has
// opened. Waits fail with LIBRAFT_ERR_CLOSED. Leases and locks that are still held count as
// lost, and expire. By default the call has no timeout. Closing a closed store does nothing.
LIBRAFT_NODISCARD
int32_t libraft_store_close(struct libraft_store *store, const libraft_call_options *how,
                            libraft_call **call, libraft_error **error);

// Drops the history before `revision`. This also happens automatically. Fails with
// LIBRAFT_ERR_COMPACTED if it has happened already, or with LIBRAFT_ERR_FUTURE_REVISION.
LIBRAFT_NODISCARD
int32_t libraft_store_compact(struct libraft_store *store, uint64_t revision,
                              const libraft_call_options *how, libraft_call **call,
                              libraft_error **error);

// Puts `value` if the key has the value `expected`; with NULL, if it does not exist. Returns
// whether the key was put. Fails as libraft_store_txn does. Result: libraft_call_get_flag.
LIBRAFT_NODISCARD
int32_t libraft_store_compare_and_set(struct libraft_store *store, const void *key, size_t key_len,
                                      const struct libraft_bytes *expected, const void *value,
                                      size_t value_len,
                                      const struct libraft_store_write_options *options,
                                      const libraft_call_options *how, libraft_call **call,
                                      libraft_error **error);

// Uses a store of other hosts, as a client: without a directory, and without a vote. The client
// learns the other members, and goes to another one when its own dies, hangs or has no leader.
// Watches, leases and locks continue there.
//
// Blocks until a member has answered, and fails with LIBRAFT_ERR_UNREACHABLE or
// LIBRAFT_ERR_TIMEOUT at the timeout. Also fails with LIBRAFT_ERR_GROUP_NOT_FOUND,
// LIBRAFT_ERR_PERMISSION_DENIED, LIBRAFT_ERR_HANDSHAKE_REFUSED or LIBRAFT_ERR_BUSY.
LIBRAFT_NODISCARD
int32_t libraft_store_connect(const libraft_connect_options *options, uint64_t group_id,
                              struct libraft_store **store, libraft_error **error);

// Deletes a key. Returns whether it existed. Optional result: libraft_call_get_flag.
LIBRAFT_NODISCARD
int32_t libraft_store_delete(struct libraft_store *store, const void *key, size_t key_len,
                             const struct libraft_store_write_options *options,
                             const libraft_call_options *how, libraft_call **call,
                             libraft_error **error);

// Deletes a range. Returns how many keys it had. Optional result: libraft_call_get_number.
LIBRAFT_NODISCARD
int32_t libraft_store_delete_range(struct libraft_store *store,
                                   const struct libraft_store_key_range *range,
                                   const struct libraft_store_write_options *options,
                                   const libraft_call_options *how, libraft_call **call,
                                   libraft_error **error);

// Closes a store, if it is still open, and frees its handle. Blocks until no callback of its
// calls, or of a node that it has opened, runs or will run. In a callback it only begins to close
// the store. See CLOSING.
void libraft_store_free(struct libraft_store *store);

// Reads one key linearizably, if it exists. Result: libraft_call_get_item; NULL if there is
// none.
LIBRAFT_NODISCARD
int32_t libraft_store_get(struct libraft_store *store, const void *key, size_t key_len,
                          const libraft_call_options *how, libraft_call **call,
                          libraft_error **error);

// The status of the store, as this member has applied it. Result:
// libraft_call_get_store_status.
LIBRAFT_NODISCARD
int32_t libraft_store_get_status(struct libraft_store *store, const libraft_call_options *how,
                                 libraft_call **call, libraft_error **error);

// The store's group: its members, status, snapshots and backups. Do not propose to it. Fails
// with LIBRAFT_ERR_NOT_FOUND if another process runs the node.
LIBRAFT_NODISCARD
int32_t libraft_store_group(struct libraft_store *store, libraft_group **group,
                            libraft_error **error);

// The health of the store's node, from whichever process runs it. Result:
// libraft_call_get_health.
LIBRAFT_NODISCARD
int32_t libraft_store_health(struct libraft_store *store, const libraft_call_options *how,
                             libraft_call **call, libraft_error **error);

// The key that holds the lock `name`, read linearizably, unless the lock is free. Its value is
// the holder's `value`, and its `create_revision` the token. Result: libraft_call_get_item;
// NULL if there is none.
LIBRAFT_NODISCARD
int32_t libraft_store_holder(struct libraft_store *store, const void *name, size_t name_len,
                             const libraft_call_options *how, libraft_call **call,
                             libraft_error **error);

// Adds `amount`, by default 1, to a signed 64-bit integer in decimal text. Returns the new
// value. A key that does not exist counts as 0. The key keeps its lease. Fails as
// libraft_store_txn does. In C, `amount` has no default. Optional result:
// libraft_call_get_integer.
LIBRAFT_NODISCARD
int32_t libraft_store_increment(struct libraft_store *store, const void *key, size_t key_len,
                                int64_t amount, const struct libraft_store_write_options *options,
                                const libraft_call_options *how, libraft_call **call,
                                libraft_error **error);

// Takes a lease that ends when it has not been renewed for `ttl_ms`: from 100 to a year, and best
// at least five election timeouts. Result: libraft_call_take_lease.
LIBRAFT_NODISCARD
int32_t libraft_store_lease(struct libraft_store *store, uint64_t ttl_ms,
                            const struct libraft_store_lease_options *options,
                            const libraft_call_options *how, libraft_call **call,
                            libraft_error **error);

// The status of a lease, read linearizably, unless it has ended. Result:
// libraft_call_get_lease_info; NULL if there is none.
LIBRAFT_NODISCARD
int32_t libraft_store_lease_info(struct libraft_store *store, uint64_t lease,
                                 const libraft_call_options *how, libraft_call **call,
                                 libraft_error **error);

// The ids of all leases in ascending order, read linearizably. Result:
// libraft_call_get_numbers.
LIBRAFT_NODISCARD
int32_t libraft_store_leases(struct libraft_store *store, const libraft_call_options *how,
                             libraft_call **call, libraft_error **error);

// Completes when this call holds the lock `name`, also through elections and outages. Waiters
// acquire it in the order of their arrival. A lock is not reentrant. By default the call has no
// timeout. If it fails or is cancelled, it holds nothing. Result: libraft_call_take_lease.
LIBRAFT_NODISCARD
int32_t libraft_store_lock(struct libraft_store *store, const void *name, size_t name_len,
                           const struct libraft_store_lock_options *options,
                           const libraft_call_options *how, libraft_call **call,
                           libraft_error **error);

// The metrics of the store's node in the Prometheus text format, from whichever process runs
// it. Result: libraft_call_get_text.
LIBRAFT_NODISCARD
int32_t libraft_store_metrics(struct libraft_store *store, const libraft_call_options *how,
                              libraft_call **call, libraft_error **error);

// Opens a node that runs a store and nothing else. Blocks until the node is open, not until the
// group has a leader. Unless `listen_address` or `advertised_address` is set, the node listens on
// its address in `initial_members`. A single member may have port 0 there.
//
// Several processes of one host may open the same directory, with the same options. The first runs
// the node, and the others reach it through its socket. When it ends, another takes over.
LIBRAFT_NODISCARD
int32_t libraft_store_open(const libraft_node_options *node_options,
                           const libraft_group_options *group_options, struct libraft_store **store,
                           libraft_error **error);

// Creates or replaces a key. Returns the revision of the change. Fails as libraft_store_txn
// does. Optional result: libraft_call_get_number.
LIBRAFT_NODISCARD
int32_t libraft_store_put(struct libraft_store *store, const void *key, size_t key_len,
                          const void *value, size_t value_len,
                          const struct libraft_store_put_options *options,
                          const libraft_call_options *how, libraft_call **call,
                          libraft_error **error);

// Reads a range linearizably. All items belong to one revision. Fails with
// LIBRAFT_ERR_COMPACTED or LIBRAFT_ERR_FUTURE_REVISION. Result: libraft_call_get_page.
LIBRAFT_NODISCARD
int32_t libraft_store_range(struct libraft_store *store,
                            const struct libraft_store_key_range *range,
                            const struct libraft_store_range_options *options,
                            const libraft_call_options *how, libraft_call **call,
                            libraft_error **error);

// Renews a lease for a holder elsewhere, such as a client of this program. Returns its TTL.
// Fails with LIBRAFT_ERR_LEASE_LOST if it has ended. Optional result: libraft_call_get_number,
// in milliseconds.
LIBRAFT_NODISCARD
int32_t libraft_store_renew_lease(struct libraft_store *store, uint64_t lease,
                                  const libraft_call_options *how, libraft_call **call,
                                  libraft_error **error);

// The current revision, read linearizably. An empty store has revision 1. Result:
// libraft_call_get_number.
LIBRAFT_NODISCARD
int32_t libraft_store_revision(struct libraft_store *store, const libraft_call_options *how,
                               libraft_call **call, libraft_error **error);

// Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may count
// it as valid until its next renewal. Fails with LIBRAFT_ERR_LEASE_LOST if it has ended.
// Optional result: libraft_call_get_number.
LIBRAFT_NODISCARD
int32_t libraft_store_revoke_lease(struct libraft_store *store, uint64_t lease,
                                   const libraft_call_options *how, libraft_call **call,
                                   libraft_error **error);

// Changes limits on all members, atomically. `limits` names fields of libraft_store_limits, as in
// "quota_bytes=4000000000 history_ms=0". Keys, leases and locks that exceed them stay.
LIBRAFT_NODISCARD
int32_t libraft_store_set_limits(struct libraft_store *store, const char *limits,
                                 const libraft_call_options *how, libraft_call **call,
                                 libraft_error **error);

// Starts a store as a group of the program's own node, beside any other groups. Returns at once.
// Other processes can attach to it.
LIBRAFT_NODISCARD
int32_t libraft_store_start(libraft_node *node, const libraft_group_options *options,
                            struct libraft_store **store, libraft_error **error);

// Acquires the lock `name` if it is free. Fails with LIBRAFT_ERR_BUSY while no lock is granted
// after a restore or a recovery. Result: libraft_call_take_lease; NULL if it has another holder.
LIBRAFT_NODISCARD
int32_t libraft_store_try_lock(struct libraft_store *store, const void *name, size_t name_len,
                               const struct libraft_store_lock_options *options,
                               const libraft_call_options *how, libraft_call **call,
                               libraft_error **error);

// Atomically executes `then` if all comparisons hold, and `otherwise` if not. All changes get
// the same revision.
//
// Fails with LIBRAFT_ERR_TOO_LARGE if a key exceeds 8 KiB, a value 2 MiB or the transaction 4
// MiB; LIBRAFT_ERR_LEASE_LOST if a put names a lease that has ended;
// LIBRAFT_ERR_IDEMPOTENCY_CONFLICT; or LIBRAFT_ERR_QUOTA_EXCEEDED. Nothing has changed then.
// Result: libraft_call_get_txn_result.
LIBRAFT_NODISCARD
int32_t libraft_store_txn(struct libraft_store *store, const struct libraft_store_transaction *txn,
                          const libraft_call_options *how, libraft_call **call,
                          libraft_error **error);

// Completes when this member has caught up with the leader. The default timeout is 30 seconds.
LIBRAFT_NODISCARD
int32_t libraft_store_wait_ready(struct libraft_store *store, const libraft_call_options *how,
                                 libraft_call **call, libraft_error **error);

// Watches the changes of a range. With 0 as `after` it begins now, and with 1 at the first change.
// The timeout is that of its start. Result: libraft_call_take_watch.
LIBRAFT_NODISCARD
int32_t libraft_store_watch(struct libraft_store *store,
                            const struct libraft_store_key_range *range,
                            const struct libraft_store_watch_options *options,
                            const libraft_call_options *how, libraft_call **call,
                            libraft_error **error);

// Ends the iteration, also where it is waiting.
LIBRAFT_NODISCARD
int32_t libraft_watch_close(struct libraft_watch *watch, libraft_error **error);

// Closes a watch, and frees its handle.
void libraft_watch_free(struct libraft_watch *watch);

// Completes when libraft_watch_take is worth calling again.
LIBRAFT_NODISCARD
int32_t libraft_watch_ready(struct libraft_watch *watch, const libraft_call_options *how,
                            libraft_call **call, libraft_error **error);

// The revision through which all events have been returned. A watch after it, on any member,
// continues without a gap. It repeats the events of a revision that was returned in part.
LIBRAFT_NODISCARD
int32_t libraft_watch_revision(struct libraft_watch *watch, uint64_t *number,
                               libraft_error **error);

// Takes the next event; NULL if none has arrived. Free `*event` with libraft_free.
//
// After a retriable error, such as LIBRAFT_ERR_NO_LEADER, the watch continues without a gap. After
// any other it has ended, and fails with LIBRAFT_ERR_CLOSED from then on. LIBRAFT_ERR_COMPACTED
// means that it fell too far behind: read the range, and watch after the revision of that read.
LIBRAFT_NODISCARD
int32_t libraft_watch_take(struct libraft_watch *watch, const struct libraft_store_event **event,
                           libraft_error **error);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  // LIBRAFT_STORE_H
