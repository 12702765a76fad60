// This file is generated from ffi/src and ffi/manual.
// SPDX-License-Identifier: Apache-2.0
//
// EXPERIMENTAL: anything in this header may change or go in any release, so a program that uses it
// must be compiled for the version that it runs with. The rules of libraft.h hold here too.
//
//
// THE CATALOG
//
// A libraft_catalog is a group that every node runs. It records which other groups exist, and which
// nodes have their replicas. Each node starts the groups that the catalog gives it, and deletes
// those that it takes away, through the callbacks of a libraft_group_factory.
//
//   libraft_catalog_start          starts it on a node, and with it the node's groups
//   libraft_catalog_start_stores   the same without callbacks, if all groups are stores
//   libraft_catalog_create_group   creates a group, if a majority of its members runs
//   libraft_node_group             gets a group of this node, to propose to it
//   libraft_catalog_move_replica   moves a replica to another node
//   libraft_catalog_delete_group   deletes a group and its data on all members
//
// Any node can make any call, if a majority of the catalog's voters runs. A call fails if it makes
// no progress for `proposal_timeout_ms`; by default it has no other timeout. After an error with an
// unknown outcome, the decision may be recorded, and the nodes then carry it out.
//
//
// EFFECTS
//
// With a libraft_evaluator, a state machine runs each proposal on the leader alone, and need not be
// deterministic there. Its `evaluate` turns a batch of proposals into results and one EFFECT, and
// `apply` gets only effects. An effect is applied only to the very state from which it was
// computed, and no result or refusal reaches a caller before that effect has committed. A proposal
// may run again after a failover, but at most one run takes effect. This needs feature level 3.
//
//   libraft_request_set_evaluation   gives the effect, and says how many proposals are answered
//   libraft_request_wake_at          wakes any state machine at a time, such as the next expiry
//
//
// EXTENSIONS
//
//   libraft_checkpoint_store_open      keeps the older part of the log in the program's database
//   libraft_storage_open_file_system   keeps snapshots or backups on the program's file system
//   libraft_log_file_system_open       keeps the log there
//   libraft_connector_open             opens connections through a proxy, a tunnel or a shared port
//   libraft_node_accept                takes the other end of such a connection
//   libraft_store_directory_open       keeps the keys of a store on disk
//
// A forked child can open a node if it or its parent uses a checkpoint store.
//
//
// STOPPED NODES
//
// The functions libraft_stopped_... inspect and repair the directory of a node that is not running.
// They block, and take the options with which the node is opened. They never call its
// `snapshot_storage`. If `cluster` or `node_id` is set, it must match the directory.
//
// They fail as libraft_node_open does, and with LIBRAFT_ERR_NOT_FOUND if the directory holds no
// node. A repair fails with LIBRAFT_ERR_PERMISSION_DENIED if this process is root and the node ran
// as another user.

#ifndef LIBRAFT_EXPERIMENTAL_H
#define LIBRAFT_EXPERIMENTAL_H

#include "libraft.h"

// Evaluate a batch: see libraft_evaluate_callback. A queue gives its `results`, and
// libraft_request_get_batch the rest.
#define LIBRAFT_REQUEST_EVALUATE 8

// The answer of `evaluate` if this host is to blame, and not a request: a full disk, or no memory.
// The group stops on this node as if `apply` had failed, and the next leader evaluates the batch.
#define LIBRAFT_HOST_FAULT (-1213158228)

// The time that cancels libraft_request_wake_at and libraft_group_wake_at.
#define LIBRAFT_WAKE_NEVER UINT64_MAX

// Opens an existing file, to read it from its start.
#define LIBRAFT_FILE_READ 0
// Creates an empty file, to write it. No file has this name yet.
#define LIBRAFT_FILE_CREATE 1
// Opens an existing file, to read and write it at offsets. Only for a log.
#define LIBRAFT_FILE_UPDATE 2

// Experimental: votes and keeps the log, but has no state machine. See `witness`.
#define LIBRAFT_MEMBER_WITNESS 3

// The catalog of a cluster, on one node: see THE CATALOG.
typedef struct libraft_catalog libraft_catalog;

// Receives the result of the callback `first`: see libraft_lookup_set. Valid during that call.
typedef struct libraft_lookup libraft_lookup;

// A replica that is about to start. The callback `start` of a libraft_group_factory gives it its
// options and its state machine, with libraft_replica_set.
typedef struct libraft_replica libraft_replica;

