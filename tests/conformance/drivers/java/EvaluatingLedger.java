import static java.nio.charset.StandardCharsets.UTF_8;

import io.libraft.Batch;
import io.libraft.EvaluatingStateMachine;
import io.libraft.Evaluation;
import io.libraft.HostFaultException;

import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;

/** Adds `evaluate` to a ledger of any kind. */
interface EvaluatingLedger extends EvaluatingStateMachine {
    Behaviour behaviour();

    <T> CompletionStage<T> answer(String what, Callable<T> body) throws Exception;

    @Override
    default long evaluatesFrom() {
        return behaviour().evaluatesFrom;
    }

    @Override
    default CompletionStage<Evaluation> evaluateAsync(Batch batch) throws Exception {
        return answer("evaluate", () -> evaluate(batch));
    }

    @Override
    default Evaluation evaluate(Batch batch) throws Exception {
        behaviour().failIf("evaluate");
        if (behaviour().fail.equals("host")) {
            throw new HostFaultException("planned failure of host");
        }
        Evaluation evaluation = new Evaluation();
        for (byte[] request : batch.requests()) {
            String text = new String(request, UTF_8);
            if (text.startsWith("x")) {
                throw new IllegalStateException(text.substring(1));
            }
            if (!text.startsWith("!")) {
                byte[] token = token(batch);
                ByteBuffer effect = ByteBuffer.allocate(request.length + token.length);
                return evaluation.answer(token).effect(effect.put(request).put(token).array());
            }
            evaluation.refuse(text.substring(1));
        }
        return evaluation;
    }

    private static byte[] token(Batch batch) {
        long random = ThreadLocalRandom.current().nextLong(Long.MAX_VALUE);
        String place = batch.index() + ":" + batch.term() + ":" + batch.machineVersion();
        return (place + ":" + batch.timeMs() + ":" + random).getBytes(UTF_8);
    }

    final class Memory extends MemoryLedger implements EvaluatingLedger {
        Memory(Behaviour behaviour, boolean quick, boolean async) {
            super(behaviour, quick, async);
        }
    }

    final class Concurrent extends ConcurrentLedger implements EvaluatingLedger {
        Concurrent(Behaviour behaviour, boolean quick, boolean async) {
            super(behaviour, quick, async);
        }
    }

    final class Disk extends DiskLedger implements EvaluatingLedger {
        Disk(Behaviour behaviour, boolean quick, boolean async, Path folder) {
            super(behaviour, quick, async, folder);
        }
    }
}
