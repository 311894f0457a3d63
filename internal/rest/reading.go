package rest

import (
	"cmp"
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/textfile"
)

// reading reads one topic without a session. All its state is in its position, a text
// like "ID.all.0-12.1-40": the topic's id, whether new partitions are read too, and the
// next offset of each partition.
type reading struct {
	*call
	cursor     cursor
	topicID    string
	all        bool
	order      []client.Partition
	key, value dataFormat
}

// startReading begins at a position, or else at the offset of the query, or else at from.
// more are the route's own parameters.
func (c *call) startReading(position, from string, more ...string) (*reading, error) {
	query, known := c.r.URL.Query(), append(more, "position", "offset", "partition", "format", "key_format", "isolation")
	for name := range query {
		if !slices.Contains(known, name) {
			return nil, badRequest.errorf("%v", textfile.Unknown("parameter", name, known))
		}
	}
	r := &reading{call: c, cursor: cursor{next: positions{}}}
	var errs [3]error
	r.value, errs[0] = parseReadFormat(query.Get("format"))
	r.key, errs[1] = parseReadFormat(query.Get("key_format"))
	r.cursor.committed, errs[2] = parseIsolation(query.Get("isolation"))
	t, err := c.topic(false)
	if err = cmp.Or(cmp.Or(errs[:]...), err); err != nil {
		return nil, err
	}
	if position = cmp.Or(position, query.Get("position")); position != "" {
		err = r.resume(*t.Topic, position)
	} else {
		err = r.begin(t, query["partition"], cmp.Or(query.Get("offset"), from))
	}
	if err != nil {
		return nil, err
	}
	return r, r.follow(t)
}

func parseReadFormat(name string) (dataFormat, error) {
	if name == "" || name == string(asAuto) {
		return asAuto, nil
	}
	return parseFormat(name)
}

func formatTopicID(t topicMetadata) string { return base64.RawURLEncoding.EncodeToString(t.TopicID[:]) }

func (r *reading) begin(t topicMetadata, numbers []string, offset string) error {
	if rest, ok := strings.CutPrefix(offset, " "); ok { // a + in a query
		offset = "+" + rest
	}
	from, err := client.ParsePosition(offset, time.Now())
	if err != nil && strings.HasPrefix(offset, "@") {
		return badRequest.errorf("the offset %v; in a URL, write + as %%2B", err)
	}
	if err != nil || from.Kind == client.Stored {
		return badRequest.errorf("the offset %.40q is not one of earliest, latest, N, -N, +N and @TIME", offset)
	}
	chosen, err := parsePartitions(t, numbers)
	if err != nil {
		return err
	}
	if r.topicID, r.all = formatTopicID(t), numbers == nil; r.all {
		for _, p := range t.Partitions {
			chosen = append(chosen, client.Partition{Topic: *t.Topic, Number: p.Partition})
		}
	}
	return r.seek(chosen, from)
}

// parsePartitions reads the values of the parameter partition.
func parsePartitions(t topicMetadata, numbers []string) (chosen []client.Partition, _ error) {
	for _, list := range numbers {
		for text := range strings.SplitSeq(list, ",") {
			number, err := parsePartition(text)
			if err = cmp.Or(err, checkPartition(t, number)); err != nil {
				return nil, err
			}
			chosen = append(chosen, client.Partition{Topic: *t.Topic, Number: number})
		}
	}
	return chosen, nil
}

func (r *reading) seek(chosen []client.Partition, from client.Position) error {
	at := int64(fetch.Earliest)
	if from.Kind == client.ByTime {
		at = from.N
	}
	ends, err := r.listOffsets(chosen, fetch.Latest, r.cursor.committed)
	if err != nil {
		return err
	}
	starts, err := r.listOffsets(chosen, at, r.cursor.committed)
	for p, start := range starts {
		switch {
		case from.Kind == client.Absolute:
			start = from.N // if it is outside the log, the read says so
		case from.Kind == client.FromStart:
			start += min(from.N, ends[p]-start)
		case from.Kind == client.FromEnd:
			start = max(start, ends[p]-from.N)
		case start < 0:
			start = ends[p]
		}
		r.cursor.next[p] = start
	}
	return err
}

