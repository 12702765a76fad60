import io.libraft.Compare;
import io.libraft.Event;
import io.libraft.GroupOptions;
import io.libraft.Item;
import io.libraft.KeyRange;
import io.libraft.Lease;
import io.libraft.LeaseOptions;
import io.libraft.LimitChanges;
import io.libraft.Lock;
import io.libraft.LockOptions;
import io.libraft.Node;
import io.libraft.Operation;
import io.libraft.OperationResult;
import io.libraft.Page;
import io.libraft.PutOptions;
import io.libraft.RangeOptions;
import io.libraft.Relation;
import io.libraft.Store;
import io.libraft.StoreStatus;
import io.libraft.Txn;
import io.libraft.TxnResult;
import io.libraft.Watch;
import io.libraft.WatchOptions;
import io.libraft.WriteOptions;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Collectors;

/** The stores of this process, and the commands that begin with {@code store_}. */
final class Stores {
    private final Map<String, Store> stores = new ConcurrentHashMap<>();

    /** Leases, locks and watches. */
    private final Map<String, Object> named = new ConcurrentHashMap<>();

    String open(Words words) {
        stores.put(words.text("node"), Store.open(Host.nodeOptions(words), group(1, words)));
        return "";
    }

    String start(Words words, Node node) {
        stores.put(words.text("node"), node.startStore(group(words.number("group"), words)));
        return "";
    }

    String close(Words words) {
        store(words).close();
        return "";
    }

    /** Blocks. */
    String next(Words words) {
        Event event = named(words.text("name"), Watch.class).iterator().next();
        return " kind=%s item=%s previous=%s"
                .formatted(
                        event.kind().name().toLowerCase(Locale.ROOT),
                        item(event.item()),
                        event.previous().map(Stores::item).orElse("-"));
    }

    /** Makes any other call, and completes with the words of its answer. */
    CompletableFuture<String> call(Words words) {
        return switch (words.command) {
            case "store_renew" -> silent(named(words.text("name"), Lease.class).renew());
            case "store_revoke" -> silent(named(words.text("name"), Lease.class).revoke());
            case "store_unlock" ->
                    named(words.text("name"), Lock.class)
                            .unlock()
                            .thenApply(wasValid -> " was_valid=" + flag(wasValid));
            case "store_valid" -> {
                Object held = named(words.text("name"), Object.class);
                Duration left = held instanceof Lock it ? it.validFor() : ((Lease) held).validFor();
                yield CompletableFuture.completedFuture(" valid=" + flag(!left.isZero()));
            }
            case "store_lost" -> {
                Object held = named(words.text("name"), Object.class);
                yield silent(held instanceof Lock lock ? lock.lost() : ((Lease) held).lost());
            }
            default -> call(store(words), words);
        };
    }

    private CompletableFuture<String> call(Store store, Words words) {
        return switch (words.command) {
            case "store_ready" -> silent(store.waitReady());
            case "store_put" ->
                    store.put(words.bytes("key"), words.bytes("value"), putOptions(words))
                            .thenApply(revision -> " revision=" + revision);
            case "store_get" ->
                    store.get(words.bytes("key"))
                            .thenApply(found -> found(found, item -> " item=" + item(item)));
            case "store_range" ->
                    store.range(range(words), rangeOptions(words)).thenApply(Stores::page);
            case "store_delete" ->
                    store.deleteRange(range(words)).thenApply(count -> " deleted=" + count);
            case "store_increment" -> {
                long amount = Long.parseLong(words.text("amount"));
                yield store.increment(words.bytes("key"), amount, writeOptions(words))
                        .thenApply(value -> " value=" + value);
            }
            case "store_compare_and_set" -> {
                byte[] expected = words.has("expected") ? words.bytes("expected") : null;
                yield store.compareAndSet(words.bytes("key"), expected, words.bytes("value"))
                        .thenApply(succeeded -> " succeeded=" + flag(succeeded));
            }
            case "store_txn" -> store.txn(txn(words)).thenApply(Stores::txnResult);
            case "store_compact" -> silent(store.compact(words.number("revision")));
            case "store_status" -> store.status().thenApply(Stores::status);
            case "store_set_quota" ->
                    silent(store.setLimits(new LimitChanges().quotaBytes(words.number("quota_bytes"))));
            case "store_watch" ->
                    store.watch(range(words), watchOptions(words))
                            .thenApply(watch -> keep(words, watch, ""));
            case "store_lease" ->
                    store.lease(millis(words, "ttl_ms"), leaseOptions(words))
                            .thenApply(lease -> keep(words, lease, " id=" + lease.id()));
            case "store_lock" ->
                    store.lock(words.bytes("lock"), lockOptions(words))
                            .thenApply(lock -> keep(words, lock));
            case "store_try_lock" ->
                    store.tryLock(words.bytes("lock"), lockOptions(words))
                            .thenApply(lock -> lock.map(it -> " acquired=1" + keep(words, it)))
                            .thenApply(answer -> answer.orElse(" acquired=0"));
            case "store_holder" ->
                    store.holder(words.bytes("lock")).thenApply(it -> found(it, Stores::holder));
            default -> throw new IllegalArgumentException("there is no command " + words.command);
        };
    }

