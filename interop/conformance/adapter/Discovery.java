package adapter;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.List;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;

/** Reads the names of classes, and prints their tests as CLASS#METHOD. */
public final class Discovery {
    public static void main(String[] args) {
        for (String name : input()) {
            try {
                tests(load(name)).forEach(method -> System.out.println(name + "#" + method.getName()));
            } catch (ClassNotFoundException e) {
                System.err.println("the jars have no class " + name);
            }
        }
    }

    static List<String> input() {
        return new BufferedReader(new InputStreamReader(System.in)).lines().toList();
    }

    static Class<?> load(String name) throws ClassNotFoundException {
        return Class.forName(name, false, Discovery.class.getClassLoader());
    }

    /** Beside tests with @ClusterTest, a plain test has no cluster. It is left out. */
    static List<Method> tests(Class<?> type) {
        List<Method> all = AnnotationSupport.findAnnotatedMethods(type, Testable.class, HierarchyTraversalMode.TOP_DOWN);
        List<Method> withCluster = all.stream().filter(Discovery::isClusterTest).toList();
        return withCluster.isEmpty() ? all : withCluster;
    }

    private static boolean isClusterTest(Method method) {
        return Arrays.stream(method.getAnnotations())
            .anyMatch(annotation -> annotation.annotationType().getSimpleName().startsWith("ClusterTe"));
    }
}
