package console

import (
	"bufio"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/broker"
	"ottla/internal/config"
)

// browser asks the console of a node.
type browser struct {
	testing.TB
	http.Client
	base, kafka string
	prepare     func(*http.Request)
}

func start(t testing.TB, set map[string]string, opened ...net.Listener) (*broker.Node, error) {
	all := map[string]string{
		"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", "ottla.http.listener": "127.0.0.1:0",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
	}
	maps.Copy(all, set)
	cfg, err := config.Load(config.Sources{Flags: all})
	if err != nil {
		return nil, err
	}
	env := broker.OS(slog.New(slog.DiscardHandler))
	env.Listen = func(network, addr string) (net.Listener, error) {
		for _, l := range opened {
			if l.Addr().String() == addr {
				return l, nil
			}
		}
		return net.Listen(network, addr)
	}
	n, err := Start(t.Context(), cfg, env)
	return n.Node, err
}

func openConsole(t testing.TB, set map[string]string) *browser {
	node, err := start(t, set)
	if err != nil {
		t.Fatal(err)
	}
	return browse(t, node)
}

func browse(t testing.TB, node *broker.Node) *browser {
	t.Cleanup(func() { node.Close() })
	jar, _ := cookiejar.New(nil)
	return &browser{t, http.Client{Jar: jar}, strings.TrimSuffix(URLsOf(node).Metrics, "metrics") + "console/", node.Addr(), func(*http.Request) {}}
}

func (b *browser) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.kafka))...)
	b.check(err)
	b.Cleanup(client.Close)
	return client
}

func (b *browser) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

var tags = regexp.MustCompile(`(<[^>]*>|\s)+`)

// expect sends "GET path" or "POST path form" and returns the body. Its text must
// contain each of want, and none of those that begin with "!".
func (b *browser) expect(request string, status int, want ...string) string {
	b.Helper()
	body, err := b.try(request, status, want...)
	if err != nil {
		b.Error(err)
	}
	return body
}

// await is expect for what reaches the node later.
func (b *browser) await(request string, status int, want ...string) {
	b.Helper()
	b.until(func() error {
		_, err := b.try(request, status, want...)
		return err
	})
}

func (b *browser) until(attempt func() error) {
	b.Helper()
	for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(2*time.Minute); ; <-tick {
		if err := attempt(); err == nil || time.Now().After(end) {
			b.check(err)
			return
		}
	}
}

