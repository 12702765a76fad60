// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/** How a node authenticates itself: with cluster keys, or with a certificate. */
public final class Credentials extends Options {
    /** Begins with the defaults. */
    public Credentials() {}

    /**
     * The secret that all nodes of the cluster share.
     *
     * @param clusterKey the value
     * @return this
     */
    public Credentials clusterKey(String clusterKey) {
        set("clusterKey", clusterKey);
        return this;
    }

    /**
     * Replaces {@code clusterKey} during key rotation. The node authenticates with the first,
     * and accepts nodes that have any of them.
     *
     * @param clusterKeys the value
     * @return this
     */
    public Credentials clusterKeys(List<String> clusterKeys) {
        set("clusterKeys", clusterKeys);
        return this;
    }

    /**
     * This node's certificate: the path of a PEM file, or its content.
     *
     * @param certificate the value
     * @return this
     */
    public Credentials certificate(String certificate) {
        set("certificate", certificate);
        return this;
    }

    /**
     * The private key of {@code certificate}: the path of a PEM file, or its content.
     *
     * @param privateKey the value
     * @return this
     */
    public Credentials privateKey(String privateKey) {
        set("privateKey", privateKey);
        return this;
    }

    /**
     * The authorities whose certificates are accepted: the path of a PEM file, or its content.
     *
     * @param authorities the value
     * @return this
     */
    public Credentials authorities(String authorities) {
        set("authorities", authorities);
        return this;
    }
}
