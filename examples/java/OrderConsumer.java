import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads the topic "orders" as a member of a group, until Ctrl-C. */
public class OrderConsumer {
    record Order(int id, String customer, String item) {}

    private static final ObjectMapper JSON = new ObjectMapper();
    private static volatile boolean stopping;

    public static void main(String[] args) {
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv().getOrDefault("BOOTSTRAP_SERVERS", "localhost:9092"));
        config.put("group.id", "billing-java");
        config.put("auto.offset.reset", "earliest"); // where a new group begins
        config.put("enable.auto.commit", "false");

        // After Ctrl-C the JVM lives only as long as its hooks, so this one waits for the loop.
        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            closed.join();
        }));

        // Closing the consumer leaves the group, so that others take over at once.
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (!stopping) {
                var records = consumer.poll(Duration.ofSeconds(1));
                if (records.isEmpty()) {
                    continue;
                }
                for (var record : records) {
                    bill(parse(record));
                }
                try {
                    consumer.commitSync(); // after the work, so that a crash loses no order
                } catch (CommitFailedException | RebalanceInProgressException | TimeoutException e) {
                    System.err.println("not committed, so orders may come again: " + e);
                }
            }
        } finally {
            closed.complete(null);
        }
    }

    /** Stands for your work. After a crash it may get an order a second time. */
    private static void bill(Order order) {
        System.out.printf("billed order %d: %s for %s%n", order.id(), order.item(), order.customer());
    }

    private static Order parse(ConsumerRecord<String, String> record) {
        try {
            return JSON.readValue(record.value(), Order.class);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException("partition %d, offset %d is no order".formatted(record.partition(), record.offset()), e);
        }
    }
}