// What the catalog records of a group.
typedef struct libraft_catalog_group {
  size_t struct_size;
  // The group's id.
  uint64_t group_id;
  // Higher than that of any earlier group of the catalog, and less than 2^48.
  uint64_t generation;
  // The nodes that have its voters, or are to get them, in ascending order. Empty in `delete`.
  const uint64_t *members;
  size_t members_count;
  // The nodes that keep their replicas until a move is complete.
  const uint64_t *leaving;
  size_t leaving_count;
  // Why the last attempt to settle has failed; empty if none has. It is repeated.
  const char *problem;
  // The `data` with which it was created.
  const char *data;
  size_t data_len;
  // Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
  // back.
  int32_t settled;
  // Whether a recovery has found no replica with its state. It then has no members, until it is
  // created again from a backup, or deleted.
  int32_t lost;
} libraft_catalog_group;

// A group that is to be created.
typedef struct libraft_group_spec {
  size_t struct_size;
  // Its id, which no other group of the cluster has, in the catalog or outside.
  uint64_t group_id;
  // The nodes of its voters. Each is a member of the catalog, and a majority must run. Without
  // any, the catalog chooses the nodes that run and have the fewest replicas.
  const uint64_t *members;
  size_t members_count;
  // Application-defined bytes that every node can read, such as the kind of the group or its
  // range of keys. At most 4 KiB. They never change.
  const void *data;
  size_t data_len;
  // The version of its state machine from the first entry on. It rises later, as that of any
  // group: see `machine_version` in `GroupOptions`.
  uint64_t machine_version;
  // The name of a backup in the catalog's `backup_to`, with whose state the group begins. It may
  // be of another group id. The group has at least the backup's `machine_version`, and the
  // backup's `data` if it is given none. Without a name, the group begins empty.
  const char *backup;
  // How many nodes the catalog chooses if `members` names none, at most 15.
  uint64_t voters;
} libraft_group_spec;

// Supplies the options and the state machine of a group that is about to start on this node: after
// its creation, a move, or a restart of the node. It calls libraft_replica_set.
typedef int32_t (*libraft_group_start_callback)(void *user_data, libraft_request *request,
                                                const struct libraft_catalog_group *group,
                                                struct libraft_replica *replica);

// Deletes the state of a group that was deleted or moved away, durably. Its state machine has been
// destroyed, and its log and snapshots are gone. The id does not start on this node again until
// this has succeeded.
//
// It is repeated after a crash, and also called if the group never started here. So a state that
// does not exist is no error.
typedef int32_t (*libraft_group_delete_callback)(void *user_data, libraft_request *request,
                                                 const struct libraft_catalog_group *group);

// Supplies the state machines of the groups that the catalog gives this node, and deletes their
// states: a table of callbacks.
//
// Each call has a thread of the library, and may block. Up to 32 run at once, never two for one
// group id. Closing the node waits for them.
//
// A callback returns LIBRAFT_OK, or any error code after libraft_request_set_message. It cannot
// answer later. After an error the node fails its health check, and the call is repeated.
typedef struct libraft_group_factory {
  size_t struct_size;
  void *user_data;
  // The state machines that `start` has supplied may outlive this call.
  libraft_destroy_callback destroy;
  // Required.
  libraft_group_start_callback start;
  // May be NULL if no state machine keeps anything outside the library.
  libraft_group_delete_callback delete_state;
} libraft_group_factory;

// The keys from `start` on and below `end`, which is greater than `start`.
typedef struct libraft_checkpoint_range {
  size_t struct_size;
  // The smallest key in the range.
  const uint8_t *start;
  size_t start_len;
  // The smallest key after the range.
  const uint8_t *end;
  size_t end_len;
} libraft_checkpoint_range;

// Finds the smallest key in `keys`, and passes it with its value to libraft_lookup_set. If there
// is none, it returns LIBRAFT_OK without that call. It sees every batch whose `write` has
// returned, and a concurrent batch either completely or not at all.
typedef int32_t (*libraft_checkpoint_first_callback)(void *user_data, libraft_request *request,
                                                     const struct libraft_checkpoint_range *keys,
                                                     struct libraft_lookup *lookup);

// A key and its value.
typedef struct libraft_checkpoint_pair {
  size_t struct_size;
  // The key.
  const uint8_t *key;
  size_t key_len;
  // The value.
  const uint8_t *value;
  size_t value_len;
} libraft_checkpoint_pair;

// Applies one batch: deletes all keys in the `deleted` ranges, and then stores `puts`. The ranges
// may overlap, and may cover gigabytes. The keys of `puts` ascend, and may exist.
//
// The batch is atomic, also if the call fails or the power does. A crash may lose batches that are
// not synced, but if one survives, all earlier ones must survive too.
typedef int32_t (*libraft_checkpoint_write_callback)(
    void *user_data, libraft_request *request,
    const struct libraft_checkpoint_range *const *deleted, size_t deleted_count,
    const struct libraft_checkpoint_pair *const *puts, size_t puts_count);

