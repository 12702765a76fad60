// This file is generated from ffi/src and ffi/manual.
// SPDX-License-Identifier: Apache-2.0
//
// libraft makes a program a member of a Raft cluster. A program
//
//   1. opens a NODE: an identity, an address and a data directory;
//   2. starts GROUPS on it, each with a STATE MACHINE: a table of callbacks;
//   3. PROPOSES entries to a group.
//
// Every member of a group applies the same entries in the same order. An acknowledged entry
// survives the loss of any minority of the voters. A program that needs only keys, watches and
// locks writes no state machine: see libraft_store.h.
//
//   libraft_node_open                 recovers the log and listens for connections
//   libraft_group_start               forms a group, or resumes it from the data directory
//   libraft_group_wait_ready          waits for a leader
//   libraft_group_propose             writes
//   libraft_group_read_index          makes a read of the program's state linearizable
//   libraft_group_change_membership   adds and removes members
//   libraft_group_backup              backs up the state
//   libraft_node_health               says whether the node can serve, and lists its problems
//   libraft_node_close                stops the groups, and releases the data directory
//   libraft_client_connect            reaches the groups from a process that is no member
//
// The rules below hold for all functions. After them come the constants, the types, and the
// functions in alphabetical order. A program that was compiled with this header runs with every
// later libraft.so.1. It must expect codes and kinds of events that the header does not know.
//
//
// A COMPLETE PROGRAM: a group of one member, whose state is the length of all entries together
//
//   #include <inttypes.h>
//   #include <libraft.h>
//   #include <stdio.h>
//
//   static uint64_t sum;
//
//   static int32_t apply(void *user_data, libraft_request *request,
//                        const libraft_entry *const *entries, size_t count,
//                        libraft_results *results) {
//     (void)user_data, (void)request;
//     for (size_t i = 0; i < count; i++) {
//       sum += entries[i]->data_len;
//       int32_t code = libraft_results_set(results, i, &sum, sizeof sum, NULL);
//       if (code != LIBRAFT_OK)
//         return code;
//     }
//     return LIBRAFT_OK;
//   }
//
//   static int32_t save(void *user_data, libraft_request *request, void *snapshot,
//                       libraft_snapshot_writer *writer) {
//     (void)user_data, (void)request, (void)snapshot;
//     return libraft_snapshot_writer_write(writer, &sum, sizeof sum, NULL);
//   }
//
//   static int32_t restore(void *user_data, libraft_request *request,
//                          libraft_snapshot_reader *reader) {
//     (void)user_data, (void)request;
//     size_t length = 0;
//     int32_t code = libraft_snapshot_reader_read(reader, &sum, sizeof sum, &length, NULL);
//     return code == LIBRAFT_OK && length != sizeof sum ? LIBRAFT_ERR_RESTORE_FAILED : code;
//   }
//
//   int main(void) {
//     libraft_node_options options = {.struct_size = sizeof options, .cluster = "hello",
//                                     .node_id = 1, .directory = "hello-data"};
//     libraft_initial_member self = {.struct_size = sizeof self, .node_id = 1,
//                                    .address = "127.0.0.1:0"};
//     libraft_group_options alone = {.struct_size = sizeof alone, .group_id = 1,
//                                    .initial_members = &self, .initial_members_count = 1};
//     libraft_state_machine machine = {.struct_size = sizeof machine, .apply = apply,
//                                      .save_snapshot = save, .restore_snapshot = restore};
//     libraft_node *node = NULL;
//     libraft_group *group = NULL;
//     libraft_call *call = NULL;
//     libraft_error *error = NULL;
//     const libraft_completion *done = NULL;
//
//     int failed = libraft_node_open(&options, &node, &error) ||
//                  libraft_group_start(node, &alone, &machine, &group, &error) ||
//                  libraft_group_wait_ready(group, NULL, NULL, &error) ||
//                  libraft_group_propose(group, "hello", 5, NULL, &call, &error) ||
//                  libraft_call_get_completion(call, 0, &done, &error) ||
//                  libraft_node_close(node, NULL, NULL, &error);
//     if (failed)
//       fprintf(stderr, "%s\n", libraft_error_message(error));
//     else
//       printf("applied at %" PRIu64 ", the sum is %" PRIu64 "\n", done->index, sum);
//     libraft_error_free(error);
//     libraft_call_free(call);
//     libraft_group_free(group);
//     libraft_node_free(node);
//     return failed;
//   }
//
//
// LINKING
//
//   cc program.c $(pkg-config --cflags --libs libraft)
//
// With CMake, use find_package(libraft) and the target libraft::libraft. The shared library is
// libraft.so.1, libraft.1.dylib or raft.dll. It needs 64-bit pointers, and is never unloaded. This
// header has no inline functions, so a host without a C compiler can use all of it.
//
//
// ERRORS
//
// A function whose last argument is `error` returns LIBRAFT_OK (0) or one of LIBRAFT_ERR_... If it
// fails and `error` is not NULL, it stores an object there: read libraft_error_message, and free it
// with libraft_error_free. An earlier one in that place is overwritten, not freed. Success leaves
// `*error` alone. The other outputs are valid only after success. Compilers warn if such a code is
// ignored, unless the program defines LIBRAFT_NODISCARD as nothing before it includes this header.
//
// The OUTCOME of an error says whether the call had an effect. After LIBRAFT_OUTCOME_REJECTED it
// had none, and never will. After LIBRAFT_OUTCOME_UNKNOWN it may take effect, now or later: check
// the state before you repeat it. After LIBRAFT_OUTCOME_APPLIED its entry has reached `apply`, as a
// refused one has. libraft_error_retriable says whether to simply call again.
//
// Comments name only the errors that are special to a function. These are common:
//
//   any function   LIBRAFT_ERR_INVALID_..., LIBRAFT_ERR_FORKED, LIBRAFT_ERR_CLOSED
//   any call       LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_CANCELLED, LIBRAFT_ERR_BUSY
//   of a group     LIBRAFT_ERR_FORMING, LIBRAFT_ERR_NO_LEADER, LIBRAFT_ERR_STOPPED, or the failure
//                  that has put the group out of service
//   of a client    LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_PERMISSION_DENIED
//
//
// CALLS
//
// A function that ends with `how, call, error` makes a CALL: something that takes time. `how` and
// `call` may be NULL. They decide where the result goes:
//
//   nowhere             The function blocks until the call completes, and returns its code.
//   `call`              The function stores a handle there, and returns at once. Wait for it with
//                       libraft_call_wait or a getter, or end it with libraft_call_cancel. Free it.
//   `how->callback`     The function returns at once. The callback gets a libraft_completion.
//   `how->queue`        The same through a libraft_queue, on your own thread: see EVENT LOOPS.
//
// A call with a callback or a queue may have a handle too. If a function that returns at once
// fails, there is no call, no handle and no completion. Otherwise the call completes exactly once,
// at the latest after `how->timeout_ms`. Unless a comment says otherwise, the default timeout is
// the group's `proposal_timeout_ms`.
//
// What a call "returns" is its result, and its comment names the GETTER for that, as in "Result:
// libraft_call_get_number". A getter blocks until the call has completed, and fails with the error
// of the call. The wrong getter fails with LIBRAFT_ERR_INVALID_ARGUMENT. The result belongs to the
// call.
//
// A call whose comment says "Result" is answered by that, and not by its code: a read, or a
// compare-and-set. Without a handle, a callback or a queue, it fails with
// LIBRAFT_ERR_INVALID_ARGUMENT and does nothing. An "Optional result" only adds details to a
// success, such as the revision of a put, and a call that blocks discards it.
//
//   libraft_call_options how = {.struct_size = sizeof how, .timeout_ms = 500};
//   libraft_call *call = NULL;
//   uint64_t index;
//   int failed = libraft_group_take_snapshot(group, &how, &call, &error) ||
//                libraft_call_get_number(call, &index, &error);
//   libraft_call_free(call);
//
//
// EVENT LOOPS
//
// A libraft_queue has a descriptor for poll, epoll and the like. When that is readable, call
// libraft_queue_poll. It runs the callbacks of all that was given the queue, and returns what has
// no callback. So a program with one thread needs no locks.
//
//   `queue` of libraft_call_options    the completion of a call
//   libraft_call_notify                the same, for a call that was already made
//   `queue` of libraft_state_machine   its requests
//   libraft_group_set_event_queue      the events of a group
//
// The library's threads still run `destroy`, `release_snapshot`, the save of a prepared snapshot
// and `concurrent_queries`. The thread that polls for a state machine must not block in a call of
// its group: it would wait for itself. To close the node, make that call with the queue too.
//
//
// CLIENTS
//
// A CLIENT proposes to any group and queries it, from any process. It has no directory and no vote.
// Get one from libraft_client_connect or libraft_client_attach, or from libraft_node_client for
// groups on other nodes. A query goes to the `query` callback of one member's state machine.
//
// If that member dies, hangs, loses its leader or gives up its replica, the client finds another.
// It repeats a query, and any call that was rejected, until the timeout: by default 10 seconds. The
// call then has the error of its last attempt, such as LIBRAFT_ERR_UNREACHABLE. Calls that are in
// flight together take effect in any order. A child of fork needs a client of its own.
//
//
// STRUCTS AND VALUES
//
// Every struct begins with `struct_size`, its size in bytes, so that later versions can append
// fields. To pass one, fill it with zeros, set `struct_size` to its sizeof, and set the fields that
// you need. Zero or NULL means the default, and reserved fields stay zero. If no field is required,
// the pointer to the struct may be NULL. In an array that you pass, every element has its
// `struct_size`. Arrays that the library returns are arrays of pointers.
//
// Strings end with a NUL and are UTF-8; paths may contain any bytes. `x_len` is the length of the
// bytes `x`, and `x_count` that of the array `x`; if it is 0, `x` may be NULL, and is empty. Flags
// are 0 or 1. Times are in milliseconds.
//
// Lengths are checked before anything is copied. Apart from the limits of each call, arguments with
// more than 64 MiB together fail with LIBRAFT_ERR_TOO_LARGE. Batches of proposals, results and
// snapshots may be larger.
//
//
// TUNING
//
// Options that few programs need are set by name, in a string of decimal numbers such as
// "snapshot_entries=5000 retained_entries=0". A duration or a size may have a unit, as in 30s, 7d
// or 2GiB. libraft_node_tuning and libraft_group_tuning list the names. They are applied after the
// fields, and an unknown name is an error. A later version accepts all of these names, but may
// ignore one that tunes a mechanism that it no longer has.
//
//
// OWNERSHIP
//
// The library copies the strings, bytes and structs that it is given, and keeps no pointer but
// `user_data` and prepared snapshots, which it never dereferences. A storage in options may be
// freed once the function returns.
//
// Types without fields are HANDLES. Their values are numbers that the library checks, and not
// addresses: one that is NULL, freed, invented or of another kind gives an error. There can be
// about a million of each kind. The caller owns a handle that a function stores in an output, and
// frees it with the ..._free of its kind, also after a close. These functions ignore NULL.
//
// What a callback gets is valid until it answers. What a result points to, including its errors,
// lives as long as that result. Where `user_data` comes with `destroy`, the library calls that
// exactly once, after the last use. It also does so if the function that takes them fails, unless
// the `struct_size` of their struct is invalid.
//
//
// CLOSING
//
// When libraft_node_close has succeeded, or libraft_node_free has returned, no callback of the node
// runs or will run on the library's threads: none of its state machines, calls, events, storages
// and extensions. A state machine has been destroyed, unless one of its requests is unanswered or
// in a queue. The same holds for a store and a client.
//
//                        libraft_node_close                      libraft_node_free
//   a callback hangs     Waits until its timeout. For a storage  Waits without limit. To avoid
//                        or a connector, it fails within ten     that, close first, and keep the
//                        seconds with LIBRAFT_ERR_TIMEOUT.       handle if that fails.
//   inside a callback    Needs a handle, a callback or a queue,  Only begins to close. Free the
//                        like any call.                          `user_data` in `destroy`.
//
// A close that has failed goes on, and may be called again. If the disk hangs, it fails after five
// seconds with LIBRAFT_ERR_STORAGE_FAILED, and libraft_node_free waits for the disk.
//
// The program's own later calls may still run `destroy` or `release_snapshot`, on their thread. The
// answer to a pending request does so for its state machine, and so does the poll or the free of a
// queue that holds one. A poll also delivers the remaining completions and events. And since nodes
// may share a storage or an extension, that is destroyed with the last handle that refers to it:
// its own, or one of such a node or of its groups, stores and clients.
//
//
// THREADS
//
// Any thread may call any function at any time, even while another closes or frees the same object.
// A function blocks only as CALLS or its comment says. In a callback it fails with
// LIBRAFT_ERR_WOULD_DEADLOCK instead, and does nothing, even if it is a close. There, give a call a
// handle, a callback or a queue.
//
// Without a queue, callbacks run on the library's threads, so guard what other threads read.
// Any two may run at the same time, quick ones too, unless their comment says otherwise: so guard
// what groups share. Completion callbacks, the log callback, `destroy`, `release_snapshot` and the
// callbacks of a storage may also run inside a function that the program calls. No exception or
// longjmp may leave a callback. On the library's threads, a callback has at least 8 MiB of stack:
// see the node's `callback_stack_bytes`.
//
// Threads that run callbacks take the signal mask of the thread that opened the node, except that
// they always block SIGPIPE and SIGXFSZ, and never a fault signal such as SIGSEGV. The library
// installs no handler, and its own I/O raises no SIGPIPE in the program, nor on Linux SIGXFSZ.
// Under ThreadSanitizer, use the suppressions in share/libraft/libraft.tsan.supp.
//
// If a process has opened a node, a child that it forks can neither use its handles nor open
// another node (LIBRAFT_ERR_FORKED). Fork first, or call exec in the child. The child holds none of
// the node's locks and sockets, so it may outlive its parent.

#ifndef LIBRAFT_H
#define LIBRAFT_H

#include <stddef.h>
#include <stdint.h>

// Marks the functions whose code must not be ignored: see ERRORS.
#ifndef LIBRAFT_NODISCARD
#if defined(__cplusplus) && __cplusplus >= 201703L
#define LIBRAFT_NODISCARD [[nodiscard]]
#elif defined(__GNUC__) || defined(__clang__)
#define LIBRAFT_NODISCARD __attribute__((__warn_unused_result__))
#elif defined(_MSC_VER)
#define LIBRAFT_NODISCARD _Check_return_
#else
#define LIBRAFT_NODISCARD
#endif
#endif

// A time without limit.
#define LIBRAFT_WAIT_FOREVER UINT64_MAX

// Success.
#define LIBRAFT_OK 0

