package console

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli"
)

func TestLibrariesAreUnchanged(t *testing.T) {
	sums, _ := files.ReadFile("static/lib/SHA256SUMS")
	for _, name := range []string{"htmx.min.js", "uPlot.iife.min.js", "uPlot.min.css"} {
		content, _ := files.ReadFile("static/lib/" + name)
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
	for expression, want := range map[string]string{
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
		`recrod.offset == 7`: "refused",
	} {
		got := "refused"
		program, err := compile(expression)
		if err == nil {
			got = fmt.Sprint((&filter{program: program}).matches(m))
		}
		if got != want {
			t.Errorf("%s: %s (%v), want %s", expression, got, err, want)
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
		`{"method":"card"}`:                            `{"method":"card"}`,
		"hello":                                        "hello",
	} {
		m := newDecoder(nil, Options{Masked: []string{"card"}}).message(t.Context(), &kgo.Record{Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "card", Value: []byte("4111")}}})
		if m.Value.Text != want || m.Headers[0].Value.Text != maskText {
			t.Errorf("%q: %+v, want %s", value, m, want)
		}
	}
}

func TestFormsCannotAddFlags(t *testing.T) {
	for _, c := range []struct{ action, form, want string }{
		{"create-topic", "name=t&config=a=1%0d%0a--dry-run&bootstrap-server=evil", "ottla topic create --config=a=1 --config=--dry-run t"},
		{"replay", "name=t&target=--to-bootstrap-server=evil&offset=1 -F x", "ottla copy '--offset=1 -F x' -- t --to-bootstrap-server=evil"},
		{"reset-offsets", "name=it's&topic=t&goal=shift-by&to=-3", `ottla group reset-offsets --topic=t --shift-by=-3 'it'\''s'`},
		{"reset-offsets", "name=g&topic=t&goal=execute", "ottla"},
	} {
		form, _ := url.ParseQuery(c.form)
		if args, _, _ := actions[c.action].line(form.Get); shellLine(args) != c.want {
			t.Errorf("%s: %s, want %s", c.form, shellLine(args), c.want)
		}
	}
}

func TestSizesSortByValue(t *testing.T) {
	rows := [][]string{{"900 B"}, {"-"}, {"1.0 MiB"}, {"20.0 KiB"}}
	sortRows(rows, cli.NewBlock("#SIZE"), "-SIZE")
	if got := slices.Concat(rows...); !slices.Equal(got, []string{"1.0 MiB", "20.0 KiB", "900 B", "-"}) {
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
	take := func(second, lag int64, ends ...int64) *survey {
		return &survey{at: time.Unix(second, 0), topics: map[string]*topicFigures{"t": {ends: ends}}, groups: map[string]*groupFigures{"g": {lag: lag}}}
	}
	first, second := take(10, 5, 100, -1), take(15, 8, 150, 9000, 7)
	first.follow(&survey{})
	second.follow(first)
	if rate, lags := second.topics["t"].rate, second.groups["g"].lags; rate != 10 || !slices.Equal(lags, []lagPoint{{10, 5}, {15, 8}}) {
		t.Errorf("rate %v, lags %v", rate, lags)
	}
}

// A partition without a leader has no known end. Its readers have not caught up.
func TestUnknownEndIsNoLagOfZero(t *testing.T) {
	s := &survey{topics: map[string]*topicFigures{"t": {ends: []int64{10, -1}}}, groups: map[string]*groupFigures{}}
	committed := kadm.FetchOffsetsResponses{}
	for name, partitions := range map[string][]int32{"both": {0, 1}, "first": {0}, "second": {1}} {
		offsets := map[int32]kadm.OffsetResponse{}
		for _, p := range partitions {
			offsets[p] = kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: p, At: 3}}
		}
		s.groups[name] = &groupFigures{lagOf: map[string]int64{}}
		committed[name] = kadm.FetchOffsetsResponse{Fetched: kadm.OffsetResponses{"t": offsets}}
	}
	s.addLags(committed)
	s.follow(&survey{})
	rows := groupTable(s, func(g *groupFigures) (int64, bool) { return g.lag, true }).Rows
	if got := fmt.Sprint(rows, s.topics["t"].lag, s.lag, s.lags, s.groups["second"].lags); got != "[[both   unknown] [first   7] [second   unknown]] -1 -1 [] []" {
		t.Error(got)
	}
}
