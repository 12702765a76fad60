package io.libraft;

import java.util.ArrayList;
import java.util.List;

/**
 * Whether a node serves, and why not. {@code raftctl health} gives the same answer.
 *
 * @param healthy whether the node and all of its groups serve. Then it can take the place of
 *     another one in a rolling restart.
 * @param canStop whether every group of the node goes on if the node stops now
 * @param problems why the node is not healthy: one sentence for each cause, for people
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
