package adapter;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeoutException;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** Collects the cases of a job, in the form of results.go. */
final class Results implements TestExecutionListener {
    public record Case(String Name, String Outcome, long Millis, String Message) { }

    public record Result(String Class, String Method, List<Case> Cases) { }

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int MAX_MESSAGE = 600;

    private final Job job;
    private final Scope scope;
    private final Map<String, List<Case>> cases = new LinkedHashMap<>();
    private long began = System.nanoTime();
    private TestIdentifier running;

    Results(Job job, Scope scope) {
        this.job = job;
        this.scope = scope;
        job.methods().forEach(method -> cases.put(method.getName(), new ArrayList<>()));
    }

    @Override
    public synchronized void executionStarted(TestIdentifier test) {
        began = System.nanoTime();
        running = test;
        scope.unanswered.clear();
        scope.log.println("ADAPTER begins " + test.getDisplayName());
    }

    @Override
    public synchronized void executionSkipped(TestIdentifier test, String reason) {
        add(test, "skipped", reason);
    }

    @Override
    public synchronized void executionFinished(TestIdentifier test, TestExecutionResult result) {
        result.getThrowable().ifPresent(e -> e.printStackTrace(scope.log));
        switch (result.getStatus()) {
            case FAILED -> add(test, "failed", describe(result.getThrowable().orElseThrow()));
            case ABORTED -> add(test, "skipped", "an assumption does not hold");
            case SUCCESSFUL -> passed(test);
        }
    }

    /** A test that passes without a node says nothing about Ottla. */
    private void passed(TestIdentifier test) {
        if (test.isTest()) {
            add(test, scope.hadNode ? "passed" : "skipped", scope.hadNode ? "" : "it starts no node");
        }
    }

    /** What happens to a class counts for the methods that have no case, or else for all. */
    private void add(TestIdentifier test, String outcome, String message) {
        if (test != null && test.getSource().orElse(null) instanceof MethodSource source) {
            String name = test.getDisplayName().replace(source.getMethodName(), "").replaceAll(",BrokerListenerName=.*", "").trim();
            cases.get(source.getMethodName()).add(new Case(name, outcome, silence().toMillis(), message));
            return;
        }
        List<List<Case>> empty = cases.values().stream().filter(List::isEmpty).toList();
        (empty.isEmpty() ? cases.values() : empty).forEach(list -> list.add(new Case("(class)", outcome, 0, message)));
    }

    synchronized Duration silence() {
        return Duration.ofNanos(System.nanoTime() - began);
    }

    synchronized void failRemaining(Throwable e) {
        e.printStackTrace(scope.log);
        add(null, "failed", describe(e));
    }

    synchronized void giveUp(StackTraceElement[] where) {
        Throwable e = new TimeoutException("the adapter has given up");
        e.setStackTrace(where);
        executionFinished(running, TestExecutionResult.failed(e));
    }

    synchronized List<String> lines() throws IOException {
        List<String> lines = new ArrayList<>();
        for (var method : cases.entrySet()) {
            List<Case> list = method.getValue().isEmpty() ? List.of(new Case("", "failed", 0, "it did not run")) : method.getValue();
            lines.add(JSON.writeValueAsString(new Result(job.type().getName(), method.getKey(), list)));
        }
        return lines;
    }

    private String describe(Throwable e) {
        String text = linesInTest(e) + " " + shorten(e);
        Throwable cause = e;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        if (cause != e) {
            text += "; cause: " + shorten(cause);
        }
        return scope.unanswered.isEmpty() ? text : "the adapter has no " + scope.unanswered + " " + text;
    }

    private static List<String> linesInTest(Throwable e) {
        return Arrays.stream(e.getStackTrace())
            .filter(frame -> String.valueOf(frame.getFileName()).matches(".*Test\\.(java|scala)"))
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber())
            .limit(2)
            .toList();
    }

    private static String shorten(Throwable e) {
        String text = (e.getClass().getSimpleName() + ": " + e.getMessage()).replaceAll("\\s+", " ");
        return text.substring(0, Math.min(MAX_MESSAGE, text.length()));
    }
}
