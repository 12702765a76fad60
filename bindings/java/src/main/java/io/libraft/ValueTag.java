package io.libraft;

/** The first byte of a value, as in {@code encoding.rs}. Lengths and counts have four bytes. */
final class ValueTag {
    static final byte NOTHING = 0;
    static final byte FLAG = 1; // one byte
    static final byte NUMBER = 2; // eight bytes; also milliseconds
    static final byte TEXT = 3; // a length, and UTF-8
    static final byte BYTES = 4; // a length, and the bytes
    static final byte LIST = 5; // a count, and the values
    static final byte OBJECT = 6; // a key of eight bytes
    static final byte ENCODED = 7; // like BYTES
    static final byte MAP = 8; // a count; for each a name without a tag, and a value
    static final byte FOREVER = 9;
    static final byte RECORD = 10; // the number of its variant, and the fields
    static final byte FAILURE = 11; // an error; from Java, only a code and a text without tags

    private ValueTag() {}
}
