// Generated from Rust by `make generate`. Do not edit: see docs/interface.md.

package io.libraft;

import java.util.List;

/**
 * Whether a node is healthy, and if not, why. {@code raftctl health} reports the same.
 *
 * @param healthy Whether the node and all of its groups are in service. If so, a rolling
 *     restart can proceed to the next node.
 * @param canStop Whether every group of the node remains available if the node stops now.
 * @param problems Why the node is not healthy: one human-readable sentence for each cause.
 */
public record Health(boolean healthy, boolean canStop, List<String> problems) {
    static Health read(ValueReader in) {
        in.readRecord();
        return new Health(
                in.readBoolean(), in.readBoolean(), in.readList(ValueReader::readString));
    }
}
