import java.io.FileInputStream;
import java.net.Authenticator;
import java.net.PasswordAuthentication;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The JDK's client against the HTTP listener: Https URL CA USER:PASSWORD. See TestHTTPS. */
public class Https {
    public static void main(String[] args) throws Exception {
        String url = args[0];
        String[] login = args[2].split(":");
        var builder = HttpClient.newBuilder().sslContext(trusting(args[1]));
        System.out.println(builder.build().send(to(url + "/subjects").build(), BodyHandlers.discarding()).statusCode());

        // It sends the password only after a challenge.
        HttpClient client = builder.authenticator(new Authenticator() {
            @Override
            protected PasswordAuthentication getPasswordAuthentication() {
                return new PasswordAuthentication(login[0], login[1].toCharArray());
            }
        }).build();
        String id = ask(client, post(url + "/subjects/alice-value/versions", "application/json", "{\"schema\": \"\\\"string\\\"\"}"))
            .replaceAll("(?s).*\"id\":(\\d+).*", "$1");
        ask(client, post(url + "/topics/alice", "application/vnd.kafka.avro.v2+json",
            "{\"value_schema_id\": " + id + ", \"records\": [{\"value\": \"from java\"}]}"));
        System.out.println(ask(client, to(url + "/topics/alice/records")));
    }

    static HttpRequest.Builder to(String url) {
        return HttpRequest.newBuilder(URI.create(url));
    }

    static HttpRequest.Builder post(String url, String type, String body) {
        return to(url).header("Content-Type", type).POST(BodyPublishers.ofString(body));
    }

    static String ask(HttpClient client, HttpRequest.Builder request) throws Exception {
        var response = client.send(request.build(), BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IllegalStateException(response + " " + response.body());
        }
        return response.body();
    }

    static SSLContext trusting(String file) throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null);
        try (var pem = new FileInputStream(file)) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }
}
