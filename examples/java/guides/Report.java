import io.libraft.*;
import java.nio.file.Path;

/** Reads a range, changes it under a lock, and sees that change. Each run adds a report. */
public class Report {
    public static void main(String[] arguments) throws InterruptedException {
        NodeOptions node = new NodeOptions("reports", 1, Path.of("reports"));
        GroupOptions group = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
        try (Store store = Store.open(node, group)) {
            KeyRange reports = KeyRange.prefix("reports/");
            Page page = store.range(reports).await();
            Watch changes = store.watch(reports, new WatchOptions().after(page.revision())).await();

            Operation write = Operation.put("reports/" + (page.items().size() + 1), "done");
            boolean written;
            try (Lock lock = store.lock("reporter").await()) {
                Txn guarded = new Txn().compares(lock.guard()).then(write);
                written = store.txn(guarded).await().succeeded();
            }

            if (written) System.out.println("new: " + changes.iterator().next().item().keyText());
        }
    }
}
