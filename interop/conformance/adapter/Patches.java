package adapter;

import static java.util.Map.entry;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.CodeConverter;
import javassist.CtClass;
import javassist.CtConstructor;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.expr.ExprEditor;
import javassist.expr.FieldAccess;
import javassist.expr.MethodCall;
import javassist.expr.NewExpr;

/** Every change of Kafka's classes, except those in OlderJars. */
final class Patches {
    interface Patch {
        void apply(CtClass type) throws Exception;
    }

    private static final String KAFKA = "org.apache.kafka.";

    /** Ottla in the place of Kafka's server. */
    private static final Map<String, Patch> SERVERS = Map.ofEntries(
        entry("kafka.server.BrokerServer", Patches::replaceServer),
        entry("kafka.server.ControllerServer", Patches::replaceServer),
        entry(KAFKA + "raft.KafkaRaftClient", Patches::allowView),
        entry(KAFKA + "controller.QuorumController", Patches::allowView),
        entry(KAFKA + "common.test.PreboundSocketFactoryManager",
            body("getOrCreatePortForListener", "return adapter.Ports.reserve(getOrCreateSocketFactory($1), $2);")),
        // Nobody reads the folders of a cluster that has ended, so it needs no controlled shutdown.
        entry(KAFKA + "common.test.KafkaClusterTestKit",
            before("close", "if (deleteOnClose) { adapter.Node.kill(brokers.values()); adapter.Node.kill(controllers.values()); }")),
        entry("kafka.integration.KafkaServerTestHarness", before("tearDown", "adapter.Scope.current().killNodes();")));

    /** What Ottla does not have, by design. */
    private static final Map<String, Patch> SUBSTITUTES = Map.ofEntries(
        // Clusters begin at the newest released level.
        entry(KAFKA + "server.common.MetadataVersion", body("latestTesting", "return LATEST_PRODUCTION;")),
        entry(KAFKA + "common.test.api.ClusterConfig$Builder",
            before("setMetadataVersion", "if (!$1.isProduction()) $1 = " + KAFKA + "server.common.MetadataVersion.LATEST_PRODUCTION;")),
        // The suites have no test with Kerberos, so the jars of Kafka's KDC are not installed.
        entry("kafka.api.SaslSetup", replaceCall("createConfig", "$_ = null;")),
        // Ottla takes no host name from a common name.
        entry(KAFKA + "test.TestSslUtils$CertificateBuilder", Patches::addHostName),
        // Every principal is a User.
        entry(KAFKA + "clients.security.GroupAuthorizerIntegrationTest", Patches::makeUsers),
        // These two read the JVM's metrics.
        entry(KAFKA + "server.UncleanLeaderElectionTest", body("getLeaderElectionCount", "return adapter.Metrics.uncleanElections();")),
        entry("kafka.api.EndToEndAuthorizationTest", body("confirmReauthenticationMetrics", "adapter.Metrics.assertNoFailedReauthentication();")));

    /** Tests run side by side in one JVM. */
    private static final Map<String, Patch> SCOPES = Map.ofEntries(
        // Checks for leaked threads would see those of other tests.
        entry(KAFKA + "common.test.junit.ClusterTestExtensions", body("beforeEach", "{}")),
        entry("kafka.server.QuorumTestHarness$", body("verifyNoUnexpectedThreads", "{}")),
        entry(KAFKA + "common.utils.internals.Exit", Patches::scopeExit),
        entry(KAFKA + "common.security.authenticator.LoginManager", scopeFields("_INSTANCES", "new java.util.HashMap()")),
        entry(KAFKA + "connect.integration.RuntimeHandles", scopeFields("INSTANCE", "new " + KAFKA + "connect.integration.RuntimeHandles()")));

    /** These would take most of the CPU time of a run. */
    private static final Map<String, Patch> SAVINGS = Map.ofEntries(
        // The kit would make certificates for each cluster.
        entry(KAFKA + "common.test.KafkaClusterTestKit$Builder", replaceCall("createSslConfig",
            "$_ = (brokerSecurityProtocol + controllerSecurityProtocol).contains(\"SSL\") ? $proceed() : java.util.Collections.emptyMap();")),
        entry(KAFKA + "test.TestSslUtils", body("generateKeyPair", "return adapter.Keys.next($1);")),
        // Each worker of Connect would search all jars for plugins.
        entry(KAFKA + "connect.runtime.WorkerConfig",
            body("pluginDiscovery", "return " + KAFKA + "connect.runtime.isolation.PluginDiscoveryMode.SERVICE_LOAD;")));

