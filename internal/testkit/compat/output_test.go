package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"google.golang.org/protobuf/encoding/protowire"

	"ottla/internal/record"
	"ottla/internal/testkit/securitytest"
)

// serve starts a single node, secured if the program can do that, and connects to it.
func (s *shell) serve() (node *exec.Cmd, banner string) {
	settings, user := plain, ""
	if s.hasClusters() {
		s.must("cluster certs localhost --dir $DIR/tls")
		settings, user = secured+",SSL://127.0.0.1:0 ssl.keystore.type=PEM ssl.keystore.location=$DIR/tls/localhost.pem"+firstUser+
			"transaction.partition.verification.enable=false ottla.transaction.hanging=report "+
			"group.consumer.session.timeout.ms=60000 group.streams.initial.rebalance.delay.ms=0", "admin"
	}
	node, ready := s.start("serve --data $DIR/data" + setFlags(small+settings))
	banner = ready()
	s.connectTo(banner, user)
	return node, banner
}

// recorder collects the JSON fields that commands print.
type recorder struct {
	*shell
	commands map[string]*cobra.Command
	ran      entries
	fields   entries
}

// TestOutput runs every command, and checks their JSON fields and the metrics of the
// nodes. It sees only what the scripts bring about: an optional field or metric needs
// a line there.
func TestOutput(t *testing.T) {
	t.Parallel()
	r := &recorder{newShell(t), commands(), entries{}, entries{}}
	metrics, clusters := entries{}, r.hasClusters()
	node, banner := r.serve()
	r.record("serve", banner)
	r.must("topic create orders")
	member := r.client(kgo.ConsumerGroup("live"), kgo.ConsumeTopics("orders"), kgo.InstanceID("one"))
	r.await("group describe live", "Stable")
	r.send(&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "modern", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	r.script("node")
	if clusters {
		r.services(metrics)
	}
	r.scrape(metrics)
	member.Close()
	check(t, errors.Join(node.Process.Signal(syscall.SIGTERM), node.Wait()))
	r.script("stopped")
	check(t, os.Truncate(filepath.Join(r.dir, "data", "orders-0", "00000000000000000000.log"), 70))
	r.line("! storage verify $DIR/data")
	if clusters {
		r.cluster(metrics)
	}
	if strings.Contains(r.must("--help"), "\n  restore ") {
		r.backup(metrics)
	}
	if strings.Contains(r.must("--help"), "\n  mirror ") {
		r.mirror(metrics)
	}
	if strings.Contains(r.must("--help"), "\n  login ") {
		r.singleSignOn()
	}

	// The removed voter is an observer only from its next fetch on.
	delete(r.fields, "ottla quorum remove .observers[].listeners[] string")
	delete(r.fields, "ottla quorum unregister .observers[].listeners[] string")
	// Plans of moves warn only if the disk of this machine is nearly full.
	maps.DeleteFunc(r.fields, func(field string, _ bool) bool { return warningOfMoves.MatchString(field) })
	maps.DeleteFunc(r.fields, func(field string, _ bool) bool { return observedField.MatchString(field) })
	checkList(t, "json.txt", r.fields)
	for entry := range readList(t, "metrics.txt") {
		if _, err := os.Stat("/proc/self/io"); err != nil && strings.Contains(entry, "_linux_") {
			metrics[entry] = true // this system cannot have it
		}
	}
	checkList(t, "metrics.txt", metrics)
	for path, cmd := range r.commands {
		printsJSON := !cmd.HasSubCommands() && !strings.HasPrefix(path, "ottla container ")
		if printsJSON && !r.ran[path] && *program == "" {
			t.Errorf("%s: add a line that runs it to testdata/scripts, then run `%s`", path, howToAdd)
		}
	}
}

// services covers what release 45e6103 does not have, as far as one node can.
func (r *recorder) services(metrics entries) {
	r.line("client subscribe all --interval 1m")
	r.pushMetric()
	r.must("group config workers --set share.auto.offset.reset=earliest")
	worker := r.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
	defer worker.Close()
	check(r.t, worker.PollFetches(r.t.Context()).Err())
	defer r.beginTransaction("open", "orders").Close()
	r.joinStreamsGroup()
	r.hangTransaction()
	r.script("services")
	r.table()
	r.request(http.MethodGet, "/topics") // for its metric
	r.scrape(metrics)

	var token struct{ ID string }
	check(r.t, json.Unmarshal([]byte(r.line("token create --renewer alice")), &token))
	r.line("token list")
	r.line("token renew -- " + token.ID)
	r.line("token expire -- " + token.ID)

	_, ready := r.start("console --listen 127.0.0.1:0")
	r.record("console", ready())
}

func (r *recorder) singleSignOn() {
	provider := httptest.NewServer(securitytest.NewOpenID(""))
	defer provider.Close()
	r.must("profile create sso -X security.protocol=SASL_SSL -X sasl.mechanism=OAUTHBEARER -X ottla.sso.client.id=cli -X ottla.sso.issuer=" + provider.URL)
	r.line("login --profile sso")
	r.line("logout --profile sso")
}

func (r *recorder) cluster(metrics entries) {
	_, ready := r.start("dev -n 2 --port 0 --data $DIR/cluster" + setFlags(small+"broker.session.timeout.ms=60000 controller.quorum.election.timeout.ms=1000"))
	banner := ready()
	r.record("dev", banner)
	r.connectTo(banner, "")
	r.script("replicas")
	check(r.t, eventually(func() error {
		r.scrape(metrics)
		if !strings.Contains(fmt.Sprint(metrics), "fetcherlag") {
			return errors.New("no metric of a follower's lag")
		}
		return nil
	}))
	r.script("moves")

	var quorum struct {
		Leader int
		Voters []struct{ Listeners []string }
	}
	check(r.t, json.Unmarshal([]byte(r.must("quorum describe --format json")), &quorum))
	_, controller, _ := strings.Cut(quorum.Voters[0].Listeners[0], "://")
	observer, ready := r.start("serve --data $DIR/observer" +
		setFlags(small+plain+"node.id=3 process.roles=broker broker.rack=r controller.quorum.bootstrap.servers="+controller))
	ready()
	r.line(`cluster info => "r"`)
	r.line(`quorum describe => "id": 3`)
	r.line(fmt.Sprint("quorum remove ", 3-quorum.Leader))
	r.line(fmt.Sprint("quorum add ", 3-quorum.Leader, " => voters"))
	if strings.Contains(r.must("quorum --help"), "\n  unregister ") {
		r.line("cluster upgrade --execute => metadata.version")
		r.must(fmt.Sprint("quorum remove ", 3-quorum.Leader))
		r.line(fmt.Sprint("quorum unregister ", 3-quorum.Leader))
	}
	check(r.t, errors.Join(observer.Process.Signal(syscall.SIGTERM), observer.Wait()))
	r.line("broker drained 3 => 3")
	r.line("broker remove 3 => 3")
	r.line("! storage check $DIR/data $DIR/observer")
}

// send sends a request to the node. The scripts check its effect.
func (r *recorder) send(request kmsg.Request, options ...kgo.Opt) {
	_, err := r.client(options...).SeedBrokers()[0].Request(r.t.Context(), request)
	check(r.t, err)
}

// pushMetric pushes one gauge with a label. A client's own pushes may be empty.
func (r *recorder) pushMetric() {
	field := func(number protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
	}
	value := protowire.AppendFixed64(protowire.AppendTag(nil, 6, protowire.Fixed64Type), 1)
	point := field(1, value, field(7, field(1, []byte("topic")), field(2, field(1, []byte("orders")))))
	otlp := field(1, field(2, field(2, field(1, []byte("sent")), field(5, point))))

	node := r.client(kgo.ClientID("reporter")).SeedBrokers()[0]
	got, err := kmsg.NewPtrGetTelemetrySubscriptionsRequest().RequestWith(r.t.Context(), node)
	check(r.t, err)
	_, err = node.Request(r.t.Context(), &kmsg.PushTelemetryRequest{ClientInstanceID: got.ClientInstanceID, SubscriptionID: got.SubscriptionID, Metrics: otlp})
	check(r.t, err)
}

func (r *recorder) joinStreamsGroup() {
	none := []kmsg.TaskIDs{}
	r.send(&kmsg.StreamsGroupHeartbeatRequest{
		Group: "streams", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"orders"}}},
		},
	})
}

