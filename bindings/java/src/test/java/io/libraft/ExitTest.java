package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The program's own shutdown hooks. The exit matrix has the other ways to end. */
@Tag("slow")
class ExitTest {
    @Test
    void aHookCanUseAStoreThatWasOpenedBesideANode() throws Exception {
        assertHookWorks("store", "true");
    }

    @Test
    void aHookCanUseANodeIfThatOfTheLibraryIsTurnedOff() throws Exception {
        assertHookWorks("node", "false");
    }

    private static void assertHookWorks(String kind, String hasHook) throws Exception {
        String classes = Programs.binding() + ":" + Programs.ROOT + "/target/java/test-classes";
        String option = "-Dio.libraft.shutdownHook=" + hasHook;
        String program = Program.class.getName();
        Programs.Ended ended = Programs.run(OneNode.folder(), option, "-cp", classes, program, kind);
        assertEquals("2\n", ended.out(), ended.err());
        assertEquals(3, ended.code());
    }

    /** Exits in a continuation. */
    static final class Program {
        public static void main(String[] arguments) throws Exception {
            boolean isOwn = arguments[0].equals("store");
            GroupOptions group = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
            Node node = Node.open(new NodeOptions("exit", 1, Path.of("node")));
            Store ofNode = node.startStore(group);
            NodeOptions own = new NodeOptions("exit", 1, Path.of("store"));
            Store store = isOwn ? Store.open(own, group) : ofNode;
            Events untilClosed = ofNode.group().events();
            Runnable hook =
                    () -> {
                        if (isOwn) {
                            untilClosed.forEach(event -> {});
                        }
                        System.out.println(store.increment("k").join());
                        store.close();
                    };
            Runtime.getRuntime().addShutdownHook(new Thread(hook));
            store.increment("k").thenRun(() -> System.exit(3)).join();
        }
    }
}
