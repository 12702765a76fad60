package io.libraft;

/** An immutable value that the native half has made, and that the program only passes back. */
abstract class Encoded {
    final byte[] bytes;

    Encoded(byte[] bytes) {
        this.bytes = bytes;
    }
}
