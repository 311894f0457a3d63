package tables

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

const (
	samples = "../../internal/testkit/compat/testdata/columns/"
	example = "../../examples/iceberg/"
	// limit is how long a step may take on a busy machine.
	limit = 10 * time.Minute
)

var quickGroups = []string{"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=500", "log.retention.ms=-1"}

// site is a broker, a registry, and a folder for the programs of a test.
type site struct {
	*testing.T
	dir, addr, registry string
}

func newSite(t *testing.T) site {
	if !target.Long() {
		t.Skip("runs with OTTLA_TEST=long")
	}
	node := target.Start(t, target.Options{Kind: target.Ottla, HTTP: true, Set: quickGroups})
	return site{t, t.TempDir(), node.Addr, node.HTTP}
}

func (s site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s site) read(name string) string {
	text, err := os.ReadFile(name)
	s.must(err)
	return string(text)
}

func (s site) save(name, text string) {
	s.must(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

// inside makes a command run in the site. No library of AWS may look for a metadata service.
func (s site) inside(argv ...string) []string {
	return append([]string{
		"env", "-C", s.dir, "-u", "GOGC", "HOME=" + s.dir, "AWS_EC2_METADATA_DISABLED=true", "SPARK_LOCAL_IP=127.0.0.1",
		"OTTLA_BOOTSTRAP_SERVERS=" + s.addr, "OTTLA_SCHEMA_REGISTRY_URL=" + s.registry,
	}, argv...)
}

func (s site) command(argv ...string) *exec.Cmd {
	argv = s.inside(argv...)
	return exec.CommandContext(s.Context(), argv[0], argv[1:]...)
}

func (s site) run(input string, argv ...string) string {
	s.Helper()
	var log target.Output
	cmd := s.command(argv...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &log
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%v: %v\n%s%s", argv, err, out, log.Tail(30))
	}
	return strings.TrimSpace(string(out))
}

func (s site) spawn(argv ...string) *target.Broker {
	p, err := target.Spawn(s.inside(argv...)...)
	s.must(err)
	s.Cleanup(func() {
		p.Kill()
		if s.Failed() {
			s.Logf("%s:\n%s", argv[0], p.Log()[max(len(p.Log())-1500, 0):])
		}
	})
	return p
}

func (s site) ottlaArgs(line string) []string {
	binary, err := target.Binary()
	s.must(err)
	return append([]string{binary}, strings.Fields(line)...)
}

func (s site) ottla(line string) string {
	s.Helper()
	return s.run("", s.ottlaArgs(line)...)
}

// fails runs a command of ottla, which must fail with a text.
func (s site) fails(line, text string) {
	s.Helper()
	if out, err := s.command(s.ottlaArgs(line)...).CombinedOutput(); err == nil || !strings.Contains(string(out), text) {
		s.Errorf("got %v, want %q in %s", err, text, out)
	}
}

func (s site) python(script string, args ...string) string {
	s.Helper()
	target.Installed(s, "tables", ".stamp")
	return s.run(s.read(script), append([]string{target.Installed(s, "tables", "bin", "python"), "-"}, args...)...)
}

func (s site) java(peer string, args ...string) []string {
	jars := filepath.Dir(target.Installed(s, peer, ".stamp"))
	return append([]string{target.Program(s, "java"), "-XX:+UseSerialGC", "-cp", jars + "/*:."}, args...)
}

func (s site) producer(topic string, opts ...kgo.Opt) *kgo.Client {
	s.ottla("topic create -p 4 " + topic)
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.addr), kgo.DefaultProduceTopic(topic))...)
	s.must(err)
	s.Cleanup(cl.Close)
	return cl
}

func (s site) freePort() string {
	port, err := target.FreePort()
	s.must(err)
	return strconv.Itoa(port)
}

// await waits for a condition while a process runs.
func (s site) await(p *target.Broker, condition func() bool) {
	s.Helper()
	for tick, end := time.Tick(200*time.Millisecond), time.After(limit); !condition(); {
		select {
		case <-tick:
		case <-p.Done():
			s.Fatal("the process has ended")
		case <-end:
			s.Fatal("waited in vain")
		}
	}
}

// startKafka returns the address of one broker of Apache Kafka.
func (s site) startKafka(configs ...string) string {
	alone := strings.Fields(`offsets.topic.replication.factor=1 offsets.topic.num.partitions=1
		transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1 transaction.state.log.num.partitions=1`)
	return target.Start(s, target.Options{Kind: target.Kafka, Set: slices.Concat(alone, quickGroups, configs)}).Addr
}

// startCatalog starts the catalog of the example, and returns its URL.
func (s site) startCatalog() string {
	port := s.freePort()
	s.save("Catalog.java", strings.ReplaceAll(s.read(example+"Catalog.java"), "8181", port))
	s.save("simplelogger.properties", s.read(example+"simplelogger.properties"))
	p := s.spawn(s.java("example-iceberg", "-Xmx256m", "-XX:TieredStopAtLevel=1", "Catalog.java")...)
	s.await(p, func() bool { return strings.Contains(p.Log(), "the catalog is at") })
	return "http://127.0.0.1:" + port
}

// produceSamples fills the topics avro, protobuf, json and plain.
func (s site) produceSamples() {
	for _, schema := range []string{"avro.avsc", "protobuf.proto", "json.json"} {
		topic, _, _ := strings.Cut(schema, ".")
		s.save(schema, s.read(samples+schema))
		s.ottla("schema create " + topic + "-value " + schema + " --type " + topic)
		s.run(s.read(samples+topic+".jsonl"), s.ottlaArgs("produce --schema latest --typed "+topic)...)
	}
	s.run(s.read(samples+"json.jsonl"), s.ottlaArgs("produce plain")...)
}
