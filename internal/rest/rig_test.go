package rest_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/leaks"
	"ottla/ottlatest"
)

func TestMain(m *testing.M) { os.Exit(leaks.Main(m, "franz-go/pkg/kgo")) }

const patience = time.Minute

// user sends requests to a node. In a path, ~ stands for the cluster of v3.
type user struct {
	testing.TB
	node   *ottlatest.Cluster
	base   string
	header http.Header
}

func start(t testing.TB, set map[string]string, options ...ottlatest.Option) user {
	all := map[string]string{
		"ottla.http.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		"group.initial.rebalance.delay.ms": "0", "ottla.durability": "page-cache", "ottla.disk.reserve.bytes": "0",
	}
	maps.Copy(all, set)
	node := ottlatest.Start(t, append(options, ottlatest.With(all))...)
	return user{t, node, "http://" + node.HTTPAddr(), http.Header{}}.format("json")
}

func (u user) with(header, value string) user {
	u.header = u.header.Clone()
	u.header.Set(header, value)
	return u
}

func (u user) format(name string) user {
	return u.with("Content-Type", "application/vnd.kafka."+name+".v2+json")
}

func (u user) check(_ any, err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

func (u user) kafka(opts ...kgo.Opt) (*kgo.Client, *kadm.Client) {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(u.node.Addr()), kgo.MetadataMinAge(10*time.Millisecond))...)
	u.check(nil, err)
	u.Cleanup(cl.Close)
	return cl, kadm.NewClient(cl)
}

func (u user) open(method, path string, body io.Reader) (int, io.ReadCloser) {
	u.Helper()
	r, err := http.NewRequestWithContext(u.Context(), method, u.base+strings.Replace(path, "~", "/v3/clusters/"+u.node.ClusterID(), 1), body)
	u.check(nil, err)
	r.Header = u.header
	resp, err := (&http.Client{Timeout: patience}).Do(r)
	u.check(nil, err)
	return resp.StatusCode, resp.Body
}

// try sends "METHOD PATH BODY". The response must have the parts in their order.
func (u user) try(request string, status int, parts ...string) (string, error) {
	u.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	got, body := u.open(words[0], words[1], strings.NewReader(words[2]))
	defer body.Close()
	text, err := io.ReadAll(body)
	if err != nil || got != status || !inOrder(string(text), parts) {
		return "", fmt.Errorf("%.300s\ngot  %d %.1500s\nwant %d %s", request, got, text, status, parts)
	}
	return string(text), nil
}

func inOrder(text string, parts []string) (ok bool) {
	for _, part := range parts {
		if _, text, ok = strings.Cut(text, part); !ok {
			return false
		}
	}
	return true
}

func (u user) expect(request string, status int, parts ...string) string {
	u.Helper()
	text, err := u.try(request, status, parts...)
	if err != nil {
		u.Error(err)
	}
	return text
}

func (u user) await(request string, status int, parts ...string) {
	u.Helper()
	for tick, end := time.Tick(25*time.Millisecond), time.Now().Add(patience); ; <-tick {
		if _, err := u.try(request, status, parts...); err == nil {
			return
		} else if time.Now().After(end) {
			u.Fatal(err)
		}
	}
}

func (u user) createTopic(name string, partitions int) {
	u.Helper()
	u.expect(fmt.Sprintf(`POST ~/topics {"topic_name":%q,"partitions_count":%d}`, name, partitions), 201)
}

// fill writes the numbers below count, each to the partition of its remainder.
func (u user) fill(topic string, count, partitions int) {
	u.Helper()
	var records []string
	for i := range count {
		records = append(records, fmt.Sprintf(`{"value":%d,"partition":%d}`, i, i%partitions))
	}
	u.expect("POST /topics/"+topic+` {"records":[`+strings.Join(records, ",")+"]}", 200)
}

func (u user) trim(topic string, before int64) {
	_, admin := u.kafka()
	u.check(admin.DeleteRecords(u.Context(), kadm.OffsetsList{{Topic: topic, At: before}}.Offsets()))
}

// consumer returns a user whose paths are below a new instance of the group g.
func (u user) consumer(name, format, more string) user {
	u.Helper()
	path := "/consumers/g/instances/" + name
	u.expect(fmt.Sprintf(`POST /consumers/g {"name":%q,"format":%q,"auto.offset.reset":"earliest"%s}`, name, format, more), 200, path)
	u.base += path
	return u
}

func parse[T any](u user, text string) (v T) {
	u.Helper()
	u.check(nil, json.Unmarshal([]byte(text), &v))
	return v
}

// events is an open stream.
type events struct {
	user
	io.Closer
	lines *bufio.Reader
}

func (u user) stream(path string) events {
	u.Helper()
	status, body := u.open("GET", path, nil)
	if status != 200 {
		u.Fatalf("%s: status %d", path, status)
	}
	return events{u, body, bufio.NewReader(body)}
}

// next returns the next event, which must have a name and parts of data.
func (e events) next(name string, parts ...string) (id, data string) {
	e.Helper()
	for fields := map[string]string{}; ; {
		line, err := e.lines.ReadString('\n')
		e.check(nil, err)
		switch field, value, _ := strings.Cut(strings.TrimSpace(line), ": "); {
		case field != "":
			fields[field] = value
		case fields["event"] == name && inOrder(fields["data"], parts):
			return fields["id"], fields["data"]
		case fields["event"] == "position":
			clear(fields)
		default:
			e.Fatalf("got %v, want the event %q with %s", fields, name, parts)
		}
	}
}
