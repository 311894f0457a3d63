package target

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// KafkaClusterID is the id with which folders of Kafka are formatted.
const KafkaClusterID = "T3R0bGEtaW50ZXJvcC0wMA"

// SmallJVM is sufficient for the small topics of the suite on a shared machine.
var SmallJVM = []string{"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}

// DefaultJVM are the JVM flags that kafka-server-start.sh uses.
var DefaultJVM = []string{
	"-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
	"-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
}

// noLog4j keeps Log4j from using the configuration in Kafka's test jar, which makes a log
// file in the working directory.
const noLog4j = "-Dlog4j2.configurationFile=none"

// prepareKafka writes server.properties. It formats the data folder if this has
// not been done.
func (b *Broker) prepareKafka(t Scope, opts Options) error {
	jars := strings.Join(append([]string{Jars(t)}, opts.Jars...), string(os.PathListSeparator))
	port, err := FreePort()
	if err != nil {
		return err
	}
	controller, err := FreePort()
	if err != nil {
		return err
	}
	b.Addr = fmt.Sprintf("127.0.0.1:%d", port)
	b.Dir = opts.Dir
	format := opts.Format
	if format == nil {
		format = []string{"--standalone"}
	}
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(kafkaProperties(b, cmp.Or(opts.controllerPort, controller), slices.Contains(format, "--standalone"), opts.Set)), 0o644); err != nil {
		return err
	}
	flags := opts.JVM
	if flags == nil {
		flags = SmallJVM
	}
	b.kafkaCommand(file, append([]string{noLog4j, "-cp", jars}, flags...)...)
	if _, err := os.Stat(filepath.Join(b.Dir, "meta.properties")); err == nil {
		return nil
	}
	argv := append([]string{"-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", noLog4j, "-cp", jars,
		"kafka.tools.StorageTool", "format", "-t", KafkaClusterID, "-c", file}, format...)
	if out, err := exec.Command("java", argv...).CombinedOutput(); err != nil {
		return fmt.Errorf("formatting: %w\n%s", err, out)
	}
	return nil
}

// kafkaProperties returns the properties of a combined broker and controller.
func kafkaProperties(b *Broker, controllerPort int, standalone bool, set []string) string {
	quorum := fmt.Sprintf("controller.quorum.bootstrap.servers=127.0.0.1:%d", controllerPort)
	if !standalone {
		quorum = fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:%d", controllerPort)
	}
	lines := []string{
		"process.roles=broker,controller",
		"node.id=1",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d", b.Addr+b.extra, controllerPort),
		"advertised.listeners=PLAINTEXT://" + b.Addr + b.extra,
		"controller.listener.names=CONTROLLER",
		quorum,
	}
	if !slices.ContainsFunc(set, func(kv string) bool { return strings.HasPrefix(kv, "log.dirs=") }) {
		lines = append(lines, "log.dirs="+b.Dir)
	}
	return strings.Join(append(lines, set...), "\n") + "\n"
}