// Makes everything that `first` can see survive a power cut, including the batches of a process
// that has crashed. The node then overwrites its only other copy.
typedef int32_t (*libraft_checkpoint_sync_callback)(void *user_data, libraft_request *request);

// A checkpoint store that the program implements: a table of callbacks for an ordered key-value
// store. It holds the part of a node's log that has outlived the journal: votes, memberships, and
// entries that are not compacted yet.
//
// The store is as important as the log directory, and belongs to it from the first start: it must
// be empty then, and a node refuses any other store later. Nothing else may change its keys, so
// keep it apart from the state machine's data, which a restore replaces. raftctl cannot open it:
// offer the functions libraft_stopped_... to your operators.
//
// Keys have 1 to 32 bytes, and compare as with memcmp; a key sorts before its extensions. A value
// is never empty. It has at most 64 KiB, except for one value per group, which grows with the
// group's members and with the terms in its log. A batch usually has less than 5 MiB, and is
// larger if it holds a large entry or thousands of groups. Arguments are valid until the callback
// returns.
//
// Any thread may call any callback, and the callbacks may block. `first` may run on several
// threads at once, also during `write` and `sync`. Those two run one at a time. The callbacks must
// not call the node, and cannot answer later: LIBRAFT_PENDING is a failure.
//
// Each callback returns LIBRAFT_OK, or one of LIBRAFT_ERR_...; say why with
// libraft_request_set_message. A running node tries again after a failed `first`, and after a
// `write` that fails with LIBRAFT_ERR_RESOURCE_EXHAUSTED. It waits for a call without limit.
// Meanwhile it is not healthy, and accepts entries until its journal is full. After
// LIBRAFT_ERR_NO_SPACE from `write` it behaves as on a full disk. Any other error of `write` or
// `sync` takes the node out of service. LIBRAFT_ERR_CORRUPTED from `first` means that data is
// lost. An error that lasts while a node is being opened fails the opening.
typedef struct libraft_checkpoint_callbacks {
  size_t struct_size;
  void *user_data;
  libraft_destroy_callback destroy;
  // Required.
  libraft_checkpoint_first_callback first;
  // Required.
  libraft_checkpoint_write_callback write;
  // Required.
  libraft_checkpoint_sync_callback sync;
} libraft_checkpoint_callbacks;

// Connects to the node `node_id`: sets `*descriptor` to a connected TCP or Unix stream socket, and
// returns LIBRAFT_OK. `address` is the address that the node is listed with, or that it
// advertises; the library does not resolve it. The next byte that is read from the socket must
// come from that node. On Windows a descriptor is a SOCKET, cast to int.
//
// It runs on threads of the library, several at once, and at most four for one node. The call may
// block, but needs a timeout of its own. The library gives up on it after an election timeout,
// though not before two seconds, and closes a socket that comes later. Closing the node waits
// until the call is five seconds old, and then fails with LIBRAFT_ERR_TIMEOUT: see CLOSING. After
// LIBRAFT_OK the library owns the socket, and changes its options. After any other result it
// ignores `*descriptor`. `request` and `address` are valid until the call returns. To fail, return
// any error code, after libraft_request_set_message. The node then counts as unreachable, with the
// message as the reason, and is dialed again later.
typedef int32_t (*libraft_connect_callback)(void *user_data, libraft_request *request,
                                            uint64_t node_id, const char *address, int *descriptor);

// Opens a file, and sets `*file` to any value that identifies it. `mode` is one of
// LIBRAFT_FILE_.... After LIBRAFT_OK, `close` follows exactly once, whatever else fails. After any
// other result it does not.
typedef int32_t (*libraft_file_open_callback)(void *user_data, libraft_request *request,
                                              const char *path, int32_t mode, void **file);

// Reads the next bytes into `buffer`, and sets `*count`. That may be less than `capacity`, which
// is 1 MiB, but is 0 only at the end of the file.
typedef int32_t (*libraft_file_read_callback)(void *user_data, libraft_request *request, void *file,
                                              void *buffer, size_t capacity, size_t *count);

// Appends at least one byte from the start of `data`, and sets `*count` to how many. `data` is all
// that the file still lacks, at most 16 MiB.
typedef int32_t (*libraft_file_write_callback)(void *user_data, libraft_request *request,
                                               void *file, const void *data, size_t data_len,
                                               size_t *count);

// Syncs or closes an open file: see libraft_file_system_adaptor.
typedef int32_t (*libraft_file_callback)(void *user_data, libraft_request *request, void *file);

