package adapter;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;

/** Sends single requests in plaintext. */
final class Wire {
    static Socket dial(int port) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setTcpNoDelay(true);
        return socket;
    }

    static boolean accepts(int port) {
        try (Socket socket = dial(port)) {
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    static <R extends AbstractResponse> R ask(int port, AbstractRequest request) throws IOException {
        try (Socket socket = dial(port)) {
            socket.setSoTimeout(30_000);
            return ask(socket, request);
        }
    }

    @SuppressWarnings("unchecked")
    static <R extends AbstractResponse> R ask(Socket socket, AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "adapter", 1);
        ByteBuffer body = request.serializeWithHeader(header);
        ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + body.remaining());
        socket.getOutputStream().write(frame.putInt(body.remaining()).put(body).array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        return (R) AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
    }
}
