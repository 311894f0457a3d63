package adapter;

import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.metadata.BrokerRegistration;

/** One process of `ottla serve` in the place of a BrokerServer, a ControllerServer or both. */
public final class Node {
    private static final Map<SharedServer, Node> NODES = new ConcurrentHashMap<>();
    private static final Duration PATIENCE = Duration.ofMinutes(1);
    private static final Duration POLL = Duration.ofMillis(80);

    final Scope scope = Scope.current();
    final SharedServer shared;
    final int id;
    /** By listener. A node keeps its ports when it restarts. */
    final Map<String, Integer> ports = new ConcurrentHashMap<>();
    final Map<String, Relay> relays = new ConcurrentHashMap<>();
    final int httpPort = Ports.next();
    volatile BrokerServer broker;
    volatile ControllerServer controller;

    private final MetadataLog metadata;
    private volatile Process process;
    private volatile boolean brokerUp;
    private volatile boolean killed;

    private Node(SharedServer shared) {
        this.shared = shared;
        id = config().nodeId();
        metadata = new MetadataLog(Path.of(config().metadataLogDir()));
        ports.putAll(Ports.reserved(shared.socketFactory()));
        scope.nodes.add(this);
    }

    static Node of(Object server) {
        SharedServer shared = server instanceof BrokerServer broker ? broker.sharedServer() : ((ControllerServer) server).sharedServer();
        return NODES.computeIfAbsent(shared, Node::new);
    }

    public static void register(Object server) {
        Node node = of(server);
        if (server instanceof BrokerServer broker) {
            node.broker = broker;
        } else {
            node.controller = (ControllerServer) server;
        }
        QuorumViews.attach(node);
    }

    public static void kill(Collection<?> servers) {
        servers.forEach(server -> of(server).kill());
    }

    void forget() {
        NODES.remove(shared);
    }

    KafkaConfig config() {
        return shared.brokerConfig();
    }

    MetadataImage image() {
        return metadata.image();
    }

    boolean wasStarted() {
        return process != null;
    }

    boolean isAlive() {
        return process != null && process.isAlive();
    }

    boolean isBrokerUp() {
        return brokerUp && isAlive();
    }

    /** The port for the tests, which may be that of a Relay. */
    int port(String listener) {
        return relays.containsKey(listener) ? relays.get(listener).port : ports.get(listener);
    }

    String controllerListener() {
        return config().controllerListenerNames().get(0);
    }

    int controllerPort() {
        return port(controllerListener());
    }

    int brokerPort() {
        return port(config().interBrokerListenerName().value());
    }

    synchronized void start(boolean asBroker) throws Exception {
        if (scope.closed) {
            throw new IllegalStateException("the adapter has given up this test");
        }
        if (isAlive() && (brokerUp || !asBroker)) {
            return;
        }
        stop();
        launch(broker != null);
    }

    /** In a combined node the controller outlives the broker, so the process comes back as a controller alone. */
    synchronized void stopBroker() throws Exception {
        if (!brokerUp) {
            return;
        }
        stop();
        if (controller != null && !killed) {
            launch(false);
        }
    }

    synchronized void stop() throws InterruptedException {
        brokerUp = false;
        if (!isAlive()) {
            return;
        }
        scope.log.println("ADAPTER stops node " + id);
        process.destroy();
        if (!process.waitFor(PATIENCE.toSeconds(), TimeUnit.SECONDS)) {
            process.destroyForcibly();
            throw new AssertionError("node " + id + " did not stop after SIGTERM");
        }
    }

    void kill() {
        killed = true;
        brokerUp = false;
        relays.values().forEach(Relay::close);
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
    }

    private void launch(boolean withBroker) throws Exception {
        Properties properties = new NodeConfig(this, withBroker).properties();
        BrokerRegistration before = image().cluster().broker(id);
        spawn(properties);
        if (withBroker) {
            await(() -> isUnfencedAfter(before));
        }
        String firstListener = properties.getProperty("listeners").split(":")[0].toUpperCase(Locale.ROOT);
        await(() -> Wire.accepts(ports.get(firstListener)));
        if (controller != null) {
            controller.socketServerFirstBoundPortFuture().complete(ports.get(firstListener));
        }
        brokerUp = withBroker;
    }

    private void spawn(Properties properties) throws Exception {
        Path file = Files.createTempFile("node", ".properties");
        try (Writer writer = Files.newBufferedWriter(file)) {
            properties.store(writer, null);
        }
        scope.log.println("ADAPTER starts node " + id + " " + new TreeMap<>(properties));
        ProcessBuilder serve = new ProcessBuilder(System.getProperty("ottla"), "serve", "-c", file.toString());
        serve.environment().keySet().removeIf(name -> name.startsWith("OTTLA_") || name.startsWith("KAFKA_")); // they are configs
        serve.redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(scope.logFile.toFile()));
        process = serve.start();
        scope.hadNode = true;
    }

    private boolean isUnfencedAfter(BrokerRegistration before) {
        BrokerRegistration now = image().cluster().broker(id);
        return now != null && !now.fenced() && (before == null || now.epoch() > before.epoch());
    }

    /** Waits for a condition as long as the process runs. */
    void await(Callable<Boolean> condition) throws Exception {
        Instant deadline = Instant.now().plus(PATIENCE);
        while (!condition.call()) {
            if (!isAlive() || Instant.now().isAfter(deadline)) {
                throw new IllegalStateException("node " + id + (isAlive() ? " is not ready: " : " has ended: ") + lastErrors());
            }
            Thread.sleep(POLL.toMillis());
        }
    }

    private List<String> lastErrors() throws Exception {
        List<String> errors = Files.readAllLines(scope.logFile).stream().filter(line -> line.matches("(?i)(ottla|error).*|  \\S.*")).toList();
        return errors.subList(Math.max(0, errors.size() - 2), errors.size());
    }
}
