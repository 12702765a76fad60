// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/**
 * Whether a node can serve, and whether it needs attention. {@code raftctl health} reports
 * the same.
 *
 * @param ready Whether the node can serve in all of its groups: its problems are at most
 *     warnings. If so, it can take traffic, and a rolling restart can proceed to the next
 *     node.
 * @param healthy Whether the node has no problem at all.
 * @param canStop Whether every group of the node remains available if the node stops now.
 * @param problems What the node has observed, beginning with the problems that keep it from
 *     being ready.
 */
public record Health(
        boolean ready, boolean healthy, boolean canStop, List<Problem> problems) {
    static Health read(ValueReader in) {
        in.readRecord();
        return new Health(
                in.readBoolean(), in.readBoolean(), in.readBoolean(), in.readList(Problem::read));
    }
}
