import io.libraft.Change;
import io.libraft.Completion;
import io.libraft.Group;
import io.libraft.GroupOptions;
import io.libraft.Libraft;
import io.libraft.LibraftException;
import io.libraft.Node;
import io.libraft.NodeOptions;
import io.libraft.Pending;
import io.libraft.ProposeOptions;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Function;

/** The nodes and groups of this process, and the commands that work with them. */
final class Host {
    /** A group with its state machine and the printer of its events. */
    record HostedGroup(Group group, MemoryLedger ledger, EventPrinter events) {}

    private final Map<Long, Node> nodes = new ConcurrentHashMap<>();
    private final Map<String, HostedGroup> groups = new ConcurrentHashMap<>();
    private final Stores stores = new Stores();
    private final Queries queries = new Queries();
    private final LogCounter log = new LogCounter();

    /** For calls that block their thread. */
    private final ExecutorService blocking =
            Executors.newCachedThreadPool(
                    body -> {
                        Thread thread = new Thread(body, "call");
                        thread.setDaemon(true);
                        return thread;
                    });

    void serve(Words words) {
        try {
            start(words);
        } catch (Exception e) {
            Driver.print(words.id + " " + Words.failure(e));
        }
    }

    private void start(Words words) throws Exception {
        switch (words.command) {
            case "version" -> answer(words, " version=" + Libraft.version());
            case "open" -> block(words, () -> open(words));
            case "start_group" -> startGroup(words);
            case "wait_ready" -> answer(words, timed(words).waitReady(), nothing -> "");
            case "wait_for_room" -> answer(words, timed(words).waitForRoom(), nothing -> "");
            case "propose" -> answer(words, propose(words), Host::completed);
            case "propose_batch" -> proposeBatch(words);
            case "read_index" ->
                    answer(words, hosted(words).group.readIndex(), index -> " index=" + index);
            case "read" -> {
                MemoryLedger ledger = hosted(words).ledger;
                byte[] key = words.bytes("key");
                answer(
                        words,
                        hosted(words).group.readIndex(),
                        index -> " index=" + index + found(ledger.value(key)));
            }
            case "query" -> block(words, () -> queries.query(words, hosted(words).group));
            case "watch" -> block(words, () -> queries.watch(words, hosted(words).group));
            case "watch_next" -> block(words, queries::next);
            case "watch_close" -> block(words, queries::close);
            case "dump" -> dump(words);
            case "node_status" -> answer(words, StatusWords.of(node(words).status()));
            case "group_status" -> answer(words, StatusWords.of(hosted(words).group.status()));
            case "members" -> answer(words, StatusWords.of(hosted(words).group.members()));
            case "change_membership" ->
                    answer(
                            words,
                            hosted(words).group.changeMembership(steps(words.text("steps"))),
                            index -> "");
            case "transfer_leadership" ->
                    answer(
                            words,
                            hosted(words).group.transferLeadership(words.number("to")),
                            nothing -> "");
            case "take_snapshot" ->
                    answer(words, timed(words).takeSnapshot(), index -> " index=" + index);
            case "wake_at" -> wakeAt(words);
            case "events" -> events(words);
            case "machine" -> machine(words);
            case "stop" -> answer(words, hosted(words).group.stop(), nothing -> "");
            case "close" -> close(words);
            case "close_in_callback" ->
                    hosted(words)
                            .ledger
                            .behaviour
                            .closeInCallback(node(words))
                            .thenAccept(
                                    error -> {
                                        String code =
                                                error == null
                                                        ? "OK"
                                                        : Words.failure(error).split("[ =]")[2];
                                        answer(words, " code=" + code);
                                    });
            case "misuse" ->
                    answer(words, Misuse.of(words, node(words), hosted(words).group), nothing -> "");
            case "destroyed" -> answer(words, " count=" + MemoryLedger.DESTROYED.get());
            case "log" -> {
                log.listen(words.text("level"));
                answer(words, "");
            }
            case "logged" -> answer(words, " count=" + log.count());
            case "store_open" -> block(words, () -> stores.open(words));
            case "store_start" -> answer(words, stores.start(words, node(words)));
            case "store_close" -> block(words, () -> stores.close(words));
            case "store_next" -> block(words, () -> stores.next(words));
            default -> {
                if (!words.command.startsWith("store_")) {
                    throw new IllegalArgumentException("there is no command " + words.command);
                }
                answer(words, stores.call(words), values -> values);
            }
        }
    }

    private String open(Words words) {
        Node node = Node.open(nodeOptions(words));
        nodes.put(words.number("node"), node);
        return " address=" + Words.hex(node.status().address());
    }

