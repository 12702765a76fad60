/**
 * Makes a Java program a member of a Raft cluster. Begin with {@link io.libraft.Node} or {@link
 * io.libraft.Store}.
 *
 * <p>The module loads a native library. Pass {@code
 * --enable-native-access=io.libraft}.
 */
module io.libraft {
    exports io.libraft;
    exports io.libraft.testing;
}
