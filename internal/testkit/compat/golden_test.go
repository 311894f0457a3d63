package compat

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/broker"
	"ottla/internal/config"
	"ottla/internal/node/console"
)

var goldenName = flag.String("golden", "", "let -program write the folders of the release `name` to testdata")

// manifest describes a golden folder, which has a data folder for each node id.
type manifest struct {
	Written     time.Time
	ClusterID   string
	Controllers []string // their addresses; none for a single node
	Source      string   `json:",omitempty"` // the address of a mirror's source
	Secured     bool     `json:",omitempty"` // a single node has logins and ACLs, as a cluster always does
}

func (m manifest) clustered() bool { return len(m.Controllers) > 0 }
func (m manifest) nodes() int      { return max(len(m.Controllers), 1) }

func (m manifest) user() string {
	if m.clustered() || m.Secured {
		return "admin"
	}
	return ""
}

func (m manifest) settings(id int) string {
	if m.Secured {
		return small + secured + " "
	}
	if !m.clustered() {
		return small + plain
	}
	var voters []string
	for i, addr := range m.Controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, addr))
	}
	return small + secured + fmt.Sprintf(",CONTROLLER://%s node.id=%d controller.quorum.voters=%s default.replication.factor=3"+
		" listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT", m.Controllers[id-1], id, strings.Join(voters, ","))
}

// TestGolden opens what each release left after a stop and after kill -9, finds all
// that was stored, and goes on with it.
func TestGolden(t *testing.T) {
	t.Parallel()
	if *goldenName != "" {
		writeGolden(newShell(t), *goldenName+"-killed", syscall.SIGKILL)
		writeGolden(newShell(t), *goldenName+"-stopped", syscall.SIGTERM)
		return
	}
	dirs, _ := filepath.Glob("testdata/golden/*")
	if len(dirs) == 0 {
		t.Fatal("no golden folder")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			m := copyGolden(s, dir)
			for i := range m.nodes() {
				s.must(fmt.Sprint("storage verify $DIR/", i+1))
			}
			startGolden(s, m, "")
			s.await("cluster info", m.ClusterID)
			checkTopics(s)
			if m.clustered() {
				checkTransactions(s)
				checkNoDemotion(s)
				checkServices(s)
			}
		})
	}
}

func storeTopics(s *shell) {
	s.must("topic create orders gone -p 2 -c retention.ms=123456789000")
	s.must("k:a,k:b | produce orders -p 0 -K : -H h=v")
	s.must("consume orders -g billing -c 2")
	s.must("c | produce orders -p 1 -z zstd")
	s.must("topic delete gone")
}

func checkTopics(s *shell) {
	s.await("topic config orders --overrides", "123456789000")
	s.await("consume orders -p 0 -e -f %o:%k:%s:%h;", "0:k:a:h=v;1:k:b:h=v;")
	s.expect("consume orders -p 0 -e", "a b")
	s.expect("consume orders -g billing -e", "c")
	s.must("d | produce orders -p 1")
	s.expect("consume orders -p 1 -e", "c d")
	if topics := s.must("topic list"); strings.Contains(topics, "gone") {
		s.t.Errorf("a deleted topic is back:\n%s", topics)
	}
}

func storeTransactions(s *shell) {
	s.must("topic create payments")
	check(s.t, s.beginTransaction("aborted", "payments").EndTransaction(s.t.Context(), kgo.TryAbort))
	s.must("committed | produce payments --transactional-id committed")
	s.beginTransaction("open", "payments")
}

func checkTransactions(s *shell) {
	const read = "consume payments -e --isolation-level "
	s.await("txn describe open", "Ongoing")
	s.await(read+"read_uncommitted", "aborted committed open")
	s.expect(read+"read_committed", "committed")

	client := s.client()
	found, err := kadm.NewClient(client).DescribeTransactions(s.t.Context(), "open")
	check(s.t, err)
	end := kmsg.EndTxnRequest{TransactionalID: "open", ProducerID: found["open"].ProducerID, ProducerEpoch: found["open"].ProducerEpoch, Commit: true}
	ended, err := end.RequestWith(s.t.Context(), client)
	check(s.t, err)
	check(s.t, kerr.ErrorForCode(ended.ErrorCode))
	s.await(read+"read_committed", "committed open")
}

