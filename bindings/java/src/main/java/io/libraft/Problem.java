// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.Optional;

/**
 * Something that a node has observed, and that needs attention if it lasts.
 *
 * @param kind What was observed. Programs can match it.
 * @param severity Whether it keeps the node from being ready. It follows from the kind.
 * @param groupId The group that it concerns, unless it concerns the whole node.
 * @param nodeId The other node that it concerns, if there is one.
 * @param sinceSeconds When the node first observed it, in seconds since the Unix epoch. 0
 *     in the error of a call.
 * @param detail The particulars, which may be empty. They may change between versions: do
 *     not parse them.
 * @param link The section of the manual that explains the causes, and what to do.
 * @param message One line for people, with the group, the sentence of the kind, the detail
 *     and the link.
 */
public record Problem(
        ProblemKind kind,
        Severity severity,
        Optional<Long> groupId,
        Optional<Long> nodeId,
        long sinceSeconds,
        String detail,
        String link,
        String message) {
    static Problem read(ValueReader in) {
        in.readRecord();
        return new Problem(
                Variants.readProblemKind(in),
                Variants.readSeverity(in),
                in.readOptional(ValueReader::readLong),
                in.readOptional(ValueReader::readLong),
                in.readLong(),
                in.readString(),
                in.readString(),
                in.readString());
    }
}
