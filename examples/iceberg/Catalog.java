import java.net.InetSocketAddress;
import java.nio.file.Path;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.hadoop.HadoopCatalog;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.server.Server;

/** A REST catalog for trying things out, without logins. Its tables are in the folder "warehouse". */
public class Catalog {
    public static void main(String[] args) throws Exception {
        var tables = new HadoopCatalog(new Configuration(), Path.of("warehouse").toAbsolutePath().toString());
        var handler = new ServletContextHandler();
        handler.addServlet(new RESTCatalogServlet(new RESTCatalogAdapter(tables)), "/*");

        var server = new Server(new InetSocketAddress("127.0.0.1", 8181));
        server.setHandler(handler);
        server.start();
        System.out.println("the catalog is at " + server.getURI());
        server.join();
    }
}
