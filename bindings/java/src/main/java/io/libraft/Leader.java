// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The leader of a group, as far as this node knows.
 *
 * @param nodeId The leader's node id.
 * @param address The address that the leader advertises to its peers.
 */
public record Leader(long nodeId, String address) {
    static Leader read(ValueReader in) {
        in.readRecord();
        return new Leader(in.readLong(), in.readString());
    }
}
