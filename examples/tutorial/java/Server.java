import io.libraft.*;
import java.nio.file.*;
import java.util.List;

/** One node of the bank: java Server NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3] */
public class Server {
    public static void main(String[] arguments) throws Exception {
        int me = Integer.parseInt(arguments[0]);
        List<String> addresses = List.of(arguments).subList(1, arguments.length);
        if (addresses.isEmpty()) {
            addresses = List.of("127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003");
        }
        GroupOptions members = new GroupOptions(1);
        for (int id = 1; id <= addresses.size(); id++) {
            members.initialMember(id, addresses.get(id - 1));
        }

        Node node = Node.open(new NodeOptions("bank", me, Path.of("bank-" + me))
                .listenAddress(addresses.get(me - 1))
                .clusterKey(Files.readString(Path.of("cluster.key")).strip()));
        Group group = node.startGroup(members, new Bank());

        System.out.println("node " + me + " is running");
        // Your program goes here, and may call `group`. A shutdown hook of libraft closes the node.
        Thread.currentThread().join();
    }
}
