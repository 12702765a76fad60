/*
 * libraft: a library that makes a program a member of a Raft cluster.
 *
 * SPDX-License-Identifier: Apache-2.0
 *
 * A program
 *
 *   1. opens a NODE: an identity, an address and a data directory;
 *   2. starts one or more GROUPS on it, each with a STATE MACHINE: a table of callbacks;
 *   3. PROPOSES entries to a group.
 *
 * Every member of a group applies the same entries in the same order. An acknowledged entry
 * survives the loss of any minority of the voters.
 *
 * A program that needs only keys, watches and locks writes no state machine: see THE STORE.
 * A program whose groups come and go while it runs leaves them to a catalog: see THE CATALOG.
 *
 * This file is generated from the sources in ffi/src; edit those.
 *
 *
 * INSTALL AND LINK
 *
 *   make install PREFIX=/usr/local
 *   cc program.c $(pkg-config --cflags --libs libraft)
 *
 * With CMake, use find_package(libraft) and target_link_libraries(program libraft::libraft).
 *
 * The library runs on Linux, macOS and Windows, with 64-bit pointers. The shared library is
 * libraft.so.1, libraft.1.dylib or raft.dll. It is never unloaded: dlclose leaves it in place.
 *
 *
 * A COMPLETE PROGRAM: a group of one member, whose state is the length of all entries together
 *
 *   #include <inttypes.h>
 *   #include <libraft.h>
 *   #include <stdio.h>
 *
 *   static uint64_t sum;
 *
 *   static int32_t apply(void *user_data, libraft_request *request, const libraft_entry *entries,
 *                        size_t entries_count, libraft_results *results) {
 *     (void)user_data, (void)request;
 *     for (size_t i = 0; i < entries_count; i++) {
 *       sum += entries[i].data_len;
 *       libraft_results_set(results, i, &sum, sizeof(sum), NULL);
 *     }
 *     return LIBRAFT_OK;
 *   }
 *
 *   static int32_t save(void *user_data, libraft_request *request, void *snapshot,
 *                       libraft_snapshot_writer *writer) {
 *     (void)user_data, (void)request, (void)snapshot;
 *     return libraft_snapshot_writer_write(writer, &sum, sizeof(sum), NULL);
 *   }
 *
 *   static int32_t restore(void *user_data, libraft_request *request,
 *                          libraft_snapshot_reader *reader) {
 *     size_t length = 0;
 *     (void)user_data, (void)request;
 *     int32_t code = libraft_snapshot_reader_read(reader, &sum, sizeof(sum), &length, NULL);
 *     return code == LIBRAFT_OK && length != sizeof(sum) ? LIBRAFT_ERR_RESTORE_FAILED : code;
 *   }
 *
 *   int main(void) {
 *     libraft_error *error = NULL;
 *     libraft_node *node = NULL;
 *     libraft_group *group = NULL;
 *     uint64_t index = 0;
 *
 *     libraft_node_options node_options;
 *     libraft_node_options_init(&node_options);
 *     node_options.cluster = "hello";
 *     node_options.node_id = 1;
 *     node_options.directory = "hello-data";
 *     node_options.listen_address = "127.0.0.1:4001";
 *
 *     libraft_initial_member member = {1, "127.0.0.1:4001", {0, 0}};
 *     libraft_group_options group_options;
 *     libraft_group_options_init(&group_options);
 *     group_options.group_id = 1;
 *     group_options.initial_members = &member;
 *     group_options.initial_members_count = 1;
 *
 *     libraft_state_machine machine;
 *     libraft_state_machine_init(&machine);
 *     machine.apply = apply;
 *     machine.save_snapshot = save;
 *     machine.restore_snapshot = restore;
 *
 *     if (libraft_node_open(&node_options, &node, &error) == LIBRAFT_OK &&
 *         libraft_group_start(node, &group_options, &machine, &group, &error) == LIBRAFT_OK &&
 *         libraft_group_wait_ready(group, 10000, &error) == LIBRAFT_OK &&
 *         libraft_group_propose_wait(group, "hello", 5, &index, NULL, NULL, &error) == 0 &&
 *         libraft_node_close(node, &error) == LIBRAFT_OK)
 *       printf("applied at %" PRIu64 ", the sum is %" PRIu64 "\n", index, sum);
 *     else
 *       fprintf(stderr, "%s\n", libraft_error_message(error));
 *     libraft_error_free(error);
 *     libraft_group_free(group);
 *     libraft_node_free(node);
 *     return index == 0;
 *   }
 *
 *
 * ERRORS
 *
 * Most functions return LIBRAFT_OK (0) or one of LIBRAFT_ERR_... The numbers of these codes never
 * change.
 *
 * The last argument of most functions is a `libraft_error **`. If the function fails and the
 * argument is not NULL, the function stores an error object there. Its message says what happened,
 * to what, and what to do about it. Free it with libraft_error_free. On success, the argument is
 * left alone. All other outputs are written only on success. There is no "last error" of a thread.
 *
 * The OUTCOME of a failed call says whether the call had an effect:
 *
 *   LIBRAFT_OUTCOME_REJECTED   It had no effect, and never will have one.
 *   LIBRAFT_OUTCOME_UNKNOWN    It may take effect, now or later. Check the state machine before you
 *                              retry the call.
 *
 *
 * HANDLES AND OWNERSHIP
 *
 * Nodes, groups, queues, requests and similar objects are handles. They have pointer types, so that
 * the compiler can tell them apart, but their values are numbers that the library checks, not
 * addresses. If a handle was freed, never existed, or is of another kind, the function returns
 * LIBRAFT_ERR_INVALID_HANDLE. There can be about a million handles of each kind; above that,
 * functions that create one fail with LIBRAFT_ERR_BUSY.
 *
 * When a function stores a handle in one of its outputs, the caller owns it, and frees it with the
 * function ..._free of its kind. Every ..._free function accepts NULL. Everything that the library
 * passes to a callback is valid only during the call, unless a comment says otherwise.
 *
 * Strings end with a NUL and are UTF-8; paths may contain any bytes. Binary data is a pointer and a
 * length, and the pointer may be NULL if the length is 0. The library copies the strings, bytes and
 * structs that it is given. Times are in milliseconds.
 *
 *
 * STRUCTS
 *
 * Options, statuses, completers, state machines and storages begin with their size. Initialize them
 * with libraft_..._init, which sets the size and the defaults. This is how these structs can grow:
 * a program that was compiled with this header runs with every later libraft.so.1.
 *
 * Structs that are used in arrays (entries, completions, members, changes) never change their size.
 * They have reserved fields, which are zero. Where the program fills in such a struct, it must set
 * them to zero.
 *
 *
 * THREADS
 *
 * Any thread may call any function at any time, even while another thread closes or frees the same
 * object. The comment of each function says whether it blocks. Functions that never block may also
 * be called in callbacks. A function that blocks returns LIBRAFT_ERR_WOULD_DEADLOCK there.
 *
 * Callbacks run on the library's threads. Only the log callback, `destroy`, `release_snapshot` and
 * the callbacks of a storage may also run inside a call that the program makes to the library, and
 * so may a completion of a store, a catalog or a drain after the close. A callback must not unwind:
 * no C++ exception and no longjmp may leave it.
 *
 * Threads that run callbacks take the signal mask of the thread that opened the node, except that
 * they always block SIGPIPE and SIGXFSZ, and never a fault signal such as SIGSEGV. So a crash in a
 * callback reaches the program's crash handler. To keep a signal away from these threads, as
 * sigwait requires, block it before you open the node. The library installs no handler, and its own
 * I/O raises no SIGPIPE in the program, nor on Linux SIGXFSZ.
 *
 * Under ThreadSanitizer, use the suppressions that are installed with the library:
 *
 *   TSAN_OPTIONS=suppressions=/usr/local/share/libraft/libraft.tsan.supp ./program
 *
 * ThreadSanitizer then finds races in the program, and ignores the memory of the shared library.
 *
 *
 * LIFE CYCLE
 *
 *   libraft_node_open     recovers the log and listens for connections
 *   libraft_group_start   forms the group, or resumes it from the data directory
 *   ...
 *   libraft_node_close    stops the groups, completes pending calls, releases the data directory
 *   libraft_node_free     frees the handle; begins to close the node if it is still open
 *
 * If a process has opened a node, a child that it forks can neither use that node nor open another
 * one (LIBRAFT_ERR_FORKED), unless one of the two has a `checkpoint_store`. Fork before you open a
 * node, or call exec in the child. The child holds none of the node's locks and sockets, so it may
 * outlive its parent. Only a store can be used on both sides of a fork: see THE STORE.
 *
 *
 * COMPLETIONS
 *
 * Functions that take a `libraft_completer` return at once, and their call completes later. If the
 * function returns LIBRAFT_OK, the call completes exactly once. Otherwise it does not complete. The
 * completion may arrive before the function returns.
 *
 * The completer says how the completion reaches the program:
 *
 *   - through a callback, which runs on the node's completion thread, or on its event loop if the
 *     completer is `quick`;
 *   - or through a libraft_queue, which has a file descriptor for poll and epoll.
 *
 * Functions named ..._wait block until the call completes, and return its result.
 *
 * In the same way, a state machine can answer a request later: its callback returns
 * LIBRAFT_PENDING, and the program calls libraft_request_complete, from any thread. A libraft_queue
 * can also deliver all requests to a state machine, in place of its callbacks.
 *
 *
 * THE CATALOG
 *
 * A libraft_catalog is a group that every node runs. It records which other groups exist, and which
 * nodes have their replicas. Each node starts the groups that the catalog gives it, and deletes
 * those that it takes away, through the callbacks of a libraft_group_factory. docs/groups.md is the
 * guide.
 *
 *   libraft_catalog_start          starts it on a node, and with it the node's groups
 *   libraft_catalog_create_group   creates a group, if a majority of its members runs
 *   libraft_node_group             gets a group of this node, to propose to it
 *   libraft_catalog_move_replica   moves a replica to another node
 *   libraft_catalog_delete_group   deletes a group and its data on all members
 *
 * The callback `start` gives each group its options and its state machine:
 *
 *   static int32_t start(void *user_data, libraft_request *request,
 *                        const libraft_catalog_group *group, libraft_replica *replica) {
 *     libraft_group_options options;
 *     libraft_group_options_init(&options);
 *     options.group_id = group->group_id;
 *     libraft_state_machine machine = new_room(group->data, group->data_len);
 *     return libraft_replica_set(replica, &options, &machine, NULL);
 *   }
 *
 * Results reach the program as those of THE STORE do.
 *
 * Errors of every call of a catalog. The function itself fails only with
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED or LIBRAFT_ERR_BUSY. All other errors are those of the completion. Any node of
 * the catalog can make any call, if a majority of its voters runs. Otherwise the call fails as a
 * proposal to the catalog's group does. After an error with an unknown outcome, the decision may be
 * recorded. The nodes then carry it out, and keep trying until another call replaces it. A call
 * that is pending when the node closes completes with LIBRAFT_ERR_STOPPED or LIBRAFT_ERR_CLOSED.
 *
 *
 * THE STORE
 *
 * A libraft_store is a replicated key-value store with etcd's data model: revisions, transactions,
 * watches, leases, and locks with fencing tokens. docs/store.md has its guarantees.
 *
 *   libraft_store_open      opens a node that runs a store, or shares it with other processes
 *   libraft_store_range     reads; shorthand: libraft_store_get_wait
 *   libraft_store_txn       writes; shorthands: libraft_store_put_wait and those after it
 *   libraft_store_changes   waits for the changes after a revision
 *   libraft_store_lease     takes a lease, whose end deletes its keys
 *   libraft_store_lock      takes a lock
 *   libraft_store_close     closes it; libraft_store_free frees the handle
 *
 * A key has from 1 byte to 8 KiB, a value up to 2 MiB, and a transaction up to 4 MiB. Calls that
 * are in flight together take effect in any order.
 *
 * Results. The comment of each call says what the `result` of its completion points to. It is
 * aligned for that type, and valid as long as the completion. `index` and `term` are 0. Callbacks
 * run on the completion thread, even if the completer is `quick`. Where a ..._wait function has an
 * output `memory`, that owns the result and all that it points to.
 *
 * Errors of every call of a store, a lease or a lock. The function itself fails only with
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED or LIBRAFT_ERR_BUSY. All other errors are those of the completion. A call
 * waits through elections, and retries where that is safe, for up to `proposal_timeout_ms`. Then it
 * completes with LIBRAFT_ERR_TIMEOUT, or LIBRAFT_ERR_UNREACHABLE if no process runs the node. A
 * write without an idempotency key may then have an unknown outcome. Any call may also complete
 * with LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_TOO_LARGE, LIBRAFT_ERR_BUSY, LIBRAFT_ERR_CLOSED or
 * the error that stopped the group.
 *
 * Fork. The handle of a store from libraft_store_open or libraft_store_attach stays valid in a
 * forked child, which connects to the node at its first call. The child inherits no pending call,
 * lease, lock, queue or result: their handles fail with LIBRAFT_ERR_FORKED. Nothing that it closes
 * or frees affects the parent. A child can take over the node only if it could open one: see LIFE
 * CYCLE.
 */

#ifndef LIBRAFT_H
#define LIBRAFT_H


#include <stddef.h>
#include <stdint.h>

/**
 * The version of the ABI that this header describes. It changes only together with the library's
 * SONAME.
 */
#define LIBRAFT_ABI_VERSION 1

/**
 * An argument is missing, out of range, or contradicts another.
 */
#define LIBRAFT_ERR_INVALID_ARGUMENT 101

/**
 * A handle was freed, was never valid, or is of another kind. Only C has handles.
 */
#define LIBRAFT_ERR_INVALID_HANDLE 102

/**
 * The size in a struct is invalid, or the struct uses fields that this version of the library does
 * not know. Only C has such structs.
 */
#define LIBRAFT_ERR_INVALID_SIZE 103

/**
 * A string is not valid UTF-8.
 */
#define LIBRAFT_ERR_INVALID_UTF8 104

/**
 * A proposal is empty. It needs at least one byte.
 */
#define LIBRAFT_ERR_EMPTY_PROPOSAL 105

/**
 * A proposal, a batch, or the result that the state machine returned, is larger than allowed.
 */
#define LIBRAFT_ERR_TOO_LARGE 106

/**
 * A blocking call was made in a callback, or on another thread of the library, where it would
 * deadlock.
 */
#define LIBRAFT_ERR_WOULD_DEADLOCK 107

/**
 * This process was forked from one that had opened a node. It cannot use that node, nor open
 * another one. Fork before you open a node, or call exec in the child.
 */
#define LIBRAFT_ERR_FORKED 108

/**
 * The address to listen on is not loopback, and connections are neither encrypted nor
 * authenticated. Set `insecure_transport` to allow this.
 */
#define LIBRAFT_ERR_INSECURE_ADDRESS 109

/**
 * This kind of state machine, or this build of the library, does not support the operation.
 */
#define LIBRAFT_ERR_UNSUPPORTED 110

/**
 * Only the leader can do this, and this replica is not the leader. The error names the leader if
 * it is known.
 */
#define LIBRAFT_ERR_NOT_LEADER 201

/**
 * The group has no leader at present. A majority of its voters must run and reach each other to
 * elect one.
 */
#define LIBRAFT_ERR_NO_LEADER 202

/**
 * Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then try
 * again.
 */
#define LIBRAFT_ERR_BUSY 203

/**
 * The call took longer than its timeout. A proposal may still be applied later: the outcome says
 * whether that is possible.
 */
#define LIBRAFT_ERR_TIMEOUT 204

/**
 * A new leader took over before the membership change was committed, so the change was not made.
 * Retry it on the new leader.
 */
#define LIBRAFT_ERR_OVERWRITTEN 205

/**
 * This replica cannot determine the outcome of the proposal, because it received a snapshot
 * instead of the entries. The proposal may have been applied.
 */
#define LIBRAFT_ERR_OUTCOME_LOST 206

/**
 * The group is still forming: some of its initial members have not connected to each other yet.
 */
#define LIBRAFT_ERR_FORMING 207

/**
 * There is no such group on this node.
 */
#define LIBRAFT_ERR_GROUP_NOT_FOUND 301

/**
 * The group already runs on this node.
 */
#define LIBRAFT_ERR_GROUP_EXISTS 302

/**
 * The membership change is impossible. For example, it would leave no voter, or add a member
 * twice.
 */
#define LIBRAFT_ERR_MEMBERSHIP_INVALID 303

/**
 * Another membership change is still in progress.
 */
#define LIBRAFT_ERR_MEMBERSHIP_BUSY 304

/**
 * The node is not a member of the group.
 */
#define LIBRAFT_ERR_UNKNOWN_MEMBER 305

/**
 * The only initial member is another node, or the initial members contradict the data directory.
 * Or they name only this node, and the group has other members, or is asked to add one.
 */
#define LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT 306

/**
 * This replica was removed from the group. If its node is added again, the replica resumes
 * automatically.
 */
#define LIBRAFT_ERR_REMOVED 307

/**
 * A file could not be read or written.
 */
#define LIBRAFT_ERR_IO 401

/**
 * The disk is full. Service resumes automatically when space is available.
 */
#define LIBRAFT_ERR_NO_SPACE 402

/**
 * A file is damaged. The message names the file and the position.
 */
#define LIBRAFT_ERR_CORRUPTED 403

/**
 * Another process, or another node of this process, has the data directory open.
 */
#define LIBRAFT_ERR_DIRECTORY_IN_USE 404

/**
 * The data directory belongs to another cluster or to another node, or the checkpoint store does
 * not match it.
 */
#define LIBRAFT_ERR_WRONG_IDENTITY 405

/**
 * The data directory was written by a newer version of libraft.
 */
#define LIBRAFT_ERR_NEWER_FORMAT 406

/**
 * This user may not read or write the data directory.
 */
#define LIBRAFT_ERR_PERMISSION_DENIED 407

/**
 * Data could not be written durably. The node no longer votes or acknowledges entries: close it,
 * and check the disk.
 */
#define LIBRAFT_ERR_STORAGE_FAILED 408

/**
 * The storage has no object with this name, or the archive has no such backup.
 */
#define LIBRAFT_ERR_NOT_FOUND 409

/**
 * The process or its host is short of file descriptors, memory or threads. Service resumes
 * automatically when they are available.
 */
#define LIBRAFT_ERR_RESOURCE_EXHAUSTED 410

/**
 * `apply` failed, and the group stopped on this node. Every member applies the same entry, so
 * `apply` fails on all of them, and again after a restart. Check a command before you propose it,
 * and let `apply` return errors as results.
 */
#define LIBRAFT_ERR_APPLY_FAILED 501

/**
 * `open` of the state machine failed, so the group did not start on this node.
 */
#define LIBRAFT_ERR_OPEN_FAILED 502

/**
 * The state machine has applied entries that this node's log does not hold.
 */
#define LIBRAFT_ERR_MACHINE_AHEAD 503

/**
 * `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group continues.
 */
#define LIBRAFT_ERR_SAVE_FAILED 504

/**
 * `restore_snapshot` failed, or took too long. The group stopped on this node.
 */
#define LIBRAFT_ERR_RESTORE_FAILED 505

/**
 * `sync` of the state machine failed, and the group stopped on this node.
 */
#define LIBRAFT_ERR_SYNC_FAILED 506

/**
 * The address to listen on is in use.
 */
#define LIBRAFT_ERR_ADDRESS_IN_USE 601

/**
 * An address has the wrong form, or its host name cannot be resolved.
 */
#define LIBRAFT_ERR_ADDRESS_INVALID 602

/**
 * Another node could not be reached. The call had no effect.
 */
#define LIBRAFT_ERR_UNREACHABLE 603

/**
 * A connection was refused during the handshake, because the nodes do not belong together. The
 * message says why.
 */
#define LIBRAFT_ERR_HANDSHAKE_REFUSED 604

/**
 * The node is closed, or was closed while the call was pending.
 */
#define LIBRAFT_ERR_CLOSED 701

/**
 * The group is stopped, or was stopped while the call was pending.
 */
#define LIBRAFT_ERR_STOPPED 702

/**
 * The revision was compacted. Read the current state, and continue from its revision.
 */
#define LIBRAFT_ERR_COMPACTED 801

/**
 * The store has not reached the revision yet.
 */
#define LIBRAFT_ERR_FUTURE_REVISION 802

/**
 * The write would exceed the quota of the store, or its table of idempotency keys is full. Delete
 * keys, wait for compaction or expiry, or raise the limit.
 */
#define LIBRAFT_ERR_QUOTA_EXCEEDED 803

/**
 * The lease has expired or was revoked, or its holder could not renew it in time.
 */
#define LIBRAFT_ERR_LEASE_LOST 804

/**
 * The idempotency key was already used for a different transaction.
 */
#define LIBRAFT_ERR_IDEMPOTENCY_CONFLICT 805

/**
 * The library panicked, which is a defect. The call failed, or the group is out of service. Please
 * report it.
 */
#define LIBRAFT_ERR_PANICKED 901

/**
 * The library detected a state that should be impossible, which is a defect. Please report it.
 */
#define LIBRAFT_ERR_INTERNAL 902

/**
 * The proposal was committed and applied. An error never has this outcome.
 */
#define LIBRAFT_OUTCOME_APPLIED 0

/**
 * The call had no effect, and never will have one. It is safe to retry.
 */
#define LIBRAFT_OUTCOME_REJECTED 1

/**
 * The call may have taken effect, or may still do so. Check the state machine before you retry.
 */
#define LIBRAFT_OUTCOME_UNKNOWN 2

/**
 * This replica's role changed. See `role` and `term`.
 */
#define LIBRAFT_EVENT_ROLE 1

/**
 * The group has a new leader, or none that this replica knows of. See `node_id` and `term`.
 */
#define LIBRAFT_EVENT_LEADER 2

/**
 * A new membership has taken effect. See `index`.
 */
#define LIBRAFT_EVENT_MEMBERSHIP 3

/**
 * This node took a snapshot of its state machine. See `index` and `bytes`.
 */
#define LIBRAFT_EVENT_SNAPSHOT_TAKEN 4

/**
 * This node restored its state machine from a snapshot that another member sent. See `index`.
 */
#define LIBRAFT_EVENT_SNAPSHOT_INSTALLED 5

/**
 * The group is out of service on this node. The group's status says why.
 */
#define LIBRAFT_EVENT_FAILED 6

/**
 * This node is sending a snapshot to another node. The event is emitted at the start of the
 * transfer, then after every 16 MiB, and at the end. See `node_id`, `index`, `bytes` and
 * `total_bytes`.
 */
#define LIBRAFT_EVENT_SNAPSHOT_SENDING 7

/**
 * This node is receiving a snapshot from another node. The event is emitted at the start of the
 * transfer, then after every 16 MiB, and at the end. See `node_id`, `index`, `bytes` and
 * `total_bytes`.
 */
#define LIBRAFT_EVENT_SNAPSHOT_RECEIVING 8

/**
 * The warning in the group's status appeared, changed or disappeared. A warning is a problem that
 * keeps this replica from working normally.
 */
#define LIBRAFT_EVENT_WARNING 9

/**
 * A snapshot transfer to or from this node has made no progress for 10 seconds. It continues if
 * the other node responds within `snapshot_transfer_timeout_ms`. See `node_id`, `index`, `bytes`
 * and `total_bytes`.
 */
#define LIBRAFT_EVENT_SNAPSHOT_STALLED 10

/**
 * A snapshot transfer to or from this node failed. The leader retries, and the transfer resumes
 * from the data already received. See `node_id`, `index`, `bytes`, `total_bytes` and `code`.
 */
#define LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED 11

/**
 * This member's state differs from that of other members after applying the same entries. If no
 * majority has equal states, the event is emitted for each member. See
 * `state_comparison_interval_ms`. See `node_id` and `index`.
 */
#define LIBRAFT_EVENT_STATE_DIFFERS 12

