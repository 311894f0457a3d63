package operations

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/internal/broker"
	"ottla/internal/config"
	"ottla/internal/node"
	"ottla/internal/objstore"
	"ottla/internal/testkit/memnet"
	"ottla/internal/testkit/workload"
	"ottla/internal/vfs"
)

// site is a cluster with its bucket. The first machine is its controller, and the one that clients know.
type site struct {
	// prefix begins the names of its machines.
	prefix   string
	network  *memnet.Network
	bucket   *objstore.Mem
	machines []*machine
	random   *rand.Rand
	journal  *journal
	// clients has one for each user, for plain requests.
	clients map[string]*kgo.Client
	web     *http.Client
}

// machine is a disk, and the node that runs on it.
type machine struct {
	site *site
	id   int
	disk *vfs.Mem
	node *broker.Node // nil while it is stopped
}

const (
	bucketURL = "file:///bucket"
	// pointInterval is the time between two restore points.
	pointInterval = 500 * time.Millisecond
)

func newSite(prefix string, network *memnet.Network, random *rand.Rand, j *journal) *site {
	s := &site{prefix: prefix, network: network, bucket: objstore.NewMem(), random: random, journal: j, clients: map[string]*kgo.Client{}}
	s.web = &http.Client{Transport: &http.Transport{DialContext: s.clientHost().Dial}}
	s.addMachine()
	return s
}

func (s *site) bootstrap() string { return s.prefix + "1:9092" }

func (s *site) webURL() string { return "http://" + s.prefix + "1:9644" }

func (s *site) clientHost() *memnet.Host { return s.network.Host("client") }

func (s *site) addMachine() *machine {
	m := &machine{site: s, id: 1, disk: vfs.NewMem()}
	if len(s.machines) > 0 {
		m.id = s.newest().id + 1
	}
	s.machines = append(s.machines, m)
	return m
}

func (s *site) runs() bool { return s.machines[0].node != nil }

// newest returns the machine that has the replicas.
func (s *site) newest() *machine { return s.machines[len(s.machines)-1] }

func (m *machine) name() string { return m.site.prefix + strconv.Itoa(m.id) }

// settings has logins by PLAIN, because those by SCRAM would take most of the CPU time.
func (m *machine) settings() map[string]string {
	settings := workload.Settings(1)
	for name, value := range map[string]string{
		"node.id": strconv.Itoa(m.id), "process.roles": "broker", "log.dirs": "/data",
		"listeners": "SASL_PLAINTEXT://" + m.name() + ":9092", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "1@" + m.site.prefix + "1:9093",
		"listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",

		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": plainLogins(),
		"authorizer.class.name":                               "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                                         "User:" + admin + ";User:ANONYMOUS",

		"ottla.http.listener": m.name() + ":9644", "ottla.http.insecure": "true", "ottla.http.services": "registry,rest",
		"ottla.bucket.url": bucketURL, "ottla.backup.enable": "true", "ottla.backup.interval.ms": milliseconds(pointInterval),
		"ottla.backup.retention.ms": milliseconds(365 * day), "remote.log.manager.task.interval.ms": "1000",

		"offsets.retention.minutes": "43200", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		"ottla.journal.bytes": "262144", "ottla.disk.reserve.bytes": "131072", "log.cleaner.dedupe.buffer.size": "2097152",
		"log.cleaner.backoff.ms": "8000", // each pass ends with a garbage collection
		"quota.window.num":       "2",    // the default burst of ten seconds would cover all that a client does
	} {
		settings[name] = value
	}
	if m.id == 1 {
		settings["process.roles"] += ",controller"
		settings["listeners"] += ",CONTROLLER://" + m.name() + ":9093"
	}
	return settings
}

func plainLogins() string {
	words := []string{fmt.Sprintf("org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q", admin, password)}
	for _, user := range append([]string{admin}, teams...) {
		words = append(words, fmt.Sprintf("user_%s=%q", user, password))
	}
	return strings.Join(words, " ") + ";"
}

func (s *site) env(m *machine, log *slog.Logger) broker.Env {
	host, started := s.network.Host(m.name()), time.Now()
	return broker.Env{
		Now: time.Now, Elapsed: func() time.Duration { return time.Since(started) },
		FS: m.disk, Bucket: s.bucket, Seed: s.random.Uint64(), Log: log,
		Listen: host.Listen, Dial: host.Dial, Resolve: host.Resolve, Hostname: host.Hostname,
	}
}

// start starts the machines that are stopped.
func (s *site) start() {
	for _, m := range s.machines {
		if m.node != nil {
			continue
		}
		cfg, err := config.Load(config.Sources{Flags: m.settings()})
		if err != nil {
			panic(err) // the settings above are wrong
		}
		log := slog.New(slog.NewTextHandler(s.journal, nil)).With("node", m.name())
		started, err := node.Start(context.Background(), cfg, s.env(m, log))
		if err != nil {
			fail(refused, "", "%s does not start: %v", m.name(), err)
		}
		m.node = started.Node
	}
}

func (m *machine) stop() {
	running := m.node
	m.node = nil
	if err := running.Close(); err != nil {
		fail(refused, "", "%s does not stop cleanly: %v", m.name(), err)
	}
}

// stop stops the controller last, because the others need it for that.
func (s *site) stop() {
	s.disconnect()
	for _, m := range slices.Backward(s.machines) {
		m.stop()
	}
}

// close is stop for a run that has its result.
func (s *site) close() {
	s.disconnect()
	for _, m := range slices.Backward(s.machines) {
		if m.node != nil {
			_ = m.node.Close()
		}
	}
}

func (s *site) disconnect() {
	for _, cl := range s.clients {
		cl.Close()
	}
	clear(s.clients)
	s.web.CloseIdleConnections()
}

// client returns the user's client for plain requests.
func (s *site) client(user string) *kgo.Client {
	if s.clients[user] == nil {
		s.clients[user] = s.connect(user, kgo.ClientID(modelClient))
	}
	return s.clients[user]
}

// connect returns a new client, which the caller closes.
func (s *site) connect(user string, more ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(more,
		kgo.SeedBrokers(s.bootstrap()), kgo.Dialer(s.clientHost().Dial), kgo.DisableClientMetrics(),
		kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()), kgo.MetadataMinAge(100*time.Millisecond),
	)...)
	if err != nil {
		panic(err) // the options are wrong
	}
	return cl
}

const day = 24 * time.Hour

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
