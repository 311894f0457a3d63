package console

import (
	"bufio"
	"fmt"
	"html"
	"io"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// findAll returns the first group of each match in a page.
func findAll(page, pattern string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		found = append(found, html.UnescapeString(match[1]))
	}
	return found
}

func linksTo(page, text string) []string { return findAll(page, `href="/console/([^"]*)">`+text+`<`) }

// turn follows a link to its end, and returns the rows of each page.
func (b *browser) turn(path, link string) (pages [][]string) {
	for next := []string{path}; next != nil; {
		page := b.expect("GET "+next[0], 200)
		pages, next = append(pages, findAll(page, `<span>(\d+ @ \d+)<`)), linksTo(page, link)
	}
	return pages
}

func TestPagesOfRecords(t *testing.T) {
	t.Parallel()
	b, random := openConsole(t, nil), rand.New(rand.NewPCG(1, 0))
	b.expect("POST do/create-topic name=t&partitions=4&config=retention.ms=unlimited", 200)
	b.await("GET topic?name=t", 200, "Records none", "Policy keep forever", "!Older")
	client := b.client(kgo.TransactionalID("job"), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, records := range []int{110, 10} {
		b.check(client.BeginTransaction())
		for i := range records {
			at := time.Date(2020, 1, 1, 0, i/4+random.IntN(8), 0, 0, time.UTC)
			client.Produce(t.Context(), &kgo.Record{Partition: random.Int32N(3), Timestamp: at, Value: fmt.Append(nil, i%2)}, nil)
		}
		b.check(client.Flush(t.Context()))
		b.check(client.EndTransaction(t.Context(), kgo.TryCommit))
	}
	b.await("GET topic?name=t", 200, "Records at most 126 ", "KiB Partitions 4", "50 shown")

	down, up := slices.Concat(b.turn("topic?name=t", "Older")...), slices.Concat(b.turn("topic?name=t&offset=0", "Newer")...)
	slices.Reverse(down)
	if !slices.Equal(down, up) || len(up) != 120 || len(slices.Compact(slices.Sorted(slices.Values(up)))) != 120 {
		t.Errorf("from the newest: %v\nfrom the oldest: %v", down, up)
	}
	if odd := slices.Concat(b.turn("topic?name=t&value=1&before=end", "Older")...); len(odd) != 60 {
		t.Errorf("a search finds %d of 60", len(odd))
	}
	later := slices.Concat(b.turn("topic?name=t&time=2020-01-01T00:20", "Newer")...)
	if len(later) < 10 || len(later) > 90 || !slices.Equal(later, up[120-len(later):]) {
		t.Errorf("from a time: %v", later)
	}
	b.expect("GET topic?name=t&time=2020-01-01T00:20&offset=0", 200, "From time (UTC)", "clear one of the two")

	second := "GET " + linksTo(b.expect("GET topic?name=t", 200), "Older")[0]
	download := b.expect("GET "+linksTo(b.expect(second, 200), "Download NDJSON from here on")[0], 200)
	if n := strings.Count(download, "\n"); n != 100 {
		t.Errorf("the download from the second page has %d lines", n)
	}
	b.expect("POST do/delete-records name=t&before=end&confirm=t", 200)
	b.expect(second, 200, "0 shown", "!OUT_OF_RANGE")
	b.expect("GET topic?name=t&before=AAAAAAAA", 200, "Begin again", "Newest")
}

func TestChosenDecoders(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	const query = "?name=t&key-decoder=integer&value-decoder=base64"
	resp, err := b.Get(b.base + "tail" + query + "&key=258")
	b.check(err)
	defer resp.Body.Close()
	events := bufio.NewScanner(resp.Body)
	b.awaitEvent(events, "Live")
	b.expect("POST do/produce name=t&key=%00%00%01%02&value=abc", 200)
	b.expect("POST do/produce name=t&key=ann&value=x", 200)
	b.awaitEvent(events, "YWJj")
	page := b.expect("GET topic"+query, 200, "258 YWJj", "does not fit integer: its length is 3, not 4 bytes ann", "1 of those read do not fit")
	b.expect("GET "+linksTo(page, "Only this record")[1], 200, "1 shown", "258 YWJj")
	b.expect("GET download"+query+"&where=record.key==258", 200, `"key":258,"value":"YWJj"`, "!ann")
	b.expect("GET download"+query+"&format=csv", 200, "key_decoder,value_decoder", "258,YWJj,[],integer,base64", `"does not fit integer`)
	b.expect("GET download?name=t&key-decoder=int", 400, "not one of auto")
}

func TestProduceFormHasExamples(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	b.await("GET topic?name=t", 200, "!example of")
	b.expect(`POST do/create-schema name=t-key&type=avro&schema="string"`, 200)
	b.expect("POST do/create-schema name=t-value&type=protobuf&schema="+url.QueryEscape(`syntax="proto3"; message N { string a = 1; N next = 2; }`), 200)
	var page string
	b.until(func() (err error) {
		page, err = b.try("GET topic?name=t", 200, "key is an example of t-key", "value is an example of t-value")
		return err
	})
	form := url.Values{"name": {"t"}, "value": findAll(page, `<textarea name="value"[^>]*>([^<]*)`)}
	for _, name := range []string{"key", "key-schema", "schema"} {
		form[name] = findAll(page, `name="`+name+`"[^>]* value="([^"]+)"`)
	}
	b.expect("POST do/produce "+form.Encode(), 200, "--key-schema=latest --schema=latest --typed t")
	b.expect("GET topic?name=t&value-decoder=schema", 200, `AVRO schema 1 "text"`, `PROTOBUF schema 2 { "a": "text"`, "!not fit")
	b.expect("POST do/produce name=t&key=1&key-schema=latest&value=x", 422, "encoding the key")
}

func TestAbortedRecordsAreMarked(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	client := b.client(kgo.TransactionalID("job"), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic("t"))
	for _, value := range []string{"early", "undone", "kept", "waiting"} {
		b.check(client.BeginTransaction())
		b.check(client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		if value != "waiting" {
			b.check(client.EndTransaction(t.Context(), value != "undone"))
		}
	}
	b.await("GET topic?name=t", 200, "null early", "null aborted undone", "null kept", "null pending waiting")
	b.expect("GET topic?name=t&value=undone", 200, "aborted undone", `search(record.valueAsText, "undone")`)
	b.expect("GET topic?name=t&value=75&value-decoder=hex", 200, "1 shown", "!ottla consume")
	b.expect("GET download?name=t&value=undone", 200, `"transaction":"aborted"`)
	b.expect("GET download?name=t&format=csv", 200, "headers,transaction", "undone,[],aborted", "waiting,[],pending")
	b.expect("GET download?name=t&table=jsonl", 200, "early", "kept", "!undone", "!waiting")
	b.expect("GET download?name=t&table=xlsx", 400, "not one of parquet")

	resp, err := b.Get(b.base + "download?name=t&table=parquet")
	b.check(err)
	defer resp.Body.Close()
	file, err := io.ReadAll(resp.Body)
	b.check(err)
	if name := resp.Header.Get("Content-Disposition"); !strings.HasSuffix(name, "without-pending-transactions.parquet") || !strings.HasSuffix(string(file), "PAR1") {
		t.Errorf("%s: %q", name, file)
	}
}