/**
 * The group is forming or starting, or this node waits to be added.
 */
#define LIBRAFT_ROLE_FORMING 0

/**
 * Follows a leader.
 */
#define LIBRAFT_ROLE_FOLLOWER 1

/**
 * Asks the other voters whether they would vote for it.
 */
#define LIBRAFT_ROLE_PRE_CANDIDATE 2

/**
 * Asks the other voters for their votes.
 */
#define LIBRAFT_ROLE_CANDIDATE 3

/**
 * Leads the group.
 */
#define LIBRAFT_ROLE_LEADER 4

/**
 * Receives all entries but does not vote.
 */
#define LIBRAFT_ROLE_LEARNER 5

/**
 * Stopped: by the program, by a failure, or because it was removed from the group.
 */
#define LIBRAFT_ROLE_STOPPED 6

/**
 * Votes.
 */
#define LIBRAFT_MEMBER_VOTER 0

/**
 * Receives all entries but does not vote.
 */
#define LIBRAFT_MEMBER_LEARNER 1

/**
 * Still votes. The membership change in progress demotes or removes it.
 */
#define LIBRAFT_MEMBER_OUTGOING 2

/**
 * Success.
 */
#define LIBRAFT_OK 0

/**
 * A callback of a state machine returns this if it will answer the request later, with
 * libraft_request_complete.
 */
#define LIBRAFT_PENDING 1

/**
 * The size of a buffer for libraft_generate_cluster_key, in bytes.
 */
#define LIBRAFT_CLUSTER_KEY_BYTES 128

/**
 * Adds a node as a learner: it receives all entries but does not vote.
 */
#define LIBRAFT_CHANGE_ADD_LEARNER 1

/**
 * Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
 */
#define LIBRAFT_CHANGE_ADD_VOTER 2

/**
 * Makes a learner a voter, once it has caught up.
 */
#define LIBRAFT_CHANGE_PROMOTE 3

/**
 * Makes a voter a learner.
 */
#define LIBRAFT_CHANGE_DEMOTE 4

/**
 * Removes a member.
 */
#define LIBRAFT_CHANGE_REMOVE 5

/**
 * Changes a member's address.
 */
#define LIBRAFT_CHANGE_SET_ADDRESS 6

/**
 * The state is in memory. At each start of the group, the library rebuilds it from a snapshot and
 * the log. No entries are applied while it is saved.
 */
#define LIBRAFT_MACHINE_IN_MEMORY 0

/**
 * Like LIBRAFT_MACHINE_IN_MEMORY, but the state machine prepares a snapshot quickly, and entries
 * are applied while the snapshot is saved.
 */
#define LIBRAFT_MACHINE_CONCURRENT 1

/**
 * The state machine keeps its own state on disk. At `open`, it reports the index of the last entry
 * that it has applied.
 *
 * - Store the index of the last entry in the same transaction as its effect. Save it with each
 *   snapshot, too: after a restore, `open` must report the index of the restored state.
 * - Automatic snapshots hold no state. They only let the log be compacted. `prepare_snapshot` and
 *   `save_snapshot` are called when another member needs the state.
 * - A power failure may lose the entries applied since the last `sync`. The library then reapplies
 *   them.
 */
#define LIBRAFT_MACHINE_ON_DISK 2

/**
 * Open the state machine. See libraft_open_callback.
 */
#define LIBRAFT_REQUEST_OPEN 1

/**
 * Apply entries. See libraft_apply_callback.
 */
#define LIBRAFT_REQUEST_APPLY 2

/**
 * Make everything that was applied durable. See libraft_sync_callback.
 */
#define LIBRAFT_REQUEST_SYNC 3

/**
 * Prepare a snapshot. See libraft_prepare_snapshot_callback.
 */
#define LIBRAFT_REQUEST_PREPARE_SNAPSHOT 4

/**
 * Write the state, or a prepared snapshot of it. See libraft_save_snapshot_callback.
 */
#define LIBRAFT_REQUEST_SAVE_SNAPSHOT 5

/**
 * Replace the state by a snapshot. See libraft_restore_snapshot_callback.
 */
#define LIBRAFT_REQUEST_RESTORE_SNAPSHOT 6

/**
 * A libraft_range of exactly one key.
 */
#define LIBRAFT_RANGE_KEY 0

/**
 * The keys that start with `key`. An empty prefix selects all keys.
 */
#define LIBRAFT_RANGE_PREFIX 1

/**
 * The keys from `key`, inclusive, to `end`, exclusive.
 */
#define LIBRAFT_RANGE_BETWEEN 2

/**
 * The keys from `key` on.
 */
#define LIBRAFT_RANGE_FROM 3

/**
 * A libraft_compare examines the value of its key. If the key does not exist, it does not hold.
 */
#define LIBRAFT_TARGET_VALUE 1

/**
 * It examines the version. This and the other numbers are 0 if the key does not exist.
 */
#define LIBRAFT_TARGET_VERSION 2

/**
 * It examines the revision that created the key.
 */
#define LIBRAFT_TARGET_CREATE_REVISION 3

/**
 * It examines the revision that last modified the key.
 */
#define LIBRAFT_TARGET_MOD_REVISION 4

/**
 * It examines the id of the key's lease.
 */
#define LIBRAFT_TARGET_LEASE 5

/**
 * The key's field equals the operand of the libraft_compare.
 */
#define LIBRAFT_RELATION_EQUAL 0

/**
 * It differs from the operand.
 */
#define LIBRAFT_RELATION_NOT_EQUAL 1

/**
 * It is less than the operand.
 */
#define LIBRAFT_RELATION_LESS 2

/**
 * It is greater than the operand.
 */
#define LIBRAFT_RELATION_GREATER 3

/**
 * A libraft_operation reads a range.
 */
#define LIBRAFT_OPERATION_GET 1

/**
 * It creates or replaces a key.
 */
#define LIBRAFT_OPERATION_PUT 2

/**
 * It deletes a range.
 */
#define LIBRAFT_OPERATION_DELETE 3

/**
 * It adds to a value that is a signed 64-bit integer in decimal text. A key that does not exist
 * counts as 0. The key keeps its lease.
 */
#define LIBRAFT_OPERATION_INCREMENT 4

/**
 * The key of a libraft_store_event was created or modified.
 */
#define LIBRAFT_STORE_EVENT_PUT 1

/**
 * It was deleted, by a transaction or by the end of its lease.
 */
#define LIBRAFT_STORE_EVENT_DELETE 2

/**
 * A field of libraft_store_limits with this value leaves its limit as it is.
 */
#define LIBRAFT_LIMIT_UNCHANGED 18446744073709551615ull

/**
 * The event delivers completions.
 */
#define LIBRAFT_QUEUE_COMPLETIONS 1

/**
 * The event delivers a request to a state machine.
 */
#define LIBRAFT_QUEUE_REQUEST 2

/**
 * A timeout without limit.
 */
#define LIBRAFT_WAIT_FOREVER 18446744073709551615ull

/**
 * No records.
 */
#define LIBRAFT_LOG_OFF 0

/**
 * Something is out of service.
 */
#define LIBRAFT_LOG_ERROR 1

/**
 * Something went wrong, and the library could handle it.
 */
#define LIBRAFT_LOG_WARN 2

/**
 * Information for operators.
 */
#define LIBRAFT_LOG_INFO 3

/**
 * Information for developers.
 */
#define LIBRAFT_LOG_DEBUG 4

/**
 * All records.
 */
#define LIBRAFT_LOG_TRACE 5

/**
 * Bytes that a function returns, such as the result of a proposal. The caller owns them, and frees
 * them with libraft_bytes_free.
 */
typedef struct libraft_bytes libraft_bytes;

/**
 * The catalog of a cluster, on one node: see THE CATALOG at the top of this file.
 */
typedef struct libraft_catalog libraft_catalog;

/**
 * A store for `checkpoint_store` in libraft_node_options. It is made by
 * libraft_checkpoint_store_open.
 */
typedef struct libraft_checkpoint_store libraft_checkpoint_store;

/**
 * A connector for `connector` in libraft_node_options. It is made by libraft_connector_open.
 */
typedef struct libraft_connector libraft_connector;

/**
 * Why a call failed: a code, an outcome and a message. Functions whose last argument is a
 * `libraft_error **` store one there if they fail and the argument is not NULL. The caller then
 * owns it, and frees it with libraft_error_free.
 */
typedef struct libraft_error libraft_error;

/**
 * One Raft group on one node.
 */
typedef struct libraft_group libraft_group;

/**
 * What a stopped node would find at its next start: the result of libraft_stopped_inspect.
 */
typedef struct libraft_inspection libraft_inspection;

/**
 * A lease that this process holds. Keys that are put with its id are deleted when it ends. A
 * forked child does not hold it.
 */
typedef struct libraft_lease libraft_lease;

/**
 * A lock of a store. The library renews it until it is unlocked or freed. A forked child does not
 * hold it. A holder can lose the lock at any time, for example while it is paused. So guard writes
 * to the store with libraft_lock_guard, and let any other resource refuse a libraft_lock_token
 * that is lower than one it has seen. Nothing else protects an outside resource.
 */
typedef struct libraft_lock libraft_lock;

/**
 * Receives the result of the callback `first`: see libraft_lookup_set. Valid during that call.
 */
typedef struct libraft_lookup libraft_lookup;

/**
 * A list of the members of a group at one moment.
 */
typedef struct libraft_members libraft_members;

/**
 * Collects the names of the objects in a storage: see libraft_names_add. Valid during the call of
 * the callback `list`.
 */
typedef struct libraft_names libraft_names;

/**
 * A node: the membership of a process in a cluster. It has an identity, an address and a data
 * directory, and runs any number of groups.
 */
typedef struct libraft_node libraft_node;

/**
 * A queue that delivers completions, and requests to state machines, without callbacks. The
 * program polls it.
 */
typedef struct libraft_queue libraft_queue;

/**
 * A replica that is about to start. The callback `start` of a libraft_group_factory gives it its
 * options and its state machine, with libraft_replica_set.
 */
typedef struct libraft_replica libraft_replica;

/**
 * A request to a state machine, or to a storage. Valid until it is answered.
 */
typedef struct libraft_request libraft_request;

/**
 * Takes the results of the entries of one apply request: see libraft_results_set.
 */
typedef struct libraft_results libraft_results;

/**
 * Yields the state that restore_snapshot reads. Valid until the request is answered.
 */
typedef struct libraft_snapshot_reader libraft_snapshot_reader;

/**
 * Takes the state that save_snapshot writes. Valid until the request is answered.
 */
typedef struct libraft_snapshot_writer libraft_snapshot_writer;

/**
 * Where snapshots are kept: for `snapshot_storage` in libraft_node_options. It is made by
 * libraft_storage_open or libraft_storage_open_directory.
 */
typedef struct libraft_storage libraft_storage;

/**
 * A replicated key-value store: see THE STORE at the top of this file.
 */
typedef struct libraft_store libraft_store;

/**
 * The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults. Begin
 * with libraft_node_options_init. Strings end with a NUL, and the library copies them.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_node_options_init.
   */
  size_t size;
  /**
   * The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections from nodes of
   * other clusters.
   */
  const char *cluster;
  /**
   * The id of this node, unique within the cluster. From 1 to 2^62 - 1.
   */
  uint64_t node_id;
  /**
   * The data directory. The library creates it if it does not exist. Each node needs its own.
   */
  const char *directory;
  /**
   * The directory for snapshots, for example on another disk. By default, snapshots are kept in
   * the data directory. NULL by default.
   */
  const char *snapshot_directory;
  /**
   * The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
   * free port. NULL, the default, means `127.0.0.1:0`.
   */
  const char *listen_address;
  /**
   * The address that other nodes connect to, if it differs from the address that this node
   * listens on. NULL by default.
   */
  const char *advertised_address;
  /**
   * The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks. By default
   * 100 ms; from 1 ms to 1 min.
   */
  uint64_t tick_ms;
  /**
   * How many ticks a follower waits for a heartbeat before it starts an election. The actual
   * time is random, between this value and twice this value, so that followers do not all start
   * elections at once. By default 10; from 2 to 100,000.
   */
  uint64_t election_ticks;
  /**
   * How many ticks pass between two heartbeats of a leader. Must be less than `election_ticks`.
   * By default 1; from 1 to 10,000.
   */
  uint64_t heartbeat_ticks;
  /**
   * The number of threads that call state machines that are not quick. If callbacks block all of
   * these threads, the library starts more. By default 2; from 1 to 1,024.
   */
  uint64_t apply_threads;
  /**
   * The maximum size of a journal segment. The journal holds the log of all groups, and a
   * segment is one of its files. Segments are smaller while the log is small, and on a small
   * disk. By default 64 MiB; from 1 MiB to 1 GiB.
   */
  uint64_t segment_bytes;
  /**
   * The journal takes at most this many times `segment_bytes` on the disk. When it is full, the
   * library moves the entries that are still needed from the oldest segment to the checkpoint
   * store, and reuses the segment. A burst of more than a quarter of a segment may exceed the
   * limit until that is done. By default 8; from 2 to 4,096.
   */
  uint64_t segments_max;
  /**
   * How much free space the log leaves on its disk. On a small disk it leaves an eighth of the
   * disk, but at least 36 MiB. Proposals that would use this space fail with
   * LIBRAFT_ERR_NO_SPACE. The disk must have at least 64 MiB. By default 64 MiB.
   */
  uint64_t free_bytes_min;
  /**
   * Allows the node to listen on an address that is not loopback without `cluster_key` or
   * `certificate`. Then connections are neither encrypted nor authenticated: anyone who can
   * reach the port can read and change the data. 1 for yes, 0 for no, which is the default.
   */
  int32_t insecure_transport;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * The storage for snapshots, instead of `snapshot_directory`: a database, a bucket, or any
   * other storage that you implement. Nodes may share a storage, since each uses its own object
   * names. NULL by default. You may free the handle after the call.
   */
  libraft_storage *snapshot_storage;
  /**
   * How many bytes of snapshots per second this node may send, to all members together. 0 means
   * no limit. By default 0.
   */
  uint64_t snapshot_send_bytes_per_second;
  /**
   * How many bytes of snapshots per second this node may receive. 0 means no limit. By default
   * 0.
   */
  uint64_t snapshot_receive_bytes_per_second;
  /**
   * The directory for the log, for example on a faster disk. By default, the log is kept in the
   * data directory. To move it, stop the node, and move (do not copy) the folder `log` of the
   * data directory. NULL by default.
   */
  const char *log_directory;
  /**
   * The secret that all nodes of the cluster share. With it, connections between nodes are
   * encrypted, and only nodes that have it can connect. `raftctl cluster-key` generates one. To
   * change the key while the cluster runs, see `cluster_keys`. The value may also list several
   * keys, separated by spaces. NULL by default.
   */
  const char *cluster_key;
  /**
   * An alternative to `cluster_key`: this node's certificate, issued by your own certificate
   * authority. This is the path of a PEM file, or its content. Set `private_key` and
   * `authorities` too. NULL by default.
   */
  const char *certificate;
  /**
   * The private key of `certificate`: the path of a PEM file, or its content. NULL by default.
   */
  const char *private_key;
  /**
   * The certificate authorities whose certificates this node accepts: the path of a PEM file, or
   * its content. NULL by default.
   */
  const char *authorities;
  /**
   * How certificates name the nodes of this cluster: a URI with `{node_id}` as a placeholder for
   * the node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
   * `libraft://{cluster}/node/{node_id}`. NULL by default.
   */
  const char *certificate_name;
  /**
   * Replaces `cluster_key` during key rotation: up to 16 keys. The node authenticates with the
   * first, and accepts nodes that have any of them.
   */
  const char *const *cluster_keys;
  /**
   * How many `cluster_keys` there are.
   */
  size_t cluster_keys_count;
  /**
   * The store for the part of the log that has outlived the journal, instead of sled. Each node
   * needs its own. It must be empty at the first start, and the same one at every later start.
   * NULL by default. You may free the handle after the call.
   */
  libraft_checkpoint_store *checkpoint_store;
  /**
   * How many snapshots this node sends at a time, and how many it receives. Each takes a thread
   * and up to 64 MiB, and each that an on-disk state machine sends holds a view of its state.
   * One peer gets at most half of them, or three quarters for groups that need it for their
   * quorum. By default 8; from 1 to 256.
   */
  uint64_t snapshot_transfers_max;
  /**
   * Opens all connections to other nodes, for example through a proxy or the port of an HTTP
   * server. It gets a node's id and address, and returns a connected socket. It requires
   * `cluster_key` or `certificate`. See `docs/connections.md`. NULL by default. You may free the
   * handle after the call.
   */
  libraft_connector *connector;
  /**
   * The limit on the entry caches, pending proposals and unapplied entries of all groups
   * together. A quarter is for this node's pending proposals, and a thirty-second for caches. A
   * group may hold half of what the others leave, within its own limits, so a busy one does not
   * starve a quiet one. By default 2 GiB; from 1 MiB to 1,024 TiB.
   */
  uint64_t memory_bytes_max;
} libraft_node_options;

/**
 * Called once, when a node has closed or a group has stopped. `code` is LIBRAFT_OK or one of
 * LIBRAFT_ERR_... `error` has the details: it is NULL on success, and otherwise valid only during
 * the call.
 */
typedef void (*libraft_done_callback)(void *user_data, int32_t code, const libraft_error *error);

/**
 * The status of a node. Begin with libraft_node_status_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_node_status_init.
   */
  size_t size;
  /**
   * The cluster's name. Ends with a NUL.
   */
  char cluster[264];
  /**
   * This node's id.
   */
  uint64_t node_id;
  /**
   * Identifies this data directory. If the directory is emptied, the node gets a new
   * incarnation.
   */
  uint8_t incarnation[16];
  /**
   * How many times the data directory has been opened.
   */
  uint64_t boot_counter;
  /**
   * The address that other nodes connect to, with the actual port. Ends with a NUL.
   */
  char address[264];
  /**
   * How many groups run on this node.
   */
  uint64_t groups;
  /**
   * How many other nodes are connected now.
   */
  uint64_t connected_peers;
  /**
   * How many frames (messages between nodes) were refused since the node was opened.
   */
  uint64_t refused_frames;
  /**
   * How many connections were refused since the node was opened.
   */
  uint64_t refused_connections;
  /**
   * The size of the journal's files in bytes.
   */
  uint64_t journal_bytes;
  /**
   * The size of the checkpoint store in bytes. It holds the entries that were moved out of the
   * journal. 0 if the program has supplied a store of its own.
   */
  uint64_t checkpoint_bytes;
  /**
   * How many journal segments are in use.
   */
  uint64_t segments;
  /**
   * Whether new entries are refused because the disk is full. 1 for yes, 0 for no.
   */
  int32_t full;
  /**
   * The error that put the whole node out of service, if there is one. One of LIBRAFT_ERR_...,
   * or LIBRAFT_OK. libraft_node_failure has it in full.
   */
  int32_t failure_code;
  /**
   * Free space on the disk of the log in bytes, as last measured.
   */
  uint64_t free_bytes;
  /**
   * The free space that the log leaves on its disk, in bytes. New entries are refused if they
   * would use it.
   */
  uint64_t free_bytes_min;
  /**
   * The size of the snapshots in bytes.
   */
  uint64_t snapshot_bytes;
  /**
   * How long the current write to the disk has taken so far, in milliseconds. 0 if there is
   * none.
   */
  uint64_t disk_wait_ms;
  /**
   * When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
   * does, as with `cluster_key`.
   */
  uint64_t certificate_expires_seconds;
  /**
   * How many snapshots this node is sending.
   */
  uint64_t sending_snapshots;
  /**
   * How many more wait for their turn: see `snapshot_transfers_max`.
   */
  uint64_t waiting_snapshots;
  /**
   * How many of its groups sleep, because they are idle.
   */
  uint64_t sleeping_groups;
  /**
   * How many of its groups this node leads.
   */
  uint64_t led_groups;
  /**
   * Whether the node keeps leadership away from itself: see `drain`. 1 for yes, 0 for no.
   */
  int32_t drained;
  /**
   * Zero.
   */
  int32_t reserved0;
} libraft_node_status;

/**
 * One of the members that form a group.
 */
typedef struct {
  /**
   * The node's id.
   */
  uint64_t node_id;
  /**
   * The address that the node advertises. Ends with a NUL.
   */
  const char *address;
  /**
   * Zero.
   */
  uint64_t reserved[2];
} libraft_initial_member;

