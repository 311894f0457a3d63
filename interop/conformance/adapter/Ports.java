package adapter;

import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** Hands out ports. Kafka's test kit binds them in advance, but another process cannot take over its sockets. */
public final class Ports {
    // Nobody else is in this network. The range lies between the tests' fixed ports and the ephemeral ones.
    private static final int FIRST = 12_000;
    private static final int COUNT = 20_000;
    private static final AtomicInteger TAKEN = new AtomicInteger();
    private static final Map<Object, Map<String, Integer>> RESERVED = Collections.synchronizedMap(new WeakHashMap<>());

    static int next() {
        return FIRST + TAKEN.getAndIncrement() % COUNT;
    }

    /** The kit has one socket factory for each node. */
    public static int reserve(Object socketFactory, String listener) {
        var ports = RESERVED.computeIfAbsent(socketFactory, key -> new ConcurrentHashMap<>());
        return ports.computeIfAbsent(listener.toUpperCase(Locale.ROOT), key -> next());
    }

    static Map<String, Integer> reserved(Object socketFactory) {
        return RESERVED.getOrDefault(socketFactory, Map.of());
    }
}
