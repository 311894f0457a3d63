package adapter;

import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import kafka.cluster.Partition;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.server.HostedPartition;
import org.apache.kafka.storage.internals.log.FetchDataInfo;
import org.apache.kafka.storage.internals.log.LogCleaner;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.LogOffsetMetadata;
import org.apache.kafka.storage.internals.log.LogSegment;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;
import scala.jdk.javaapi.OptionConverters;

/** Views of partitions and their logs. Replica has the answers. */
final class LogViews {
    static LogManager logManager(Node node) {
        return View.of(LogManager.class)
            .on("getLog", args -> getLog(replica(node, args), args.length > 1 && (Boolean) args[1]))
            .on("liveLogDirs", () -> logDirs(node))
            .on("cleaner", () -> cleaner(node))
            .build();
    }

    static ReplicaManager replicaManager(Node node) {
        return View.of(ReplicaManager.class)
            .on("onlinePartition", args -> partition(replica(node, args)))
            .on("getPartition", args -> hosted(partition(replica(node, args))))
            .on("localLog", args -> OptionConverters.toScala(log(replica(node, args))))
            .on("getLog", args -> OptionConverters.toScala(log(replica(node, args))))
            .on("localLogOrException", args -> log(replica(node, args)).orElseThrow())
            .on("metadataCache", () -> Server.metadataCache(node))
            .on("logManager", () -> logManager(node))
            .build();
    }

    static List<File> logDirs(Node node) {
        return node.config().logDirs().stream().map(dir -> new File(dir).getAbsoluteFile()).toList();
    }

    private static Replica replica(Node node, Object[] args) {
        return new Replica(node, (TopicPartition) args[0]);
    }

    private static LogCleaner cleaner(Node node) {
        return View.of(LogCleaner.class).on("awaitCleaned", args -> replica(node, args).awaitCleaned((Long) args[1])).build();
    }

    private static Option<Partition> partition(Replica replica) {
        if (!replica.isOnline()) {
            return Option.empty();
        }
        int leader = replica.registration().leader;
        boolean leads = leader == replica.node().id;
        return Option.apply(View.of(Partition.class)
            .on("isLeader", () -> leads)
            .on("leaderIdIfLocal", () -> Option.apply(leads ? leader : null))
            .on("leaderReplicaIdOpt", () -> Option.apply(leader < 0 ? null : leader))
            .on("getLeaderEpoch", () -> replica.registration().leaderEpoch)
            .on("leaderLogIfLocal", () -> OptionConverters.toScala(log(replica).filter(log -> leads)))
            .on("log", () -> OptionConverters.toScala(log(replica)))
            .build());
    }

    private static HostedPartition<Partition> hosted(Option<Partition> partition) {
        return partition.isEmpty() ? new HostedPartition.None<>() : new HostedPartition.Online<>(partition.get());
    }

    private static Optional<UnifiedLog> getLog(Replica replica, boolean future) {
        if (future) {
            throw View.unanswered("future log");
        }
        return log(replica);
    }

    private static Optional<UnifiedLog> log(Replica replica) {
        if (replica.folder().isEmpty() && !replica.isOnline()) {
            return Optional.empty();
        }
        return Optional.of(View.of(UnifiedLog.class)
            .on("config", replica::config)
            .on("dir", replica::dir)
            .on("parentDir", () -> replica.dir().getParent())
            .on("numberOfSegments", () -> Math.max(1, replica.segments().size()))
            .on("logSegments", () -> replica.segments().stream().map(LogViews::segment).toList())
            .on("logEndOffset", replica::endOffset)
            .on("logStartOffset", () -> replica.fetchAtEnd().logStartOffset())
            .on("highWatermark", () -> replica.fetchAtEnd().highWatermark())
            .on("roll", () -> null) // awaitCleaned does it
            .build());
    }

    private static LogSegment segment(File file) {
        return View.of(LogSegment.class)
            .on("size", () -> (int) file.length())
            .on("log", () -> FileRecords.open(file, false))
            .on("read", args -> read(FileRecords.open(file, false), (Long) args[0]))
            .build();
    }

    private static FetchDataInfo read(FileRecords records, long offset) throws IOException {
        FileRecords.LogOffsetPosition at = records.searchForOffsetFromPosition(offset, 0);
        return at == null ? null : new FetchDataInfo(new LogOffsetMetadata(offset), records.slice(at.position, Integer.MAX_VALUE));
    }
}