/**
 * The options of a group on one node. Set `group_id`, and set `initial_members` to form a new
 * group; all others have defaults. Begin with libraft_group_options_init. Strings end with a NUL,
 * and the library copies them.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_group_options_init.
   */
  size_t size;
  /**
   * The group's id within the cluster. From 1 to 2^62 - 1.
   */
  uint64_t group_id;
  /**
   * The members that form the group. Give each of them the same full list, in any order, at
   * every start. The group serves no calls until all of them have started. A single-member list
   * is for a group that stays on one node: it refuses further members, and a group that has
   * other members does not start with it. To grow such a group, start it without a list. With an
   * empty list, the group resumes from the data directory, or waits until another member adds
   * this node. Once the group has formed, its membership comes from the data directory, and this
   * list only helps to locate the members. This way, all nodes can move to new addresses at the
   * same time.
   */
  const libraft_initial_member *initial_members;
  /**
   * How many `initial_members` there are.
   */
  size_t initial_members_count;
  /**
   * The maximum size of a proposal. By default 8 MiB; from 1 byte to 32 MiB.
   */
  uint64_t proposal_bytes_max;
  /**
   * How many bytes of this node's proposals may be pending. Above that, calls fail with
   * LIBRAFT_ERR_BUSY. Below it, they wait in a queue while the group is overloaded. By default
   * 256 MiB; from 1 byte to 1 TiB.
   */
  uint64_t pending_bytes_max;
  /**
   * How many calls of this node may be pending: proposals, reads and others. Above that, calls
   * fail with LIBRAFT_ERR_BUSY. By default 1,048,576; from 1 to 4,294,967,296.
   */
  uint64_t pending_count_max;
  /**
   * How many bytes of committed entries may wait to be applied on the leader. Above that,
   * proposals wait. By default 256 MiB.
   */
  uint64_t unapplied_bytes_max;
  /**
   * How many bytes of entries the leader may send to a member before the member acknowledges
   * them. By default 16 MiB; from 64 KiB to 1 TiB.
   */
  uint64_t inflight_bytes_max;
  /**
   * How many bytes of entries are kept in memory, for followers and for the state machine. By
   * default 32 MiB.
   */
  uint64_t entry_cache_bytes;
  /**
   * An automatic snapshot is taken after this many entries. 0 means that the entry count never
   * triggers one. By default 100,000.
   */
  uint64_t snapshot_entries;
  /**
   * An automatic snapshot is taken after this many bytes of log. The limit is at most a quarter
   * of the journal (`segment_bytes` times `segments_max`), and less on a small disk. 0 means
   * that the size of the log never triggers one. By default 128 MiB.
   */
  uint64_t snapshot_log_bytes;
  /**
   * How many entries stay in the log after a snapshot covers them, so that a slightly lagging
   * follower needs no snapshot. Their size is limited to `snapshot_log_bytes`. By default
   * 10,000.
   */
  uint64_t retained_entries;
  /**
   * How long a proposal or a read may be pending before it fails with LIBRAFT_ERR_TIMEOUT. A
   * membership change has the same timeout, which is paused while new voters catch up. By
   * default 10 s; from 1 ms to 1 day.
   */
  uint64_t proposal_timeout_ms;
  /**
   * How long a snapshot transfer to another member may make no progress. After that, the
   * transfer is retried, and resumes where it stopped. A transfer that makes progress has no
   * time limit. A snapshot into the node's own storage counts as failed while its save or `sync`
   * has made no progress for this long. By default 10 min; from 1 ms to 365 days.
   */
  uint64_t snapshot_transfer_timeout_ms;
  /**
   * How long `restore_snapshot` may run without reading from the snapshot. After that, the group
   * stops on this node with LIBRAFT_ERR_RESTORE_FAILED. A restore that keeps reading has no time
   * limit. By default 10 min; from 1 ms to 365 days.
   */
  uint64_t snapshot_restore_timeout_ms;
  /**
   * The leader transfers leadership to the member with the highest priority, as soon as that
   * member is healthy and has caught up, and no snapshot is being sent. If it has repeatedly
   * failed to supply other members, the leader first waits for up to 64 election timeouts. The
   * target of a requested transfer keeps the leadership, whatever its priority. By default 0.
   */
  int64_t priority;
  /**
   * A new group starts from a backup in this archive. Give all initial members the same backup:
   * a member with a different backup, or none, is refused. Members that are added later receive
   * the state from the group. Ignored if the data directory already holds the group. NULL by
   * default. You may free the handle after the call.
   */
  libraft_storage *restore_from;
  /**
   * The index of the backup in `restore_from`. 0 means the newest one. By default 0.
   */
  uint64_t restore_index;
  /**
   * An automatic snapshot is taken when the last one is this old and entries have been applied
   * since. 0 means that age never triggers one. Whatever the trigger, automatic snapshots that
   * block `apply` take at most a tenth of the time, as long as the log has room. By default 0.
   */
  uint64_t snapshot_interval_ms;
  /**
   * How often the members compare their states, if entries have been applied since the last
   * comparison. 0 means never. Use it only if equal states produce identical snapshots, which is
   * not true of an unordered map. Each member writes its state as for a snapshot, and only the
   * hash is kept. If saving blocks `apply`, comparisons take at most a tenth of the time. Set
   * the same value on all members. By default 0.
   */
  uint64_t state_comparison_interval_ms;
  /**
   * For on-disk state machines only: before this member receives a snapshot, it saves its
   * current state, so that only the differences are transferred. This pays off if the network is
   * slower than the disk, and needs space for the old state in the snapshot directory. 1 for
   * yes, 0 for no, which is the default.
   */
  int32_t snapshot_reuse_state;
  /**
   * Requires an operator to replace a member whose data directory was emptied. Otherwise, if
   * connections are authenticated (`cluster_key` or `certificate`), the group readmits the node
   * as a new member, which receives the state and then replaces the old member as a voter. 1 for
   * yes, 0 for no, which is the default.
   */
  int32_t refuse_emptied_nodes;
  /**
   * If the leader has not heard from a voter for this long, a learner that has caught up
   * replaces it. The voter is demoted to a learner, and serves as a standby when it returns. 0
   * means never. By default 0.
   */
  uint64_t standby_after_ms;
  /**
   * Application-defined text that all members of the group can read, such as the address of an
   * HTTP server, so that a follower can redirect clients to the leader. At most 256 bytes. NULL
   * by default.
   */
  const char *member_text;
  /**
   * The newest version that this state machine supports. The active version rises once all
   * members support it, at the same index on all of them, and `apply` sees it with each entry.
   * This allows a rolling upgrade that enables new behaviour only when all members are ready. A
   * member that does not support the active version is refused. By default 0; from 0 to
   * 4,294,967,295.
   */
  uint64_t machine_version;
  /**
   * The leader backs up the group to this archive every `backup_interval_ms`, and verifies each
   * backup. Give all members the same archive, and the same options for it. Several groups of a
   * cluster may share an archive. NULL by default. You may free the handle after the call.
   */
  libraft_storage *backup_to;
  /**
   * How often the group is backed up to `backup_to`. Nothing is added while the state does not
   * change. By default 60 min; from 1 ms to 365 days.
   */
  uint64_t backup_interval_ms;
  /**
   * How many of the newest backups stay in `backup_to`. Older ones are removed once a newer one
   * has been verified, unless `retained_backup_days` keeps them. Backups of other formations of
   * the group are never removed. If both options are 0, all backups stay. By default 0; from 0
   * to 100,000.
   */
  uint64_t retained_backups;
  /**
   * The last backup of each day (UTC) stays in `backup_to`, for this many of the most recent
   * days that have one. By default 0; from 0 to 100,000.
   */
  uint64_t retained_backup_days;
} libraft_group_options;

/**
 * Frees the `user_data` of a callback. Called exactly once, when the library will never use
 * `user_data` again. This may happen inside a call of the program to the library.
 */
typedef void (*libraft_destroy_callback)(void *user_data);

/**
 * Opens the state machine. Called once at each start of the group, before any other callback. An
 * on-disk state machine calls libraft_request_set_opened to report the index of the last entry
 * that it has applied.
 */
typedef int32_t (*libraft_open_callback)(void *user_data, libraft_request *request);

/**
 * A committed entry, which a state machine applies.
 */
typedef struct {
  /**
   * The entry's position in the group's log. Indexes ascend, with gaps where the log holds
   * entries of the library itself.
   */
  uint64_t index;
  /**
   * The term in which the entry was proposed.
   */
  uint64_t term;
  /**
   * The bytes that were proposed. Valid until the request is answered.
   */
  const uint8_t *data;
  /**
   * The length of `data` in bytes.
   */
  size_t data_len;
  /**
   * The active version of the state machine, the same on all members: see `machine_version` in
   * libraft_group_options.
   */
  uint64_t machine_version;
  /**
   * Zero.
   */
  uint64_t reserved;
} libraft_entry;

/**
 * Applies entries, in order, and sets a result for each with libraft_results_set. It must be
 * deterministic: the time, random numbers and the like must come from the entry.
 *
 * A failure stops the group on this node, and sooner or later on all others, since they apply the
 * same entries. If a command may fail, return the error as its result.
 */
typedef int32_t (*libraft_apply_callback)(void *user_data,
                                          libraft_request *request,
                                          const libraft_entry *entries,
                                          size_t entries_count,
                                          libraft_results *results);

/**
 * Makes everything that was applied durable. The library calls this only for on-disk state
 * machines, before it deletes log entries that the state machine has applied: when a snapshot is
 * due or was asked for. It does not call this when the group stops. After a crash, the library
 * reapplies the entries after the index that `open` reports.
 */
typedef int32_t (*libraft_sync_callback)(void *user_data, libraft_request *request);

/**
 * Prepares a snapshot: a view of the state that does not change while more entries are applied.
 * Hand it over with libraft_request_set_snapshot. This callback must be quick, since no entries
 * are applied until the request is answered.
 */
typedef int32_t (*libraft_prepare_snapshot_callback)(void *user_data, libraft_request *request);

/**
 * Writes the state with libraft_snapshot_writer_write. `snapshot` is the view that
 * prepare_snapshot made; write that one. It is NULL for an in-memory state machine, which writes
 * its current state.
 */
typedef int32_t (*libraft_save_snapshot_callback)(void *user_data,
                                                  libraft_request *request,
                                                  void *snapshot,
                                                  libraft_snapshot_writer *writer);

/**
 * Replaces the state by the one that libraft_snapshot_reader_read yields. After a crash, the
 * library may call this again with the same snapshot. An on-disk state machine must make the new
 * state durable before it answers, because the library may then delete its own copy. A crash or a
 * stop can interrupt the restore, and `open` must succeed afterwards: switch states atomically.
 */
typedef int32_t (*libraft_restore_snapshot_callback)(void *user_data,
                                                     libraft_request *request,
                                                     libraft_snapshot_reader *reader);

/**
 * Frees a view that prepare_snapshot made. Called exactly once for each view, whether it was saved
 * or not. This may happen inside a call of the program to libraft_request_complete or
 * libraft_request_set_snapshot.
 */
typedef void (*libraft_release_snapshot_callback)(void *user_data, void *snapshot);

/**
 * The application's state machine: a table of callbacks. Initialize it with
 * libraft_state_machine_init.
 *
 * Each callback for a request returns one of these:
 *
 * - LIBRAFT_OK: the request is done.
 * - LIBRAFT_PENDING: the program answers the request later, with libraft_request_complete.
 *   Everything that the callback was given stays valid until then.
 * - Any other number: the request failed. The group then stops on this node; if the request was to
 *   prepare or save a snapshot, only the snapshot fails.
 *
 * Callbacks may block indefinitely, unless the state machine is quick. Callbacks of one state
 * machine never run at the same time, and the next request comes only after the last one was
 * answered. The only exception is save_snapshot with a prepared snapshot, which runs concurrently
 * with the others.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_state_machine_init.
   */
  size_t size;
  /**
   * Passed to every callback.
   */
  void *user_data;
  /**
   * Frees `user_data`. Called exactly once, when the library will never use `user_data` again.
   * If libraft_group_start fails, it is called before that function returns, unless the pointer
   * to this struct is NULL or the size is impossible: the library then reads nothing else of the
   * struct. May be NULL.
   */
  libraft_destroy_callback destroy;
  /**
   * One of LIBRAFT_MACHINE_...
   */
  int32_t kind;
  /**
   * 1 if `apply` takes only microseconds and never blocks. The node's event loop then calls it
   * directly, which saves two thread switches. Otherwise 0.
   */
  int32_t quick;
  /**
   * If set, this queue delivers the requests, and all callbacks must be NULL except `destroy`
   * and `release_snapshot`. Do not free the queue before the group is stopped. Otherwise NULL.
   */
  libraft_queue *queue;
  /**
   * Required for on-disk state machines. May be NULL for others.
   */
  libraft_open_callback open;
  /**
   * Required for every machine.
   */
  libraft_apply_callback apply;
  /**
   * Required for on-disk state machines.
   */
  libraft_sync_callback sync;
  /**
   * Required for concurrent and on-disk state machines.
   */
  libraft_prepare_snapshot_callback prepare_snapshot;
  /**
   * Required for every machine.
   */
  libraft_save_snapshot_callback save_snapshot;
  /**
   * Required for every machine.
   */
  libraft_restore_snapshot_callback restore_snapshot;
  /**
   * May be NULL.
   */
  libraft_release_snapshot_callback release_snapshot;
} libraft_state_machine;

/**
 * The status of a group's replica on this node. The term and the indexes are 0 until the group has
 * read its log, shortly after its start. Begin with libraft_group_status_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_group_status_init.
   */
  size_t size;
  /**
   * The group's id.
   */
  uint64_t group_id;
  /**
   * This replica's number within the group, which is never reused. 0 while the node waits to be
   * added.
   */
  uint64_t raft_id;
  /**
   * Identifies this formation of the group. A group that is formed again gets a new one. Zero
   * while the group forms.
   */
  uint8_t formation[16];
  /**
   * The current term.
   */
  uint64_t term;
  /**
   * The index of the first entry in the log.
   */
  uint64_t first_index;
  /**
   * The index of the last entry in the log.
   */
  uint64_t last_index;
  /**
   * The index of the last committed entry, as far as this replica knows.
   */
  uint64_t commit_index;
  /**
   * The index up to which the state machine has applied the log.
   */
  uint64_t applied_index;
  /**
   * The index of the newest snapshot; 0 if there is none.
   */
  uint64_t snapshot_index;
  /**
   * How many calls of this node to the group are pending: proposals, reads and others.
   */
  uint64_t pending_proposals;
  /**
   * Bytes of the pending proposals.
   */
  uint64_t pending_bytes;
  /**
   * The leader's node id; 0 if it is not known.
   */
  uint64_t leader_node_id;
  /**
   * The address that the leader advertises to its peers; empty if it is not known.
   */
  char leader_address[264];
  /**
   * The role of this replica in the group. One of LIBRAFT_ROLE_...
   */
  int32_t role;
  /**
   * The error that stopped the group on this node, if there is one. One of LIBRAFT_ERR_..., or
   * LIBRAFT_OK. libraft_group_failure has it in full.
   */
  int32_t failure_code;
  /**
   * A problem that keeps this replica from working normally, if there is one. The replica keeps
   * running, and the warning clears when the problem is resolved. One of LIBRAFT_ERR_..., or
   * LIBRAFT_OK. libraft_group_warning has it in full.
   */
  int32_t warning_code;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * How many bytes of a snapshot this node has received from another member so far. 0 if no
   * transfer is in progress.
   */
  uint64_t received_snapshot_bytes;
  /**
   * The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  uint64_t received_snapshot_total_bytes;
  /**
   * The last index at which the states of all members were compared and found equal. 0 if there
   * is none.
   */
  uint64_t compared_index;
  /**
   * The active version of the state machine: see `machine_version`.
   */
  uint64_t machine_version;
  /**
   * The feature level of the group: which extensions of the log and message formats it uses. It
   * rises when the group first needs a newer one, and every member's libraft supports it.
   */
  uint64_t feature_level;
  /**
   * How many more voters may fail before the group becomes unavailable, as last reported by the
   * leader. 0 if there is no leader.
   */
  uint64_t failures_tolerated;
  /**
   * Whether this replica is in service: it is a member, has a working leader, has caught up, and
   * has no warning. If not, the node's health gives the reason. 1 for yes, 0 for no.
   */
  int32_t healthy;
  /**
   * Whether the group remains available if this replica stops now. False for a voter that knows
   * no leader. 1 for yes, 0 for no.
   */
  int32_t can_stop;
  /**
   * A human-readable description of the membership changes that were requested on this node or
   * initiated by it, and of what they are waiting for. Empty if there are none. Only a leader
   * has any. Ends with a NUL.
   */
  char pending_change[264];
  /**
   * The index of the newest backup in `backup_to` that was verified. Only the leader knows it;
   * on other members it is 0.
   */
  uint64_t backup_index;
  /**
   * How long ago a verified backup in `backup_to` was last known to hold the current state, in
   * milliseconds. It stays low while the group is idle. If no backup is known, this is the time
   * since the member became the leader. Only the leader knows it; on other members it is 0.
   */
  uint64_t backup_age_ms;
  /**
   * Why the last scheduled backup or prune failed, if it did. It is retried. Only the leader
   * knows it. One of LIBRAFT_ERR_..., or LIBRAFT_OK. libraft_group_backup_failure has it in
   * full.
   */
  int32_t backup_failure_code;
  /**
   * Whether this formation began with a restore or a recovery. An earlier formation may then
   * have acknowledged entries that this one lacks. False until the replica knows its members. 1
   * for yes, 0 for no.
   */
  int32_t has_predecessor;
} libraft_group_status;

/**
 * The result of one call, or of one entry of a batch. Everything that it points to is valid for as
 * long as the completion itself: see libraft_completion_callback and libraft_queue_event.
 */
typedef struct {
  /**
   * The `user_data` that the program passed with the call.
   */
  void *user_data;
  /**
   * LIBRAFT_OK, or one of LIBRAFT_ERR_... for the cause of the failure.
   */
  int32_t code;
  /**
   * One of LIBRAFT_OUTCOME_...: whether the call had an effect.
   */
  int32_t outcome;
  /**
   * For a proposal or a membership change, the index of its entry in the log. For a read, the
   * state machine has applied the log at least up to this index. For a snapshot or a backup, its
   * index.
   */
  uint64_t index;
  /**
   * For a proposal or a membership change, the term of its entry; for a backup, its term; 0 for
   * other calls.
   */
  uint64_t term;
  /**
   * The result that the state machine set for the entry; for a backup, a libraft_backup. NULL if
   * it is empty.
   */
  const uint8_t *result;
  /**
   * The length of the result in bytes.
   */
  size_t result_len;
  /**
   * The error with its details; NULL if `code` is LIBRAFT_OK. Do not free it.
   */
  const libraft_error *error;
  /**
   * The position of the entry in its batch; 0 for other calls.
   */
  uint64_t position;
  /**
   * Zero.
   */
  uint64_t reserved[4];
} libraft_completion;

/**
 * Called once for each accepted call. It gets one completion, or for a batch one for each entry,
 * in order. The completions and everything that they point to are valid only during the call.
 */
typedef void (*libraft_completion_callback)(void *user_data,
                                            const libraft_completion *completions,
                                            size_t completions_count);

/**
 * How a call completes: through a callback or through a queue. One completer can serve any number
 * of calls, and can be copied. Initialize it with libraft_completer_init. Functions that take a
 * completer accept NULL if the program does not need the result.
 *
 * ```c
 * libraft_completer completer;
 * libraft_completer_init(&completer);
 * completer.callback = on_proposed;
 * libraft_group_propose(group, "hello", 5, &completer, my_data, &error);
 * ```
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_completer_init.
   */
  size_t size;
  /**
   * The function to call when a call is done; NULL if `queue` is set.
   */
  libraft_completion_callback callback;
  /**
   * The queue that delivers the completions; NULL if `callback` is set.
   */
  libraft_queue *queue;
  /**
   * 1 if the callback takes only microseconds and never blocks. The node's event loop then calls
   * it directly, which saves a thread switch. 0 to have it called on the completion thread.
   */
  int32_t quick;
  /**
   * Zero.
   */
  int32_t reserved;
} libraft_completer;

/**
 * A member of a group.
 */
typedef struct {
  /**
   * The replica's number within the group, which is never reused.
   */
  uint64_t raft_id;
  /**
   * The node's id.
   */
  uint64_t node_id;
  /**
   * Identifies the node's data directory. If the directory is emptied, the node gets a new
   * incarnation.
   */
  uint8_t incarnation[16];
  /**
   * The address that the node advertises. Ends with a NUL.
   */
  const char *address;
  /**
   * One of LIBRAFT_MEMBER_...
   */
  int32_t role;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * The index of the last entry that is known to be in the member's log. Only the leader knows
   * it; on other members it is 0.
   */
  uint64_t match_index;
  /**
   * The index up to which the member's state machine has applied the log, as the member last
   * reported. Only the leader knows it; on other members it is 0.
   */
  uint64_t applied_index;
  /**
   * How long ago the leader last heard from the member, in milliseconds. Only the leader knows
   * it; on other members it is 0.
   */
  uint64_t last_contact_ms;
  /**
   * How many bytes of a snapshot this node has sent to the member so far. 0 if no transfer is in
   * progress.
   */
  uint64_t sent_snapshot_bytes;
  /**
   * The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  uint64_t sent_snapshot_total_bytes;
  /**
   * The index at which the member's state was last found to differ from that of other members. 0
   * if there is none.
   */
  uint64_t different_at_index;
  /**
   * The application-defined text of the member: its `member_text`. Ends with a NUL.
   */
  const char *text;
  /**
   * The newest version of the state machine that the member supports, as it last reported: its
   * `machine_version`.
   */
  uint64_t machine_version;
  /**
   * The highest feature level that the member's libraft supports, as the member last reported.
   * Only the leader knows it; on other members it is 0.
   */
  uint64_t feature_level;
  /**
   * The member's problem, as a human-readable phrase that follows its name: "is behind".
   * Empty if there is none. Only the leader knows it; on other members it is empty. Ends with a
   * NUL.
   */
  const char *problem;
} libraft_member;

/**
 * One step of a membership change. See libraft_group_change_membership for an example.
 */
typedef struct {
  /**
   * One of LIBRAFT_CHANGE_...
   */
  int32_t kind;
  /**
   * 1 to make the change even if fewer than a majority of the new voters respond and have caught
   * up. Such a change can stop the group: force it only if the missing members are permanently
   * lost. Otherwise 0.
   */
  int32_t force;
  /**
   * The node that is added, changed or removed.
   */
  uint64_t node_id;
  /**
   * The address that the node advertises, for steps that add a node or set its address;
   * otherwise NULL. Ends with a NUL.
   */
  const char *address;
  /**
   * Selects the incarnation (data directory) of the node, as in libraft_member; zeros if only
   * one is a member. A node whose directory was emptied appears as two members until the old one
   * is removed. A removal or demotion must then name one of the two.
   */
  uint8_t incarnation[16];
  /**
   * Zero.
   */
  uint64_t reserved;
} libraft_change;

/**
 * Metadata of a snapshot, available before it is read. Begin with libraft_snapshot_info_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_snapshot_info_init.
   */
  size_t size;
  /**
   * The index of the last entry that the snapshot includes. An on-disk state machine may store
   * it as its applied index.
   */
  uint64_t index;
  /**
   * The term of that entry.
   */
  uint64_t term;
  /**
   * The length of the state in bytes.
   */
  uint64_t bytes;
} libraft_snapshot_info;

/**
 * Stores an object atomically: after a crash it must be either complete or absent. The same object
 * may be put again.
 */
typedef int32_t (*libraft_storage_put_callback)(void *user_data,
                                                libraft_request *request,
                                                const char *name,
                                                const void *data,
                                                size_t data_len);

/**
 * Copies an object to `buffer`, and its length to `*length`. `capacity` is enough for every
 * object. Returns LIBRAFT_ERR_NOT_FOUND if there is no object of this name.
 */
typedef int32_t (*libraft_storage_get_callback)(void *user_data,
                                                libraft_request *request,
                                                const char *name,
                                                void *buffer,
                                                size_t capacity,
                                                size_t *length);

/**
 * Removes an object. It is not an error if there is none.
 */
typedef int32_t (*libraft_storage_remove_callback)(void *user_data,
                                                   libraft_request *request,
                                                   const char *name);

/**
 * Calls libraft_names_add for each object whose name begins with `prefix`, which ends with a `/`.
 */
typedef int32_t (*libraft_storage_list_callback)(void *user_data,
                                                 libraft_request *request,
                                                 const char *prefix,
                                                 libraft_names *names);

/**
 * Makes all earlier puts and removals durable.
 */
typedef int32_t (*libraft_storage_sync_callback)(void *user_data, libraft_request *request);

/**
 * A storage that the program implements: a table of callbacks. It keeps the objects of snapshots,
 * which are written once and never changed: in files, in a database or in a bucket. Initialize it
 * with libraft_storage_callbacks_init.
 *
 * Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 bytes. Objects
 * have at most 16 MiB.
 *
 * Each callback returns LIBRAFT_OK, or one of LIBRAFT_ERR_... for the cause of a failure. Any
 * other number counts as LIBRAFT_ERR_IO. LIBRAFT_ERR_NO_SPACE lets the library remove expendable
 * objects, and put the object again. Say why with libraft_request_set_message.
 *
 * The callbacks run on several threads at once, and may block. A node waits for a call for 30 s,
 * and for `list` for 10 minutes. After that the call may keep running, but its result is ignored.
 * The callbacks cannot answer later: LIBRAFT_PENDING is a failure. libraft_backup_find and
 * libraft_backup_remove call them on the thread of their caller, and wait without limit.
 *
 * A storage that fails or blocks only delays snapshots. The library checks every object that it
 * reads, and tries again later or asks another member. But a snapshot is the only durable copy of
 * an in-memory state, so a storage that members share must not lose or expire objects.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_storage_callbacks_init.
   */
  size_t size;
  /**
   * Passed to every callback.
   */
  void *user_data;
  /**
   * Frees `user_data`. Called exactly once, when the library will never use `user_data` again.
   * If libraft_storage_open fails, it is called before that function returns, unless the pointer
   * to this struct is NULL or the size is impossible: the library then reads nothing else of the
   * struct. May be NULL.
   */
  libraft_destroy_callback destroy;
  /**
   * Required.
   */
  libraft_storage_put_callback put;
  /**
   * Required.
   */
  libraft_storage_get_callback get;
  /**
   * Required.
   */
  libraft_storage_remove_callback remove;
  /**
   * Required.
   */
  libraft_storage_list_callback list;
  /**
   * NULL if everything is durable when `put` and `remove` return.
   */
  libraft_storage_sync_callback sync;
} libraft_storage_callbacks;

/**
 * A backup of a group. Begin with libraft_backup_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_backup_init.
   */
  size_t size;
  /**
   * The group's id.
   */
  uint64_t group_id;
  /**
   * The index of the last entry that the state includes.
   */
  uint64_t index;
  /**
   * The term of that entry.
   */
  uint64_t term;
  /**
   * The length of the state in bytes.
   */
  uint64_t bytes;
  /**
   * How many bytes of the state were written to the archive, because it did not have them yet.
   */
  uint64_t written_bytes;
} libraft_backup;

/**
 * A backup and its origin. Later versions may add fields at the end.
 */
