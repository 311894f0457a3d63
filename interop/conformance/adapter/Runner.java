package adapter;

import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;

/** Runner LOGS PARALLEL reads lines CLASS#METHOD, runs them side by side, and prints a line of JSON for each. */
public final class Runner {
    private static final PrintStream RESULTS = System.out;
    static final PrintStream CONSOLE = System.err;

    private final List<Job> waiting = new ArrayList<>();
    private final Set<String> heldLocks = new HashSet<>();

    public static void main(String[] args) throws Exception {
        Globals.captureOutput();
        Runner runner = new Runner();
        byClass(Discovery.input()).forEach((type, methods) -> runner.plan(type, methods, Path.of(args[0])));
        List<Thread> workers = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            workers.add(new Thread(runner::work));
        }
        workers.forEach(Thread::start);
        for (Thread worker : workers) {
            worker.join();
        }
        Runtime.getRuntime().halt(0); // tests leave threads and shutdown hooks behind
    }

    private static Map<Class<?>, Set<String>> byClass(List<String> tests) throws ClassNotFoundException {
        Map<Class<?>, Set<String>> methods = new LinkedHashMap<>();
        for (String test : tests) {
            String[] parts = test.split("#");
            methods.computeIfAbsent(Discovery.load(parts[0]), type -> new HashSet<>()).add(parts[1]);
        }
        return methods;
    }

    private void plan(Class<?> type, Set<String> names, Path logs) {
        List<Method> methods = Discovery.tests(type).stream().filter(method -> names.contains(method.getName())).toList();
        if (sharesCluster(type)) {
            waiting.add(new Job(type, methods, logs));
            return;
        }
        for (String name : methods.stream().map(Method::getName).distinct().toList()) {
            waiting.add(new Job(type, methods.stream().filter(method -> method.getName().equals(name)).toList(), logs));
        }
    }

    /** Before and after all tests, Kafka's Scala harness only looks for leaked threads. */
    private static boolean sharesCluster(Class<?> type) {
        return Stream.of(BeforeAll.class, AfterAll.class)
            .flatMap(once -> AnnotationSupport.findAnnotatedMethods(type, once, HierarchyTraversalMode.TOP_DOWN).stream())
            .anyMatch(method -> !method.getDeclaringClass().getName().startsWith("kafka."));
    }

    private void work() {
        try {
            for (Job job = next(); job != null; job = next()) {
                job.run().forEach(RESULTS::println);
                release(job);
                if (RESULTS.checkError()) {
                    throw new IllegalStateException("nobody reads the results");
                }
            }
        } catch (Throwable e) {
            e.printStackTrace(CONSOLE);
            Runtime.getRuntime().halt(1);
        }
    }

    /** Returns null if each job that is left waits for another worker, which will then run it. */
    private synchronized Job next() {
        for (int i = 0; i < waiting.size(); i++) {
            String lock = waiting.get(i).lock();
            if (lock == null || heldLocks.add(lock)) {
                return waiting.remove(i);
            }
        }
        return null;
    }

    private synchronized void release(Job job) {
        heldLocks.remove(job.lock());
    }
}
