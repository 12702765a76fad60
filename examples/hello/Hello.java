import io.libraft.*;
import java.io.*;
import java.nio.file.Path;

public class Hello implements StateMachine {
    private long counter; // the state: every entry adds one

    public byte[][] apply(Entries entries) {
        byte[][] results = new byte[entries.size()][];
        for (int i = 0; i < results.length; i++) {
            results[i] = Long.toString(++counter).getBytes();
        }
        return results;
    }

    public void saveSnapshot(OutputStream out) throws IOException {
        new DataOutputStream(out).writeLong(counter);
    }

    public void restoreSnapshot(InputStream in) throws IOException {
        counter = new DataInputStream(in).readLong();
    }

    public static void main(String[] arguments) {
        try (Node node = Node.open(new NodeOptions("hello", 1, Path.of("hello-data")))) {
            GroupOptions options = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
            Group group = node.startGroup(options, new Hello());
            group.waitReady().join();
            Completion done = group.propose("+1".getBytes()).join();
            System.out.println("the counter is " + done.resultText());
        }
    }
}
