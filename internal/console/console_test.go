package console

import (
	"crypto/sha256"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/console/expression"
	"ottla/internal/facts"
)

func TestLibrariesAreUnchanged(t *testing.T) {
	sums, _ := staticFiles.ReadFile("static/lib/SHA256SUMS")
	for _, name := range []string{"htmx.min.js", "uPlot.iife.min.js", "uPlot.min.css"} {
		content, _ := staticFiles.ReadFile("static/lib/" + name)
		if line := fmt.Sprintf("%x  %s\n", sha256.Sum256(content), name); !strings.Contains(string(sums), line) {
			t.Errorf("SHA256SUMS lacks %s", line)
		}
	}
}

func TestExpressions(t *testing.T) {
	m := newDecoder(nil, Options{Masked: []string{"CARD"}}).message(t.Context(), &kgo.Record{
		Partition: 2, Offset: 7, Key: []byte("alice"), Headers: []kgo.RecordHeader{{Key: "tenant", Value: []byte("x")}},
		Value: []byte(`{"id":9007199254740993,"amount":1.5,"tags":["a","b"],"pay":{"card":"4111"}}`),
	})
	for text, want := range map[string]string{
		`record.value.id == 9007199254740993`:                        "true",
		`record.value.id == 9007199254740992`:                        "false",
		`record.value.amount > 1 && record.partition == 2`:           "true",
		`record.keyAsText.startsWith('al')`:                          "true",
		`record.valueAsText.contains("tags") && record.offset < 7`:   "false",
		`record.keyAsText.matches("^a.*e$")`:                         "true",
		`has(record.value.pay) && !has(record.value.none)`:           "true",
		`size(record.value.tags) == 2 && "b" in record.value.tags`:   "true",
		`record.headers['tenant'] == "x" && record.value.id != null`: "true",
		`record.value.none.deeper == 1`:                              "false",
		`record.value.pay.card == "4111"`:                            "false",
		`record.valueAsText.contains("4111")`:                        "false",
		`record.value.tags.exists(t, t == 'b')`:                      "true",
		`record.headers.size() == 1 && !has(record.headers.k1)`:      "true",
		`record.value.id`:    "false",
		`record.offset`:      "refused",
		`recrod.offset == 7`: "refused",
	} {
		got := "refused"
		program, err := expression.Compile(text)
		if err == nil {
			got = fmt.Sprint((&filter{program: program}).matches(t.Context(), m))
		}
		if got != want {
			t.Errorf("%s: %s (%v), want %s", text, got, err, want)
		}
	}
}

func TestSearchFindsEscapedText(t *testing.T) {
	const text = `{"a":"M\u00FCller \ud83d\ude00 a\/b \"c\"","b":"{\"c\":\"K\\u00f6ln\"}"} \u12`
	for part, want := range map[string]bool{"Müller 😀": true, `a/b "c"`: true, "Köln": true, `M\u00FC`: true, "Muller": false} {
		if expression.Search(text, part) != want {
			t.Errorf("%s: want %v", part, want)
		}
	}
}

func TestMasking(t *testing.T) {
	for value, want := range map[string]string{
		`[{"Card":{"n":1},"id":18446744073709551615}]`: `[{"Card":"***","id":18446744073709551615}]`,
		`{"c\u0061rd":1,"card":2}`:                     `{"card":"***"}`,
		`{"card":"4111"`:                               "***",
		"\x00\x00\x00\x00\x01\x084111":                 "***",
		`{"payload":"{\"card\":\"4111\"}","n":"x"}`:    `{"n":"x","payload":"***"}`,
		`["{\"c\\u0061rd\":4111}","card=4111"]`:        `["***","***"]`,
		`{"card":4111,"n":NaN,"id":1}`:                 `{"card":"***","id":1,"n":"NaN"}`,
		`{"method":"card"}`:                            `{"method":"card"}`,
		"hello":                                        "hello",
	} {
		m := newDecoder(nil, Options{Masked: []string{"card"}}).message(t.Context(), &kgo.Record{Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "card", Value: []byte("4111")}}})
		if m.Value.Text != want || m.Headers[0].Value.Text != maskText {
			t.Errorf("%q: %+v, want %s", value, m, want)
		}
	}
}