typedef struct {
  /**
   * The name of the cluster. Ends with a NUL.
   */
  const char *cluster;
  /**
   * Identifies the formation of the group.
   */
  uint8_t formation[16];
  /**
   * When it was created, in seconds since the Unix epoch; 0 if unknown.
   */
  uint64_t made_at_seconds;
  /**
   * Its group, index and size.
   */
  const libraft_backup *backup;
} libraft_archived_backup;

/**
 * Receives an item of libraft_backup_list: either a `backup`, or the `problem` of a manifest that
 * cannot be read. The other one is NULL. Both are valid only during the call.
 */
typedef void (*libraft_backup_list_callback)(void *user_data,
                                             const libraft_archived_backup *backup,
                                             const char *problem);

/**
 * The keys from `start` on and below `end`, which is greater than `start`.
 */
typedef struct {
  /**
   * The smallest key in the range.
   */
  const uint8_t *start;
  /**
   * Its length in bytes.
   */
  size_t start_len;
  /**
   * The smallest key after the range.
   */
  const uint8_t *end;
  /**
   * Its length in bytes.
   */
  size_t end_len;
} libraft_key_range;

/**
 * Finds the smallest key in `keys`, and passes it with its value to libraft_lookup_set. If there
 * is none, it returns LIBRAFT_OK without that call. It sees every batch whose `write` has
 * returned, and a concurrent batch either completely or not at all.
 */
typedef int32_t (*libraft_checkpoint_first_callback)(void *user_data,
                                                     libraft_request *request,
                                                     const libraft_key_range *keys,
                                                     libraft_lookup *lookup);

/**
 * A key and its value.
 */
typedef struct {
  /**
   * The key.
   */
  const uint8_t *key;
  /**
   * Its length in bytes.
   */
  size_t key_len;
  /**
   * The value.
   */
  const uint8_t *value;
  /**
   * Its length in bytes.
   */
  size_t value_len;
} libraft_key_value;

/**
 * Applies one batch: deletes all keys in the `deleted` ranges, and then stores `puts`. The ranges
 * may overlap, and may cover gigabytes. The keys of `puts` ascend, and may exist.
 *
 * The batch is atomic, also if the call fails or the power does. A crash may lose batches that are
 * not synced, but if one survives, all earlier ones must survive too.
 */
typedef int32_t (*libraft_checkpoint_write_callback)(void *user_data,
                                                     libraft_request *request,
                                                     const libraft_key_range *deleted,
                                                     size_t deleted_count,
                                                     const libraft_key_value *puts,
                                                     size_t puts_count);

/**
 * Makes everything that `first` can see survive a power cut, including the batches of a process
 * that has crashed. The node then overwrites its only other copy.
 */
typedef int32_t (*libraft_checkpoint_sync_callback)(void *user_data, libraft_request *request);

/**
 * A checkpoint store that the program implements: a table of callbacks for an ordered key-value
 * store. It holds the part of a node's log that has outlived the journal: votes, memberships, and
 * entries that are not compacted yet. Initialize it with libraft_checkpoint_callbacks_init.
 *
 * The store is as important as the log directory, and belongs to it from the first start: it must
 * be empty then, and a node refuses any other store later. Nothing else may change its keys, so
 * keep it apart from the state machine's data, which a restore replaces. raftctl cannot open it:
 * offer libraft_stopped_inspect and the functions after it to your operators.
 *
 * Keys have 1 to 32 bytes, and compare as with memcmp; a key sorts before its extensions. A value
 * is never empty. It has at most 64 KiB, except for one value per group, which grows with the
 * group's members and with the terms in its log. A batch usually has less than 5 MiB, and is
 * larger if it holds a large entry or thousands of groups. Arguments are valid until the callback
 * returns.
 *
 * Any thread may call any callback, and the callbacks may block. `first` may run on several
 * threads at once, also during `write` and `sync`. Those two run one at a time. The callbacks must
 * not call the node, and cannot answer later: LIBRAFT_PENDING is a failure.
 *
 * Each callback returns LIBRAFT_OK, or one of LIBRAFT_ERR_...; say why with
 * libraft_request_set_message. A running node tries again after a failed `first`, and after a
 * `write` that fails with LIBRAFT_ERR_RESOURCE_EXHAUSTED. It waits for a call without limit.
 * Meanwhile it is not healthy, and accepts entries until its journal is full. After
 * LIBRAFT_ERR_NO_SPACE from `write` it behaves as on a full disk. Any other error of `write` or
 * `sync` takes the node out of service. LIBRAFT_ERR_CORRUPTED from `first` means that data is
 * lost. An error that lasts while a node is being opened fails the opening.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_checkpoint_callbacks_init.
   */
  size_t size;
  /**
   * Passed to every callback.
   */
  void *user_data;
  /**
   * Frees `user_data`. Called exactly once, when the store's handle and its node are freed. If
   * libraft_checkpoint_store_open fails, it is called before that function returns, unless the
   * pointer to this struct is NULL or the size is impossible. May be NULL.
   */
  libraft_destroy_callback destroy;
  /**
   * Required.
   */
  libraft_checkpoint_first_callback first;
  /**
   * Required.
   */
  libraft_checkpoint_write_callback write;
  /**
   * Required.
   */
  libraft_checkpoint_sync_callback sync;
} libraft_checkpoint_callbacks;

/**
 * Connects to the node `node_id`: sets `*descriptor` to a connected TCP or Unix stream socket, and
 * returns LIBRAFT_OK. `address` is the address that the node is listed with, or that it
 * advertises; the library does not resolve it. The next byte that is read from the socket must
 * come from that node. On Windows a descriptor is a SOCKET, cast to int.
 *
 * **Threads**: threads of the library, several at once, and at most four for one node. The call
 * may block, but needs a timeout of its own. The library gives up on it after an election timeout,
 * though not before two seconds, and closes a socket that comes later. Closing the node waits for
 * it for one second, so it may still run afterwards: free `user_data` only in `destroy`.
 * **Ownership**: after LIBRAFT_OK the library owns the socket, and changes its options. After any
 * other result it ignores `*descriptor`. `request` and `address` are valid until the call returns.
 * **Errors**: return any error code, after libraft_request_set_message. The node then counts as
 * unreachable, with the message as the reason, and is dialed again later.
 */
typedef int32_t (*libraft_connect_callback)(void *user_data,
                                            libraft_request *request,
                                            uint64_t node_id,
                                            const char *address,
                                            int *descriptor);

/**
 * A stopped node.
 */
typedef struct {
  /**
   * The name of the cluster. Ends with a NUL.
   */
  const char *cluster;
  /**
   * The node's id.
   */
  uint64_t node_id;
  /**
   * Identifies the data directory.
   */
  uint8_t incarnation[16];
  /**
   * Why the node does not start, if a member has reported its directory as rolled back or
   * copied; otherwise empty. Ends with a NUL.
   */
  const char *mark;
  /**
   * How many groups the node holds.
   */
  size_t groups_count;
} libraft_stopped_node;

/**
 * A group in the directory of a stopped node.
 */
typedef struct {
  /**
   * The group's id.
   */
  uint64_t group_id;
  /**
   * The number of this node's replica within the group; 0 if it waits to be added.
   */
  uint64_t raft_id;
  /**
   * Identifies the formation of the group.
   */
  uint8_t formation[16];
  /**
   * How often the group was recovered from the loss of its majority.
   */
  uint64_t recoveries;
  /**
   * The replica's current term.
   */
  uint64_t term;
  /**
   * The last entry known to be committed. Later entries may be committed too.
   */
  uint64_t commit_index;
  /**
   * The first entry in the log; `last_index` + 1 if the log is empty.
   */
  uint64_t first_index;
  /**
   * The last entry in the log, or in the snapshot before it.
   */
  uint64_t last_index;
  /**
   * The term of that entry.
   */
  uint64_t last_term;
  /**
   * The index of the newest snapshot in the snapshot directory; 0 if there is none.
   */
  uint64_t snapshot_index;
  /**
   * 1 if the state machine needs a snapshot to start, and the directory has none that the log
   * continues. The state is then lost, unless the program has a `snapshot_storage`. Otherwise 0.
   */
  int32_t lacks_snapshot;
  /**
   * Zero.
   */
  int32_t reserved0;
} libraft_stopped_group;

/**
 * What the catalog records of a group.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * The group's id.
   */
  uint64_t group_id;
  /**
   * Higher than that of any earlier group of the catalog, and less than 2^48.
   */
  uint64_t generation;
  /**
   * The nodes that have its voters, or are to get them, in ascending order. There are none in
   * `delete_state`.
   */
  const uint64_t *members;
  /**
   * How many `members` there are.
   */
  size_t members_count;
  /**
   * The nodes that keep their replicas until a move is complete.
   */
  const uint64_t *leaving;
  /**
   * How many nodes are `leaving`.
   */
  size_t leaving_count;
  /**
   * 1 if exactly `members` vote. 0 while the group forms, moves, or takes an emptied node back.
   */
  int32_t settled;
  /**
   * Zero.
   */
  int32_t reserved;
  /**
   * Why the last attempt to settle has failed; empty if none has. It is repeated. Ends with a
   * NUL.
   */
  const char *problem;
  /**
   * The `data` with which it was created, followed by a NUL.
   */
  const void *data;
  /**
   * The length of `data` in bytes, without that NUL.
   */
  size_t data_len;
} libraft_catalog_group;

/**
 * Supplies the options and the state machine of a group that is about to start on this node: after
 * its creation, a move, or a restart of the node. It calls libraft_replica_set.
 */
typedef int32_t (*libraft_group_start_callback)(void *user_data,
                                                libraft_request *request,
                                                const libraft_catalog_group *group,
                                                libraft_replica *replica);

/**
 * Deletes the state of a group that was deleted or moved away, durably. Its state machine has been
 * destroyed, and its log and snapshots are gone. The id does not start on this node again until
 * this has succeeded.
 *
 * It is repeated after a crash, and also called if the group never started here. So a state that
 * does not exist is no error.
 */
typedef int32_t (*libraft_group_delete_callback)(void *user_data,
                                                 libraft_request *request,
                                                 const libraft_catalog_group *group);

/**
 * Supplies the state machines of the groups that the catalog gives this node, and deletes their
 * states: a table of callbacks. Initialize it with libraft_group_factory_init.
 *
 * Each call has a thread of the library, and may block. Up to 32 run at once, never two for one
 * group id. Closing the node waits for them.
 *
 * A callback returns LIBRAFT_OK, or any error code after libraft_request_set_message. It cannot
 * answer later. After an error the node fails its health check, and the call is repeated.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_group_factory_init.
   */
  size_t size;
  /**
   * Passed to every callback.
   */
  void *user_data;
  /**
   * Frees `user_data`. Called exactly once, when the catalog has stopped and no callback runs;
   * at the latest, when the node closes. The state machines that `start` has supplied may
   * outlive it. If libraft_catalog_start fails, it is called before that function returns,
   * unless the pointer to this struct is NULL or the size is impossible. May be NULL.
   */
  libraft_destroy_callback destroy;
  /**
   * Required.
   */
  libraft_group_start_callback start;
  /**
   * May be NULL if no state machine keeps anything outside the library.
   */
  libraft_group_delete_callback delete_state;
} libraft_group_factory;

/**
 * A group that is to be created. Initialize it with libraft_group_spec_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_group_spec_init.
   */
  size_t size;
  /**
   * Its id, which no other group of the cluster has, in the catalog or outside.
   */
  uint64_t group_id;
  /**
   * The nodes of its voters. Each is a member of the catalog, and a majority must run.
   */
  const uint64_t *members;
  /**
   * How many `members` there are: 1 to 15.
   */
  size_t members_count;
  /**
   * Application-defined bytes that every node can read, such as the kind of the group or its
   * range of keys. They never change.
   */
  const void *data;
  /**
   * The length of `data` in bytes: at most 4 KiB.
   */
  size_t data_len;
  /**
   * The version of its state machine from the first entry on. It rises later, as that of any
   * group: see `machine_version` in libraft_group_options.
   */
  uint64_t machine_version;
} libraft_group_spec;

/**
 * All groups of a catalog.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * The groups, sorted by id. These are pointers, so that the struct of a group can grow.
   */
  const libraft_catalog_group *const *groups;
  /**
   * How many `groups` there are.
   */
  size_t groups_count;
} libraft_catalog_groups;

/**
 * A set of adjacent keys of a store. Keys are compared as bytes. Its size never changes.
 *
 * ```c
 * libraft_range flags = {.kind = LIBRAFT_RANGE_PREFIX, .key = "flags/", .key_len = 6};
 * ```
 */
typedef struct {
  /**
   * One of LIBRAFT_RANGE_...
   */
  int32_t kind;
  /**
   * Zero.
   */
  int32_t reserved;
  /**
   * The key, the prefix, or the start.
   */
  const void *key;
  /**
   * Its length in bytes.
   */
  size_t key_len;
  /**
   * The end of LIBRAFT_RANGE_BETWEEN; otherwise NULL.
   */
  const void *end;
  /**
   * Its length in bytes.
   */
  size_t end_len;
} libraft_range;

/**
 * A read of a range. Initialize it with libraft_query_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_query_init.
   */
  size_t size;
  /**
   * The keys to read.
   */
  libraft_range range;
  /**
   * Reads the keys as they were at this revision. 0 means the current one.
   */
  uint64_t revision;
  /**
   * Returns at most this many items. 0 means no limit.
   */
  uint64_t limit;
  /**
   * 1 to omit the values.
   */
  int32_t keys_only;
  /**
   * 0 for a linearizable read. 1 reads what this member has applied, without asking the leader,
   * so the result may be stale.
   */
  int32_t local;
} libraft_query;

/**
 * A key of a store and its value, at some revision. Both are followed by a NUL, which their
 * lengths do not count, so text can be used as a string.
 */
typedef struct {
  /**
   * The key. Never empty.
   */
  const char *key;
  /**
   * Its length in bytes.
   */
  size_t key_len;
  /**
   * The value. Empty if only keys were asked for; never NULL.
   */
  const char *value;
  /**
   * Its length in bytes.
   */
  size_t value_len;
  /**
   * The revision that created the key.
   */
  uint64_t create_revision;
  /**
   * The revision that last modified the key.
   */
  uint64_t mod_revision;
  /**
   * How many times the key was put since it was created.
   */
  uint64_t version;
  /**
   * The id of the lease whose end deletes the key; 0 if there is none.
   */
  uint64_t lease;
  /**
   * Zero.
   */
  uint64_t reserved[2];
} libraft_item;

/**
 * The result of a read of a range.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * In ascending order of their keys.
   */
  const libraft_item *items;
  /**
   * How many `items` there are.
   */
  size_t items_count;
  /**
   * How many keys the range has, regardless of the limit.
   */
  uint64_t count;
  /**
   * The revision of the store when the read began. Unless the query named another, the items are
   * those of this revision, and libraft_store_changes after it misses no change.
   */
  uint64_t revision;
  /**
   * 1 if the limit has cut off further items.
   */
  int32_t more;
  /**
   * Zero.
   */
  int32_t reserved;
} libraft_page;

/**
 * A condition of a transaction, on one key.
 */
typedef struct {
  /**
   * One of LIBRAFT_TARGET_...: the field of the key.
   */
  int32_t target;
  /**
   * One of LIBRAFT_RELATION_...: how it must relate to the operand.
   */
  int32_t relation;
  /**
   * The key.
   */
  const void *key;
  /**
   * Its length in bytes.
   */
  size_t key_len;
  /**
   * The operand of LIBRAFT_TARGET_VALUE.
   */
  const void *value;
  /**
   * Its length in bytes.
   */
  size_t value_len;
  /**
   * The operand of the other targets.
   */
  uint64_t number;
  /**
   * Zero.
   */
  uint64_t reserved[2];
} libraft_compare;

/**
 * One step of a transaction. Fields that its kind does not use are ignored.
 */
typedef struct {
  /**
   * One of LIBRAFT_OPERATION_...
   */
  int32_t kind;
  /**
   * For a get, as in libraft_query.
   */
  int32_t keys_only;
  /**
   * The keys. A put or an increment needs LIBRAFT_RANGE_KEY.
   */
  libraft_range range;
  /**
   * For a put, the new value.
   */
  const void *value;
  /**
   * Its length in bytes.
   */
  size_t value_len;
  /**
   * For a put, the id of the lease whose end deletes the key. With 0, the key loses any lease
   * that it had.
   */
  uint64_t lease;
  /**
   * For an increment, what to add; may be negative.
   */
  int64_t amount;
  /**
   * For a get, as in libraft_query.
   */
  uint64_t revision;
  /**
   * For a get, as in libraft_query.
   */
  uint64_t limit;
  /**
   * Zero.
   */
  uint64_t reserved[4];
} libraft_operation;

/**
 * An atomic "if, then, else". Each of the three arrays may have up to 128 elements. Initialize it
 * with libraft_txn_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_txn_init.
   */
  size_t size;
  /**
   * The transaction succeeds if all of these hold.
   */
  const libraft_compare *compares;
  /**
   * How many `compares` there are.
   */
  size_t compares_count;
  /**
   * Executed in order if it succeeds. Later operations see the effects of earlier ones. No key
   * may be written twice.
   */
  const libraft_operation *then;
  /**
   * How many operations `then` has.
   */
  size_t then_count;
  /**
   * Executed instead if it does not succeed.
   */
  const libraft_operation *otherwise;
  /**
   * How many operations `otherwise` has.
   */
  size_t otherwise_count;
  /**
   * NULL, or a key with which the transaction is applied at most once: a repetition through any
   * member returns the first result, within `idempotency_window_ms`. The store then retries by
   * itself when the outcome is unknown.
   */
  const void *idempotency_key;
  /**
   * Its length in bytes.
   */
  size_t idempotency_key_len;
} libraft_txn;

/**
 * The result of one libraft_operation. Fields that its kind does not use are zero.
 */
typedef struct {
  /**
   * One of LIBRAFT_OPERATION_...
   */
  int32_t kind;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * For a get, the items.
   */
  const libraft_page *page;
  /**
   * For a delete, how many keys were deleted.
   */
  uint64_t deleted;
  /**
   * For an increment, the new value.
   */
  int64_t value;
  /**
   * Zero.
   */
  uint64_t reserved[4];
} libraft_operation_result;

/**
 * The result of a transaction.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * 1 if all comparisons held.
   */
  int32_t succeeded;
  /**
   * Zero.
   */
  int32_t reserved;
  /**
   * One for each operation of the branch that was executed.
   */
  const libraft_operation_result *results;
  /**
   * How many `results` there are.
   */
  size_t results_count;
  /**
   * The revision of the store after the transaction.
   */
  uint64_t revision;
} libraft_txn_result;

/**
 * One change of one key.
 */
typedef struct {
  /**
   * One of LIBRAFT_STORE_EVENT_...
   */
  int32_t kind;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * The key after the change. Its `mod_revision` is the revision of the change. After a
   * deletion, the value is empty and the other numbers are 0.
   */
  libraft_item item;
  /**
   * The key before the change; NULL if it did not exist.
   */
  const libraft_item *previous;
  /**
   * Zero.
   */
  uint64_t reserved[2];
} libraft_store_event;

/**
 * A part of the history of a range.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * In the order in which they were applied. A revision is never split between two results.
   */
  const libraft_store_event *events;
  /**
   * How many `events` there are.
   */
  size_t events_count;
  /**
   * The revision through which the events are complete. Continue after it.
   */
  uint64_t revision;
} libraft_changes;

/**
 * The status of a lease.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * The lease's id.
   */
  uint64_t id;
  /**
   * The TTL that was granted.
   */
  uint64_t ttl_ms;
  /**
   * An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
   * the holder must use libraft_lease_valid_for_ms.
   */
  uint64_t remaining_ms;
  /**
   * The keys that its end will delete, in order. Only `key` and `key_len` of the items are set.
   */
  const libraft_item *keys;
  /**
   * How many `keys` there are.
   */
  size_t keys_count;
} libraft_lease_info;

/**
 * How to take a lock. Initialize them with libraft_lock_options_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_lock_options_init.
   */
  size_t size;
  /**
   * How long the lock outlives a holder that has crashed or is cut off. By default 10 seconds;
   * at most `lock_ttl_ms_max`.
   */
  uint64_t ttl_ms;
  /**
   * What libraft_store_holder shows to others, such as the address of an elected leader.
   */
  const void *value;
  /**
   * Its length in bytes.
   */
  size_t value_len;
  /**
   * How long libraft_store_lock waits. By default LIBRAFT_WAIT_FOREVER.
   */
  uint64_t timeout_ms;
} libraft_lock_options;

/**
 * The status of a store, as one member has applied it. Initialize it with
 * libraft_store_status_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_store_status_init.
   */
  size_t size;
  /**
   * The current revision.
   */
  uint64_t revision;
  /**
   * The oldest revision that can be read; 0 if nothing was compacted.
   */
  uint64_t compacted_revision;
  /**
   * The index of the last entry that the store has applied.
   */
  uint64_t applied_index;
  /**
   * How many keys exist.
   */
  uint64_t keys;
  /**
   * What the keys, their history and the leases count toward the quota.
   */
  uint64_t used_bytes;
  /**
   * The part of `used_bytes` that a compaction would free.
   */
  uint64_t history_bytes;
  /**
   * How many leases exist, including those of locks.
   */
  uint64_t leases;
  /**
   * How many watchers are waiting for a change on this member.
   */
  uint64_t watchers;
  /**
   * How many idempotency keys are kept.
   */
  uint64_t idempotency_keys;
  /**
   * What they count toward `idempotency_bytes_max`.
   */
  uint64_t idempotency_bytes;
  /**
   * The limit in force: see libraft_store_limits.
   */
  uint64_t quota_bytes;
  /**
   * The limit in force: see libraft_store_limits.
   */
  uint64_t history_ms;
  /**
   * The limit in force: see libraft_store_limits.
   */
  uint64_t idempotency_window_ms;
  /**
   * The limit in force: see libraft_store_limits.
   */
  uint64_t idempotency_bytes_max;
  /**
   * The limit in force: see libraft_store_limits.
   */
  uint64_t lock_ttl_ms_max;
} libraft_store_status;

/**
 * New limits for a store. They are replicated state, so that all members decide alike.
 * libraft_store_limits_init sets them all to LIBRAFT_LIMIT_UNCHANGED.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_store_limits_init.
   */
  size_t size;
  /**
   * Puts and new leases are refused if the keys, their history and the leases would take more
   * memory than this. 1 GiB in a new store.
   */
  uint64_t quota_bytes;
  /**
   * History is compacted when it is older than this, or earlier near the quota. 0 means never by
   * age. Five minutes in a new store.
   */
  uint64_t history_ms;
  /**
   * An idempotency key is kept for at least this long. Ten minutes in a new store.
   */
  uint64_t idempotency_window_ms;
  /**
   * New idempotency keys are refused if the keys and their results would take more memory than
   * this. 256 MiB in a new store.
   */
  uint64_t idempotency_bytes_max;
  /**
   * The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long.
   * 60 seconds in a new store.
   */
  uint64_t lock_ttl_ms_max;
} libraft_store_limits;

/**
 * The health of a node. The fields mean the same as the outputs of libraft_node_health.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * 1 if the node and all of its groups are in service.
   */
  int32_t healthy;
  /**
   * 1 if every group of the node remains available if the node stops now.
   */
  int32_t can_stop;
  /**
   * One line of text for each cause. Ends with a NUL.
   */
  const char *problems;
} libraft_health;

/**
 * The options of a queue. Initialize them with libraft_queue_options_init.
 */
typedef struct {
  /**
   * The size of this struct in bytes; set by libraft_queue_options_init.
   */
  size_t size;
  /**
   * How many calls may be pending, or completed but not yet taken out by libraft_queue_poll.
   * Each entry of a batch counts as one. Above that, calls fail with LIBRAFT_ERR_BUSY. By
   * default 65,536.
   */
  uint64_t completions_max;
  /**
   * How many bytes of results may wait in the queue. Above that, calls fail with
   * LIBRAFT_ERR_BUSY. By default 64 MiB.
   */
  uint64_t result_bytes_max;
} libraft_queue_options;