    static NodeOptions nodeOptions(Words words) {
        NodeOptions options =
                new NodeOptions(
                        words.text("cluster"),
                        words.number("node"),
                        Path.of(words.decoded("directory")));
        if (words.has("listen")) {
            options.listenAddress(words.decoded("listen"));
        }
        if (words.has("advertise")) {
            options.advertisedAddress(words.decoded("advertise"));
        }
        if (words.has("tick_ms")) {
            options.tick(Duration.ofMillis(words.number("tick_ms")));
        }
        if (words.has("election_ticks")) {
            options.electionTicks(words.number("election_ticks"));
        }
        if (words.has("heartbeat_ticks")) {
            options.heartbeatTicks(words.number("heartbeat_ticks"));
        }
        if (words.has("segment_bytes")) {
            options.segmentBytes(words.number("segment_bytes"));
        }
        if (words.has("insecure")) {
            options.insecureTransport(words.isSet("insecure"));
        }
        return options;
    }

    static GroupOptions withMembers(GroupOptions options, Words words) {
        if (!words.text("members").equals("-")) {
            for (String member : words.text("members").split(",")) {
                String[] parts = member.split("@", 2);
                options.initialMember(Long.parseLong(parts[0]), parts[1]);
            }
        }
        return options;
    }

    private void startGroup(Words words) {
        GroupOptions options = withMembers(new GroupOptions(words.number("group")), words);
        Map<String, Function<Long, GroupOptions>> numbers =
                Map.of(
                        "proposal_bytes_max", options::proposalBytesMax,
                        "pending_bytes_max", options::pendingBytesMax,
                        "pending_count_max", options::pendingCountMax,
                        "snapshot_entries", options::snapshotEntries,
                        "snapshot_log_bytes", options::snapshotLogBytes,
                        "retained_entries", options::retainedEntries,
                        "proposal_timeout_ms", ms -> options.proposalTimeout(Duration.ofMillis(ms)),
                        "snapshot_transfer_timeout_ms",
                                ms -> options.snapshotTransferTimeout(Duration.ofMillis(ms)),
                        "snapshot_restore_timeout_ms",
                                ms -> options.snapshotRestoreTimeout(Duration.ofMillis(ms)),
                        "state_comparison_interval_ms",
                                ms -> options.stateComparisonInterval(Duration.ofMillis(ms)));
        numbers.forEach(
                (name, set) -> {
                    if (words.has(name)) {
                        set.apply(words.number(name));
                    }
                });
        if (words.has("machine_version")) {
            options.machineVersion(words.number("machine_version"));
        }
        if (words.has("evaluate_timeout_ms")) {
            options.evaluateTimeout(Duration.ofMillis(words.number("evaluate_timeout_ms")));
        }
        MemoryLedger ledger = ledger(words);
        Group group = node(words).startGroup(options, ledger);
        groups.put(
                place(words), new HostedGroup(group, ledger, new EventPrinter(words.text("node"), group)));
        answer(words, "");
    }

    private static MemoryLedger ledger(Words words) {
        Behaviour behaviour = new Behaviour();
        behaviour.fail = words.textOr("fail", "none");
        boolean quick = words.isSet("quick");
        boolean async = words.textOr("style", "sync").equals("async");
        String kind = words.text("machine");
        if (words.has("evaluates_from")) {
            behaviour.evaluatesFrom = words.number("evaluates_from");
            kind = "evaluating " + kind;
        }
        return switch (kind) {
            case "memory" -> new MemoryLedger(behaviour, quick, async);
            case "concurrent" -> new ConcurrentLedger(behaviour, quick, async);
            case "disk" -> new DiskLedger(behaviour, quick, async, Path.of(words.decoded("state")));
            case "evaluating memory" -> new EvaluatingLedger.Memory(behaviour, quick, async);
            case "evaluating concurrent" ->
                    new EvaluatingLedger.Concurrent(behaviour, quick, async);
            case "evaluating disk" ->
                    new EvaluatingLedger.Disk(
                            behaviour, quick, async, Path.of(words.decoded("state")));
            default ->
                    throw new IllegalArgumentException(
                            "there is no machine " + words.text("machine"));
        };
    }

    private void proposeBatch(Words words) {
        List<byte[]> batch = new ArrayList<>();
        for (String entry : words.text("data").split(",")) {
            batch.add(Words.unhex(entry));
        }
        answer(
                words,
                hosted(words).group.proposeBatch(batch),
                done -> {
                    StringBuilder text = new StringBuilder();
                    for (int i = 0; i < done.size(); i++) {
                        LibraftException failure = done.failure(i);
                        if (failure == null) {
                            Completion entry = done.get(i);
                            text.append(" r=")
                                    .append(entry.index())
                                    .append(':')
                                    .append(entry.term());
                            text.append(':').append(Words.hex(entry.result()));
                        } else {
                            text.append(" r=").append(failure.code()).append(':');
                            text.append(failure.outcome().name().toLowerCase());
                        }
                    }
                    return text.toString();
                });
    }