func (b *browser) try(request string, status int, want ...string) (string, error) {
	b.Helper()
	parts := strings.SplitN(request+" ", " ", 3)
	req, err := http.NewRequest(parts[0], b.base+parts[1], strings.NewReader(strings.TrimSpace(parts[2])))
	b.check(err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	b.prepare(req)
	resp, err := b.Do(req)
	b.check(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	b.check(err)
	text := html.UnescapeString(tags.ReplaceAllString(string(body), " "))
	ok := resp.StatusCode == status
	for _, w := range want {
		w, absent := strings.CutPrefix(w, "!")
		ok = ok && strings.Contains(text, w) != absent
	}
	if !ok {
		err = fmt.Errorf("%s: want %d with %q, got %d: %.1500s", request, status, want, resp.StatusCode, text)
	}
	return string(body), err
}

func TestActions(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=orders", 200, "ottla topic create orders")
	b.expect("POST do/create-topic name=orders", 422, "TOPIC_ALREADY_EXISTS")
	b.expect(`POST do/produce name=orders&key=ann&value={"n":%0a9007199254740993}&header=h=1%0ah=2`, 200)
	b.expect(`POST do/create-schema name=orders-value&type=avro&schema={"type":"record","name":"O","fields":[{"name":"n","type":"long"}]}`, 200)
	b.expect(`POST do/produce name=orders&key=bob&schema=latest&value={"n":2}`, 200)
	b.expect("GET topic?name=orders", 200, "2 shown", "9007199254740993", "h header, text 1 h header, text 2", `AVRO schema 1 { "n": 2 }`)
	b.expect("GET topic?name=orders&where=record.value.n==2", 200, "1 shown, 2 read", "bob", "!ann")
	b.expect("GET topic?name=orders&where=record.value.m==2", 200, `could not be evaluated for 2 records: there is no field "m"`)
	b.expect("GET topic?name=orders&partition=0&offset=0:1", 200, "1 shown, 1 read")
	b.expect("GET download?name=orders&header=h=2", 200, `"key":"ann","value":{"n":9007199254740993}`, "!bob")
	b.expect("GET download?name=orders&offset=1&format=csv", 200, `,bob,"{""n"":2}",[]`)
	b.expect(`POST do/check-schema name=orders-value&type=avro&schema="string"`, 422)
	b.expect(`POST do/set-compatibility name=orders-value&compatibility=none`, 200)
	b.expect(`POST do/create-schema name=orders-value&type=avro&schema="string"`, 200)
	b.expect("GET subject?name=orders-value&before=1", 200, "ottla schema diff orders-value 1", `"string"`)

	reset := "POST do/reset-offsets name=billing&topic=orders&goal=to-earliest"
	b.expect(reset, 200, "Nothing is changed yet")
	b.expect(reset+"&confirm=orders", 422, "nothing was changed")
	b.expect("GET groups", 200, "!billing")
	b.expect(reset+"&confirm=billing", 200, "--execute")
	if page := b.expect("GET groups", 200, "billing classic Empty 2"); findAll(page, `class="stacks".*data-name="LAG">(2)<`) == nil {
		t.Error("the lag is not marked for the layout of a phone")
	}
	b.expect("GET topic?name=__consumer_offsets", 200, `"Group":"billing"`)

	b.expect("POST do/create-topic name=again&config=segment.bytes=2000000", 200)
	b.expect("GET topic/config?name=again&q=2000000", 200, "2000000 topic Reset Default: log.segment.bytes=")
	b.expect("POST do/replay name=orders&target=again&offset=0:1&confirm=orders", 200)
	b.expect("GET topic?name=again", 200, "1 shown", "ann")
	b.expect("POST do/delete-records name=orders&before=1&confirm=orders", 200)
	b.expect("GET topic?name=orders", 200, "1 shown", "bob")
	b.expect("POST do/alter-topic name=orders&set=retention.ms=123456789&confirm=orders", 200)
	b.expect("POST do/add-partitions name=orders&count=3&confirm=orders", 200)
	b.expect("POST do/delete-topic name=orders&confirm=order", 422)
	b.expect("POST do/delete-topic name=orders", 200, "Nothing is changed yet", "[records_deleted] orders will lose about 1 record")
	b.expect("POST do/add-partitions name=orders&count=4", 200, "Nothing is changed yet", "keys_repartitioned")
	b.expect("POST do/delete-group name=billing", 200, "Nothing is changed yet", "offsets_deleted")
	b.expect("GET topic/partitions?name=orders", 200, "retention.ms=1 day 10 hours 17 minutes 36 seconds 789 milliseconds")
	b.expect("POST do/delete-group name=billing&confirm=billing", 200)
	b.expect("POST do/delete-subject name=orders-value&confirm=orders-value", 200)
	b.expect("POST do/delete-topic name=orders&confirm=orders", 200)
	b.expect("GET topics", 200, "again 1 1", "!orders")
}

func TestShareGroupPages(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=jobs", 200)
	b.expect("POST do/produce name=jobs&value=1", 200)
	client, rewind := b.client(), &kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "jobs", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
	}}
	b.until(func() error {
		resp, err := rewind.RequestWith(t.Context(), client)
		if err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return errors.Join(err, fmt.Errorf("%+v", resp))
		}
		return nil
	})
	b.await("GET groups", 200, "workers share Empty 1")
	b.await("GET topic?name=__consumer_offsets", 200, `"Type":"ShareGroupMetadataKey"`)
	b.expectInFlight(client)
}

func (b *browser) awaitEvent(events *bufio.Scanner, text string) {
	b.Helper()
	for events.Scan() {
		if strings.Contains(events.Text(), text) {
			return
		}
	}
	b.Fatalf("the events ended before %q", text)
}

func TestLiveTailsAreBounded(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	var events *bufio.Scanner
	for range 8 {
		resp, err := b.Get(b.base + "tail?name=t")
		b.check(err)
		defer resp.Body.Close()
		events = bufio.NewScanner(resp.Body)
		b.awaitEvent(events, "Live")
	}
	b.expect("GET tail?name=t", 200, "event: failure", "Try again later")
	b.expect("POST do/produce name=t&value=fresh", 200)
	b.awaitEvent(events, "fresh")
}