func (r *reading) resume(topic, position string) error {
	bad := badRequest.errorf("%.60q is not the position of a read or the id of an event", position)
	parts := strings.Split(position, ".")
	if len(parts) < 3 || parts[1] != "all" && parts[1] != "only" {
		return bad
	}
	r.topicID, r.all, r.cursor.turn = parts[0], parts[1] == "all", rand.IntN(len(parts)-2)
	for _, part := range parts[2:] {
		left, right, _ := strings.Cut(part, "-")
		number, badNumber := parsePartition(left)
		offset, err := strconv.ParseUint(right, 10, 63)
		if badNumber != nil || err != nil {
			return bad
		}
		r.cursor.next[client.Partition{Topic: topic, Number: number}] = int64(offset)
	}
	return nil
}

func (r *reading) position() string {
	out := []byte(r.topicID + ".only")
	if r.all {
		out = []byte(r.topicID + ".all")
	}
	for _, p := range r.order {
		out = appendInt(appendInt(out, ".", int64(p.Number)), "-", r.cursor.next[p])
	}
	return string(out)
}

// follow takes over the topic's leaders and new partitions.
func (r *reading) follow(t topicMetadata) error {
	if formatTopicID(t) != r.topicID {
		return positionLost.errorf("the position is of another topic, or %s was deleted and created again: start without a position", *t.Topic)
	}
	for i := 0; r.all && i < len(t.Partitions); i++ {
		r.cursor.next[client.Partition{Topic: *t.Topic, Number: int32(i)}] += 0 // a new one starts at 0
	}
	if len(r.cursor.next) > maxPartitions {
		return invalid.errorf("one request reads at most %d partitions: choose them with partition=0,1,2", maxPartitions)
	}
	r.cursor.topics, r.order = map[string]topicMetadata{*t.Topic: t}, r.cursor.next.sorted()
	return checkPartition(t, r.order[len(r.order)-1].Number)
}

// refresh prepares the next read of a request that goes on.
func (r *reading) refresh() error {
	r.renew()
	r.releaseMemory()
	t, err := r.topic(false)
	if err = cmp.Or(r.alive(), err); err != nil {
		return err
	}
	return r.follow(t)
}

func (r *reading) newPage() *page {
	return &page{
		call: r.call, key: r.key, value: r.value, detailed: true, maxRecords: maxItems, maxBytes: maxFetchBytes,
		remedy: func(*kgo.Record) string { return "go on with position=" + r.position() },
	}
}

// readRecords answers with one page. Without a timeout it waits only for records that exist.
func readRecords(c *call) (any, error) {
	c.mediaType = mediaJSON
	r, err := c.startReading("", "earliest", "limit", "max_bytes", "timeout")
	if err != nil {
		return nil, err
	}
	p := r.newPage()
	p.maxRecords, err = c.number("limit", 100, maxItems)
	deadline, badQuery := c.pageLimits(p, 0)
	if err = cmp.Or(err, badQuery); err != nil {
		return nil, err
	}
	if p.maxRecords == 0 {
		return nil, badRequest.errorf("limit must be at least 1")
	}
	p.out = []byte(`{"records":[`)
	gaps, err := r.fill(p, deadline)
	if err != nil {
		return nil, err
	}
	out := appendJSON(append(p.out, `],"gaps":`...), gaps)
	out = strconv.AppendBool(append(out, `,"more":`...), r.cursor.behind || r.cursor.retry != nil)
	return append(appendString(append(out, `,"position":`...), r.position()), "}\n"...), nil
}

func (r *reading) fill(p *page, deadline time.Time) (all []gap, _ error) {
	began := time.Now()
	for wait := time.Duration(0); ; {
		gaps, err := r.cursor.read(r.call, wait, p.item)
		if err = cmp.Or(r.alive(), p.settle(err)); err != nil || p.records > 0 {
			return all, err
		}
		for _, g := range gaps {
			r.cursor.skip(g)
			all, r.cursor.behind = append(all, g), true
		}
		if wait = time.Until(deadline); r.cursor.behind || r.cursor.retry != nil {
			wait = max(wait, min(retryPause, leaderTimeout-time.Since(began)))
		}
		if wait <= 0 {
			return all, r.cursor.retry
		}
		if err := r.refresh(); err != nil {
			return nil, err
		}
	}
}

// pageLimits reads the parameters max_bytes and timeout.
func (c *call) pageLimits(p *page, timeout time.Duration) (deadline time.Time, err error) {
	p.maxBytes, err = c.number("max_bytes", maxFetchBytes, maxFetchBytes)
	millis, badTimeout := c.number("timeout", int(timeout.Milliseconds()), int(maxWait.Milliseconds()))
	return time.Now().Add(time.Duration(millis) * time.Millisecond), cmp.Or(err, badTimeout)
}
