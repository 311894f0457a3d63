package adapter;

import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** One method, or those of a class that share a cluster. It runs in a Scope of its own. */
record Job(Class<?> type, List<Method> methods, Path logs) {
    /** The time after which a single case is given up. */
    private static final Duration LIMIT = Duration.ofMinutes(4);

    /** Jobs with the same lock do not run side by side. Null is no lock. */
    String lock() {
        if (methods.get(0).getName().matches(".*(Intercept|ClusterResourceListener|EndToEndWith|WithClientId).*")) {
            return "the static counters of Kafka's mocks, and names in JMX";
        }
        if (type.getSimpleName().matches(".*Ssl.*|.*EndToEndAuthorization.*")) {
            return "the processor, which many handshakes of TLS at once would overload";
        }
        // The tests of these classes keep the processor busy, and time out beside each other.
        return type.getName().matches(".*(\\.streams\\.|Bounce|Reassign|\\.ResetIntegration|ConsumerAssignors).*") ? type.getName() : null;
    }

    /** Returns a line of JSON for each method. */
    List<String> run() throws IOException, InterruptedException {
        try (Scope scope = new Scope(logs.resolve(name() + ".log"))) {
            Results results = new Results(this, scope);
            Thread thread = new Thread(() -> execute(scope, results));
            thread.setUncaughtExceptionHandler((t, e) -> results.failRemaining(e));
            thread.start();
            while (thread.isAlive() && results.silence().compareTo(LIMIT) < 0) {
                thread.join(LIMIT.toMillis() / 20);
            }
            if (thread.isAlive()) {
                results.giveUp(thread.getStackTrace());
                thread.interrupt();
            }
            return results.lines();
        }
    }

    private String name() {
        return methods.size() == 1 ? type.getName() + "." + methods.get(0).getName() : type.getName();
    }

    private void execute(Scope scope, Results results) {
        scope.enter();
        scope.wantsMetrics = Metrics.areReadBy(type);
        var selectors = methods.stream().map(method -> DiscoverySelectors.selectMethod(type, method)).toList();
        // Kafka's own filter would drop the tests that its build has marked as flaky or new.
        var config = LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build();
        LauncherFactory.create(config).execute(LauncherDiscoveryRequestBuilder.request().selectors(selectors).build(), results);
    }
}
