package io.libraft;

import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;

/** The groups of a node, whether the program or the catalog has started them. */
final class RunningGroups {
    private final Map<Long, Group> groups = new ConcurrentHashMap<>();

    /**
     * The last start of each group of the catalog, until the group is deleted. The native half
     * starts it after the factory has answered, so its {@link Group} is made at the first lookup.
     */
    private final Map<Long, CallLimit> announced = new ConcurrentHashMap<>();

    /** Makes the object for a group of the catalog, or returns null if it does not run. */
    private final BiFunction<Long, CallLimit, Group> adopt;

    RunningGroups(BiFunction<Long, CallLimit, Group> adopt) {
        this.adopt = adopt;
    }

    void add(Group group) {
        groups.put(group.groupId(), group);
    }

    void remove(Group group) {
        groups.remove(group.groupId(), group);
    }

    /** Synchronized, so that no lookup pairs an earlier state machine with the new group. */
    synchronized void announce(long groupId, CallLimit limit) {
        announced.put(groupId, limit);
    }

    /** Null unless the group runs. */
    Group find(long groupId) {
        Group group = running(groupId);
        return group != null || !announced.containsKey(groupId) ? group : adopt(groupId);
    }

    private Group running(long groupId) {
        Group group = groups.get(groupId);
        return group == null || group.machine() != null && group.machine().isDestroyed()
                ? null
                : group;
    }

    private synchronized Group adopt(long groupId) {
        Group group = running(groupId);
        CallLimit limit = announced.get(groupId);
        if (group != null || limit == null || limit.machine().isDestroyed()) {
            return group;
        }
        group = adopt.apply(groupId, limit);
        if (group != null) {
            add(group);
        }
        return group;
    }

    /** Forgets a group that the catalog deletes. Its state machine has ended. */
    synchronized void release(long groupId) {
        CallLimit limit = announced.remove(groupId);
        Group group = groups.get(groupId);
        if (limit != null && group != null && group.machine() == limit.machine()) {
            group.forget();
        }
    }

    /** Forgets all groups, and throws the failures of callbacks that no call has reported. */
    void end() {
        Set<MachineBridge> machines = new LinkedHashSet<>();
        for (Group group : groups.values()) {
            remove(group);
            group.closeStore();
            machines.add(group.machine());
        }
        announced.values().forEach(limit -> machines.add(limit.machine()));
        announced.clear();
        machines.remove(null);
        LibraftException failure = null;
        for (MachineBridge machine : machines) {
            LibraftException next = machine.unreportedFailure();
            if (failure == null) {
                failure = next;
            } else if (next != null) {
                failure.addSuppressed(next);
            }
        }
        if (failure != null) {
            throw failure;
        }
    }
}
