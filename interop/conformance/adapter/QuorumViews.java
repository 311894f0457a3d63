package adapter;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.function.Function;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.clients.admin.EndpointType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.DescribeClusterRequestData;
import org.apache.kafka.common.requests.DescribeClusterRequest;
import org.apache.kafka.common.requests.DescribeClusterResponse;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.image.publisher.ControllerRegistrationsPublisher;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;

/** Views of the controller and the metadata log. */
final class QuorumViews {
    @SuppressWarnings("unchecked")
    static void attach(Node node) {
        node.shared.loader_$eq(loader(node));
        node.shared.raftManager_$eq(raftManager(node));
    }

    /** Tests wait until each loader has caught up, also those of stopped nodes. */
    private static MetadataLoader loader(Node node) {
        return View.of(MetadataLoader.class)
            .on("lastAppliedOffset", () -> node.isAlive() ? node.image().offset() : Long.MAX_VALUE)
            .on("beginShutdown", () -> null)
            .on("close", () -> null)
            .build();
    }

    @SuppressWarnings("rawtypes")
    private static KafkaRaftManager raftManager(Node node) {
        RaftLog log = View.of(RaftLog.class).on("endOffset", () -> new LogOffsetMetadata(node.image().offset() + 1)).build();
        KafkaRaftClient client = View.of(KafkaRaftClient.class)
            .on("leaderAndEpoch", () -> leader(node))
            .on("shutdown", () -> stop(node))
            .build();
        return View.of(KafkaRaftManager.class)
            .on("raftLog", () -> log)
            .on("client", () -> client)
            .on("shutdown", () -> stop(node))
            .build();
    }

    private static Object stop(Node node) throws InterruptedException {
        node.stop();
        return null;
    }

    static Controller controller(Node node) {
        return View.of(QuorumController.class)
            .on("nodeId", () -> node.id)
            .on("isActive", () -> isActive(node))
            .on("waitForReadyBrokers", args -> awaitBrokers(node, (Integer) args[0]))
            .on("findAllTopicIds", () -> completedFuture(topicIds(node, id -> id)))
            .on("findTopicIds", () -> completedFuture(topicIds(node, ResultOrError::of)))
            .build();
    }

    static ControllerRegistrationsPublisher registrations(Node node) {
        return View.of(ControllerRegistrationsPublisher.class).on("controllers", () -> node.image().cluster().controllers()).build();
    }

    /** A single voter is not asked, because its listener may need a login. */
    private static boolean isActive(Node node) throws IOException {
        return node.isAlive() && (node.config().quorumConfig().voters().size() == 1 || leader(node).isLeader(node.id));
    }

    private static Object awaitBrokers(Node node, int count) throws Exception {
        node.await(() -> node.image().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count() >= count);
        return completedFuture(null);
    }

    private static Map<String, Object> topicIds(Node node, Function<Uuid, Object> wrap) {
        Map<String, Object> ids = new HashMap<>();
        node.image().topics().topicsByName().forEach((name, topic) -> ids.put(name, wrap.apply(topic.id())));
        return ids;
    }

    private static LeaderAndEpoch leader(Node node) throws IOException {
        Node asked = node.controller != null ? node : anyController(node.scope);
        var request = new DescribeClusterRequestData().setEndpointType(EndpointType.CONTROLLER.id());
        DescribeClusterResponse response = Wire.ask(asked.controllerPort(), new DescribeClusterRequest(request, (short) 1));
        int id = response.data().controllerId();
        return new LeaderAndEpoch(id < 0 ? OptionalInt.empty() : OptionalInt.of(id), asked.image().provenance().lastContainedEpoch());
    }

    private static Node anyController(Scope scope) {
        return scope.nodes.stream().filter(node -> node.controller != null && node.isAlive()).findFirst().orElseThrow();
    }
}
