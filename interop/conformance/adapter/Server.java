package adapter;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.lang.reflect.InvocationTargetException;
import java.util.Map;
import kafka.network.SocketServer;
import kafka.server.BrokerServer;
import kafka.server.KafkaApis;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.BrokerLifecycleManager;
import org.apache.kafka.server.common.KRaftVersion;

/** The methods of BrokerServer and ControllerServer. The views answer from a node's disk or over the wire. */
public final class Server {
    public static Object call(Object server, String method, Object[] args) throws Exception {
        Node node = Node.of(server);
        switch (method) {
            case "startup" -> node.start(server instanceof BrokerServer);
            case "shutdown" -> shutDown(node, server);
            case "awaitShutdown" -> { }
            default -> {
                return look(node, method, args);
            }
        }
        return null;
    }

    private static void shutDown(Node node, Object server) throws Exception {
        if (server instanceof BrokerServer) {
            node.stopBroker();
        } else {
            node.stop();
        }
    }

    private static Object look(Node node, String method, Object[] args) throws Exception {
        return switch (method) {
            case "isShutdown" -> !node.isBrokerUp();
            case "brokerState" -> brokerState(node);
            case "boundPort" -> boundPort(node, args);
            case "socketServer" -> socketServer(node);
            case "metadataCache" -> metadataCache(node);
            case "dataPlaneRequestProcessor" -> apis(node);
            case "groupCoordinator" -> groupCoordinator(node);
            case "lifecycleManager" -> lifecycleManager(node);
            case "raftManager" -> node.shared.raftManager();
            case "controller" -> QuorumViews.controller(node);
            case "registrationsPublisher" -> QuorumViews.registrations(node);
            case "logManager" -> LogViews.logManager(node);
            case "replicaManager" -> LogViews.replicaManager(node);
            case "authorizerPlugin" -> SecurityViews.authorizerPlugin(node);
            case "tokenCache" -> SecurityViews.tokenCache(node);
            case "credentialProvider" -> SecurityViews.credentialProvider(node);
            default -> throw View.unanswered("server." + method);
        };
    }

    private static BrokerState brokerState(Node node) {
        if (node.isBrokerUp()) {
            return BrokerState.RUNNING;
        }
        return node.wasStarted() ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
    }

    private static int boundPort(Node node, Object[] args) {
        return node.port(((ListenerName) args[0]).value());
    }

    private static SocketServer socketServer(Node node) {
        return View.of(SocketServer.class)
            .on("boundPort", args -> boundPort(node, args))
            .on("config", node::config)
            .build();
    }

    /** Tests keep the cache, so each call goes to a real one with the newest image. */
    static KRaftMetadataCache metadataCache(Node node) {
        return View.answering(KRaftMetadataCache.class, call -> {
            var cache = new KRaftMetadataCache(node.id, () -> KRaftVersion.KRAFT_VERSION_0);
            cache.setImage(node.image());
            try {
                return call.getMethod().invoke(cache, call.getRawArguments());
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        });
    }

    private static KafkaApis apis(Node node) {
        return View.of(KafkaApis.class)
            .on("brokerId", () -> node.id)
            .on("clusterId", node.shared::clusterId)
            .on("metadataCache", () -> metadataCache(node))
            .on("authorizerPlugin", () -> SecurityViews.authorizerPlugin(node))
            .on("isConsumerGroupProtocolEnabled", () -> hasConsumerProtocol(node))
            .build();
    }

    private static boolean hasConsumerProtocol(Node node) {
        boolean configured = node.config().getList("group.coordinator.rebalance.protocols").contains("consumer");
        return configured && node.image().features().finalizedVersions().getOrDefault("group.version", (short) 0) > 0;
    }

    /** Tests create __consumer_offsets themselves, with these configs. */
    private static GroupCoordinator groupCoordinator(Node node) {
        String segmentBytes = node.config().getInt("offsets.topic.segment.bytes").toString();
        return View.of(GroupCoordinator.class)
            .on("groupMetadataTopicConfigs", () -> Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", segmentBytes))
            .build();
    }

    private static BrokerLifecycleManager lifecycleManager(Node node) {
        return View.of(BrokerLifecycleManager.class)
            .on("brokerEpoch", () -> node.image().cluster().broker(node.id).epoch())
            .on("initialUnfenceFuture", () -> completedFuture(null))
            .build();
    }
}