// Renames a closed file within its folder, and replaces `to` if that exists. It must be atomic:
// for readers, and after a power cut, `to` is either what it was or the new file.
typedef int32_t (*libraft_file_rename_callback)(void *user_data, libraft_request *request,
                                                const char *from, const char *to);

// Calls libraft_names_add for each name directly in `folder`, in any order, except `.` and `..`.
// A name is given without its folder, and that of a folder ends with `/`. Fail rather than leave
// out a name that existed throughout the call.
typedef int32_t (*libraft_folder_list_callback)(void *user_data, libraft_request *request,
                                                const char *folder, libraft_names *names);

// Acts on the file or the folder at `path`: see libraft_file_system_adaptor.
typedef int32_t (*libraft_path_callback)(void *user_data, libraft_request *request,
                                         const char *path);

// Reads bytes from `offset` on into `buffer`, and sets `*count`. That may be less than `capacity`,
// but is 0 only at or beyond the end of the file.
typedef int32_t (*libraft_file_read_at_callback)(void *user_data, libraft_request *request,
                                                 void *file, void *buffer, size_t capacity,
                                                 uint64_t offset, size_t *count);

// Writes all of `data` at `offset`, which is not beyond the end of the file.
typedef int32_t (*libraft_file_write_at_callback)(void *user_data, libraft_request *request,
                                                  void *file, const void *data, size_t data_len,
                                                  uint64_t offset);

// Sets `*size_bytes` to the length of a file.
typedef int32_t (*libraft_file_size_callback)(void *user_data, libraft_request *request, void *file,
                                              uint64_t *size_bytes);

// Cuts a file to this length, which is at most its own.
typedef int32_t (*libraft_file_truncate_callback)(void *user_data, libraft_request *request,
                                                  void *file, uint64_t size_bytes);

// A file system that the program implements, such as HDFS, an encrypting layer or RocksDB's Env: a
// table of callbacks. libraft_storage_open_file_system makes a storage of it, which is what the
// rest of this comment describes. For a log, see libraft_log_file_system_open.
//
// To put an object, the library creates a temporary file, writes it from start to end, syncs it,
// closes it, and renames it. To get one, it reads the file from start to end. It never seeks, nor
// changes a file that was closed. Temporary names have a random number, so nodes can share a
// folder without locks or exclusive creation. They end in `.new`. A crash may leave such files,
// which can be deleted while the storage is not in use.
//
// Paths begin with the storage's root, have `/` between their parts, and are valid until the
// callback returns. Once a callback has returned, all later ones must see its effect, on every
// node that shares the folder.
//
// Threads and results are as for libraft_storage_callbacks, whose time limit is for all callbacks
// of one put or get together. Callbacks overlap, also for one path. A file is opened, used and
// closed on one thread.
//
// LIBRAFT_ERR_NOT_FOUND must mean that the path or its folder does not exist, and never that it
// cannot be reached: the library acts on what is missing. It does not know the free space, so
// return LIBRAFT_ERR_NO_SPACE, after which it removes expendable objects.
typedef struct libraft_file_system_adaptor {
  size_t struct_size;
  void *user_data;
  // Runs after the last callback, when all files are closed.
  libraft_destroy_callback destroy;
  // Required.
  libraft_file_open_callback open;
  // Required for a storage.
  libraft_file_read_callback read;
  // Required for a storage.
  libraft_file_write_callback write;
  // Required. Makes the content and the length of a written file survive a power cut. In a
  // storage only `close` follows, so that may do it instead.
  libraft_file_callback sync;
  // Required. Releases a file, also if it fails. An error fails the put or the get.
  libraft_file_callback close;
  // Required.
  libraft_file_rename_callback rename;
  // Required.
  libraft_folder_list_callback list;
  // Required. If there is no such file, it may succeed or return LIBRAFT_ERR_NOT_FOUND.
  libraft_path_callback delete_file;
  // Creates a folder, and succeeds if it exists. If its parent is missing, it may create that
  // too, or return LIBRAFT_ERR_NOT_FOUND. NULL if `open` needs no folders.
  libraft_path_callback create_folder;
  // Makes the names directly in a folder survive a power cut: those that were created, renamed
  // or deleted. NULL only if such changes are durable when their callbacks return.
  libraft_path_callback sync_folder;
  // Deletes a folder only if it is empty: another node may just have put a file there. Errors
  // are ignored. If NULL, removed backups leave empty folders.
  libraft_path_callback delete_folder;
  // Required for a log, as are those after it.
  libraft_file_read_at_callback read_at;
  libraft_file_write_at_callback write_at;
  libraft_file_size_callback size;
  libraft_file_truncate_callback truncate;
} libraft_file_system_adaptor;

