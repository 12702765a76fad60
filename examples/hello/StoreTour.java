import io.libraft.*;
import java.nio.file.Path;
import java.time.Duration;

public class StoreTour {
    public static void main(String[] arguments) throws InterruptedException {
        NodeOptions node = new NodeOptions("hello", 1, Path.of("hello-store"));
        GroupOptions group = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
        try (Store store = Store.open(node, group)) {
            store.put("flags/dark-mode", "on").await();
            String mode = store.get("flags/dark-mode").await().map(Item::valueText).orElse("off");

            // One holder in the whole cluster. The guard refuses the write if the lock was lost.
            try (Lock lock = store.withTimeout(Duration.ofMinutes(1)).lock("cron").await()) {
                Operation report = Operation.increment("reports");
                store.txn(new Txn().compares(lock.guard()).then(report)).await();
            }
            System.out.println(mode + " " + store.get("reports").await().get().valueText());
        }
    }
}
