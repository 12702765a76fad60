package io.libraft;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Function;

/** What the objects of one node share, or those of a store or a client without a node. */
final class Context {
    /** For calls that need no node. */
    static final Context NONE = new Context(null, 0);

    /**
     * Keeps what is open from the garbage collector, which would close it. A node serves its peers
     * and clients even if the program never uses it again.
     */
    private static final Set<Context> OPEN = ConcurrentHashMap.newKeySet();

    final Callbacks callbacks = new Callbacks();

    /** Has a thread of its own, so that a continuation of a proposal delays no other call. */
    final Dispatcher proposals = new Dispatcher();

    final Dispatcher calls = new Dispatcher();

    /** The program's executor, or null. */
    final Executor supplied;

    final Executor executor;

    /** Sends the log records of the node to this class loader. */
    final long logOrigin;

    /** The node, store or client whose close ends this context. */
    private volatile NativeKey opened;

    Context(Executor supplied, long logOrigin) {
        this.supplied = supplied;
        this.logOrigin = logOrigin;
        // Only a context with a node belongs to one application.
        ClassLoader loader =
                logOrigin == 0
                        ? Context.class.getClassLoader()
                        : Thread.currentThread().getContextClassLoader();
        executor = supplied != null ? supplied : continuations(loader);
    }

    /** Opens a node, a store or a client, in a new context. */
    static <T extends NativeObject> T open(
            Handle opener,
            Executor executor,
            String name,
            Function<Handle, T> wrap,
            Object... arguments) {
        Context context = new Context(executor, OpenNodes.enter());
        OPEN.add(context);
        Handle handle = new Handle(opener.owner(), context, opener.timeout());
        Function<ValueReader, T> read = in -> wrap.apply(context.adopt(in.readHandle()));
        Pending<T> opening = handle.submitPrivately(name, read, arguments);
        try {
            return opening.awaitUnchecked();
        } catch (RuntimeException error) {
            // A callback cannot wait, so the call may continue, or may just have succeeded.
            opening.cancel(false);
            opening.thenAccept(NativeObject::discard);
            context.end();
            throw error;
        }
    }

    void close(Handle object, String name) {
        try {
            object.submitPrivately(name, ValueReader::readVoid).block();
        } finally {
            onClosed(object);
        }
    }

    Pending<Void> closeAsync(Handle object, String name) {
        Pending<Void> closing = object.submit(name, ValueReader::readVoid);
        closing.whenComplete((closed, error) -> onClosed(object));
        return closing;
    }

    private Handle adopt(Handle object) {
        opened = object.owner();
        return object;
    }

    private void onClosed(Handle object) {
        if (object.owner() == opened) {
            end();
        }
    }

    private void end() {
        if (OPEN.remove(this)) {
            NativeKey.freeCollected();
            OpenNodes.leave();
        }
    }

    private static Executor continuations(ClassLoader loader) {
        return new RelayExecutor(Threads.pool("libraft-future", loader));
    }
}