/**
 * A request that a queue delivers. It contains what a callback would get as arguments. Answer it
 * with libraft_request_complete.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * One of LIBRAFT_REQUEST_...
   */
  int32_t kind;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * The group that the state machine belongs to.
   */
  uint64_t group_id;
  /**
   * The `user_data` of the state machine.
   */
  void *user_data;
  /**
   * The handle of the request, for libraft_request_complete.
   */
  libraft_request *request;
  /**
   * For LIBRAFT_REQUEST_APPLY, the entries to apply; otherwise NULL.
   */
  const libraft_entry *entries;
  /**
   * How many `entries` there are.
   */
  size_t entries_count;
  /**
   * For LIBRAFT_REQUEST_APPLY, takes the results of the entries; otherwise NULL.
   */
  libraft_results *results;
  /**
   * For LIBRAFT_REQUEST_SAVE_SNAPSHOT, the snapshot that the program prepared; NULL for an
   * in-memory state machine.
   */
  void *snapshot;
  /**
   * For LIBRAFT_REQUEST_SAVE_SNAPSHOT, takes the state; otherwise NULL.
   */
  libraft_snapshot_writer *writer;
  /**
   * For LIBRAFT_REQUEST_RESTORE_SNAPSHOT, yields the state; otherwise NULL.
   */
  libraft_snapshot_reader *reader;
} libraft_request_info;

/**
 * An event that libraft_queue_poll took out of a queue.
 */
typedef struct {
  /**
   * One of LIBRAFT_QUEUE_...
   */
  int32_t kind;
  /**
   * Zero.
   */
  int32_t reserved0;
  /**
   * For LIBRAFT_QUEUE_COMPLETIONS, one completion, or for a batch one for each entry, in order;
   * otherwise NULL. Valid until the next libraft_queue_poll or libraft_queue_free of this queue.
   */
  const libraft_completion *completions;
  /**
   * How many `completions` there are.
   */
  size_t completions_count;
  /**
   * For LIBRAFT_QUEUE_REQUEST, the request; otherwise NULL. Valid until
   * libraft_request_complete.
   */
  const libraft_request_info *request;
  /**
   * Zero.
   */
  uint64_t reserved[4];
} libraft_queue_event;

/**
 * Something that happened to a group on this node. Fields that do not belong to this kind of event
 * are zero.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * The group's id.
   */
  uint64_t group_id;
  /**
   * One of LIBRAFT_EVENT_... A newer library may send others: ignore them.
   */
  int32_t kind;
  /**
   * The replica's new role. One of LIBRAFT_ROLE_...
   */
  int32_t role;
  /**
   * The current term.
   */
  uint64_t term;
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  uint64_t index;
  /**
   * The leader; the node that sends or receives the snapshot; or the one whose state differs. 0
   * if there is none.
   */
  uint64_t node_id;
  /**
   * The size of the snapshot; during a transfer, the bytes sent or received so far.
   */
  uint64_t bytes;
  /**
   * The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  uint64_t total_bytes;
  /**
   * The cause. The log of the process has the message. One of LIBRAFT_ERR_...
   */
  int32_t code;
  /**
   * Zero.
   */
  int32_t reserved0;
} libraft_event;

/**
 * Called for each event of a group: in order, and one at a time. `event` is valid only during the
 * call.
 */
typedef void (*libraft_event_callback)(void *user_data, const libraft_event *event);

/**
 * A log record of the library. Its strings are in UTF-8, end with a NUL, and are valid only during
 * the call.
 */
typedef struct {
  /**
   * The size of this struct in bytes, as the library knows it.
   */
  size_t size;
  /**
   * One of LIBRAFT_LOG_...
   */
  int32_t level;
  /**
   * The line in the library's source code; 0 if it is not known.
   */
  uint32_t line;
  /**
   * The module of the library that logs the record.
   */
  const char *target;
  /**
   * What happened, and to what, in the form "message key=value ...".
   */
  const char *message;
} libraft_log_record;

/**
 * Called for each log record. Calls may come from any thread, from several threads at once, and
 * inside a call of the program to the library. The callback must not block for long. It must not
 * call any function of the library except libraft_set_log_callback. Records that are logged during
 * the callback are lost.
 */
typedef void (*libraft_log_callback)(void *user_data, const libraft_log_record *record);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * The version of the loaded library, such as "1.2.3".
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the string belongs to the library and stays valid until the process ends.
 * **Errors**: none.
 */
const char *libraft_version(void);

/**
 * The ABI version of the loaded library. Compare it with LIBRAFT_ABI_VERSION, which the program
 * was compiled with.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none.
 */
int32_t libraft_abi_version(void);

/**
 * The code of the error, one of LIBRAFT_ERR_... The failed function returned the same code.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_INVALID_HANDLE if `error` is NULL or not a valid handle.
 */
int32_t libraft_error_code(const libraft_error *error);

/**
 * Whether the failed call had an effect: LIBRAFT_OUTCOME_REJECTED or LIBRAFT_OUTCOME_UNKNOWN.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; LIBRAFT_OUTCOME_UNKNOWN if `error` is NULL or not a valid handle.
 */
int32_t libraft_error_outcome(const libraft_error *error);

/**
 * A human-readable message, in UTF-8: what happened, to what, and what to do about it. The wording
 * may change between versions, so do not parse it.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the string belongs to the error object, and is valid until libraft_error_free.
 * **Errors**: none; an empty string if `error` is NULL or not a valid handle.
 */
const char *libraft_error_message(const libraft_error *error);

/**
 * 1 if the same call may succeed if it is retried, without the risk of applying anything twice;
 * otherwise 0.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if `error` is NULL or not a valid handle.
 */
int32_t libraft_error_retriable(const libraft_error *error);

/**
 * Gets the leader that the error names: its node id, and the address that it advertises to other
 * nodes. Either output may be NULL.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the address belongs to the error object, and is valid until libraft_error_free.
 * **Errors**: LIBRAFT_ERR_NO_LEADER if the error names no leader, LIBRAFT_ERR_INVALID_ARGUMENT if
 * `error` is NULL, LIBRAFT_ERR_INVALID_HANDLE.
 */
int32_t libraft_error_leader(const libraft_error *error, uint64_t *node_id, const char **address);

/**
 * Frees an error object. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. The strings of the error become invalid.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_error_free(libraft_error *error);

/**
 * The name of a code, such as "NOT_LEADER" for LIBRAFT_ERR_NOT_LEADER. For LIBRAFT_OK and
 * LIBRAFT_PENDING it is "OK" and "PENDING", and for an unknown number "UNKNOWN".
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the string belongs to the library and stays valid until the process ends.
 * **Errors**: none.
 */
const char *libraft_code_name(int32_t code);

/**
 * The address of the bytes; NULL if `bytes` is NULL or not a valid handle.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the bytes stay valid until libraft_bytes_free. Any thread may read them.
 * **Errors**: none.
 */
const uint8_t *libraft_bytes_data(const libraft_bytes *bytes);

/**
 * The number of bytes; 0 if `bytes` is NULL or not a valid handle.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none.
 */
size_t libraft_bytes_len(const libraft_bytes *bytes);

/**
 * Frees the bytes. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. Pointers from libraft_bytes_data become invalid.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_bytes_free(libraft_bytes *bytes);

/**
 * Fills node options with their defaults. Do not call this function directly:
 * libraft_node_options_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_node_options_init_sized(libraft_node_options *options, size_t size);

/**
 * Opens a node: reads its identity from the data directory or creates it, recovers the log, and
 * listens for connections. No group runs yet: see libraft_group_start.
 *
 * **Threads**: any thread, but not in a callback. Blocks while the log is recovered.
 * **Ownership**: the caller owns `*node`, and frees it with libraft_node_free. The options are
 * copied.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_UTF8,
 * LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_FORKED. For the data directory:
 * LIBRAFT_ERR_DIRECTORY_IN_USE, LIBRAFT_ERR_WRONG_IDENTITY, LIBRAFT_ERR_NEWER_FORMAT,
 * LIBRAFT_ERR_PERMISSION_DENIED, LIBRAFT_ERR_CORRUPTED, LIBRAFT_ERR_NO_SPACE, LIBRAFT_ERR_IO. For
 * the address: LIBRAFT_ERR_ADDRESS_IN_USE, LIBRAFT_ERR_ADDRESS_INVALID,
 * LIBRAFT_ERR_INSECURE_ADDRESS.
 */
int32_t libraft_node_open(const libraft_node_options *options,
                          libraft_node **node,
                          libraft_error **error);

/**
 * Deletes this node's log and snapshots of a group on which no other member relies. Stop the group
 * first. The deletion is durable when this returns. The files of an on-disk state machine are the
 * program's to delete, afterwards. These groups can be forgotten:
 *
 * - One that could not form. It can then be formed again, with other initial members.
 * - One from which this node was removed, if its status had `can_stop` when it was last stopped.
 *   The node can be added again.
 * - One whose only member is this node. Its id cannot form another group here.
 *
 * **Threads**: any thread, but not in a callback. Blocks for as long as a write to the disk takes.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_GROUP_EXISTS if the group runs;
 * LIBRAFT_ERR_MEMBERSHIP_INVALID if other members may rely on this node's data; LIBRAFT_ERR_BUSY
 * if its data is still in use: call again; LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_CLOSED,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED; any code from 401
 * to 499.
 */
int32_t libraft_node_forget_group(libraft_node *node, uint64_t group_id, libraft_error **error);

/**
 * Changes `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` of
 * libraft_node_options while the node runs. The limits apply immediately to transfers in progress.
 * 0 means no limit.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_limit_snapshots(libraft_node *node,
                                     uint64_t send_bytes_per_second,
                                     uint64_t receive_bytes_per_second,
                                     libraft_error **error);

/**
 * The node's metrics in the Prometheus text format: leaders, call outcomes and latencies, the
 * disk, and the progress of each member. Answer HTTP requests for `/metrics` with it, with the
 * content type `text/plain; version=0.0.4`.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller frees `*text` with libraft_bytes_free. It does not end with a NUL.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_metrics(libraft_node *node, libraft_bytes **text, libraft_error **error);

/**
 * Whether the node is healthy, why not, and whether its groups remain available without it.
 * `raftctl health` reports the same. Each output may be NULL.
 *
 * `*healthy` is 1 if the node and all of its groups are in service: use it for a readiness probe.
 * It is 0 while no group runs, or while a replica waits to be added, has no working leader, is
 * restoring, lags, has not become a voter again after the node was emptied, has a warning, or has
 * failed. It is also 0 if the disk is full or hangs, the snapshot storage hangs, or the
 * certificate has expired. `*problems` has one line of text for each cause, and is empty if the
 * node is healthy. `*can_stop` is 1 if every group of the node remains available if the node stops
 * now.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller frees `*problems` with libraft_bytes_free. It does not end with a NUL.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. An
 * unhealthy node is not an error.
 */
int32_t libraft_node_health(libraft_node *node,
                            int32_t *healthy,
                            int32_t *can_stop,
                            libraft_bytes **problems,
                            libraft_error **error);

/**
 * Replaces the cluster key, or the certificate, while the node runs. Give either `cluster_key` or
 * the other three; those that are not given are NULL. They mean the same as in
 * libraft_node_options. Nodes that are no longer accepted are disconnected. The connections to all
 * others are renewed one after another, without an election.
 *
 * **Threads**: any thread. Blocks while files are read.
 * **Ownership**: the strings are copied.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if the credentials are invalid, or if the node was
 * opened without any; LIBRAFT_ERR_INVALID_UTF8, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 * Then nothing changes.
 */
int32_t libraft_node_set_credentials(libraft_node *node,
                                     const char *cluster_key,
                                     const char *certificate,
                                     const char *private_key,
                                     const char *authorities,
                                     libraft_error **error);

/**
 * Generates a new cluster key, and writes it to `buffer` with a NUL at its end. Give the same key
 * to all nodes of a cluster, in the option `cluster_key`, and keep it secret.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the buffer.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if `buffer` is NULL; LIBRAFT_ERR_INVALID_SIZE if
 * `capacity` is less than LIBRAFT_CLUSTER_KEY_BYTES; LIBRAFT_ERR_IO if the system has no random
 * numbers.
 */
int32_t libraft_generate_cluster_key(char *buffer, size_t capacity, libraft_error **error);

/**
 * Closes a node: transfers the leadership of its groups to other members that are ready, stops all
 * of its groups, completes pending calls with LIBRAFT_ERR_CLOSED, ends the node's threads and
 * releases the data directory. When this returns, the directory can be opened again. Closing a
 * closed node is not an error. The handle stays valid.
 *
 * **Threads**: any thread. Blocks until the node is closed. In a callback it begins to close the
 * node and returns LIBRAFT_ERR_WOULD_DEADLOCK. It waits for callbacks that are running, and for a
 * prepared snapshot that is being saved. It does not wait for other pending requests to a state
 * machine: the program may still answer them, and the library destroys the state machine after the
 * last answer. Until it has destroyed an on-disk one, no other process can open the directory.
 * **Ownership**: not transferred; the handle must still be freed with libraft_node_free.
 * **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. LIBRAFT_ERR_STORAGE_FAILED or LIBRAFT_ERR_IO if
 * the end of the log could not be written: the node is closed anyway. If the disk does not respond
 * for five seconds, the code is LIBRAFT_ERR_STORAGE_FAILED, and the directory stays in use until
 * the disk responds or the process ends.
 */
int32_t libraft_node_close(libraft_node *node, libraft_error **error);

/**
 * Begins to close a node, as libraft_node_close does, and returns at once. `done` is called when
 * the data directory can be opened again; it may be NULL.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred; the handle must still be freed with libraft_node_free.
 * **Errors**: if this fails, `done` is not called. LIBRAFT_ERR_CLOSED if the node is already
 * closed, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_close_async(libraft_node *node,
                                 libraft_done_callback done,
                                 void *user_data,
                                 libraft_error **error);

/**
 * Frees the handle of a node. If the node is still open, this begins to close it, and the memory
 * is freed when the node is closed. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_node_free(libraft_node *node);

/**
 * Fills a node's status with zeros. Do not call this function directly: libraft_node_status_init
 * calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_node_status_init_sized(libraft_node_status *status, size_t size);

/**
 * Gets the current status of a node. Also works after the node was closed.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns the struct, which contains no pointers.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_get_status(const libraft_node *node,
                                libraft_node_status *status,
                                libraft_error **error);

/**
 * Gets the error that put the node out of service. `*failure` is NULL if there is none.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns `*failure`, and frees it with libraft_error_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_failure(const libraft_node *node,
                             libraft_error **failure,
                             libraft_error **error);

/**
 * Gets a new handle to a group that runs on this node.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*group`, and frees it with libraft_group_free.
 * **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_group(libraft_node *node,
                           uint64_t group_id,
                           libraft_group **group,
                           libraft_error **error);

/**
 * Gets the ids of all groups that run on this node, in ascending order. The catalog's own group is
 * one of them. If there are none, `*ids` and `*memory` are NULL.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: `*ids` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_groups(libraft_node *node,
                            const uint64_t **ids,
                            size_t *ids_count,
                            libraft_bytes **memory,
                            libraft_error **error);

/**
 * Fills group options with their defaults. Do not call this function directly:
 * libraft_group_options_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_group_options_init_sized(libraft_group_options *options, size_t size);

/**
 * Starts a group on a node, or resumes the group stored in the data directory. Returns at once;
 * libraft_group_wait_ready waits until the group can serve calls.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*group`, and frees it with libraft_group_free. The options and
 * the table of callbacks are copied. The library uses the state machine's `user_data` until it
 * calls `destroy`, which it does exactly once. If this function fails, it does so before the
 * function returns.
 * **Errors**: LIBRAFT_ERR_GROUP_EXISTS, LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT if the only initial
 * member is another node, LIBRAFT_ERR_BUSY while a catalog has yet to delete the state of an
 * earlier group with this id, LIBRAFT_ERR_ADDRESS_INVALID, LIBRAFT_ERR_CLOSED,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_UTF8,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. If something goes wrong later, for example in
 * the `open` callback, libraft_group_wait_ready returns that error.
 */
int32_t libraft_group_start(libraft_node *node,
                            const libraft_group_options *options,
                            const libraft_state_machine *machine,
                            libraft_group **group,
                            libraft_error **error);

/**
 * Waits until the group has a leader, and this replica has applied every entry that was committed
 * before the call. Waits for up to `timeout_ms` milliseconds, or without limit if that is
 * LIBRAFT_WAIT_FOREVER.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_BUSY; the error that
 * stopped the group, such as LIBRAFT_ERR_OPEN_FAILED, LIBRAFT_ERR_MACHINE_AHEAD,
 * LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT, LIBRAFT_ERR_REMOVED, LIBRAFT_ERR_APPLY_FAILED,
 * LIBRAFT_ERR_RESTORE_FAILED, LIBRAFT_ERR_STOPPED or LIBRAFT_ERR_CLOSED;
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_wait_ready(libraft_group *group, uint64_t timeout_ms, libraft_error **error);

/**
 * Stops a group on this node, and completes its pending calls with LIBRAFT_ERR_STOPPED. If this
 * node leads the group, it first transfers leadership to another member, if one is ready. When
 * this returns, the state machine gets no more requests. The group's data stays, so the group can
 * be started again. Stopping a stopped group is not an error. The handle stays valid.
 *
 * **Threads**: any thread. Blocks until the group is stopped. In a callback it begins to stop the
 * group and returns LIBRAFT_ERR_WOULD_DEADLOCK. It waits for callbacks that are running, but not
 * for pending requests: if there are any, the library destroys the state machine after the program
 * has answered the last of them.
 * **Ownership**: not transferred; the handle must still be freed with libraft_group_free.
 * **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_stop(libraft_group *group, libraft_error **error);

/**
 * Begins to stop a group, as libraft_group_stop does, and returns at once. `done` is called when
 * the group is stopped; it may be NULL.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred; the handle must still be freed with libraft_group_free.
 * **Errors**: if this fails, `done` is not called. LIBRAFT_ERR_STOPPED if the group is already
 * stopped or its node closed, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_stop_async(libraft_group *group,
                                 libraft_done_callback done,
                                 void *user_data,
                                 libraft_error **error);

/**
 * Frees a handle of a group. The group itself keeps running until libraft_group_stop or until its
 * node is closed; libraft_node_group gives a new handle to it. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_group_free(libraft_group *group);

/**
 * Fills a group's status with zeros. Do not call this function directly: libraft_group_status_init
 * calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_group_status_init_sized(libraft_group_status *status, size_t size);

/**
 * Gets the current status of the group's replica on this node. Also works after the group was
 * stopped.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns the struct, which contains no pointers.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_get_status(const libraft_group *group,
                                 libraft_group_status *status,
                                 libraft_error **error);

/**
 * Gets the error that stopped the group on this node. `*failure` is NULL if there is none.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns `*failure`, and frees it with libraft_error_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_failure(const libraft_group *group,
                              libraft_error **failure,
                              libraft_error **error);

/**
 * Gets the problem that keeps the group's replica on this node from working normally. `*warning`
 * is NULL if there is none. The replica keeps running, and the warning clears when the problem is
 * resolved.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns `*warning`, and frees it with libraft_error_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_warning(const libraft_group *group,
                              libraft_error **warning,
                              libraft_error **error);

/**
 * Gets the error of the last scheduled backup or prune: see `backup_to`. `*failure` is NULL if
 * there is none, or if this node does not lead the group.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns `*failure`, and frees it with libraft_error_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_backup_failure(const libraft_group *group,
                                     libraft_error **failure,
                                     libraft_error **error);

/**
 * Fills a completer with zeros. Do not call this function directly: libraft_completer_init calls
 * it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_completer_init_sized(libraft_completer *completer, size_t size);

/**
 * Proposes one entry of `data_len` bytes. The call completes when the entry is committed and this
 * node's state machine has applied it. Any member may propose: a follower sends the proposal to
 * the leader. `completer` may be NULL if the program does not need the result.
 *
 * An entry that makes `apply` fail stops the group on every member, and again after each restart,
 * since every member applies the same entries. So check a command before you propose it, and let
 * `apply` return errors as results.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the bytes are copied. The call completes once, possibly before this function
 * returns.
 * **Errors**: if this function fails, the call does not complete. It fails with
 * LIBRAFT_ERR_EMPTY_PROPOSAL, LIBRAFT_ERR_TOO_LARGE, LIBRAFT_ERR_BUSY, LIBRAFT_ERR_STOPPED,
 * LIBRAFT_ERR_CLOSED, the error that stopped the group, LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or LIBRAFT_ERR_FORKED. The completion may
 * carry any code from 201 on, such as LIBRAFT_ERR_NO_SPACE. A change of leadership delays the
 * call, but is not an error. Nor is a lost connection.
 *
 * After LIBRAFT_ERR_TIMEOUT and LIBRAFT_ERR_OUTCOME_LOST, check the outcome. If it is
 * LIBRAFT_OUTCOME_UNKNOWN, the entry may have been applied: check the state machine before you
 * propose it again. After LIBRAFT_ERR_BUSY, wait for completions, or call
 * libraft_group_wait_for_room.
 */
int32_t libraft_group_propose(libraft_group *group,
                              const void *data,
                              size_t data_len,
                              const libraft_completer *completer,
                              void *user_data,
                              libraft_error **error);

/**
 * Proposes `count` entries at once. They are concatenated in `data`: entry i has the bytes from
 * `offsets[i]` up to, but not including, `offsets[i + 1]`. So there are `count + 1` offsets, and
 * they never decrease.
 *
 * ```c
 * size_t offsets[] = {0, 3, 8};  // two entries: "one" and "three"
 * libraft_group_propose_batch(group, "onethree", offsets, 2, &completer, NULL, &error);
 * ```
 *
 * Either all entries are accepted, or none. After that, each entry succeeds or fails
 * independently, so check every completion: when the leader is overloaded, some may carry
 * LIBRAFT_ERR_BUSY. The completer delivers all completions together, in order, when the last entry
 * is done.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the bytes and the offsets are copied. The batch completes once, possibly before
 * this function returns.
 * **Errors**: as libraft_group_propose; LIBRAFT_ERR_INVALID_ARGUMENT also if the offsets decrease
 * or there are no entries.
 */
int32_t libraft_group_propose_batch(libraft_group *group,
                                    const void *data,
                                    const size_t *offsets,
                                    size_t count,
                                    const libraft_completer *completer,
                                    void *user_data,
                                    libraft_error **error);

/**
 * Proposes one entry, and waits until this node's state machine has applied it. Waits no longer
 * than the group's `proposal_timeout_ms`. The outputs are the entry's index and term, and the
 * result that the state machine set for it. Each of them may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the bytes are copied. The caller owns `*result`, and frees it with
 * libraft_bytes_free.
 * **Errors**: as libraft_group_propose and its completion; LIBRAFT_ERR_WOULD_DEADLOCK. The outcome
 * of the error says whether the entry may still be applied.
 */
int32_t libraft_group_propose_wait(libraft_group *group,
                                   const void *data,
                                   size_t data_len,
                                   uint64_t *index,
                                   uint64_t *term,
                                   libraft_bytes **result,
                                   libraft_error **error);