// What a caller has proposed to a state machine that evaluates.
typedef struct libraft_batch_request {
  size_t struct_size;
  const void *data;
  // 0 for the request that libraft_request_wake_at has asked for, which has no caller.
  size_t data_len;
} libraft_batch_request;

// The requests that wait on the leader. Valid until `evaluate` is answered.
typedef struct libraft_batch {
  size_t struct_size;
  // The index that the entry with the effect gets, if it is appended.
  uint64_t index;
  // The leader's term.
  uint64_t term;
  // The active version of the state machine.
  uint64_t machine_version;
  // The leader's clock, in milliseconds since the Unix epoch. The entry gets the same time.
  uint64_t time_ms;
  // In order; at least one.
  const struct libraft_batch_request *const *requests;
  size_t requests_count;
} libraft_batch;

// A group in the directory of a stopped node.
typedef struct libraft_stopped_group {
  size_t struct_size;
  // The group's id.
  uint64_t group_id;
  // The members, as far as this node knows them. Their progress is not known.
  const libraft_member *const *members;
  size_t members_count;
  // Identifies the formation of the group.
  const char *formation;
  // How often the group was recovered from the loss of its majority.
  uint64_t recoveries;
  // The replica's current term.
  uint64_t term;
  // The last entry known to be committed. Later entries may be committed too.
  uint64_t commit_index;
  // The first entry in the log; `last_index` + 1 if the log is empty.
  uint64_t first_index;
  // The last entry in the log, or in the snapshot before it.
  uint64_t last_index;
  // The term of that entry.
  uint64_t last_term;
  // The index of the newest snapshot in the snapshot directory; 0 if there is none.
  uint64_t snapshot_index;
  // 1 if the state machine needs a snapshot to start, and the directory has none that the log
  // continues. The state is then lost, unless the program has a `snapshot_storage`. Otherwise 0.
  int32_t lacks_snapshot;
  // 1 if the node waits to be added to the group.
  int32_t waits_to_be_added;
} libraft_stopped_group;

// What a stopped node would find at its next start.
typedef struct libraft_stopped_node {
  size_t struct_size;
  // The name of the cluster.
  const char *cluster;
  // The node's id.
  uint64_t node_id;
  // Identifies the data directory.
  const char *incarnation;
  // Why the node does not start, if a member has reported its directory as rolled back,
  // copied or lost; otherwise empty.
  const char *mark;
  // The groups that the node holds, by ascending id.
  const struct libraft_stopped_group *const *groups;
  size_t groups_count;
} libraft_stopped_node;

// Turns the requests of a batch into results and one effect, on the leader alone. Give each its
// result with libraft_results_set or libraft_results_refuse, and then call
// libraft_request_set_evaluation. It answers like any callback of a libraft_state_machine.
//
// It must change nothing, and may use clocks, chance and any library. A request must see the
// changes of those before it in the batch: if that is hard, answer only the first.
//
// After a failure, or if the effect and the results exceed `proposal_bytes_max`, the library tries
// fewer requests. It rejects a single one, with LIBRAFT_ERR_EVALUATE_FAILED or
// LIBRAFT_ERR_TOO_LARGE. See also LIBRAFT_HOST_FAULT and `evaluate_timeout_ms`.
typedef int32_t (*libraft_evaluate_callback)(void *user_data, libraft_request *request,
                                             const struct libraft_batch *batch,
                                             libraft_results *results);

// Turns on `evaluate`, as the `evaluator` of a libraft_state_machine of any kind. It is copied.
typedef struct libraft_evaluator {
  size_t struct_size;
  // Gets the state machine's `user_data`, and is quick if `apply` is. Required, but NULL if the
  // state machine has a queue.
  libraft_evaluate_callback evaluate;
  // The `machine_version` of the group from which proposals are requests: 0 for a new program.
  // One whose group has had commands sets a higher version than theirs, and its `apply` tells
  // the two kinds of entry apart by `is_effect`.
  uint64_t evaluates_from;
} libraft_evaluator;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_catalog_group(libraft_call *call,
                                       const struct libraft_catalog_group **catalog_group,
                                       libraft_error **error);

// Waits for a call, and gets its result: see CALLS.
LIBRAFT_NODISCARD
int32_t libraft_call_get_catalog_groups(libraft_call *call,
                                        const struct libraft_catalog_group *const **catalog_groups,
                                        size_t *catalog_groups_count, libraft_error **error);

