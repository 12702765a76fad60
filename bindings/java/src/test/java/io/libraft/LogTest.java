package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

class LogTest {
    /** Two applications are members of one group, and one logger has handlers for both. */
    @Test
    void eachApplicationOfAContainerHearsItsOwnNodes() throws Exception {
        Logger logger = Logger.getLogger("io.libraft");
        Level before = logger.getLevel();
        BlockingQueue<Logged> records = new LinkedBlockingQueue<>();
        List<Logged> all = new ArrayList<>();
        Handler handler =
                handler(
                        record -> {
                            ClassLoader by = Thread.currentThread().getContextClassLoader();
                            records.add(new Logged(by, record.getMessage()));
                        });
        logger.addHandler(handler);
        logger.setLevel(Level.INFO);
        Path[] classes = {
            Programs.binding(), Programs.ROOT.resolve("target/java/test-classes"),
        };
        ClassLoader platform = ClassLoader.getPlatformClassLoader();
        Container one = new Container(platform, classes);
        Container two = new Container(platform, classes);
        try (one;
                two) {
            String first = one.open(OneNode.folder(), 1);
            String second = two.open(OneNode.folder(), 2);
            one.start(first, second);
            two.start(first, second);
            assertEquals("an entry", two.propose("an entry"));
            while (all.stream().map(Logged::node).distinct().count() < 2) {
                Logged next = records.poll(OneNode.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
                assertNotNull(next, () -> "one of them is silent: " + all);
                if (next.node() != 0) {
                    all.add(next);
                }
            }
        } finally {
            logger.removeHandler(handler);
            logger.setLevel(before);
        }
        records.drainTo(all);
        for (Logged each : all) {
            if (each.node() != 0) {
                assertSame(each.node() == 1 ? one : two, each.by, each.message);
            }
        }
    }

    private record Logged(ClassLoader by, String message) {
        /** The node that has logged its connection, or 0 if the record is about something else. */
        int node() {
            if (message.contains("node=1 peer=2")) {
                return 1;
            }
            return message.contains("node=2 peer=1") ? 2 : 0;
        }
    }

    private static Handler handler(Consumer<LogRecord> publish) {
        Handler handler =
                new Handler() {
                    @Override
                    public void publish(LogRecord record) {
                        publish.accept(record);
                    }

                    @Override
                    public void flush() {}

                    @Override
                    public void close() {}
                };
        handler.setLevel(Level.ALL);
        return handler;
    }

    @Test
    void theLogIsHeardAtTheLevelThatIsWanted() throws Exception {
        Logger logger = Logger.getLogger("io.libraft");
        BlockingQueue<LogRecord> records = new LinkedBlockingQueue<>();
        Handler handler = handler(records::add);
        Level before = logger.getLevel();
        logger.addHandler(handler);
        try {
            logger.setLevel(Level.INFO);
            Node one = Node.open(OneNode.options(OneNode.folder()));
            Node two = Node.open(new NodeOptions("test", 2, OneNode.folder()));
            try (one;
                    two) {
                GroupOptions options =
                        new GroupOptions(1)
                                .initialMember(1, one.status().address())
                                .initialMember(2, two.status().address());
                one.startGroup(options, new Ledger());
                two.startGroup(options, new Ledger()).withTimeout(OneNode.TIMEOUT).waitReady().join();
                LogRecord record = next(records, Level.INFO);
                assertTrue(record.getMessage().startsWith("libraft::"), record.getMessage());
                logger.setLevel(Level.FINER);
                Libraft.updateLogLevel();
                two.close();
                next(records, Level.FINE);
            }
        } finally {
            logger.removeHandler(handler);
            logger.setLevel(before);
            Libraft.updateLogLevel();
        }
    }

    private static LogRecord next(BlockingQueue<LogRecord> records, Level level)
            throws InterruptedException {
        LogRecord record;
        do {
            record = records.poll(OneNode.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            assertNotNull(record, "the library says nothing at level " + level);
        } while (!record.getLevel().equals(level));
        return record;
    }
}
