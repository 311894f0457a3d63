import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Ships the orders of the topic "orders" as a member of a share group, until Ctrl-C.
 *
 * <p>The group's configs say how long a failed order waits, and whether the orders of a customer stay in sequence.
 */
public class OrderWorker {
    record Order(int id, String customer, String item) {}

    private static final ObjectMapper JSON = new ObjectMapper();
    private static volatile boolean stopping;

    public static void main(String[] args) {
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv().getOrDefault("BOOTSTRAP_SERVERS", "localhost:9092"));
        config.put("group.id", "shipping");
        config.put("share.acknowledgement.mode", "explicit"); // otherwise the next poll accepts failed orders too

        // After Ctrl-C the JVM lives only as long as its hooks, so this one waits for the loop.
        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            closed.join();
        }));

        // Closing the consumer sends the last acknowledgements, and releases the records that it still holds.
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            // Without this callback, nothing tells the worker that a lock has expired.
            consumer.setAcknowledgementCommitCallback((offsets, error) -> {
                if (error != null) {
                    System.err.printf("not acknowledged, so %s may come again: %s%n", offsets, error);
                }
            });
            consumer.subscribe(List.of("orders"));
            while (!stopping) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    consumer.acknowledge(record, handle(record)); // the next poll sends it
                }
            }
        } finally {
            closed.complete(null);
        }
    }

    /** Releases a record if another try may help, and rejects it if none will. */
    private static AcknowledgeType handle(ConsumerRecord<String, String> record) {
        Order order = parse(record.value());
        if (order == null) {
            System.err.printf("partition %d, offset %d is no order%n", record.partition(), record.offset());
            return AcknowledgeType.REJECT;
        }
        int delivery = record.deliveryCount().orElseThrow();
        try {
            ship(order, delivery);
            return AcknowledgeType.ACCEPT;
        } catch (IOException e) {
            System.err.printf("order %d failed in delivery %d: %s%n", order.id(), delivery, e.getMessage());
            return AcknowledgeType.RELEASE;
        }
    }

    /** Stands for your work. It may get an order again that it has finished. */
    private static void ship(Order order, int delivery) throws IOException {
        if ("milk".equals(order.item()) && delivery < 3) {
            throw new IOException("no milk in stock");
        }
        System.out.printf("shipped order %d: %s for %s%n", order.id(), order.item(), order.customer());
    }

    /** Returns null if the value is no order. */
    private static Order parse(String value) {
        try {
            return value == null ? null : JSON.readValue(value, Order.class);
        } catch (JsonProcessingException e) {
            return null;
        }
    }
}
