package adapter;

import static java.util.stream.Collectors.joining;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import org.apache.kafka.common.config.types.Password;

/** The properties of a node: those that the test gave its server, with the changes in this file and in Principals. */
final class NodeConfig {
    private final Node node;
    private final boolean withBroker;
    private final Properties properties = new Properties();

    NodeConfig(Node node, boolean withBroker) {
        this.node = node;
        this.withBroker = withBroker;
    }

    Properties properties() throws Exception {
        node.config().originals().forEach(this::put);
        choosePorts("listeners");
        choosePorts("advertised.listeners");
        findVoters();
        if (!withBroker) {
            put("process.roles", "controller");
        }
        if (!properties.containsKey("log.dirs") && !properties.containsKey("log.dir")) {
            put("log.dirs", node.config().metadataLogDir());
        }
        replaceRemoteStorage();
        new Principals(node, properties).replacePlugins();
        put("ottla.jaas.file", node.scope.globals.get(Globals.JAAS_FILE));
        put("ottla.http.listener", node.scope.wantsMetrics ? "127.0.0.1:" + node.httpPort : "none");
        put("ottla.http.services", "");
        put("ottla.disk.reserve.bytes", 0); // the disk is memory
        put("ottla.journal.bytes", 1 << 20);
        properties.putIfAbsent("broker.session.timeout.ms", "9000"); // Kafka's default, on which the tests count
        return properties;
    }

    private void put(String key, Object value) {
        if (value != null) {
            properties.put(key, text(value));
        }
    }

    private static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> list) {
            return list.stream().map(NodeConfig::text).collect(joining(","));
        }
        return value.toString();
    }

    /** Replaces port 0, because the adapter must know the ports. */
    private void choosePorts(String key) {
        if (!properties.containsKey(key)) {
            return;
        }
        List<String> listeners = new ArrayList<>();
        for (String listener : properties.getProperty(key).trim().split("\\s*,\\s*")) {
            String name = listener.substring(0, listener.indexOf(':')).toUpperCase(Locale.ROOT);
            if (withBroker || node.config().controllerListenerNames().contains(name)) {
                listeners.add(withPort(name, listener));
            }
        }
        put(key, listeners);
    }

    private String withPort(String name, String listener) {
        int colon = listener.lastIndexOf(':');
        int configured = Integer.parseInt(listener.substring(colon + 1));
        int bound = node.ports.computeIfAbsent(name, key -> configured == 0 ? Ports.next() : configured);
        return configured == 0 ? listener.substring(0, colon + 1) + bound : listener;
    }

    /** The Scala harness configures a voter with port 0, and passes the real address in memory. */
    private void findVoters() throws Exception {
        String key = "controller.quorum.voters";
        if (!properties.getProperty(key, "").endsWith(":0")) {
            return;
        }
        if (node.controller != null) {
            put(key, node.id + "@localhost:" + node.ports.get(node.controllerListener()));
            return;
        }
        var voters = node.shared.controllerQuorumVotersFuture().get().entrySet();
        put(key, voters.stream().map(voter -> voter.getKey() + "@localhost:" + voter.getValue().getPort()).toList());
    }

    /** A folder is the bucket of a test that asks for Kafka's plugins of tiered storage. */
    private void replaceRemoteStorage() {
        if (Boolean.parseBoolean(properties.getProperty("remote.log.storage.system.enable"))) {
            put("ottla.bucket.url", Path.of("bucket-" + node.shared.clusterId()).toUri());
        }
    }
}