func TestCommandHintsQuoteValues(t *testing.T) {
	for _, c := range []struct{ action, form, want string }{
		{"create-topic", "name=t&config=a=1%0a--dry-run&bootstrap-server=evil", "ottla topic create --config=a=1 --config=--dry-run t"},
		{"replay", "name=t&target=--to-bootstrap-server=evil&offset=1 -F x", "ottla copy '--offset=1 -F x' -- t --to-bootstrap-server=evil"},
		{"reset-offsets", "name=it's&topic=t&goal=shift-by&to=-3", `ottla group reset-offsets --topic=t --shift-by=-3 'it'\''s'`},
	} {
		form, _ := url.ParseQuery(c.form)
		if got := actions[c.action].hint(form.Get); got != c.want {
			t.Errorf("%s: %s, want %s", c.form, got, c.want)
		}
	}
}

func TestSizesSortByValue(t *testing.T) {
	d := newTableData("#SIZE")
	for _, bytes := range []int64{900, -1, 1 << 20, 20 << 10, 1<<20 + 1} {
		d.add(sizeCell(bytes))
	}
	var got []float64
	for _, row := range d.selected("", "-SIZE") {
		got = append(got, row[0].value)
	}
	if !slices.Equal(got, []float64{1<<20 + 1, 1 << 20, 20 << 10, 900, math.Inf(-1)}) {
		t.Error(got)
	}
}

func TestOneUserCannotEndAllSessions(t *testing.T) {
	var s sessions
	ann := s.open(session{principal: "User:ann", expires: time.Unix(0, 0)})
	for i := range maxSessions {
		s.open(session{principal: "User:bob", expires: time.Unix(int64(1+i), 0)})
	}
	if s.all[ann].principal == "" || len(s.all) != 1+maxSessionsOfUser {
		t.Errorf("%d sessions, ann's is %+v", len(s.all), s.all[ann])
	}
}

func TestRatesAndLagHistory(t *testing.T) {
	take := func(second, lag int64, ends ...int64) *snapshot {
		return &snapshot{at: time.Unix(second, 0), Summary: &client.Summary{
			Topics: map[string]*client.TopicSummary{"t": {Ends: ends}}, Groups: map[string]*client.GroupSummary{"g": {Lag: lag}},
		}}
	}
	first, second := take(10, 5, 100, -1), take(15, 8, 150, 9000, 7)
	first.follow(nil)
	second.follow(first)
	if rate, lags := second.rates["t"], second.groupLags["g"]; rate.Text != "at least 10" || !slices.Equal(lags, facts.LagSeries{{Unix: 10, Lag: 5}, {Unix: 15, Lag: 8}}) {
		t.Errorf("rate %v, lags %v", rate, lags)
	}
}

func TestUnknownLagIsNamedAndNotPlotted(t *testing.T) {
	g := &client.GroupSummary{Lag: client.UnknownLag, TopicLags: map[string]int64{"t": client.UnknownLag}}
	s := &snapshot{Summary: &client.Summary{Lag: client.UnknownLag, Groups: map[string]*client.GroupSummary{"g": g}}}
	s.follow(nil)
	row := groupTable(s, func(_ string, g *client.GroupSummary) (int64, bool) { return g.Lag, true }).rows[0]
	if row[3].Text != "unknown" || s.lags != nil || s.groupLags["g"] != nil {
		t.Error(row, s.lags, s.groupLags)
	}
}

// sampledNode is a Node that has only a history.
type sampledNode struct {
	Node
	samples []Sample
}

func (n sampledNode) History(User) ([]Sample, error) { return n.samples, nil }

func TestThroughputHasTheUnitsOfAllSizes(t *testing.T) {
	v := &visit{console: &console{Options: Options{Node: sampledNode{samples: []Sample{{BytesIn: 3 << 19, BytesOut: 1000, RecordsIn: 2000}}}}}}
	plots := v.loadPlots()
	if p := plots[0]; p.Latest != "in 1.5 MiB · out 1000 B" || !strings.Contains(p.Data, `"unit":"bytes"`) {
		t.Errorf("throughput: %+v", p)
	}
	if p := plots[2]; !strings.Contains(p.Data, "[null],[null]") {
		t.Errorf("a latency without a request: %+v", p)
	}
	if p := plots[1]; p.Latest != "in 2K" {
		t.Errorf("records: %+v", p)
	}
}
