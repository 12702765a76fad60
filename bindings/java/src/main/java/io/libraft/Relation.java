package io.libraft;

/** The operator of a {@link Compare}. The key's field is the left operand. */
public enum Relation {
    /** The field equals the operand. */
    EQUAL("=="),
    /** The field differs from the operand. */
    NOT_EQUAL("!="),
    /** The field is less than the operand. Values are compared as unsigned bytes. */
    LESS("<"),
    /** The field is greater than the operand. */
    GREATER(">");

    final String symbol;

    Relation(String symbol) {
        this.symbol = symbol;
    }
}