/**
 * Waits until it makes sense to propose again after LIBRAFT_ERR_BUSY or LIBRAFT_ERR_NO_SPACE. When
 * this returns, there is room for the proposal that was refused last, and at least half of the
 * limits on pending calls is free. The room is shared: other threads may propose first. Waits for
 * up to `timeout_ms` milliseconds, or without limit if that is LIBRAFT_WAIT_FOREVER.
 *
 * A follower does not know when a leader that refused its proposals accepts them again. So it
 * waits longer after each refusal, up to an election timeout.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_BUSY if too many calls already wait for room,
 * LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the
 * group, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_wait_for_room(libraft_group *group,
                                    uint64_t timeout_ms,
                                    libraft_error **error);

/**
 * Like libraft_group_wait_for_room, but returns at once. The call completes when there is room.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred. The call completes once, possibly before this function returns.
 * **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY
 * if too many calls wait for room, LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that
 * stopped the group, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE,
 * LIBRAFT_ERR_INVALID_HANDLE or LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_TIMEOUT,
 * and the error that stopped the group.
 */
int32_t libraft_group_wait_for_room_async(libraft_group *group,
                                          uint64_t timeout_ms,
                                          const libraft_completer *completer,
                                          void *user_data,
                                          libraft_error **error);

/**
 * Makes a read of the application's own state linearizable. The call completes once this node's
 * state machine has applied every entry that was committed before the call, on any member. Read
 * the state after that.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred. The call completes once, possibly before this function returns.
 * **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
 * LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
 * LIBRAFT_ERR_FORKED. The completion may carry any code from 201 on. A read has no effect, so it
 * can always be retried.
 */
int32_t libraft_group_read_index(libraft_group *group,
                                 const libraft_completer *completer,
                                 void *user_data,
                                 libraft_error **error);

/**
 * Like libraft_group_read_index, but waits until the read is linearizable. Waits no longer than
 * the group's `proposal_timeout_ms`. The state machine has then applied the log at least up to
 * `*index`; `index` may be NULL.
 *
 * ```c
 * if (libraft_group_read_index_wait(group, NULL, &error) == LIBRAFT_OK)
 *   value = look_up(my_state, key);
 * ```
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_group_read_index and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_group_read_index_wait(libraft_group *group, uint64_t *index, libraft_error **error);

/**
 * Gets the current members of the group, as far as this node knows them.
 *
 * **Threads**: any thread; never blocks for long.
 * **Ownership**: the caller owns `*members`, and frees it with libraft_members_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_members(const libraft_group *group,
                              libraft_members **members,
                              libraft_error **error);

/**
 * The number of members in the list; 0 if `members` is NULL or not a valid handle.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none.
 */
size_t libraft_members_count(const libraft_members *members);

/**
 * The member at `position`, which counts from 0. NULL if there is no such member, or if `members`
 * is NULL or not a valid handle.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the member belongs to the list, and is valid until libraft_members_free.
 * **Errors**: none.
 */
const libraft_member *libraft_members_at(const libraft_members *members, size_t position);

/**
 * Frees a list of members. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. The members in it become invalid.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_members_free(libraft_members *members);

/**
 * Changes the membership: all `count` steps take effect together, or none. The call completes when
 * the new membership has taken effect. Any member may make the call: a follower forwards it to the
 * leader, up to 16 at a time on each node.
 *
 * Before a node can be added, it must be running, and the group must be started on it with an
 * empty list of `initial_members`. For example, this replaces node 3 by node 4:
 *
 * ```c
 * libraft_change steps[2] = {
 *     {.kind = LIBRAFT_CHANGE_ADD_VOTER, .node_id = 4, .address = "10.0.0.4:4001"},
 *     {.kind = LIBRAFT_CHANGE_REMOVE, .node_id = 3},
 * };
 * libraft_group_change_membership(group, steps, 2, &completer, NULL, &error);
 * ```
 *
 * The leader makes the change only when it is safe: the new voters must have caught up, and a
 * majority of the future voters must respond. The timeout is paused while a new voter makes
 * progress, and while a snapshot is on its way to it, unless that stalls for
 * `snapshot_transfer_timeout_ms`, or repeated attempts get no further. After the group's
 * `proposal_timeout_ms`, the call completes with LIBRAFT_ERR_TIMEOUT, and the message says what is
 * missing. Then, or if the leadership moves meanwhile, nodes that were to become voters may be
 * learners.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the changes are copied. The call completes once, possibly before this function
 * returns.
 * **Errors**: if this function fails, the call does not complete. It fails with
 * LIBRAFT_ERR_ADDRESS_INVALID, LIBRAFT_ERR_BUSY, LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the
 * error that stopped the group, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE,
 * LIBRAFT_ERR_INVALID_UTF8, LIBRAFT_ERR_INVALID_HANDLE or LIBRAFT_ERR_FORKED. The completion may
 * carry LIBRAFT_ERR_NO_LEADER, LIBRAFT_ERR_NOT_LEADER if the leadership moves meanwhile,
 * LIBRAFT_ERR_FORMING, LIBRAFT_ERR_MEMBERSHIP_BUSY, LIBRAFT_ERR_MEMBERSHIP_INVALID (also for any
 * change of a group that a catalog has created), LIBRAFT_ERR_UNKNOWN_MEMBER,
 * LIBRAFT_ERR_OVERWRITTEN, LIBRAFT_ERR_UNREACHABLE if the connection to the leader fails or a node
 * to be added does not respond, LIBRAFT_ERR_HANDSHAKE_REFUSED if that is not the expected node,
 * LIBRAFT_ERR_TIMEOUT, and the error that stopped the group.
 */
int32_t libraft_group_change_membership(libraft_group *group,
                                        const libraft_change *changes,
                                        size_t count,
                                        const libraft_completer *completer,
                                        void *user_data,
                                        libraft_error **error);

/**
 * Like libraft_group_change_membership, but waits until the new membership has taken effect.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the changes are copied.
 * **Errors**: as libraft_group_change_membership and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_group_change_membership_wait(libraft_group *group,
                                             const libraft_change *changes,
                                             size_t count,
                                             libraft_error **error);

/**
 * Transfers leadership to another voter. The call completes when another member leads the group.
 * That one keeps the leadership, whatever its `priority`, until it fails, stops or is drained.
 * Only the leader can make this call.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred. The call completes once, possibly before this function returns.
 * **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
 * LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
 * LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_NOT_LEADER, LIBRAFT_ERR_NO_LEADER,
 * LIBRAFT_ERR_FORMING, LIBRAFT_ERR_UNKNOWN_MEMBER, LIBRAFT_ERR_MEMBERSHIP_INVALID if the node does
 * not vote, LIBRAFT_ERR_BUSY if another transfer is in progress, LIBRAFT_ERR_TIMEOUT if the
 * transfer takes longer than an election timeout, and the error that stopped the group.
 */
int32_t libraft_group_transfer_leadership(libraft_group *group,
                                          uint64_t to_node_id,
                                          const libraft_completer *completer,
                                          void *user_data,
                                          libraft_error **error);

/**
 * Like libraft_group_transfer_leadership, but waits until another member leads the group.
 *
 * **Threads**: any thread, but not in a callback. Blocks for an election timeout at most.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_group_transfer_leadership and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_group_transfer_leadership_wait(libraft_group *group,
                                               uint64_t to_node_id,
                                               libraft_error **error);

/**
 * Moves the leadership of all groups to other nodes, and keeps it away until libraft_node_undrain
 * or a restart. The node keeps its votes, and leads a group only if no other member can. The call
 * completes when the node leads no group that has another voter. `timeout_ms` may be
 * LIBRAFT_WAIT_FOREVER.
 *
 * **Threads**: any thread; never blocks. A callback runs on the completion thread, even if the
 * completer is `quick`.
 * **Ownership**: not transferred. The call completes once, possibly before this function returns.
 * **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
 * LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_CLOSED, or LIBRAFT_ERR_TIMEOUT, which
 * names a group that the node still leads; the node then stays drained.
 */
int32_t libraft_node_drain(libraft_node *node,
                           uint64_t timeout_ms,
                           const libraft_completer *completer,
                           void *user_data,
                           libraft_error **error);

/**
 * Like libraft_node_drain, but waits until the node leads no group that has another voter.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_node_drain and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_node_drain_wait(libraft_node *node, uint64_t timeout_ms, libraft_error **error);

/**
 * Lets a drained node lead again. Returns at once. For any other node it has no effect.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_CLOSED, LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_undrain(libraft_node *node, libraft_error **error);

/**
 * Fills a table of callbacks with zeros and NULL. Do not call this function directly:
 * libraft_state_machine_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_state_machine_init_sized(libraft_state_machine *machine, size_t size);

/**
 * Answers a request to a state machine: one for which a callback returned LIBRAFT_PENDING, or one
 * that a queue delivered. `code` is LIBRAFT_OK, or any other number for a failure. A failure stops
 * the group on this node; if the request was to prepare or save a snapshot, only the snapshot
 * fails.
 *
 * **Threads**: any thread, but only once for each request; never blocks.
 * **Ownership**: takes the handle. Everything that belongs to the request becomes invalid: its
 * entries, results, writer and reader.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if `request` is NULL or `code` is LIBRAFT_PENDING,
 * LIBRAFT_ERR_INVALID_HANDLE if the request was already answered, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_request_complete(libraft_request *request, int32_t code, libraft_error **error);

/**
 * Sets the reason why a request fails. Call this before you answer the request with a failure: the
 * message then becomes part of the error. `message` is a string in UTF-8.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the string is copied.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_UTF8, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED.
 */
int32_t libraft_request_set_message(libraft_request *request,
                                    const char *message,
                                    libraft_error **error);

/**
 * Returns 1 if the request was cancelled: the group has stopped, the node is closing, or a storage
 * call has timed out. A long-running callback should poll this and return early; the request has
 * then failed, whatever the callback returns. Snapshot reads and writes also fail once it is
 * cancelled. Returns 0 otherwise, and 1 for a request that was answered. The request may be one to
 * a state machine or to a storage.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none.
 */
int32_t libraft_request_cancelled(const libraft_request *request);

/**
 * Reports how far an on-disk state machine has applied the log. Call this before you answer a
 * LIBRAFT_REQUEST_OPEN request. `applied_index` is the index of the last entry whose effect is in
 * the state machine's durable state; 0 for a new state machine.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_UNSUPPORTED if this is another kind of request,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_request_set_opened(libraft_request *request,
                                   uint64_t applied_index,
                                   libraft_error **error);

/**
 * Hands over the snapshot that the program prepared. Call this before you answer a
 * LIBRAFT_REQUEST_PREPARE_SNAPSHOT request. The library never dereferences `snapshot`. It passes
 * the pointer to save_snapshot, and finally to release_snapshot.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the library keeps `snapshot` until it calls release_snapshot, exactly once. If
 * this function fails, it does not keep `snapshot`, and never releases it.
 * **Errors**: LIBRAFT_ERR_UNSUPPORTED if this is another kind of request,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_request_set_snapshot(libraft_request *request,
                                     void *snapshot,
                                     libraft_error **error);

/**
 * Sets the result of an entry. `position` is the entry's position in the array of entries that
 * `apply` was given. The caller that proposed the entry gets the result with its completion. An
 * entry without a result has an empty one. Setting a result again replaces it.
 *
 * **Threads**: any thread, until the request is answered; never blocks.
 * **Ownership**: the bytes are copied.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if there is no entry at this position,
 * LIBRAFT_ERR_TOO_LARGE if the results of the request have more than 256 MiB together,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_results_set(libraft_results *results,
                            size_t position,
                            const void *data,
                            size_t data_len,
                            libraft_error **error);

/**
 * Takes a snapshot of this node's state machine. The call completes when the snapshot is durable,
 * with the snapshot's index. The library also takes snapshots automatically: see
 * `snapshot_entries` in libraft_group_options.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred. The call completes once, possibly before this function returns.
 * **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
 * LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
 * LIBRAFT_ERR_FORKED. The completion may carry LIBRAFT_ERR_FORMING, LIBRAFT_ERR_SAVE_FAILED, or
 * any code from 401 on.
 */
int32_t libraft_group_take_snapshot(libraft_group *group,
                                    const libraft_completer *completer,
                                    void *user_data,
                                    libraft_error **error);

/**
 * Like libraft_group_take_snapshot, but waits until the snapshot is durable. `*index` is the
 * snapshot's index; `index` may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks for as long as the state machine takes to
 * save.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_group_take_snapshot and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_group_take_snapshot_wait(libraft_group *group,
                                         uint64_t *index,
                                         libraft_error **error);

/**
 * Writes the next `data_len` bytes of the state. The function either takes all of them or fails.
 *
 * **Threads**: any thread, until the request is answered. Blocks on the disk or the network.
 * **Ownership**: the bytes are copied.
 * **Errors**: LIBRAFT_ERR_NO_SPACE, LIBRAFT_ERR_IO, LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. If this fails, let save_snapshot return the same
 * code.
 */
int32_t libraft_snapshot_writer_write(libraft_snapshot_writer *writer,
                                      const void *data,
                                      size_t data_len,
                                      libraft_error **error);

/**
 * Returns 1 if the state is not kept, but only compared with those of other members: see the
 * option `state_comparison_interval_ms`. A state machine that always has a hash of its state may
 * then write that in place of the state. Returns 0 otherwise, and if `writer` is NULL or not a
 * valid handle.
 *
 * **Threads**: any thread, until the request is answered; never blocks for long.
 * **Ownership**: not transferred.
 * **Errors**: none.
 */
int32_t libraft_snapshot_writer_is_comparison(const libraft_snapshot_writer *writer);

/**
 * Writes the names and contents of all files and folders below the folder `path`, such as a
 * checkpoint of a database. libraft_snapshot_reader_read_folder creates them again. The state may
 * have other parts before and after. Nothing in the folder may change meanwhile. Owners,
 * permissions and times are not written.
 *
 * **Threads**: as libraft_snapshot_writer_write.
 * **Ownership**: the string is copied.
 * **Errors**: as libraft_snapshot_writer_write; LIBRAFT_ERR_PERMISSION_DENIED, and
 * LIBRAFT_ERR_UNSUPPORTED for what is neither a file nor a folder, such as a symbolic link.
 */
int32_t libraft_snapshot_writer_write_folder(libraft_snapshot_writer *writer,
                                             const char *path,
                                             libraft_error **error);

/**
 * Fills `buffer` with the next `capacity` bytes of the state. `*length` is the number of bytes
 * that were read, which is less than `capacity` only if the state has ended. Check it: the end of
 * the state is not an error.
 *
 * **Threads**: any thread, until the request is answered. Blocks on the disk.
 * **Ownership**: the caller owns the buffer.
 * **Errors**: LIBRAFT_ERR_IO, LIBRAFT_ERR_CORRUPTED, LIBRAFT_ERR_INVALID_ARGUMENT (also if
 * `capacity` is 0), LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. If this fails, let
 * restore_snapshot return the same code.
 */
int32_t libraft_snapshot_reader_read(libraft_snapshot_reader *reader,
                                     void *buffer,
                                     size_t capacity,
                                     size_t *length,
                                     libraft_error **error);

/**
 * Creates the folder `path` with everything that libraft_snapshot_writer_write_folder wrote at
 * this position in the state. It must be empty, or not exist yet. Everything in it is durable on
 * return. After an error, delete what is in it before you try again.
 *
 * **Threads**: as libraft_snapshot_reader_read.
 * **Ownership**: the string is copied.
 * **Errors**: as libraft_snapshot_reader_read; LIBRAFT_ERR_INVALID_ARGUMENT if the folder is not
 * empty, LIBRAFT_ERR_CORRUPTED if no folder was written at this position, LIBRAFT_ERR_NO_SPACE,
 * LIBRAFT_ERR_PERMISSION_DENIED.
 */
int32_t libraft_snapshot_reader_read_folder(libraft_snapshot_reader *reader,
                                            const char *path,
                                            libraft_error **error);

/**
 * Fills a struct with zeros. Do not call this function directly: libraft_snapshot_info_init calls
 * it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_snapshot_info_init_sized(libraft_snapshot_info *info, size_t size);

/**
 * Gets the metadata of the snapshot that `reader` yields.
 *
 * **Threads**: any thread, until the request is answered; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_FORKED.
 */
int32_t libraft_snapshot_reader_info(const libraft_snapshot_reader *reader,
                                     libraft_snapshot_info *info,
                                     libraft_error **error);

/**
 * Fills a table of callbacks with zeros and NULL. Do not call this function directly:
 * libraft_storage_callbacks_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_storage_callbacks_init_sized(libraft_storage_callbacks *callbacks, size_t size);

/**
 * Creates a storage from the program's callbacks.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*storage`, and frees it with libraft_storage_free. The struct is
 * copied. The library keeps `user_data` until it calls `destroy`.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if a callback is missing, LIBRAFT_ERR_INVALID_SIZE,
 * LIBRAFT_ERR_BUSY.
 */
int32_t libraft_storage_open(const libraft_storage_callbacks *callbacks,
                             libraft_storage **storage,
                             libraft_error **error);

/**
 * Opens a storage that keeps each object in a file below the directory `path`, and creates the
 * directory if it does not exist. It leaves 32 MiB of the disk free.
 *
 * **Threads**: any thread, but not in a callback. Blocks on the disk.
 * **Ownership**: the caller owns `*storage`, and frees it with libraft_storage_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_PERMISSION_DENIED, LIBRAFT_ERR_NO_SPACE,
 * LIBRAFT_ERR_IO, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_BUSY.
 */
int32_t libraft_storage_open_directory(const char *path,
                                       libraft_storage **storage,
                                       libraft_error **error);

/**
 * Frees the handle of a storage. A node that was opened with the storage keeps using it. NULL is
 * allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. If nothing else uses the storage, this calls `destroy`.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_storage_free(libraft_storage *storage);

/**
 * Adds the name of an object that the storage has. `name` must begin with the prefix that `list`
 * was given.
 *
 * **Threads**: any thread, until the callback `list` returns; never blocks.
 * **Ownership**: the string is copied.
 * **Errors**: if this function fails, `list` fails too. LIBRAFT_ERR_INVALID_ARGUMENT for another
 * prefix, LIBRAFT_ERR_INVALID_UTF8, LIBRAFT_ERR_TOO_LARGE if the names have more than 1 GiB
 * together, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_names_add(libraft_names *names, const char *name, libraft_error **error);

/**
 * Fills a struct with zeros. Do not call this function directly: libraft_backup_init calls it with
 * the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_backup_init_sized(libraft_backup *backup, size_t size);

/**
 * Backs up the state of this replica to `archive` while the group keeps running. Any replica will
 * do: the leader, a follower or a learner. Only the parts of the state that the archive lacks are
 * written. An archive may hold backups of many groups.
 *
 * The call completes when the backup is durable. The `result` of the completion is a
 * libraft_backup. If nothing was applied since the last backup, it is that one, with 0 as
 * `written_bytes`.
 *
 * **Threads**: any thread; never blocks. The completion is delivered on the node's completion
 * thread, even if the completer is quick.
 * **Ownership**: the library keeps what it needs of `archive`. The call completes once, possibly
 * before this function returns.
 * **Errors**: if this function fails, the call does not complete. It fails with LIBRAFT_ERR_BUSY,
 * LIBRAFT_ERR_STOPPED, LIBRAFT_ERR_CLOSED, the error that stopped the group,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_HANDLE or
 * LIBRAFT_ERR_FORKED. The completion may carry the errors of libraft_group_read_index, because the
 * backup includes every entry that was committed before the call; LIBRAFT_ERR_BUSY if the log of
 * this replica ends before the newest backup; LIBRAFT_ERR_SAVE_FAILED; and what the callbacks of
 * the archive return.
 */
int32_t libraft_group_backup(libraft_group *group,
                             const libraft_storage *archive,
                             const libraft_completer *completer,
                             void *user_data,
                             libraft_error **error);

/**
 * Like libraft_group_backup, but waits until the backup is durable. `backup` may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks for as long as the state machine takes to
 * save, and the archive to write.
 * **Ownership**: the caller owns the struct.
 * **Errors**: as libraft_group_backup and its completion; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_group_backup_wait(libraft_group *group,
                                  const libraft_storage *archive,
                                  libraft_backup *backup,
                                  libraft_error **error);

/**
 * Finds the newest backup of a group whose index is below `before_index`; 0 means no limit. Only
 * the formation that was backed up last counts: libraft_backup_list has all. This needs no node.
 *
 * If `verify` is 1, this reads all of the backup, and checks each part of it. Otherwise pass 0.
 *
 * **Threads**: any thread, but not in a callback. Blocks while the archive is read.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_NOT_FOUND if there is no such backup; LIBRAFT_ERR_CORRUPTED, whose
 * message names the damaged object; LIBRAFT_ERR_NEWER_FORMAT; LIBRAFT_ERR_INVALID_ARGUMENT, also
 * if several clusters have backups of such a group in the archive; LIBRAFT_ERR_INVALID_SIZE,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_FORKED, and what the
 * callbacks of the archive return.
 */
int32_t libraft_backup_find(const libraft_storage *archive,
                            uint64_t group_id,
                            uint64_t before_index,
                            int32_t verify,
                            libraft_backup *backup,
                            libraft_error **error);

/**
 * Removes the backup of a group at `index`. It is not an error if there is none. The parts of its
 * state stay in the archive, since other backups may use them.
 *
 * **Threads**: any thread, but not in a callback. Blocks until the removal is durable.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_backup_find, except LIBRAFT_ERR_NOT_FOUND;
 * LIBRAFT_ERR_INVALID_ARGUMENT if several formations of the group have a backup at `index`.
 */
int32_t libraft_backup_remove(const libraft_storage *archive,
                              uint64_t group_id,
                              uint64_t index,
                              libraft_error **error);

/**
 * Lists all backups in an archive, of all formations, by group and oldest first. A manifest that
 * is damaged or renamed does not hide the others. This needs no node.
 *
 * **Threads**: any thread, but not in a callback. Blocks while the manifests are read, and then
 * calls `each` on this thread.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE,
 * LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_FORKED, and what the callbacks of the archive return.
 */
int32_t libraft_backup_list(const libraft_storage *archive,
                            libraft_backup_list_callback each,
                            void *user_data,
                            libraft_error **error);

/**
 * Frees the space of removed and failed backups, and stores the number of blocks that it has
 * removed in `*removed_count`, which may be NULL. It is safe to interrupt. This needs no node.
 *
 * **Threads**: any thread, but not in a callback. Blocks until the removals are durable.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_BUSY if a backup or a scheduled prune of this archive is in progress;
 * LIBRAFT_ERR_CORRUPTED or LIBRAFT_ERR_NEWER_FORMAT if a manifest cannot be read; as
 * libraft_backup_list.
 */
int32_t libraft_backup_prune(const libraft_storage *archive,
                             uint64_t *removed_count,
                             libraft_error **error);

/**
 * Fills a table of callbacks with zeros and NULL. Do not call this function directly:
 * libraft_checkpoint_callbacks_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_checkpoint_callbacks_init_sized(libraft_checkpoint_callbacks *callbacks,
                                                size_t size);

/**
 * Creates a checkpoint store from the program's callbacks.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*store`, and frees it with libraft_checkpoint_store_free. The
 * struct is copied. The library keeps `user_data` until it calls `destroy`.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if a callback is missing, LIBRAFT_ERR_INVALID_SIZE,
 * LIBRAFT_ERR_BUSY.
 */
int32_t libraft_checkpoint_store_open(const libraft_checkpoint_callbacks *callbacks,
                                      libraft_checkpoint_store **store,
                                      libraft_error **error);

/**
 * Frees the handle of a checkpoint store. A node that was opened with the store keeps using it.
 * NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. If nothing else uses the store, this calls `destroy`.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_checkpoint_store_free(libraft_checkpoint_store *store);

/**
 * Sets the key that the callback `first` has found, and its value.
 *
 * **Threads**: any thread, until the callback `first` returns; never blocks.
 * **Ownership**: the bytes are copied.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL or a second call, and `first` then fails too;
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_lookup_set(libraft_lookup *lookup,
                           const void *key,
                           size_t key_len,
                           const void *value,
                           size_t value_len,
                           libraft_error **error);

/**
 * Creates a connector, which opens a node's connections to other nodes: for example through a
 * proxy, a tunnel, or the port of an HTTP server. The library runs TLS and its handshake over
 * them. See libraft_node_accept for the other end, and `docs/connections.md`.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*connector`, and frees it with libraft_connector_free. `destroy`
 * may be NULL. It is called exactly once: when the handle and its nodes are freed and no callback
 * runs, or before this function returns an error.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_BUSY.
 */