func storeServices(s *shell) {
	s.must("topic create jobs")
	s.must("group config workers --set share.auto.offset.reset=earliest")
	s.must("done | produce jobs")
	s.expect("consume jobs --share-group workers -c 1", "done")
	s.must("released | produce jobs")
	s.expect("consume jobs --share-group workers -c 1 --ack release", "released")

	s.must(`"int" | schema create counts-value`)
	s.must(`"long" | schema create counts-value`)
	s.must("schema config counts-value --compatibility none")

	check(s.t, writeFile(filepath.Join(s.dir, "password"), []byte(password)))
	s.must("user set alice --password-file $DIR/password")
	s.must("acl allow alice --consumer --topic orders --group billing")
	s.must("quota set --user alice producer_byte_rate=765432")
}

func checkServices(s *shell) {
	s.await("group config workers", "earliest")
	s.expect("consume jobs --share-group workers -c 1", "released")

	s.await("schema get --id 1", `"int"`)
	s.await("schema get counts-value --version 2", `"long"`)
	s.expect(`"string" | schema create counts-value`, "counts-value version 3 has id 3")

	s.await("quota list", "765432")
	s.connect(s.bootstrap, s.http, "alice")
	if topics := s.await("topic list", "orders"); strings.Contains(topics, "payments") {
		s.t.Errorf("alice sees more than her ACLs allow:\n%s", topics)
	}
	s.expect("consume orders -p 0 -e", "a b")
}

// expect runs a command once and compares the words of its output.
func (s *shell) expect(line, want string) {
	s.t.Helper()
	if got := strings.Join(strings.Fields(s.must(line)), " "); got != want {
		s.t.Fatalf("ottla %s: got %q, want %q", line, got, want)
	}
}

func writeGolden(s *shell, name string, end os.Signal) {
	var m manifest
	var bootstrap string
	if s.hasClusters() {
		bootstrap = firstUser
		for range 3 {
			l := listen(s.t)
			m.Controllers = append(m.Controllers, l.Addr().String())
			l.Close()
		}
	}
	nodes, ready := make([]*exec.Cmd, m.nodes()), make([]func() string, m.nodes())
	for i := range nodes {
		nodes[i], ready[i] = s.start(fmt.Sprint("serve --data $DIR/data/", i+1, setFlags(m.settings(i+1)+bootstrap)))
	}
	for _, wait := range ready {
		s.connectTo(wait(), m.user())
	}
	storeTopics(s)
	if m.clustered() {
		storeTransactions(s)
		storeServices(s)
	}
	if strings.Contains(s.must("config list"), "ottla.demotion.enable") {
		storeDemotion(s, nodes)
	}
	cluster, err := kadm.NewClient(s.client()).BrokerMetadata(s.t.Context())
	check(s.t, err)
	endNodes(s, end, nodes...)
	m.ClusterID, m.Written = cluster.Cluster, time.Now().UTC()
	saveGolden(s, m, filepath.Join("testdata", "golden", name))
}

func endNodes(s *shell, end os.Signal, nodes ...*exec.Cmd) {
	for _, n := range nodes {
		check(s.t, n.Process.Signal(end))
	}
	for _, n := range nodes {
		if err := n.Wait(); end != syscall.SIGKILL {
			check(s.t, err)
		}
	}
}

// eachFolder runs write for a new release. Otherwise it runs test on a copy of each stored folder of a kind.
func eachFolder(t *testing.T, kind string, write func(*shell, *manifest), test func(*shell, manifest)) {
	if *goldenName != "" {
		s := newShell(t)
		var m manifest
		write(s, &m)
		m.Written = time.Now().UTC()
		saveGolden(s, m, filepath.Join("testdata", kind, *goldenName))
		return
	}
	dirs, _ := filepath.Glob(filepath.Join("testdata", kind, "*"))
	if len(dirs) == 0 {
		t.Fatal("no stored folder")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			s := newShell(t)
			test(s, copyGolden(s, dir))
		})
	}
}

// saveGolden writes a golden folder. It never replaces one.
func saveGolden(s *shell, m manifest, dir string) {
	text, err := json.Marshal(m)
	check(s.t, err)
	check(s.t, writeFile(filepath.Join(s.dir, "data", "manifest.json"), text))
	check(s.t, os.Mkdir(dir, 0o755))
	check(s.t, os.CopyFS(dir, os.DirFS(filepath.Join(s.dir, "data"))))
}

