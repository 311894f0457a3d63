package adapter;

import java.util.List;
import java.util.Map;
import javassist.CannotCompileException;
import javassist.CtClass;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/** Lets the older jars of pom.xml run on the newer ones, which have moved some classes and changed some methods. */
final class OlderJars {
    private static final String UTILS = "org.apache.kafka.common.utils.";

    private static final Map<String, String> MOVED = Map.of(
        UTILS + "AppInfoParser", UTILS + "internals.AppInfoParser",
        UTILS + "Exit", UTILS + "internals.Exit",
        UTILS + "Exit$Procedure", UTILS + "internals.Exit$Procedure",
        UTILS + "LogContext", UTILS + "internals.LogContext",
        "kafka.admin.ConfigCommand", "org.apache.kafka.tools.ConfigCommand",
        "kafka.admin.ConfigCommand$ConfigCommandOptions", "org.apache.kafka.tools.ConfigCommand$ConfigCommandOptions",
        "kafka.log.LogManager", "org.apache.kafka.storage.internals.log.LogManager");

    /** A method of a class whose name ends so, and what replaces its call. */
    private record Changed(String owner, String method, String code) { }

    private static final List<Changed> CHANGED = List.of(
        new Changed(".LogManager", "getLog", "$_ = scala.jdk.javaapi.OptionConverters.toScala($0.getLog($$));"),
        new Changed(".LogManager", "liveLogDirs", "$_ = scala.jdk.javaapi.CollectionConverters.asScala($0.liveLogDirs()).toList();"),
        new Changed(".GroupCoordinator", "groupMetadataTopicConfigs", "$_ = new java.util.Properties(); $_.putAll($0.groupMetadataTopicConfigs());"),
        new Changed("kafka.utils.TestUtils", "clearYammerMetrics", ";"));

    /** jar is the path of the file that a class comes from. */
    static boolean contain(String jar) {
        return jar.matches(".*/(connect-mirror|kafka-\\w+-integration-tests)-[^/]*");
    }

    static void patch(CtClass type) throws CannotCompileException {
        MOVED.forEach(type::replaceClassName);
        type.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                for (Changed changed : CHANGED) {
                    if (call.getClassName().endsWith(changed.owner) && call.getMethodName().equals(changed.method)) {
                        call.replace(changed.code);
                        return;
                    }
                }
            }
        });
    }
}
