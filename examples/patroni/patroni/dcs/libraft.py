"""Keeps Patroni's state in a libraft store, in place of etcd, Consul or ZooKeeper.

A Patroni that has a `directory` is a member of the store, and every other process is a client.
The keys `leader` and `members/NAME` have their Patroni's lease. Only Patroni's own loop renews it,
so one that hangs loses them.
"""

import contextlib
import json
import logging
import threading
import time
import uuid
from pathlib import Path

import libraft
from libraft.store import Compare, Operation
from patroni import dcs
from patroni.exceptions import DCSError, PatroniFatalException

logger = logging.getLogger(__name__)


class LibraftError(DCSError):
    """The store did not answer. A primary that gets this demotes itself."""


def open_store(config, is_patronictl):
    """Opens the store that the section `libraft` of Patroni's configuration describes."""
    if "directory" in config and not is_patronictl:
        options = dict(config.get("options", {}))
        if "cluster_key_file" in config:
            options["cluster_keys"] = Path(config["cluster_key_file"]).read_text().split()
        if "members" in config:
            options["members"] = {int(node): at for node, at in config["members"].items()}
        identity = {name: config[name] for name in ("cluster", "node_id", "directory")}
        return libraft.Store.open(**identity, **options)
    if "directory" in config and "endpoints" not in config:
        return libraft.Store.attach(config["directory"])
    while True:
        try:
            return libraft.Store.connect(config["endpoints"], config.get("client_key"))
        except libraft.UnavailableError as error:
            if is_patronictl:
                raise
            logger.warning("waiting for the store: %s", error)
            time.sleep(1)