    /** The methods of a server that only return what its constructor got. */
    private static final Set<String> KEPT = Set.of("sharedServer", "config", "time", "clusterId", "bootstrapMetadata", "configSchema",
        "logContext", "lock", "logIdent", "logger", "loggerName", "socketServerFirstBoundPortFuture", "brokerFeatures");

    private static final List<String> GLOBAL_STATE = List.of("\6setOut", "\6setErr", Globals.JAAS_FILE, "auth/login/Configuration");

    /** content is the class file, in which the names that it uses can be found. */
    static List<Patch> of(String name, String jar, String content) {
        List<Patch> patches = new ArrayList<>();
        if (OlderJars.contain(jar)) {
            patches.add(OlderJars::patch);
        }
        if (GLOBAL_STATE.stream().anyMatch(content::contains)) {
            patches.add(Patches::scopeGlobals);
        }
        for (Map<String, Patch> table : List.of(SERVERS, SUBSTITUTES, SCOPES, SAVINGS)) {
            if (table.containsKey(name)) {
                patches.add(table.get(name));
            }
        }
        return patches;
    }

    private static Patch body(String method, String code) {
        return type -> type.getDeclaredMethod(method).setBody(code);
    }

    private static Patch before(String method, String code) {
        return type -> type.getDeclaredMethod(method).insertBefore(code);
    }

    private static Patch replaceCall(String method, String code) {
        return type -> type.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals(method)) {
                    call.replace(code);
                }
            }
        });
    }

    private static void replaceServer(CtClass type) throws Exception {
        for (CtMethod method : type.getDeclaredMethods()) {
            if (isReplaced(method)) {
                String call = "adapter.Server.call($0, \"" + method.getName() + "\", $args);";
                method.setBody(method.getReturnType() == CtClass.voidType ? call : "return ($r) " + call);
            }
        }
        for (CtConstructor constructor : type.getConstructors()) {
            constructor.insertAfter("adapter.Node.register($0);");
        }
    }

    private static boolean isReplaced(CtMethod method) {
        boolean ofInstance = Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers());
        return ofInstance && !method.getName().contains("$") && !KEPT.contains(method.getName());
    }

    private static void allowView(CtClass type) {
        type.setModifiers(type.getModifiers() & ~Modifier.FINAL);
    }

    private static void addHostName(CtClass type) throws Exception {
        for (CtConstructor constructor : type.getConstructors()) {
            constructor.insertAfter("sanDnsNames(new String[] {\"localhost\"});");
        }
    }

    private static void makeUsers(CtClass type) throws Exception {
        type.instrument(new ExprEditor() {
            @Override
            public void edit(NewExpr creation) throws CannotCompileException {
                if (creation.getClassName().endsWith(".KafkaPrincipal")) {
                    creation.replace("$_ = $proceed(\"User\", $2);");
                }
            }
        });
    }

    private static void scopeGlobals(CtClass type) throws Exception {
        CodeConverter calls = new CodeConverter();
        for (String owner : List.of("java.lang.System", "javax.security.auth.login.Configuration")) {
            CtClass original = type.getClassPool().get(owner);
            for (CtMethod scoped : type.getClassPool().get("adapter.Globals$Of" + original.getSimpleName()).getDeclaredMethods()) {
                calls.redirectMethodCall(original.getMethod(scoped.getName(), scoped.getSignature()), scoped);
            }
        }
        type.instrument(calls);
    }

    private static Patch scopeFields(String suffix, String initial) {
        return type -> type.instrument(new ExprEditor() {
            @Override
            public void edit(FieldAccess access) throws CannotCompileException {
                if (access.isReader() && access.getFieldName().endsWith(suffix)) {
                    access.replace("$_ = ($r) adapter.Globals.field(\"" + access.getFieldName() + "\", " + initial + ");");
                }
            }
        });
    }

    private static void scopeExit(CtClass type) throws Exception {
        type.instrument(new ExprEditor() {
            @Override
            public void edit(FieldAccess access) throws CannotCompileException {
                if (!access.getFieldName().endsWith("Procedure") || access.where() instanceof CtConstructor) {
                    return;
                }
                String name = '"' + access.getFieldName() + '"';
                access.replace(access.isReader() ? "$_ = adapter.Globals.exitProcedure(" + name + ");" : "adapter.Globals.values().put(" + name + ", $1);");
            }
        });
    }
}