// A callback of a state machine returns this if it will answer the request later, with
// libraft_request_complete. The value is no boolean, errno or length.
#define LIBRAFT_PENDING (-1346719300)

// The version of this header: 1000000 * major + 1000 * minor + patch.
#define LIBRAFT_VERSION_NUMBER 1000000

// An argument is missing, out of range, or contradicts another.
#define LIBRAFT_ERR_INVALID_ARGUMENT 101
// A handle was freed, was never valid, or is of another kind. Only C has handles.
#define LIBRAFT_ERR_INVALID_HANDLE 102
// The size in a struct is invalid, or the struct uses fields that this version of the library
// does not know. Only C has such structs.
#define LIBRAFT_ERR_INVALID_SIZE 103
// A string is not valid UTF-8.
#define LIBRAFT_ERR_INVALID_UTF8 104
// A proposal is empty. It needs at least one byte.
#define LIBRAFT_ERR_EMPTY_PROPOSAL 105
// A proposal, a batch, or the result that the state machine returned, is larger than allowed.
#define LIBRAFT_ERR_TOO_LARGE 106
// A blocking call was made in a callback, or on another thread of the library, where it would
// deadlock.
#define LIBRAFT_ERR_WOULD_DEADLOCK 107
// This process was forked from one that had opened a node. It cannot use that node, nor open
// another one. Fork before you open a node, or call exec in the child.
#define LIBRAFT_ERR_FORKED 108
// The address to listen on is not loopback, and connections are neither encrypted nor
// authenticated. Set `cluster_key` or `certificate`, or allow this with `insecure_transport`.
#define LIBRAFT_ERR_INSECURE_ADDRESS 109
// This kind of state machine, or this build of the library, does not support the operation.
#define LIBRAFT_ERR_UNSUPPORTED 110
// Only the leader can do this, and this replica is not the leader. The error names the leader
// if it is known.
#define LIBRAFT_ERR_NOT_LEADER 201
// The group has no leader at present. A majority of its voters must run and reach each other
// to elect one.
#define LIBRAFT_ERR_NO_LEADER 202
// Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then
// try again.
#define LIBRAFT_ERR_BUSY 203
// The call took longer than its timeout. A proposal may still be applied later: the outcome
// says whether that is possible.
#define LIBRAFT_ERR_TIMEOUT 204
// A new leader took over before the membership change was committed, so the change was not
// made. Retry it on the new leader.
#define LIBRAFT_ERR_OVERWRITTEN 205
// This replica cannot determine the outcome of the proposal, because it received a snapshot
// instead of the entries. The proposal may have been applied.
#define LIBRAFT_ERR_OUTCOME_LOST 206
// The group is still forming: some of its initial members have not connected to each other
// yet.
#define LIBRAFT_ERR_FORMING 207
// The group is not in the `expected_term` of the proposal, so the entry is not appended.
// Decide again from the current state.
#define LIBRAFT_ERR_TERM_MISMATCH 208
// There is no such group on this node. A client gets this code if no node has the group.
#define LIBRAFT_ERR_GROUP_NOT_FOUND 301
// The group already runs on this node.
#define LIBRAFT_ERR_GROUP_EXISTS 302
// The membership change is impossible. For example, it would leave no voter, or add a member
// twice.
#define LIBRAFT_ERR_MEMBERSHIP_INVALID 303
// Another membership change is still in progress.
#define LIBRAFT_ERR_MEMBERSHIP_BUSY 304
// The node is not a member of the group.
#define LIBRAFT_ERR_UNKNOWN_MEMBER 305
// `initial_members` contradicts the data directory, or names only another node. Or it names
// only this node, while the group has other members or is asked to add one.
#define LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT 306
// This replica was removed from the group. If its node is added again, the replica resumes
// automatically.
#define LIBRAFT_ERR_REMOVED 307
// The catalog's archive has backups of the group's id, and the group would not begin with the
// newest. An operator must restore it, or start it empty.
#define LIBRAFT_ERR_BACKUPS_EXIST 308
// A file could not be read or written.
#define LIBRAFT_ERR_IO 401
// The disk is full. Service resumes automatically when space is available.
#define LIBRAFT_ERR_NO_SPACE 402
// A file is damaged. The message names the file and the position.
#define LIBRAFT_ERR_CORRUPTED 403
// Another process, or another node of this process, has the data directory open.
#define LIBRAFT_ERR_DIRECTORY_IN_USE 404
// The data directory belongs to another cluster or to another node, or the checkpoint store
// does not match it.
#define LIBRAFT_ERR_WRONG_IDENTITY 405
// The data directory was written by a newer version of libraft.
#define LIBRAFT_ERR_NEWER_FORMAT 406
// This user may not read or write the data directory.
#define LIBRAFT_ERR_PERMISSION_DENIED 407
// Data could not be written durably. The node no longer votes or acknowledges entries: close
// it, and check the disk.
#define LIBRAFT_ERR_STORAGE_FAILED 408
// The storage has no object with this name, or the archive has no such backup.
#define LIBRAFT_ERR_NOT_FOUND 409
// The process or its host is short of file descriptors, memory or threads. Service resumes
// automatically when they are available.
#define LIBRAFT_ERR_RESOURCE_EXHAUSTED 410
// `apply` failed, and the group stopped on this node. Every member applies the same entry, so
// `apply` fails on all of them, and again after a restart. Let `apply` refuse a bad command
// instead.
#define LIBRAFT_ERR_APPLY_FAILED 501
// `open` of the state machine failed, so the group did not start on this node.
#define LIBRAFT_ERR_OPEN_FAILED 502
// The state machine has applied entries that this node's log does not hold.
#define LIBRAFT_ERR_MACHINE_AHEAD 503
// `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group
// continues.
#define LIBRAFT_ERR_SAVE_FAILED 504
// `restore_snapshot` failed, or took too long. The group stopped on this node.
#define LIBRAFT_ERR_RESTORE_FAILED 505
// `sync` of the state machine failed, and the group stopped on this node.
#define LIBRAFT_ERR_SYNC_FAILED 506
// `query` failed, or the state machine has none. The group continues.
#define LIBRAFT_ERR_QUERY_FAILED 507
// `apply` has refused the entry, on every member, or `evaluate` the request. The message is
// the program's. The group continues.
#define LIBRAFT_ERR_ENTRY_REFUSED 508
// An entry with this idempotency key has reached `apply`, but this member no longer has its
// result. The entry was not applied again. Read the state to learn what it did.
#define LIBRAFT_ERR_ALREADY_APPLIED 509
// `evaluate` failed for the request or did not return in time, or two leaders have died with
// it. The same request would probably do so again. The group continues.
#define LIBRAFT_ERR_EVALUATE_FAILED 510
// The address to listen on is in use.
#define LIBRAFT_ERR_ADDRESS_IN_USE 601
// An address has the wrong form, or its host name cannot be resolved.
#define LIBRAFT_ERR_ADDRESS_INVALID 602
// Another node could not be reached, or the connection to it was lost. The outcome says
// whether the call may have taken effect.
#define LIBRAFT_ERR_UNREACHABLE 603
// A connection was refused during the handshake, because the nodes do not belong together. The
// message says why.
#define LIBRAFT_ERR_HANDSHAKE_REFUSED 604
// The node is closed, or was closed while the call was pending.
#define LIBRAFT_ERR_CLOSED 701
// The group is stopped, or was stopped while the call was pending.
#define LIBRAFT_ERR_STOPPED 702
// The program cancelled the call. The outcome says whether it may still take effect.
#define LIBRAFT_ERR_CANCELLED 703
// The revision was compacted. Read the current state, and continue from its revision.
#define LIBRAFT_ERR_COMPACTED 801
// The store has not reached the revision yet.
#define LIBRAFT_ERR_FUTURE_REVISION 802
// The write would exceed the quota of the store, or a table of idempotency keys is full.
// Delete keys, wait for compaction or expiry, or raise the limit.
#define LIBRAFT_ERR_QUOTA_EXCEEDED 803
// The lease has expired or was revoked, or its holder could not renew it in time.
#define LIBRAFT_ERR_LEASE_LOST 804
// The idempotency key was already used for a different proposal or transaction.
#define LIBRAFT_ERR_IDEMPOTENCY_CONFLICT 805
// The library panicked, which is a defect. The call failed, or the group is out of service.
// Please report it.
#define LIBRAFT_ERR_PANICKED 901
// The library detected a state that should be impossible, which is a defect. Please report it.
#define LIBRAFT_ERR_INTERNAL 902

// The proposal was committed and has reached `apply`, which may have refused it.
#define LIBRAFT_OUTCOME_APPLIED 0
// The call had no effect, and never will have one. It is safe to retry.
#define LIBRAFT_OUTCOME_REJECTED 1
// The call may have taken effect, or may still do so. Check the state machine before you
// retry.
#define LIBRAFT_OUTCOME_UNKNOWN 2

// The group is forming or starting, or this node waits to be added.
#define LIBRAFT_ROLE_FORMING 0
// Follows a leader.
#define LIBRAFT_ROLE_FOLLOWER 1
// Asks the other voters whether they would vote for it.
#define LIBRAFT_ROLE_PRE_CANDIDATE 2
// Asks the other voters for their votes.
#define LIBRAFT_ROLE_CANDIDATE 3
// Leads the group.
#define LIBRAFT_ROLE_LEADER 4
// Receives all entries but does not vote.
#define LIBRAFT_ROLE_LEARNER 5
// Stopped: by the program, by a failure, or because it was removed from the group.
#define LIBRAFT_ROLE_STOPPED 6

// Votes.
#define LIBRAFT_MEMBER_VOTER 0
// Receives all entries but does not vote.
#define LIBRAFT_MEMBER_LEARNER 1
// Still votes. The membership change in progress demotes or removes it.
#define LIBRAFT_MEMBER_OUTGOING 2

// A newer version of libraft has reported a kind that this one does not know.
#define LIBRAFT_PROBLEM_UNKNOWN 100
// The node is out of service.
#define LIBRAFT_PROBLEM_NODE_FAILED 101
// The node was closed.
#define LIBRAFT_PROBLEM_NODE_CLOSED 102
// The event loop of the node does not run.
#define LIBRAFT_PROBLEM_EVENT_LOOP_STUCK 103
// Another node has seen more of this data directory than it holds.
#define LIBRAFT_PROBLEM_ROLLED_BACK 104
// No group runs on this node.
#define LIBRAFT_PROBLEM_NO_GROUPS 105
// Work has failed, and is being retried.
#define LIBRAFT_PROBLEM_WORK_FAILS 106
// Blocking work makes no progress.
#define LIBRAFT_PROBLEM_JOB_HANGS 107
// The certificate of this node has expired.
#define LIBRAFT_PROBLEM_CERTIFICATE_EXPIRED 108
// This node listens on a loopback address, which other hosts cannot reach.
#define LIBRAFT_PROBLEM_LISTENS_ON_LOOPBACK 109
// The log has no space left, and refuses new entries.
#define LIBRAFT_PROBLEM_LOG_FULL 201
// The disk of this node does not answer.
#define LIBRAFT_PROBLEM_DISK_HANGS 202
// The journal is full, and entries wait for the checkpoint store.
#define LIBRAFT_PROBLEM_LOG_BEHIND 203
// Older entries of the log cannot be read in time.
#define LIBRAFT_PROBLEM_LOG_UNREADABLE 204
// The stored snapshots are not accessible.
#define LIBRAFT_PROBLEM_SNAPSHOTS_UNAVAILABLE 205
// The stored snapshot is damaged or gone, so the state may exist only in memory.
#define LIBRAFT_PROBLEM_SNAPSHOT_LOST 206
// This node cannot save or send snapshots.
#define LIBRAFT_PROBLEM_SNAPSHOTS_FAIL 207
// A snapshot from another member was not stored.
#define LIBRAFT_PROBLEM_SNAPSHOT_NOT_STORED 208
// Scheduled backups fail.
#define LIBRAFT_PROBLEM_BACKUPS_FAIL 209
// A member has no room for the snapshot that it needs from this node.
#define LIBRAFT_PROBLEM_SNAPSHOT_REFUSED 210
// The state has changed, but this member's `backup_to` has no recent backup of it.
#define LIBRAFT_PROBLEM_BACKUP_OVERDUE 211
// A backup has entries that a recovery of the group has lost.
#define LIBRAFT_PROBLEM_BACKUP_AHEAD 212
// This witness keeps a growing log for a member that does not store it.
#define LIBRAFT_PROBLEM_WITNESS_LOG_GROWS 213
// The replica is out of service.
#define LIBRAFT_PROBLEM_GROUP_FAILED 301
// This replica was removed from the group.
#define LIBRAFT_PROBLEM_REMOVED 302
// This node is listed as a member, but the group does not run here.
#define LIBRAFT_PROBLEM_GROUP_NOT_RUNNING 303
// The group is still starting on this node.
#define LIBRAFT_PROBLEM_STARTING 304
// The group is stopping on this node.
#define LIBRAFT_PROBLEM_STOPPING 305
// The group is still forming.
#define LIBRAFT_PROBLEM_FORMING 306
// An initial member refuses to form the group.
#define LIBRAFT_PROBLEM_FORMATION_REFUSED 307
// The group already exists, without this data directory.
#define LIBRAFT_PROBLEM_NOT_JOINED 308
// This node reads the archive, to find or copy the state with which the group begins.
#define LIBRAFT_PROBLEM_FETCHING 309
// The group cannot begin, because its archive or its backup cannot be used.
#define LIBRAFT_PROBLEM_BACKUP_UNAVAILABLE 310
// This node waits to be added to the group by its leader.
#define LIBRAFT_PROBLEM_NOT_ADDED 311
// This node has not taken the place of its other member yet.
#define LIBRAFT_PROBLEM_RETURNING 312
// The group has two histories.
#define LIBRAFT_PROBLEM_SECOND_GROUP 313
// Another formation of the group has replaced this replica, which keeps its data.
#define LIBRAFT_PROBLEM_SUPERSEDED 314
// The group has backups, so it does not begin empty by itself.
#define LIBRAFT_PROBLEM_AWAITS_RESTORE 315
// Another node still has a replica of an earlier formation, which has no leader.
#define LIBRAFT_PROBLEM_INACTIVE_SECOND_GROUP 316
// This node has asked to join the group, so far in vain.
#define LIBRAFT_PROBLEM_JOIN_FAILS 317
// This node has joined, but the group cannot lose a voter to it yet.
#define LIBRAFT_PROBLEM_JOINING 318
// The group has no leader that this node knows.
#define LIBRAFT_PROBLEM_NO_LEADER 401
// The leader commits nothing.
#define LIBRAFT_PROBLEM_STALLED 402
// The messages of this node do not reach the leader.
#define LIBRAFT_PROBLEM_UNHEARD 403
// Proposals have waited for three election timeouts.
#define LIBRAFT_PROBLEM_PROPOSALS_WAIT 404
// This node has no link to another voter, so an election may fail.
#define LIBRAFT_PROBLEM_UNLINKED 405
// The node of a voter runs with another data directory.
#define LIBRAFT_PROBLEM_MEMBER_EMPTIED 406
// The state machine of this node is still opening.
#define LIBRAFT_PROBLEM_OPENING 501
// The state machine of this node is being restored from a snapshot.
#define LIBRAFT_PROBLEM_RESTORING 502
// This node receives a snapshot.
#define LIBRAFT_PROBLEM_RECEIVING 503
// A snapshot cannot be restored yet.
#define LIBRAFT_PROBLEM_RESTORE_DELAYED 504
// This node lacks the state of the group.
#define LIBRAFT_PROBLEM_LOST_STATE 505
// The state machine of this node makes no progress.
#define LIBRAFT_PROBLEM_MACHINE_STUCK 506
// This node is behind.
#define LIBRAFT_PROBLEM_LAGS 507
// A comparison has found that the members' states differ.
#define LIBRAFT_PROBLEM_STATE_DIFFERS 508
// A callback of the previous state machine still runs, or has abandoned work.
#define LIBRAFT_PROBLEM_MACHINE_LINGERS 509
// The class of a replicated object does not match its state.
#define LIBRAFT_PROBLEM_CLASS_DIFFERS 510
// The leader's class cannot run a timer of a replicated object.
#define LIBRAFT_PROBLEM_TIMER_WAITS 511
// `apply` has returned other results here than on another member.
#define LIBRAFT_PROBLEM_RESULTS_DIFFER 512
// The catalog has not started the groups of this node yet.
#define LIBRAFT_PROBLEM_CATALOG_STARTING 601
// The catalog has lost groups, and no node runs them.
#define LIBRAFT_PROBLEM_GROUPS_LOST 602
// The catalog has a group with this id, but the program has started that id itself.
#define LIBRAFT_PROBLEM_ID_IN_USE 603
// This node holds a replica that the catalog has not given it, and has stopped it.
#define LIBRAFT_PROBLEM_NOT_GIVEN 604
// A replica that the catalog has evicted is not deleted yet.
#define LIBRAFT_PROBLEM_NOT_DELETED 605
// The catalog refuses to create or move groups, for lack of space.
#define LIBRAFT_PROBLEM_CATALOG_FULL 606
// The catalog lists a group of which no node has a replica.
#define LIBRAFT_PROBLEM_NO_REPLICA 607
// Some groups have a majority of their voters in one zone, although that can be avoided.
#define LIBRAFT_PROBLEM_ZONE_HAS_MAJORITY 608
// The store refuses writes that need more space.
#define LIBRAFT_PROBLEM_STORE_FULL 701
// The store refuses new idempotency keys.
#define LIBRAFT_PROBLEM_IDEMPOTENCY_FULL 702
// The store grants no locks yet, since it was restored, recovered or started empty.
#define LIBRAFT_PROBLEM_LOCKS_WITHHELD 703

