package io.libraft;

/** The credentials with which a node authenticates to the other nodes of its cluster. */
public final class Credentials {
    private final String clusterKey;
    private final String certificate;
    private final String privateKey;
    private final String authorities;

    private Credentials(
            String clusterKey, String certificate, String privateKey, String authorities) {
        this.clusterKey = LibraftException.required(clusterKey, "clusterKey");
        this.certificate = LibraftException.required(certificate, "certificate");
        this.privateKey = LibraftException.required(privateKey, "privateKey");
        this.authorities = LibraftException.required(authorities, "authorities");
    }

    /**
     * One or more cluster keys. The node authenticates with the first, and accepts nodes that have
     * any of them.
     *
     * @param keys the keys, separated by spaces
     * @return the credentials
     */
    public static Credentials clusterKey(String keys) {
        return new Credentials(keys, "", "", "");
    }

    /**
     * A certificate issued by your own certificate authority. Each argument is the path of a PEM
     * file, or its content.
     *
     * @param certificate the node's certificate, followed by any intermediate certificates
     * @param privateKey the private key of the certificate
     * @param authorities the authorities whose certificates are accepted
     * @return the credentials
     */
    public static Credentials certificate(
            String certificate, String privateKey, String authorities) {
        return new Credentials("", certificate, privateKey, authorities);
    }

    byte[] parts() {
        return new FlatWriter(64)
                .writeText(clusterKey, "clusterKey")
                .writeText(certificate, "certificate")
                .writeText(privateKey, "privateKey")
                .writeText(authorities, "authorities")
                .finish();
    }
}