// Creates a group, which begins empty or from a backup. Completes when it has a leader, and
// runs on this node if that is a member. Members that are down start it when they return.
//
// Fails with LIBRAFT_ERR_BACKUPS_EXIST if its id has backups but `backup` is not the newest;
// with the error of the catalog's `backup_to` if that, or the backup, cannot be read;
// LIBRAFT_ERR_GROUP_EXISTS; LIBRAFT_ERR_UNKNOWN_MEMBER for a node outside the catalog;
// LIBRAFT_ERR_UNREACHABLE if no majority of the members runs; LIBRAFT_ERR_NO_SPACE. Optional
// result: libraft_call_get_catalog_group.
LIBRAFT_NODISCARD
int32_t libraft_catalog_create_group(struct libraft_catalog *catalog,
                                     const struct libraft_group_spec *spec,
                                     const libraft_call_options *how, libraft_call **call,
                                     libraft_error **error);

// Deletes a group and its data for good. Completes when every member that this node can reach
// has deleted its replica. Backups stay. Fails with LIBRAFT_ERR_GROUP_NOT_FOUND.
LIBRAFT_NODISCARD
int32_t libraft_catalog_delete_group(struct libraft_catalog *catalog, uint64_t group_id,
                                     const libraft_call_options *how, libraft_call **call,
                                     libraft_error **error);

// Frees the handle of a catalog. The catalog runs until its group is stopped or the node closes.
void libraft_catalog_free(struct libraft_catalog *catalog);

// The catalog's own group. Change its members to add a node to the cluster, or to remove one
// that has no replicas.
LIBRAFT_NODISCARD
int32_t libraft_catalog_get_group(struct libraft_catalog *catalog, libraft_group **group,
                                  libraft_error **error);

// All groups of the catalog, sorted by id. The read is linearizable. Result:
// libraft_call_get_catalog_groups.
LIBRAFT_NODISCARD
int32_t libraft_catalog_list_groups(struct libraft_catalog *catalog,
                                    const libraft_call_options *how, libraft_call **call,
                                    libraft_error **error);

// Moves a group's replica. Completes when the new member has the state and votes, and the old
// one is removed. To abandon a move that cannot complete, move the replica back.
//
// Fails with LIBRAFT_ERR_GROUP_NOT_FOUND, LIBRAFT_ERR_UNKNOWN_MEMBER or
// LIBRAFT_ERR_MEMBERSHIP_INVALID; LIBRAFT_ERR_OVERWRITTEN if another call has undone the move.
// Optional result: libraft_call_get_catalog_group.
LIBRAFT_NODISCARD
int32_t libraft_catalog_move_replica(struct libraft_catalog *catalog, uint64_t group_id,
                                     uint64_t from_node, uint64_t to_node,
                                     const libraft_call_options *how, libraft_call **call,
                                     libraft_error **error);

// Like libraft_catalog_move_replica, for any new set of members, also a larger or a smaller
// one. Optional result: libraft_call_get_catalog_group.
LIBRAFT_NODISCARD
int32_t libraft_catalog_set_members(struct libraft_catalog *catalog, uint64_t group_id,
                                    const uint64_t *members, size_t members_count,
                                    const libraft_call_options *how, libraft_call **call,
                                    libraft_error **error);

// Starts the catalog on a node, and from then on the groups that it gives this node. Returns at
// once, but the callbacks may run before that. A node has at most one catalog.
//
// `options` are those of the catalog's own group, the same on all nodes: `initial_members` lists
// its voters. Any other node waits until it is added to that group, usually as a learner.
LIBRAFT_NODISCARD
int32_t libraft_catalog_start(libraft_node *node, const libraft_group_options *options,
                              const struct libraft_group_factory *factory,
                              struct libraft_catalog **catalog, libraft_error **error);

// Like libraft_catalog_start, for a catalog whose groups are all stores. Reach one by its group
// id, with libraft_store_connect. A client key opens every store.
//
// The stores get the catalog's `options`. If those have a store directory, each has a folder of
// its own in that, unless its `data` begins with "memory".
LIBRAFT_NODISCARD
int32_t libraft_catalog_start_stores(libraft_node *node, const libraft_group_options *options,
                                     struct libraft_catalog **catalog, libraft_error **error);

// Completes when the catalog has caught up on this node, and has started the node's groups.
// Fails with LIBRAFT_ERR_OPEN_FAILED if the factory has. The default timeout is 30 seconds.
LIBRAFT_NODISCARD
int32_t libraft_catalog_wait_ready(struct libraft_catalog *catalog, const libraft_call_options *how,
                                   libraft_call **call, libraft_error **error);

