import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.resolver.client.RegistryClientFacade;
import io.apicurio.registry.resolver.client.RegistryVersionCoordinates;
import io.apicurio.registry.serde.avro.AvroKafkaDeserializer;
import io.apicurio.registry.serde.avro.AvroKafkaSerializer;
import java.lang.reflect.Proxy;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.generic.GenericRecordBuilder;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Usage: Serdes BROKER REGISTRY. Writes the topic notes with three schemas, of which the last is not
 * compatible, and prints its records.
 *
 * <p>Apicurio's serdes have Confluent's wire format, but call only Apicurio's own API. So they get a
 * client of Confluent's API here.
 */
public class Serdes {
  static final ObjectMapper JSON = new ObjectMapper();
  static int status;

  static JsonNode call(String url, Object body) throws Exception {
    var http = (HttpURLConnection) URI.create(url).toURL().openConnection();
    if (System.getenv("LOGIN_HTTP") != null) {
      http.setRequestProperty("Authorization", System.getenv("LOGIN_HTTP"));
    }
    if (body != null) {
      http.setDoOutput(true);
      http.setRequestProperty("Content-Type", "application/vnd.schemaregistry.v1+json");
      JSON.writeValue(http.getOutputStream(), body);
    }
    status = http.getResponseCode();
    return JSON.readTree(http.getInputStream());
  }

  static RegistryClientFacade client(String url) {
    Class<?>[] facade = {RegistryClientFacade.class};
    return (RegistryClientFacade) Proxy.newProxyInstance(facade[0].getClassLoader(), facade, (self, method, args) -> switch (method.getName()) {
      case "createSchema" -> {
        var created = call(url + "/subjects/" + args[2] + "/versions", Map.of("schemaType", args[0], "schema", args[6]));
        System.out.println("version " + created.get("version"));
        long id = created.get("id").asLong();
        yield RegistryVersionCoordinates.create(id, id, null, (String) args[2], created.get("version").asText());
      }
      case "getSchemaByContentId" -> call(url + "/schemas/ids/" + args[0], null).get("schema").asText();
      case "getReferencesByContentId" -> List.of();
      case "close" -> null;
      default -> throw new UnsupportedOperationException(method.getName());
    });
  }

  static SchemaBuilder.FieldAssembler<org.apache.avro.Schema> note() {
    return SchemaBuilder.record("shop.Note").fields().requiredString("by");
  }

  public static void main(String[] args) throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest", "apicurio.registry.auto-register", "true");
    var serializer = new AvroKafkaSerializer<GenericRecord>(client(args[1]));
    serializer.configure(config, false);
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), serializer)) {
      for (var fields : List.of(note(), note().nullableInt("n", 7), note().nullableString("n", "seven"))) {
        producer.send(new ProducerRecord<>("notes", new GenericRecordBuilder(fields.endRecord()).set("by", "java").build())).get();
      }
    } catch (RuntimeException e) {
      System.out.println("refused " + (status >= 400 ? status : e));
    }
    var deserializer = new AvroKafkaDeserializer<GenericRecord>(client(args[1]));
    deserializer.configure(config, false);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), deserializer)) {
      var notes = new TopicPartition("notes", 0);
      consumer.assign(List.of(notes));
      for (long end = consumer.endOffsets(List.of(notes)).get(notes); consumer.position(notes) < end; ) {
        consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.print(record.value()));
      }
    }
    System.out.flush();
  }
}
