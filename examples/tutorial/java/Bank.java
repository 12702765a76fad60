import static java.nio.charset.StandardCharsets.UTF_8;

import io.libraft.*;
import java.io.*;
import java.util.*;
import java.util.regex.*;

/** The state machine of docs/tutorials/state-machine.md. A command is like "deposit ada 100". */
public class Bank implements StateMachine {
    private static final Pattern COMMAND =
            Pattern.compile("(deposit|withdraw) (\\S{1,100}) ([1-9][0-9]{0,8})");

    private final Map<String, Long> balances = new TreeMap<>();

    public EntryResult[] apply(Entries entries) {
        return entries.map(this::execute);
    }

    // `execute` parses a command, and calls this. A withdrawal is negative.
    private EntryResult change(String account, long cents) {
        long balance = balances.getOrDefault(account, 0L) + cents;
        if (balance < 0) return new Refusal("insufficient funds");
        balances.put(account, balance);
        return EntryResult.of(Long.toString(balance).getBytes(UTF_8));
    }

    private EntryResult execute(Entry entry) {
        Matcher command = COMMAND.matcher(new String(entry.bytes(), UTF_8));
        if (!command.matches()) {
            return new Refusal("give an account's name, and a positive number of cents");
        }
        long cents = Long.parseLong(command.group(3));
        return change(command.group(2), command.group(1).equals("deposit") ? cents : -cents);
    }

    /** A query is the name of an account. */
    public byte[] query(byte[] account) {
        return balances.getOrDefault(new String(account, UTF_8), 0L).toString().getBytes(UTF_8);
    }

    public void saveSnapshot(OutputStream out) throws IOException {
        DataOutputStream data = new DataOutputStream(out);
        data.writeInt(balances.size());
        for (Map.Entry<String, Long> account : balances.entrySet()) {
            data.writeUTF(account.getKey());
            data.writeLong(account.getValue());
        }
    }

    public void restoreSnapshot(InputStream in) throws IOException {
        DataInputStream data = new DataInputStream(in);
        balances.clear();
        for (int left = data.readInt(); left > 0; left--) {
            balances.put(data.readUTF(), data.readLong());
        }
    }
}
