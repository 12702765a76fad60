package io.libraft;

/** An object whose calls the native half implements. */
abstract class NativeObject {
    final Handle handle;

    NativeObject(Handle handle) {
        this.handle = handle;
    }

    /** Called before a future passes this object to the program. */
    void keep() {}

    /** Called if that future was cancelled, so that the program cannot release the object. */
    void discard() {}
}
