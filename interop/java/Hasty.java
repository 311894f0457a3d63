import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes about 2,000 numbered records a second with acks=1, until its input has a line. Prints the
 * value of each acknowledged record, and the milliseconds that it took. Arguments: TOPIC BOOTSTRAP.
 */
public class Hasty {
    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[1], "acks", "1");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (long n = 0; System.in.available() == 0; n++) {
                String value = "java-" + n;
                long sent = System.nanoTime();
                producer.send(new ProducerRecord<>(args[0], value, value), (metadata, error) -> {
                    if (error == null) {
                        System.out.println(value + " " + (System.nanoTime() - sent) / 1_000_000);
                    }
                });
                Thread.sleep(n % 2);
            }
        }
    }
}
