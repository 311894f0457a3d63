import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import org.apache.avro.Schema;

/** Reads a schema from each line, and prints its text or "!" and why it is invalid. */
public class Schemas {
  public static void main(String[] args) throws Exception {
    var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    try (var out = new PrintWriter(System.out, false, UTF_8)) {
      for (String line; (line = in.readLine()) != null; ) {
        try {
          // Registries and serializers do not check defaults.
          out.println(new Schema.Parser().setValidateDefaults(false).parse(line));
        } catch (RuntimeException e) {
          out.println("!" + e.toString().lines().findFirst().orElse(""));
        }
      }
    }
  }
}
