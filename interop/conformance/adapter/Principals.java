package adapter;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;

/**
 * Kafka's tests of the authorizer name the user of each plaintext listener with a Java class, which Ottla
 * cannot run. So the listener gets SASL/PLAIN, and a Relay in front of it logs in as that user.
 */
record Principals(Node node, Properties properties) {
    private static final String BUILDER = "principal.builder.class";
    private static final String AUTHORIZER = "authorizer.class.name";
    /** The brokers log in to each other by themselves, so they need a listener without a relay. */
    private static final String BETWEEN_BROKERS = "ADAPTER";

    void replacePlugins() throws Exception {
        String builder = properties.getProperty(BUILDER, "");
        if (builder.contains("AuthorizerIntegrationTest")) {
            properties.remove(BUILDER);
            logInByListener((KafkaPrincipalBuilder) Class.forName(builder).getConstructor().newInstance());
        } else if (builder.endsWith("ReturningAuthorized")) { // with these two the tests of SCRAM allow everything
            properties.remove(BUILDER);
            properties.remove(AUTHORIZER);
        }
    }

    private void logInByListener(KafkaPrincipalBuilder builder) throws Exception {
        properties.computeIfPresent("super.users", (key, users) -> users.toString().replace("Group:", "User:"));
        properties.remove("inter.broker.listener.name");
        if (node.broker != null) {
            int port = node.ports.computeIfAbsent(BETWEEN_BROKERS, name -> Ports.next());
            properties.put("listeners", properties.get("listeners") + "," + BETWEEN_BROKERS + "://localhost:" + port);
            properties.put("inter.broker.listener.name", BETWEEN_BROKERS);
        }
        Set<String> listeners = new TreeSet<>(node.ports.keySet());
        listeners.add(node.controllerListener());
        for (String listener : listeners) {
            String like = listener.equals(BETWEEN_BROKERS) ? node.controllerListener() : listener;
            addUser(listener, builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), like)).getName());
        }
        usePlain(listeners);
    }

    private void addUser(String listener, String user) throws Exception {
        String jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"%1$s\" password=\"%2$s\" user_%1$s=\"%2$s\";";
        properties.put("listener.name." + listener.toLowerCase(Locale.ROOT) + ".plain.sasl.jaas.config", jaas.formatted(user, Relay.PASSWORD));
        if (!listener.equals(BETWEEN_BROKERS) && node.ports.containsKey(listener) && !node.relays.containsKey(listener)) {
            node.relays.put(listener, new Relay(node.ports.get(listener), user));
        }
    }

    private void usePlain(Set<String> listeners) {
        List<String> protocols = new ArrayList<>();
        List<String> advertised = new ArrayList<>();
        for (String listener : listeners) {
            protocols.add(listener + ":SASL_PLAINTEXT");
            if (!listener.equals(node.controllerListener())) {
                advertised.add(listener + "://localhost:" + node.port(listener));
            }
        }
        properties.put("listener.security.protocol.map", String.join(",", protocols));
        if (node.broker != null) {
            properties.put("advertised.listeners", String.join(",", advertised));
        }
        for (String key : List.of("sasl.enabled.mechanisms", "sasl.mechanism.inter.broker.protocol", "sasl.mechanism.controller.protocol")) {
            properties.put(key, "PLAIN");
        }
    }
}
