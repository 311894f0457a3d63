package cli

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/security"
	"ottla/internal/testkit/textforms"
	"ottla/ottlatest"
)

// appWith has content as standard input and as the file f.
func appWith(content []byte, env ...string) *App {
	s := settingsFiles{"f": content}.streams(env...)
	s.In = bytes.NewReader(content)
	return &App{Streams: s}
}

func TestFormsOfFiles(t *testing.T) {
	schema := func(name string) func([]byte) (any, error) {
		return func(b []byte) (any, error) {
			s, err := new(schemaFile).read(appWith(b), []string{name})
			return fmt.Sprint(s.Type, strings.Fields(s.Schema)), err
		}
	}
	records := func(o inputOptions) func([]byte) (any, error) {
		return func(b []byte) (any, error) { return readInput(t, string(b), o) }
	}
	offsets := func(b []byte) (any, error) { return importOffsets(b, "g", t.Logf) }
	pair, _ := security.NewAuthority("ca", time.Now(), time.Now())
	for _, c := range []struct {
		name, clean, want string
		read              func([]byte) (any, error)
	}{
		{"lines", "alice,ä\ncarol,\n", "[alice=ä carol=~]", records(inputOptions{keyDelimiter: ",", emptyIsNull: true})},
		{"envelopes", "{\n\"value\":\"ä\"\n}\n{\"payload\":null}\n", "[~=ä ~=~]", records(inputOptions{envelopes: true})},
		{"Avro", "{\"type\":\n\"int\"}\n", `AVRO [{"type": "int"}]`, schema("f")},
		{"JSON Schema", "{\"title\":\"ä\"}\n", `JSON [{"title":"ä"}]`, schema("-")},
		{"Protobuf", "message M {\n}\n", "PROTOBUF [message M { }]", schema("f")},
		{"offsets", "t,0,5\ng,t,1,7\n", "map[t [0]:5 t [1]:7]", offsets},
		{"offsets of a spreadsheet", "Our offsets;;\nTopic;Offset;Partition\nt;5;0\n", "map[t [0]:5]", offsets},
		{"password file", "pässword \n", "pässword ", func(b []byte) (any, error) { return appWith(b).password("f", false) }},
		{"piped password", "pässword\n", "pässword", func(b []byte) (any, error) { return appWith(b).password("", false) }},
		{"profiles", "current: a\nprofiles:\n  a:\n    client.id: ä\n", "map[client.id:ä]", func(b []byte) (any, error) {
			return appWith(b, ConfigEnv+"=f").newLink().settings()
		}},
		{"client properties", "client.id=ä\nacks=1\n", "map[acks:1 client.id:ä]", func(b []byte) (any, error) {
			l := appWith(b).newLink()
			l.file = "f"
			return l.settings()
		}},
		{"client key", string(pair.PEM), "true", func(b []byte) (any, error) {
			l := appWith(b).newLink()
			l.properties = []string{"security.protocol=SSL", "ssl.key.location=f", "ssl.certificate.pem=" + string(pair.CertificatePEM())}
			c, err := l.security()
			return err == nil && c.TLS != nil, err
		}},
		{"reassignment", `{"version":1,"partitions":[` + "\n" + `{"topic":"t","partition":3,"replicas":[1,2],"log_dirs":["any","any"]}]}`, "[{t 3 [1 2] {0 0 false}}]",
			func(b []byte) (any, error) { return appWith(b).readReassignment("f", nil) }},
	} {
		t.Run(c.name, func(t *testing.T) { textforms.Check(t, c.clean, c.want, c.read) })
	}
}

