import io.libraft.*;
import java.util.List;

/** A client of a store, and of a counter in group 7: java Visit KEY_FILE ADDRESS... */
public class Visit {
    public static void main(String[] arguments) throws InterruptedException {
        String keyFile = arguments[0];
        List<String> addresses = List.of(arguments).subList(1, arguments.length);

        try (Store store = Store.connect(addresses, keyFile)) {
            store.put("flags/dark-mode", "on").await();
        }

        try (Client client = Client.connect(addresses, keyFile)) {
            client.propose(7, "+1").await();
            String answer = client.query(7, "").await().resultText();
            System.out.println("the counter is " + answer);
        }
    }
}
