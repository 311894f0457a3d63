import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image of the argument, and reads a record back from outside and inside its network. */
public class RoundTrip {
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("apache/kafka");
        try (var network = Network.newNetwork();
                var kafka = new KafkaContainer(image).withNetwork(network).withListener("kafka:19092")) {
            kafka.withCreateContainerCmdModifier(c -> c.getHostConfig().withCgroupParent(".")); // as podmanRun
            kafka.start();
            Map<String, Object> settings =
                    Map.of("bootstrap.servers", kafka.getBootstrapServers(), "group.id", "g", "auto.offset.reset", "earliest");
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                producer.send(new ProducerRecord<>("t", "hello")).get();
                consumer.subscribe(List.of("t"));
                consumer.poll(Duration.ofMinutes(2)).forEach(r -> System.out.println("outside: " + r.value()));
            }
            var inside = kafka.execInContainer("/opt/kafka/bin/kafka-console-consumer.sh",
                    "--bootstrap-server", "kafka:19092", "--topic", "t", "--from-beginning", "--max-messages", "1");
            System.out.println("inside: " + inside.getStdout() + inside.getStderr());
        }
    }
}
