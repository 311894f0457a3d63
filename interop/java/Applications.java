import java.io.BufferedReader;
import java.io.FileReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs one client for each role. interop/migration/trip_clients_test.go has the commands. */
public class Applications {
    private static final Duration POLL = Duration.ofSeconds(1);

    interface Role {
        List<Long> call(String[] command) throws Exception;
    }

    public static void main(String[] args) {
        for (int i = 2; i < args.length; i++) {
            String role = args[i];
            int fd = 2 * i - 1;
            new Thread(() -> serve(fd, Secured.at(args[0]), args[1], role)).start();
        }
    }

    static void serve(int fd, Map<String, Object> config, String topic, String role) {
        try (var in = new BufferedReader(new FileReader("/dev/fd/" + fd)); var out = new PrintStream("/dev/fd/" + (fd + 1))) {
            config.put("client.id", "java-" + role);
            Role client = switch (role) {
                case "idempotent", "transactional" -> producer(config, topic, role.equals("transactional"));
                case "share" -> shareConsumer(config, topic);
                default -> consumer(config, topic, role);
            };
            for (String line; (line = in.readLine()) != null; out.flush()) {
                try {
                    out.println(client.call(line.split(" ")));
                } catch (Exception e) {
                    out.println((e + " " + e.getCause()).replace('\n', ' '));
                }
            }
        } catch (Exception e) {
            e.printStackTrace();
        }
        System.exit(1);
    }

    static Role producer(Map<String, Object> config, String topic, boolean transactional) {
        if (transactional) {
            config.put("transactional.id", config.get("client.id"));
        }
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        if (transactional) {
            producer.initTransactions();
        }
        return command -> {
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            switch (command[0]) {
                case "begin" -> producer.beginTransaction();
                case "commit" -> producer.commitTransaction();
                case "abort" -> producer.abortTransaction();
                default -> {
                    for (int i = 1; i < command.length; i++) {
                        sent.add(producer.send(new ProducerRecord<>(topic, i - 1, null, command[i])));
                    }
                }
            }
            List<Long> offsets = new ArrayList<>();
            for (var result : sent) {
                offsets.add(result.get().offset());
            }
            return offsets;
        };
    }

    static Role consumer(Map<String, Object> config, String topic, String protocol) {
        config.putAll(Map.of("group.id", config.get("client.id"), "group.protocol", protocol,
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed"));
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return command -> {
            if (command[0].equals("poll")) {
                return numbers(consumer.poll(POLL));
            }
            consumer.commitSync();
            return List.of();
        };
    }

    static Role shareConsumer(Map<String, Object> config, String topic) {
        config.put("group.id", config.get("client.id"));
        var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return command -> {
            if (command[0].equals("poll")) {
                return numbers(consumer.poll(POLL));
            }
            for (var error : consumer.commitSync().values()) {
                if (error.isPresent()) {
                    throw error.get();
                }
            }
            return List.of();
        };
    }

    static List<Long> numbers(ConsumerRecords<String, String> records) {
        List<Long> numbers = new ArrayList<>();
        records.forEach(r -> numbers.addAll(List.of((long) r.partition(), r.offset(), Long.parseLong(r.value().strip()))));
        return numbers;
    }
}
