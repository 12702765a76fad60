# Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

# mypy: disable-error-code="no-any-return"
"""The classes and functions that call the library."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Iterable, Mapping
from datetime import timedelta
from typing import Literal

from libraft import _idioms as idioms
from libraft import records
from libraft._futures import Opening, acquire, keep
from libraft._libraft import DEFAULT, RUNTIME, Completion, Future, Handle, block, call, run, submit
from libraft._values import Duration
from libraft.catalog import AnyMachine, GroupFactory
from libraft.storage import Storage

type Data = str | bytes | bytearray | memoryview
"""A key or a value, as calls accept it. Text is stored as UTF-8."""


class Node(idioms.NodeIdioms):
    """An open node: the membership of this process in a cluster. It runs any number of groups."""

    @staticmethod
    def open(
        *,
        cluster: str,
        node_id: int,
        directory: str | os.PathLike[str],
        snapshot_directory: str | os.PathLike[str] | None = None,
        listen_address: str = "127.0.0.1:0",
        advertised_address: str | None = None,
        tick_ms: int | timedelta = 100,
        election_ticks: int = 10,
        heartbeat_ticks: int = 1,
        apply_threads: int = 2,
        segment_bytes: int = 67108864,
        segments_max: int = 8,
        free_bytes_min: int = 67108864,
        insecure_transport: bool = False,
        snapshot_storage: Storage | str | os.PathLike[str] | None = None,
        snapshot_send_bytes_per_second: int = 0,
        snapshot_receive_bytes_per_second: int = 0,
        log_directory: str | os.PathLike[str] | None = None,
        cluster_key: str | None = None,
        certificate: str | bytes | os.PathLike[str] | None = None,
        private_key: str | bytes | os.PathLike[str] | None = None,
        authorities: str | bytes | os.PathLike[str] | None = None,
        certificate_name: str | None = None,
        cluster_keys: Iterable[str] | None = None,
        snapshot_transfers_max: int = 8,
        connector: Callable[[int, str], socket.socket] | None = None,
        memory_bytes_max: int = 2147483648,
        clients_max: int = 0,
        snapshot_compression: bool = False,
        zone: str | None = None,
        callback_stack_bytes: int = 8388608,
        timeout: Duration | None = DEFAULT,
    ) -> Node:
        """Opens a node: opens its data directory, recovers the log, and listens for connections.
        No group runs yet. By default the call has no timeout.

        Fails with Code.DIRECTORY_IN_USE, Code.WRONG_IDENTITY, Code.ADDRESS_IN_USE,
        Code.INSECURE_ADDRESS, or an error of the disk.

        It blocks meanwhile; other threads continue.

        Args:
            cluster: The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections from
                nodes of other clusters.
            node_id: The id of this node, unique within the cluster. From 1 to 2^62 - 1.
            directory: The data directory. The library creates it if it does not exist. Each node
                needs its own.
            snapshot_directory: The directory for snapshots, for example on another disk. By
                default, snapshots are kept in the data directory.
            listen_address: The address to listen on, as `host:port` or `[ipv6]:port`. With port 0,
                the system chooses a free port. With "none", the node does not listen. It then needs
                `connector` and `advertised_address`, and the program passes it the connections of
                its peers. By default `127.0.0.1:0`.
            advertised_address: The address that other nodes connect to, if it differs from the
                address that this node listens on.
            tick_ms: The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks.
                The election timeout is `tick_ms` times `election_ticks`. By default 100 ms; from 1
                ms to 1 min.
            election_ticks: How many ticks a follower waits for a heartbeat before it starts an
                election. The actual time is random, between this value and twice this value, so
                that followers do not all start elections at once. By default 10; from 2 to 100,000.
            heartbeat_ticks: How many ticks pass between two heartbeats of a leader. Must be less
                than `election_ticks`. By default 1; from 1 to 10,000.
            apply_threads: The number of threads that call state machines that are not quick. If
                callbacks block all of these threads, the library starts more. By default 2; from 1
                to 1,024.
            segment_bytes: The maximum size of a journal segment. The journal holds the log of all
                groups, and a segment is one of its files. Segments are smaller while the log is
                small, and on a small disk. By default 64 MiB; from 1 MiB to 1 GiB.
            segments_max: The journal takes at most this many times `segment_bytes` on the disk,
                except briefly after a large burst. When it is full, the library moves the entries
                that are still needed from the oldest segment to the checkpoint store, and reuses
                the segment. By default 8; from 2 to 4,096.
            free_bytes_min: How much free space the journal leaves on its disk when it grows. When
                space runs out, proposals fail with Code.NO_SPACE. With the default segments, a
                value below 40 MiB counts as 40 MiB. The log also allocates a reserve of about 60
                MiB, and the disk must have at least 256 MiB. By default 64 MiB.
            insecure_transport: Without `cluster_key` or `certificate`, a node listens only on
                loopback, and on Linux admits only its own user and root. This option lifts both
                limits. Connections are then neither encrypted nor authenticated: anyone who can
                reach the port can read and change the data. By default False.
            snapshot_storage: The storage for snapshots, instead of `snapshot_directory`: a path,
                s3://bucket/prefix, or a storage that you implement. Nodes may share a storage,
                since each uses its own object names.
            snapshot_send_bytes_per_second: How many bytes of snapshots per second this node may
                send, to all members together. 0 means no limit. By default 0.
            snapshot_receive_bytes_per_second: How many bytes of snapshots per second this node may
                receive. 0 means no limit. By default 0.
            log_directory: The directory for the log, for example on a faster disk. By default, the
                log is kept in the data directory. To move it, stop the node, and move (do not copy)
                the folder `log` of the data directory.
            cluster_key: The secret that all nodes of the cluster share. With it, connections
                between nodes are encrypted, and only nodes that have it can connect. `raftctl
                cluster-key` generates one. To change the key while the cluster runs, see
                `cluster_keys`. The value may also list several keys, separated by spaces.
            certificate: An alternative to `cluster_key`: this node's certificate, issued by your
                own certificate authority. This is the path of a PEM file, or its content. Set
                `private_key` and `authorities` too.
            private_key: The private key of `certificate`: the path of a PEM file, or its content.
            authorities: The certificate authorities whose certificates this node accepts: the path
                of a PEM file, or its content.
            certificate_name: How certificates name the nodes of this cluster: a URI with
                `{node_id}` as a placeholder for the node's id, for example
                `spiffe://example.org/database/{node_id}`. By default it is
                `libraft://{cluster}/node/{node_id}`.
            cluster_keys: Replaces `cluster_key` during key rotation: up to 16 keys. The node
                authenticates with the first, and accepts nodes that have any of them.
            snapshot_transfers_max: How many snapshots this node sends at a time, and how many it
                receives. Each transfer takes a thread and up to 64 MiB of memory. A single peer
                gets only a share of them. By default 8; from 1 to 256.
            connector: Experimental: opens all connections to other nodes, for example through a
                proxy or the port of an HTTP server. It gets a node's id and address, and returns a
                connected socket. It requires `cluster_key` or `certificate`. See
                `docs/guides/connections.md`.
            memory_bytes_max: The limit on the memory for the entry caches, pending proposals and
                unapplied entries of all groups together. A quarter of it is for this node's pending
                proposals. Each group gets only a share, so a busy group does not starve a quiet
                one. The memory of the state machines does not count. By default 2 GiB; from 1 MiB
                to 1,024 TiB.
            clients_max: How many remote clients may be connected to this node's port at a time.
                With 0, the node serves none. Each client takes a file descriptor, and may connect
                to every node. Without `cluster_key` or `certificate`, every client that gets in is
                an admin. By default 0; from 0 to 65,536.
            snapshot_compression: Compresses the snapshots that this node stores or sends, with
                Zstandard. Every node reads both forms, so you may change this at any start, node by
                node. What is already stored stays as it is. Backups are compressed without it. By
                default False.
            zone: The name that nodes share if they may fail together, such as that of a rack or a
                data centre. A catalog spreads the voters of each group over the zones. At most 64
                bytes. By default, it is the host of the node's address.
            callback_stack_bytes: How much stack a callback has on the threads of this node. It has
                more if the limit of the process (`ulimit -s`) is higher. Only the part that is used
                takes memory. By default 8 MiB; from 8 MiB to 1 GiB.
        """
        options = {
            "cluster": cluster,
            "node_id": node_id,
            "directory": directory,
            "snapshot_directory": snapshot_directory,
            "listen_address": listen_address,
            "advertised_address": advertised_address,
            "tick_ms": tick_ms,
            "election_ticks": election_ticks,
            "heartbeat_ticks": heartbeat_ticks,
            "apply_threads": apply_threads,
            "segment_bytes": segment_bytes,
            "segments_max": segments_max,
            "free_bytes_min": free_bytes_min,
            "insecure_transport": insecure_transport,
            "snapshot_storage": snapshot_storage,
            "snapshot_send_bytes_per_second": snapshot_send_bytes_per_second,
            "snapshot_receive_bytes_per_second": snapshot_receive_bytes_per_second,
            "log_directory": log_directory,
            "cluster_key": cluster_key,
            "certificate": certificate,
            "private_key": private_key,
            "authorities": authorities,
            "certificate_name": certificate_name,
            "cluster_keys": cluster_keys,
            "snapshot_transfers_max": snapshot_transfers_max,
            "connector": connector,
            "memory_bytes_max": memory_bytes_max,
            "clients_max": clients_max,
            "snapshot_compression": snapshot_compression,
            "zone": zone,
            "callback_stack_bytes": callback_stack_bytes,
        }
        return run("Runtime.open_node", timeout, RUNTIME, options)

    def start_group(
        self,
        group_id: int,
        machine: AnyMachine,
        *,
        initial_members: Mapping[int, str] | None = None,
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int | timedelta = 10000,
        idempotency_window_ms: int | timedelta = 600000,
        idempotency_keys_max: int = 2000000,
        snapshot_transfer_timeout_ms: int | timedelta = 600000,
        snapshot_restore_timeout_ms: int | timedelta = 600000,
        priority: int = 0,
        restore_from: Storage | str | os.PathLike[str] | None = None,
        snapshot_interval_ms: int | timedelta = 0,
        state_comparison_interval_ms: int | timedelta = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int | timedelta = 0,
        member_text: str | None = None,
        machine_version: int = 0,
        backup_to: Storage | str | os.PathLike[str] | None = None,
        backup_interval_ms: int | timedelta = 60000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
        backup_retention_ms: int | timedelta = 0,
        backup_key: str | None = None,
        store_directory: str | os.PathLike[str] | None = None,
        store_cache_bytes: int = 16777216,
        witness: bool = False,
        join: Iterable[str] | None = None,
        join_voters: int = 3,
        join_key: str | None = None,
        evaluate_timeout_ms: int | timedelta = 5000,
    ) -> Group:
        """Starts a group on this node, or resumes the one in its data directory.

        Returns at once. Later failures, such as that of `open`, are raised by the calls of the
        group. If callbacks of `machine` are coroutines, call this from a coroutine: they run on
        its event loop.

        Args:
            group_id: The group's id within the cluster. From 1 to 2^62 - 1.
            initial_members: The members that form the group. Give each of them the same full list,
                in any order, at every start. The group serves no calls until all of them have
                started. Once it has formed, its membership comes from the data directory, and this
                list only supplies addresses. With an empty list, the group resumes from the data
                directory, or waits until another member adds this node. A list of one member is for
                a group that stays on one node: the group refuses further members, and does not
                start if it has any. To grow such a group, start it without a list.
            proposal_bytes_max: The maximum size of a proposal, and of an effect of `evaluate`
                together with its results. By default 8 MiB; from 1 byte to 32 MiB.
            pending_bytes_max: How many bytes of this node's proposals may be pending. Above that,
                calls fail with Code.BUSY. Below it, they wait in a queue while the group is
                overloaded. By default 256 MiB; from 1 byte to 1 TiB.
            pending_count_max: How many calls of this node may be pending: proposals, reads and
                others. Above that, calls fail with Code.BUSY. By default 1,048,576; from 1 to
                4,294,967,296.
            unapplied_bytes_max: How many bytes of committed entries may wait to be applied on the
                leader. Above that, proposals wait. By default 256 MiB.
            inflight_bytes_max: How many bytes of entries the leader may send to a member before the
                member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
            entry_cache_bytes: How many bytes of entries are kept in memory, for followers and for
                the state machine. By default 32 MiB.
            snapshot_entries: An automatic snapshot is taken after this many entries. 0 means that
                the entry count never triggers one. At its default, this limit also waits until the
                log is as large as the last snapshot, as long as the node has room for that log. By
                default 100,000.
            snapshot_log_bytes: An automatic snapshot is taken after this many bytes of log. It
                comes sooner if that is more than a quarter of the journal (`segment_bytes` times
                `segments_max`), if the disk is small, or if the logs of all groups together grow
                too large. 0 means that the size of the log never triggers one. At its default, this
                limit also waits until the log is as large as the last snapshot, as long as the node
                has room for that log. By default 128 MiB.
            retained_entries: How many entries stay in the log after a snapshot covers them, so that
                a slightly lagging follower needs no snapshot. Fewer stay if they exceed
                `snapshot_log_bytes`, or if the logs of all groups together grow too large. By
                default 10,000.
            proposal_timeout_ms: The default timeout of proposals, reads, membership changes and the
                calls of a store. By default 10 s; from 1 ms to 1 day.
            idempotency_window_ms: An idempotency key of a proposal is kept for at least this long.
                The leader's value holds for all members. A store has limits of its own. By default
                10 min; from 1 s to 365 days.
            idempotency_keys_max: How many idempotency keys the group keeps, at about 128 bytes of
                memory each. Above that, new keys fail with Code.QUOTA_EXCEEDED. Generated keys
                count one for each call that a process has had in flight at once. The leader's value
                holds for all members. By default 2,000,000; from 1 to 16,777,216.
            snapshot_transfer_timeout_ms: How long the state machine or the storage may keep a
                snapshot waiting without progress. After that, a save counts as failed, and a
                transfer is retried and resumes where it stopped. A snapshot that makes progress has
                no time limit. By default 10 min; from 1 ms to 365 days.
            snapshot_restore_timeout_ms: How long `restore_snapshot` may run without reading from
                the snapshot. After that, the group stops on this node with Code.RESTORE_FAILED. A
                restore that keeps reading has no time limit. By default 10 min; from 1 ms to 365
                days.
            priority: The leader transfers leadership to the member with the highest priority, once
                that member is healthy and has caught up. The target of a requested transfer keeps
                the leadership, whatever its priority. By default 0.
            restore_from: A new group begins with the newest backup in this archive, which may be of
                another cluster. Give it to all initial members. It is ignored once the group
                exists, or if the newest backup in `backup_to` is a different one. To restore a
                group from its own `backup_to`, use `raftctl restore` instead.
            snapshot_interval_ms: An automatic snapshot is taken when the last one is this old and
                entries have been applied since. 0 means that age never triggers one. Whatever the
                trigger, automatic snapshots that block `apply` take at most a tenth of the time, as
                long as the log has room. By default 0.
            state_comparison_interval_ms: How often the members compare their states, if entries
                have been applied since the last comparison. 0 means never. Use it only if equal
                states produce identical snapshots, which is not true of an unordered map. Each
                member writes its state as for a snapshot, and only the hash is kept. If saving
                blocks `apply`, comparisons take at most a tenth of the time. Set the same value on
                all members. By default 0.
            snapshot_reuse_state: For on-disk state machines only: before this member receives a
                snapshot, it saves its current state, so that only the differences are transferred.
                This pays off if the network is slower than the disk, and needs space for the old
                state in the snapshot directory. By default False.
            refuse_emptied_nodes: Requires an operator to replace a member whose data directory was
                emptied. Otherwise, if connections are authenticated (`cluster_key` or
                `certificate`), the group readmits the node as a new member, which receives the
                state and then replaces the old member as a voter. By default False.
            standby_after_ms: If the leader has not heard from a voter for this long, a learner that
                has caught up replaces it. The voter is demoted to a learner, and serves as a
                standby when it returns. 0 means never. By default 0.
            member_text: Application-defined text that all members of the group can read, such as
                the address of an HTTP server, so that a follower can redirect clients to the
                leader. At most 256 bytes.
            machine_version: The newest version that this state machine supports. The active version
                rises once all members support it, at the same index on all of them, and `apply`
                sees it with each entry. This allows a rolling upgrade that enables new behaviour
                only when all members are ready. A member that does not support the active version
                is refused. By default 0; from 0 to 4,294,967,295.
            backup_to: The leader backs up the group to this archive every `backup_interval_ms`, and
                every member reports whether the backups arrive there. Give all members the same
                archive, and the same options for it. Several groups of a cluster may share an
                archive. It is a path, s3://bucket/prefix, or a storage of your own. A new group
                does not form while the archive has backups of it, or cannot be read. It waits for
                `raftctl restore` or `raftctl start-empty`.
            backup_interval_ms: How often the entries that were applied since the last backup are
                added to `backup_to`. If all disks are lost, so are the writes of about this long.
                By default 1 min; from 1 ms to 365 days.
            retained_backups: At least this many of the newest backups stay in `backup_to`, full
                ones and increments alike. A chain is removed when a later one has been verified,
                and neither this option nor `retained_backup_days` nor `backup_retention_ms` keeps
                any of its backups. If all three are 0, all chains stay. So do those from before a
                restore, a recovery or a deletion. By default 0; from 0 to 100,000.
            retained_backup_days: The last backup of each day (UTC) stays in `backup_to`, for this
                many of the most recent days that have one. By default 0; from 0 to 100,000.
            backup_retention_ms: The group stays restorable to any point within this time before its
                newest backup, even if a clock jumps. It is 0, or at least `backup_interval_ms`. By
                default 0.
            backup_key: Encrypts and authenticates the group's backups. `raftctl backup-key`
                generates a key. Older keys may follow it, separated by spaces, and serve only for
                reading. Without the key, no backup can be restored.
            store_directory: Experimental, and for a store only: keeps its keys in a file in this
                directory, instead of in memory. The directory is created if it does not exist.
                Members may differ in this option, but one that has joined its group must be emptied
                before it adds or drops it.
            store_cache_bytes: How much of that file a store keeps in its own memory. The system
                caches the rest. By default 16 MiB; from 1 MiB to 1 TiB.
            witness: Experimental: this member is a witness, which votes and keeps the log. Its
                state machine is never called, and it serves no proposals or reads. A group with a
                witness needs two full voters. A member that has joined its group must be emptied
                before it changes this option. By default False.
            join: The addresses of some members, which need `clients_max`. If this node is no member
                when the group starts on it, it asks them to add it, as an admin client. It does so
                even if it was removed. It never forms a group in this way.
            join_voters: With `join`, the node becomes a voter if the group has fewer than this
                many. Otherwise it is a learner, until it takes the vote of a voter that stops or
                stays silent, which is then removed. With 0, it never takes a vote. By default 3;
                from 0 to 64.
            join_key: The client key for `join`, with the role admin, or the path of a file that has
                it. By default, one is derived from `cluster_key`.
            evaluate_timeout_ms: Experimental: how long one call of `evaluate` may take. After that,
                its requests fail with Code.EVALUATE_FAILED, and the leader hands over. By default 5
                s; from 1 ms to 1 day.
        """
        options = {
            "group_id": group_id,
            "initial_members": initial_members,
            "proposal_bytes_max": proposal_bytes_max,
            "pending_bytes_max": pending_bytes_max,
            "pending_count_max": pending_count_max,
            "unapplied_bytes_max": unapplied_bytes_max,
            "inflight_bytes_max": inflight_bytes_max,
            "entry_cache_bytes": entry_cache_bytes,
            "snapshot_entries": snapshot_entries,
            "snapshot_log_bytes": snapshot_log_bytes,
            "retained_entries": retained_entries,
            "proposal_timeout_ms": proposal_timeout_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_keys_max": idempotency_keys_max,
            "snapshot_transfer_timeout_ms": snapshot_transfer_timeout_ms,
            "snapshot_restore_timeout_ms": snapshot_restore_timeout_ms,
            "priority": priority,
            "restore_from": restore_from,
            "snapshot_interval_ms": snapshot_interval_ms,
            "state_comparison_interval_ms": state_comparison_interval_ms,
            "snapshot_reuse_state": snapshot_reuse_state,
            "refuse_emptied_nodes": refuse_emptied_nodes,
            "standby_after_ms": standby_after_ms,
            "member_text": member_text,
            "machine_version": machine_version,
            "backup_to": backup_to,
            "backup_interval_ms": backup_interval_ms,
            "retained_backups": retained_backups,
            "retained_backup_days": retained_backup_days,
            "backup_retention_ms": backup_retention_ms,
            "backup_key": backup_key,
            "store_directory": store_directory,
            "store_cache_bytes": store_cache_bytes,
            "witness": witness,
            "join": join,
            "join_voters": join_voters,
            "join_key": join_key,
            "evaluate_timeout_ms": evaluate_timeout_ms,
        }
        return self._start_group(machine, options)

    def start_catalog(
        self,
        group_id: int,
        factory: GroupFactory,
        *,
        initial_members: Mapping[int, str] | None = None,
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int | timedelta = 10000,
        idempotency_window_ms: int | timedelta = 600000,
        idempotency_keys_max: int = 2000000,
        snapshot_transfer_timeout_ms: int | timedelta = 600000,
        snapshot_restore_timeout_ms: int | timedelta = 600000,
        priority: int = 0,
        restore_from: Storage | str | os.PathLike[str] | None = None,
        snapshot_interval_ms: int | timedelta = 0,
        state_comparison_interval_ms: int | timedelta = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int | timedelta = 0,
        member_text: str | None = None,
        machine_version: int = 0,
        backup_to: Storage | str | os.PathLike[str] | None = None,
        backup_interval_ms: int | timedelta = 60000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
        backup_retention_ms: int | timedelta = 0,
        backup_key: str | None = None,
        store_directory: str | os.PathLike[str] | None = None,
        store_cache_bytes: int = 16777216,
        witness: bool = False,
        join: Iterable[str] | None = None,
        join_voters: int = 3,
        join_key: str | None = None,
        evaluate_timeout_ms: int | timedelta = 5000,
    ) -> Catalog:
        """Experimental: this may change in any release. Starts the catalog on this node, and
        from then on the groups that it gives this node.

        Returns at once. The options are those of the catalog's own group. If callbacks of
        `factory` or of its state machines are coroutines, call this from a coroutine.

        Args:
            group_id: The group's id within the cluster. From 1 to 2^62 - 1.
            initial_members: The members that form the group. Give each of them the same full list,
                in any order, at every start. The group serves no calls until all of them have
                started. Once it has formed, its membership comes from the data directory, and this
                list only supplies addresses. With an empty list, the group resumes from the data
                directory, or waits until another member adds this node. A list of one member is for
                a group that stays on one node: the group refuses further members, and does not
                start if it has any. To grow such a group, start it without a list.
            proposal_bytes_max: The maximum size of a proposal, and of an effect of `evaluate`
                together with its results. By default 8 MiB; from 1 byte to 32 MiB.
            pending_bytes_max: How many bytes of this node's proposals may be pending. Above that,
                calls fail with Code.BUSY. Below it, they wait in a queue while the group is
                overloaded. By default 256 MiB; from 1 byte to 1 TiB.
            pending_count_max: How many calls of this node may be pending: proposals, reads and
                others. Above that, calls fail with Code.BUSY. By default 1,048,576; from 1 to
                4,294,967,296.
            unapplied_bytes_max: How many bytes of committed entries may wait to be applied on the
                leader. Above that, proposals wait. By default 256 MiB.
            inflight_bytes_max: How many bytes of entries the leader may send to a member before the
                member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
            entry_cache_bytes: How many bytes of entries are kept in memory, for followers and for
                the state machine. By default 32 MiB.
            snapshot_entries: An automatic snapshot is taken after this many entries. 0 means that
                the entry count never triggers one. At its default, this limit also waits until the
                log is as large as the last snapshot, as long as the node has room for that log. By
                default 100,000.
            snapshot_log_bytes: An automatic snapshot is taken after this many bytes of log. It
                comes sooner if that is more than a quarter of the journal (`segment_bytes` times
                `segments_max`), if the disk is small, or if the logs of all groups together grow
                too large. 0 means that the size of the log never triggers one. At its default, this
                limit also waits until the log is as large as the last snapshot, as long as the node
                has room for that log. By default 128 MiB.
            retained_entries: How many entries stay in the log after a snapshot covers them, so that
                a slightly lagging follower needs no snapshot. Fewer stay if they exceed
                `snapshot_log_bytes`, or if the logs of all groups together grow too large. By
                default 10,000.
            proposal_timeout_ms: The default timeout of proposals, reads, membership changes and the
                calls of a store. By default 10 s; from 1 ms to 1 day.
            idempotency_window_ms: An idempotency key of a proposal is kept for at least this long.
                The leader's value holds for all members. A store has limits of its own. By default
                10 min; from 1 s to 365 days.
            idempotency_keys_max: How many idempotency keys the group keeps, at about 128 bytes of
                memory each. Above that, new keys fail with Code.QUOTA_EXCEEDED. Generated keys
                count one for each call that a process has had in flight at once. The leader's value
                holds for all members. By default 2,000,000; from 1 to 16,777,216.
            snapshot_transfer_timeout_ms: How long the state machine or the storage may keep a
                snapshot waiting without progress. After that, a save counts as failed, and a
                transfer is retried and resumes where it stopped. A snapshot that makes progress has
                no time limit. By default 10 min; from 1 ms to 365 days.
            snapshot_restore_timeout_ms: How long `restore_snapshot` may run without reading from
                the snapshot. After that, the group stops on this node with Code.RESTORE_FAILED. A
                restore that keeps reading has no time limit. By default 10 min; from 1 ms to 365
                days.
            priority: The leader transfers leadership to the member with the highest priority, once
                that member is healthy and has caught up. The target of a requested transfer keeps
                the leadership, whatever its priority. By default 0.
            restore_from: A new group begins with the newest backup in this archive, which may be of
                another cluster. Give it to all initial members. It is ignored once the group
                exists, or if the newest backup in `backup_to` is a different one. To restore a
                group from its own `backup_to`, use `raftctl restore` instead.
            snapshot_interval_ms: An automatic snapshot is taken when the last one is this old and
                entries have been applied since. 0 means that age never triggers one. Whatever the
                trigger, automatic snapshots that block `apply` take at most a tenth of the time, as
                long as the log has room. By default 0.
            state_comparison_interval_ms: How often the members compare their states, if entries
                have been applied since the last comparison. 0 means never. Use it only if equal
                states produce identical snapshots, which is not true of an unordered map. Each
                member writes its state as for a snapshot, and only the hash is kept. If saving
                blocks `apply`, comparisons take at most a tenth of the time. Set the same value on
                all members. By default 0.
            snapshot_reuse_state: For on-disk state machines only: before this member receives a
                snapshot, it saves its current state, so that only the differences are transferred.
                This pays off if the network is slower than the disk, and needs space for the old
                state in the snapshot directory. By default False.
            refuse_emptied_nodes: Requires an operator to replace a member whose data directory was
                emptied. Otherwise, if connections are authenticated (`cluster_key` or
                `certificate`), the group readmits the node as a new member, which receives the
                state and then replaces the old member as a voter. By default False.
            standby_after_ms: If the leader has not heard from a voter for this long, a learner that
                has caught up replaces it. The voter is demoted to a learner, and serves as a
                standby when it returns. 0 means never. By default 0.
            member_text: Application-defined text that all members of the group can read, such as
                the address of an HTTP server, so that a follower can redirect clients to the
                leader. At most 256 bytes.
            machine_version: The newest version that this state machine supports. The active version
                rises once all members support it, at the same index on all of them, and `apply`
                sees it with each entry. This allows a rolling upgrade that enables new behaviour
                only when all members are ready. A member that does not support the active version
                is refused. By default 0; from 0 to 4,294,967,295.
            backup_to: The leader backs up the group to this archive every `backup_interval_ms`, and
                every member reports whether the backups arrive there. Give all members the same
                archive, and the same options for it. Several groups of a cluster may share an
                archive. It is a path, s3://bucket/prefix, or a storage of your own. A new group
                does not form while the archive has backups of it, or cannot be read. It waits for
                `raftctl restore` or `raftctl start-empty`.
            backup_interval_ms: How often the entries that were applied since the last backup are
                added to `backup_to`. If all disks are lost, so are the writes of about this long.
                By default 1 min; from 1 ms to 365 days.
            retained_backups: At least this many of the newest backups stay in `backup_to`, full
                ones and increments alike. A chain is removed when a later one has been verified,
                and neither this option nor `retained_backup_days` nor `backup_retention_ms` keeps
                any of its backups. If all three are 0, all chains stay. So do those from before a
                restore, a recovery or a deletion. By default 0; from 0 to 100,000.
            retained_backup_days: The last backup of each day (UTC) stays in `backup_to`, for this
                many of the most recent days that have one. By default 0; from 0 to 100,000.
            backup_retention_ms: The group stays restorable to any point within this time before its
                newest backup, even if a clock jumps. It is 0, or at least `backup_interval_ms`. By
                default 0.
            backup_key: Encrypts and authenticates the group's backups. `raftctl backup-key`
                generates a key. Older keys may follow it, separated by spaces, and serve only for
                reading. Without the key, no backup can be restored.
            store_directory: Experimental, and for a store only: keeps its keys in a file in this
                directory, instead of in memory. The directory is created if it does not exist.
                Members may differ in this option, but one that has joined its group must be emptied
                before it adds or drops it.
            store_cache_bytes: How much of that file a store keeps in its own memory. The system
                caches the rest. By default 16 MiB; from 1 MiB to 1 TiB.
            witness: Experimental: this member is a witness, which votes and keeps the log. Its
                state machine is never called, and it serves no proposals or reads. A group with a
                witness needs two full voters. A member that has joined its group must be emptied
                before it changes this option. By default False.
            join: The addresses of some members, which need `clients_max`. If this node is no member
                when the group starts on it, it asks them to add it, as an admin client. It does so
                even if it was removed. It never forms a group in this way.
            join_voters: With `join`, the node becomes a voter if the group has fewer than this
                many. Otherwise it is a learner, until it takes the vote of a voter that stops or
                stays silent, which is then removed. With 0, it never takes a vote. By default 3;
                from 0 to 64.
            join_key: The client key for `join`, with the role admin, or the path of a file that has
                it. By default, one is derived from `cluster_key`.
            evaluate_timeout_ms: Experimental: how long one call of `evaluate` may take. After that,
                its requests fail with Code.EVALUATE_FAILED, and the leader hands over. By default 5
                s; from 1 ms to 1 day.
        """
        options = {
            "group_id": group_id,
            "initial_members": initial_members,
            "proposal_bytes_max": proposal_bytes_max,
            "pending_bytes_max": pending_bytes_max,
            "pending_count_max": pending_count_max,
            "unapplied_bytes_max": unapplied_bytes_max,
            "inflight_bytes_max": inflight_bytes_max,
            "entry_cache_bytes": entry_cache_bytes,
            "snapshot_entries": snapshot_entries,
            "snapshot_log_bytes": snapshot_log_bytes,
            "retained_entries": retained_entries,
            "proposal_timeout_ms": proposal_timeout_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_keys_max": idempotency_keys_max,
            "snapshot_transfer_timeout_ms": snapshot_transfer_timeout_ms,
            "snapshot_restore_timeout_ms": snapshot_restore_timeout_ms,
            "priority": priority,
            "restore_from": restore_from,
            "snapshot_interval_ms": snapshot_interval_ms,
            "state_comparison_interval_ms": state_comparison_interval_ms,
            "snapshot_reuse_state": snapshot_reuse_state,
            "refuse_emptied_nodes": refuse_emptied_nodes,
            "standby_after_ms": standby_after_ms,
            "member_text": member_text,
            "machine_version": machine_version,
            "backup_to": backup_to,
            "backup_interval_ms": backup_interval_ms,
            "retained_backups": retained_backups,
            "retained_backup_days": retained_backup_days,
            "backup_retention_ms": backup_retention_ms,
            "backup_key": backup_key,
            "store_directory": store_directory,
            "store_cache_bytes": store_cache_bytes,
            "witness": witness,
            "join": join,
            "join_voters": join_voters,
            "join_key": join_key,
            "evaluate_timeout_ms": evaluate_timeout_ms,
        }
        return self._start_catalog(factory, options)

    def start_store(
        self,
        group_id: int,
        *,
        initial_members: Mapping[int, str] | None = None,
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int | timedelta = 10000,
        idempotency_window_ms: int | timedelta = 600000,
        idempotency_keys_max: int = 2000000,
        snapshot_transfer_timeout_ms: int | timedelta = 600000,
        snapshot_restore_timeout_ms: int | timedelta = 600000,
        priority: int = 0,
        restore_from: Storage | str | os.PathLike[str] | None = None,
        snapshot_interval_ms: int | timedelta = 0,
        state_comparison_interval_ms: int | timedelta = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int | timedelta = 0,
        member_text: str | None = None,
        machine_version: int = 0,
        backup_to: Storage | str | os.PathLike[str] | None = None,
        backup_interval_ms: int | timedelta = 60000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
        backup_retention_ms: int | timedelta = 0,
        backup_key: str | None = None,
        store_directory: str | os.PathLike[str] | None = None,
        store_cache_bytes: int = 16777216,
        witness: bool = False,
        join: Iterable[str] | None = None,
        join_voters: int = 3,
        join_key: str | None = None,
        evaluate_timeout_ms: int | timedelta = 5000,
    ) -> Store:
        """Starts a key-value store as a group of this node, beside any others. Returns at once.
        Other processes of this host can attach to it.

        Args:
            group_id: The group's id within the cluster. From 1 to 2^62 - 1.
            initial_members: The members that form the group. Give each of them the same full list,
                in any order, at every start. The group serves no calls until all of them have
                started. Once it has formed, its membership comes from the data directory, and this
                list only supplies addresses. With an empty list, the group resumes from the data
                directory, or waits until another member adds this node. A list of one member is for
                a group that stays on one node: the group refuses further members, and does not
                start if it has any. To grow such a group, start it without a list.
            proposal_bytes_max: The maximum size of a proposal, and of an effect of `evaluate`
                together with its results. By default 8 MiB; from 1 byte to 32 MiB.
            pending_bytes_max: How many bytes of this node's proposals may be pending. Above that,
                calls fail with Code.BUSY. Below it, they wait in a queue while the group is
                overloaded. By default 256 MiB; from 1 byte to 1 TiB.
            pending_count_max: How many calls of this node may be pending: proposals, reads and
                others. Above that, calls fail with Code.BUSY. By default 1,048,576; from 1 to
                4,294,967,296.
            unapplied_bytes_max: How many bytes of committed entries may wait to be applied on the
                leader. Above that, proposals wait. By default 256 MiB.
            inflight_bytes_max: How many bytes of entries the leader may send to a member before the
                member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
            entry_cache_bytes: How many bytes of entries are kept in memory, for followers and for
                the state machine. By default 32 MiB.
            snapshot_entries: An automatic snapshot is taken after this many entries. 0 means that
                the entry count never triggers one. At its default, this limit also waits until the
                log is as large as the last snapshot, as long as the node has room for that log. By
                default 100,000.
            snapshot_log_bytes: An automatic snapshot is taken after this many bytes of log. It
                comes sooner if that is more than a quarter of the journal (`segment_bytes` times
                `segments_max`), if the disk is small, or if the logs of all groups together grow
                too large. 0 means that the size of the log never triggers one. At its default, this
                limit also waits until the log is as large as the last snapshot, as long as the node
                has room for that log. By default 128 MiB.
            retained_entries: How many entries stay in the log after a snapshot covers them, so that
                a slightly lagging follower needs no snapshot. Fewer stay if they exceed
                `snapshot_log_bytes`, or if the logs of all groups together grow too large. By
                default 10,000.
            proposal_timeout_ms: The default timeout of proposals, reads, membership changes and the
                calls of a store. By default 10 s; from 1 ms to 1 day.
            idempotency_window_ms: An idempotency key of a proposal is kept for at least this long.
                The leader's value holds for all members. A store has limits of its own. By default
                10 min; from 1 s to 365 days.
            idempotency_keys_max: How many idempotency keys the group keeps, at about 128 bytes of
                memory each. Above that, new keys fail with Code.QUOTA_EXCEEDED. Generated keys
                count one for each call that a process has had in flight at once. The leader's value
                holds for all members. By default 2,000,000; from 1 to 16,777,216.
            snapshot_transfer_timeout_ms: How long the state machine or the storage may keep a
                snapshot waiting without progress. After that, a save counts as failed, and a
                transfer is retried and resumes where it stopped. A snapshot that makes progress has
                no time limit. By default 10 min; from 1 ms to 365 days.
            snapshot_restore_timeout_ms: How long `restore_snapshot` may run without reading from
                the snapshot. After that, the group stops on this node with Code.RESTORE_FAILED. A
                restore that keeps reading has no time limit. By default 10 min; from 1 ms to 365
                days.
            priority: The leader transfers leadership to the member with the highest priority, once
                that member is healthy and has caught up. The target of a requested transfer keeps
                the leadership, whatever its priority. By default 0.
            restore_from: A new group begins with the newest backup in this archive, which may be of
                another cluster. Give it to all initial members. It is ignored once the group
                exists, or if the newest backup in `backup_to` is a different one. To restore a
                group from its own `backup_to`, use `raftctl restore` instead.
            snapshot_interval_ms: An automatic snapshot is taken when the last one is this old and
                entries have been applied since. 0 means that age never triggers one. Whatever the
                trigger, automatic snapshots that block `apply` take at most a tenth of the time, as
                long as the log has room. By default 0.
            state_comparison_interval_ms: How often the members compare their states, if entries
                have been applied since the last comparison. 0 means never. Use it only if equal
                states produce identical snapshots, which is not true of an unordered map. Each
                member writes its state as for a snapshot, and only the hash is kept. If saving
                blocks `apply`, comparisons take at most a tenth of the time. Set the same value on
                all members. By default 0.
            snapshot_reuse_state: For on-disk state machines only: before this member receives a
                snapshot, it saves its current state, so that only the differences are transferred.
                This pays off if the network is slower than the disk, and needs space for the old
                state in the snapshot directory. By default False.
            refuse_emptied_nodes: Requires an operator to replace a member whose data directory was
                emptied. Otherwise, if connections are authenticated (`cluster_key` or
                `certificate`), the group readmits the node as a new member, which receives the
                state and then replaces the old member as a voter. By default False.
            standby_after_ms: If the leader has not heard from a voter for this long, a learner that
                has caught up replaces it. The voter is demoted to a learner, and serves as a
                standby when it returns. 0 means never. By default 0.
            member_text: Application-defined text that all members of the group can read, such as
                the address of an HTTP server, so that a follower can redirect clients to the
                leader. At most 256 bytes.
            machine_version: The newest version that this state machine supports. The active version
                rises once all members support it, at the same index on all of them, and `apply`
                sees it with each entry. This allows a rolling upgrade that enables new behaviour
                only when all members are ready. A member that does not support the active version
                is refused. By default 0; from 0 to 4,294,967,295.
            backup_to: The leader backs up the group to this archive every `backup_interval_ms`, and
                every member reports whether the backups arrive there. Give all members the same
                archive, and the same options for it. Several groups of a cluster may share an
                archive. It is a path, s3://bucket/prefix, or a storage of your own. A new group
                does not form while the archive has backups of it, or cannot be read. It waits for
                `raftctl restore` or `raftctl start-empty`.
            backup_interval_ms: How often the entries that were applied since the last backup are
                added to `backup_to`. If all disks are lost, so are the writes of about this long.
                By default 1 min; from 1 ms to 365 days.
            retained_backups: At least this many of the newest backups stay in `backup_to`, full
                ones and increments alike. A chain is removed when a later one has been verified,
                and neither this option nor `retained_backup_days` nor `backup_retention_ms` keeps
                any of its backups. If all three are 0, all chains stay. So do those from before a
                restore, a recovery or a deletion. By default 0; from 0 to 100,000.
            retained_backup_days: The last backup of each day (UTC) stays in `backup_to`, for this
                many of the most recent days that have one. By default 0; from 0 to 100,000.
            backup_retention_ms: The group stays restorable to any point within this time before its
                newest backup, even if a clock jumps. It is 0, or at least `backup_interval_ms`. By
                default 0.
            backup_key: Encrypts and authenticates the group's backups. `raftctl backup-key`
                generates a key. Older keys may follow it, separated by spaces, and serve only for
                reading. Without the key, no backup can be restored.
            store_directory: Experimental, and for a store only: keeps its keys in a file in this
                directory, instead of in memory. The directory is created if it does not exist.
                Members may differ in this option, but one that has joined its group must be emptied
                before it adds or drops it.
            store_cache_bytes: How much of that file a store keeps in its own memory. The system
                caches the rest. By default 16 MiB; from 1 MiB to 1 TiB.
            witness: Experimental: this member is a witness, which votes and keeps the log. Its
                state machine is never called, and it serves no proposals or reads. A group with a
                witness needs two full voters. A member that has joined its group must be emptied
                before it changes this option. By default False.
            join: The addresses of some members, which need `clients_max`. If this node is no member
                when the group starts on it, it asks them to add it, as an admin client. It does so
                even if it was removed. It never forms a group in this way.
            join_voters: With `join`, the node becomes a voter if the group has fewer than this
                many. Otherwise it is a learner, until it takes the vote of a voter that stops or
                stays silent, which is then removed. With 0, it never takes a vote. By default 3;
                from 0 to 64.
            join_key: The client key for `join`, with the role admin, or the path of a file that has
                it. By default, one is derived from `cluster_key`.
            evaluate_timeout_ms: Experimental: how long one call of `evaluate` may take. After that,
                its requests fail with Code.EVALUATE_FAILED, and the leader hands over. By default 5
                s; from 1 ms to 1 day.
        """
        options = {
            "group_id": group_id,
            "initial_members": initial_members,
            "proposal_bytes_max": proposal_bytes_max,
            "pending_bytes_max": pending_bytes_max,
            "pending_count_max": pending_count_max,
            "unapplied_bytes_max": unapplied_bytes_max,
            "inflight_bytes_max": inflight_bytes_max,
            "entry_cache_bytes": entry_cache_bytes,
            "snapshot_entries": snapshot_entries,
            "snapshot_log_bytes": snapshot_log_bytes,
            "retained_entries": retained_entries,
            "proposal_timeout_ms": proposal_timeout_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_keys_max": idempotency_keys_max,
            "snapshot_transfer_timeout_ms": snapshot_transfer_timeout_ms,
            "snapshot_restore_timeout_ms": snapshot_restore_timeout_ms,
            "priority": priority,
            "restore_from": restore_from,
            "snapshot_interval_ms": snapshot_interval_ms,
            "state_comparison_interval_ms": state_comparison_interval_ms,
            "snapshot_reuse_state": snapshot_reuse_state,
            "refuse_emptied_nodes": refuse_emptied_nodes,
            "standby_after_ms": standby_after_ms,
            "member_text": member_text,
            "machine_version": machine_version,
            "backup_to": backup_to,
            "backup_interval_ms": backup_interval_ms,
            "retained_backups": retained_backups,
            "retained_backup_days": retained_backup_days,
            "backup_retention_ms": backup_retention_ms,
            "backup_key": backup_key,
            "store_directory": store_directory,
            "store_cache_bytes": store_cache_bytes,
            "witness": witness,
            "join": join,
            "join_voters": join_voters,
            "join_key": join_key,
            "evaluate_timeout_ms": evaluate_timeout_ms,
        }
        return call("Node.start_store", self, options)

    def start_store_catalog(
        self,
        group_id: int,
        *,
        initial_members: Mapping[int, str] | None = None,
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int | timedelta = 10000,
        idempotency_window_ms: int | timedelta = 600000,
        idempotency_keys_max: int = 2000000,
        snapshot_transfer_timeout_ms: int | timedelta = 600000,
        snapshot_restore_timeout_ms: int | timedelta = 600000,
        priority: int = 0,
        restore_from: Storage | str | os.PathLike[str] | None = None,
        snapshot_interval_ms: int | timedelta = 0,
        state_comparison_interval_ms: int | timedelta = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int | timedelta = 0,
        member_text: str | None = None,
        machine_version: int = 0,
        backup_to: Storage | str | os.PathLike[str] | None = None,
        backup_interval_ms: int | timedelta = 60000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
        backup_retention_ms: int | timedelta = 0,
        backup_key: str | None = None,
        store_directory: str | os.PathLike[str] | None = None,
        store_cache_bytes: int = 16777216,
        witness: bool = False,
        join: Iterable[str] | None = None,
        join_voters: int = 3,
        join_key: str | None = None,
        evaluate_timeout_ms: int | timedelta = 5000,
    ) -> Catalog:
        """Experimental: like `start_catalog`, for a catalog whose groups are all stores. Reach
        one by its group id, with `connect`. A client key opens every store.

        The stores get the catalog's options. With `store_directory`, each has a folder of its
        own in that, unless its `data` begins with "memory".

        Args:
            group_id: The group's id within the cluster. From 1 to 2^62 - 1.
            initial_members: The members that form the group. Give each of them the same full list,
                in any order, at every start. The group serves no calls until all of them have
                started. Once it has formed, its membership comes from the data directory, and this
                list only supplies addresses. With an empty list, the group resumes from the data
                directory, or waits until another member adds this node. A list of one member is for
                a group that stays on one node: the group refuses further members, and does not
                start if it has any. To grow such a group, start it without a list.
            proposal_bytes_max: The maximum size of a proposal, and of an effect of `evaluate`
                together with its results. By default 8 MiB; from 1 byte to 32 MiB.
            pending_bytes_max: How many bytes of this node's proposals may be pending. Above that,
                calls fail with Code.BUSY. Below it, they wait in a queue while the group is
                overloaded. By default 256 MiB; from 1 byte to 1 TiB.
            pending_count_max: How many calls of this node may be pending: proposals, reads and
                others. Above that, calls fail with Code.BUSY. By default 1,048,576; from 1 to
                4,294,967,296.
            unapplied_bytes_max: How many bytes of committed entries may wait to be applied on the
                leader. Above that, proposals wait. By default 256 MiB.
            inflight_bytes_max: How many bytes of entries the leader may send to a member before the
                member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
            entry_cache_bytes: How many bytes of entries are kept in memory, for followers and for
                the state machine. By default 32 MiB.
            snapshot_entries: An automatic snapshot is taken after this many entries. 0 means that
                the entry count never triggers one. At its default, this limit also waits until the
                log is as large as the last snapshot, as long as the node has room for that log. By
                default 100,000.
            snapshot_log_bytes: An automatic snapshot is taken after this many bytes of log. It
                comes sooner if that is more than a quarter of the journal (`segment_bytes` times
                `segments_max`), if the disk is small, or if the logs of all groups together grow
                too large. 0 means that the size of the log never triggers one. At its default, this
                limit also waits until the log is as large as the last snapshot, as long as the node
                has room for that log. By default 128 MiB.
            retained_entries: How many entries stay in the log after a snapshot covers them, so that
                a slightly lagging follower needs no snapshot. Fewer stay if they exceed
                `snapshot_log_bytes`, or if the logs of all groups together grow too large. By
                default 10,000.
            proposal_timeout_ms: The default timeout of proposals, reads, membership changes and the
                calls of a store. By default 10 s; from 1 ms to 1 day.
            idempotency_window_ms: An idempotency key of a proposal is kept for at least this long.
                The leader's value holds for all members. A store has limits of its own. By default
                10 min; from 1 s to 365 days.
            idempotency_keys_max: How many idempotency keys the group keeps, at about 128 bytes of
                memory each. Above that, new keys fail with Code.QUOTA_EXCEEDED. Generated keys
                count one for each call that a process has had in flight at once. The leader's value
                holds for all members. By default 2,000,000; from 1 to 16,777,216.
            snapshot_transfer_timeout_ms: How long the state machine or the storage may keep a
                snapshot waiting without progress. After that, a save counts as failed, and a
                transfer is retried and resumes where it stopped. A snapshot that makes progress has
                no time limit. By default 10 min; from 1 ms to 365 days.
            snapshot_restore_timeout_ms: How long `restore_snapshot` may run without reading from
                the snapshot. After that, the group stops on this node with Code.RESTORE_FAILED. A
                restore that keeps reading has no time limit. By default 10 min; from 1 ms to 365
                days.
            priority: The leader transfers leadership to the member with the highest priority, once
                that member is healthy and has caught up. The target of a requested transfer keeps
                the leadership, whatever its priority. By default 0.
            restore_from: A new group begins with the newest backup in this archive, which may be of
                another cluster. Give it to all initial members. It is ignored once the group
                exists, or if the newest backup in `backup_to` is a different one. To restore a
                group from its own `backup_to`, use `raftctl restore` instead.
            snapshot_interval_ms: An automatic snapshot is taken when the last one is this old and
                entries have been applied since. 0 means that age never triggers one. Whatever the
                trigger, automatic snapshots that block `apply` take at most a tenth of the time, as
                long as the log has room. By default 0.
            state_comparison_interval_ms: How often the members compare their states, if entries
                have been applied since the last comparison. 0 means never. Use it only if equal
                states produce identical snapshots, which is not true of an unordered map. Each
                member writes its state as for a snapshot, and only the hash is kept. If saving
                blocks `apply`, comparisons take at most a tenth of the time. Set the same value on
                all members. By default 0.
            snapshot_reuse_state: For on-disk state machines only: before this member receives a
                snapshot, it saves its current state, so that only the differences are transferred.
                This pays off if the network is slower than the disk, and needs space for the old
                state in the snapshot directory. By default False.
            refuse_emptied_nodes: Requires an operator to replace a member whose data directory was
                emptied. Otherwise, if connections are authenticated (`cluster_key` or
                `certificate`), the group readmits the node as a new member, which receives the
                state and then replaces the old member as a voter. By default False.
            standby_after_ms: If the leader has not heard from a voter for this long, a learner that
                has caught up replaces it. The voter is demoted to a learner, and serves as a
                standby when it returns. 0 means never. By default 0.
            member_text: Application-defined text that all members of the group can read, such as
                the address of an HTTP server, so that a follower can redirect clients to the
                leader. At most 256 bytes.
            machine_version: The newest version that this state machine supports. The active version
                rises once all members support it, at the same index on all of them, and `apply`
                sees it with each entry. This allows a rolling upgrade that enables new behaviour
                only when all members are ready. A member that does not support the active version
                is refused. By default 0; from 0 to 4,294,967,295.
            backup_to: The leader backs up the group to this archive every `backup_interval_ms`, and
                every member reports whether the backups arrive there. Give all members the same
                archive, and the same options for it. Several groups of a cluster may share an
                archive. It is a path, s3://bucket/prefix, or a storage of your own. A new group
                does not form while the archive has backups of it, or cannot be read. It waits for
                `raftctl restore` or `raftctl start-empty`.
            backup_interval_ms: How often the entries that were applied since the last backup are
                added to `backup_to`. If all disks are lost, so are the writes of about this long.
                By default 1 min; from 1 ms to 365 days.
            retained_backups: At least this many of the newest backups stay in `backup_to`, full
                ones and increments alike. A chain is removed when a later one has been verified,
                and neither this option nor `retained_backup_days` nor `backup_retention_ms` keeps
                any of its backups. If all three are 0, all chains stay. So do those from before a
                restore, a recovery or a deletion. By default 0; from 0 to 100,000.
            retained_backup_days: The last backup of each day (UTC) stays in `backup_to`, for this
                many of the most recent days that have one. By default 0; from 0 to 100,000.
            backup_retention_ms: The group stays restorable to any point within this time before its
                newest backup, even if a clock jumps. It is 0, or at least `backup_interval_ms`. By
                default 0.
            backup_key: Encrypts and authenticates the group's backups. `raftctl backup-key`
                generates a key. Older keys may follow it, separated by spaces, and serve only for
                reading. Without the key, no backup can be restored.
            store_directory: Experimental, and for a store only: keeps its keys in a file in this
                directory, instead of in memory. The directory is created if it does not exist.
                Members may differ in this option, but one that has joined its group must be emptied
                before it adds or drops it.
            store_cache_bytes: How much of that file a store keeps in its own memory. The system
                caches the rest. By default 16 MiB; from 1 MiB to 1 TiB.
            witness: Experimental: this member is a witness, which votes and keeps the log. Its
                state machine is never called, and it serves no proposals or reads. A group with a
                witness needs two full voters. A member that has joined its group must be emptied
                before it changes this option. By default False.
            join: The addresses of some members, which need `clients_max`. If this node is no member
                when the group starts on it, it asks them to add it, as an admin client. It does so
                even if it was removed. It never forms a group in this way.
            join_voters: With `join`, the node becomes a voter if the group has fewer than this
                many. Otherwise it is a learner, until it takes the vote of a voter that stops or
                stays silent, which is then removed. With 0, it never takes a vote. By default 3;
                from 0 to 64.
            join_key: The client key for `join`, with the role admin, or the path of a file that has
                it. By default, one is derived from `cluster_key`.
            evaluate_timeout_ms: Experimental: how long one call of `evaluate` may take. After that,
                its requests fail with Code.EVALUATE_FAILED, and the leader hands over. By default 5
                s; from 1 ms to 1 day.
        """
        options = {
            "group_id": group_id,
            "initial_members": initial_members,
            "proposal_bytes_max": proposal_bytes_max,
            "pending_bytes_max": pending_bytes_max,
            "pending_count_max": pending_count_max,
            "unapplied_bytes_max": unapplied_bytes_max,
            "inflight_bytes_max": inflight_bytes_max,
            "entry_cache_bytes": entry_cache_bytes,
            "snapshot_entries": snapshot_entries,
            "snapshot_log_bytes": snapshot_log_bytes,
            "retained_entries": retained_entries,
            "proposal_timeout_ms": proposal_timeout_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_keys_max": idempotency_keys_max,
            "snapshot_transfer_timeout_ms": snapshot_transfer_timeout_ms,
            "snapshot_restore_timeout_ms": snapshot_restore_timeout_ms,
            "priority": priority,
            "restore_from": restore_from,
            "snapshot_interval_ms": snapshot_interval_ms,
            "state_comparison_interval_ms": state_comparison_interval_ms,
            "snapshot_reuse_state": snapshot_reuse_state,
            "refuse_emptied_nodes": refuse_emptied_nodes,
            "standby_after_ms": standby_after_ms,
            "member_text": member_text,
            "machine_version": machine_version,
            "backup_to": backup_to,
            "backup_interval_ms": backup_interval_ms,
            "retained_backups": retained_backups,
            "retained_backup_days": retained_backup_days,
            "backup_retention_ms": backup_retention_ms,
            "backup_key": backup_key,
            "store_directory": store_directory,
            "store_cache_bytes": store_cache_bytes,
            "witness": witness,
            "join": join,
            "join_voters": join_voters,
            "join_key": join_key,
            "evaluate_timeout_ms": evaluate_timeout_ms,
        }
        return call("Node.start_store_catalog", self, options)

    def group(self, group_id: int) -> Group | None:
        """The group with this id, if it runs on this node."""
        return call("Node.group", self, group_id)

    def groups(self) -> list[Group]:
        """All groups that run on this node, sorted by id."""
        return call("Node.groups", self)

    def client(self) -> Client:
        """A client for the groups of this node, and for all groups of its catalog, wherever they
        run. It connects as this node, and so needs neither a key nor `clients_max`. Each call
        returns another client, with connections of its own.
        """
        return call("Node.client", self)

    def drain(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Moves the leadership of all groups to other nodes, and keeps it away until `undrain`
        or a restart. The node keeps its votes. Completes when it leads no group that has another
        voter.

        The default timeout is 30 seconds. The node stays drained after it.
        """
        return submit("Node.drain", timeout, self)

    def undrain(self) -> None:
        """Lets the node lead again."""
        return call("Node.undrain", self)

    def forget_group(self, group_id: int, *, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Deletes this node's log and snapshots of a stopped group on which no other member
        relies: one that could not form, one from which this node was removed, or one without
        other members. Delete the files of an on-disk state machine afterwards.

        Fails with Code.GROUP_NOT_FOUND; Code.GROUP_EXISTS if the group runs;
        Code.MEMBERSHIP_INVALID if others may rely on it; Code.BUSY if its data is in use.
        """
        return submit("Node.forget_group", timeout, self, group_id)

    def limit_snapshots(self, send_bytes_per_second: int, receive_bytes_per_second: int) -> None:
        """Changes the limits on snapshot transfers, also for those in progress. 0 means no
        limit.
        """
        return call("Node.limit_snapshots", self, send_bytes_per_second, receive_bytes_per_second)

    def set_credentials(
        self,
        *,
        cluster_key: str | None = None,
        cluster_keys: Iterable[str] = (),
        certificate: str | bytes | os.PathLike[str] | None = None,
        private_key: str | bytes | os.PathLike[str] | None = None,
        authorities: str | bytes | os.PathLike[str] | None = None,
    ) -> None:
        """Replaces the cluster keys or the certificate while the node runs, without an election.
        Nodes that are no longer accepted are disconnected.

        Fails with Code.INVALID_ARGUMENT if they are invalid, or the node was opened without any.

        Args:
            cluster_key: The secret that all nodes of the cluster share.
            cluster_keys: Replaces `cluster_key` during key rotation. The node authenticates with
                the first, and accepts nodes that have any of them.
            certificate: This node's certificate: the path of a PEM file, or its content.
            private_key: The private key of `certificate`: the path of a PEM file, or its content.
            authorities: The authorities whose certificates are accepted: the path of a PEM file, or
                its content.
        """
        credentials = {
            "cluster_key": cluster_key,
            "cluster_keys": cluster_keys,
            "certificate": certificate,
            "private_key": private_key,
            "authorities": authorities,
        }
        return call("Node.set_credentials", self, credentials)

    def metrics(self) -> str:
        """The node's metrics in the Prometheus text format. Serve them with the content type
        `text/plain; version=0.0.4`.
        """
        return call("Node.metrics", self)

    def ready(self) -> bool:
        """Whether the node can serve in all of its groups. Use it as the probe for traffic, and
        wait for it in a rolling restart. `health` says why it is false.
        """
        return call("Node.ready", self)

    def health(self) -> records.Health:
        """The problems that the node has observed, whether it is ready in spite of them, and
        whether its groups remain available without it.
        """
        return call("Node.health", self)

    def status(self) -> records.NodeStatus:
        """The status of the node. Also works after it was closed."""
        return call("Node.status", self)


class Group(idioms.GroupIdioms):
    """A group that was started on this node.

    A call fails with Code.BUSY if too many are pending, and with Code.CLOSED, Code.STOPPED or
    the group's failure if the group is out of service. Unless it says otherwise, its default
    timeout is `proposal_timeout_ms`.
    """

    @property
    def group_id(self) -> int:
        """The id of the group."""
        return call("Group.group_id", self)

    def wait_ready(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Completes when the group has a leader, and this replica has applied every entry that
        was committed before the call. The default timeout is 30 seconds.
        """
        return submit("Group.wait_ready", timeout, self)

    def query(
        self,
        data: Data,
        *,
        after: records.QueryAnswer | tuple[str, int] | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.QueryAnswer]:
        """A linearizable read: returns what the query callback of the state machine answers on
        this node. Fails with Code.QUERY_FAILED or Code.TOO_LARGE.

        Args:
            after: An earlier answer. The query waits until `apply` has had a later entry. The wait
                also ends if the group has another formation, if the member loses its leader, and
                shortly before the timeout. The call then returns the current answer, which may be
                the same.
        """
        options = {"after": after}
        return submit("Group.query", timeout, self, data, options)

    def watch(self, data: Data) -> QueryWatch:
        """Follows the answer to a query, on this node."""
        return call("Group.watch", self, data)

    def wait_for_room(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Completes when it is worth proposing again after Code.BUSY or Code.NO_SPACE. The room
        is the group's, so others may propose first. The default timeout is 30 seconds.
        """
        return submit("Group.wait_for_room", timeout, self)

    def change_membership(
        self,
        changes: Iterable[Change],
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[int]:
        """Changes the membership, from any member. All steps take effect together. Returns the
        index of the change. A node that is added must run the group, started without
        `initial_members`.

        The call waits until the change is safe: until the new voters have caught up, and a
        majority of the future voters responds. To add a voter with a large state, set a long
        timeout, or repeat the call after Code.TIMEOUT: the node stays a learner, and keeps what
        it has received. It also fails with Code.MEMBERSHIP_INVALID or Code.UNREACHABLE.
        """
        return submit("Group.change_membership", timeout, self, changes)

    def transfer_leadership(self, to: int, *, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Transfers the leadership to another voter, which keeps it whatever its `priority`.
        Fails with Code.NOT_LEADER on a follower. The default timeout is two election timeouts.
        """
        return submit("Group.transfer_leadership", timeout, self, to)

    def take_snapshot(self, timeout: Duration | None = DEFAULT) -> Future[int]:
        """Takes a snapshot of this node's state machine, and returns its index once it is
        durable. After Code.SAVE_FAILED the group continues. By default a save that makes
        progress has no timeout.
        """
        return submit("Group.take_snapshot", timeout, self)

    def backup(
        self,
        archive: Storage | str | os.PathLike[str],
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.Backup]:
        """Backs up the state to `archive` while the group runs, from any replica. The backup
        includes every entry that was committed before the call. Only data that the archive lacks
        is written, and an archive may hold backups of many groups.

        A failed backup does not harm the group. By default one that makes progress has no
        timeout.
        """
        return submit("Group.backup", timeout, self, archive)

    def wake_at(self, time_ms: int | None = None) -> None:
        """Experimental: asks for an entry without data once the leader's clock has reached
        `time_ms`, in milliseconds since the Unix epoch. A state machine that evaluates gets an
        empty request instead. Without a time, it cancels. It never blocks, so a callback may
        call it.

        Call it on every member, from the state: only the leader acts on it. The last call wins.
        The time is cleared before a restore, and before `apply` gets what it has asked for.
        """
        return call("Group.wake_at", self, time_ms)

    def status(self) -> records.GroupStatus:
        """The status of the group's replica on this node. Also works after the group was
        stopped.
        """
        return call("Group.status", self)

    def members(self) -> list[records.Member]:
        """The members of the group, as far as this node knows them."""
        return call("Group.members", self)

    def events(self) -> Events:
        """The group's events from now on, until it stops. To track the leader, call this first
        and then read the status: no change is missed in between. If this member leads already,
        the first event says so.
        """
        return call("Group.events", self)

    def stop(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Stops the group on this node. A leader first transfers the leadership. Pending calls
        fail with Code.STOPPED. The data stays, so the group can be started again. By default the
        call has no timeout. Stopping a stopped group does nothing.
        """
        return submit("Group.stop", timeout, self)


class Events(idioms.EventsIdioms):
    """The events of a group, in order. A reader that is more than 1,024 events behind loses the
    oldest ones, but the group's status is always current.
    """

    def close(self) -> None:
        """Ends the iteration, also where it is waiting."""
        return call("Events.close", self)


class Change(Handle):
    """One step of a membership change."""

    @staticmethod
    def add_learner(
        node_id: int,
        address: str,
        *,
        incarnation: str | None = None,
        force: bool = False,
    ) -> Change:
        """Adds a node as a learner: it receives all entries but does not vote.

        Args:
            incarnation: Selects the data directory of the node. A node whose directory was emptied
                appears as two members until the old one is removed, and a removal or a demotion
                must then name one.
            force: Makes the change even if fewer than a majority of the new voters respond and have
                caught up. That can stop the group: force it only if the missing members are
                permanently lost.
        """
        options = {"incarnation": incarnation, "force": force}
        return Change(call("Change.add_learner", node_id, address, options))

    @staticmethod
    def add_voter(
        node_id: int,
        address: str,
        *,
        incarnation: str | None = None,
        force: bool = False,
    ) -> Change:
        """Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught
        up.

        Args:
            incarnation: Selects the data directory of the node. A node whose directory was emptied
                appears as two members until the old one is removed, and a removal or a demotion
                must then name one.
            force: Makes the change even if fewer than a majority of the new voters respond and have
                caught up. That can stop the group: force it only if the missing members are
                permanently lost.
        """
        options = {"incarnation": incarnation, "force": force}
        return Change(call("Change.add_voter", node_id, address, options))

    @staticmethod
    def promote(node_id: int, *, incarnation: str | None = None, force: bool = False) -> Change:
        """Makes a learner a voter, once it has caught up.

        Args:
            incarnation: Selects the data directory of the node. A node whose directory was emptied
                appears as two members until the old one is removed, and a removal or a demotion
                must then name one.
            force: Makes the change even if fewer than a majority of the new voters respond and have
                caught up. That can stop the group: force it only if the missing members are
                permanently lost.
        """
        options = {"incarnation": incarnation, "force": force}
        return Change(call("Change.promote", node_id, options))

    @staticmethod
    def demote(node_id: int, *, incarnation: str | None = None, force: bool = False) -> Change:
        """Makes a voter a learner.

        Args:
            incarnation: Selects the data directory of the node. A node whose directory was emptied
                appears as two members until the old one is removed, and a removal or a demotion
                must then name one.
            force: Makes the change even if fewer than a majority of the new voters respond and have
                caught up. That can stop the group: force it only if the missing members are
                permanently lost.
        """
        options = {"incarnation": incarnation, "force": force}
        return Change(call("Change.demote", node_id, options))

    @staticmethod
    def remove(node_id: int, *, incarnation: str | None = None, force: bool = False) -> Change:
        """Removes a member.

        Args:
            incarnation: Selects the data directory of the node. A node whose directory was emptied
                appears as two members until the old one is removed, and a removal or a demotion
                must then name one.
            force: Makes the change even if fewer than a majority of the new voters respond and have
                caught up. That can stop the group: force it only if the missing members are
                permanently lost.
        """
        options = {"incarnation": incarnation, "force": force}
        return Change(call("Change.remove", node_id, options))

    @staticmethod
    def set_address(
        node_id: int,
        address: str,
        *,
        incarnation: str | None = None,
        force: bool = False,
    ) -> Change:
        """Changes the address of a member.

        Args:
            incarnation: Selects the data directory of the node. A node whose directory was emptied
                appears as two members until the old one is removed, and a removal or a demotion
                must then name one.
            force: Makes the change even if fewer than a majority of the new voters respond and have
                caught up. That can stop the group: force it only if the missing members are
                permanently lost.
        """
        options = {"incarnation": incarnation, "force": force}
        return Change(call("Change.set_address", node_id, address, options))


class Client(idioms.ClientIdioms):
    """Calls the groups of a cluster, wherever they run. It needs no directory, and has no vote.
    See `docs/guides/clients.md`.

    A call goes to a member that is ready. If that one dies, hangs, loses its leader or gives up
    its replica, the client finds another. It repeats a query, and any call that was rejected,
    until the timeout: by default 10 seconds. Calls that are in flight together take effect in
    any order.

    A call fails with Code.GROUP_NOT_FOUND or Code.PERMISSION_DENIED; with Code.BUSY if the
    pending calls have 128 MiB. At its timeout it has the error of its last attempt, such as
    Code.UNREACHABLE or Code.NO_LEADER.
    """

    def propose(
        self,
        group_id: int,
        data: Data,
        *,
        idempotency_key: Data | None = None,
        idempotent: bool = False,
        expected_term: int | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Completion:
        """Proposes an entry to a group, and completes when one member has applied it. It needs
        the role `write`.

        If the member fails after it has got the entry, the outcome is unknown: only an entry
        with a key is sent again. Fails as the proposal of a member does, and with
        Code.UNSUPPORTED for a store or the catalog.

        Args:
            idempotency_key: Makes the call safe to repeat, from any process: an entry whose key the
                group knows is not applied, and its caller gets the first result. The same key with
                other bytes fails with Code.IDEMPOTENCY_CONFLICT. It is not empty.
            idempotent: Without an `idempotency_key`, the library generates one for this call. It
                then repeats the call through failovers until its timeout, and the entry is applied
                at most once.
            expected_term: The entry is appended in this term, or the call fails with
                Code.TERM_MISMATCH. A leader passes its `leading_term`, so that what it has decided
                takes no effect under another one.
        """
        options = {
            "idempotency_key": idempotency_key,
            "idempotent": idempotent,
            "expected_term": expected_term,
        }
        return block("Client.propose", timeout, self, group_id, data, options)

    def query(
        self,
        group_id: int,
        data: Data,
        *,
        after: records.QueryAnswer | tuple[str, int] | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> records.QueryAnswer:
        """A linearizable read: returns what the query callback of the group's state machine
        answers on one member. It needs the role `read`.

        Fails with Code.QUERY_FAILED or Code.TOO_LARGE, and with Code.UNSUPPORTED for a store or
        the catalog.

        Args:
            after: An earlier answer. The query waits until `apply` has had a later entry. The wait
                also ends if the group has another formation, if the member loses its leader, and
                shortly before the timeout. The call then returns the current answer, which may be
                the same.
        """
        options = {"after": after}
        return block("Client.query", timeout, self, group_id, data, options)

    def watch(self, group_id: int, data: Data) -> QueryWatch:
        """Follows the answer to a query, on any member. It needs the role `read`."""
        return call("Client.watch", self, group_id, data)

    def change_membership(
        self,
        group_id: int,
        changes: Iterable[Change],
        *,
        timeout: Duration | None = DEFAULT,
    ) -> None:
        """Changes the membership of any group, also of a store or the catalog, as a member does.
        It needs the role `admin`. So a new node can add itself.
        """
        return block("Client.change_membership", timeout, self, group_id, changes)


class AsyncClient(idioms.AsyncClientIdioms):
    """A `Client` for `asyncio`.

    Calls the groups of a cluster, wherever they run. It needs no directory, and has no vote. See
    `docs/guides/clients.md`.

    A call goes to a member that is ready. If that one dies, hangs, loses its leader or gives up
    its replica, the client finds another. It repeats a query, and any call that was rejected,
    until the timeout: by default 10 seconds. Calls that are in flight together take effect in
    any order.

    A call fails with Code.GROUP_NOT_FOUND or Code.PERMISSION_DENIED; with Code.BUSY if the
    pending calls have 128 MiB. At its timeout it has the error of its last attempt, such as
    Code.UNREACHABLE or Code.NO_LEADER.
    """

    def propose(
        self,
        group_id: int,
        data: Data,
        *,
        idempotency_key: Data | None = None,
        idempotent: bool = False,
        expected_term: int | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[Completion]:
        """Proposes an entry to a group, and completes when one member has applied it. It needs
        the role `write`.

        If the member fails after it has got the entry, the outcome is unknown: only an entry
        with a key is sent again. Fails as the proposal of a member does, and with
        Code.UNSUPPORTED for a store or the catalog.

        Args:
            idempotency_key: Makes the call safe to repeat, from any process: an entry whose key the
                group knows is not applied, and its caller gets the first result. The same key with
                other bytes fails with Code.IDEMPOTENCY_CONFLICT. It is not empty.
            idempotent: Without an `idempotency_key`, the library generates one for this call. It
                then repeats the call through failovers until its timeout, and the entry is applied
                at most once.
            expected_term: The entry is appended in this term, or the call fails with
                Code.TERM_MISMATCH. A leader passes its `leading_term`, so that what it has decided
                takes no effect under another one.
        """
        options = {
            "idempotency_key": idempotency_key,
            "idempotent": idempotent,
            "expected_term": expected_term,
        }
        return submit("Client.propose", timeout, self, group_id, data, options)

    def query(
        self,
        group_id: int,
        data: Data,
        *,
        after: records.QueryAnswer | tuple[str, int] | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.QueryAnswer]:
        """A linearizable read: returns what the query callback of the group's state machine
        answers on one member. It needs the role `read`.

        Fails with Code.QUERY_FAILED or Code.TOO_LARGE, and with Code.UNSUPPORTED for a store or
        the catalog.

        Args:
            after: An earlier answer. The query waits until `apply` has had a later entry. The wait
                also ends if the group has another formation, if the member loses its leader, and
                shortly before the timeout. The call then returns the current answer, which may be
                the same.
        """
        options = {"after": after}
        return submit("Client.query", timeout, self, group_id, data, options)

    def watch(self, group_id: int, data: Data) -> QueryWatch:
        """Follows the answer to a query, on any member. It needs the role `read`."""
        return call("Client.watch", self, group_id, data)

    def change_membership(
        self,
        group_id: int,
        changes: Iterable[Change],
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[None]:
        """Changes the membership of any group, also of a store or the catalog, as a member does.
        It needs the role `admin`. So a new node can add itself.
        """
        return submit("Client.change_membership", timeout, self, group_id, changes)


class QueryWatch(idioms.QueryWatchIdioms):
    """The answers to a query: the current one, and then each whose bytes differ from the last. A
    slow reader skips answers, but always gets the newest.

    It waits through failovers, restarts and restores without a limit, and so for a group that
    has been deleted. After any other error it ends: for example Code.QUERY_FAILED, Code.STOPPED
    or Code.CLOSED.
    """

    def close(self) -> None:
        """Ends the iteration, also where it is waiting."""
        return call("QueryWatch.close", self)


class Store(idioms.StoreIdioms):
    """A replicated key-value store with revisions, transactions, watches, leases and locks. Keys
    and values are bytes, and text is stored as UTF-8. See `docs/guides/store.md`.

    A call waits through elections, and retries where that is safe, until its timeout: by default
    `proposal_timeout_ms`. A write may then have an unknown outcome. One with an
    `idempotency_key` can be repeated safely. Calls that are in flight together take effect in
    any order.
    """

    def wait_ready(self, timeout: Duration | None = DEFAULT) -> None:
        """Completes when this member has caught up with the leader. The default timeout is 30
        seconds.
        """
        return block("Store.wait_ready", timeout, self)

    def get(self, key: Data, *, timeout: Duration | None = DEFAULT) -> records.Item | None:
        """Reads one key linearizably, if it exists."""
        return block("Store.get", timeout, self, key)

    def range(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        revision: int = 0,
        limit: int = 0,
        keys_only: bool = False,
        count: bool = False,
        local: bool = False,
        reverse: bool = False,
        timeout: Duration | None = DEFAULT,
    ) -> records.Page:
        """Reads a range linearizably. All items belong to one revision. Fails with
        Code.COMPACTED or Code.FUTURE_REVISION.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Args:
            revision: Reads the keys as they were at this revision. 0 means the current one.
            limit: Returns at most this many items. 0 means no limit.
            keys_only: Omits the values.
            count: Also counts the keys beyond the limit, which takes time in proportion to their
                number.
            local: Reads what this member has applied, without asking the leader. The result may be
                stale, and after a restart older than an earlier one. Ignored within a transaction.
            reverse: Returns the items in descending order, so that a limit keeps the last keys of
                the range.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {
            "revision": revision,
            "limit": limit,
            "keys_only": keys_only,
            "count": count,
            "local": local,
            "reverse": reverse,
        }
        return block("Store.range", timeout, self, range, options)

    def put(
        self,
        key: Data,
        value: Data,
        *,
        lease: Lease | AsyncLease | Lock | AsyncLock | int | None = None,
        idempotency_key: Data | None = None,
        ttl: Duration | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> int:
        """Creates or replaces a key. Returns the revision of the change. Fails as `txn` does.

        Args:
            lease: The key is deleted when this lease ends. Without it, the key loses any lease that
                it had.
            idempotency_key: With a key, the put is applied at most once: a repetition returns the
                first result.
            ttl: The key is deleted after this long, from 0.1 seconds to a year, unless it is put
                again. It gets a lease of its own, so this excludes `lease`.
        """
        options = {"lease": lease, "idempotency_key": idempotency_key, "ttl": ttl}
        return block("Store.put", timeout, self, key, value, options)

    def delete(
        self,
        key: Data,
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> bool:
        """Deletes a key. Returns whether it existed.

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        options = {"idempotency_key": idempotency_key}
        return block("Store.delete", timeout, self, key, options)

    def delete_range(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> int:
        """Deletes a range. Returns how many keys it had.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {"idempotency_key": idempotency_key}
        return block("Store.delete_range", timeout, self, range, options)

    def compare_and_set(
        self,
        key: Data,
        expected: Data | None,
        value: Data,
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> bool:
        """Puts `value` if the key has the value `expected`; with `None`, if it does not exist.
        Returns whether the key was put. Fails as `txn` does.

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        options = {"idempotency_key": idempotency_key}
        return block("Store.compare_and_set", timeout, self, key, expected, value, options)

    def increment(
        self,
        key: Data,
        amount: int | None = None,
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> int:
        """Adds `amount`, by default 1, to a signed 64-bit integer in decimal text. Returns the
        new value. A key that does not exist counts as 0. The key keeps its lease. Fails as `txn`
        does.

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        options = {"idempotency_key": idempotency_key}
        return block("Store.increment", timeout, self, key, amount, options)

    def txn(
        self,
        compares: Iterable[Compare] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> records.TxnResult:
        """Atomically executes `then` if all comparisons hold, and `otherwise` if not. All
        changes get the same revision.

        Fails with Code.TOO_LARGE if a key exceeds 8 KiB, a value 2 MiB or the transaction 4 MiB;
        Code.LEASE_LOST if a put names a lease that has ended; Code.IDEMPOTENCY_CONFLICT; or
        Code.QUOTA_EXCEEDED. Nothing has changed then.

        Args:
            compares: The transaction succeeds if all of these hold.
            then: Executed in order if it succeeds. Later operations see the effects of earlier
                ones. No key may be written twice.
            otherwise: Executed instead if it does not succeed.
            idempotency_key: With a key, the transaction is applied at most once: a repetition
                returns the first result.
        """
        txn = {
            "compares": compares,
            "then": then,
            "otherwise": otherwise,
            "idempotency_key": idempotency_key,
        }
        return block("Store.txn", timeout, self, txn)

    def revision(self, timeout: Duration | None = DEFAULT) -> int:
        """The current revision, read linearizably. An empty store has revision 1."""
        return block("Store.revision", timeout, self)

    def watch(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Watch:
        """Watches the changes of a range. The timeout is that of its start.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Args:
            after: Watches the changes after this revision, such as that of a page. Without it, the
                watch sees every change that begins after the call has completed.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {"after": after}
        return keep(block("Store.watch", timeout, self, range, options))

    def changes(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int,
        wait: Duration | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> records.Changes:
        """The next changes of a range after the revision `after`, in whole revisions. If there
        are none, it waits for up to `wait`. By default neither that nor the call has a limit.

        The result may have no events, also earlier, to report how far other keys have advanced:
        continue after its revision. Fails with Code.COMPACTED, or with Code.NO_LEADER if this
        member has lost contact with its group.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        return block("Store.changes", timeout, self, range, after, wait)

    def compact(self, revision: int, *, timeout: Duration | None = DEFAULT) -> None:
        """Drops the history before `revision`. This also happens automatically. Fails with
        Code.COMPACTED if it has happened already, or with Code.FUTURE_REVISION.
        """
        return block("Store.compact", timeout, self, revision)

    def lease(
        self,
        ttl: Duration,
        *,
        auto_renew: bool = True,
        timeout: Duration | None = DEFAULT,
    ) -> Lease:
        """Takes a lease that ends when it has not been renewed for `ttl`, which is from 0.1
        seconds to a year. Choose at least five election timeouts, or a change of leader may cost
        the lease.

        Args:
            auto_renew: Whether the library renews the lease, on its own thread. If not, the program
                calls `renew`, and so loses the lease if it hangs. By default True.
        """
        options = {"auto_renew": auto_renew}
        return keep(block("Store.lease", timeout, self, ttl, options))

    def renew_lease(
        self,
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> float:
        """Renews a lease for a holder elsewhere, such as a client of this program. Returns its
        TTL. Fails with Code.LEASE_LOST if it has ended.
        """
        return block("Store.renew_lease", timeout, self, lease)

    def revoke_lease(
        self,
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> int:
        """Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may
        count it as valid until its next renewal. Fails with Code.LEASE_LOST if it has ended.
        """
        return block("Store.revoke_lease", timeout, self, lease)

    def lease_info(
        self,
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> records.LeaseInfo | None:
        """The status of a lease, read linearizably, unless it has ended."""
        return block("Store.lease_info", timeout, self, lease)

    def leases(self, timeout: Duration | None = DEFAULT) -> list[int]:
        """The ids of all leases in ascending order, read linearizably."""
        return block("Store.leases", timeout, self)

    def lock(
        self,
        name: Data,
        *,
        ttl: Duration | None = None,
        value: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Lock:
        """Waits until this call holds the lock `name`, also through elections and outages.
        Waiters acquire it in the order of their arrival. A lock is not reentrant.

        By default the call has no timeout. A call that fails or is cancelled leaves the queue.

        Args:
            ttl: How long the lock outlives a holder that has crashed or is cut off. 10 seconds by
                default; at most `lock_ttl_ms_max`.
            value: What `holder` shows to others, such as the address of an elected leader.
        """
        options = {"ttl": ttl, "value": value}
        return keep(block("Store.lock", timeout, self, name, options))

    def try_lock(
        self,
        name: Data,
        *,
        ttl: Duration | None = None,
        value: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Lock | None:
        """Acquires the lock `name`, unless it has another holder. Fails with Code.BUSY while no
        lock is granted after a restore or a recovery.

        Args:
            ttl: How long the lock outlives a holder that has crashed or is cut off. 10 seconds by
                default; at most `lock_ttl_ms_max`.
            value: What `holder` shows to others, such as the address of an elected leader.
        """
        options = {"ttl": ttl, "value": value}
        return keep(block("Store.try_lock", timeout, self, name, options))

    def holder(self, name: Data, *, timeout: Duration | None = DEFAULT) -> records.Item | None:
        """The key that holds the lock `name`, read linearizably, unless the lock is free. Its
        value is the holder's `value`, and its `create_revision` the token.
        """
        return block("Store.holder", timeout, self, name)

    @property
    def group(self) -> Group:
        """The store's group: its members, status, snapshots and backups. Do not propose to it.
        Fails with Code.NOT_FOUND if another process runs the node.
        """
        return call("Store.group", self)

    def status(self, timeout: Duration | None = DEFAULT) -> records.StoreStatus:
        """The status of the store, as this member has applied it."""
        return block("Store.status", timeout, self)

    def set_limits(
        self,
        *,
        quota_bytes: int | None = None,
        history_ms: int | timedelta | None = None,
        idempotency_window_ms: int | timedelta | None = None,
        idempotency_bytes_max: int | None = None,
        lock_ttl_ms_max: int | timedelta | None = None,
        operations_max: int | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> None:
        """Changes the given limits on all members, atomically. Keys, leases and locks that
        exceed them stay.

        Args:
            quota_bytes: The most bytes that the keys, their history and the leases may take.
            history_ms: The age at which history is compacted. 0 means never by age.
            idempotency_window_ms: How long an idempotency key is kept.
            idempotency_bytes_max: The most memory that idempotency keys and their results may take.
            lock_ttl_ms_max: The longest TTL of a lock.
            operations_max: How many comparisons a transaction may have, and how many operations in
                each branch.
        """
        changes = {
            "quota_bytes": quota_bytes,
            "history_ms": history_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_bytes_max": idempotency_bytes_max,
            "lock_ttl_ms_max": lock_ttl_ms_max,
            "operations_max": operations_max,
        }
        return block("Store.set_limits", timeout, self, changes)

    def ready(self, timeout: Duration | None = DEFAULT) -> bool:
        """Whether the store's node can serve, from whichever process runs it. Use it as the
        probe for traffic. `health` says why it is false.
        """
        return block("Store.ready", timeout, self)

    def health(self, timeout: Duration | None = DEFAULT) -> records.Health:
        """The health of the store's node, from whichever process runs it."""
        return block("Store.health", timeout, self)

    def metrics(self, timeout: Duration | None = DEFAULT) -> str:
        """The metrics of the store's node in the Prometheus text format, from whichever process
        runs it.
        """
        return block("Store.metrics", timeout, self)


class AsyncStore(idioms.AsyncStoreIdioms):
    """A `Store` for `asyncio`.

    A replicated key-value store with revisions, transactions, watches, leases and locks. Keys
    and values are bytes, and text is stored as UTF-8. See `docs/guides/store.md`.

    A call waits through elections, and retries where that is safe, until its timeout: by default
    `proposal_timeout_ms`. A write may then have an unknown outcome. One with an
    `idempotency_key` can be repeated safely. Calls that are in flight together take effect in
    any order.
    """

    def wait_ready(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Completes when this member has caught up with the leader. The default timeout is 30
        seconds.
        """
        return submit("Store.wait_ready", timeout, self)

    def get(self, key: Data, *, timeout: Duration | None = DEFAULT) -> Future[records.Item | None]:
        """Reads one key linearizably, if it exists."""
        return submit("Store.get", timeout, self, key)

    def range(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        revision: int = 0,
        limit: int = 0,
        keys_only: bool = False,
        count: bool = False,
        local: bool = False,
        reverse: bool = False,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.Page]:
        """Reads a range linearizably. All items belong to one revision. Fails with
        Code.COMPACTED or Code.FUTURE_REVISION.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Args:
            revision: Reads the keys as they were at this revision. 0 means the current one.
            limit: Returns at most this many items. 0 means no limit.
            keys_only: Omits the values.
            count: Also counts the keys beyond the limit, which takes time in proportion to their
                number.
            local: Reads what this member has applied, without asking the leader. The result may be
                stale, and after a restart older than an earlier one. Ignored within a transaction.
            reverse: Returns the items in descending order, so that a limit keeps the last keys of
                the range.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {
            "revision": revision,
            "limit": limit,
            "keys_only": keys_only,
            "count": count,
            "local": local,
            "reverse": reverse,
        }
        return submit("Store.range", timeout, self, range, options)

    def put(
        self,
        key: Data,
        value: Data,
        *,
        lease: Lease | AsyncLease | Lock | AsyncLock | int | None = None,
        idempotency_key: Data | None = None,
        ttl: Duration | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[int]:
        """Creates or replaces a key. Returns the revision of the change. Fails as `txn` does.

        Args:
            lease: The key is deleted when this lease ends. Without it, the key loses any lease that
                it had.
            idempotency_key: With a key, the put is applied at most once: a repetition returns the
                first result.
            ttl: The key is deleted after this long, from 0.1 seconds to a year, unless it is put
                again. It gets a lease of its own, so this excludes `lease`.
        """
        options = {"lease": lease, "idempotency_key": idempotency_key, "ttl": ttl}
        return submit("Store.put", timeout, self, key, value, options)

    def delete(
        self,
        key: Data,
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[bool]:
        """Deletes a key. Returns whether it existed.

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        options = {"idempotency_key": idempotency_key}
        return submit("Store.delete", timeout, self, key, options)

    def delete_range(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[int]:
        """Deletes a range. Returns how many keys it had.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {"idempotency_key": idempotency_key}
        return submit("Store.delete_range", timeout, self, range, options)

    def compare_and_set(
        self,
        key: Data,
        expected: Data | None,
        value: Data,
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[bool]:
        """Puts `value` if the key has the value `expected`; with `None`, if it does not exist.
        Returns whether the key was put. Fails as `txn` does.

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        options = {"idempotency_key": idempotency_key}
        return submit("Store.compare_and_set", timeout, self, key, expected, value, options)

    def increment(
        self,
        key: Data,
        amount: int | None = None,
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[int]:
        """Adds `amount`, by default 1, to a signed 64-bit integer in decimal text. Returns the
        new value. A key that does not exist counts as 0. The key keeps its lease. Fails as `txn`
        does.

        Args:
            idempotency_key: With a key, the write is applied at most once: a repetition through any
                member returns the first result, for ten minutes by default. The same key with
                another request is an error.
        """
        options = {"idempotency_key": idempotency_key}
        return submit("Store.increment", timeout, self, key, amount, options)

    def txn(
        self,
        compares: Iterable[Compare] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        *,
        idempotency_key: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.TxnResult]:
        """Atomically executes `then` if all comparisons hold, and `otherwise` if not. All
        changes get the same revision.

        Fails with Code.TOO_LARGE if a key exceeds 8 KiB, a value 2 MiB or the transaction 4 MiB;
        Code.LEASE_LOST if a put names a lease that has ended; Code.IDEMPOTENCY_CONFLICT; or
        Code.QUOTA_EXCEEDED. Nothing has changed then.

        Args:
            compares: The transaction succeeds if all of these hold.
            then: Executed in order if it succeeds. Later operations see the effects of earlier
                ones. No key may be written twice.
            otherwise: Executed instead if it does not succeed.
            idempotency_key: With a key, the transaction is applied at most once: a repetition
                returns the first result.
        """
        txn = {
            "compares": compares,
            "then": then,
            "otherwise": otherwise,
            "idempotency_key": idempotency_key,
        }
        return submit("Store.txn", timeout, self, txn)

    def revision(self, timeout: Duration | None = DEFAULT) -> Future[int]:
        """The current revision, read linearizably. An empty store has revision 1."""
        return submit("Store.revision", timeout, self)

    def watch(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Opening[AsyncWatch]:
        """Watches the changes of a range. The timeout is that of its start.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Use it with `await` or `async with`: it begins only then.

        Args:
            after: Watches the changes after this revision, such as that of a page. Without it, the
                watch sees every change that begins after the call has completed.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {"after": after}
        return Opening(acquire(AsyncWatch, "Store.watch", timeout, self, range, options))

    def changes(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int,
        wait: Duration | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.Changes]:
        """The next changes of a range after the revision `after`, in whole revisions. If there
        are none, it waits for up to `wait`. By default neither that nor the call has a limit.

        The result may have no events, also earlier, to report how far other keys have advanced:
        continue after its revision. Fails with Code.COMPACTED, or with Code.NO_LEADER if this
        member has lost contact with its group.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        return submit("Store.changes", timeout, self, range, after, wait)

    def compact(self, revision: int, *, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Drops the history before `revision`. This also happens automatically. Fails with
        Code.COMPACTED if it has happened already, or with Code.FUTURE_REVISION.
        """
        return submit("Store.compact", timeout, self, revision)

    def lease(
        self,
        ttl: Duration,
        *,
        auto_renew: bool = True,
        timeout: Duration | None = DEFAULT,
    ) -> Opening[AsyncLease]:
        """Takes a lease that ends when it has not been renewed for `ttl`, which is from 0.1
        seconds to a year. Choose at least five election timeouts, or a change of leader may cost
        the lease.

        Use it with `await` or `async with`: it begins only then.

        Args:
            auto_renew: Whether the library renews the lease, on its own thread. If not, the program
                calls `renew`, and so loses the lease if it hangs. By default True.
        """
        options = {"auto_renew": auto_renew}
        return Opening(acquire(AsyncLease, "Store.lease", timeout, self, ttl, options))

    def renew_lease(
        self,
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[float]:
        """Renews a lease for a holder elsewhere, such as a client of this program. Returns its
        TTL. Fails with Code.LEASE_LOST if it has ended.
        """
        return submit("Store.renew_lease", timeout, self, lease)

    def revoke_lease(
        self,
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[int]:
        """Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may
        count it as valid until its next renewal. Fails with Code.LEASE_LOST if it has ended.
        """
        return submit("Store.revoke_lease", timeout, self, lease)

    def lease_info(
        self,
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.LeaseInfo | None]:
        """The status of a lease, read linearizably, unless it has ended."""
        return submit("Store.lease_info", timeout, self, lease)

    def leases(self, timeout: Duration | None = DEFAULT) -> Future[list[int]]:
        """The ids of all leases in ascending order, read linearizably."""
        return submit("Store.leases", timeout, self)

    def lock(
        self,
        name: Data,
        *,
        ttl: Duration | None = None,
        value: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Opening[AsyncLock]:
        """Waits until this call holds the lock `name`, also through elections and outages.
        Waiters acquire it in the order of their arrival. A lock is not reentrant.

        By default the call has no timeout. A call that fails or is cancelled leaves the queue.

        Use it with `await` or `async with`: it begins only then.

        Args:
            ttl: How long the lock outlives a holder that has crashed or is cut off. 10 seconds by
                default; at most `lock_ttl_ms_max`.
            value: What `holder` shows to others, such as the address of an elected leader.
        """
        options = {"ttl": ttl, "value": value}
        return Opening(acquire(AsyncLock, "Store.lock", timeout, self, name, options))

    async def try_lock(
        self,
        name: Data,
        *,
        ttl: Duration | None = None,
        value: Data | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> AsyncLock | None:
        """Acquires the lock `name`, unless it has another holder. Fails with Code.BUSY while no
        lock is granted after a restore or a recovery.

        Args:
            ttl: How long the lock outlives a holder that has crashed or is cut off. 10 seconds by
                default; at most `lock_ttl_ms_max`.
            value: What `holder` shows to others, such as the address of an elected leader.
        """
        options = {"ttl": ttl, "value": value}
        return await acquire(AsyncLock, "Store.try_lock", timeout, self, name, options)

    def holder(
        self,
        name: Data,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.Item | None]:
        """The key that holds the lock `name`, read linearizably, unless the lock is free. Its
        value is the holder's `value`, and its `create_revision` the token.
        """
        return submit("Store.holder", timeout, self, name)

    @property
    def group(self) -> Group:
        """The store's group: its members, status, snapshots and backups. Do not propose to it.
        Fails with Code.NOT_FOUND if another process runs the node.
        """
        return call("Store.group", self)

    def status(self, timeout: Duration | None = DEFAULT) -> Future[records.StoreStatus]:
        """The status of the store, as this member has applied it."""
        return submit("Store.status", timeout, self)

    def set_limits(
        self,
        *,
        quota_bytes: int | None = None,
        history_ms: int | timedelta | None = None,
        idempotency_window_ms: int | timedelta | None = None,
        idempotency_bytes_max: int | None = None,
        lock_ttl_ms_max: int | timedelta | None = None,
        operations_max: int | None = None,
        timeout: Duration | None = DEFAULT,
    ) -> Future[None]:
        """Changes the given limits on all members, atomically. Keys, leases and locks that
        exceed them stay.

        Args:
            quota_bytes: The most bytes that the keys, their history and the leases may take.
            history_ms: The age at which history is compacted. 0 means never by age.
            idempotency_window_ms: How long an idempotency key is kept.
            idempotency_bytes_max: The most memory that idempotency keys and their results may take.
            lock_ttl_ms_max: The longest TTL of a lock.
            operations_max: How many comparisons a transaction may have, and how many operations in
                each branch.
        """
        changes = {
            "quota_bytes": quota_bytes,
            "history_ms": history_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_bytes_max": idempotency_bytes_max,
            "lock_ttl_ms_max": lock_ttl_ms_max,
            "operations_max": operations_max,
        }
        return submit("Store.set_limits", timeout, self, changes)

    def ready(self, timeout: Duration | None = DEFAULT) -> Future[bool]:
        """Whether the store's node can serve, from whichever process runs it. Use it as the
        probe for traffic. `health` says why it is false.
        """
        return submit("Store.ready", timeout, self)

    def health(self, timeout: Duration | None = DEFAULT) -> Future[records.Health]:
        """The health of the store's node, from whichever process runs it."""
        return submit("Store.health", timeout, self)

    def metrics(self, timeout: Duration | None = DEFAULT) -> Future[str]:
        """The metrics of the store's node in the Prometheus text format, from whichever process
        runs it.
        """
        return submit("Store.metrics", timeout, self)


class Watch(idioms.WatchIdioms):
    """The changes of a range, in order, each exactly once.

    After a timeout, a cancellation or an error that is retriable, such as Code.NO_LEADER, the
    same watch continues without a gap. After any other error it ends. Code.COMPACTED means that
    it fell too far behind: read the range, and watch after the revision of that read.
    """

    @property
    def revision(self) -> int:
        """The revision through which all events have been returned. A watch after it, on any
        member, continues without a gap. It repeats the events of a revision that was returned in
        part.
        """
        return call("Watch.revision", self)

    def close(self) -> None:
        """Ends the iteration, also where it is waiting."""
        return call("Watch.close", self)


class AsyncWatch(idioms.AsyncWatchIdioms):
    """A `Watch` for `asyncio`.

    The changes of a range, in order, each exactly once.

    After a timeout, a cancellation or an error that is retriable, such as Code.NO_LEADER, the
    same watch continues without a gap. After any other error it ends. Code.COMPACTED means that
    it fell too far behind: read the range, and watch after the revision of that read.
    """

    @property
    def revision(self) -> int:
        """The revision through which all events have been returned. A watch after it, on any
        member, continues without a gap. It repeats the events of a revision that was returned in
        part.
        """
        return call("Watch.revision", self)

    def close(self) -> None:
        """Ends the iteration, also where it is waiting."""
        return call("Watch.close", self)


class Compare(Handle):
    """A condition on one key, for a transaction. The numbers of a key that does not exist are 0,
    and every comparison of its value is false.
    """

    @staticmethod
    def exists(key: Data) -> Compare:
        """Holds if the key exists."""
        return Compare(call("Compare.exists", key))

    @staticmethod
    def absent(key: Data) -> Compare:
        """Holds if the key does not exist."""
        return Compare(call("Compare.absent", key))

    @staticmethod
    def value(key: Data, relation: Literal["==", "!=", "<", ">"], value: Data) -> Compare:
        """Compares the key's value, as bytes."""
        return Compare(call("Compare.value", key, relation, value))

    @staticmethod
    def version(key: Data, relation: Literal["==", "!=", "<", ">"], version: int) -> Compare:
        """Compares how many times the key was put since it was created."""
        return Compare(call("Compare.version", key, relation, version))

    @staticmethod
    def create_revision(
        key: Data,
        relation: Literal["==", "!=", "<", ">"],
        revision: int,
    ) -> Compare:
        """Compares the revision that created the key."""
        return Compare(call("Compare.create_revision", key, relation, revision))

    @staticmethod
    def mod_revision(key: Data, relation: Literal["==", "!=", "<", ">"], revision: int) -> Compare:
        """Compares the revision that last modified the key."""
        return Compare(call("Compare.mod_revision", key, relation, revision))

    @staticmethod
    def lease(
        key: Data,
        relation: Literal["==", "!=", "<", ">"],
        lease: Lease | AsyncLease | Lock | AsyncLock | int,
    ) -> Compare:
        """Compares the id of the key's lease, which is 0 if it has none."""
        return Compare(call("Compare.lease", key, relation, lease))


class Operation(Handle):
    """One step of a transaction."""

    @staticmethod
    def get(
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        revision: int = 0,
        limit: int = 0,
        keys_only: bool = False,
        count: bool = False,
        local: bool = False,
        reverse: bool = False,
    ) -> Operation:
        """Reads a key or a range.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).

        Args:
            revision: Reads the keys as they were at this revision. 0 means the current one.
            limit: Returns at most this many items. 0 means no limit.
            keys_only: Omits the values.
            count: Also counts the keys beyond the limit, which takes time in proportion to their
                number.
            local: Reads what this member has applied, without asking the leader. The result may be
                stale, and after a restart older than an earlier one. Ignored within a transaction.
            reverse: Returns the items in descending order, so that a limit keeps the last keys of
                the range.
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        options = {
            "revision": revision,
            "limit": limit,
            "keys_only": keys_only,
            "count": count,
            "local": local,
            "reverse": reverse,
        }
        return Operation(call("Operation.get", range, options))

    @staticmethod
    def put(
        key: Data,
        value: Data,
        lease: Lease | AsyncLease | Lock | AsyncLock | int | None = None,
    ) -> Operation:
        """Creates or replaces a key. With `lease`, the key is deleted when that ends."""
        return Operation(call("Operation.put", key, value, lease))

    @staticmethod
    def put_with_ttl(key: Data, value: Data, ttl: Duration) -> Operation:
        """Creates or replaces a key that is deleted after `ttl`, unless it is put again."""
        return Operation(call("Operation.put_with_ttl", key, value, ttl))

    @staticmethod
    def delete(
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
    ) -> Operation:
        """Deletes a key or a range.

        The range is `key`, or `prefix`, or `start` (inclusive) with or without `end`
        (exclusive).
        """
        range = {"key": key, "prefix": prefix, "start": start, "end": end}
        return Operation(call("Operation.delete", range))

    @staticmethod
    def increment(key: Data, amount: int | None = None) -> Operation:
        """Adds `amount`, by default 1, to the integer in a key."""
        return Operation(call("Operation.increment", key, amount))


class Lease(idioms.LeaseIdioms):
    """A lease that this process holds. Keys that are put with it are deleted when it ends.

    It is held until it is revoked or lost, or the store closes, even if the program drops this
    object.
    """

    @property
    def id(self) -> int:
        """The lease's id, which is never reused."""
        return call("Lease.id", self)

    @property
    def ttl(self) -> float:
        """The TTL that was granted."""
        return call("Lease.ttl", self)

    @property
    def valid_for(self) -> float:
        """How much longer the lease is certain to exist, unless it is revoked, or the group is
        restored or recovered. Zero once it is lost, and from then on.
        """
        return call("Lease.valid_for", self)

    def renew(self, timeout: Duration | None = DEFAULT) -> None:
        """Renews the lease. Fails with Code.LEASE_LOST if it has ended, or the renewal came too
        late.
        """
        return block("Lease.renew", timeout, self)

    def revoke(self, timeout: Duration | None = DEFAULT) -> None:
        """Ends the lease, and deletes its keys. It counts as lost from the start of the call.
        The call waits no longer than the lease was still valid. If it fails, the lease expires.
        """
        return block("Lease.revoke", timeout, self)


class AsyncLease(idioms.AsyncLeaseIdioms):
    """A `Lease` for `asyncio`.

    A lease that this process holds. Keys that are put with it are deleted when it ends.

    It is held until it is revoked or lost, or the store closes, even if the program drops this
    object.
    """

    @property
    def id(self) -> int:
        """The lease's id, which is never reused."""
        return call("Lease.id", self)

    @property
    def ttl(self) -> float:
        """The TTL that was granted."""
        return call("Lease.ttl", self)

    @property
    def valid_for(self) -> float:
        """How much longer the lease is certain to exist, unless it is revoked, or the group is
        restored or recovered. Zero once it is lost, and from then on.
        """
        return call("Lease.valid_for", self)

    def renew(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Renews the lease. Fails with Code.LEASE_LOST if it has ended, or the renewal came too
        late.
        """
        return submit("Lease.renew", timeout, self)

    def revoke(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Ends the lease, and deletes its keys. It counts as lost from the start of the call.
        The call waits no longer than the lease was still valid. If it fails, the lease expires.
        """
        return submit("Lease.revoke", timeout, self)


class Lock(idioms.LockIdioms):
    """A lock that this process has acquired. The library renews it on its own thread, until it
    is unlocked or lost, or the store closes, even if the program drops this object.

    A holder can lose the lock at any time, for example while it is paused. So guard writes to
    the store with `guard`, and let any other resource refuse a `token` that is lower than one it
    has seen. Nothing else protects an outside resource.
    """

    @property
    def token(self) -> int:
        """The fencing token. Every later holder of this lock has a higher one."""
        return call("Lock.token", self)

    @property
    def key(self) -> bytes:
        """The holder's key in the store."""
        return call("Lock.key", self)

    @property
    def lease_id(self) -> int:
        """The lock's lease. Keys that are put with it are deleted when the lock is released or
        lost.
        """
        return call("Lock.lease_id", self)

    @property
    def guard(self) -> Compare:
        """A comparison that holds as long as the store counts this holder as the current one."""
        return Compare(call("Lock.guard", self))

    @property
    def valid_for(self) -> float:
        """How much longer no one else can acquire the lock, unless its lease is revoked or its
        key deleted. Zero once it is lost, and from then on.
        """
        return call("Lock.valid_for", self)

    def unlock(self, timeout: Duration | None = DEFAULT) -> bool:
        """Releases the lock; never that of a later holder. Returns whether it was still valid.
        The call waits no longer than that lasts. If it fails, the lock expires.
        """
        return block("Lock.unlock", timeout, self)


class AsyncLock(idioms.AsyncLockIdioms):
    """A `Lock` for `asyncio`.

    A lock that this process has acquired. The library renews it on its own thread, until it is
    unlocked or lost, or the store closes, even if the program drops this object.

    A holder can lose the lock at any time, for example while it is paused. So guard writes to
    the store with `guard`, and let any other resource refuse a `token` that is lower than one it
    has seen. Nothing else protects an outside resource.
    """

    @property
    def token(self) -> int:
        """The fencing token. Every later holder of this lock has a higher one."""
        return call("Lock.token", self)

    @property
    def key(self) -> bytes:
        """The holder's key in the store."""
        return call("Lock.key", self)

    @property
    def lease_id(self) -> int:
        """The lock's lease. Keys that are put with it are deleted when the lock is released or
        lost.
        """
        return call("Lock.lease_id", self)

    @property
    def guard(self) -> Compare:
        """A comparison that holds as long as the store counts this holder as the current one."""
        return Compare(call("Lock.guard", self))

    @property
    def valid_for(self) -> float:
        """How much longer no one else can acquire the lock, unless its lease is revoked or its
        key deleted. Zero once it is lost, and from then on.
        """
        return call("Lock.valid_for", self)

    def unlock(self, timeout: Duration | None = DEFAULT) -> Future[bool]:
        """Releases the lock; never that of a later holder. Returns whether it was still valid.
        The call waits no longer than that lasts. If it fails, the lock expires.
        """
        return submit("Lock.unlock", timeout, self)


class Catalog(Handle):
    """Experimental: this may change in any release. The catalog of a cluster, which creates,
    moves and deletes groups while the cluster runs. See `docs/guides/groups.md`.

    Any node can make any call, if a majority of the catalog's voters runs. A call fails if it
    makes no progress for `proposal_timeout_ms`; by default it has no other timeout. After an
    error with an unknown outcome, the decision may be recorded, and the nodes then carry it out.
    """

    @property
    def group(self) -> Group:
        """The catalog's own group. Change its members to add a node to the cluster, or to remove
        one that has no replicas.
        """
        return call("Catalog.group", self)

    def wait_ready(self, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Completes when the catalog has caught up on this node, and has started the node's
        groups. Fails with Code.OPEN_FAILED if the factory has. The default timeout is 30
        seconds.
        """
        return submit("Catalog.wait_ready", timeout, self)

    def create_group(
        self,
        group_id: int,
        members: Iterable[int] | None = None,
        *,
        data: Data | None = None,
        machine_version: int = 0,
        backup: str | None = None,
        voters: int = 3,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.CatalogGroup]:
        """Creates a group, which begins empty or from a backup. Completes when it has a leader,
        and runs on this node if that is a member. Members that are down start it when they
        return.

        Fails with Code.BACKUPS_EXIST if its id has backups but `backup` is not the newest; with
        the error of the catalog's `backup_to` if that, or the backup, cannot be read;
        Code.GROUP_EXISTS; Code.UNKNOWN_MEMBER for a node outside the catalog; Code.UNREACHABLE
        if no majority of the members runs; Code.NO_SPACE.

        Args:
            group_id: Its id, which no other group of the cluster has, in the catalog or outside.
            members: The nodes of its voters. Each is a member of the catalog, and a majority must
                run. Without any, the catalog chooses the nodes that run and have the fewest
                replicas.
            data: Application-defined bytes that every node can read, such as the kind of the group
                or its range of keys. At most 4 KiB. They never change.
            machine_version: The version of its state machine from the first entry on. It rises
                later, as that of any group: see `machine_version` in `GroupOptions`. By default 0.
            backup: The name of a backup in the catalog's `backup_to`, with whose state the group
                begins. It may be of another group id. The group has at least the backup's
                `machine_version`, and the backup's `data` if it is given none. Without a name, the
                group begins empty.
            voters: How many nodes the catalog chooses if `members` names none, at most 15. By
                default 3.
        """
        spec = {
            "group_id": group_id,
            "members": members,
            "data": data,
            "machine_version": machine_version,
            "backup": backup,
            "voters": voters,
        }
        return submit("Catalog.create_group", timeout, self, spec)

    def move_replica(
        self,
        group_id: int,
        from_node: int,
        to_node: int,
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.CatalogGroup]:
        """Moves a group's replica. Completes when the new member has the state and votes, and
        the old one is removed. To abandon a move that cannot complete, move the replica back.

        Fails with Code.GROUP_NOT_FOUND, Code.UNKNOWN_MEMBER or Code.MEMBERSHIP_INVALID;
        Code.OVERWRITTEN if another call has undone the move.
        """
        return submit("Catalog.move_replica", timeout, self, group_id, from_node, to_node)

    def set_members(
        self,
        group_id: int,
        members: Iterable[int],
        *,
        timeout: Duration | None = DEFAULT,
    ) -> Future[records.CatalogGroup]:
        """Like `move_replica`, for any new set of members, also a larger or a smaller one."""
        return submit("Catalog.set_members", timeout, self, group_id, members)

    def delete_group(self, group_id: int, *, timeout: Duration | None = DEFAULT) -> Future[None]:
        """Deletes a group and its data for good. Completes when every member that this node can
        reach has deleted its replica. Backups stay. Fails with Code.GROUP_NOT_FOUND.
        """
        return submit("Catalog.delete_group", timeout, self, group_id)

    def list_groups(self, timeout: Duration | None = DEFAULT) -> Future[list[records.CatalogGroup]]:
        """All groups of the catalog, sorted by id. The read is linearizable."""
        return submit("Catalog.list_groups", timeout, self)


def version() -> str:
    """The version of the library, such as `1.0.0`."""
    return call("version")


def generate_cluster_key() -> str:
    """Generates a secret for the option `cluster_key`. Give all nodes the same one."""
    return call("generate_cluster_key")


def generate_client_key(
    cluster_key: str,
    cluster: str,
    name: str,
    role: str,
    valid_for: Duration,
) -> str:
    """Derives the key of a client from the cluster key. The result is a secret, but gives only
    its role, only for a time, and can issue no other key.

    `role` is `read`, `write` or `admin`. `name` appears in the logs of the nodes: 1 to 64
    letters, digits and `-._~`.
    """
    return call("generate_client_key", cluster_key, cluster, name, role, valid_for)


def find_backup(
    archive: Storage | str | os.PathLike[str],
    group_id: int,
    *,
    before_seconds: int = 0,
    verify: bool = False,
    index: int = 0,
    backup_key: str | None = None,
    timeout: Duration | None = DEFAULT,
) -> records.Backup | None:
    """Finds the newest backup of a group, if there is one. Those of a group that a catalog has
    deleted do not count. Fails with Code.CORRUPTED, or as the archive does. By default the call
    has no timeout.

    Args:
        before_seconds: Considers only backups that were made no later than this, in seconds since
            the Unix epoch. 0 means no limit.
        verify: Also reads the whole backup, and verifies the hash of each block.
        index: Finds the state after this entry instead, in the newest formation, even of a deleted
            group. Fails with Code.NOT_FOUND if that lacks it. 0 means no such entry.
        backup_key: The group's option of this name.
    """
    options = {
        "before_seconds": before_seconds,
        "verify": verify,
        "index": index,
        "backup_key": backup_key,
    }
    return run("find_backup", timeout, archive, group_id, options)


def list_backups(
    archive: Storage | str | os.PathLike[str],
    *,
    timeout: Duration | None = DEFAULT,
) -> records.BackupList:
    """Lists all backups in an archive. By default the call has no timeout."""
    return run("list_backups", timeout, archive)


def remove_backups(
    archive: Storage | str | os.PathLike[str],
    folder: str,
    *,
    timeout: Duration | None = DEFAULT,
) -> None:
    """Removes all backups in a folder of an archive: the `chain` of a backup, or a group's id
    for all of its chains. Fails with Code.NOT_FOUND if there are none. By default the call has
    no timeout.
    """
    return run("remove_backups", timeout, archive, folder)


_CLASSES = {
    "Node": Node,
    "Group": Group,
    "Events": Events,
    "Change": Change,
    "Client": Client,
    "QueryWatch": QueryWatch,
    "Store": Store,
    "Watch": Watch,
    "Compare": Compare,
    "Operation": Operation,
    "Lease": Lease,
    "Lock": Lock,
    "Catalog": Catalog,
}
