//go:build unix

package year

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/node"
	"ottla/internal/testkit/memnet"
)

const admin, password = "admin", "secret"

// site is a cluster. Its first node never restarts, so that nothing resets what piles up in its memory.
type site struct {
	*world
	machines []*machine
	// kafka is the client of the admin.
	kafka *kgo.Client
	admin *kadm.Client
}

type machine struct {
	name, dir string
	host      *memnet.Host
	settings  map[string]string
	disk      disk
	node      *broker.Node
}

// newSite starts a cluster whose machines are called prefix1, prefix2 and so on.
func (w *world) newSite(prefix string, nodes int, more map[string]string) *site {
	s := &site{world: w}
	var voters []string
	for id := 1; id <= nodes; id++ {
		name := prefix + strconv.Itoa(id)
		m := &machine{name: name, dir: filepath.Join(w.dir, name), host: w.network.Host(name), settings: scaledSettings(*shortest)}
		maps.Copy(m.settings, commonSettings(m, id, nodes))
		maps.Copy(m.settings, more)
		s.machines, voters = append(s.machines, m), append(voters, fmt.Sprintf("%d@%s:9093", id, name))
	}
	var starts sync.WaitGroup
	errs := make([]error, nodes)
	for i, m := range s.machines {
		m.settings["controller.quorum.voters"] = strings.Join(voters, ",")
		starts.Go(func() { errs[i] = m.start(w.log) })
	}
	starts.Wait()
	w.Cleanup(s.close)
	w.check(errs...)
	s.kafka = s.connect()
	s.admin = kadm.NewClient(s.kafka)
	w.Cleanup(s.kafka.Close)
	return s
}

func commonSettings(m *machine, id, nodes int) map[string]string {
	return map[string]string{
		"node.id": strconv.Itoa(id), "log.dirs": m.dir, "default.replication.factor": strconv.Itoa(nodes), "auto.create.topics.enable": "false",
		"listeners":                 fmt.Sprintf("SASL_PLAINTEXT://%s:9092,CONTROLLER://%[1]s:9093", m.name),
		"controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",

		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": fmt.Sprintf("PlainLoginModule required username=%q password=%q user_%[1]s=%[2]q;", admin, password),
		"authorizer.class.name":                               "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                                         "User:" + admin + ";User:ANONYMOUS",

		"ottla.http.listener": m.name + ":9644", "ottla.http.insecure": "true", "ottla.http.services": "registry",

		// Few partitions and small fixed files save CPU time, and let small growth show.
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
		"ottla.journal.bytes": "262144", "ottla.disk.reserve.bytes": "0", "log.cleaner.dedupe.buffer.size": "2097152",
		// With the default, the segments of _schemas would wait for months, and the number of files would swing as slowly.
		"log.cleaner.min.cleanable.ratio": "0.1",
	}
}

func (m *machine) start(log io.Writer) error {
	cfg, err := config.Load(config.Sources{Flags: m.settings})
	if err != nil {
		return err
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	started, err := node.Start(ctx, cfg, broker.Env{
		Now: time.Now, Elapsed: func() time.Duration { return time.Since(began) },
		FS: &m.disk, Seed: rand.Uint64(), Log: slog.New(slog.NewTextHandler(log, nil)).With("node", m.name),
		Listen: m.host.Listen, Dial: m.host.Dial, Resolve: m.host.Resolve, Hostname: m.host.Hostname,
	})
	if err != nil {
		return fmt.Errorf("%s does not start: %w", m.name, err)
	}
	m.node = started.Node
	return nil
}

func (s *site) close() {
	var stops sync.WaitGroup
	for _, m := range s.machines {
		if m.node != nil {
			stops.Go(func() { _ = m.node.Abort() }) // the test has its result
		}
	}
	stops.Wait()
}

func (s *site) bootstrap() string { return s.machines[0].name + ":9092" }

// connect returns a client, which the caller closes. It logs in as the admin, unless more has a login.
func (s *site) connect(more ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(more,
		kgo.SeedBrokers(s.bootstrap()), kgo.Dialer(s.outside.Dial), kgo.SASL(plain.Auth{User: admin, Pass: password}.AsMechanism()),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics(),
	)...))
}

// ottla runs a command until it succeeds. No argument has a space.
func (s *site) ottla(format string, args ...any) {
	s.Helper()
	line := fmt.Sprintf(format, args...)
	words := strings.Fields(line)
	for _, property := range []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=" + admin, "sasl.password=" + password} {
		if words = append(words, "-X", property); slices.Contains(words, "--from") {
			words = append(words, "--from-property", property)
		}
	}
	s.eventually("ottla "+line, func(ctx context.Context) error {
		var output bytes.Buffer
		app := cli.New(cli.Streams{
			In: strings.NewReader(""), Out: &output, Err: &output, Dial: s.outside.Dial,
			ReadFile: readPassword,
		})
		if app.Execute(ctx, append(words, "-b", s.bootstrap())) != cli.ExitOK {
			return fmt.Errorf("it prints %q", output.String())
		}
		return nil
	})
}

// request calls the HTTP listener of a machine until it answers with 200, and returns the body.
func (w *world) request(m *machine, method, path, body string) (answer []byte) {
	w.Helper()
	w.eventually(method+" "+path, func(ctx context.Context) error {
		request := must(http.NewRequestWithContext(ctx, method, "http://"+m.name+":9644"+path, strings.NewReader(body)))
		request.SetBasicAuth(admin, password)
		request.Header.Set("Content-Type", "application/json")
		response, err := (&http.Transport{DialContext: w.outside.Dial, DisableKeepAlives: true, DisableCompression: true}).RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if answer, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", response.Status, answer)
		}
		return err
	})
	return answer
}

// readPassword gives the commands one file, which has the password of all users.
func readPassword(name string) ([]byte, error) {
	if name != "password" {
		return nil, fs.ErrNotExist
	}
	return []byte(password), nil
}