// The node serves, and stays ready.
#define LIBRAFT_SEVERITY_WARNING 1
// The node is not ready: it cannot serve, or cannot take the place of another node.
#define LIBRAFT_SEVERITY_UNREADY 2

// This replica's role changed. Fields: `role`, `term`.
#define LIBRAFT_EVENT_ROLE 1
// The group has a new leader, or none that this replica knows of. Fields: `node_id`, `term`.
#define LIBRAFT_EVENT_LEADER 2
// A new membership has taken effect. Fields: `index`.
#define LIBRAFT_EVENT_MEMBERSHIP 3
// This node took a snapshot of its state machine. Fields: `index`, `bytes`.
#define LIBRAFT_EVENT_SNAPSHOT_TAKEN 4
// This node restored its state machine from a snapshot that another member sent. Fields:
// `index`.
#define LIBRAFT_EVENT_SNAPSHOT_INSTALLED 5
// The group is out of service on this node. The group's status says why.
#define LIBRAFT_EVENT_FAILED 6
// This node is sending a snapshot to another node. The event is emitted at the start of the
// transfer, then after every 16 MiB, and at the end. Fields: `node_id`, `index`, `bytes`,
// `total_bytes`.
#define LIBRAFT_EVENT_SNAPSHOT_SENDING 7
// This node is receiving a snapshot from another node. The event is emitted at the start of
// the transfer, then after every 16 MiB, and at the end. Fields: `node_id`, `index`, `bytes`,
// `total_bytes`.
#define LIBRAFT_EVENT_SNAPSHOT_RECEIVING 8
// The warning in the group's status appeared, changed or disappeared. A warning is a problem
// that keeps this replica from working normally.
#define LIBRAFT_EVENT_WARNING 9
// A snapshot transfer to or from this node has made no progress for 10 seconds. Fields:
// `node_id`, `index`, `bytes`, `total_bytes`.
#define LIBRAFT_EVENT_SNAPSHOT_STALLED 10
// A snapshot transfer to or from this node failed. The leader retries, and the transfer
// resumes from the data already received. Fields: `node_id`, `index`, `bytes`, `total_bytes`,
// `code`.
#define LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED 11
// This member's state differs from that of other members after applying the same entries. If
// no majority has equal states, the event is emitted for each member. See
// `state_comparison_interval_ms`. Fields: `node_id`, `index`.
#define LIBRAFT_EVENT_STATE_DIFFERS 12
// This member leads, and its state machine has applied the entries of all earlier terms. Begin
// a leader's work here, and propose with this term as `expected_term`. A subscriber that comes
// later gets this event first. Fields: `term`.
#define LIBRAFT_EVENT_LEADER_START 13
// This member no longer leads, is out of service, or has to restore its state. For each
// subscriber, exactly one such event follows each start, with the term of that start. Fields:
// `term`.
#define LIBRAFT_EVENT_LEADER_STOP 14

// Adds a node as a learner: it receives all entries but does not vote.
#define LIBRAFT_CHANGE_ADD_LEARNER 1
// Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
#define LIBRAFT_CHANGE_ADD_VOTER 2
// Makes a learner a voter, once it has caught up.
#define LIBRAFT_CHANGE_PROMOTE 3
// Makes a voter a learner.
#define LIBRAFT_CHANGE_DEMOTE 4
// Removes a member.
#define LIBRAFT_CHANGE_REMOVE 5
// Changes a member's address.
#define LIBRAFT_CHANGE_SET_ADDRESS 6

// No records.
#define LIBRAFT_LOG_OFF 0
// Something is out of service.
#define LIBRAFT_LOG_ERROR 1
// Something went wrong, and the library could handle it.
#define LIBRAFT_LOG_WARN 2
// Information for operators.
#define LIBRAFT_LOG_INFO 3
// Information for developers.
#define LIBRAFT_LOG_DEBUG 4
// All records.
#define LIBRAFT_LOG_TRACE 5

// The state is in memory, and must be empty at each start of the group: the library rebuilds it
// from a snapshot and the log. No entries are applied while it is saved.
#define LIBRAFT_MACHINE_IN_MEMORY 0
// Like LIBRAFT_MACHINE_IN_MEMORY, but the state machine prepares a snapshot quickly, and entries
// are applied while the snapshot is saved.
#define LIBRAFT_MACHINE_CONCURRENT 1
// The state machine keeps its own state on disk. At `open`, it reports the index of the last entry
// that it has applied.
//
// - Store the index of every entry, also of one that is refused or changes nothing.
// - Store the index of the last entry in the same transaction as its effect. Save it with each
//   snapshot, too: after a restore, `open` must report the index of the restored state.
// - Automatic snapshots hold no state. They only let the log be compacted. `prepare_snapshot` and
//   `save_snapshot` are called when another member needs the state.
// - A power failure may lose the entries applied since the last `sync`. The library then reapplies
//   them.
#define LIBRAFT_MACHINE_ON_DISK 2
// Like LIBRAFT_MACHINE_IN_MEMORY, but the library forks the process between two other callbacks,
// and calls `save_snapshot` in the child. Entries are applied while the child saves its copy of
// the state. Not on Windows.
//
// - The child has only that thread, so `save_snapshot` must take no lock that another thread of
//   the program may hold, and needs none. It may allocate memory.
// - Of the library's handles it has only its request and its writer. It has no descriptor above 2,
//   and blocks all signals. What it changes in memory is lost.
// - It must answer before it returns. If it fails or the child dies, only that snapshot fails. So
//   it does if the child writes less than 512 KiB in a minute, and has not finished.
// - The library kills and reaps the child. The program gets SIGCHLD, and may reap it too.
// - The pause of a fork grows with the memory of the process, and the pages that change meanwhile
//   take memory twice.
#define LIBRAFT_MACHINE_FORKING 3

// Open the state machine. See libraft_open_callback.
#define LIBRAFT_REQUEST_OPEN 1
// Apply entries. See libraft_apply_callback.
#define LIBRAFT_REQUEST_APPLY 2
// Make everything that was applied durable. See libraft_sync_callback.
#define LIBRAFT_REQUEST_SYNC 3
// Prepare a snapshot. See libraft_prepare_snapshot_callback.
#define LIBRAFT_REQUEST_PREPARE_SNAPSHOT 4
// Write the state, or a prepared snapshot of it. See libraft_save_snapshot_callback.
#define LIBRAFT_REQUEST_SAVE_SNAPSHOT 5
// Replace the state by a snapshot. See libraft_restore_snapshot_callback.
#define LIBRAFT_REQUEST_RESTORE_SNAPSHOT 6
// Answer a query. See libraft_query_callback.
#define LIBRAFT_REQUEST_QUERY 7

// A call that takes time, and then its result: see CALLS.
typedef struct libraft_call libraft_call;

// Calls the groups of a cluster, wherever they run: see CLIENTS.
typedef struct libraft_client libraft_client;

// Why a function or a call failed: see ERRORS.
typedef struct libraft_error libraft_error;

// An addition to the options of a node or a group: see libraft_experimental.h.
typedef struct libraft_extension libraft_extension;

// One Raft group on one node.
typedef struct libraft_group libraft_group;

// Collects the names of the objects in a storage: see libraft_names_add. Valid during the call of
// the callback `list`.
typedef struct libraft_names libraft_names;

// The membership of a process in a cluster. It has an identity, an address and a data directory,
// and runs any number of groups.
typedef struct libraft_node libraft_node;

// The answers to a query: the current one, and then each whose bytes differ from the last. Call
// libraft_query_watch_take until it gives NULL, and then wait for libraft_query_watch_ready.
typedef struct libraft_query_watch libraft_query_watch;

// Brings completions, events and the requests of state machines to a thread of the program: see
// EVENT LOOPS.
typedef struct libraft_queue libraft_queue;

// A request to a state machine, a storage or another table of callbacks. Valid until it is
// answered.
typedef struct libraft_request libraft_request;

// Takes the results of one request to apply or to query: see libraft_results_set.
typedef struct libraft_results libraft_results;

// Yields the state that restore_snapshot reads. Valid until the request is answered. Its functions
// may wait for the disk or the network, also in the callback. If one fails, answer with its code.
typedef struct libraft_snapshot_reader libraft_snapshot_reader;

// Takes the state that save_snapshot writes. Valid until the request is answered. Its functions
// may wait for the disk or the network, also in the callback. If one fails, answer with its code.
typedef struct libraft_snapshot_writer libraft_snapshot_writer;

// Where snapshots are kept, or an archive of backups. It is made by libraft_storage_open or
// libraft_storage_open_directory.
typedef struct libraft_storage libraft_storage;

// A backup of a group. If it is encrypted and was listed without its key, only the fields that
// its name reveals are set.
typedef struct libraft_backup {
  size_t struct_size;
  // The group's id.
  uint64_t group_id;
  // The index of the last entry that the state includes.
  uint64_t index;
  // The term of that entry.
  uint64_t term;
  // The length of the state in bytes, as of the full backup of its chain.
  uint64_t bytes;
  // The bytes of the state or the entries that were written for it, after compression. 0 if
  // nothing was applied since an earlier backup; `backup` then returns that backup.
  uint64_t written_bytes;
  // Identifies the backup in its archive. Wherever a name is taken, `FOLDER@INDEX` means the
  // state after that entry. The folder is a group's id, or any longer part of a name.
  const char *name;
  // The folder of its chain: a full backup and its increments, which are removed together.
  const char *chain;
  // The name of the cluster.
  const char *cluster;
  // The formation of the group: see libraft_group_status.
  const char *formation;
  // The group's generation; 0 unless a catalog has created it.
  uint64_t generation;
  // The `data` with which a catalog has created the group.
  const char *data;
  size_t data_len;
  // How many voters the group had.
  uint64_t voters;
  // The version of the state machine.
  uint64_t machine_version;
  // When it was made, in seconds since the Unix epoch; 0 if unknown.
  uint64_t made_at_seconds;
  // Whether a catalog has deleted this generation of the group since.
  int32_t is_deleted;
  int32_t reserved0;
} libraft_backup;

// What an archive holds.
typedef struct libraft_backup_list {
  size_t struct_size;
  // The backups of all formations, by group and oldest first.
  const struct libraft_backup *const *backups;
  size_t backups_count;
  // One sentence for each manifest that cannot be read.
  const char *const *problems;
  size_t problems_count;
} libraft_backup_list;

// How a call has ended, or one entry of a batch. All that it points to is valid as long as the
// completion itself, and must not be freed.
typedef struct libraft_completion {
  size_t struct_size;
  // The `user_data` of the call's options.
  void *user_data;
  // LIBRAFT_OK, or one of LIBRAFT_ERR_...
  int32_t code;
  // One of LIBRAFT_OUTCOME_...
  int32_t outcome;
  // The details of a failure; NULL after success.
  const struct libraft_error *error;
  // In a callback or a queue, a handle of the call for its getter. NULL for proposals, queries
  // and libraft_group_read_index, whose result is the completion.
  struct libraft_call *call;
  // The index of the proposed entry, or that of libraft_group_read_index.
  uint64_t index;
  // The term of the proposed entry.
  uint64_t term;
  // What `apply` has set as the result of the proposed entry, or `query` as its answer. No
  // NUL follows it.
  const void *result;
  size_t result_len;
  // The position of this completion among those of its call, from 0.
  size_t position;
  // How many completions the call has: 1, except for a batch.
  size_t count;
} libraft_completion;