class Libraft(dcs.AbstractDCS):
    """Patroni finds this class by the name of the file. `AbstractDCS` documents the methods."""

    def __init__(self, config, mpp):
        super().__init__(config, mpp)
        self._ttl = config.get("ttl", 30)
        self._retry_timeout = config.get("retry_timeout", 10)
        self._lease = None
        self._is_failing = False
        try:
            self._store = open_store(config, self._ctl)
        except KeyError as error:
            raise PatroniFatalException(f"the section `libraft` needs {error}") from None
        except (libraft.Error, OSError) as error:
            raise PatroniFatalException(f"cannot use the store: {error}") from None
        if not self._ctl:
            threading.Thread(target=self._wake_on_changes, daemon=True).start()

    @property
    def ttl(self):
        return self._ttl

    def set_ttl(self, ttl):
        if ttl != self._ttl:
            self._ttl = ttl
            self.wakeup()  # the old lease may be too short for a new `loop_wait`

    def set_retry_timeout(self, retry_timeout):
        self._retry_timeout = retry_timeout

    def _load_cluster(self, path, loader):
        with self._raising_dcs_error():
            page = self._store.range(prefix=path, timeout=self._retry_timeout)
        return loader({item.key_text.removeprefix(path): item for item in page})

    def _mpp_cluster_loader(self, items):
        groups = {}
        for key, item in items.items():
            group, _, name = key.partition("/")
            if self._mpp.group_re.match(group):
                groups.setdefault(int(group), {})[name] = item
        return {group: self._postgresql_cluster_loader(its) for group, its in groups.items()}

    def _postgresql_cluster_loader(self, items):
        def parsed(name, kind):
            item = items.get(name)
            return item and kind.from_node(item.mod_revision, item.text)

        texts = {name: item.text for name, item in items.items()}
        members = {}
        for key, item in items.items():
            if (name := key.removeprefix(self._MEMBERS)) != key:
                members[name] = dcs.Member.from_node(item.mod_revision, name, item.lease, item.text)
        if leader := items.get(self._LEADER):
            member = members.get(leader.text) or dcs.Member(-1, leader.text, None, {})
            leader = dcs.Leader(leader.mod_revision, leader.lease, member)
        try:
            failsafe = json.loads(texts[self._FAILSAFE])
        except KeyError, ValueError:
            failsafe = None
        return dcs.Cluster(
            initialize=texts.get(self._INITIALIZE),
            config=parsed(self._CONFIG, dcs.ClusterConfig),
            leader=leader,
            status=dcs.Status.from_node(texts.get(self._STATUS) or texts.get(self._LEADER_OPTIME)),
            members=list(members.values()),
            failover=parsed(self._FAILOVER, dcs.Failover),
            sync=parsed(self._SYNC, dcs.SyncState) or dcs.SyncState.empty(),
            history=parsed(self._HISTORY, dcs.TimelineHistory),
            failsafe=failsafe,
        )

    def watch(self, leader_version, timeout):
        is_woken = super().watch(leader_version, timeout)
        self.event.clear()
        return is_woken

    def _wake_on_changes(self):
        """Starts Patroni's next cycle at once when the leader or the configuration changes."""
        while True:
            try:
                with self._store.watch(prefix=self.client_path("")) as events:
                    self.wakeup()  # for what has changed while nothing was watching
                    for event in events:
                        is_new = not event.previous or event.previous.value != event.value
                        if is_new and event.key_text in (self.leader_path, self.config_path):
                            self.wakeup()
            except libraft.ClosedError:
                return
            except libraft.Error as error:
                logger.debug("the watch has failed: %s", error)
                time.sleep(1)

    def attempt_to_acquire_leader(self):
        return self._put_leased(self.leader_path, self._name, [Compare.absent(self.leader_path)])

    def _update_leader(self, leader):
        # The key may have the lease of an earlier run, or have expired since Patroni read it.
        key, name = self.leader_path, self._name
        return self._put_leased(key, name, [Compare.value(key, "==", name)], [Compare.absent(key)])

    def take_leader(self):
        return self._try(self._put_leased, self.leader_path, self._name, [])

    def touch_member(self, data):
        return self._try(self._put_leased, self.member_path, json.dumps(data), [])

    def initialize(self, create_new=True, sysid=""):
        # A key that does not exist has the revision 0.
        return bool(self._write(self.initialize_path, sysid, 0 if create_new else None))

    def set_config_value(self, value, version=None):
        return bool(self._write(self.config_path, value, version))

    def set_failover_value(self, value, version=None):
        return bool(self._write(self.failover_path, value, version))

    def set_sync_state_value(self, value, version=None):
        return self._write(self.sync_path, value, version)

    def set_history_value(self, value):
        return bool(self._write(self.history_path, value))

    def _write_status(self, value):
        return bool(self._write(self.status_path, value))

    def _write_leader_optime(self, last_lsn):
        return bool(self._write(self.leader_optime_path, last_lsn))

    def _write_failsafe(self, value):
        return bool(self._write(self.failsafe_path, value))

    def delete_sync_state(self, version=None):
        return bool(self._write(self.sync_path, None, version))

    def cancel_initialization(self):
        return bool(self._write(self.initialize_path, None))

    def _delete_leader(self, leader):
        is_ours = Compare.value(self.leader_path, "==", self._name)
        return bool(self._try(self._txn, [is_ours], Operation.delete(self.leader_path)))

    def delete_cluster(self):
        return bool(self._try(self._txn, [], Operation.delete(prefix=self.client_path(""))))

    def _put_leased(self, key, value, *alternatives):
        """Renews the lease, and puts a key with it if one of the lists of conditions holds. All of
        that takes at most `retry_timeout`, on which Patroni relies to demote in time."""
        deadline = time.monotonic() + self._retry_timeout
        with self._raising_dcs_error():
            # If two threads each take a lease, the next cycle moves the keys to the one kept.
            if (lease := self._lease) and lease.valid_for and lease.ttl == self._ttl:
                lease.renew(self._retry_timeout)
            else:
                lease = self._store.lease(self._ttl, auto_renew=False, timeout=self._retry_timeout)
                self._lease = lease
        put = Operation.put(key, value, lease)
        return any(self._txn(conditions, put, deadline) for conditions in alternatives)

    def _write(self, key, value, version=None):
        """Puts a key, or with None deletes it. With a `version`, only if it still has that one."""
        conditions = [] if version is None else [Compare.mod_revision(key, "==", version)]
        operation = Operation.delete(key) if value is None else Operation.put(key, value)
        return self._try(self._txn, conditions, operation)

    def _txn(self, conditions, operation, deadline=None):
        """Returns the new revision, or False if a condition does not hold."""
        timeout = max(deadline - time.monotonic(), 0.001) if deadline else self._retry_timeout
        key = uuid.uuid4().bytes  # lets the store repeat the write if a member dies meanwhile
        with self._raising_dcs_error():
            result = self._store.txn(conditions, [operation], idempotency_key=key, timeout=timeout)
        return result.succeeded and result.revision

    def _try(self, write, *arguments):
        """Returns False in place of an error, and from then on until the store answers again.
        Otherwise the timeouts would add up, and a primary that is cut off would demote too late."""
        with contextlib.suppress(LibraftError):
            return not self._is_failing and write(*arguments)
        return False

    @contextlib.contextmanager
    def _raising_dcs_error(self):
        try:
            yield
        except libraft.Error as error:
            logger.error("a call of the store has failed: %s", error)
            self._is_failing = True
            raise LibraftError(str(error)) from error
        self._is_failing = False
