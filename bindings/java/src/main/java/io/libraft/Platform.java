package io.libraft;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A platform that libraft has a native library for.
 *
 * @param target its name in Rust, which is the name of its folder in the jar
 * @param library the file name of the native half
 */
record Platform(String target, String library) {
    /** Null if libraft does not support the platform. The arguments are system properties. */
    static Platform of(String osName, String osArch, String javaHome) {
        String processor =
                switch (osArch) {
                    case "amd64", "x86_64" -> "x86_64";
                    case "aarch64", "arm64" -> "aarch64";
                    default -> null;
                };
        if (processor == null) {
            return null;
        }
        if (osName.equals("Linux")) {
            String libc = usesMusl(javaHome) ? "musl" : "gnu";
            return new Platform(processor + "-unknown-linux-" + libc, "liblibraft_java.so");
        }
        if (osName.startsWith("Mac") || osName.equals("Darwin")) {
            return new Platform(processor + "-apple-darwin", "liblibraft_java.dylib");
        }
        if (osName.startsWith("Windows") && processor.equals("x86_64")) {
            return new Platform("x86_64-pc-windows-gnu", "libraft_java.dll");
        }
        return null;
    }

    boolean isLinux() {
        return target.contains("-linux-");
    }

    boolean isWindows() {
        return target.contains("-windows-");
    }

    /** A host may have both C libraries, so this looks at which one the JVM itself depends on. */
    private static boolean usesMusl(String javaHome) {
        if (javaHome == null) {
            return false;
        }
        try {
            byte[] library = Files.readAllBytes(Path.of(javaHome, "lib", "libjava.so"));
            return !new String(library, StandardCharsets.ISO_8859_1).contains("libc.so.6");
        } catch (IOException e) {
            return false;
        }
    }
}