// The answer to a query. Pass it as `after` to wait for a change.
typedef struct libraft_query_answer {
  size_t struct_size;
  // Identifies the group's history. A restore or a recovery begins another, whose indexes cannot
  // be compared with these.
  const char *formation;
  // The member had applied the log up to here before the query began. The answer includes all of
  // these entries, and may include later ones.
  uint64_t index;
  // What the state machine has answered.
  const char *result;
  size_t result_len;
} libraft_query_answer;

// Called once for a call, with one completion, or with one for each entry of a batch, in order.
typedef void (*libraft_completion_callback)(void *user_data,
                                            const struct libraft_completion *const *completions,
                                            size_t completions_count);

// Frees the `user_data` of callbacks: see OWNERSHIP. It may be NULL wherever it is passed.
typedef void (*libraft_destroy_callback)(void *user_data);

// How a call is made: see CALLS.
typedef struct libraft_call_options {
  size_t struct_size;
  // The call ends after this long, retries included, with an error that says what it has waited
  // for. 0 means the call's default, and LIBRAFT_WAIT_FOREVER no limit. So if you compute the
  // time that is left, pass at least 1.
  uint64_t timeout_ms;
  // Gets the completion, on a completion thread of the node, the store or the client. Other
  // callbacks may run at the same time, or wait for it, and so may their calls' handles. It may
  // run before the function that makes the call returns, and even inside it. That of a close, or
  // of a call on an archive, runs on another thread, must not block, and may outlast a close.
  libraft_completion_callback callback;
  // Gets the completion. Its poll runs `callback`, or returns the completion if there is none.
  struct libraft_queue *queue;
  // Passed on with the completion.
  void *user_data;
  // 1 if the callback takes only microseconds and never blocks. For proposals, queries and
  // libraft_group_read_index without a handle, the thread that completes the call then runs it,
  // which saves a thread switch.
  int32_t quick;
  int32_t reserved0;
  // The fields from here to `idempotent` are only for libraft_group_propose and
  // libraft_client_propose, and `expected_term` also for libraft_group_propose_batch. Other
  // functions fail with LIBRAFT_ERR_INVALID_ARGUMENT if one is set.
  //
  // Makes the call safe to repeat, from any process: an entry whose key the group knows is not
  // applied, and its caller gets the first result. The same key with other bytes fails with
  // LIBRAFT_ERR_IDEMPOTENCY_CONFLICT. The key is copied. NULL means none.
  const void *idempotency_key;
  size_t idempotency_key_len;
  // The entry is appended in this term, or the call fails with LIBRAFT_ERR_TERM_MISMATCH. 0
  // means any term, so take it from LIBRAFT_EVENT_LEADER_START: `leading_term` may be 0 by now.
  uint64_t expected_term;
  // 1 has the library generate a key, if there is none. A call with a key is repeated through
  // failovers until its timeout, and its entry is applied at most once.
  int32_t idempotent;
  int32_t reserved1;
  // Gets `user_data` in place of the completion, if `queue` is freed before it has delivered
  // that. It may run on any thread, and must not block.
  libraft_destroy_callback abandon;
} libraft_call_options;

// One step of a membership change.
typedef struct libraft_member_change {
  size_t struct_size;
  // One of LIBRAFT_CHANGE_...
  int32_t kind;
  // 1 to make the change even if fewer than a majority of the new voters respond and have caught
  // up. That can stop the group: force it only if the missing members are permanently lost.
  int32_t force;
  // The node that is added, changed or removed.
  uint64_t node_id;
  // The address that the node advertises, for steps that add a node or set its address.
  const char *address;
  // NULL, or as in libraft_member. A node whose directory was emptied appears as two members
  // until the old one is removed, and a removal or a demotion must then name one.
  const char *incarnation;
} libraft_member_change;

// How a client reaches a cluster. Set `addresses`.
typedef struct libraft_connect_options {
  size_t struct_size;
  // The addresses of some nodes, separated by commas. They need the option "clients_max".
  const char *addresses;
  // From libraft_generate_client_key or `raftctl client-key`, or the path of a file that has it.
  // NULL for nodes whose connections are plain.
  const char *client_key;
  // How long connecting may take. 0 means no limit.
  uint64_t timeout_ms;
} libraft_connect_options;

// The options of a query.
typedef struct libraft_query_options {
  size_t struct_size;
  // The `formation` of an earlier answer, or NULL. The query waits until `apply` has had an
  // entry after that answer. The wait also ends if the group has another formation, if the
  // member loses its leader, and shortly before the timeout. The call then returns the current
  // answer, which may be the same.
  const char *after_formation;
  // The `index` of that answer.
  uint64_t after_index;
} libraft_query_options;

// Which backup to find.
typedef struct libraft_find_options {
  size_t struct_size;
  // Considers only backups that were made no later than this, in seconds since the Unix epoch. 0
  // means no limit.
  uint64_t before_seconds;
  // Also reads the whole backup, and verifies the hash of each block.
  int32_t verify;
  int32_t reserved0;
  // Finds the state after this entry instead, in the newest formation, even of a deleted group.
  // Fails with LIBRAFT_ERR_NOT_FOUND if that lacks it. 0 means no such entry.
  uint64_t index;
  // The group's option of this name.
  const char *backup_key;
} libraft_find_options;

// The leader of a group, as far as this node knows.
typedef struct libraft_leader {
  size_t struct_size;
  // The leader's node id.
  uint64_t node_id;
  // The address that the leader advertises to its peers.
  const char *address;
} libraft_leader;

// The status of a group's replica on this node. The term and the indexes are 0 until the group
// has read its log, shortly after its start.
typedef struct libraft_group_status {
  size_t struct_size;
  // The group's id.
  uint64_t group_id;
  // Identifies this formation of the group. A group that is formed again gets a new one. Zero
  // while the group forms.
  const char *formation;
  // The current term.
  uint64_t term;
  // The leader, if it is known. May be NULL.
  const struct libraft_leader *leader;
  // The role of this replica in the group. One of LIBRAFT_ROLE_...
  int32_t role;
  // Whether this replica can serve: it is a member, has a working leader, and has caught up. If
  // not, the node's health gives the reason.
  int32_t ready;
  // Whether this replica has no problem at all.
  int32_t healthy;
  // Whether the group remains available if this replica stops now. False for a voter that knows
  // no leader.
  int32_t can_stop;
  // Whether this formation began with a restore, a recovery, or `raftctl start-empty` outside a
  // catalog. An earlier formation may then have acknowledged entries that this one lacks. False
  // until the replica knows its members.
  int32_t has_predecessor;
  int32_t reserved0;
  // The index of the first entry in the log.
  uint64_t first_index;
  // The index of the last entry in the log.
  uint64_t last_index;
  // The index of the last committed entry, as far as this replica knows.
  uint64_t commit_index;
  // The index up to which the state machine has applied the log.
  uint64_t applied_index;
  // The index of the newest snapshot; 0 if there is none.
  uint64_t snapshot_index;
  // How many calls of this node to the group are pending: proposals, reads and others.
  uint64_t pending_proposals;
  // The active version of the state machine: see `machine_version`.
  uint64_t machine_version;
  // How many more voters may fail before the group becomes unavailable, as last reported by the
  // leader. 0 if there is no leader.
  uint64_t failures_tolerated;
  // The error that stopped the group on this node, if there is one. May be NULL.
  const struct libraft_error *failure;
  // A problem that keeps this replica from working normally, if there is one. The replica keeps
  // running, and the warning clears when the problem is resolved. May be NULL.
  const struct libraft_error *warning;
  // The index of the newest backup that this member has seen in its `backup_to`; 0 if there is
  // none.
  uint64_t backup_index;
  // For how long that backup has lacked a change of the state, in milliseconds. It is 0 while
  // the group is idle. A member that does not lead reports this as of its last look.
  uint64_t backup_age_ms;
  // Why the last scheduled backup or look at `backup_to` failed, if it did. It is retried. May
  // be NULL.
  const struct libraft_error *backup_failure;
  // The term in which this member leads, once its state machine has applied the entries of all
  // earlier terms. Otherwise 0. Events announce its start and its stop.
  uint64_t leading_term;
} libraft_group_status;

// A member of a group.
typedef struct libraft_member {
  size_t struct_size;
  // The node's id.
  uint64_t node_id;
  // Identifies the node's data directory. If the directory is emptied, the node gets a new
  // incarnation.
  const char *incarnation;
  // The address that the node advertises.
  const char *address;
  // The application-defined text of the member: its `member_text`.
  const char *text;
  // The newest version of the state machine that the member supports, as it last reported: its
  // `machine_version`.
  uint64_t machine_version;
  // The index of the last entry that is known to be in the member's log. Only the leader knows
  // it; on other members it is 0.
  uint64_t match_index;
  // The index up to which the member's state machine has applied the log, as the member last
  // reported. Only the leader knows it; on other members it is 0.
  uint64_t applied_index;
  // How long ago the leader last heard from the member, in milliseconds. Only the leader knows
  // it; on other members it is 0.
  uint64_t last_contact_ms;
  // The member's problem, as a human-readable phrase that follows its name: "is behind". Empty
  // if there is none. Only the leader knows it; on other members it is empty.
  const char *problem;
  // Whether the member votes. One of LIBRAFT_MEMBER_...
  int32_t role;
  int32_t reserved0;
} libraft_member;

// Something that happened to a group on this node.
typedef struct libraft_event {
  size_t struct_size;
  // One of LIBRAFT_EVENT_... Fields that this kind does not use are zero.
  int32_t kind;
  // The replica's new role. One of LIBRAFT_ROLE_...
  int32_t role;
  // The current term; at the end of a leadership, the term of its start.
  uint64_t term;
  // The index that the event is about: the snapshot's, the one since which the membership is in
  // force, or the one at which states were compared.
  uint64_t index;
  // The leader; the node that sends or receives the snapshot; or the one whose state differs. 0
  // means none.
  uint64_t node_id;
  // The size of the snapshot; during a transfer, the bytes sent or received so far.
  uint64_t bytes;
  // The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
  // writes it while it is sent.
  uint64_t total_bytes;
  // The cause. The log of the process has the message. One of LIBRAFT_ERR_...
  int32_t code;
  int32_t reserved0;
} libraft_event;

// Called for each event of a group, in order, on a completion thread of the node or in the poll
// of a queue. Up to 1,024 events wait for it, and others are dropped.
typedef void (*libraft_event_callback)(void *user_data, uint64_t group_id,
                                       const struct libraft_event *event);

// One of the members that form a group.
typedef struct libraft_initial_member {
  size_t struct_size;
  uint64_t node_id;
  // The address that the node advertises.
  const char *address;
} libraft_initial_member;

// The options of a group that are set by name: see TUNING.
//
// - `proposal_bytes_max`: The maximum size of a proposal, and of an effect of `evaluate` together
//   with its results. By default 8 MiB; from 1 byte to 32 MiB.
// - `pending_bytes_max`: How many bytes of this node's proposals may be pending. Above that, calls
//   fail with LIBRAFT_ERR_BUSY. Below it, they wait in a queue while the group is overloaded. By
//   default 256 MiB; from 1 byte to 1 TiB.
// - `pending_count_max`: How many calls of this node may be pending: proposals, reads and others.
//   Above that, calls fail with LIBRAFT_ERR_BUSY. By default 1,048,576; from 1 to 4,294,967,296.
// - `unapplied_bytes_max`: How many bytes of committed entries may wait to be applied on the
//   leader. Above that, proposals wait. By default 256 MiB.
// - `inflight_bytes_max`: How many bytes of entries the leader may send to a member before the
//   member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
// - `entry_cache_bytes`: How many bytes of entries are kept in memory, for followers and for the
//   state machine. By default 32 MiB.
// - `snapshot_entries`: An automatic snapshot is taken after this many entries. 0 means that the
//   entry count never triggers one. At its default, this limit also waits until the log is as
//   large as the last snapshot, as long as the node has room for that log. By default 100,000.
// - `snapshot_log_bytes`: An automatic snapshot is taken after this many bytes of log. It comes
//   sooner if that is more than a quarter of the journal (`segment_bytes` times `segments_max`),
//   if the disk is small, or if the logs of all groups together grow too large. 0 means that the
//   size of the log never triggers one. At its default, this limit also waits until the log is as
//   large as the last snapshot, as long as the node has room for that log. By default 128 MiB.
// - `retained_entries`: How many entries stay in the log after a snapshot covers them, so that a
//   slightly lagging follower needs no snapshot. Fewer stay if they exceed `snapshot_log_bytes`,
//   or if the logs of all groups together grow too large. By default 10,000.
// - `idempotency_window_ms`: An idempotency key of a proposal is kept for at least this long. The
//   leader's value holds for all members. A store has limits of its own. By default 10 min; from 1
//   s to 365 days.
// - `idempotency_keys_max`: How many idempotency keys the group keeps, at about 128 bytes of
//   memory each. Above that, new keys fail with LIBRAFT_ERR_QUOTA_EXCEEDED. Generated keys count
//   one for each call that a process has had in flight at once. The leader's value holds for all
//   members. By default 2,000,000; from 1 to 16,777,216.
// - `snapshot_transfer_timeout_ms`: How long the state machine or the storage may keep a snapshot
//   waiting without progress. After that, a save counts as failed, and a transfer is retried and
//   resumes where it stopped. A snapshot that makes progress has no time limit. By default 10 min;
//   from 1 ms to 365 days.
// - `snapshot_restore_timeout_ms`: How long `restore_snapshot` may run without reading from the
//   snapshot. After that, the group stops on this node with LIBRAFT_ERR_RESTORE_FAILED. A restore
//   that keeps reading has no time limit. By default 10 min; from 1 ms to 365 days.
// - `snapshot_interval_ms`: An automatic snapshot is taken when the last one is this old and
//   entries have been applied since. 0 means that age never triggers one. Whatever the trigger,
//   automatic snapshots that block `apply` take at most a tenth of the time, as long as the log
//   has room. By default 0.
// - `state_comparison_interval_ms`: How often the members compare their states, if entries have
//   been applied since the last comparison. 0 means never. Use it only if equal states produce
//   identical snapshots, which is not true of an unordered map. Each member writes its state as
//   for a snapshot, and only the hash is kept. If saving blocks `apply`, comparisons take at most
//   a tenth of the time. Set the same value on all members. By default 0.
// - `snapshot_reuse_state`: For on-disk state machines only: before this member receives a
//   snapshot, it saves its current state, so that only the differences are transferred. This pays
//   off if the network is slower than the disk, and needs space for the old state in the snapshot
//   directory. By default 0.
// - `refuse_emptied_nodes`: Requires an operator to replace a member whose data directory was
//   emptied. Otherwise, if connections are authenticated (`cluster_key` or `certificate`), the
//   group readmits the node as a new member, which receives the state and then replaces the old
//   member as a voter. By default 0.
// - `standby_after_ms`: If the leader has not heard from a voter for this long, a learner that has
//   caught up replaces it. The voter is demoted to a learner, and serves as a standby when it
//   returns. 0 means never. By default 0.
// - `backup_interval_ms`: How often the entries that were applied since the last backup are added
//   to `backup_to`. If all disks are lost, so are the writes of about this long. By default 1 min;
//   from 1 ms to 365 days.
// - `retained_backups`: At least this many of the newest backups stay in `backup_to`, full ones
//   and increments alike. A chain is removed when a later one has been verified, and neither this
//   option nor `retained_backup_days` nor `backup_retention_ms` keeps any of its backups. If all
//   three are 0, all chains stay. So do those from before a restore, a recovery or a deletion. By
//   default 0; from 0 to 100,000.
// - `retained_backup_days`: The last backup of each day (UTC) stays in `backup_to`, for this many
//   of the most recent days that have one. By default 0; from 0 to 100,000.
// - `backup_retention_ms`: The group stays restorable to any point within this time before its
//   newest backup, even if a clock jumps. It is 0, or at least `backup_interval_ms`. By default 0.
// - `store_cache_bytes`: How much of that file a store keeps in its own memory. The system caches
//   the rest. By default 16 MiB; from 1 MiB to 1 TiB.
// - `witness`: Experimental: this member is a witness, which votes and keeps the log. Its state
//   machine is never called, and it serves no proposals or reads. A group with a witness needs two
//   full voters. A member that has joined its group must be emptied before it changes this option.
//   By default 0.
// - `join_voters`: With `join`, the node becomes a voter if the group has fewer than this many.
//   Otherwise it is a learner, until it takes the vote of a voter that stops or stays silent,
//   which is then removed. With 0, it never takes a vote. By default 3; from 0 to 64.
// - `evaluate_timeout_ms`: Experimental: how long one call of `evaluate` may take. After that, its
//   requests fail with LIBRAFT_ERR_EVALUATE_FAILED, and the leader hands over. By default 5 s;
//   from 1 ms to 1 day.
typedef const char *libraft_group_tuning;

