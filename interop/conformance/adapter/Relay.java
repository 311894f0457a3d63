package adapter;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslHandshakeRequest;

/** A plaintext port in front of a listener with SASL/PLAIN. It logs each connection in as the same user. */
final class Relay {
    static final String PASSWORD = "secret";

    private interface Task {
        void run() throws IOException;
    }

    final int port = Ports.next();
    private final ServerSocket server = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
    private final int target;
    private final String user;

    Relay(int target, String user) throws IOException {
        this.target = target;
        this.user = user;
        untilClosed(this::accept);
    }

    void close() {
        untilClosed(server::close);
    }

    private void accept() throws IOException {
        while (true) {
            Socket client = server.accept();
            untilClosed(() -> serve(client));
        }
    }

    private void serve(Socket client) throws IOException {
        try (client; Socket node = Wire.dial(target)) {
            client.setTcpNoDelay(true);
            logIn(node);
            untilClosed(() -> copy(client, node));
            copy(node, client);
        }
    }

    private void logIn(Socket node) throws IOException {
        byte[] credentials = ("\0" + user + "\0" + PASSWORD).getBytes();
        Wire.ask(node, new SaslHandshakeRequest(new SaslHandshakeRequestData().setMechanism("PLAIN"), (short) 1));
        Wire.ask(node, new SaslAuthenticateRequest(new SaslAuthenticateRequestData().setAuthBytes(credentials), (short) 1));
    }

    private static void copy(Socket from, Socket to) throws IOException {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        }
    }

    private static void untilClosed(Task task) {
        Runnable quietly = () -> {
            try {
                task.run();
            } catch (IOException closed) {
                // The other side learns it from its own socket.
            }
        };
        new Thread(quietly, "relay").start();
    }
}
