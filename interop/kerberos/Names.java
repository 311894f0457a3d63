import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/** Prints a file of rules, principals and users again, with Kafka's users. "-" is a refusal. */
public class Names {
    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            String[] row = line.split("\t");
            String user;
            try {
                user = KerberosShortNamer.fromUnparsedRules("TEST", List.of(row[0].split(","))).shortName(KerberosName.parse(row[1]));
            } catch (Exception e) {
                user = "-";
            }
            System.out.write((row[0] + "\t" + row[1] + "\t" + user + "\n").getBytes("UTF-8"));
        }
        System.out.flush();
    }
}
