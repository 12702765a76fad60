package io.libraft;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The options that the program has set, by name. The call that takes them checks them. */
abstract class Options {
    /** Its lists are replaced and never changed, so that copies can share them. */
    final Map<String, Object> values = new LinkedHashMap<>();

    final void set(String name, Object value) {
        LibraftException.required(value, name);
        if (value instanceof String text) {
            // Checked here, where its name is known.
            Bytes.of(text, name);
        }
        if (value instanceof List<?> list) {
            values.put(name, new ArrayList<>(list));
        } else {
            values.put(name, value instanceof byte[] bytes ? bytes.clone() : value);
        }
    }

    final void add(String name, Object[] items) {
        List<Object> all = new ArrayList<>((List<?>) values.getOrDefault(name, List.of()));
        Collections.addAll(all, LibraftException.required(items, name));
        values.put(name, all);
    }

    final void addMember(String name, long nodeId, String address) {
        LibraftException.required(address, "address");
        add(name, new Object[] {Map.of("nodeId", nodeId, "address", address)});
    }
}