int32_t libraft_connector_open(libraft_connect_callback callback,
                               void *user_data,
                               libraft_destroy_callback destroy,
                               libraft_connector **connector,
                               libraft_error **error);

/**
 * Frees the handle of a connector. A node that was opened with the connector keeps using it. NULL
 * is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. If nothing else uses the connector, this calls `destroy`.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_connector_free(libraft_connector *connector);

/**
 * Takes over a connection from another node that the program has accepted, for example on the port
 * of its HTTP server. `descriptor` is a connected TCP or Unix stream socket. `already_read` has
 * the bytes of that node that the program has read from it, at most 64 KiB. The peer is
 * authenticated later, like one that connects to `listen_address`.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the library owns the socket, and closes it if the call fails, whatever the error.
 * The bytes are copied.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if the node has neither a key nor a certificate, for
 * any other kind of descriptor, or if the peer has already reset the connection;
 * LIBRAFT_ERR_CLOSED, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_node_accept(libraft_node *node,
                            int descriptor,
                            const void *already_read,
                            size_t already_read_len,
                            libraft_error **error);

/**
 * Describes a stopped node and its groups, as `raftctl inspect` does. It writes neither to the
 * directories nor to the checkpoint store.
 *
 * This function and the other libraft_stopped_... take the options with which the node is opened.
 * They use the directories and the `checkpoint_store`, and never call a `snapshot_storage`. If
 * `cluster` is not empty or `node_id` is not 0, it must match the directory.
 *
 * **Threads**: any thread, but not in a callback. Blocks while the log is read. No node can open
 * the directory meanwhile.
 * **Ownership**: the caller owns `*inspection`, and frees it with libraft_inspection_free.
 * **Errors**: LIBRAFT_ERR_NOT_FOUND if the directory holds no node; LIBRAFT_ERR_DIRECTORY_IN_USE
 * if the node is running; those of libraft_node_open, except the ones for the address.
 */
int32_t libraft_stopped_inspect(const libraft_node_options *options,
                                libraft_inspection **inspection,
                                libraft_error **error);

/**
 * Reads and checks every entry of a stopped node, and every snapshot in its snapshot directory, as
 * `raftctl verify` does. It writes nothing.
 *
 * **Threads**: as libraft_stopped_inspect.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_CORRUPTED, whose message has a line for each damaged part; as
 * libraft_stopped_inspect.
 */
int32_t libraft_stopped_verify(const libraft_node_options *options, libraft_error **error);

/**
 * Makes a stopped node the only member of a group that has permanently lost its majority, as
 * `raftctl recover` does. The change is durable when this returns.
 *
 * This can lose acknowledged writes: those that only other members have. It asks no question, so
 * show the operator the result of libraft_stopped_inspect first. Recover one node only: the one
 * with the highest `last_term`, and among those the highest `last_index`. The others are refused
 * until they have forgotten the group and were added again. A mark is lifted once every group of
 * the directory is recovered or forgotten.
 *
 * **Threads**: as libraft_stopped_inspect.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_MEMBERSHIP_INVALID if the node is not a
 * member; LIBRAFT_ERR_PERMISSION_DENIED if this process is root and the node ran as another user;
 * as libraft_stopped_inspect.
 */
int32_t libraft_stopped_recover(const libraft_node_options *options,
                                uint64_t group_id,
                                libraft_error **error);

/**
 * Deletes a stopped node's data of a group, as `raftctl forget-group` does. If the group has
 * formed, the node never forms it again, and can only join as a new member. The deletion is
 * durable when this returns.
 *
 * A group that has formed requires 1 as `force`; otherwise pass 0. That can lose acknowledged
 * writes: use it only if the node was removed from the group, or the group was recovered without
 * it.
 *
 * **Threads**: as libraft_stopped_inspect.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_MEMBERSHIP_INVALID if the group has formed and `force` is 0; otherwise
 * as libraft_stopped_recover.
 */
int32_t libraft_stopped_forget_group(const libraft_node_options *options,
                                     uint64_t group_id,
                                     int32_t force,
                                     libraft_error **error);

/**
 * Lets a stopped node start although its directory has a `mark`, as `raftctl lift-mark --force`
 * does. This can lose acknowledged writes, unless the member that caused the mark was wrong.
 *
 * **Threads**: as libraft_stopped_inspect.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_PERMISSION_DENIED if this process is root and the node ran as another
 * user; as libraft_stopped_inspect.
 */
int32_t libraft_stopped_lift_mark(const libraft_node_options *options, libraft_error **error);

/**
 * The node of an inspection; NULL if `inspection` is NULL or not a valid handle.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the struct belongs to the inspection, and is valid until libraft_inspection_free.
 * **Errors**: none.
 */
const libraft_stopped_node *libraft_inspection_node(const libraft_inspection *inspection);

/**
 * The group at `position`, which counts from 0, by ascending id. NULL if there is no such group,
 * or if `inspection` is NULL or not a valid handle.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the struct belongs to the inspection, and is valid until libraft_inspection_free.
 * **Errors**: none.
 */
const libraft_stopped_group *libraft_inspection_group_at(const libraft_inspection *inspection,
                                                         size_t position);

/**
 * Gets the members of the group at `position`, as far as the stopped node knows them. Their
 * progress is not known.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*members`, and frees it with libraft_members_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, also if there is no such group;
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_inspection_members(const libraft_inspection *inspection,
                                   size_t position,
                                   libraft_members **members,
                                   libraft_error **error);

/**
 * Frees an inspection. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle. Its node and its groups become invalid.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_inspection_free(libraft_inspection *inspection);

/**
 * Starts the catalog on a node, and from then on the groups that it gives this node. Returns at
 * once. A node has at most one catalog. It runs until its group is stopped or the node is closed.
 *
 * `options` are those of the catalog's own group, the same on all nodes: `initial_members` lists
 * its voters, and `machine_version` is ignored. Any other node waits until it is added to that
 * group, usually as a learner.
 *
 * **Threads**: any thread; never blocks. The callbacks may run before this function returns.
 * **Ownership**: the caller owns `*catalog`, and frees it with libraft_catalog_free. The options
 * and the table of callbacks are copied. The library uses the factory's `user_data` until it calls
 * `destroy`.
 * **Errors**: as libraft_group_start; LIBRAFT_ERR_GROUP_EXISTS also if the node has a catalog.
 */
int32_t libraft_catalog_start(libraft_node *node,
                              const libraft_group_options *options,
                              const libraft_group_factory *factory,
                              libraft_catalog **catalog,
                              libraft_error **error);

/**
 * Gets a new handle to the catalog's own group. Change its members to add a node to the cluster,
 * or to remove one. Stopping it leaves the other groups running.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*group`, and frees it with libraft_group_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_catalog_get_group(libraft_catalog *catalog,
                                  libraft_group **group,
                                  libraft_error **error);

/**
 * Waits until the catalog has caught up on this node, and libraft_node_group finds each of the
 * node's groups. They may not have a leader yet. Waits for up to `timeout_ms` milliseconds, or
 * without limit if that is LIBRAFT_WAIT_FOREVER.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_group_wait_ready; LIBRAFT_ERR_OPEN_FAILED if a callback of the factory
 * has failed.
 */
int32_t libraft_catalog_wait_ready(libraft_catalog *catalog,
                                   uint64_t timeout_ms,
                                   libraft_error **error);

/**
 * Frees the handle of a catalog. The catalog itself keeps running, and its pending calls complete.
 * NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_catalog_free(libraft_catalog *catalog);

/**
 * Fills the specification of a group with zeros. Do not call this function directly:
 * libraft_group_spec_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_group_spec_init_sized(libraft_group_spec *spec, size_t size);

/**
 * Fills a table of callbacks with zeros and NULL. Do not call this function directly:
 * libraft_group_factory_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_group_factory_init_sized(libraft_group_factory *factory, size_t size);

/**
 * Sets the options and the state machine of a replica, in place of any that were set before. The
 * options have the group's id, and neither `initial_members` nor `restore_from`. The replica
 * starts after the callback has returned LIBRAFT_OK.
 *
 * **Threads**: any thread, until the callback returns; never blocks.
 * **Ownership**: the options and the table of callbacks are copied. The library calls the state
 * machine's `destroy` exactly once, also if the replica does not start. If this function fails, it
 * does so before the function returns.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_UTF8,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. The callback may return the code: the health of
 * the node then has this error's message.
 */
int32_t libraft_replica_set(libraft_replica *replica,
                            const libraft_group_options *options,
                            const libraft_state_machine *machine,
                            libraft_error **error);

/**
 * Creates a group, which begins empty. The call completes when the group has a leader, and runs on
 * this node if that is a member. Members that are down start it when they return. The `result` of
 * the completion is a libraft_catalog_group.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the specification is copied.
 * **Errors**: LIBRAFT_ERR_GROUP_EXISTS; LIBRAFT_ERR_UNKNOWN_MEMBER for a node that is not in the
 * catalog; LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_TOO_LARGE; LIBRAFT_ERR_UNREACHABLE if no
 * majority of the members runs; LIBRAFT_ERR_NO_SPACE if no majority of them, or of the catalog's
 * voters, has space; those of every call of a catalog. With an unknown outcome:
 * LIBRAFT_ERR_TIMEOUT if no majority has started the group in time; LIBRAFT_ERR_OPEN_FAILED if its
 * state machine has failed to open on this node.
 */
int32_t libraft_catalog_create_group(libraft_catalog *catalog,
                                     const libraft_group_spec *spec,
                                     const libraft_completer *completer,
                                     void *user_data,
                                     libraft_error **error);

/**
 * Like libraft_catalog_create_group, but waits for the result. `group` and `memory` may both
 * be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*group` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_catalog_create_group; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_catalog_create_group_wait(libraft_catalog *catalog,
                                          const libraft_group_spec *spec,
                                          const libraft_catalog_group **group,
                                          libraft_bytes **memory,
                                          libraft_error **error);

/**
 * Moves a group's replica from one node to another. The call completes when the new member has the
 * state and votes, and the old one is removed. That node deletes its replica next, or when it
 * returns. The timeout is paused while the state is transferred. The `result` of the completion is
 * a libraft_catalog_group.
 *
 * The call may be repeated. To abandon a move that cannot complete, move the replica back, or on
 * to a third node.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_UNKNOWN_MEMBER if the first node is not a
 * member, or the second is not in the catalog; LIBRAFT_ERR_MEMBERSHIP_INVALID if both are members;
 * LIBRAFT_ERR_TIMEOUT with an unknown outcome, which says what is missing; LIBRAFT_ERR_OVERWRITTEN
 * if another call has undone the move; those of every call of a catalog.
 */
int32_t libraft_catalog_move_replica(libraft_catalog *catalog,
                                     uint64_t group_id,
                                     uint64_t from_node_id,
                                     uint64_t to_node_id,
                                     const libraft_completer *completer,
                                     void *user_data,
                                     libraft_error **error);

/**
 * Like libraft_catalog_move_replica, but waits for the result. `group` and `memory` may both
 * be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*group` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_catalog_move_replica; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_catalog_move_replica_wait(libraft_catalog *catalog,
                                          uint64_t group_id,
                                          uint64_t from_node_id,
                                          uint64_t to_node_id,
                                          const libraft_catalog_group **group,
                                          libraft_bytes **memory,
                                          libraft_error **error);

/**
 * Like libraft_catalog_move_replica, for any new set of members, also a larger or a smaller one.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the node ids are copied.
 * **Errors**: as libraft_catalog_move_replica; LIBRAFT_ERR_INVALID_ARGUMENT unless there are 1 to
 * 15 different nodes.
 */
int32_t libraft_catalog_set_members(libraft_catalog *catalog,
                                    uint64_t group_id,
                                    const uint64_t *members,
                                    size_t members_count,
                                    const libraft_completer *completer,
                                    void *user_data,
                                    libraft_error **error);

/**
 * Like libraft_catalog_set_members, but waits for the result. `group` and `memory` may both
 * be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*group` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_catalog_set_members; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_catalog_set_members_wait(libraft_catalog *catalog,
                                         uint64_t group_id,
                                         const uint64_t *members,
                                         size_t members_count,
                                         const libraft_catalog_group **group,
                                         libraft_bytes **memory,
                                         libraft_error **error);

/**
 * Deletes a group and its data for good. The call completes when every member that this node can
 * reach has deleted its replica. The others do so when they return. Backups stay.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_TIMEOUT with an unknown outcome if a member
 * is late; those of every call of a catalog.
 */
int32_t libraft_catalog_delete_group(libraft_catalog *catalog,
                                     uint64_t group_id,
                                     const libraft_completer *completer,
                                     void *user_data,
                                     libraft_error **error);

/**
 * Like libraft_catalog_delete_group, but waits until the call completes.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_catalog_delete_group; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_catalog_delete_group_wait(libraft_catalog *catalog,
                                          uint64_t group_id,
                                          libraft_error **error);

/**
 * Reads all groups of the cluster's catalog linearizably. The `result` of the completion is a
 * libraft_catalog_groups.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a catalog.
 */
int32_t libraft_catalog_list_groups(libraft_catalog *catalog,
                                    const libraft_completer *completer,
                                    void *user_data,
                                    libraft_error **error);

/**
 * Like libraft_catalog_list_groups, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*groups` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_catalog_list_groups; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_catalog_list_groups_wait(libraft_catalog *catalog,
                                         const libraft_catalog_groups **groups,
                                         libraft_bytes **memory,
                                         libraft_error **error);

/**
 * Opens a node that runs a store and nothing else. `group_options` are those of the store's group;
 * a `group_id` of 0 means 1. Unless `listen_address` or `advertised_address` is set, the node
 * listens on its address in `initial_members`. A single member may have port 0 there.
 *
 * Several processes of one host may open the same directory, with the same options. The first runs
 * the node, and the others reach it through its socket. When it ends, another takes over.
 *
 * **Threads**: any thread, but not in a callback. Blocks until the node is open, not until the
 * group has a leader.
 * **Ownership**: the caller owns `*store`, and frees it with libraft_store_free. The options are
 * copied.
 * **Errors**: those of libraft_node_open and libraft_group_start.
 */
int32_t libraft_store_open(const libraft_node_options *node_options,
                           const libraft_group_options *group_options,
                           libraft_store **store,
                           libraft_error **error);

/**
 * Uses the store that another process of this host runs in `directory` as the group `group_id`,
 * and never runs its node. If that process ends, calls wait for its successor.
 *
 * **Threads**: any thread, but not in a callback. Blocks until it is connected.
 * **Ownership**: the caller owns `*store`, and frees it with libraft_store_free.
 * **Errors**: LIBRAFT_ERR_UNREACHABLE, LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_PERMISSION_DENIED,
 * LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT.
 */
int32_t libraft_store_attach(const char *directory,
                             uint64_t group_id,
                             libraft_store **store,
                             libraft_error **error);

/**
 * Starts a store as a group of the program's own node, beside any other groups. A `group_id` of 0
 * means 1. Other processes can attach to it. Like its node, it cannot be used in a forked child.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*store`, and frees it with libraft_store_free. The options are
 * copied.
 * **Errors**: those of libraft_group_start.
 */
int32_t libraft_store_start(libraft_node *node,
                            const libraft_group_options *options,
                            libraft_store **store,
                            libraft_error **error);

/**
 * Waits until this member has caught up with the leader, for up to `timeout_ms` milliseconds, or
 * without limit if that is LIBRAFT_WAIT_FOREVER.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK; those of every call of a store.
 */
int32_t libraft_store_wait_ready(libraft_store *store, uint64_t timeout_ms, libraft_error **error);

/**
 * Gets a new handle to the store's group, for its members, status, snapshots and backups. Do not
 * propose to it.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*group`, and frees it with libraft_group_free.
 * **Errors**: LIBRAFT_ERR_NOT_FOUND if another process runs the node, LIBRAFT_ERR_CLOSED,
 * LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_store_group(libraft_store *store, libraft_group **group, libraft_error **error);

/**
 * Gets another handle to the same store, so that some waits can be cancelled and others continue:
 * see libraft_store_cancel.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*other`, and frees it with libraft_store_free, which cancels its
 * waits and leaves the store open.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_store_cancellable(libraft_store *store,
                                  libraft_store **other,
                                  libraft_error **error);

/**
 * Cancels the calls of libraft_store_changes and libraft_store_lock that were made with this
 * handle, and all later ones. They fail with LIBRAFT_ERR_STOPPED. Other calls, other handles of
 * the store, and locks that were already acquired are not affected.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_store_cancel(libraft_store *store, libraft_error **error);

/**
 * Closes the store in this process: closes the node that libraft_store_open has opened, or stops
 * the group that libraft_store_start has started. Waits end with LIBRAFT_ERR_CLOSED. Leases and
 * locks that are still held count as lost, and expire: they are not revoked, since another thread
 * may still rely on them. Closing a closed store is not an error. The handle stays valid.
 *
 * It waits for the callbacks of pending calls, and of the calls that those callbacks make. So a
 * callback that gets LIBRAFT_ERR_CLOSED must not call again, or the close never ends.
 *
 * **Threads**: any thread. Blocks until the store is closed. In a callback it begins to close the
 * store and returns LIBRAFT_ERR_WOULD_DEADLOCK.
 * **Ownership**: not transferred; the handle must still be freed with libraft_store_free.
 * **Errors**: those of libraft_node_close.
 */
int32_t libraft_store_close(libraft_store *store, libraft_error **error);

/**
 * Begins to close a store, as libraft_store_close does, and returns at once. `done` is called when
 * it is closed; it may be NULL.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred; the handle must still be freed with libraft_store_free.
 * **Errors**: if this fails, `done` is not called. LIBRAFT_ERR_CLOSED if the store is closed when
 * this function returns, so that there is nothing to wait for; LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_store_close_async(libraft_store *store,
                                  libraft_done_callback done,
                                  void *user_data,
                                  libraft_error **error);

/**
 * Frees a handle of a store. If the store is still open, this begins to close it, unless the
 * handle is from libraft_store_cancellable. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_store_free(libraft_store *store);

/**
 * Fills a libraft_query with zeros. Do not call this function directly: libraft_query_init calls
 * it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_query_init_sized(libraft_query *query, size_t size);

/**
 * Reads a range. All items belong to one revision. The `result` of the completion is a
 * libraft_page.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_COMPACTED, LIBRAFT_ERR_FUTURE_REVISION; those of every call of a store.
 */
int32_t libraft_store_range(libraft_store *store,
                            const libraft_query *query,
                            const libraft_completer *completer,
                            void *user_data,
                            libraft_error **error);

/**
 * Like libraft_store_range, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*page` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_range; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_range_wait(libraft_store *store,
                                 const libraft_query *query,
                                 const libraft_page **page,
                                 libraft_bytes **memory,
                                 libraft_error **error);

/**
 * Fills a libraft_txn with zeros. Do not call this function directly: libraft_txn_init calls it
 * with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_txn_init_sized(libraft_txn *txn, size_t size);

/**
 * Executes a transaction. All of its changes get the same revision. If one operation fails, it
 * changes nothing. The `result` of the completion is a libraft_txn_result.
 *
 * ```c
 * libraft_compare absent = {.target = LIBRAFT_TARGET_VERSION, .key = "a", .key_len = 1};
 * libraft_operation put = {.kind = LIBRAFT_OPERATION_PUT, .range = {.key = "a", .key_len = 1}};
 * libraft_txn txn;
 * libraft_txn_init(&txn);
 * txn.compares = &absent, txn.compares_count = 1;
 * txn.then = &put, txn.then_count = 1;
 * libraft_store_txn(store, &txn, &completer, my_data, &error);
 * ```
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_QUOTA_EXCEEDED; LIBRAFT_ERR_LEASE_LOST if a put names a lease that has
 * ended; LIBRAFT_ERR_IDEMPOTENCY_CONFLICT if the key was used for another transaction;
 * LIBRAFT_ERR_COMPACTED and LIBRAFT_ERR_FUTURE_REVISION for its reads; those of every call of a
 * store.
 */
int32_t libraft_store_txn(libraft_store *store,
                          const libraft_txn *txn,
                          const libraft_completer *completer,
                          void *user_data,
                          libraft_error **error);

/**
 * Like libraft_store_txn, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*result` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_txn; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_txn_wait(libraft_store *store,
                               const libraft_txn *txn,
                               const libraft_txn_result **result,
                               libraft_bytes **memory,
                               libraft_error **error);

/**
 * Reads one key linearizably. If it does not exist, `*item` and `*memory` are NULL. The
 * asynchronous form is libraft_store_range.
 *
 * ```c
 * const libraft_item *item = NULL;
 * libraft_bytes *memory = NULL;
 * if (libraft_store_get_wait(store, "color", 5, &item, &memory, &error) == LIBRAFT_OK && item)
 *   puts(item->value);
 * libraft_bytes_free(memory);
 * ```
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*item` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_range_wait.
 */
int32_t libraft_store_get_wait(libraft_store *store,
                               const void *key,
                               size_t key_len,
                               const libraft_item **item,
                               libraft_bytes **memory,
                               libraft_error **error);

/**
 * Creates or replaces a key. `lease` is as in libraft_operation, and `idempotency_key` as in
 * libraft_txn. `*revision` is that of the change; `revision` may be NULL. The asynchronous form is
 * libraft_store_txn.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_txn_wait.
 */
int32_t libraft_store_put_wait(libraft_store *store,
                               const void *key,
                               size_t key_len,
                               const void *value,
                               size_t value_len,
                               uint64_t lease,
                               const void *idempotency_key,
                               size_t idempotency_key_len,
                               uint64_t *revision,
                               libraft_error **error);

/**
 * Deletes a key or a range. `idempotency_key` is as in libraft_txn. `*deleted` is the number of
 * keys that were deleted; `deleted` may be NULL. The asynchronous form is libraft_store_txn.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_txn_wait.
 */
int32_t libraft_store_delete_wait(libraft_store *store,
                                  const libraft_range *range,
                                  const void *idempotency_key,
                                  size_t idempotency_key_len,
                                  uint64_t *deleted,
                                  libraft_error **error);

/**
 * Puts `value` if the key has the value `expected`, or, if `expected` is NULL, if it does not
 * exist. `idempotency_key` is as in libraft_txn. `*succeeded` is 1 if the key was put, and
 * otherwise 0. The asynchronous form is libraft_store_txn.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_txn_wait.
 */
int32_t libraft_store_compare_and_set_wait(libraft_store *store,
                                           const void *key,
                                           size_t key_len,
                                           const void *expected,
                                           size_t expected_len,
                                           const void *value,
                                           size_t value_len,
                                           const void *idempotency_key,
                                           size_t idempotency_key_len,
                                           int32_t *succeeded,
                                           libraft_error **error);

/**
 * Adds `amount` to a key: see LIBRAFT_OPERATION_INCREMENT. `idempotency_key` is as in libraft_txn.
 * `*value` is the new value; `value` may be NULL. The asynchronous form is libraft_store_txn.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_txn_wait.
 */
int32_t libraft_store_increment_wait(libraft_store *store,
                                     const void *key,
                                     size_t key_len,
                                     int64_t amount,
                                     const void *idempotency_key,
                                     size_t idempotency_key_len,
                                     int64_t *value,
                                     libraft_error **error);

