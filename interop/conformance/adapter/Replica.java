package adapter;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsResponseData.DescribeLogDirsTopic;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.DescribeLogDirsRequest;
import org.apache.kafka.common.requests.DescribeLogDirsResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.image.TopicImage;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.storage.internals.log.LogConfig;

/** A partition on one node, as its metadata, its disk and its answers show it. */
record Replica(Node node, TopicPartition partition) {
    /** The last version that names topics. */
    private static final short FETCH_VERSION = 12;

    /** Null if the partition does not exist. */
    PartitionRegistration registration() {
        TopicImage topic = node.image().topics().getTopic(partition.topic());
        return topic == null ? null : topic.partitions().get(partition.partition());
    }

    boolean isOnline() {
        PartitionRegistration registration = registration();
        return registration != null && node.isBrokerUp() && Replicas.contains(registration.replicas, node.id);
    }

    /** Ottla creates the folder with the first record. */
    Optional<File> folder() {
        return LogViews.logDirs(node).stream().map(dir -> new File(dir, partition.toString())).filter(File::exists).findAny();
    }

    /** Where the folder is, or will be. */
    File dir() throws IOException {
        if (folder().isPresent()) {
            return folder().get();
        }
        var all = new DescribeLogDirsRequest.Builder(new DescribeLogDirsRequestData().setTopics(null)).build();
        DescribeLogDirsResponse response = Wire.ask(node.brokerPort(), all);
        var dir = response.data().results().stream().filter(result -> result.topics().stream().anyMatch(this::isIn)).findAny();
        return new File(dir.orElseThrow().logDir(), partition.toString());
    }

    private boolean isIn(DescribeLogDirsTopic topic) {
        return topic.name().equals(partition.topic())
            && topic.partitions().stream().anyMatch(log -> log.partitionIndex() == partition.partition() && !log.isFutureKey());
    }

    LogConfig config() throws IOException {
        var topic = new DescribeConfigsResource().setResourceType(ConfigResource.Type.TOPIC.id()).setResourceName(partition.topic());
        var request = new DescribeConfigsRequestData().setResources(List.of(topic.setConfigurationKeys(null)));
        DescribeConfigsResponse response = Wire.ask(node.brokerPort(), new DescribeConfigsRequest.Builder(request).build());
        Map<String, String> values = new HashMap<>();
        response.data().results().get(0).configs().forEach(config -> values.put(config.name(), config.value()));
        return new LogConfig(values);
    }

    List<File> segments() {
        File[] files = folder().map(folder -> folder.listFiles((dir, name) -> name.endsWith(".log"))).orElse(new File[0]);
        return Stream.of(files).sorted().toList();
    }

    long endOffset() throws IOException {
        List<File> segments = segments();
        if (segments.isEmpty()) {
            return 0;
        }
        File last = segments.get(segments.size() - 1);
        long end = MetadataLog.offsetOf(last);
        for (RecordBatch batch : MetadataLog.batches(last)) {
            end = batch.nextOffset();
        }
        return end;
    }

    /** A follower answers a consumer, too. After an error the offsets are -1, and tests ask again. */
    FetchResponseData.PartitionData fetchAtEnd() throws IOException {
        var atEnd = new FetchRequest.PartitionData(Uuid.ZERO_UUID, endOffset(), -1, 1, Optional.empty());
        var request = FetchRequest.Builder.forConsumer(FETCH_VERSION, 0, 0, Map.of(partition, atEnd)).build(FETCH_VERSION);
        FetchResponse response = Wire.ask(node.brokerPort(), request);
        return response.data().responses().get(0).partitions().get(0);
    }

    /** Has the only partition of __consumer_offsets compacted up to an offset. Commits of another group roll its segments. */
    boolean awaitCleaned(long offset) throws Exception {
        if (!partition.topic().equals(Topic.GROUP_METADATA_TOPIC_NAME)) {
            throw View.unanswered("LogCleaner.awaitCleaned");
        }
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", "localhost:" + node.brokerPort()))) {
            var topic = new ConfigResource(ConfigResource.Type.TOPIC, partition.topic());
            admin.incrementalAlterConfigs(Map.of(topic, List.of(set("segment.ms", "500"), set("min.cleanable.dirty.ratio", "0")))).all().get();
            node.await(() -> {
                admin.alterConsumerGroupOffsets("adapter", Map.of(partition, new OffsetAndMetadata(0))).all().get();
                return cleanedOffset() >= offset;
            });
        }
        return true;
    }

    private static AlterConfigOp set(String key, String value) {
        return new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
    }

    private long cleanedOffset() throws IOException {
        Path checkpoint = dir().toPath().resolveSibling("cleaner-offset-checkpoint");
        String prefix = partition.topic() + " " + partition.partition() + " ";
        List<String> lines = Files.exists(checkpoint) ? Files.readAllLines(checkpoint) : List.of();
        return lines.stream().filter(line -> line.startsWith(prefix)).mapToLong(line -> Long.parseLong(line.substring(prefix.length()))).sum();
    }
}
