package io.libraft;

import java.util.ArrayList;
import java.util.List;

/**
 * Whether a node is healthy, and if not, why. {@code raftctl health} reports the same, except
 * when the program blocks all delivery threads.
 *
 * @param healthy whether the node and all of its groups are in service. If so, a rolling restart
 *     can proceed to the next node.
 * @param canStop whether every group of the node remains available if the node stops now
 * @param problems why the node is not healthy: one human-readable sentence for each cause
 */
public record Health(boolean healthy, boolean canStop, List<String> problems) {

    static Health read(FlatReader reader) {
        boolean healthy = reader.readBoolean();
        boolean canStop = reader.readBoolean();
        List<String> problems = new ArrayList<>();
        for (int left = reader.readInt(); left > 0; left--) {
            problems.add(reader.readText());
        }
        return new Health(healthy, canStop, List.copyOf(problems));
    }
}