// TestHostileTextOnEveryPage puts markup wherever a client can, and follows every link.
func TestHostileTextOnEveryPage(t *testing.T) {
	t.Parallel()
	const hostile = `-"'></pre><evil onload=x>` + "\x1b\u202e"
	name := url.QueryEscape(hostile)
	b := openConsole(t, map[string]string{"broker.rack": hostile})
	harmless := func(what, page string) {
		if strings.Contains(page, "<evil") || !utf8.ValidString(page) || len(page) > 1<<20 {
			t.Errorf("%s has markup, invalid UTF-8 or too many bytes (%d)", what, len(page))
		}
	}
	b.expect("POST do/create-topic name=t&config=max.message.bytes=20000000", 200)
	// No config of a topic takes free text. The refusal and its form repeat it.
	for _, setting := range []string{name + "=1", "cleanup.policy=" + name, "confluent.value.subject.name.strategy=" + name} {
		harmless(setting, b.expect("POST do/alter-topic name=t&confirm=t&set="+setting, 422, "<evil onload=x>"))
		harmless(setting, b.expect("POST do/create-topic name=u&config="+setting, 422, "<evil onload=x>"))
	}
	harmless("a broker's config", b.expect("GET broker?name=1&q=broker.rack", 200, `<evil onload=x>\x1b\u202e`))
	b.expect("POST do/reset-offsets topic=t&goal=to-earliest&name="+name+"&confirm="+name, 200)
	b.expect(`POST do/create-schema name=<evil>&type=json&schema={"title":"</pre><evil>"}`, 200)
	client := b.client(kgo.ClientID(hostile), kgo.TransactionalID(hostile), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchMaxBytes(20e6))
	b.check(client.BeginTransaction())
	b.check(client.ProduceSync(t.Context(),
		&kgo.Record{Key: []byte(hostile), Value: []byte("\xff<evil>"), Headers: []kgo.RecordHeader{{Key: hostile + "\xff", Value: []byte(hostile)}}},
		kgo.StringRecord(strings.Repeat("<evil>", 10<<20/6)), kgo.StringRecord(strings.Repeat("[", 5000)+strings.Repeat("]", 5000)),
	).FirstErr())
	b.expect("GET topic?name=t", 200, `<evil onload=x>\x1b\u202e\xff`, "ff3c6576696c3e", "(10.0 MiB)")

	links := regexp.MustCompile(`<a href="/console/([^"]*)"`)
	seen := map[string]bool{}
	for queue := []string{"", "topics?q=" + name, "topic?name=t&where=" + name}; len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		if seen[path] || strings.Contains(path, "sort=") || strings.Contains(path, "offset=") || strings.HasPrefix(path, "download") {
			continue
		}
		seen[path] = true
		page := b.expect("GET "+path, 200, "!\x1b", "!\u202e", "!--help")
		harmless(path, page)
		for _, link := range links.FindAllStringSubmatch(page, -1) {
			queue = append(queue, html.UnescapeString(link[1]))
		}
	}
	for _, path := range []string{"group?name=" + name, "transaction?name=" + name, "subject?name=%3Cevil%3E", "topic/clients?name=t", "broker?name=1", "node"} {
		if !seen[path] {
			t.Errorf("no link leads to %s", path)
		}
	}
	b.expect("GET node", 200, "Disk of ", "WITHOUT BACKGROUND WORK", "compaction", "transactional_ids", "ottla.producer.ids.max")
}

var secured = map[string]string{
	"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
	"inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
	"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:root",
	"ottla.bootstrap.scram": "SCRAM-SHA-256=[name=root,password=p],SCRAM-SHA-256=[name=bob,password=p]",
}

func TestConsoleFollowsACLs(t *testing.T) {
	t.Parallel()
	b := openConsole(t, secured)
	b.expect("GET topics", 401)
	b.expect("POST do/create-topic name=t", 401)
	b.expect("POST login user=root&secret=wrong", 401)
	b.expect("POST login user=root&secret=p", 200, "User:root")
	b.expectProtection(url.Values{"user": {"root"}, "secret": {"p"}})
	for _, topic := range []string{"orders", "salaries"} {
		b.expect("POST do/create-topic name="+topic, 200)
		b.expect("POST do/produce value=content&name="+topic, 200)
	}
	admin := kadm.NewClient(b.client(kgo.SASL(scram.Auth{User: "root", Pass: "p"}.AsSha256Mechanism())))
	_, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:bob").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	b.check(err)
	b.expect("GET topics", 200, "salaries")
	b.await("GET access", 200, "User:bob", "SCRAM-SHA-256")
	b.expect("GET node", 200, "kgo", "!needs the right")

	b.expect("POST login user=bob&secret=p", 200, "User:bob")
	b.expect("GET topics", 200, "orders", "!salaries")
	b.await("GET topic?name=orders", 200, "1 shown", "Records at most 1 Size unknown", "Policy unknown")
	b.expect("GET topic?name=salaries", 200, "AUTHORIZATION_FAILED", "0 shown")
	b.expect("GET download?name=salaries", 502, "!content")
	b.expect("POST do/delete-topic name=orders&confirm=orders", 422, "AUTHORIZATION_FAILED")
	b.expect(`POST do/create-schema name=orders-value&type=avro&schema="int"`, 422)
	b.expect("GET node", 200, "needs the right", "!kgo")

	setPassword := func(user string) {
		_, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "new"}})
		b.check(err)
	}
	setPassword("ann")
	b.expect("GET topics", 200)
	setPassword("bob")
	b.await("GET topics", 401)
	b.expect("POST login user=bob&secret=new&next=//evil.invalid/", 200, "Overview · Ottla")
	b.expect("POST login user=bob&secret=new&next=/console/topic?name=orders", 200, "1 shown")

	base, _ := url.Parse(b.base)
	stolen := b.Jar.Cookies(base)[0]
	b.expect("POST logout", 401)
	b.prepare = func(r *http.Request) { r.AddCookie(stolen) }
	b.expect("GET topics", 401)
}

