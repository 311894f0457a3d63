import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes six orders to the topic "orders". */
public class OrderProducer {
    record Order(int id, String customer, String item) {}

    record Sent(String key, Future<RecordMetadata> result) {}

    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv().getOrDefault("BOOTSTRAP_SERVERS", "localhost:9092"));
        config.put("acks", "all"); // wait for all in-sync replicas
        config.put("enable.idempotence", "true"); // retries write nothing twice

        var json = new ObjectMapper();
        var items = List.of("tea", "milk", "bread", "rice", "salt", "oil");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            var pending = new ArrayList<Sent>();
            for (int i = 0; i < items.size(); i++) {
                var order = new Order(i + 1, "customer-" + (i % 3 + 1), items.get(i));
                // Records with the same key go to the same partition, and so stay in order.
                var record = new ProducerRecord<>("orders", order.customer(), json.writeValueAsString(order));
                pending.add(new Sent(record.key(), producer.send(record)));
            }
            // send only queues a record. Waiting afterwards lets the client send them in batches.
            for (var sent : pending) {
                var written = sent.result().get(); // throws if the order was not acknowledged
                System.out.printf("wrote %s to partition %d at offset %d%n", sent.key(), written.partition(), written.offset());
            }
        }
    }
}
