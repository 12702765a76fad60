package io.libraft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Replaces the JDK's minimal stage, whose futures would let a delivery thread wait for itself. */
final class MinimalStage<T> extends CallFuture<T> {
    static <T> CompletionStage<T> of(CompletableFuture<T> source) {
        return relay(new MinimalStage<>(), source);
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        return new MinimalStage<>();
    }

    /** A new future, so that its holder cannot complete this stage. */
    @Override
    public CompletableFuture<T> toCompletableFuture() {
        return relay(new CallFuture<>(), this);
    }

    private static <T> CompletableFuture<T> relay(
            CompletableFuture<T> target, CompletableFuture<T> source) {
        // The copy wraps an error in a CompletionException, as every dependent stage does.
        source.copy()
                .handle(
                        (result, error) ->
                                error == null
                                        ? target.complete(result)
                                        : target.completeExceptionally(error));
        return target;
    }
}
