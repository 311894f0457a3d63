package adapter;

import java.io.ByteArrayInputStream;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.nio.charset.StandardCharsets;
import java.security.ProtectionDomain;
import java.util.List;
import javassist.ClassPool;
import javassist.CtClass;

/**
 * Rewrites Kafka's classes while they load. Patches says how. The servers then call Server, which
 * starts a Node for each and answers the tests' looks inside. Runner runs the tests.
 */
public final class Agent implements ClassFileTransformer {
    private final ClassPool pool = new ClassPool(true);

    public static void premain(String args, Instrumentation instrumentation) {
        instrumentation.addTransformer(new Agent());
    }

    @Override
    public byte[] transform(ClassLoader loader, String name, Class<?> redefined, ProtectionDomain domain, byte[] bytes) {
        if (name == null || redefined != null || !name.contains("kafka/") || name.contains("Mockito")) {
            return null;
        }
        String jar = String.valueOf(domain.getCodeSource() == null ? null : domain.getCodeSource().getLocation());
        List<Patches.Patch> patches = Patches.of(name.replace('/', '.'), jar, new String(bytes, StandardCharsets.ISO_8859_1));
        try {
            return patches.isEmpty() ? null : apply(patches, bytes);
        } catch (Exception e) {
            // The JVM would load the class as it is, and tests would pass on Kafka's own server.
            Runner.CONSOLE.println("cannot patch " + name + ": " + e);
            Runtime.getRuntime().halt(1);
            return null;
        }
    }

    private synchronized byte[] apply(List<Patches.Patch> patches, byte[] bytes) throws Exception {
        CtClass type = pool.makeClass(new ByteArrayInputStream(bytes), false);
        for (Patches.Patch patch : patches) {
            patch.apply(type);
        }
        return type.toBytecode();
    }
}