// Creates a checkpoint store from the program's callbacks, for `extensions` in
// libraft_node_options.
LIBRAFT_NODISCARD
int32_t libraft_checkpoint_store_open(const struct libraft_checkpoint_callbacks *callbacks,
                                      libraft_extension **store, libraft_error **error);

// Creates a connector, which opens a node's connections to other nodes: for example through a
// proxy, a tunnel, or the port of an HTTP server. The library runs TLS and its handshake over
// them. See libraft_node_accept for the other end, and `docs/guides/connections.md`. Pass it in
// `extensions` of libraft_node_options, together with `credentials`. If its `listen_address` is
// "none", the node does not listen, and needs an `advertised_address`.
LIBRAFT_NODISCARD
int32_t libraft_connector_open(libraft_connect_callback callback, void *user_data,
                               libraft_destroy_callback destroy, libraft_extension **connector,
                               libraft_error **error);

// Frees the handle of an extension. A node or a group that has it keeps using it.
void libraft_extension_free(libraft_extension *extension);

// Like libraft_request_wake_at, outside the callbacks. Both set the same time.
LIBRAFT_NODISCARD
int32_t libraft_group_wake_at(libraft_group *group, uint64_t time_ms, libraft_error **error);

// Creates the option `log_file_system`: a node keeps its log in the folder `root` of the program's
// file system. Pass it in `extensions` of libraft_node_options, together with a checkpoint store,
// and also to the functions for stopped nodes. The folder must exist, durably, when the node
// opens. This function calls no callback but `destroy`, if it fails.
//
// THE LOG HOLDS THE NODE'S VOTES, so the adaptor must keep the promises of
// `docs/guides/log-file-system.md`. The log creates a file with `open` and `close`, and then opens
// it with LIBRAFT_FILE_UPDATE. It calls `sync` any number of times, and neither `read` nor
// `write`. It renames and deletes open files, and may open a path twice.
//
// Callbacks run on any thread of the node, without a time limit. They overlap, but not those for
// one open file. A failed `write_at` or `sync` of the journal takes the node out of service until
// it restarts. In a new file, LIBRAFT_ERR_NO_SPACE only makes it refuse proposals until there is
// space again.
LIBRAFT_NODISCARD
int32_t libraft_log_file_system_open(const struct libraft_file_system_adaptor *adaptor,
                                     const char *root, libraft_extension **file_system,
                                     libraft_error **error);

// Sets the key that the callback `first` has found, and its value. If this function fails, or is
// called twice, `first` fails too.
LIBRAFT_NODISCARD
int32_t libraft_lookup_set(struct libraft_lookup *lookup, const void *key, size_t key_len,
                           const void *value, size_t value_len, libraft_error **error);

// Takes over a connection from another node that the program has accepted, for example on the port
// of its HTTP server. `descriptor` is a connected TCP or Unix stream socket. `already_read` has
// the bytes of that node that the program has read from it, at most 64 KiB. The peer is
// authenticated later, like one that connects to `listen_address`. The node needs `credentials`.
// The library owns the socket, and closes it if this function fails.
LIBRAFT_NODISCARD
int32_t libraft_node_accept(libraft_node *node, int descriptor, const void *already_read,
                            size_t already_read_len, libraft_error **error);

// Sets the options and the state machine of a replica, in place of any that were set before. The
// options have the group's id, and neither `initial_members` nor `restore_from`. The replica
// starts after the callback has returned LIBRAFT_OK.
LIBRAFT_NODISCARD
int32_t libraft_replica_set(struct libraft_replica *replica, const libraft_group_options *options,
                            const libraft_state_machine *machine, libraft_error **error);

// Gets the batch of a LIBRAFT_REQUEST_EVALUATE. It belongs to the request. Fails with
// LIBRAFT_ERR_UNSUPPORTED for any other kind.
LIBRAFT_NODISCARD
int32_t libraft_request_get_batch(const libraft_request *request,
                                  const struct libraft_batch **batch, libraft_error **error);

// Says that `evaluate` has answered the first `results_count` requests of its batch, at least one,
// and what they change. The other requests come again, and their results are dropped. `evaluate`
// fails unless it calls this before it answers. Calling it again replaces both.
//
// The effect is copied. `apply` gets it on every member, and must not refuse it. An empty effect
// changes nothing, and does not reach `apply`. Fails with LIBRAFT_ERR_UNSUPPORTED for any kind
// but LIBRAFT_REQUEST_EVALUATE.
LIBRAFT_NODISCARD
int32_t libraft_request_set_evaluation(libraft_request *request, size_t results_count,
                                       const void *effect, size_t effect_len,
                                       libraft_error **error);