// The options of a group on one node. Set `group_id`, and `initial_members` to form a new group.
typedef struct libraft_group_options {
  size_t struct_size;
  // The group's id within the cluster. From 1 to 2^62 - 1.
  uint64_t group_id;
  // The members that form the group. Give each of them the same full list, in any order, at
  // every start. The group serves no calls until all of them have started. After that, the list
  // only helps to locate them. Without a list, the group resumes from the data directory, or
  // waits until a member adds this node. With a list of one, it refuses further members: to grow
  // such a group, start it again without a list.
  const struct libraft_initial_member *initial_members;
  size_t initial_members_count;
  // The default timeout of proposals, reads and most other calls. By default 10 s.
  uint64_t proposal_timeout_ms;
  // The newest version that this state machine supports, below 2^32. The active version rises
  // once all members support it, at the same index on all of them, and `apply` sees it with each
  // entry. A member that does not support the active version is refused.
  uint64_t machine_version;
  // The leadership moves to the healthy member with the highest priority.
  int64_t priority;
  // Text that all members can read, such as an address for clients. At most 256 bytes.
  const char *member_text;
  // A new group begins with the newest backup in this archive. Give it to all initial members.
  // Ignored once the group exists, and if `backup_to` has another backup as its newest.
  struct libraft_storage *restore_from;
  // The leader backs up the group to this archive every `backup_interval_ms`, and verifies each
  // backup. Give all members the same archive. A new group does not form while it has backups of
  // the group, or cannot be read: see `raftctl restore`.
  struct libraft_storage *backup_to;
  libraft_group_tuning tuning;
  // Encrypts and authenticates the backups: see `raftctl backup-key`. Older keys may follow it,
  // separated by spaces, and serve only for reading. Without the key, no backup can be restored.
  const char *backup_key;
  // At most one of each kind.
  struct libraft_extension *const *extensions;
  size_t extensions_count;
  // The addresses of some members, separated by commas. They need the option "clients_max". If
  // this node is no member when the group starts on it, it asks them to add it, even if it was
  // removed. See also "join_voters".
  const char *join;
  // The client key for `join`, with the role admin, or the path of a file that has it. By
  // default, one is derived from the cluster key.
  const char *join_key;
} libraft_group_options;

// Opens the state machine. Called once at each start of the group, before any other callback. An
// on-disk state machine calls libraft_request_set_opened to report the index of the last entry
// that it has applied.
typedef int32_t (*libraft_open_callback)(void *user_data, struct libraft_request *request);

// A committed entry, which a state machine applies.
typedef struct libraft_entry {
  size_t struct_size;
  // The entry's position in the group's log. Indexes ascend, with gaps where the log holds
  // entries of the library itself.
  uint64_t index;
  // The term in which the entry was proposed.
  uint64_t term;
  // The bytes that were proposed, or an effect. Valid until the request is answered. Only the
  // entry that libraft_request_wake_at has asked for is empty.
  const void *data;
  size_t data_len;
  // The active version of the state machine, the same on all members: see `machine_version` in
  // libraft_group_options.
  uint64_t machine_version;
  // The leader's clock when it made the entry, in milliseconds since the Unix epoch: the same on
  // all members, and at each replay. It goes back if that clock does, or if the next leader's is
  // behind. It is 0 below feature level 3.
  uint64_t time_ms;
  // 1 if `data` is an effect, and not a command: only for a state machine with an `evaluator`.
  int32_t is_effect;
  int32_t reserved0;
} libraft_entry;

// Applies entries, in order, and sets a result for each with libraft_results_set. It must be
// deterministic: the time, random numbers and the like must come from the entry.
//
// A failure stops the group on this node, and sooner or later on all others, since they apply the
// same entries. So refuse a bad command instead, with libraft_results_refuse.
typedef int32_t (*libraft_apply_callback)(void *user_data, struct libraft_request *request,
                                          const struct libraft_entry *const *entries,
                                          size_t entries_count, struct libraft_results *results);

// Makes everything that was applied durable. The library calls this only for on-disk state
// machines, before it deletes log entries that the state machine has applied: when a snapshot is
// due or was asked for. It does not call this when the group stops. After a crash, the library
// reapplies the entries after the index that `open` reports.
typedef int32_t (*libraft_sync_callback)(void *user_data, struct libraft_request *request);

// Prepares a snapshot: a view of the state that does not change while more entries are applied.
// Hand it over with libraft_request_set_snapshot. This callback must be quick, since no entries
// are applied until the request is answered.
typedef int32_t (*libraft_prepare_snapshot_callback)(void *user_data,
                                                     struct libraft_request *request);

// Writes the state with libraft_snapshot_writer_write. `snapshot` is the view that
// prepare_snapshot made; write that one. It is NULL for an in-memory state machine, which writes
// its current state.
typedef int32_t (*libraft_save_snapshot_callback)(void *user_data, struct libraft_request *request,
                                                  void *snapshot,
                                                  struct libraft_snapshot_writer *writer);

// Replaces the state by the one that libraft_snapshot_reader_read yields. After a crash, the
// library may call this again with the same snapshot. An on-disk state machine must make the new
// state durable before it answers, because the library may then delete its own copy. A crash or a
// stop can interrupt the restore, and `open` must succeed afterwards: switch states atomically.
typedef int32_t (*libraft_restore_snapshot_callback)(void *user_data,
                                                     struct libraft_request *request,
                                                     struct libraft_snapshot_reader *reader);

// Frees a view that prepare_snapshot made. Called exactly once for each view, whether it was saved
// or not. This may happen inside a call of the program to libraft_request_complete or
// libraft_request_set_snapshot. restore_snapshot is called only when all views are released.
typedef void (*libraft_release_snapshot_callback)(void *user_data, void *snapshot);

// Answers a query: set the answer with libraft_results_set, at position 0. The state includes
// every entry that was committed before that call.
//
// It must change nothing, since it runs on one member only. Without `concurrent_queries`, no
// entries are applied until the request is answered. A failure fails only this query, with
// LIBRAFT_ERR_QUERY_FAILED.
typedef int32_t (*libraft_query_callback)(void *user_data, struct libraft_request *request,
                                          const void *data, size_t data_len,
                                          struct libraft_results *results);

// The application's state machine: a table of callbacks.
//
// Each callback for a request returns one of these:
//
// - LIBRAFT_OK: the request is done.
// - LIBRAFT_PENDING: the program answers the request later, with libraft_request_complete.
//   Everything that the callback was given stays valid until then.
// - Any other number, such as 1 or -1: the request failed. The group then stops on this node; if
//   the request was a query, or to prepare or save a snapshot, only that fails.
//
// A callback is finished when it answers. After a failed `open`, `apply`, `sync` or
// `restore_snapshot`, the state machine gets no further work, and its replica keeps voting. If an
// on-disk state machine reports such a failure with libraft_request_complete, outside its
// callback, this process neither starts nor deletes the group again, and keeps the directory
// locked.
//
// Stopping a group waits for running callbacks, but not for the save of a prepared snapshot, nor
// for pending requests. The program must still answer them: `destroy` comes after the last answer.
//
// Callbacks may block indefinitely, unless the state machine is quick. Callbacks of one state
// machine never run at the same time, and the next request comes only after the last one was
// answered. The exceptions are save_snapshot with a prepared snapshot, and `concurrent_queries`.
// Callbacks of different groups may run at the same time, quick ones too.
typedef struct libraft_state_machine {
  size_t struct_size;
  void *user_data;
  libraft_destroy_callback destroy;
  // One of LIBRAFT_MACHINE_...
  int32_t kind;
  // 1 if `apply` takes only microseconds and never blocks. An event loop of the node then calls
  // it directly, which saves a thread switch. Otherwise 0.
  int32_t quick;
  // If set, the requests go to this queue. Its poll runs the callbacks, except those that may
  // overlap with others: see EVENT LOOPS. If there are none but `destroy` and
  // `release_snapshot`, it returns the requests. Answer a kind that you do not serve, such as a
  // query, with a failure. Do not free the queue before the group is stopped.
  struct libraft_queue *queue;
  // Required for on-disk state machines. May be NULL for others.
  libraft_open_callback open;
  // Required for every kind.
  libraft_apply_callback apply;
  // Required for on-disk state machines.
  libraft_sync_callback sync;
  // Required for concurrent and on-disk state machines.
  libraft_prepare_snapshot_callback prepare_snapshot;
  // Required for every kind.
  libraft_save_snapshot_callback save_snapshot;
  // Required for every kind.
  libraft_restore_snapshot_callback restore_snapshot;
  // May be NULL.
  libraft_release_snapshot_callback release_snapshot;
  // Must be 1 if `restore_snapshot` answers with libraft_request_complete, or that answer counts
  // as a failure. A queue implies it. Such a restore cannot be repeated, so the library verifies
  // the whole snapshot first.
  int32_t restores_asynchronously;
  int32_t reserved0;
  // May be NULL: queries then fail.
  libraft_query_callback query;
  // 1 if entries need not wait for queries; only for concurrent and on-disk state machines. Up
  // to eight queries then run at a time, beside every callback but `open`, `restore_snapshot`
  // and `destroy`. A query must see every entry whose `apply` was answered, and none in part.
  int32_t concurrent_queries;
  int32_t reserved1;
  // NULL, or turns on `evaluate`, which is experimental: see libraft_experimental.h.
  const struct libraft_evaluator *evaluator;
} libraft_state_machine;

// The status of a node.
typedef struct libraft_node_status {
  size_t struct_size;
  // The cluster's name.
  const char *cluster;
  // This node's id.
  uint64_t node_id;
  // Identifies this data directory. If the directory is emptied, the node gets a new
  // incarnation.
  const char *incarnation;
  // The address that other nodes connect to, with the actual port.
  const char *address;
  // How many groups run on this node.
  uint64_t groups;
  // How many of its groups this node leads.
  uint64_t led_groups;
  // How many other nodes are connected now.
  uint64_t connected_peers;
  // Free space on the disk of the log in bytes, as last measured.
  uint64_t free_bytes;
  // When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
  // does, as with `cluster_key`.
  uint64_t certificate_expires_seconds;
  // The error that put the whole node out of service, if there is one. May be NULL.
  const struct libraft_error *failure;
  // Whether new entries are refused because the disk is full.
  int32_t full;
  // Whether the node keeps leadership away from itself: see `drain`.
  int32_t drained;
} libraft_node_status;

// Something that a node has observed, and that needs attention if it lasts.
typedef struct libraft_problem {
  size_t struct_size;
  // What was observed. Programs can match it. One of LIBRAFT_PROBLEM_...
  int32_t kind;
  // Whether it keeps the node from being ready. It follows from the kind. One of
  // LIBRAFT_SEVERITY_...
  int32_t severity;
  // The group that it concerns, unless it concerns the whole node. 0 means none.
  uint64_t group_id;
  // The other node that it concerns, if there is one. 0 means none.
  uint64_t node_id;
  // When the node first observed it, in seconds since the Unix epoch. 0 in the error of a call.
  uint64_t since_seconds;
  // The particulars, which may be empty. They may change between versions: do not parse them.
  const char *detail;
  // The section of the manual that explains the causes, and what to do.
  const char *link;
  // One line for people, with the group, the sentence of the kind, the detail and the link.
  const char *message;
} libraft_problem;

// Whether a node can serve, and whether it needs attention. `raftctl health` reports the same.
typedef struct libraft_health {
  size_t struct_size;
  // Whether the node can serve in all of its groups: its problems are at most warnings. If so,
  // it can take traffic, and a rolling restart can proceed to the next node.
  int32_t ready;
  // Whether the node has no problem at all.
  int32_t healthy;
  // Whether every group of the node remains available if the node stops now.
  int32_t can_stop;
  int32_t reserved0;
  // What the node has observed, beginning with the problems that keep it from being ready.
  const struct libraft_problem *const *problems;
  size_t problems_count;
} libraft_health;

// How a node authenticates itself: with `cluster_key`, or with the other fields.
typedef struct libraft_credentials {
  size_t struct_size;
  // The secret that all nodes share: see libraft_generate_cluster_key. During a rotation, up to
  // 16 keys separated by spaces. The node uses the first, and accepts nodes that have any.
  const char *cluster_key;
  // This node's certificate: the path of a PEM file, or its content.
  const char *certificate;
  // The private key of `certificate`, in the same form.
  const char *private_key;
  // The authorities whose certificates are accepted, in the same form.
  const char *authorities;
  // The URI by which certificates name nodes. By default `libraft://{cluster}/node/{node_id}`.
  // It cannot change while the node runs, so it must be NULL in libraft_node_set_credentials.
  const char *certificate_name;
} libraft_credentials;