func TestConsoleRefuses(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("GET do/create-topic?name=t", 405)
	b.prepare = func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") }
	b.expect("POST do/create-topic name=t", 403)
	b.prepare = func(r *http.Request) { r.Host = "evil.example" }
	b.expect("GET topics", 403)

	b = openConsole(t, map[string]string{"ottla.console.read.only": "true"})
	b.expect("POST do/create-topic name=t", 403)
	b.expect("GET topics", 200, "None.", "!Create a topic")
	_, err := kadm.NewClient(b.client()).CreateTopic(t.Context(), 1, 1, map[string]*string{"segment.ms": new("60000")}, "t")
	b.check(err)
	b.await("GET topic/config?name=t", 200, "segment.ms 1 minute", "!Save", "!Reset")
	b.expect("GET user?name=ann", 200, "is read-only", "!New password")
	openConsole(t, map[string]string{"ottla.http.services": ""}).expect("GET topics", 404)
}

// BenchmarkPages shows pages of 10,000 topics and 1,000 groups. Each page takes a
// new snapshot, except the one that is sorted again.
func BenchmarkPages(tb *testing.B) {
	b := openConsole(tb, map[string]string{"ottla.durability": "page-cache"})
	admin := kadm.NewClient(b.client())
	for group := range 1000 {
		offsets := kadm.Offsets{}
		for i := range 10 {
			offsets.AddOffset(fmt.Sprint("topic-", 10*group+i), 0, 0, -1)
		}
		_, err := admin.CreateTopics(tb.Context(), 1, 1, nil, offsets.TopicsSet().Topics()...)
		b.check(err)
		b.check(admin.CommitAllOffsets(tb.Context(), fmt.Sprint("group-", group), offsets))
	}
	for path, want := range map[string]string{"topics?q=topic-&sort=-LAG": "of 10000", "groups": "of 1000", "?overview": "Groups 1000"} {
		tb.Run(path, func(tb *testing.B) {
			for tb.Loop() {
				tb.StopTimer()
				b.expect("POST do/create-topic name=topic-0", 422) // ends the last snapshot
				tb.StartTimer()
				b.expect("GET "+path, 200, want)
			}
		})
	}
	tb.Run("sorted again", func(tb *testing.B) {
		for tb.Loop() {
			b.expect("GET topics?q=topic-&sort=-SIZE", 200, "of 10000")
		}
	})
}

// BenchmarkFirstPage shows the overview of a node that has just started.
func BenchmarkFirstPage(tb *testing.B) {
	for tb.Loop() {
		tb.StopTimer()
		b := openConsole(tb, nil)
		tb.StartTimer()
		b.expect("GET ?", 200, "Brokers 1")
	}
}

// BenchmarkTail measures the time from the acknowledgement of a record to its row.
func BenchmarkTail(tb *testing.B) {
	b := openConsole(tb, nil)
	b.expect("POST do/create-topic name=t", 200)
	resp, err := b.Get(b.base + "tail?name=t")
	b.check(err)
	defer resp.Body.Close()
	events, client := bufio.NewScanner(resp.Body), b.client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0))
	b.awaitEvent(events, "Live")
	var longest time.Duration
	for pace := time.Tick(20 * time.Millisecond); tb.Loop(); <-pace { // a faster topic is skipped
		b.check(client.ProduceSync(tb.Context(), kgo.StringRecord("fresh")).FirstErr())
		acknowledged := time.Now()
		b.awaitEvent(events, "fresh")
		longest = max(longest, time.Since(acknowledged))
	}
	tb.ReportMetric(0, "ns/op")
	tb.ReportMetric(longest.Seconds()*1000, "max-ms")
}
