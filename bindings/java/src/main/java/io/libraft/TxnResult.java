// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/**
 * The result of a transaction.
 *
 * @param succeeded Whether all comparisons held.
 * @param results One for each operation of the branch that was executed.
 * @param revision The revision of the store after the transaction.
 */
public record TxnResult(boolean succeeded, List<OperationResult> results, long revision) {
    static TxnResult read(ValueReader in) {
        in.readRecord();
        return new TxnResult(
                in.readBoolean(), in.readList(Variants::readOperationResult), in.readLong());
    }
}
