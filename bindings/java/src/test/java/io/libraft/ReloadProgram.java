package io.libraft;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/**
 * Reloads an application again and again, as web containers do. Prints what is left in memory after
 * the first few times, and after the last.
 */
final class ReloadProgram {
    private static final int FIRST = 5;
    private static final int TIMES = 20;

    /** The pool of the log's store grows and shrinks by some threads. */
    static final int MORE_THREADS = 8;

    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(20);

    private final List<WeakReference<ClassLoader>> loaders = new ArrayList<>();
    private final ClassLoader parent;
    private final Path[] classes;

    private ReloadProgram(ClassLoader parent, Path... classes) {
        this.parent = parent;
        this.classes = classes;
    }

    /**
     * Runs the program.
     *
     * @param arguments the folder of the application, and that of libraft if each application loads
     *     its own
     */
    public static void main(String[] arguments) throws Exception {
        Path application = Path.of(arguments[0]);
        if (arguments.length == 1) {
            ClassLoader shared = ReloadProgram.class.getClassLoader();
            new ReloadProgram(shared, application).runBesideAnother();
        } else {
            ClassLoader parent = ClassLoader.getPlatformClassLoader();
            new ReloadProgram(parent, application, Path.of(arguments[1])).run();
        }
    }

    private void run() throws Exception {
        for (int i = 0; i < FIRST; i++) {
            start().close();
        }
        collect();
        int threads = threads().size();
        long libraries = libraries();
        print();
        for (int i = FIRST; i < TIMES; i++) {
            start().close();
        }
        collect();
        // The JVM unloads libraries a little later than their class loaders.
        await(() -> threads().size() <= threads + MORE_THREADS && libraries() <= libraries);
        print();
    }

    /** The first application opens the first node, and is gone before the last is closed. */
    private void runBesideAnother() throws Exception {
        Container first = start();
        Path folder = Files.createTempDirectory(Path.of(""), "data-");
        try (Node node = Node.open(new NodeOptions("another", 1, folder))) {
            first.close();
            first = null;
            run();
            node.status();
        }
    }

    private Container start() throws Exception {
        Container container = new Container(parent, classes);
        loaders.add(new WeakReference<>(container));
        Path folder = Files.createTempDirectory(Path.of(""), "data-");
        container.start(container.open(folder, 1));
        String answer = container.propose("an entry");
        if (!answer.equals("an entry")) {
            throw new AssertionError("the application answered " + answer);
        }
        return container;
    }

    /** Collects garbage until no class loader is left, or until the time is up. */
    private void collect() throws InterruptedException {
        await(
                () -> {
                    System.gc();
                    return left() == 0;
                });
    }

    private static void await(BooleanSupplier condition) throws InterruptedException {
        long deadline = System.nanoTime() + TIMEOUT_NANOS;
        while (!condition.getAsBoolean() && System.nanoTime() < deadline) {
            Thread.sleep(10);
        }
    }

    private long left() {
        return loaders.stream().filter(loader -> loader.get() != null).count();
    }

    /**
     * Prints how many class loaders, threads and libraries there are, and the threads to stderr.
     */
    private void print() {
        System.out.println(left() + " " + threads().size() + " " + libraries());
        TreeMap<String, Integer> names = new TreeMap<>();
        threads().forEach(name -> names.merge(name.replaceAll("[0-9]+", "N"), 1, Integer::sum));
        System.err.println(names);
    }

    /** The names of all threads of the process, Java's and others. */
    private static List<String> threads() {
        List<String> names = new ArrayList<>();
        try (Stream<Path> tasks = Files.list(Path.of("/proc/self/task"))) {
            for (Path task : tasks.toList()) {
                try {
                    names.add(Files.readString(task.resolve("comm")).strip());
                } catch (IOException e) {
                    // It has ended.
                }
            }
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
        return names;
    }

    /** How many libraries of libraft are mapped. */
    private static long libraries() {
        try (Stream<String> mappings = Files.lines(Path.of("/proc/self/maps"))) {
            return mappings.filter(mapping -> mapping.contains("liblibraft"))
                    .map(mapping -> mapping.substring(mapping.indexOf('/')))
                    .distinct()
                    .count();
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
    }
}
