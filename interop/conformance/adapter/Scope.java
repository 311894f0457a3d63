package adapter;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;

/** The state of one running job. The threads that its tests start inherit it. */
public final class Scope implements AutoCloseable {
    private static final InheritableThreadLocal<Scope> CURRENT = new InheritableThreadLocal<>();
    private static final Scope OUTSIDE = new Scope(null, Runner.CONSOLE);

    /** What a test takes for the global state of the JVM; see Globals. */
    final Map<String, Object> globals = Collections.synchronizedMap(new HashMap<>());
    final List<Node> nodes = new CopyOnWriteArrayList<>();
    /** The methods of Kafka's server that the running case has called in vain. */
    final Set<String> unanswered = ConcurrentHashMap.newKeySet();
    /** The tests and the nodes append to the same log. */
    final Path logFile;
    final PrintStream log;
    /** Whether the nodes serve /metrics. */
    volatile boolean wantsMetrics;
    int keysTaken;
    volatile boolean hadNode;
    volatile boolean closed;

    Scope(Path logFile) throws IOException {
        this(logFile, new PrintStream(new FileOutputStream(Files.writeString(logFile, "").toFile(), true), true));
    }

    private Scope(Path logFile, PrintStream log) {
        this.logFile = logFile;
        this.log = log;
    }

    public static Scope current() {
        return CURRENT.get() == null ? OUTSIDE : CURRENT.get();
    }

    void enter() {
        CURRENT.set(this);
    }

    public void killNodes() {
        nodes.forEach(Node::kill);
    }

    @Override
    public void close() {
        closed = true;
        killNodes();
        nodes.forEach(Node::forget);
        nodes.clear();
        log.close();
    }
}
