package io.libraft.testing;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Releases the resources of a cluster, without losing an exception. */
final class Cleanup {
    private Cleanup() {}

    /** Closes all resources in order, and throws the first exception. It suppresses the others. */
    static void closeAll(List<AutoCloseable> resources) {
        for (int i = 0; i < resources.size(); i++) {
            try {
                resources.get(i).close();
            } catch (Throwable error) {
                List<AutoCloseable> rest = resources.subList(i + 1, resources.size());
                throw closeAfter(error, () -> closeAll(rest));
            }
        }
    }

    /** Closes a resource after an error, and returns the error in a form that needs no `throws`. */
    static RuntimeException closeAfter(Throwable error, AutoCloseable resource) {
        try {
            resource.close();
        } catch (Throwable later) {
            if (later != error) {
                error.addSuppressed(later);
            }
        }
        if (error instanceof Error fatal) {
            throw fatal;
        }
        return error instanceof RuntimeException e ? e : new IllegalStateException(error);
    }

    /** Deletes a folder with its contents, if it exists. */
    static void delete(Path folder) {
        if (!Files.exists(folder)) {
            return;
        }
        try (Stream<Path> all = Files.walk(folder)) {
            for (Path path : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(path);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
