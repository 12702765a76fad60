import io.libraft.*;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** One of three nodes, of which one counts: java Job NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3] */
public class Job {
    public static void main(String[] arguments) throws InterruptedException {
        int me = Integer.parseInt(arguments[0]);
        List<String> addresses = List.of(arguments).subList(1, arguments.length);
        if (addresses.isEmpty()) {
            addresses = List.of("127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003");
        }
        GroupOptions members = new GroupOptions(1);
        for (int id = 1; id <= addresses.size(); id++) {
            members.initialMember(id, addresses.get(id - 1));
        }

        NodeOptions node = new NodeOptions("job", me, Path.of("store-" + me));
        try (Store store = Store.open(node, members)) {
            while (true) {
                System.out.println("waiting for the lock");
                LockOptions options = new LockOptions().ttl(Duration.ofSeconds(5));
                try (Lock lock = store.lock("job", options).await()) {
                    while (!lock.validFor().isZero()) count(store);
                }
            }
        } catch (ClosedException closed) {
            // After Ctrl-C, a shutdown hook of libraft has closed the store.
        }
    }

    static void count(Store store) throws InterruptedException {
        try {
            System.out.println("the counter is " + store.increment("counter").await());
        } catch (LibraftException error) { // for example, two nodes are down
            System.err.println(error.getMessage());
        }
        Thread.sleep(1000);
    }
}