// hangTransaction writes outside any transaction, as an old client can without verification.
func (r *recorder) hangTransaction() {
	r.must("topic create hangs")
	r.must("a | produce hangs")
	b := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 7777}})
	b.Append(time.Now().UnixMilli(), nil, []byte("b"))
	batch, err := b.Build()
	check(r.t, err)
	r.send(&kmsg.ProduceRequest{TransactionID: new("stray"), Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "hangs", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}, kgo.MaxVersions(kversion.V3_5_0()))
}

func (r *recorder) script(name string) {
	text, err := os.ReadFile(filepath.Join("testdata", "scripts", name+".txt"))
	check(r.t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			r.line(line)
		}
	}
}

// line runs a line of a script and records its fields. "! COMMAND" must fail.
// "COMMAND => TEXT" is repeated until it prints TEXT.
func (r *recorder) line(line string) (out string) {
	line, fails := strings.CutPrefix(line, "! ")
	line, want, waits := strings.Cut(line, " => ")
	command := line[strings.Index(line, "|")+1:]
	if !strings.Contains(line, " -J") {
		line = strings.TrimSuffix(line, command) + " --format=json " + command
	}
	if *program != "" && !strings.Contains(r.help(command), r.path(command)) {
		return "" // the release does not have this command
	}
	var err error
	if waits {
		out = r.await(line, want)
	} else if out, err = r.run(line); (err != nil) != fails {
		r.t.Errorf("%s: got error %v, want one: %t", line, err, fails)
	}
	r.record(command, out)
	return out
}

// path returns the command of a line, such as "ottla topic list".
func (r *recorder) path(line string) string {
	cmd, _, err := r.commands["ottla"].Find(strings.Fields(line))
	check(r.t, err)
	return cmd.CommandPath()
}

func (r *recorder) help(line string) string {
	return r.must("help" + strings.TrimPrefix(r.path(line), "ottla"))
}

func (r *recorder) record(line, out string) {
	path := r.path(line)
	r.ran[path] = true
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		var object map[string]any
		if err := d.Decode(&object); err != nil {
			r.t.Fatalf("%s: %v in:\n%s", line, err, out)
		}
		r.addFields(path+" ", object)
	}
}

func (r *recorder) addFields(path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, field := range v {
			r.addFields(path+"."+name, field)
		}
	case []any:
		r.fields.addf("%s array", path)
		for _, element := range v {
			r.addFields(path+"[]", element)
		}
	case nil:
		r.fields.addf("%s null", path)
	case float64:
		r.fields.addf("%s number", path)
	default:
		r.fields.addf("%s %T", path, v)
	}
}

var warningOfMoves = regexp.MustCompile(`^ottla (broker add|broker drain|cluster balance) \.plan_warnings`)