// The options of a node that are set by name: see TUNING.
//
// - `tick_ms`: The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks. The
//   election timeout is `tick_ms` times `election_ticks`. By default 100 ms; from 1 ms to 1 min.
// - `election_ticks`: How many ticks a follower waits for a heartbeat before it starts an
//   election. The actual time is random, between this value and twice this value, so that
//   followers do not all start elections at once. By default 10; from 2 to 100,000.
// - `heartbeat_ticks`: How many ticks pass between two heartbeats of a leader. Must be less than
//   `election_ticks`. By default 1; from 1 to 10,000.
// - `apply_threads`: The number of threads that call state machines that are not quick. If
//   callbacks block all of these threads, the library starts more. By default 2; from 1 to 1,024.
// - `segment_bytes`: The maximum size of a journal segment. The journal holds the log of all
//   groups, and a segment is one of its files. Segments are smaller while the log is small, and on
//   a small disk. By default 64 MiB; from 1 MiB to 1 GiB.
// - `segments_max`: The journal takes at most this many times `segment_bytes` on the disk, except
//   briefly after a large burst. When it is full, the library moves the entries that are still
//   needed from the oldest segment to the checkpoint store, and reuses the segment. By default 8;
//   from 2 to 4,096.
// - `free_bytes_min`: How much free space the journal leaves on its disk when it grows. When space
//   runs out, proposals fail with LIBRAFT_ERR_NO_SPACE. With the default segments, a value below
//   40 MiB counts as 40 MiB. The log also allocates a reserve of about 60 MiB, and the disk must
//   have at least 256 MiB. By default 64 MiB.
// - `snapshot_send_bytes_per_second`: How many bytes of snapshots per second this node may send,
//   to all members together. 0 means no limit. By default 0.
// - `snapshot_receive_bytes_per_second`: How many bytes of snapshots per second this node may
//   receive. 0 means no limit. By default 0.
// - `snapshot_transfers_max`: How many snapshots this node sends at a time, and how many it
//   receives. Each transfer takes a thread and up to 64 MiB of memory. A single peer gets only a
//   share of them. By default 8; from 1 to 256.
// - `memory_bytes_max`: The limit on the memory for the entry caches, pending proposals and
//   unapplied entries of all groups together. A quarter of it is for this node's pending
//   proposals. Each group gets only a share, so a busy group does not starve a quiet one. The
//   memory of the state machines does not count. By default 2 GiB; from 1 MiB to 1,024 TiB.
// - `clients_max`: How many remote clients may be connected to this node's port at a time. With 0,
//   the node serves none. Each client takes a file descriptor, and may connect to every node.
//   Without `cluster_key` or `certificate`, every client that gets in is an admin. By default 0;
//   from 0 to 65,536.
// - `snapshot_compression`: Compresses the snapshots that this node stores or sends, with
//   Zstandard. Every node reads both forms, so you may change this at any start, node by node.
//   What is already stored stays as it is. Backups are compressed without it. By default 0.
// - `callback_stack_bytes`: How much stack a callback has on the threads of this node. It has more
//   if the limit of the process (`ulimit -s`) is higher. Only the part that is used takes memory.
//   By default 8 MiB; from 8 MiB to 1 GiB.
typedef const char *libraft_node_tuning;

// The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults.
typedef struct libraft_node_options {
  size_t struct_size;
  // The name of the cluster, 1 to 128 bytes. Nodes refuse nodes of other clusters.
  const char *cluster;
  // The id of this node, unique within the cluster. From 1 to 2^62 - 1.
  uint64_t node_id;
  // The data directory, which is created if it does not exist. Each node needs its own.
  const char *directory;
  // The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
  // free port. By default `127.0.0.1:0`.
  const char *listen_address;
  // The address that other nodes connect to, if it differs.
  const char *advertised_address;
  // Encrypts and authenticates connections. Required unless the node listens on loopback.
  const struct libraft_credentials *credentials;
  // 1 to listen on any address without `credentials`. Anyone who can reach the port can then
  // read and change the data.
  int32_t insecure_transport;
  int32_t reserved0;
  // A follower starts an election when it has not heard from the leader for between this long
  // and twice as long. Heartbeats and timeouts are accurate to a tenth of it. By default 1 s.
  uint64_t election_timeout_ms;
  // The directory for the log, for example on a faster disk. To move the log, stop the node, and
  // move (do not copy) the folder `log` of the data directory.
  const char *log_directory;
  // The directory for snapshots. By default they are kept in the data directory.
  const char *snapshot_directory;
  // The storage for snapshots, instead of a directory. Nodes may share one.
  struct libraft_storage *snapshot_storage;
  // At most one of each kind.
  struct libraft_extension *const *extensions;
  size_t extensions_count;
  libraft_node_tuning tuning;
  // The name that nodes share if they may fail together. A catalog spreads the voters of each
  // group over the zones. At most 64 bytes. By default, the host of the node's address.
  const char *zone;
} libraft_node_options;

// The options of a queue.
typedef struct libraft_queue_options {
  size_t struct_size;
  // How many calls may be pending, or completed but not yet taken out by libraft_queue_poll.
  // Each entry of a batch counts as one. Above that, calls fail with LIBRAFT_ERR_BUSY. By
  // default 65,536.
  uint64_t completions_max;
  // How many bytes of the results of proposals may wait in the queue. Above that, calls fail
  // with LIBRAFT_ERR_BUSY. By default 64 MiB.
  uint64_t result_bytes_max;
} libraft_queue_options;

// A request that a queue delivers. It contains what a callback would get as arguments. Answer it
// with libraft_request_complete.
typedef struct libraft_request_info {
  size_t struct_size;
  // One of LIBRAFT_REQUEST_...
  int32_t kind;
  int32_t reserved0;
  // The group that the state machine belongs to.
  uint64_t group_id;
  // The `user_data` of the state machine.
  void *user_data;
  // The handle of the request, for libraft_request_complete.
  struct libraft_request *request;
  // For LIBRAFT_REQUEST_APPLY, the entries to apply; otherwise NULL.
  const struct libraft_entry *const *entries;
  size_t entries_count;
  // For LIBRAFT_REQUEST_APPLY, takes the results of the entries; for LIBRAFT_REQUEST_QUERY, the
  // answer; for LIBRAFT_REQUEST_EVALUATE, the results of the batch; otherwise NULL.
  struct libraft_results *results;
  // For LIBRAFT_REQUEST_SAVE_SNAPSHOT, the snapshot that the program prepared; NULL for an
  // in-memory state machine.
  void *snapshot;
  // For LIBRAFT_REQUEST_SAVE_SNAPSHOT, takes the state; otherwise NULL.
  struct libraft_snapshot_writer *writer;
  // For LIBRAFT_REQUEST_RESTORE_SNAPSHOT, yields the state; otherwise NULL.
  struct libraft_snapshot_reader *reader;
  // For LIBRAFT_REQUEST_QUERY, the bytes that the caller has sent; otherwise NULL.
  const void *data;
  size_t data_len;
} libraft_request_info;

// An event that libraft_queue_poll returns.
typedef struct libraft_group_event {
  size_t struct_size;
  uint64_t group_id;
  // That of libraft_group_set_event_queue.
  void *user_data;
  const struct libraft_event *event;
} libraft_group_event;

// What libraft_queue_poll has taken out of a queue, apart from what had a callback.
typedef struct libraft_queue_events {
  size_t struct_size;
  // Those of a batch are adjacent, and in order.
  const struct libraft_completion *const *completions;
  size_t completions_count;
  // Each stays valid until libraft_request_complete, also after the next poll.
  const struct libraft_request_info *const *requests;
  size_t requests_count;
  // Those of one group are in order.
  const struct libraft_group_event *const *group_events;
  size_t group_events_count;
} libraft_queue_events;

// A log record of the library. Its strings are in UTF-8, end with a NUL, and are valid only during
// the call.
typedef struct libraft_log_record {
  size_t struct_size;
  // One of LIBRAFT_LOG_...
  int32_t level;
  // The line in the library's source code; 0 if it is not known.
  uint32_t line;
  // The module of the library that logs the record.
  const char *target;
  // What happened, and to what, in the form "message key=value ...".
  const char *message;
} libraft_log_record;

// Called for each log record. Calls may come from any thread, from several threads at once, and
// inside a call of the program to the library. The callback must not block for long. It must not
// call any function of the library except libraft_set_log_callback. Records that are logged during
// the callback are lost.
typedef void (*libraft_log_callback)(void *user_data, const struct libraft_log_record *record);

// Metadata of a snapshot, available before it is read.
typedef struct libraft_snapshot_info {
  size_t struct_size;
  // The index of the last entry that the snapshot includes. An on-disk state machine may store
  // it as its applied index.
  uint64_t index;
  // The term of that entry.
  uint64_t term;
  // The length of the state in bytes.
  uint64_t bytes;
} libraft_snapshot_info;

// Stores an object atomically: after a crash it must be either complete or absent. The same object
// may be put again.
typedef int32_t (*libraft_storage_put_callback)(void *user_data, struct libraft_request *request,
                                                const char *name, const void *data,
                                                size_t data_len);

// Copies an object to `buffer`, and its length to `*length`. `capacity` is enough for every
// object. Returns LIBRAFT_ERR_NOT_FOUND if there is no object of this name.
typedef int32_t (*libraft_storage_get_callback)(void *user_data, struct libraft_request *request,
                                                const char *name, void *buffer, size_t capacity,
                                                size_t *length);

// Removes an object. It is not an error if there is none.
typedef int32_t (*libraft_storage_remove_callback)(void *user_data, struct libraft_request *request,
                                                   const char *name);

// Calls libraft_names_add for each object whose name begins with `prefix`, which ends with a `/`.
typedef int32_t (*libraft_storage_list_callback)(void *user_data, struct libraft_request *request,
                                                 const char *prefix, struct libraft_names *names);

// Makes all earlier puts and removals durable.
typedef int32_t (*libraft_storage_sync_callback)(void *user_data, struct libraft_request *request);

// A storage that the program implements: a table of callbacks. It keeps the objects of snapshots,
// which are written once and never changed: in files, in a database or in a bucket.
//
// Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 bytes. Objects
// have at most 16 MiB.
//
// Each callback returns LIBRAFT_OK, or one of LIBRAFT_ERR_... for the cause of a failure. Any
// other number counts as LIBRAFT_ERR_IO. LIBRAFT_ERR_NO_SPACE lets the library remove expendable
// objects, and put the object again. Say why with libraft_request_set_message.
//
// The callbacks run on several threads at once, and may block. A node waits for a call for 30 s,
// and for `list` for 10 minutes. After that the call may keep running, but its result is ignored.
// A close cancels it after five seconds: see CLOSING. The callbacks cannot answer later:
// LIBRAFT_PENDING is a failure.
//
// A storage that fails or blocks only delays snapshots. The library checks every object that it
// reads, and tries again later or asks another member. But a snapshot is the only durable copy of
// an in-memory state, so a storage that members share must not lose or expire objects.
typedef struct libraft_storage_callbacks {
  size_t struct_size;
  void *user_data;
  libraft_destroy_callback destroy;
  // Required.
  libraft_storage_put_callback put;
  // Required.
  libraft_storage_get_callback get;
  // Required.
  libraft_storage_remove_callback remove;
  // Required.
  libraft_storage_list_callback list;
  // NULL if everything is durable when `put` and `remove` return.
  libraft_storage_sync_callback sync;
} libraft_storage_callbacks;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Completes a call with LIBRAFT_ERR_CANCELLED, unless it has completed. Its callback may run
// inside this function. A write may still take effect: see the outcome.
LIBRAFT_NODISCARD
int32_t libraft_call_cancel(struct libraft_call *call, struct libraft_error **error);

