// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.Optional;
import java.util.UUID;

/**
 * The status of a node.
 *
 * @param cluster The cluster's name.
 * @param nodeId This node's id.
 * @param incarnation Identifies this data directory. If the directory is emptied, the node
 *     gets a new incarnation.
 * @param bootCounter How many times the data directory has been opened.
 * @param address The address that other nodes connect to, with the actual port.
 * @param groups How many groups run on this node.
 * @param connectedPeers How many other nodes are connected now.
 * @param connectedClients How many connections count towards {@code clientsMax} now.
 * @param refusedFrames How many frames (messages between nodes) were refused since the node
 *     was opened.
 * @param refusedConnections How many connections were refused since the node was opened.
 * @param journalBytes The size of the journal's files in bytes.
 * @param checkpointBytes The size of the checkpoint store in bytes. It holds the entries
 *     that were moved out of the journal. 0 if the program has supplied a store of its own.
 * @param segments How many journal segments are in use.
 * @param full Whether new entries are refused because the disk is full.
 * @param failure The error that put the whole node out of service, if there is one.
 * @param freeBytes Free space on the disk of the log in bytes, as last measured.
 * @param freeBytesMin The free space that the log leaves on its disk, in bytes. New entries
 *     are refused if they would use it.
 * @param snapshotBytes The size of the snapshots in bytes.
 * @param diskWait How long the current write to the disk has taken so far, in milliseconds.
 *     0 if there is none.
 * @param certificateExpiresSeconds When the certificate of this node expires, in seconds
 *     since the Unix epoch. 0 if it never does, as with {@code clusterKey}.
 * @param sendingSnapshots How many snapshots this node is sending.
 * @param waitingSnapshots How many more wait for their turn: see {@code
 *     snapshotTransfersMax}.
 * @param sleepingGroups How many of its groups sleep, because they are idle.
 * @param ledGroups How many of its groups this node leads.
 * @param drained Whether the node keeps leadership away from itself: see {@code drain}.
 */
public record NodeStatus(
        String cluster,
        long nodeId,
        UUID incarnation,
        long bootCounter,
        String address,
        long groups,
        long connectedPeers,
        long connectedClients,
        long refusedFrames,
        long refusedConnections,
        long journalBytes,
        long checkpointBytes,
        long segments,
        boolean full,
        Optional<LibraftException> failure,
        long freeBytes,
        long freeBytesMin,
        long snapshotBytes,
        Duration diskWait,
        long certificateExpiresSeconds,
        long sendingSnapshots,
        long waitingSnapshots,
        long sleepingGroups,
        long ledGroups,
        boolean drained) {
    static NodeStatus read(ValueReader in) {
        in.readRecord();
        return new NodeStatus(
                in.readString(),
                in.readLong(),
                in.readUUID(),
                in.readLong(),
                in.readString(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readBoolean(),
                in.readOptional(LibraftException::read),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readDuration(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readBoolean());
    }
}
