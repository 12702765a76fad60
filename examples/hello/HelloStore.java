import io.libraft.*;
import java.nio.file.Path;

public class HelloStore {
    public static void main(String[] arguments) throws InterruptedException {
        NodeOptions node = new NodeOptions("hello", 1, Path.of("hello-store"));
        GroupOptions group = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
        try (Store store = Store.open(node, group)) {
            long runs = store.increment("runs").await();
            System.out.println("the counter is " + runs);
        }
    }
}
