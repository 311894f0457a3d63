package adapter;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.util.ArrayList;
import java.util.List;

/** Ottla's metrics in the place of those that some tests read in the JVM. */
public final class Metrics {
    static boolean areReadBy(Class<?> test) {
        return test.getSimpleName().matches("UncleanLeaderElectionTest|.*EndToEndAuthorization.*");
    }

    public static long uncleanElections() throws IOException {
        return sum("kafka_controller_controllerstats_uncleanleaderelections_total");
    }

    public static void assertNoFailedReauthentication() throws IOException {
        assertEquals(0, sum("kafka_server_socket_server_metrics_failed_reauthentication_total"));
    }

    private static long sum(String name) throws IOException {
        List<String> samples = new ArrayList<>();
        for (Node node : Scope.current().nodes) {
            if (node.isAlive()) {
                scrape(node).lines().filter(line -> line.startsWith(name)).forEach(samples::add);
            }
        }
        assertFalse(samples.isEmpty(), "no node has the metric " + name);
        return samples.stream().mapToLong(line -> Long.parseLong(line.substring(line.lastIndexOf(' ') + 1))).sum();
    }

    private static String scrape(Node node) throws IOException {
        try (InputStream in = new URL("http://127.0.0.1:" + node.httpPort + "/metrics").openStream()) {
            return new String(in.readAllBytes());
        }
    }
}
