import io.libraft.Node;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;

/** How a ledger behaves from now on. Any thread may change it. */
final class Behaviour {
    volatile long blockMs;
    volatile long evaluatesFrom;
    volatile String fail = "none";
    private String pend = "none";
    private final List<Runnable> held = new ArrayList<>();

    /** The next apply closes this node, and reports the result in `closed`. */
    private Node closing;

    private CompletableFuture<Throwable> closed;
    private volatile CountDownLatch inside = new CountDownLatch(1);

    static final class Planned extends Exception {
        private static final long serialVersionUID = 1L;

        Planned(String what) {
            super("planned failure of " + what);
        }
    }

    void failIf(String what) throws Planned {
        if (fail.equals(what)) {
            throw new Planned(what);
        }
    }

    synchronized void setPend(String what) {
        pend = what;
    }

    synchronized void release() {
        pend = "none";
        held.forEach(Runnable::run);
        held.clear();
    }

    /** Defers an answer if callbacks of this kind must wait. Returns whether it did. */
    synchronized boolean hold(String what, Runnable answer) {
        if (!pend.equals(what)) {
            return false;
        }
        held.add(answer);
        return true;
    }

    synchronized CompletableFuture<Throwable> closeInCallback(Node node) {
        closing = node;
        closed = new CompletableFuture<>();
        return closed;
    }

    /** Counted down from inside the next apply. */
    CountDownLatch inside() {
        inside = new CountDownLatch(1);
        return inside;
    }

    void enter() {
        inside.countDown();
    }

    void closeIfAsked() {
        Node node;
        CompletableFuture<Throwable> result;
        synchronized (this) {
            node = closing;
            result = closed;
            closing = null;
        }
        if (node == null) {
            return;
        }
        try {
            node.close();
            result.complete(null);
        } catch (RuntimeException e) {
            result.complete(e);
        }
    }
}
