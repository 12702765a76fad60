import io.libraft.*;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;

/** The calls of docs/tutorials/store.md, on one node. */
public class Shop {
    public static void main(String[] arguments) throws InterruptedException {
        NodeOptions node = new NodeOptions("shop", 1, Path.of("shop-data"));
        GroupOptions group = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
        try (Store store = Store.open(node, group)) {
            store.put("apples", "10").await();
            Item apples = store.get("apples").await().orElseThrow();
            System.out.println("apples: " + apples.valueText());

            Txn sell = new Txn()
                    .compares(Compare.modRevision("apples", Relation.EQUAL, apples.modRevision()))
                    .then(Operation.put("apples", "9"), Operation.put("orders/17", "apple"));
            for (int attempt = 0; attempt < 2; attempt++) {
                boolean sold = store.txn(sell).await().succeeded();
                System.out.println(sold ? "sold" : "not sold");
            }

            for (int attempt = 0; attempt < 2; attempt++) {
                WriteOptions once = new WriteOptions().idempotencyKey("order-17");
                long total = store.increment("revenue", 30, once).await();
                System.out.println("revenue: " + total);
            }

            try (Watch changes = store.watch(KeyRange.prefix("tills/")).await()) {
                try (Lease lease = store.lease(Duration.ofSeconds(10)).await()) {
                    store.put("tills/1", "open", new PutOptions().lease(lease.id())).await();
                }
                for (Event event : changes) {
                    String kind = event.kind().name().toLowerCase(Locale.ROOT);
                    System.out.println(kind + " " + event.item().keyText());
                    if (event.kind() == EventKind.DELETE) break;
                }
            }
        }
    }
}
