package adapter;

import java.io.File;
import java.io.OutputStream;
import java.io.PrintStream;
import java.security.URIParameter;
import java.util.Map;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.utils.internals.Exit;

/** Gives each Scope its own copy of the global state that tests change, so that they can run side by side. */
public final class Globals {
    static final String JAAS_FILE = "java.security.auth.login.config";

    /** Agent redirects the calls of System's methods with these names. */
    public static final class OfSystem {
        public static void setOut(PrintStream stream) {
            values().put("out", stream == System.out ? null : stream);
        }

        public static void setErr(PrintStream stream) {
            values().put("err", stream == System.err ? null : stream);
        }

        public static String getProperty(String key) {
            return key.equals(JAAS_FILE) ? (String) values().get(key) : System.getProperty(key);
        }

        public static String setProperty(String key, String value) {
            return key.equals(JAAS_FILE) ? (String) values().put(key, value) : System.setProperty(key, value);
        }

        public static String clearProperty(String key) {
            return key.equals(JAAS_FILE) ? (String) values().remove(key) : System.clearProperty(key);
        }
    }

    /** The same for the Configuration of JAAS. */
    public static final class OfConfiguration {
        public static void setConfiguration(Configuration configuration) {
            values().put("jaas", configuration);
        }

        public static Configuration getConfiguration() throws Exception {
            if (values().get("jaas") instanceof Configuration configuration) {
                return configuration;
            }
            if (values().get(JAAS_FILE) instanceof String file) {
                return Configuration.getInstance("JavaLoginConfig", new URIParameter(new File(file).toURI()));
            }
            return Configuration.getConfiguration();
        }
    }

    public static Map<String, Object> values() {
        return Scope.current().globals;
    }

    /** Returns the scope's value of a static field. The first caller sets it. */
    public static Object field(String name, Object initial) {
        return values().computeIfAbsent(name, key -> initial);
    }

    /** No test may end the JVM. */
    public static Exit.Procedure exitProcedure(String name) {
        if (values().get(name) instanceof Exit.Procedure own && !own.getClass().getName().startsWith(Exit.class.getName())) {
            return own;
        }
        return (code, message) -> {
            throw new IllegalStateException("exit(" + code + ") " + message);
        };
    }

    static void captureOutput() {
        System.setOut(scoped("out"));
        System.setErr(scoped("err"));
    }

    private static PrintStream scoped(String name) {
        OutputStream forward = new OutputStream() {
            @Override
            public void write(int b) {
                target(name).write(b);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) {
                target(name).write(bytes, offset, length);
            }
        };
        return new PrintStream(forward, true) {
            @Override
            public void close() { } // other scopes still write
        };
    }

    private static PrintStream target(String name) {
        return values().get(name) instanceof PrintStream own ? own : Scope.current().log;
    }
}
