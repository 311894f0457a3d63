package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"ottla/interop/target"
)

// kafkaNeeds is set for one node of Kafka. Without the first setting a single
// node has no consumer groups. Without the second, which is 50 by default,
// Kafka resets connections when some hundreds are opened at once.
var kafkaNeeds = []string{"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "socket.listen.backlog.size=4096"}

// setup says how to start a side.
type setup struct {
	kind   kind
	nodes  int
	set    []string // server.properties, or the arguments of the floor
	tls    bool     // adds a listener for side.withTLS
	binary string   // of Ottla's nodes; empty: the load generator's
	dirs   []string // the data folder of each node; nil: temporary ones
	http   bool     // gives Ottla an HTTP listener
}

// startSide starts a broker on an empty folder.
func startSide(s *scope, k kind, set []string) (*side, error) {
	return setup{kind: k, nodes: 1, set: set}.start(s)
}

// startCluster is startSide for three nodes.
func startCluster(s *scope, k kind, set []string) (*side, error) {
	return setup{kind: k, nodes: clusterNodes, set: set}.start(s)
}

func (how setup) start(s *scope) (*side, error) {
	binary, err := target.Binary()
	if err != nil {
		return nil, err
	}
	x := &side{kind: how.kind, binary: binary}
	o := target.Options{
		Kind: target.Kind(how.kind.program()), Binary: how.binary, Set: how.set, JVM: target.DefaultJVM, NodeListeners: make([][]string, how.nodes),
		Dirs: how.dirs, HTTP: how.http,
	}
	if how.tls {
		if err := x.addTLS(s.TempDir(), &o); err != nil {
			return nil, err
		}
	}
	switch {
	case how.kind.program() == floor:
		return x, x.startFloor(s, o.Set)
	case how.nodes > 1:
		x.nodes = target.StartCluster(s, how.nodes, o)
		for _, b := range x.nodes {
			x.dirs = append(x.dirs, b.Dir)
		}
		x.addr = x.nodes[0].Addr
		return x, nil
	case how.kind == kafka:
		o.Set = slices.Concat(kafkaNeeds, o.Set)
	}
	o.Listeners = o.NodeListeners[0]
	if how.dirs != nil {
		o.Dir = how.dirs[0]
	}
	if x.broker, err = target.Launch(s, o); err != nil {
		return nil, err
	}
	x.addr, x.dirs, x.pid = x.broker.Addr, []string{x.broker.Dir}, x.broker.PID()
	return x, nil
}

// addTLS makes certificates in dir, and gives each node a listener with TLS for clients.
// The floor has no other listener.
func (x *side) addTLS(dir string, o *target.Options) error {
	if out, err := exec.Command(x.binary, "cluster", "certs", "127.0.0.1", "--dir", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("making certificates: %w: %s", err, out)
	}
	key := filepath.Join(dir, "127.0.0.1.pem")
	x.ca = filepath.Join(dir, "ca.pem")
	if x.kind.program() == floor {
		o.Set = []string{floorTLS, key}
		return nil
	}
	o.Set = append([]string{"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL", "ssl.keystore.type=PEM", "ssl.keystore.location=" + key}, o.Set...)
	for i := range o.NodeListeners {
		port, err := target.FreePort()
		if err != nil {
			return err
		}
		x.tlsAddr = fmt.Sprint("127.0.0.1:", port)
		o.NodeListeners[i] = []string{"SSL://" + x.tlsAddr}
	}
	return nil
}

// withTLS returns the same processes, for loads that use TLS.
func (x *side) withTLS() *side {
	secure := *x
	secure.addr, secure.client = cmp.Or(x.tlsAddr, x.addr), []string{"-X", "security.protocol=SSL", "-X", "ssl.ca.location=" + x.ca}
	return &secure
}

// startFloor runs this program as the floor, with additional arguments.
func (x *side) startFloor(s *scope, more []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	x.dirs = []string{s.TempDir()}
	cmd := exec.Command(self, append([]string{floorCommand, x.dirs[0]}, more...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err := cmp.Or(err, cmd.Start()); err != nil {
		return err
	}
	s.Cleanup(func() {
		_ = cmd.Process.Kill() // it has no data to save
		_ = cmd.Wait()
	})
	x.pid = cmd.Process.Pid
	_, err = fmt.Fscan(out, &x.addr)
	return err
}