    private Txn txn(Words words) {
        Txn txn = new Txn();
        parts(words, "compares").forEach(parts -> txn.compares(compare(parts)));
        if (words.has("guard")) {
            txn.compares(named(words.text("guard"), Lock.class).guard());
        }
        parts(words, "then").forEach(parts -> txn.then(operation(parts)));
        parts(words, "otherwise").forEach(parts -> txn.otherwise(operation(parts)));
        if (words.has("idempotency_key")) {
            txn.idempotencyKey(words.bytes("idempotency_key"));
        }
        return txn;
    }

    private static List<String[]> parts(Words words, String name) {
        String list = words.textOr(name, "-");
        return list.equals("-")
                ? List.of()
                : List.of(list.split(",")).stream().map(it -> it.split(":")).toList();
    }

    private static Compare compare(String[] parts) {
        byte[] key = Words.unhex(parts[0]);
        Relation relation = Relation.valueOf(parts[2].toUpperCase(Locale.ROOT));
        if (parts[1].equals("value")) {
            return Compare.value(key, relation, Words.unhex(parts[3]));
        }
        long operand = Long.parseLong(parts[3]);
        return switch (parts[1]) {
            case "version" -> Compare.version(key, relation, operand);
            case "create_revision" -> Compare.createRevision(key, relation, operand);
            case "mod_revision" -> Compare.modRevision(key, relation, operand);
            case "lease" -> Compare.lease(key, relation, operand);
            default -> throw new IllegalArgumentException("there is no field " + parts[1]);
        };
    }

    private static Operation operation(String[] parts) {
        byte[] key = Words.unhex(parts[1]);
        return switch (parts[0]) {
            case "get" -> Operation.get(KeyRange.key(key));
            case "get_prefix" -> Operation.get(KeyRange.prefix(key));
            case "put" -> Operation.put(key, Words.unhex(parts[2]), Long.parseLong(parts[3]));
            case "delete" -> Operation.delete(KeyRange.key(key));
            case "delete_prefix" -> Operation.delete(KeyRange.prefix(key));
            case "increment" -> Operation.increment(key, Long.parseLong(parts[2]));
            default -> throw new IllegalArgumentException("there is no operation " + parts[0]);
        };
    }

    private static GroupOptions group(long groupId, Words words) {
        GroupOptions options = Host.withMembers(new GroupOptions(groupId), words);
        return words.has("proposal_timeout_ms")
                ? options.proposalTimeout(millis(words, "proposal_timeout_ms"))
                : options;
    }

    private static KeyRange range(Words words) {
        if (words.has("key")) {
            return KeyRange.key(words.bytes("key"));
        }
        if (words.has("prefix")) {
            return KeyRange.prefix(words.bytes("prefix"));
        }
        return words.has("end")
                ? KeyRange.between(words.bytes("start"), words.bytes("end"))
                : KeyRange.startingAt(words.bytes("start"));
    }

    private static RangeOptions rangeOptions(Words words) {
        return new RangeOptions()
                .revision(Long.parseLong(words.textOr("revision", "0")))
                .limit(Long.parseLong(words.textOr("limit", "0")))
                .keysOnly(words.isSet("keys_only"))
                .count(words.isSet("count"))
                .local(words.isSet("local"));
    }

