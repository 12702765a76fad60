import io.libraft.Alarm;
import io.libraft.Entries;
import io.libraft.Entry;
import io.libraft.Refusal;
import io.libraft.SnapshotWriter;
import io.libraft.WakingStateMachine;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;

/** The ledger as an in-memory state machine. */
class MemoryLedger implements WakingStateMachine {
    static final AtomicLong DESTROYED = new AtomicLong();

    /** The threads that answer asynchronously. */
    private static final ExecutorService LATER =
            Executors.newCachedThreadPool(
                    body -> {
                        Thread thread = new Thread(body, "ledger");
                        thread.setDaemon(true);
                        return thread;
                    });

    final Behaviour behaviour;
    private final Alarm alarm = new Alarm();
    private final boolean quick;
    private final boolean async;
    protected LedgerState state = new LedgerState();

    MemoryLedger(Behaviour behaviour, boolean quick, boolean async) {
        this.behaviour = behaviour;
        this.quick = quick;
        this.async = async;
    }

    public Behaviour behaviour() {
        return behaviour;
    }

    @Override
    public Alarm alarm() {
        return alarm;
    }

    @Override
    public boolean quick() {
        return quick;
    }

    @Override
    public Object[] apply(Entries entries) throws Exception {
        behaviour.closeIfAsked();
        if (behaviour.blockMs > 0) {
            Thread.sleep(behaviour.blockMs);
        }
        behaviour.failIf("apply");
        Object[] results = new Object[entries.size()];
        synchronized (this) {
            for (int i = 0; i < results.length; i++) {
                results[i] = applyOne(entries.get(i));
            }
        }
        if (behaviour.fail.equals("results")) {
            return java.util.Arrays.copyOf(results, results.length - 1);
        }
        return results;
    }

    private Object applyOne(Entry entry) {
        byte[] payload = entry.bytes();
        byte verb = payload.length == 0 ? 0 : payload[0];
        if (verb == 'x') {
            throw new IllegalStateException(
                    new String(payload, 1, payload.length - 1, StandardCharsets.UTF_8));
        }
        state.apply(entry.index(), payload);
        if (verb == 'w') {
            state.set("time", entry.timeMs());
            state.set("effect", entry.isEffect() ? 1 : 0);
            alarm.wakeAt(entry.timeMs() + 50);
        }
        if (verb == '!') {
            return new Refusal(new String(payload, 1, payload.length - 1, StandardCharsets.UTF_8));
        }
        return LedgerState.littleEndian(8).putLong(state.count).array();
    }

    @Override
    public CompletionStage<Object[]> applyAsync(Entries entries) throws Exception {
        behaviour.enter();
        return answer("apply", () -> apply(entries));
    }

    @Override
    public CompletionStage<byte[]> queryAsync(byte[] key) throws Exception {
        behaviour.failIf("query");
        return answer("query", () -> value(key));
    }

    /** For a comparison the header is enough, because it contains a hash of the rest. */
    static void write(LedgerState state, OutputStream out) throws IOException {
        if (((SnapshotWriter) out).isComparison()) {
            state.writeHead(out);
        } else {
            state.write(out);
        }
    }

    @Override
    public void saveSnapshot(OutputStream out) throws Exception {
        behaviour.failIf("save");
        write(copy(), out);
    }

    @Override
    public CompletionStage<?> saveSnapshotAsync(OutputStream out) throws Exception {
        return answer(
                "save",
                () -> {
                    saveSnapshot(out);
                    return null;
                });
    }

    @Override
    public void restoreSnapshot(InputStream in) throws Exception {
        behaviour.failIf("restore");
        LedgerState restored = LedgerState.read(in);
        synchronized (this) {
            state = restored;
        }
    }

    @Override
    public CompletionStage<?> restoreSnapshotAsync(InputStream in) throws Exception {
        return answer(
                "restore",
                () -> {
                    restoreSnapshot(in);
                    return null;
                });
    }

    @Override
    public void destroy() {
        DESTROYED.incrementAndGet();
    }

    synchronized LedgerState copy() {
        return state.copy();
    }

    synchronized byte[] value(byte[] key) {
        return state.values.get(key);
    }

    /** Answers at once, from another thread, or when it is released. */
    public <T> CompletionStage<T> answer(String what, Callable<T> body) throws Exception {
        CompletableFuture<T> answer = new CompletableFuture<>();
        Runnable run =
                () ->
                        LATER.execute(
                                () -> {
                                    try {
                                        answer.complete(body.call());
                                    } catch (Exception e) {
                                        answer.completeExceptionally(e);
                                    }
                                });
        if (behaviour.hold(what, run)) {
            return answer;
        }
        if (!async) {
            return CompletableFuture.completedFuture(body.call());
        }
        run.run();
        return answer;
    }
}
