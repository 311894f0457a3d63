package migration

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// Node is a folder and a server.properties, and the process that runs on them.
type Node struct {
	// Program is the Ottla that Spawn runs; empty means the present one.
	Program string
	// Broker is the current or last process; nil before the first.
	*target.Broker

	ID int32
	// Addr and Controller are the host:port of the listeners; empty without that role.
	Addr, Controller string
	// HTTP is the URL of Ottla's HTTP listener, with Options.HTTP.
	HTTP string
	// Dir contains the file Properties and the LogDirs.
	Dir, Properties string
	LogDirs         []string

	cluster *Cluster
	lines   []string // of Properties
	runs    []*target.Broker
	paused  bool
	client  *kgo.Client // of Request
}

func (c *Cluster) add(id int, broker, controller bool) *Node {
	n := &Node{ID: int32(id), Dir: c.t.TempDir(), cluster: c}
	n.Properties = filepath.Join(n.Dir, "server.properties")
	c.Nodes = append(c.Nodes, n)
	dirs := 1
	if broker {
		n.Addr, c.Brokers, dirs = c.freeAddr(), append(c.Brokers, n), max(c.options.LogDirs, 1)
	}
	if controller {
		n.Controller, c.Controllers = c.freeAddr(), append(c.Controllers, n)
	}
	if c.options.HTTP {
		n.HTTP = "http://" + c.freeAddr()
	}
	for i := range dirs {
		n.LogDirs = append(n.LogDirs, filepath.Join(n.Dir, fmt.Sprint("data", i+1)))
	}
	c.t.Cleanup(n.cleanUp)
	return n
}

func (c *Cluster) freeAddr() string {
	port, err := target.FreePort()
	c.check(err)
	return fmt.Sprint("127.0.0.1:", port)
}

// cleanUp kills the process. `go test -artifacts` keeps the output of each run.
func (n *Node) cleanUp() {
	t := n.cluster.t
	if t.Failed() && n.Running() && !n.paused && n.Kind == Ottla && !n.started() {
		t.Logf("%v has not started:\n%s", n, n.stacks())
	}
	for i, run := range n.runs {
		run.Kill()
		n.cluster.write(filepath.Join(t.ArtifactDir(), fmt.Sprintf("node%d-run%d-%s.log", n.ID, i+1, run.Kind)), run.Log())
	}
	if t.Failed() && n.Broker != nil {
		t.Logf("output of %v:\n%s", n, n.tail())
		if before := len(n.runs) - 2; before >= 0 && n.Log() == "" { // a node that keeps ending has just been started again
			log := n.runs[before].Log()
			t.Logf("output of its run before, of %d in all:\n%s", len(n.runs), log[max(0, len(log)-4000):])
		}
	}
}

// stacks returns the output of Ottla with the stacks of its goroutines. A start that waits for the disk prints nothing by itself.
func (n *Node) stacks() string {
	_ = syscall.Kill(n.PID(), syscall.SIGQUIT) // it may just have ended
	for deadline := time.Now().Add(limit); n.Running() && !strings.Contains(n.Log(), "\nmain.main()") && time.Now().Before(deadline); {
		<-time.After(pollInterval)
	}
	return n.Log()
}

func (c *Cluster) write(path, text string) { c.check(os.WriteFile(path, []byte(text), 0o600)) }

func (n *Node) tail() string {
	log := n.Log()
	return log[max(0, len(log)-4000):]
}

func (n *Node) String() string {
	if n.Broker == nil {
		return fmt.Sprint("node ", n.ID)
	}
	return fmt.Sprintf("node %d (%s)", n.ID, n.Kind)
}

// MetadataDir is the folder of the metadata log.
func (n *Node) MetadataDir() string { return filepath.Join(n.LogDirs[0], "__cluster_metadata-0") }

// Set puts "key=value" lines into server.properties. "key=" removes the key.
func (n *Node) Set(lines ...string) {
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		n.lines = slices.DeleteFunc(n.lines, func(old string) bool { return strings.HasPrefix(old, key+"=") })
		if value != "" {
			n.lines = append(n.lines, line)
		}
	}
	n.cluster.write(n.Properties, strings.Join(n.lines, "\n")+"\n")
}

// Spawn runs a program and does not wait for it.
func (n *Node) Spawn(kind target.Kind) {
	c := n.cluster
	c.t.Helper()
	if n.Running() {
		c.t.Fatalf("%v is still running", n)
	}
	run, err := n.spawn(kind)
	c.check(err)
	n.disconnect()
	n.Broker, n.runs, n.paused = run, append(n.runs, run), false
}

func (n *Node) spawn(kind target.Kind) (*target.Broker, error) {
	if kind == Kafka {
		return target.SpawnKafka(n.Properties, n.jvm()...)
	}
	binary, err := target.Binary()
	if err != nil {
		return nil, err
	}
	return target.Spawn(cmp.Or(n.Program, binary), "serve", "-c", n.Properties, "--set", "ottla.http.listener="+cmp.Or(strings.TrimPrefix(n.HTTP, "http://"), "none"))
}

// AwaitStart waits until the process says that it has started.
func (n *Node) AwaitStart() error {
	for timeout := time.After(limit); !n.started(); {
		select {
		case <-time.After(pollInterval):
		case <-n.Done():
			return fmt.Errorf("%v ended during its start:\n%s", n, n.tail())
		case <-timeout:
			return fmt.Errorf("%v has not started after %v", n, limit)
		}
	}
	return nil
}

func (n *Node) started() bool {
	return strings.Contains(n.Log(), map[target.Kind]string{Kafka: "Kafka Server started", Ottla: "\n  bootstrap  "}[n.Kind])
}

// Running reports whether the node has a process, which may be paused.
func (n *Node) Running() bool {
	if n.Broker == nil {
		return false
	}
	select {
	case <-n.Done():
		return false
	default:
		return true
	}
}

// Pause sends SIGSTOP.
func (n *Node) Pause() {
	n.cluster.check(syscall.Kill(n.PID(), syscall.SIGSTOP))
	n.paused = true
}

// Resume ends a Pause.
func (n *Node) Resume() {
	n.cluster.check(syscall.Kill(n.PID(), syscall.SIGCONT))
	n.paused = false
}