    private static PutOptions putOptions(Words words) {
        PutOptions options = new PutOptions().lease(Long.parseLong(words.textOr("lease", "0")));
        return words.has("idempotency_key")
                ? options.idempotencyKey(words.bytes("idempotency_key"))
                : options;
    }

    private static WriteOptions writeOptions(Words words) {
        WriteOptions options = new WriteOptions();
        return words.has("idempotency_key")
                ? options.idempotencyKey(words.bytes("idempotency_key"))
                : options;
    }

    private static WatchOptions watchOptions(Words words) {
        WatchOptions options = new WatchOptions();
        return words.has("after") ? options.after(words.number("after")) : options;
    }

    private static LeaseOptions leaseOptions(Words words) {
        return new LeaseOptions().autoRenew(words.isSet("auto_renew"));
    }

    private static LockOptions lockOptions(Words words) {
        LockOptions options = new LockOptions().value(Words.unhex(words.textOr("value", "-")));
        if (words.has("ttl_ms")) {
            options.ttl(millis(words, "ttl_ms"));
        }
        return options;
    }

    private static String item(Item item) {
        return "%s:%s:%d:%d:%d:%d"
                .formatted(
                        Words.hex(item.key()),
                        Words.hex(item.value()),
                        item.createRevision(),
                        item.modRevision(),
                        item.version(),
                        item.lease());
    }

    private static String holder(Item item) {
        return " token=" + item.createRevision() + " value=" + Words.hex(item.value());
    }

    private static String page(Page page) {
        String items = list(page.items(), Stores::item);
        return " count=%d more=%d revision=%d items=%s"
                .formatted(page.count(), flag(page.more()), page.revision(), items);
    }

    private static String txnResult(TxnResult done) {
        String results = list(done.results(), Stores::result);
        return " succeeded=%d revision=%d results=%s"
                .formatted(flag(done.succeeded()), done.revision(), results);
    }

    private static String result(OperationResult result) {
        if (result instanceof OperationResult.Get get) {
            Optional<Item> first = get.page().items().stream().findFirst();
            String value = first.map(item -> Words.hex(item.value())).orElse("-");
            return "get:" + get.page().count() + ":" + value;
        }
        if (result instanceof OperationResult.Delete delete) {
            return "delete:" + delete.count();
        }
        return result instanceof OperationResult.Increment it ? "increment:" + it.value() : "put";
    }

    private static String status(StoreStatus status) {
        return " revision=%d compacted_revision=%d keys=%d leases=%d watchers=%d quota_bytes=%d"
                .formatted(
                        status.revision(),
                        status.compactedRevision(),
                        status.keys(),
                        status.leases(),
                        status.watchers(),
                        status.limits().quotaBytes());
    }

    private static String found(Optional<Item> item, Function<Item, String> words) {
        return item.map(it -> " found=1" + words.apply(it)).orElse(" found=0");
    }

    private static <T> String list(List<T> values, Function<T, String> word) {
        return values.isEmpty() ? "-" : values.stream().map(word).collect(Collectors.joining(","));
    }

    private static int flag(boolean value) {
        return value ? 1 : 0;
    }

    private static Duration millis(Words words, String name) {
        return Duration.ofMillis(words.number(name));
    }

    private static CompletableFuture<String> silent(CompletableFuture<Void> call) {
        return call.thenApply(nothing -> "");
    }

    private String keep(Words words, Lock lock) {
        return keep(words, lock, " token=" + lock.token() + " lease=" + lock.leaseId());
    }

    private String keep(Words words, Object object, String answer) {
        named.put(words.text("name"), object);
        return answer;
    }

    private <T> T named(String name, Class<T> kind) {
        if (!kind.isInstance(named.get(name))) {
            throw new IllegalArgumentException(name + " is no " + kind.getSimpleName());
        }
        return kind.cast(named.get(name));
    }

    private Store store(Words words) {
        Store store = stores.get(words.text("node"));
        if (store == null) {
            throw new IllegalArgumentException("there is no store " + words.text("node"));
        }
        return words.has("timeout_ms") ? store.withTimeout(millis(words, "timeout_ms")) : store;
    }
}