// Asks for an entry without data once the leader's clock has reached `time_ms`, in milliseconds
// since the Unix epoch. A state machine that evaluates gets an empty request instead. Either may
// be a tick late, and needs feature level 3. `request` is any unanswered one of the state machine,
// so this also works before libraft_group_start has returned. It never blocks.
//
// Call it on every member, from the state: only the leader acts on it. The last call wins, and
// LIBRAFT_WAKE_NEVER cancels. The time is cleared just before `restore_snapshot`, and before
// `apply` gets the entry or the effect that it has asked for.
LIBRAFT_NODISCARD
int32_t libraft_request_wake_at(libraft_request *request, uint64_t time_ms, libraft_error **error);

// Applies a plan to a stopped node and lifts its `mark`, as `raftctl recover apply` does. The
// change is durable when this returns. It is safe to repeat. If it is interrupted, the node does
// not start until it was repeated.
//
// This can lose acknowledged writes: those that only the lost nodes have. It asks no question, so
// show the operator the result of libraft_stopped_describe_plan first, and have them confirm that
// no lost node can start. Fails with LIBRAFT_ERR_INVALID_ARGUMENT, and changes nothing, if the
// plan was not made from this directory as it is now.
LIBRAFT_NODISCARD
int32_t libraft_stopped_apply(const libraft_node_options *options, const char *plan,
                              libraft_error **error);

// Says what a plan keeps, what may be lost, and what needs a backup, in text for the operator.
// Free `*description` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_stopped_describe_plan(const char *plan, const char **description,
                                      libraft_error **error);

// Deletes a stopped node's data of a group, as `raftctl forget-group` does. If the group has
// formed, the node never forms it again, and can only join as a new member. The deletion is
// durable when this returns.
//
// A group that has formed requires 1 as `force`; otherwise pass 0. That can lose acknowledged
// writes: use it only if the node was removed from the group.
LIBRAFT_NODISCARD
int32_t libraft_stopped_forget_group(const libraft_node_options *options, uint64_t group_id,
                                     int32_t force, libraft_error **error);

// Describes a stopped node and its groups, as `raftctl inspect` does. It writes neither to the
// directories nor to the checkpoint store. Free `*node` with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_stopped_inspect(const libraft_node_options *options,
                                const struct libraft_stopped_node **node, libraft_error **error);

// Describes a stopped node for libraft_stopped_plan, as `raftctl recover inventory` does. It
// writes nothing. `*inventory` is the text of a file; free it with libraft_free.
LIBRAFT_NODISCARD
int32_t libraft_stopped_inventory(const libraft_node_options *options, const char **inventory,
                                  libraft_error **error);

// Lets a stopped node start although its directory has a `mark`, as `raftctl lift-mark --force`
// does. This can lose acknowledged writes, unless the member that caused the mark was wrong.
LIBRAFT_NODISCARD
int32_t libraft_stopped_lift_mark(const libraft_node_options *options, libraft_error **error);

// Plans the recovery from a lost majority, as `raftctl recover plan` does. It takes the
// inventories of all surviving nodes and the ids of the `lost` ones, and touches no directory.
// `*plan` is the text of a file; free it with libraft_free.
//
// Fails with LIBRAFT_ERR_UNKNOWN_MEMBER if a member has no inventory and is not named as lost.
LIBRAFT_NODISCARD
int32_t libraft_stopped_plan(const char *const *inventories, size_t inventories_count,
                             const uint64_t *lost, size_t lost_count, const char **plan,
                             libraft_error **error);

// Reads and checks every entry of a stopped node, and every snapshot in its snapshot directory, as
// `raftctl verify` does. It writes nothing. Fails with LIBRAFT_ERR_CORRUPTED, whose message has a
// line for each damaged part.
LIBRAFT_NODISCARD
int32_t libraft_stopped_verify(const libraft_node_options *options, libraft_error **error);

// Creates a storage for snapshots or backups in the folder `root` of the program's file system.
// The folder must exist, durably, when the storage is first used. Its files are those of
// libraft_storage_open_directory. This function calls no callback but `destroy`, if it fails.
LIBRAFT_NODISCARD
int32_t libraft_storage_open_file_system(const struct libraft_file_system_adaptor *adaptor,
                                         const char *root, libraft_storage **storage,
                                         libraft_error **error);

// Creates the option `store_directory`: a store keeps its keys in a file in this directory,
// instead of in memory. Pass it in `extensions` of libraft_group_options. A member that has joined
// its group must be emptied before it adds or drops this option.
LIBRAFT_NODISCARD
int32_t libraft_store_directory_open(const char *path, libraft_extension **directory,
                                     libraft_error **error);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  // LIBRAFT_EXPERIMENTAL_H