func copyGolden(s *shell, dir string) (m manifest) {
	check(s.t, os.CopyFS(s.dir, os.DirFS(dir)))
	text, err := os.ReadFile(filepath.Join(s.dir, "manifest.json"))
	check(s.t, err)
	check(s.t, json.Unmarshal(text, &m))
	return m
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

// goldenEnv continues the clock from when the folders were written, so that nothing
// in them expires. It moves the controllers' addresses to free ports, and dials no
// other stored address: another program may have that port now.
func goldenEnv(t *testing.T, m manifest) broker.Env {
	env := broker.OS(slog.New(slog.NewTextHandler(t.Output(), nil)))
	age := time.Since(m.Written)
	env.Now = func() time.Time { return time.Now().Add(-age) }

	var listeners sync.Map // by the address that the nodes use
	fresh := func() net.Listener {
		for {
			l := listen(t)
			if _, taken := listeners.LoadOrStore(l.Addr().String(), l); !taken {
				return l
			}
		}
	}
	for _, addr := range append([]string{m.Source}, m.Controllers...) {
		listeners.Store(addr, nil)
	}
	for _, addr := range m.Controllers {
		listeners.Store(addr, fresh())
	}
	env.Listen = func(_, addr string) (net.Listener, error) {
		if l, _ := listeners.Load(addr); l != nil {
			return l.(net.Listener), nil
		}
		return fresh(), nil
	}
	env.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if l, _ := listeners.Load(addr); l != nil {
			return new(net.Dialer).DialContext(ctx, network, l.(net.Listener).Addr().String())
		}
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	return env
}

func startGolden(s *shell, m manifest, moreSettings string) {
	startGoldenIn(goldenEnv(s.t, m), s, m, moreSettings)
}

func startGoldenIn(shared broker.Env, s *shell, m manifest, moreSettings string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	nodes, errs := make([]*broker.Node, m.nodes()), make([]error, m.nodes())
	var starting sync.WaitGroup
	for i := range nodes {
		flags := map[string]string{"log.dirs": filepath.Join(s.dir, strconv.Itoa(i+1))}
		// The clients have today's clock, which is ahead of the nodes' by the age of the folder.
		flags["log.message.timestamp.after.max.ms"] = strconv.FormatInt(math.MaxInt64, 10)
		for _, setting := range s.args(m.settings(i+1) + moreSettings) {
			key, value, _ := strings.Cut(setting, "=")
			flags[key] = value
		}
		cfg, err := config.Load(config.Sources{Flags: flags})
		check(s.t, err)
		env := broker.OS(shared.Log.With("node", i+1))
		env.Now, env.Listen, env.Dial = shared.Now, shared.Listen, shared.Dial
		starting.Go(func() {
			n, err := console.Start(ctx, cfg, env)
			nodes[i], errs[i] = n.Node, err
		})
	}
	starting.Wait()
	for _, n := range nodes {
		if n != nil {
			s.t.Cleanup(func() { check(s.t, n.Abort()) })
		}
	}
	check(s.t, errors.Join(errs...))
	for _, n := range nodes {
		s.connect(n.Addr(), strings.TrimPrefix(console.URLsOf(n).Registry, "http://"), m.user())
		awaitAddresses(s, nodes)
	}
}

// awaitAddresses waits until the shell's node gives clients the new address of every node.
func awaitAddresses(s *shell, nodes []*broker.Node) {
	s.awaitMetadata(func(response *kmsg.MetadataResponse) error {
		known := entries{}
		for _, b := range response.Brokers {
			known.addf("%s:%d", b.Host, b.Port)
		}
		for _, n := range nodes {
			if !known[n.Addr()] {
				return fmt.Errorf("%s does not know the broker at %s", s.bootstrap, n.Addr())
			}
		}
		return nil
	})
}

// awaitMetadata asks the shell's node until accept returns nil.
func (s *shell) awaitMetadata(accept func(*kmsg.MetadataResponse) error) {
	seed := s.client().SeedBrokers()[0]
	check(s.t, eventually(func() error {
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(s.t.Context(), seed)
		if err != nil {
			return err
		}
		return accept(response)
	}))
}
