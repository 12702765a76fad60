// For users of SOFAJRaft: a counter in memory. Each run adds one.
import io.libraft.*;
import java.io.*;
import java.nio.file.Path;

public class Counter implements StateMachine {
    private long value;

    // onApply
    public byte[][] apply(Entries entries) {
        byte[][] results = new byte[entries.size()][];
        for (int i = 0; i < results.length; i++) {
            results[i] = Long.toString(++value).getBytes();
        }
        return results;
    }

    // onSnapshotSave
    public void saveSnapshot(OutputStream out) throws IOException {
        new DataOutputStream(out).writeLong(value);
    }

    // onSnapshotLoad
    public void restoreSnapshot(InputStream in) throws IOException {
        value = new DataInputStream(in).readLong();
    }

    public static void main(String[] arguments) {
        try (Node node = Node.open(new NodeOptions("jraft", 1, Path.of("counter-data")))) {
            Group group = node.startGroup(new GroupOptions(1).initialMember(1, "127.0.0.1:0"), new Counter());
            group.waitReady().join();
            Completion done = group.propose("+1".getBytes()).join();
            group.takeSnapshot().join();
            System.out.println("the counter is " + done.resultText());
        }
    }
}