// Frees the handle of a call, and its result. A pending call continues, and its callback or queue
// still gets the completion.
void libraft_call_free(struct libraft_call *call);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_backup(struct libraft_call *call, const struct libraft_backup **backup,
                                struct libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_backup_list(struct libraft_call *call,
                                     const struct libraft_backup_list **backup_list,
                                     struct libraft_error **error);

// Waits for a call, and gets its completion. `position` is that of an entry in a batch, and
// otherwise 0. If that entry has failed, this fails with its error.
LIBRAFT_NODISCARD
int32_t libraft_call_get_completion(struct libraft_call *call, size_t position,
                                    const struct libraft_completion **completion,
                                    struct libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_number(struct libraft_call *call, uint64_t *number,
                                struct libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_query_answer(struct libraft_call *call,
                                      const struct libraft_query_answer **query_answer,
                                      struct libraft_error **error);

// Sends the completion of a call to the callback or the queue of `how` as well, at once if the
// call has completed. The completion has no `call`: use this handle for a getter. The timeout of
// the call stays, and the limits of the queue do not apply. Without a queue, the callback runs on
// a thread that all nodes of the process share, and may outlast a close.
LIBRAFT_NODISCARD
int32_t libraft_call_notify(struct libraft_call *call, const struct libraft_call_options *how,
                            struct libraft_error **error);

// Whether a call has completed. If not, this blocks for up to `wait_ms`, which may be 0. The call
// continues after that time.
LIBRAFT_NODISCARD
int32_t libraft_call_poll(struct libraft_call *call, uint64_t wait_ms, int32_t *completed,
                          struct libraft_error **error);

// Blocks until a call has completed, and returns its code. Its callback may still be running.
LIBRAFT_NODISCARD
int32_t libraft_call_wait(struct libraft_call *call, struct libraft_error **error);

// Calls the groups of the node that runs in `directory` on this host, as a client without a key or
// a port. It reaches no other node. While that one restarts, calls wait for it. A forked child
// attaches for itself.
//
// Blocks until the node has started, for up to `timeout_ms`: 0 means two seconds. Fails with
// LIBRAFT_ERR_UNREACHABLE, or with LIBRAFT_ERR_PERMISSION_DENIED for another user than the node's.
LIBRAFT_NODISCARD
int32_t libraft_client_attach(const char *directory, uint64_t timeout_ms,
                              struct libraft_client **client, struct libraft_error **error);

// Changes the membership of any group, also of a store or the catalog, as a member does. It
// needs the role `admin`. So a new node can add itself.
LIBRAFT_NODISCARD
int32_t libraft_client_change_membership(struct libraft_client *client, uint64_t group_id,
                                         const struct libraft_member_change *changes,
                                         size_t changes_count,
                                         const struct libraft_call_options *how,
                                         struct libraft_call **call, struct libraft_error **error);

// Closes the client. Pending calls fail with LIBRAFT_ERR_CLOSED, and a proposal may still take
// effect. By default the call has no timeout. Closing a closed client does nothing.
LIBRAFT_NODISCARD
int32_t libraft_client_close(struct libraft_client *client, const struct libraft_call_options *how,
                             struct libraft_call **call, struct libraft_error **error);

// Connects to a cluster as a client, and learns its other nodes.
//
// Blocks until a node has answered, and fails with LIBRAFT_ERR_UNREACHABLE at the timeout. Also
// fails with LIBRAFT_ERR_PERMISSION_DENIED or LIBRAFT_ERR_HANDSHAKE_REFUSED; with LIBRAFT_ERR_BUSY
// if the nodes have "clients_max" clients.
LIBRAFT_NODISCARD
int32_t libraft_client_connect(const struct libraft_connect_options *options,
                               struct libraft_client **client, struct libraft_error **error);

// Closes a client, if it is still open, and frees its handle. Blocks until no callback of its
// calls runs or will run. In a callback it only begins to close the client. See CLOSING.
void libraft_client_free(struct libraft_client *client);

// Proposes an entry to a group, and completes when one member has applied it. It needs the role
// `write`. Optional result: libraft_call_get_completion.
//
// If the member fails after it has got the entry, the outcome is unknown: only an entry with a key
// in `how` is sent again. Fails as libraft_group_propose does, and with LIBRAFT_ERR_UNSUPPORTED
// for a store or the catalog.
LIBRAFT_NODISCARD
int32_t libraft_client_propose(struct libraft_client *client, uint64_t group_id, const void *data,
                               size_t data_len, const struct libraft_call_options *how,
                               struct libraft_call **call, struct libraft_error **error);

// Like libraft_client_query_with, without options. Result: `index` and `result` of
// libraft_call_get_completion.
LIBRAFT_NODISCARD
int32_t libraft_client_query(struct libraft_client *client, uint64_t group_id, const void *data,
                             size_t data_len, const struct libraft_call_options *how,
                             struct libraft_call **call, struct libraft_error **error);

// A linearizable read: returns what the query callback of the group's state machine answers on
// one member. It needs the role `read`.
//
// Fails with LIBRAFT_ERR_QUERY_FAILED or LIBRAFT_ERR_TOO_LARGE, and with
// LIBRAFT_ERR_UNSUPPORTED for a store or the catalog. Result: libraft_call_get_query_answer.
LIBRAFT_NODISCARD
int32_t libraft_client_query_with(struct libraft_client *client, uint64_t group_id,
                                  const void *data, size_t data_len,
                                  const struct libraft_query_options *options,
                                  const struct libraft_call_options *how,
                                  struct libraft_call **call, struct libraft_error **error);

// Follows the answer to a query, on any member. It needs the role `read`.
LIBRAFT_NODISCARD
int32_t libraft_client_watch(struct libraft_client *client, uint64_t group_id, const void *data,
                             size_t data_len, struct libraft_query_watch **query_watch,
                             struct libraft_error **error);

// The name of a code, such as "NOT_LEADER" for LIBRAFT_ERR_NOT_LEADER. For LIBRAFT_OK it is "OK",
// and for an unknown number "UNKNOWN". The string is static.
const char *libraft_code_name(int32_t code);

// The code of the error, one of LIBRAFT_ERR_... LIBRAFT_ERR_INVALID_HANDLE if `error` is invalid.
int32_t libraft_error_code(const struct libraft_error *error);

// Frees an error object.
void libraft_error_free(struct libraft_error *error);

// Gets the leader that the error names: its node id, and the address that it advertises to other
// nodes. Either output may be NULL. The address belongs to the error. Returns
// LIBRAFT_ERR_NO_LEADER if the error names none.
LIBRAFT_NODISCARD
int32_t libraft_error_leader(const struct libraft_error *error, uint64_t *node_id,
                             const char **address);

// A human-readable message, in UTF-8: what happened, to what, and what to do about it. The wording
// may change between versions, so do not parse it. It belongs to the error, and is empty if
// `error` is NULL or invalid.
const char *libraft_error_message(const struct libraft_error *error);

// Whether the failed call had an effect: one of LIBRAFT_OUTCOME_... It is APPLIED only for an
// entry that has reached `apply`, such as a refused one.
int32_t libraft_error_outcome(const struct libraft_error *error);

// The kind of the problem that has made the call fail, one of LIBRAFT_PROBLEM_... 0 if the node
// has observed none.
int32_t libraft_error_problem_kind(const struct libraft_error *error);

// 1 if the same call may succeed if it is retried, without the risk of applying anything twice;
// otherwise 0.
int32_t libraft_error_retriable(const struct libraft_error *error);

// Finds the newest backup of a group, if there is one. Those of a group that a catalog has
// deleted do not count. Fails with LIBRAFT_ERR_CORRUPTED, or as the archive does. By default
// the call has no timeout. Result: libraft_call_get_backup; NULL if there is none.
LIBRAFT_NODISCARD
int32_t libraft_find_backup(const struct libraft_storage *archive, uint64_t group_id,
                            const struct libraft_find_options *options,
                            const struct libraft_call_options *how, struct libraft_call **call,
                            struct libraft_error **error);

// Frees a result whose function says so, and all that it points to. Ignores any other address.
void libraft_free(const void *result);

// Derives the key of a client from the cluster key. The result is a secret, but gives only its
// role, only for a time, and can issue no other key.
//
// `role` is `read`, `write` or `admin`. `name` appears in the logs of the nodes: 1 to 64
// letters, digits and `-._~`. Free `*text` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_generate_client_key(const char *cluster_key, const char *cluster, const char *name,
                                    const char *role, uint64_t valid_for_ms, const char **text,
                                    struct libraft_error **error);

// Generates a secret for the option `cluster_key`. Give all nodes the same one. Free `*text`
// with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_generate_cluster_key(const char **text, struct libraft_error **error);

// Backs up the state to `archive` while the group runs, from any replica. The backup includes
// every entry that was committed before the call. Only data that the archive lacks is written,
// and an archive may hold backups of many groups.
//
// A failed backup does not harm the group. By default one that makes progress has no timeout.
// Optional result: libraft_call_get_backup.
LIBRAFT_NODISCARD
int32_t libraft_group_backup(struct libraft_group *group, const struct libraft_storage *archive,
                             const struct libraft_call_options *how, struct libraft_call **call,
                             struct libraft_error **error);

// Changes the membership, from any member. All steps take effect together. Returns the index
// of the change. A node that is added must run the group, started without `initial_members`.
//
// The call waits until the change is safe: until the new voters have caught up, and a majority
// of the future voters responds. To add a voter with a large state, set a long timeout, or
// repeat the call after LIBRAFT_ERR_TIMEOUT: the node stays a learner, and keeps what it has
// received. It also fails with LIBRAFT_ERR_MEMBERSHIP_INVALID or LIBRAFT_ERR_UNREACHABLE.
// Optional result: libraft_call_get_number.
LIBRAFT_NODISCARD
int32_t libraft_group_change_membership(struct libraft_group *group,
                                        const struct libraft_member_change *changes,
                                        size_t changes_count,
                                        const struct libraft_call_options *how,
                                        struct libraft_call **call, struct libraft_error **error);

// All that a node knows of a group, as a JSON object with `status` and `members`. Their fields may
// change between versions. Free `*json` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_group_diagnostics(struct libraft_group *group, const char **json,
                                  struct libraft_error **error);

// Frees a handle of a group. The group keeps running: libraft_node_group gives a new handle.
void libraft_group_free(struct libraft_group *group);

// The status of the group's replica on this node. Also works after the group was stopped. Free
// `*group_status` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_group_get_status(struct libraft_group *group,
                                 const struct libraft_group_status **group_status,
                                 struct libraft_error **error);

// The members of the group, as far as this node knows them. Free `*members` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_group_members(struct libraft_group *group,
                              const struct libraft_member *const **members, size_t *members_count,
                              struct libraft_error **error);

// Proposes one entry, from any member. Completes when the entry is committed and this node's state
// machine has applied it. A change of leader only delays that. `how` may give it an idempotency
// key, or an expected term. Optional result: libraft_call_get_completion.
//
// An entry that makes `apply` fail stops the group on every member, and again after each restart.
// So let `apply` refuse a bad command: the call then fails with LIBRAFT_ERR_ENTRY_REFUSED.
//
// Fails with LIBRAFT_ERR_EMPTY_PROPOSAL, LIBRAFT_ERR_TOO_LARGE or LIBRAFT_ERR_OUTCOME_LOST; with
// LIBRAFT_ERR_BUSY or LIBRAFT_ERR_NO_SPACE: see libraft_group_wait_for_room.
LIBRAFT_NODISCARD
int32_t libraft_group_propose(struct libraft_group *group, const void *data, size_t data_len,
                              const struct libraft_call_options *how, struct libraft_call **call,
                              struct libraft_error **error);

// Proposes `count` entries in one call, which is faster. Entry i has the bytes of `data` from
// `offsets[i]` up to, but not including, `offsets[i + 1]`. So there are `count + 1` offsets:
// "onethree" with 0, 3 and 8 is "one" and "three".
//
// Each entry has a completion of its own, and may fail alone. The code of the whole call is that
// of the first entry that has failed, and its outcome is unknown unless all have the same.
// `how` may give an expected term, which holds for each entry. Optional result:
// libraft_call_get_completion.
LIBRAFT_NODISCARD
int32_t libraft_group_propose_batch(struct libraft_group *group, const void *data,
                                    const size_t *offsets, size_t count,
                                    const struct libraft_call_options *how,
                                    struct libraft_call **call, struct libraft_error **error);

// A linearizable read: returns what the query callback of the state machine answers on this
// node. Fails with LIBRAFT_ERR_QUERY_FAILED or LIBRAFT_ERR_TOO_LARGE. Result:
// libraft_call_get_query_answer.
LIBRAFT_NODISCARD
int32_t libraft_group_query(struct libraft_group *group, const void *data, size_t data_len,
                            const struct libraft_query_options *options,
                            const struct libraft_call_options *how, struct libraft_call **call,
                            struct libraft_error **error);

// Makes a read of the program's own state linearizable, on any member. Completes once this replica
// has applied every entry that was committed before the call: read the state after that.
// Optional result: libraft_call_get_completion, with the index up to which the log is applied.
LIBRAFT_NODISCARD
int32_t libraft_group_read_index(struct libraft_group *group,
                                 const struct libraft_call_options *how, struct libraft_call **call,
                                 struct libraft_error **error);

// Sets the callback for a group's events, until the group stops. NULL removes it. The previous one
// may get one more event before its `destroy`. To track the leader, call this first and then read
// the status. If this member leads already, the callback gets LIBRAFT_EVENT_LEADER_START soon.
LIBRAFT_NODISCARD
int32_t libraft_group_set_event_callback(struct libraft_group *group,
                                         libraft_event_callback callback, void *user_data,
                                         libraft_destroy_callback destroy,
                                         struct libraft_error **error);

// Like libraft_group_set_event_callback, which it replaces, but the events go to a queue. Its poll
// runs `callback` for each, or returns them if that is NULL. Events that are in the queue when the
// group stops, or when this is replaced, are still delivered.
LIBRAFT_NODISCARD
int32_t libraft_group_set_event_queue(struct libraft_group *group, struct libraft_queue *queue,
                                      libraft_event_callback callback, void *user_data,
                                      libraft_destroy_callback destroy,
                                      struct libraft_error **error);

// Starts a group on a node, or resumes the group stored in the data directory. Returns at once.
// libraft_group_wait_ready waits until it can serve calls, and reports what goes wrong meanwhile.
//
// Fails with LIBRAFT_ERR_GROUP_EXISTS, LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT or
// LIBRAFT_ERR_ADDRESS_INVALID.
LIBRAFT_NODISCARD
int32_t libraft_group_start(struct libraft_node *node, const struct libraft_group_options *options,
                            const struct libraft_state_machine *machine,
                            struct libraft_group **group, struct libraft_error **error);

// Stops the group on this node. A leader first transfers the leadership. Pending calls fail
// with LIBRAFT_ERR_STOPPED. The data stays, so the group can be started again. By default the
// call has no timeout. Stopping a stopped group does nothing.
LIBRAFT_NODISCARD
int32_t libraft_group_stop(struct libraft_group *group, const struct libraft_call_options *how,
                           struct libraft_call **call, struct libraft_error **error);

// Takes a snapshot of this node's state machine, and returns its index once it is durable.
// After LIBRAFT_ERR_SAVE_FAILED the group continues. By default a save that makes progress has
// no timeout. Optional result: libraft_call_get_number.
LIBRAFT_NODISCARD
int32_t libraft_group_take_snapshot(struct libraft_group *group,
                                    const struct libraft_call_options *how,
                                    struct libraft_call **call, struct libraft_error **error);

// Transfers the leadership to another voter, which keeps it whatever its `priority`. Fails
// with LIBRAFT_ERR_NOT_LEADER on a follower. The default timeout is two election timeouts.
LIBRAFT_NODISCARD
int32_t libraft_group_transfer_leadership(struct libraft_group *group, uint64_t to,
                                          const struct libraft_call_options *how,
                                          struct libraft_call **call, struct libraft_error **error);

// Completes when it is worth proposing again after LIBRAFT_ERR_BUSY or LIBRAFT_ERR_NO_SPACE.
// The room is the group's, so others may propose first. The default timeout is 30 seconds.
LIBRAFT_NODISCARD
int32_t libraft_group_wait_for_room(struct libraft_group *group,
                                    const struct libraft_call_options *how,
                                    struct libraft_call **call, struct libraft_error **error);

// Completes when the group has a leader, and this replica has applied every entry that was
// committed before the call. The default timeout is 30 seconds.
LIBRAFT_NODISCARD
int32_t libraft_group_wait_ready(struct libraft_group *group,
                                 const struct libraft_call_options *how, struct libraft_call **call,
                                 struct libraft_error **error);

// Follows the answer to a query, on this node.
LIBRAFT_NODISCARD
int32_t libraft_group_watch(struct libraft_group *group, const void *data, size_t data_len,
                            struct libraft_query_watch **query_watch, struct libraft_error **error);

// Lists all backups in an archive. By default the call has no timeout. Result:
// libraft_call_get_backup_list.
LIBRAFT_NODISCARD
int32_t libraft_list_backups(const struct libraft_storage *archive,
                             const struct libraft_call_options *how, struct libraft_call **call,
                             struct libraft_error **error);

// Adds the name of an object that the storage has. If `list` was given a prefix, `name` must begin
// with it. If this function fails, `list` fails too.
LIBRAFT_NODISCARD
int32_t libraft_names_add(struct libraft_names *names, const char *name,
                          struct libraft_error **error);

