import static java.nio.charset.StandardCharsets.UTF_8;

import io.libraft.*;
import java.nio.file.Path;

/** Calls the bank: java Teller DIRECTORY METHOD ACCOUNT [CENTS [IDEMPOTENCY_KEY]] */
public class Teller {
    public static void main(String[] arguments) throws InterruptedException {
        try {
            System.out.println(new String(call(arguments), UTF_8));
        } catch (RefusedException refusal) {
            System.err.println(refusal.getMessage());
            System.exit(1);
        }
    }

    static byte[] call(String[] arguments) throws InterruptedException {
        Path directory = Path.of(arguments[0]);
        String method = arguments[1];
        String account = arguments[2];
        String cents = arguments.length > 3 ? arguments[3] : "";
        String command = String.join(" ", method, account, cents);
        // libraft repeats the command through a failover, and applies it once.
        ProposeOptions once = new ProposeOptions().idempotent(true);
        if (arguments.length > 4) once.idempotencyKey(arguments[4]);

        try (Client client = Client.attach(directory)) {
            if (method.equals("balance")) return client.query(1, account).await().result();
            return client.propose(1, command, once).await().result();
        }
    }
}