    private void dump(Words words) {
        LedgerState state = hosted(words).ledger.copy();
        answer(
                words,
                " applied="
                        + state.applied
                        + " count="
                        + state.count
                        + " hash="
                        + Long.toUnsignedString(state.hash)
                        + " keys="
                        + state.values.size());
    }

    private static Change[] steps(String text) {
        return java.util.Arrays.stream(text.split(","))
                .map(
                        step -> {
                            String[] parts = step.split("[:@]", 3);
                            long node = Long.parseLong(parts[1]);
                            return switch (parts[0]) {
                                case "add_learner" -> Change.addLearner(node, parts[2]);
                                case "add_voter" -> Change.addVoter(node, parts[2]);
                                case "set_address" -> Change.setAddress(node, parts[2]);
                                case "promote" -> Change.promote(node);
                                case "demote" -> Change.demote(node);
                                case "remove" -> Change.remove(node);
                                default ->
                                        throw new IllegalArgumentException(
                                                "there is no step " + parts[0]);
                            };
                        })
                .toArray(Change[]::new);
    }

    private void wakeAt(Words words) {
        Group group = hosted(words).group;
        if (words.has("time_ms")) {
            group.wakeAt(words.number("time_ms"));
        } else {
            group.wakeAt();
        }
        answer(words, "");
    }

    private void events(Words words) {
        hosted(words).events.turn(words.isSet("on"));
        answer(words, "");
    }

    private void machine(Words words) {
        Behaviour behaviour = hosted(words).ledger.behaviour;
        if (words.has("block_ms")) {
            behaviour.blockMs = words.number("block_ms");
        }
        if (words.has("fail")) {
            behaviour.fail = words.text("fail");
        }
        if (words.has("pend")) {
            behaviour.setPend(words.text("pend"));
        }
        if (words.isSet("release")) {
            behaviour.release();
        }
        answer(words, "");
    }

    private void close(Words words) {
        Node node = node(words);
        switch (words.textOr("how", "wait")) {
            case "wait" ->
                    block(
                            words,
                            () -> {
                                node.close();
                                return "";
                            });
            case "async" -> answer(words, node.closeAsync(), nothing -> "");
            default -> throw new IllegalArgumentException("there is no such way to close");
        }
    }

    private Node node(Words words) {
        Node node = nodes.get(words.number("node"));
        if (node == null) {
            throw new IllegalArgumentException("there is no node " + words.text("node"));
        }
        return node;
    }

    private Pending<Completion> propose(Words words) {
        byte[] data = words.bytes("data");
        ProposeOptions options = new ProposeOptions().idempotent(words.isSet("idempotent"));
        if (words.has("idempotency_key")) {
            options.idempotencyKey(words.bytes("idempotency_key"));
        }
        if (words.has("expected_term")) {
            options.expectedTerm(words.number("expected_term"));
        }
        if (words.has("via")) {
            return node(words).client().propose(words.number("group"), data, options);
        }
        boolean hasKey = words.has("idempotency_key") || words.has("idempotent");
        boolean hasOptions = hasKey || words.has("expected_term");
        return hasOptions ? timed(words).propose(data, options) : timed(words).propose(data);
    }

    private Group timed(Words words) {
        Group group = hosted(words).group;
        return words.has("timeout_ms")
                ? group.withTimeout(Duration.ofMillis(words.number("timeout_ms")))
                : group;
    }

    private HostedGroup hosted(Words words) {
        HostedGroup hosted = groups.get(place(words));
        if (hosted == null) {
            throw new IllegalArgumentException("there is no group " + place(words));
        }
        return hosted;
    }

    private static String place(Words words) {
        return words.text("node") + "/" + words.text("group");
    }

    private static String completed(Completion completion) {
        return " index="
                + completion.index()
                + " term="
                + completion.term()
                + " result="
                + Words.hex(completion.result());
    }

    private static String found(byte[] value) {
        return value == null ? " found=0 value=-" : " found=1 value=" + Words.hex(value);
    }

    private static void answer(Words words, String values) {
        Driver.print(words.id + " ok" + values);
    }

    /** Answers when the future completes: from its callback, or from a thread that waits for it. */
    private <T> void answer(Words words, CompletableFuture<T> future, Function<T, String> values) {
        if (words.textOr("form", "async").equals("blocking")) {
            block(words, () -> values.apply(future.get()));
            return;
        }
        future.whenComplete(
                (result, error) -> {
                    if (error == null) {
                        answer(words, values.apply(result));
                    } else {
                        Driver.print(words.id + " " + Words.failure(error));
                    }
                });
    }

    private void block(Words words, Callable<String> body) {
        blocking.execute(
                () -> {
                    try {
                        answer(words, body.call());
                    } catch (Exception e) {
                        Driver.print(words.id + " " + Words.failure(e));
                    }
                });
    }
}
