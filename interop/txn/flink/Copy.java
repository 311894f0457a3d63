import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies the topic "in" to "out" exactly once. Arguments: the brokers, the naming of transactions,
 * the folder of checkpoints, and perhaps one of them to restore.
 */
public class Copy {
  public static void main(String[] args) throws Exception {
    Configuration config = Configuration.fromMap(Map.of(
        "execution.checkpointing.interval", "500ms",
        "execution.checkpointing.dir", Path.of(args[2]).toUri().toString(),
        "execution.checkpointing.create-subdir", "false",
        "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
        "restart-strategy.type", "none", // a restart would hide an error of the brokers
        "jobmanager.bind-host", "127.0.0.1",
        "taskmanager.bind-host", "127.0.0.1",
        "rest.bind-address", "127.0.0.1"));
    if (args.length > 3) {
      config.setString("execution.state-recovery.path", args[3]);
    }
    KafkaSource<String> source = KafkaSource.<String>builder()
        .setBootstrapServers(args[0])
        .setTopics("in")
        .setGroupId("copy")
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    KafkaSink<String> sink = KafkaSink.<String>builder()
        .setBootstrapServers(args[0])
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("copy")
        .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[1]))
        .setProperty("transaction.timeout.ms", "900000") // Flink's hour is above the brokers' default limit
        .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic("out").setValueSerializationSchema(new SimpleStringSchema()).build())
        .build();
    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(2, config);
    env.fromSource(source, WatermarkStrategy.noWatermarks(), "in").map(new Stall(args[2])).sinkTo(sink);
    env.execute();
  }

  /**
   * Slows the records, so that faults meet open transactions. Once the file "stall" exists, it blocks
   * the sink's thread between a checkpoint and the commit of its transaction, and writes "stalled".
   */
  static class Stall implements MapFunction<String, String>, CheckpointedFunction {
    private final String folder;
    private boolean written;
    private long checkpoint;

    Stall(String folder) {
      this.folder = folder;
    }

    @Override
    public String map(String value) throws Exception {
      do {
        LockSupport.parkNanos(checkpoint == 0 ? 500_000 : 50_000_000);
        if (checkpoint > 0 && Files.exists(Path.of(folder, "chk-" + checkpoint, "_metadata"))) {
          Files.writeString(Path.of(folder, "stalled"), "");
        }
      } while (checkpoint > 0);
      written = true;
      return value;
    }

    @Override
    public void snapshotState(FunctionSnapshotContext context) {
      if (written && Files.exists(Path.of(folder, "stall"))) {
        checkpoint = context.getCheckpointId();
      }
      written = false;
    }

    @Override
    public void initializeState(FunctionInitializationContext context) {}
  }
}
