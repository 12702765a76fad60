package counters;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.libraft.Entries;
import io.libraft.EntryResult;
import io.libraft.Refusal;
import io.libraft.StateMachine;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Map;
import java.util.TreeMap;

/** The state machine. An entry is {@code AMOUNT NAME}, and a query is a name. */
class Counters implements StateMachine {
    private final Map<String, Long> values = new TreeMap<>();

    @Override
    public EntryResult[] apply(Entries entries) {
        return entries.map(entry -> add(new String(entry.bytes(), UTF_8)));
    }

    private EntryResult add(String command) {
        if (!command.matches("-?[0-9]{1,10} .{1,200}")) {
            return new Refusal("a name has 1 to 200 characters, and an amount up to 10 digits");
        }
        String[] words = command.split(" ", 2);
        long value = values.getOrDefault(words[1], 0L) + Long.parseLong(words[0]);
        if (value < 0) {
            return new Refusal(words[1] + " would be negative");
        }
        values.put(words[1], value);
        return EntryResult.of(Long.toString(value).getBytes(UTF_8));
    }

    @Override
    public byte[] query(byte[] name) {
        return values.getOrDefault(new String(name, UTF_8), 0L).toString().getBytes(UTF_8);
    }

    @Override
    public void saveSnapshot(OutputStream stream) throws IOException {
        DataOutputStream out = new DataOutputStream(stream);
        out.writeInt(values.size());
        for (var counter : values.entrySet()) {
            out.writeUTF(counter.getKey());
            out.writeLong(counter.getValue());
        }
    }

    @Override
    public void restoreSnapshot(InputStream stream) throws IOException {
        DataInputStream in = new DataInputStream(stream);
        values.clear();
        for (int left = in.readInt(); left > 0; left--) {
            values.put(in.readUTF(), in.readLong());
        }
    }
}
