import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.rest.RESTCatalog;

/** Prints the rows of the table shop.orders. It does not talk to Ottla. */
public class ReadTable {
    public static void main(String[] args) throws Exception {
        try (var catalog = new RESTCatalog()) {
            catalog.setConf(new Configuration());
            catalog.initialize("example", Map.of("uri", "http://127.0.0.1:8181"));
            try (var rows = IcebergGenerics.read(catalog.loadTable(TableIdentifier.of("shop", "orders"))).build()) {
                for (var row : rows) {
                    System.out.printf("order %s: %s for %s%n", row.getField("id"), row.getField("item"), row.getField("customer"));
                }
            }
        }
    }
}
