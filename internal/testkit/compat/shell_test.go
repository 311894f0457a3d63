package compat

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/cli"
	nodecli "ottla/internal/node/cli"
)

var program = flag.String("program", "", "run this released `binary` in place of the current code")

const (
	asProgram = "COMPAT_AS_PROGRAM" // makes the test binary act as ottla
	patience  = time.Minute
	password  = "not-a-secret"
)

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		os.Exit(nodecli.Main())
	}
	os.Exit(m.Run())
}

// shell runs command lines as a user does. "a,b | produce t" has the input lines a
// and b. $DIR is a temporary folder.
type shell struct {
	t         *testing.T
	dir       string
	bootstrap string
	http      string // host:port
	user      string // empty for no login
}

func newShell(t *testing.T) *shell { return &shell{t: t, dir: t.TempDir()} }

// connect directs later commands to a node. A login needs a profile.
func (s *shell) connect(bootstrap, http, user string) {
	s.bootstrap, s.http, s.user = bootstrap, http, user
	check(s.t, os.RemoveAll(filepath.Join(s.dir, "ottla")))
	if user == "" {
		return
	}
	s.must(fmt.Sprintf("profile create test -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=%s"+
		" -X sasl.password=%s -X schema.registry.url=http://%[1]s:%s@%s -b %s", user, password, http, bootstrap))
	s.must("profile use test")
}

func (s *shell) args(line string) []string {
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "$DIR", s.dir)
	}
	return args
}

func (s *shell) env() []string {
	return []string{asProgram + "=1", "GORACE=atexit_sleep_ms=0", "XDG_CONFIG_HOME=" + s.dir, "OTTLA_BOOTSTRAP_SERVERS=" + s.bootstrap}
}

func (s *shell) process(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(*program, os.Args[0]), s.args(line)...)
	cmd.Env = s.env()
	return cmd
}

// run returns the standard output of a command, also if it fails.
func (s *shell) run(line string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	in := strings.NewReader("")
	if input, rest, ok := strings.Cut(line, " | "); ok {
		in, line = strings.NewReader(strings.ReplaceAll(input, ",", "\n")+"\n"), rest
	}
	var out, log strings.Builder
	var err error
	if *program != "" {
		cmd := s.process(ctx, line)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = in, &out, &log
		err = cmd.Run()
	} else {
		app := nodecli.New(cli.Streams{In: in, Out: &out, Err: &log, Env: s.env(), ReadFile: os.ReadFile, WriteFile: writeFile})
		if code := app.Execute(ctx, s.args(line)); code != 0 {
			err = fmt.Errorf("exit status %d", code)
		}
	}
	if err != nil {
		err = fmt.Errorf("ottla %s: %w: %s", line, err, &log)
	}
	return out.String(), err
}

func writeFile(name string, content []byte) error {
	return cmp.Or(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600))
}

func (s *shell) must(line string) string {
	s.t.Helper()
	out, err := s.run(line)
	check(s.t, err)
	return out
}

// await repeats a command until it succeeds with want in its output, in which any
// white space counts as one blank.
func (s *shell) await(line, want string) (out string) {
	s.t.Helper()
	check(s.t, eventually(func() (err error) {
		if out, err = s.run(line); err == nil && !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			err = fmt.Errorf("ottla %s: want %q in:\n%s", line, want, out)
		}
		return err
	}))
	return out
}

// awaitOutput waits for a text in the output of a command, whether or not the command fails.
func (s *shell) awaitOutput(line, want string) {
	s.t.Helper()
	check(s.t, eventually(func() error {
		if out, _ := s.run(line); !strings.Contains(out, want) {
			return fmt.Errorf("ottla %s: want %q in:\n%s", line, want, out)
		}
		return nil
	}))
}

func (s *shell) awaitFinding(want string) {
	s.t.Helper()
	s.awaitOutput("cluster health --format json", want)
}

func eventually(try func() error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); ; <-tick.C {
		if err := try(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// hasClusters is false for release 45e6103, which has no security, transactions, share
// groups or schemas either.
func (s *shell) hasClusters() bool { return strings.Contains(s.must("--help"), "\n  quorum ") }

// start runs a server until the test ends. ready waits for the JSON that it prints.
func (s *shell) start(line string) (cmd *exec.Cmd, ready func() string) {
	cmd = s.process(s.t.Context(), line+" --format json")
	cmd.Stderr = s.t.Output()
	out, err := cmd.StdoutPipe()
	check(s.t, err)
	check(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() }) // killed by the context
	return cmd, func() string {
		defer time.AfterFunc(patience, func() { out.Close() }).Stop()
		var banner json.RawMessage
		check(s.t, json.NewDecoder(out).Decode(&banner))
		return string(banner)
	}
}

// connectTo is connect with the addresses in the banner of a node.
func (s *shell) connectTo(banner, user string) {
	var b struct{ Bootstrap, Metrics string }
	check(s.t, json.Unmarshal([]byte(banner), &b))
	s.connect(b.Bootstrap, strings.TrimSuffix(strings.TrimPrefix(b.Metrics, "http://"), "/metrics"), user)
}

func (s *shell) client(options ...kgo.Opt) *kgo.Client {
	if s.user != "" {
		options = append(options, kgo.SASL(scram.Auth{User: s.user, Pass: password}.AsSha256Mechanism()))
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.bootstrap), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50*time.Millisecond))...)
	check(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// beginTransaction writes the value id in a transaction with that id.
func (s *shell) beginTransaction(id, topic string) *kgo.Client {
	client := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	check(s.t, client.BeginTransaction())
	check(s.t, client.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Value: []byte(id)}).FirstErr())
	return client
}

// Settings of nodes, separated by white space.
const (
	small = ` ottla.http.listener=127.0.0.1:0 ottla.disk.reserve.bytes=0 group.initial.rebalance.delay.ms=0
		offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 share.coordinator.state.topic.num.partitions=1
		group.share.min.heartbeat.interval.ms=100 group.share.heartbeat.interval.ms=100 `
	plain = ` listeners=PLAINTEXT://127.0.0.1:0 `
	// secured ends with the listeners, so that one can be appended.
	secured = ` sasl.enabled.mechanisms=SCRAM-SHA-256 super.users=User:admin;User:ANONYMOUS delegation.token.secret.key=key
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer inter.broker.listener.name=PLAINTEXT
		listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0`
	firstUser = ` ottla.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=` + password + `] `
)

func setFlags(settings string) string {
	return " --set " + strings.Join(strings.Fields(settings), " --set ")
}