func TestMistakesInFiles(t *testing.T) {
	const reassign, entry = "cluster reassign --file f", "{\"partitions\":[\n{\"topic\":\"t\","
	for _, c := range []struct{ args, file, content, want string }{
		{reassign, "f", entry + `"replicas":[1]}]}`, "f: line 2: partition of entry 1 of partitions is missing"},
		{reassign, "f", entry + `"partiton":4}]}`, `f: line 2: entry 1 of partitions: unknown field "partiton"; did you mean partition?`},
		{reassign, "f", entry + `"partition":null}]}`, "found null"},
		{reassign, "f", entry + `"partition":0,"replicas":["1"]}]}`, "entry 1 of replicas"},
		{reassign, "f", entry + `"partition":0,"replicas":[1],"log_dirs":["/a"]}]}`, "use kafka-reassign-partitions"},
		{reassign, "f", `{"version":1}`, "partitions is missing"},
		{reassign, "f", `{"version":2}`, "only version 1"},
		{reassign, "f", "{}\n{}", "line 2: more text"},
		{"group reset-offsets g --from-file f", "f", "\nt;0;1.234", `f: line 2: "1.234" is not an offset`},
		{"topic list -F f", "f", "batch.size=1\nbootstrap.server=x", "f: line 2: an unknown property is ignored; did you mean bootstrap.servers?"},
		{"group reset-offsets g --from-file f", "f", "t,5.0\nt,1,x", "line 1 is skipped as a title"},
		{"group reset-offsets g --from-file f", "f", "t,0,5\nt,0,5\nt,0,6\nt,1,x", "replaces the offset 5"},
		{"group reset-offsets g --from-file f", "f", "g,t,0,5\n\xe4,t,0,6\nt,1,x", "f: line 2: the text is not UTF-8"},
		{"topic list -F f", "f", "client.id=\"a\"\nbatch.size=1\nbootstrap.server=x", "f: line 1: the quotes are part of the value"},
		{"user create a --password-file f", "f", "p\xe4ssword", "f: line 1: the text is not UTF-8"},
		{"topic list -F f", "f", "# \xe4\nclient.id=\xe4", "f: line 2: the text is not UTF-8"},
		{"topic list -F f", "f", "sasl.pasword=x", "did you mean sasl.password?"},
		{"topic list", "p", "\ncurrnt: a", `p: line 2: unknown field "currnt"; did you mean current?`},
		{"topic list", "p", "profiles: 7", "p: line 1: "},
		{"topic list", "p", "current: prd\nprofiles: {prod: {}}", "did you mean prod?"},
		{"topic list", "p", "current: a\nprofiles: {a: {akcs: 1}}", "did you mean acks?"},
	} {
		s := settingsFiles{c.file: []byte(c.content)}.streams(ConfigEnv + "=p")
		if _, _, errs := run(t, s, strings.Fields(c.args+" -b "+nobody)...); strings.Count(errs, c.want) != 1 {
			t.Errorf("%s: %q; want %q once", c.content, errs, c.want)
		}
	}
}

func TestProfilesHaveAbsolutePaths(t *testing.T) {
	s := settingsFiles{}.streams()
	run(t, s, strings.Fields("profile create a --brokers h:1 -X ssl.ca.location=ca.pem -X sasl.oauthbearer.token.endpoint.url=file:token")...)
	p, err := New(s).newLink().settings()
	if want, _ := filepath.Abs("ca.pem"); p["ssl.truststore.location"] != want || !strings.HasSuffix(p["sasl.oauthbearer.token.endpoint.url"], "/token") {
		t.Errorf("%v, %v", p, err)
	}
}

func TestProduceKeepsOldTimestamps(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t)
	ottla := func(args, input string) string {
		_, out, errs := run(t, Streams{In: strings.NewReader(input)}, strings.Fields(args+" --timeout 1m -b "+node.Addr())...)
		return out + errs
	}
	const old = `{"payload":"v","ts":1000}` + "\n"
	if got := ottla("produce t -J -q -p 0 --now", old); got != "" { // it keeps the segment from being deleted
		t.Error(got)
	}
	got := ottla("produce t -J -q -p 0 -X delivery.timeout.ms=60000", old+"{}")
	for _, want := range []string{"older than retention.ms", "1 of 1 record written", "reading records: line 2: the record has no"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := ottla("consume t -J -e", ""); strings.Count(got, `"ts":1000,`) != 1 || strings.Count(got, `"ts":`) != 2 {
		t.Error(got)
	}
}

func TestDeliveryTimeoutOfEnvelopes(t *testing.T) {
	f := &produceFlags{link: appWith(nil).newLink(), input: inputOptions{envelopes: true}}
	f.link.servers, f.link.properties = nobody, []string{"delivery.timeout.ms=1000"}
	if err := f.takeDeliveryTimeout(nil); err != nil || f.deliveryTimeout != time.Second {
		t.Fatalf("%v, %v", f.deliveryTimeout, err)
	}
	cl, _, err := f.link.newClient()
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	done := make(chan error, 1)
	f.deliver(t.Context(), cl, &kgo.Record{Topic: "t"}, func(_ *kgo.Record, err error) { done <- err })
	if err := <-done; !errors.Is(err, kgo.ErrRecordTimeout) {
		t.Error(err)
	}
}
