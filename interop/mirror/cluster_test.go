package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/mirror/link"
	"ottla/interop/migration"
	"ottla/interop/target"
)

const (
	// limit is how long a step may take on a busy machine, where Streams needs minutes for its first commit.
	limit = 6 * time.Minute

	kafka28 migration.Version = "2.8.2"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// cluster is one side of a mirror.
type cluster struct {
	*migration.Cluster
	t    *testing.T
	kind target.Kind
	// home is the folder in which commands run.
	home string
	// login has the flags with which commands log in, if they must.
	login string
	admin *kadm.Client
}

func newCluster(t *testing.T, kind target.Kind, o migration.Options) *cluster {
	o.Set = append([]string{
		"auto.create.topics.enable=false", "log.cleaner.backoff.ms=3000", "log.cleaner.dedupe.buffer.size=8388608",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
	}, o.Set...)
	c := &cluster{Cluster: migration.New(t, o), t: t, kind: kind, home: t.TempDir()}
	c.admin = c.Admin()
	return c
}

// These three return a cluster that does not run yet.

func newOttla(t *testing.T, nodes int) *cluster {
	return newCluster(t, target.Ottla, migration.Options{Combined: nodes, Empty: true})
}

func newKafka44(t *testing.T) *cluster {
	return newCluster(t, target.Kafka, migration.Options{Combined: 1})
}

func newKafka28(t *testing.T) *cluster {
	c := newCluster(t, target.Kafka, migration.Options{Version: kafka28, Brokers: 1, Empty: true, JVM: target.SmallJVM})
	zooKeeper := freeAddr()
	host, port, _ := net.SplitHostPort(zooKeeper)
	file := c.write("zookeeper.properties", "admin.enableServer=false\nclientPortAddress="+host+"\nclientPort="+port+"\ndataDir="+t.TempDir())
	spawnJava(t, kafka28, target.SmallJVM, "org.apache.zookeeper.server.ZooKeeperServerMain", file)
	c.Node(1).Set("process.roles=", "controller.listener.names=", "node.id=", "broker.id=1",
		"zookeeper.connect="+zooKeeper, "zookeeper.connection.timeout.ms=180000", "zookeeper.session.timeout.ms=10000")
	return c
}

func freeAddr() string { return fmt.Sprint("127.0.0.1:", must(target.FreePort())) }

// spawn starts a program that runs at most until the end of the test.
func spawn(t *testing.T, argv ...string) *target.Broker {
	process := must(target.Spawn(argv...))
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			log := process.Log()
			t.Logf("%v:\n%s", argv[len(argv)-2:], log[max(0, len(log)-3000):])
		}
	})
	return process
}

func spawnJava(t *testing.T, v migration.Version, flags []string, args ...string) *target.Broker {
	return spawn(t, slices.Concat([]string{"java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", v.Jars(t)}, flags, args)...)
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Eventually is that of migration.Cluster with a longer limit. It tries less often as time passes.
func (c *cluster) Eventually(what string, try func() error) {
	c.t.Helper()
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for began := time.Now(); ; <-pace.C {
		err := try()
		if err == nil {
			return
		}
		if time.Since(began) > limit {
			c.t.Fatalf("waited in vain for %s: %v", what, err)
		}
		pace.Reset(min(20*time.Millisecond+time.Since(began)/16, 2*time.Second))
	}
}

// write makes a file for commands, and returns its path.
func (c *cluster) write(name, text string) string {
	path := filepath.Join(c.home, name)
	c.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (c *cluster) bootstrap() string { return strings.Join(c.Addrs(), ",") }

// up starts the nodes that are down, and waits for full ISRs. It may have to start one again:
// a broker ends while ZooKeeper has the session of its last run.
func (c *cluster) up() *cluster {
	c.t.Helper()
	c.Eventually("all nodes", func() (err error) {
		for _, n := range c.Nodes {
			if !n.Running() {
				n.Spawn(c.kind)
			}
			err = errors.Join(err, answers(c.t.Context(), n.Addr))
		}
		return err
	})
	c.AwaitISRs()
	return c
}

func answers(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client := must(kgo.NewClient(kgo.SeedBrokers(addr)))
	defer client.Close()
	return client.Ping(ctx)
}

// try runs a line of a shell, in which ottla is the program with this cluster as its default.
func (c *cluster) try(line string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-c", `ottla() { "$0" "$@" `+c.login+`; }; `+line, must(target.Binary()))
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = c.home, &stderr, time.Second
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.home, "OTTLA_BOOTSTRAP_SERVERS=" + c.bootstrap()}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%.4000s%s", line, err, out, &stderr)
	}
	return string(out), err
}

// run is try for a line that must succeed.
func (c *cluster) run(line string) string {
	c.t.Helper()
	out, err := c.try(line)
	c.check(err)
	c.t.Logf("%s\n%.700s", line, out)
	return out
}

// expect compares the words that a line prints.
func (c *cluster) expect(line, want string) {
	c.t.Helper()
	if got := strings.Join(strings.Fields(c.run(line)), " "); got != want {
		c.t.Fatalf("%s prints %q, want %q", line, got, want)
	}
}

// await repeats a line until it succeeds.
func (c *cluster) await(line string) {
	c.t.Helper()
	c.Eventually("a command", func() error {
		_, err := c.try(line)
		return err
	})
}

// status returns that of the only mirror, with or without problems.
func (c *cluster) status() (*link.Status, error) {
	var all struct{ Mirrors []*link.Status }
	out, err := c.try("ottla mirror status --format json")
	if json.Unmarshal([]byte(out), &all) != nil || len(all.Mirrors) != 1 {
		return nil, errors.Join(err, fmt.Errorf("not the status of one mirror: %.200s", out))
	}
	return all.Mirrors[0], nil
}

// ends returns the high watermarks of a topic, by partition.
func (c *cluster) ends(topic string) (ends []int64, _ error) {
	listed, err := c.admin.ListEndOffsets(c.t.Context(), topic)
	for partition := range int32(len(listed[topic])) {
		ends = append(ends, listed[topic][partition].Offset)
	}
	return ends, errors.Join(err, listed.Error())
}

func (c *cluster) awaitEnds(topic string) (ends []int64) {
	c.t.Helper()
	c.Eventually("the ends of "+topic, func() (err error) {
		ends, err = c.ends(topic)
		return err
	})
	return ends
}

// awaitCopy waits until a topic has all that it has in the source now.
func (c *cluster) awaitCopy(from *cluster, topic string) {
	c.t.Helper()
	want := from.awaitEnds(topic)
	c.Eventually("the copy of "+topic, func() error {
		got, err := c.ends(topic)
		for partition, end := range want {
			if err == nil && (partition >= len(got) || got[partition] < end) {
				err = fmt.Errorf("it ends at %v, want %v", got, want)
			}
		}
		return err
	})
}

// awaitGroup waits until a group has the offsets that it has in the source.
func (c *cluster) awaitGroup(from *cluster, group string) {
	c.t.Helper()
	c.Eventually("the offsets of "+group, func() error {
		if got, want := c.offsets(group), from.offsets(group); got != want || got == "" {
			return fmt.Errorf("they are %q, want %q", got, want)
		}
		return nil
	})
}

// offsets returns those of a group as a text, which is empty if they are not known.
func (c *cluster) offsets(group string) (text string) {
	fetched, _ := c.admin.FetchOffsets(c.t.Context(), group)
	for _, o := range fetched.Sorted() {
		text += fmt.Sprintf("%s/%d=%d ", o.Topic, o.Partition, o.At)
	}
	return strings.TrimSpace(text)
}