// A client for the groups of this node, and for all groups of its catalog, wherever they run.
// It connects as this node, and so needs neither a key nor `clients_max`. Each call returns
// another client, with connections of its own.
LIBRAFT_NODISCARD
int32_t libraft_node_client(struct libraft_node *node, struct libraft_client **client,
                            struct libraft_error **error);

// Stops all groups, and releases the data directory. Pending calls fail with
// LIBRAFT_ERR_CLOSED. By default the call has no timeout. Closing a closed node does nothing.
//
// If a callback has stopped a group, and no call has reported that, this one fails with its
// error. The node is closed all the same.
LIBRAFT_NODISCARD
int32_t libraft_node_close(struct libraft_node *node, const struct libraft_call_options *how,
                           struct libraft_call **call, struct libraft_error **error);

// All that a node knows of its status, as a JSON object. Its fields may change between versions.
// Free `*json` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_node_diagnostics(struct libraft_node *node, const char **json,
                                 struct libraft_error **error);

// Moves the leadership of all groups to other nodes, and keeps it away until
// libraft_node_undrain or a restart. The node keeps its votes. Completes when it leads no
// group that has another voter.
//
// The default timeout is 30 seconds. The node stays drained after it.
LIBRAFT_NODISCARD
int32_t libraft_node_drain(struct libraft_node *node, const struct libraft_call_options *how,
                           struct libraft_call **call, struct libraft_error **error);

// Deletes this node's log and snapshots of a stopped group on which no other member relies:
// one that could not form, one from which this node was removed, or one without other members.
// Delete the files of an on-disk state machine afterwards.
//
// Fails with LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_GROUP_EXISTS if the group runs;
// LIBRAFT_ERR_MEMBERSHIP_INVALID if others may rely on it; LIBRAFT_ERR_BUSY if its data is in
// use.
LIBRAFT_NODISCARD
int32_t libraft_node_forget_group(struct libraft_node *node, uint64_t group_id,
                                  const struct libraft_call_options *how,
                                  struct libraft_call **call, struct libraft_error **error);

// Closes a node, if it is still open, and frees its handle. Blocks until no callback of the node
// runs or will run. In a callback it only begins to close the node. See CLOSING.
void libraft_node_free(struct libraft_node *node);

// The status of the node. Also works after it was closed. Free `*node_status` with
// libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_node_get_status(struct libraft_node *node,
                                const struct libraft_node_status **node_status,
                                struct libraft_error **error);

// Gets a new handle to a group that runs on this node. Fails with LIBRAFT_ERR_GROUP_NOT_FOUND.
LIBRAFT_NODISCARD
int32_t libraft_node_group(struct libraft_node *node, uint64_t group_id,
                           struct libraft_group **group, struct libraft_error **error);

// The ids of all groups that run on this node, in ascending order. Free `*ids` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_node_groups(struct libraft_node *node, const uint64_t **ids, size_t *ids_count,
                            struct libraft_error **error);

// The problems that the node has observed, whether it is ready in spite of them, and whether
// its groups remain available without it. Free `*health` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_node_health(struct libraft_node *node, const struct libraft_health **health,
                            struct libraft_error **error);

// Changes the limits on snapshot transfers, also for those in progress. 0 means no limit.
LIBRAFT_NODISCARD
int32_t libraft_node_limit_snapshots(struct libraft_node *node, uint64_t send_bytes_per_second,
                                     uint64_t receive_bytes_per_second,
                                     struct libraft_error **error);

// The node's metrics in the Prometheus text format. Serve them with the content type
// `text/plain; version=0.0.4`. Free `*text` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_node_metrics(struct libraft_node *node, const char **text,
                             struct libraft_error **error);

// Opens a node: opens its data directory, recovers the log, and listens for connections. Blocks.
// No group runs yet: see libraft_group_start.
//
// Fails with LIBRAFT_ERR_DIRECTORY_IN_USE, LIBRAFT_ERR_WRONG_IDENTITY, LIBRAFT_ERR_ADDRESS_IN_USE,
// LIBRAFT_ERR_ADDRESS_INVALID, LIBRAFT_ERR_INSECURE_ADDRESS, or an error of the disk.
LIBRAFT_NODISCARD
int32_t libraft_node_open(const struct libraft_node_options *options, struct libraft_node **node,
                          struct libraft_error **error);

// Replaces the cluster keys or the certificate while the node runs, without an election. Nodes
// that are no longer accepted are disconnected. The node must have been opened with credentials.
LIBRAFT_NODISCARD
int32_t libraft_node_set_credentials(struct libraft_node *node,
                                     const struct libraft_credentials *credentials,
                                     struct libraft_error **error);

// Lets the node lead again.
LIBRAFT_NODISCARD
int32_t libraft_node_undrain(struct libraft_node *node, struct libraft_error **error);

// Ends the iteration, also where it is waiting.
LIBRAFT_NODISCARD
int32_t libraft_query_watch_close(struct libraft_query_watch *query_watch,
                                  struct libraft_error **error);

// Closes the watch of a query, and frees its handle.
void libraft_query_watch_free(struct libraft_query_watch *watch);

// Completes when libraft_query_watch_take is worth calling again.
LIBRAFT_NODISCARD
int32_t libraft_query_watch_ready(struct libraft_query_watch *query_watch,
                                  const struct libraft_call_options *how,
                                  struct libraft_call **call, struct libraft_error **error);

// Takes the next answer; NULL if none has arrived. Free `*answer` with libraft_free.
//
// The watch waits through failovers, restarts and restores. After any other error it has ended,
// and fails with LIBRAFT_ERR_CLOSED from then on.
LIBRAFT_NODISCARD
int32_t libraft_query_watch_take(struct libraft_query_watch *watch,
                                 const struct libraft_query_answer **answer,
                                 struct libraft_error **error);

// Gets the queue's file descriptor, which is readable while the queue holds events. Use it with
// poll, epoll, libuv, libevent and the like. When it is readable, call libraft_queue_poll. Never
// read from it, and never close it. On Windows it is a SOCKET, for select, WSAPoll or
// uv_poll_init_socket: only 32 bits of a handle are significant.
LIBRAFT_NODISCARD
int32_t libraft_queue_fd(const struct libraft_queue *queue, int32_t *fd,
                         struct libraft_error **error);

// Frees a queue, and the events of its last poll. Pending calls continue, but their completions
// are lost: see `abandon` in libraft_call_options. Requests that are still in the queue fail. If
// another thread polls the queue, end that first: wake it with a completion, such as that of
// libraft_node_close.
void libraft_queue_free(struct libraft_queue *queue);

// Opens a queue. `options` may be NULL for the defaults.
LIBRAFT_NODISCARD
int32_t libraft_queue_open(const struct libraft_queue_options *options,
                           struct libraft_queue **queue, struct libraft_error **error);

// Takes up to `count_max` items out of the queue; 0 means all that it holds now. An item is a
// call, a request, or the events of one group. This runs the callbacks of those that have one, and
// returns the others. If the queue is empty, it blocks for up to `wait_ms`, which may be 0 or
// LIBRAFT_WAIT_FOREVER, and then succeeds without any. `*events` belongs to the queue, and is
// valid until its next poll.
//
// Fails with LIBRAFT_ERR_BUSY if the queue is being polled, and with LIBRAFT_ERR_CLOSED if it is
// freed meanwhile.
LIBRAFT_NODISCARD
int32_t libraft_queue_poll(struct libraft_queue *queue, size_t count_max, uint64_t wait_ms,
                           const struct libraft_queue_events **events,
                           struct libraft_error **error);

// Removes all backups in a folder of an archive: the `chain` of a backup, or a group's id for
// all of its chains. Fails with LIBRAFT_ERR_NOT_FOUND if there are none. By default the call
// has no timeout.
LIBRAFT_NODISCARD
int32_t libraft_remove_backups(const struct libraft_storage *archive, const char *folder,
                               const struct libraft_call_options *how, struct libraft_call **call,
                               struct libraft_error **error);

// Returns 1 if the request was cancelled: the group has stopped, the node is closing, a restore
// waits for the view that is being saved, or a storage call has timed out. A long-running callback
// should poll this and return early; its result is then ignored. Snapshot reads and writes also
// fail once it is cancelled. Returns 0 otherwise, and 1 for a request that was answered. Any
// callback may pass its request.
int32_t libraft_request_cancelled(const struct libraft_request *request);

// Answers a request to a state machine: one for which a callback returned LIBRAFT_PENDING, or one
// that a queue delivered. `code` is LIBRAFT_OK, or any other number for a failure. A failure stops
// the group on this node; if the request was a query, or to prepare or save a snapshot, only that
// fails. The request becomes invalid, with its entries, data, results, writer and reader.
LIBRAFT_NODISCARD
int32_t libraft_request_complete(struct libraft_request *request, int32_t code,
                                 struct libraft_error **error);

// Sets the reason why a request fails. Call this before you answer the request with a failure: the
// message then becomes part of the error. `message` is a string in UTF-8.
LIBRAFT_NODISCARD
int32_t libraft_request_set_message(struct libraft_request *request, const char *message,
                                    struct libraft_error **error);

// Reports how far an on-disk state machine has applied the log. Call this before you answer a
// LIBRAFT_REQUEST_OPEN request. `applied_index` is the index of the last entry that was applied to
// the state machine's durable state; 0 for a new state machine.
LIBRAFT_NODISCARD
int32_t libraft_request_set_opened(struct libraft_request *request, uint64_t applied_index,
                                   struct libraft_error **error);

// Hands over the snapshot that the program prepared. Call this before you answer a
// LIBRAFT_REQUEST_PREPARE_SNAPSHOT request. The library never dereferences `snapshot`. It passes
// the pointer to save_snapshot, and finally to release_snapshot.
LIBRAFT_NODISCARD
int32_t libraft_request_set_snapshot(struct libraft_request *request, void *snapshot,
                                     struct libraft_error **error);

// Refuses an entry, in place of setting its result. Its caller gets LIBRAFT_ERR_ENTRY_REFUSED with
// a copy of `message`, and the group continues. Like any result, a refusal must be the same on all
// members. It undoes nothing, so check a command before you change the state.
//
// The message is cut after 4096 bytes, and bytes that are not UTF-8 are replaced. A query that is
// refused fails with LIBRAFT_ERR_QUERY_FAILED.
LIBRAFT_NODISCARD
int32_t libraft_results_refuse(struct libraft_results *results, size_t position,
                               const char *message, struct libraft_error **error);

// Sets the result of an entry. `position` is the entry's position in the array of entries that
// `apply` was given. The caller that proposed the entry gets the result with its completion. An
// entry without a result has an empty one. Setting a result again replaces it. Fails with
// LIBRAFT_ERR_TOO_LARGE if the results of the request have more than 256 MiB together.
//
// The answer to a query is the result at position 0.
LIBRAFT_NODISCARD
int32_t libraft_results_set(struct libraft_results *results, size_t position, const void *data,
                            size_t data_len, struct libraft_error **error);

// Sets the log callback of the whole process, in place of the previous one. It gets the records of
// `level` and of all more severe levels. NULL removes it. Without a log callback the library logs
// nothing: it never writes to standard output or standard error by itself. Fails with
// LIBRAFT_ERR_UNSUPPORTED in a Rust program that links the library statically, and has a `tracing`
// subscriber.
LIBRAFT_NODISCARD
int32_t libraft_set_log_callback(int32_t level, libraft_log_callback callback, void *user_data,
                                 libraft_destroy_callback destroy, struct libraft_error **error);

// Gets the metadata of the snapshot that `reader` yields. It belongs to the reader.
LIBRAFT_NODISCARD
int32_t libraft_snapshot_reader_info(const struct libraft_snapshot_reader *reader,
                                     const struct libraft_snapshot_info **info,
                                     struct libraft_error **error);

// Fills `buffer` with the next `capacity` bytes of the state. `*length` is the number of bytes
// that were read, which is less than `capacity` only if the state has ended. Check it: the end of
// the state is not an error.
LIBRAFT_NODISCARD
int32_t libraft_snapshot_reader_read(struct libraft_snapshot_reader *reader, void *buffer,
                                     size_t capacity, size_t *length, struct libraft_error **error);

// Creates the folder `path` with everything that libraft_snapshot_writer_write_folder wrote at
// this position in the state. It must be empty, or not exist yet. Everything in it is durable on
// return. After an error, delete what is in it before you try again. The files of an on-disk state
// are hard-linked where possible, and copied otherwise. Either way they are the program's.
LIBRAFT_NODISCARD
int32_t libraft_snapshot_reader_read_folder(struct libraft_snapshot_reader *reader,
                                            const char *path, struct libraft_error **error);

// Returns 1 if the state is not kept, but only compared with those of other members: see the
// option `state_comparison_interval_ms`. A state machine that always has a hash of its state may
// then write that in place of the state. Returns 0 otherwise, and if `writer` is NULL or not a
// valid handle.
int32_t libraft_snapshot_writer_is_comparison(const struct libraft_snapshot_writer *writer);

// Writes the next `data_len` bytes of the state. The function either takes all of them or fails.
LIBRAFT_NODISCARD
int32_t libraft_snapshot_writer_write(struct libraft_snapshot_writer *writer, const void *data,
                                      size_t data_len, struct libraft_error **error);

// Writes the names and contents of all files and folders below the folder `path`, such as a
// checkpoint of a database. libraft_snapshot_reader_read_folder creates them again. The state may
// have other parts before and after. Nothing in the folder may change meanwhile. Owners,
// permissions and times are not written. Fails with LIBRAFT_ERR_UNSUPPORTED for what is neither a
// file nor a folder, such as a symbolic link.
LIBRAFT_NODISCARD
int32_t libraft_snapshot_writer_write_folder(struct libraft_snapshot_writer *writer,
                                             const char *path, struct libraft_error **error);

// Frees the handle of a storage. A node that was opened with the storage keeps using it.
void libraft_storage_free(struct libraft_storage *storage);

// Creates a storage from the program's callbacks.
LIBRAFT_NODISCARD
int32_t libraft_storage_open(const struct libraft_storage_callbacks *callbacks,
                             struct libraft_storage **storage, struct libraft_error **error);

// Opens a storage that keeps each object in a file below the directory `path`, which is created
// when it is first used. It leaves 32 MiB of the disk free. A `path` of the form
// `s3://bucket/prefix` opens that bucket instead, with the environment variables of AWS. Any other
// scheme is refused. Blocks.
LIBRAFT_NODISCARD
int32_t libraft_storage_open_directory(const char *path, struct libraft_storage **storage,
                                       struct libraft_error **error);

// The version of the loaded library, such as "1.2.3". The string is static.
const char *libraft_version(void);

// The LIBRAFT_VERSION_NUMBER of the loaded library.
int32_t libraft_version_number(void);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  // LIBRAFT_H