/**
 * Reads the current revision linearizably. The `result` of the completion is a uint64_t.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_revision(libraft_store *store,
                               const libraft_completer *completer,
                               void *user_data,
                               libraft_error **error);

/**
 * Like libraft_store_revision, but waits for the result. `revision` may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_revision; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_revision_wait(libraft_store *store,
                                    uint64_t *revision,
                                    libraft_error **error);

/**
 * Gets the next changes of `range` after the revision `after`. If there are none, it waits for up
 * to `timeout_ms` milliseconds, or without limit if that is LIBRAFT_WAIT_FOREVER, and then
 * completes without events. The `result` of the completion is a libraft_changes.
 *
 * A result may have no events even before the timeout: every 15 seconds, after a takeover, and
 * before an error, it reports how far other keys have advanced.
 *
 * To watch a range, start with the revision of libraft_store_revision or of a libraft_page, and
 * repeat the call with the revision of each result. That yields every change once and in order,
 * also after an error and on another member.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_COMPACTED if the history after `after` is gone: read the range, and
 * continue after the revision of that read. LIBRAFT_ERR_NO_LEADER if this member has lost contact
 * with its group: repeat the call after a pause. LIBRAFT_ERR_STOPPED after libraft_store_cancel;
 * those of every call of a store.
 */
int32_t libraft_store_changes(libraft_store *store,
                              const libraft_range *range,
                              uint64_t after,
                              uint64_t timeout_ms,
                              const libraft_completer *completer,
                              void *user_data,
                              libraft_error **error);

/**
 * Like libraft_store_changes, but waits for the result.
 *
 * ```c
 * const libraft_changes *changes;
 * libraft_bytes *memory;
 * while (libraft_store_changes_wait(store, &flags, after, LIBRAFT_WAIT_FOREVER, &changes, &memory,
 *                                   &error) == LIBRAFT_OK) {
 *   for (size_t i = 0; i < changes->events_count; i++)
 *     printf("%s is %s\n", changes->events[i].item.key, changes->events[i].item.value);
 *   after = changes->revision;
 *   libraft_bytes_free(memory);
 * }
 * ```
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*changes` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_changes; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_changes_wait(libraft_store *store,
                                   const libraft_range *range,
                                   uint64_t after,
                                   uint64_t timeout_ms,
                                   const libraft_changes **changes,
                                   libraft_bytes **memory,
                                   libraft_error **error);

/**
 * Drops the history before `revision`. This also happens automatically: see libraft_store_limits.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_COMPACTED if that has already happened, LIBRAFT_ERR_FUTURE_REVISION;
 * those of every call of a store.
 */
int32_t libraft_store_compact(libraft_store *store,
                              uint64_t revision,
                              const libraft_completer *completer,
                              void *user_data,
                              libraft_error **error);

/**
 * Like libraft_store_compact, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_compact; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_compact_wait(libraft_store *store, uint64_t revision, libraft_error **error);

/**
 * Takes a lease that ends when it has not been renewed for `ttl_ms` milliseconds: from 100 to one
 * year, and best at least five election timeouts. If `auto_renew` is 1, the library renews it on
 * its own thread. If it is 0, the program calls libraft_lease_renew, and loses the lease if it
 * hangs.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*lease`, and frees it with libraft_lease_free, even if the
 * completion has an error. The handle is stored before the call can complete, and is usable once
 * the lease is granted.
 * **Errors**: LIBRAFT_ERR_QUOTA_EXCEEDED; those of every call of a store.
 */
int32_t libraft_store_lease(libraft_store *store,
                            uint64_t ttl_ms,
                            int32_t auto_renew,
                            libraft_lease **lease,
                            const libraft_completer *completer,
                            void *user_data,
                            libraft_error **error);

/**
 * Like libraft_store_lease, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the caller owns `*lease`, and frees it with libraft_lease_free.
 * **Errors**: as libraft_store_lease; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_lease_wait(libraft_store *store,
                                 uint64_t ttl_ms,
                                 int32_t auto_renew,
                                 libraft_lease **lease,
                                 libraft_error **error);

/**
 * The id of a lease, for a put.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if the lease was not granted, or the handle is not valid.
 */
uint64_t libraft_lease_id(const libraft_lease *lease);

/**
 * The TTL that was granted, in milliseconds.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if the lease was not granted, or the handle is not valid.
 */
uint64_t libraft_lease_ttl_ms(const libraft_lease *lease);

/**
 * For how many more milliseconds the lease is certain to exist, unless it is revoked, or the group
 * is restored or recovered. 0 once it is lost. It does not use the network.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if the lease was not granted, or the handle is not valid.
 */
uint64_t libraft_lease_valid_for_ms(const libraft_lease *lease);

/**
 * Renews a lease, and so extends libraft_lease_valid_for_ms.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_LEASE_LOST, also if the renewal came too late; those of every call of a
 * store.
 */
int32_t libraft_lease_renew(libraft_lease *lease,
                            const libraft_completer *completer,
                            void *user_data,
                            libraft_error **error);

/**
 * Like libraft_lease_renew, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_lease_renew; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_lease_renew_wait(libraft_lease *lease, libraft_error **error);

/**
 * Ends a lease, and deletes its keys. It counts as lost from the start of the call, and expires if
 * the call fails. Revoking a lease that has ended does nothing.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_lease_revoke(libraft_lease *lease,
                             const libraft_completer *completer,
                             void *user_data,
                             libraft_error **error);

/**
 * Like libraft_lease_revoke, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_lease_revoke; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_lease_revoke_wait(libraft_lease *lease, libraft_error **error);

/**
 * Completes when the lease is lost, for whatever reason: also if it is revoked or freed, or its
 * store closed. It has no timeout.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_lease_lost(libraft_lease *lease,
                           const libraft_completer *completer,
                           void *user_data,
                           libraft_error **error);

/**
 * Like libraft_lease_lost, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_lease_lost; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_lease_lost_wait(libraft_lease *lease, libraft_error **error);

/**
 * Frees the handle of a lease, and stops its renewals, so that it expires. To end it at once,
 * first call libraft_lease_revoke. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_lease_free(libraft_lease *lease);

/**
 * Renews a lease for a holder elsewhere, such as a client of this program. The `result` of the
 * completion is a uint64_t: its TTL in milliseconds.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_LEASE_LOST; those of every call of a store.
 */
int32_t libraft_store_renew_lease(libraft_store *store,
                                  uint64_t id,
                                  const libraft_completer *completer,
                                  void *user_data,
                                  libraft_error **error);

/**
 * Like libraft_store_renew_lease, but waits for the result. `ttl_ms` may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_renew_lease; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_renew_lease_wait(libraft_store *store,
                                       uint64_t id,
                                       uint64_t *ttl_ms,
                                       libraft_error **error);

/**
 * Ends any lease, and deletes its keys. Its holder may count it as valid until its next renewal.
 * The `result` of the completion is a uint64_t: the revision afterwards.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_LEASE_LOST; those of every call of a store.
 */
int32_t libraft_store_revoke_lease(libraft_store *store,
                                   uint64_t id,
                                   const libraft_completer *completer,
                                   void *user_data,
                                   libraft_error **error);

/**
 * Like libraft_store_revoke_lease, but waits for the result. `revision` may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_store_revoke_lease; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_revoke_lease_wait(libraft_store *store,
                                        uint64_t id,
                                        uint64_t *revision,
                                        libraft_error **error);

/**
 * Reads the status of a lease linearizably. The `result` of the completion is a
 * libraft_lease_info, or NULL if the lease has ended.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_lease_info(libraft_store *store,
                                 uint64_t id,
                                 const libraft_completer *completer,
                                 void *user_data,
                                 libraft_error **error);

/**
 * Like libraft_store_lease_info, but waits for the result. If the lease has ended, `*info` and
 * `*memory` are NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*info` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_lease_info; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_lease_info_wait(libraft_store *store,
                                      uint64_t id,
                                      const libraft_lease_info **info,
                                      libraft_bytes **memory,
                                      libraft_error **error);

/**
 * Reads the ids of all leases linearizably. The `result` of the completion is an array of uint64_t
 * in ascending order, of `result_len` bytes.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_leases(libraft_store *store,
                             const libraft_completer *completer,
                             void *user_data,
                             libraft_error **error);

/**
 * Like libraft_store_leases, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*ids` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_leases; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_leases_wait(libraft_store *store,
                                  const uint64_t **ids,
                                  size_t *ids_count,
                                  libraft_bytes **memory,
                                  libraft_error **error);

/**
 * Fills a libraft_lock_options with its defaults. Do not call this function directly:
 * libraft_lock_options_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_lock_options_init_sized(libraft_lock_options *options, size_t size);

/**
 * Acquires the lock `name`, and completes when this call holds it, also through elections and
 * outages. Waiters acquire it in the order of their arrival. A lock is not reentrant, and `a` and
 * `a/b` are unrelated locks. `options` may be NULL for the defaults.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*lock`, and frees it with libraft_lock_free, even if the
 * completion has an error. The handle is stored before the call can complete, and is usable once
 * the lock is granted.
 * **Errors**: LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_QUOTA_EXCEEDED; LIBRAFT_ERR_STOPPED after
 * libraft_lock_free or libraft_store_cancel; those of every call of a store.
 */
int32_t libraft_store_lock(libraft_store *store,
                           const void *name,
                           size_t name_len,
                           const libraft_lock_options *options,
                           libraft_lock **lock,
                           const libraft_completer *completer,
                           void *user_data,
                           libraft_error **error);

/**
 * Like libraft_store_lock, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the caller owns `*lock`, and frees it with libraft_lock_free.
 * **Errors**: as libraft_store_lock; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_lock_wait(libraft_store *store,
                                const void *name,
                                size_t name_len,
                                const libraft_lock_options *options,
                                libraft_lock **lock,
                                libraft_error **error);

/**
 * Like libraft_store_lock, but does not wait for another holder. The `result` of the completion is
 * an int32_t: 1 if the lock was acquired, and otherwise 0.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: as libraft_store_lock: the caller frees `*lock`, even if the lock was not
 * acquired.
 * **Errors**: LIBRAFT_ERR_QUOTA_EXCEEDED; LIBRAFT_ERR_BUSY while no lock is granted after a
 * restore or a recovery; those of every call of a store.
 */
int32_t libraft_store_try_lock(libraft_store *store,
                               const void *name,
                               size_t name_len,
                               const libraft_lock_options *options,
                               libraft_lock **lock,
                               const libraft_completer *completer,
                               void *user_data,
                               libraft_error **error);

/**
 * Like libraft_store_try_lock, but waits for the result. `*lock` is NULL if the lock has another
 * holder.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the caller owns `*lock`, and frees it with libraft_lock_free.
 * **Errors**: as libraft_store_try_lock; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_try_lock_wait(libraft_store *store,
                                    const void *name,
                                    size_t name_len,
                                    const libraft_lock_options *options,
                                    libraft_lock **lock,
                                    libraft_error **error);

/**
 * Reads linearizably which key holds the lock `name`. Its value is that of the holder's
 * libraft_lock_options, and its `create_revision` the token. The `result` of the completion is a
 * libraft_item, or NULL if the lock is free.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_holder(libraft_store *store,
                             const void *name,
                             size_t name_len,
                             const libraft_completer *completer,
                             void *user_data,
                             libraft_error **error);

/**
 * Like libraft_store_holder, but waits for the result. If the lock is free, `*item` and `*memory`
 * are NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*item` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_holder; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_holder_wait(libraft_store *store,
                                  const void *name,
                                  size_t name_len,
                                  const libraft_item **item,
                                  libraft_bytes **memory,
                                  libraft_error **error);

/**
 * The fencing token of a lock. Every later holder has a higher one.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if the lock was not granted, or the handle is not valid.
 */
uint64_t libraft_lock_token(const libraft_lock *lock);

/**
 * The id of the lock's lease. Keys that are put with it are deleted when the lock is released or
 * lost.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if the lock was not granted, or the handle is not valid.
 */
uint64_t libraft_lock_lease_id(const libraft_lock *lock);

/**
 * For how many more milliseconds no one else can acquire the lock, unless its lease is revoked or
 * its key deleted. 0 once it is lost. It does not use the network.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: none; 0 if the lock was not granted, or the handle is not valid.
 */
uint64_t libraft_lock_valid_for_ms(const libraft_lock *lock);

/**
 * Gets a comparison that holds as long as the store counts this holder as the current one. Its
 * `key` is the holder's key in the store.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct. Its `key` is valid until libraft_lock_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_lock_guard(const libraft_lock *lock, libraft_compare *guard, libraft_error **error);

/**
 * Completes when the lock is lost, for whatever reason: also if it is unlocked or freed, or its
 * store closed. It has no timeout.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_lock_lost(libraft_lock *lock,
                          const libraft_completer *completer,
                          void *user_data,
                          libraft_error **error);

/**
 * Like libraft_lock_lost, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: as libraft_lock_lost; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_lock_lost_wait(libraft_lock *lock, libraft_error **error);

/**
 * Releases a lock; never that of a later holder. If the call fails, the lock expires. The `result`
 * of the completion is an int32_t: 1 if the lock was still valid when the call began, and
 * otherwise 0.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred; the handle must still be freed with libraft_lock_free.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_lock_unlock(libraft_lock *lock,
                            const libraft_completer *completer,
                            void *user_data,
                            libraft_error **error);

/**
 * Like libraft_lock_unlock, but waits for the result. `was_valid` may be NULL.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred; the handle must still be freed with libraft_lock_free.
 * **Errors**: as libraft_lock_unlock; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_lock_unlock_wait(libraft_lock *lock, int32_t *was_valid, libraft_error **error);

/**
 * Frees the handle of a lock. If the lock is held, this begins to release it. If its call is still
 * waiting, this cancels the call. NULL is allowed.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: takes the handle.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_lock_free(libraft_lock *lock);

/**
 * Fills a libraft_store_status with zeros. Do not call this function directly:
 * libraft_store_status_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_store_status_init_sized(libraft_store_status *status, size_t size);

/**
 * Gets the status of the store, as this member has applied it. The `result` of the completion is a
 * libraft_store_status, whose `size` is as the library knows it.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_get_status(libraft_store *store,
                                 const libraft_completer *completer,
                                 void *user_data,
                                 libraft_error **error);

/**
 * Like libraft_store_get_status, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the caller owns the struct, which contains no pointers.
 * **Errors**: as libraft_store_get_status; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_get_status_wait(libraft_store *store,
                                      libraft_store_status *status,
                                      libraft_error **error);

/**
 * Fills a libraft_store_limits with its defaults. Do not call this function directly:
 * libraft_store_limits_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_store_limits_init_sized(libraft_store_limits *limits, size_t size);

/**
 * Changes limits on all members. Keys, leases and locks that exceed them stay. It reads the
 * current limits and then replaces them, so of two concurrent calls one may be lost.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: not transferred.
 * **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK; those of every call of a store.
 */
int32_t libraft_store_set_limits_wait(libraft_store *store,
                                      const libraft_store_limits *limits,
                                      libraft_error **error);

/**
 * Gets the health of the store's node, from whichever process runs it. The `result` of the
 * completion is a libraft_health.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_health(libraft_store *store,
                             const libraft_completer *completer,
                             void *user_data,
                             libraft_error **error);

/**
 * Like libraft_store_health, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: `*health` is valid until the caller frees `*memory` with libraft_bytes_free.
 * **Errors**: as libraft_store_health; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_health_wait(libraft_store *store,
                                  const libraft_health **health,
                                  libraft_bytes **memory,
                                  libraft_error **error);

/**
 * Gets the metrics of the store's node, from whichever process runs it. The `result` of the
 * completion is the text of libraft_node_metrics.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: not transferred.
 * **Errors**: those of every call of a store.
 */
int32_t libraft_store_metrics(libraft_store *store,
                              const libraft_completer *completer,
                              void *user_data,
                              libraft_error **error);

/**
 * Like libraft_store_metrics, but waits for the result.
 *
 * **Threads**: any thread, but not in a callback. Blocks.
 * **Ownership**: the caller frees `*text` with libraft_bytes_free. It does not end with a NUL.
 * **Errors**: as libraft_store_metrics; LIBRAFT_ERR_WOULD_DEADLOCK.
 */
int32_t libraft_store_metrics_wait(libraft_store *store,
                                   libraft_bytes **text,
                                   libraft_error **error);

/**
 * Fills queue options with their defaults. Do not call this function directly:
 * libraft_queue_options_init calls it with the right size.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns the struct.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
 */
int32_t libraft_queue_options_init_sized(libraft_queue_options *options, size_t size);

/**
 * Opens a queue. `options` may be NULL for the defaults.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the caller owns `*queue`, and frees it with libraft_queue_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_IO if the
 * process has no free file descriptor.
 */
int32_t libraft_queue_open(const libraft_queue_options *options,
                           libraft_queue **queue,
                           libraft_error **error);

/**
 * Gets the queue's file descriptor, which is readable while the queue holds events. Use it with
 * poll, epoll, libuv, libevent and the like. When it is readable, call libraft_queue_poll. Never
 * read from it, and never close it. On Windows it is a SOCKET, for select, WSAPoll or
 * uv_poll_init_socket: only 32 bits of a handle are significant.
 *
 * **Threads**: any thread; never blocks.
 * **Ownership**: the descriptor belongs to the queue, and is valid until libraft_queue_free.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_queue_fd(const libraft_queue *queue, int32_t *fd, libraft_error **error);

/**
 * Takes up to `capacity` events out of the queue. If the queue is empty, waits for the first event
 * for up to `timeout_ms` milliseconds: 0 does not wait, and LIBRAFT_WAIT_FOREVER waits without
 * limit. `*count` is the number of events. If none came in time, it is 0 and the function returns
 * LIBRAFT_OK.
 *
 * ```c
 * libraft_queue_event events[64];
 * size_t count = 0;
 * if (libraft_queue_poll(queue, events, 64, LIBRAFT_WAIT_FOREVER, &count, &error) == LIBRAFT_OK)
 *   for (size_t i = 0; i < count; i++)
 *     if (events[i].kind == LIBRAFT_QUEUE_COMPLETIONS)
 *       on_completions(events[i].completions, events[i].completions_count);
 *     else if (events[i].kind == LIBRAFT_QUEUE_REQUEST)
 *       serve(events[i].request);  // answer it with libraft_request_complete
 * ```
 *
 * **Threads**: one thread at a time. Blocks for up to `timeout_ms`. In a callback, `timeout_ms`
 * must be 0.
 * **Ownership**: completions are valid until the next poll of this queue, or until it is freed;
 * requests are valid until libraft_request_complete.
 * **Errors**: LIBRAFT_ERR_BUSY if another thread is polling this queue, LIBRAFT_ERR_CLOSED if the
 * queue is freed during the call, LIBRAFT_ERR_WOULD_DEADLOCK, LIBRAFT_ERR_INVALID_ARGUMENT,
 * LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_queue_poll(libraft_queue *queue,
                           libraft_queue_event *events,
                           size_t capacity,
                           uint64_t timeout_ms,
                           size_t *count,
                           libraft_error **error);

/**
 * Frees a queue. Pending calls continue, but their completions are lost. Requests that are still
 * in the queue fail. NULL is allowed.
 *
 * **Threads**: any thread; never blocks. A thread that is polling the queue returns with
 * LIBRAFT_ERR_CLOSED.
 * **Ownership**: takes the handle. The completions of the last poll and the file descriptor become
 * invalid.
 * **Errors**: none; an invalid handle is ignored.
 */
void libraft_queue_free(libraft_queue *queue);

/**
 * Sets the callback for a group's events, in place of the previous one. NULL removes it.
 *
 * **Threads**: any thread; never blocks. Events are delivered on the node's completion thread.
 * While the callback blocks, up to 1,024 events are queued; later ones are dropped.
 * **Ownership**: the library uses `user_data` until it calls `destroy`, which may be NULL. It
 * calls `destroy` exactly once: when the callback is replaced, or when the group has stopped. If
 * this function fails, if `callback` is NULL, or if the group has already stopped, it does so
 * before this function returns. After a replacement, the old callback may still be called for one
 * more event; `destroy` comes after that.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
 */
int32_t libraft_group_set_event_callback(libraft_group *group,
                                         libraft_event_callback callback,
                                         void *user_data,
                                         libraft_destroy_callback destroy,
                                         libraft_error **error);

/**
 * Sets the log callback of the whole process, in place of the previous one. It gets the records of
 * `level` and of all more severe levels. NULL removes it. Without a log callback the library logs
 * nothing: it never writes to standard output or standard error by itself.
 *
 * ```c
 * libraft_set_log_callback(LIBRAFT_LOG_INFO, on_log, NULL, NULL, &error);
 * ```
 *
 * **Threads**: any thread, also in the log callback; never blocks.
 * **Ownership**: the library uses `user_data` until it calls `destroy`, which may be NULL. It
 * calls `destroy` exactly once, after the last record: when the callback is replaced. If this
 * function fails, or if `callback` is NULL, it does so before this function returns.
 * **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if there is no such level; LIBRAFT_ERR_UNSUPPORTED if
 * the program links the library statically and has a `tracing` subscriber of its own.
 */
int32_t libraft_set_log_callback(int32_t level,
                                 libraft_log_callback callback,
                                 void *user_data,
                                 libraft_destroy_callback destroy,
                                 libraft_error **error);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

/*
 * These functions initialize the structs that begin with their size. They are inline, so that they
 * pass the size that the struct has in the header that the program is compiled with.
 * THREADS: any thread. OWNERSHIP: the caller owns the struct. ERRORS: LIBRAFT_ERR_INVALID_ARGUMENT
 * for NULL.
 */

static inline int32_t libraft_node_options_init(libraft_node_options *options) {
  return libraft_node_options_init_sized(options, sizeof(*options));
}

static inline int32_t libraft_node_status_init(libraft_node_status *status) {
  return libraft_node_status_init_sized(status, sizeof(*status));
}

static inline int32_t libraft_group_options_init(libraft_group_options *options) {
  return libraft_group_options_init_sized(options, sizeof(*options));
}

static inline int32_t libraft_group_status_init(libraft_group_status *status) {
  return libraft_group_status_init_sized(status, sizeof(*status));
}

static inline int32_t libraft_completer_init(libraft_completer *completer) {
  return libraft_completer_init_sized(completer, sizeof(*completer));
}

static inline int32_t libraft_state_machine_init(libraft_state_machine *machine) {
  return libraft_state_machine_init_sized(machine, sizeof(*machine));
}

static inline int32_t libraft_storage_callbacks_init(libraft_storage_callbacks *callbacks) {
  return libraft_storage_callbacks_init_sized(callbacks, sizeof(*callbacks));
}

static inline int32_t libraft_checkpoint_callbacks_init(libraft_checkpoint_callbacks *callbacks) {
  return libraft_checkpoint_callbacks_init_sized(callbacks, sizeof(*callbacks));
}

static inline int32_t libraft_snapshot_info_init(libraft_snapshot_info *info) {
  return libraft_snapshot_info_init_sized(info, sizeof(*info));
}

static inline int32_t libraft_backup_init(libraft_backup *backup) {
  return libraft_backup_init_sized(backup, sizeof(*backup));
}

static inline int32_t libraft_queue_options_init(libraft_queue_options *options) {
  return libraft_queue_options_init_sized(options, sizeof(*options));
}

static inline int32_t libraft_group_factory_init(libraft_group_factory *factory) {
  return libraft_group_factory_init_sized(factory, sizeof(*factory));
}

static inline int32_t libraft_group_spec_init(libraft_group_spec *spec) {
  return libraft_group_spec_init_sized(spec, sizeof(*spec));
}

static inline int32_t libraft_query_init(libraft_query *query) {
  return libraft_query_init_sized(query, sizeof(*query));
}

static inline int32_t libraft_txn_init(libraft_txn *txn) {
  return libraft_txn_init_sized(txn, sizeof(*txn));
}

static inline int32_t libraft_lock_options_init(libraft_lock_options *options) {
  return libraft_lock_options_init_sized(options, sizeof(*options));
}

static inline int32_t libraft_store_status_init(libraft_store_status *status) {
  return libraft_store_status_init_sized(status, sizeof(*status));
}

static inline int32_t libraft_store_limits_init(libraft_store_limits *limits) {
  return libraft_store_limits_init_sized(limits, sizeof(*limits));
}

#endif  /* LIBRAFT_H */
