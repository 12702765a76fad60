// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The leader of a group, as far as this node knows.
 *
 * @param nodeId The leader's node id.
 * @param address The address that the leader advertises to its peers.
 */
public record Leader(long nodeId, String address) {

    static Leader read(FlatReader reader) {
        return new Leader(reader.readLong(), reader.readText());
    }
}
