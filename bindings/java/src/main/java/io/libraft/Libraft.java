package io.libraft;

/** The library itself. Begin with {@link Node#open}. */
public final class Libraft {
    private static final String VERSION = FlatReader.answer(NativeNode.version()).readText();

    private Libraft() {}

    /**
     * The version of the native library.
     *
     * @return such as "0.1.0"
     */
    public static String version() {
        return VERSION;
    }

    /**
     * Generates a new cluster key. Give the same key to all nodes of a cluster, with
     * {@link NodeOptions#clusterKey}, and keep it secret.
     *
     * @return the key
     */
    public static String generateClusterKey() {
        return FlatReader.answer(NativeNode.generateClusterKey()).readText();
    }

    /**
     * Reads the level of the {@link System.Logger} named {@code io.libraft} again. Opening a node
     * does this, too. Call this method after you have changed the logger's level while nodes are
     * open.
     */
    public static void updateLogLevel() {
        OpenNodes.updateLogLevel();
    }
}
