package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/console/expression"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

const (
	pageMessages = 50
	searchTime   = 10 * time.Second
	// fetchBytes is small because the reader shares the memory of a node.
	fetchBytes = 2 << 20
	batchBytes = 32 << 20 // after decompression
	// A live tail shows, reads and filters at most this much in a second. Then it rests and
	// skips to the end of the topic. The rest doubles while the topic stays that busy,
	// so that it costs the broker little.
	tailRows                 = 100
	tailBytes                = 4 << 20
	tailFilterTime           = 20 * time.Millisecond
	minTailRest, maxTailRest = time.Second, 4 * time.Second
)

// search is what the form of the messages page asks for.
type search struct {
	partitions []int32     // empty: all
	offsets    string      // as client.ParseOffsets reads them
	span       client.Span // the same, parsed
	// cursor, if set, is where a page begins, or ends if backward is set.
	cursor   string
	backward bool
	// following, if set, makes a read wait for new records. It is called once the start
	// offsets are known.
	following func()
	// offline is client.Selection.Offline.
	offline func(error)
	filter  filter
	decoder *decoder
	// newest means that no start was given: the last records are wanted.
	newest bool
}

func (v *visit) search() (*search, error) {
	get := v.r.Form.Get
	s := &search{
		offsets: strings.TrimSpace(get("offset")),
		filter:  filter{key: get("key"), value: get("value"), header: get("header"), where: get("where")},
		decoder: newDecoder(v.cluster.Registry, v.Options),
		cursor:  cmp.Or(get("before"), get("after")), backward: get("before") != "",
	}
	if at := strings.TrimSpace(get("time")); at != "" {
		if s.offsets != "" {
			return nil, errors.New("a search starts at an offset or at a time: clear one of the two fields")
		}
		s.offsets = "@" + at
	}
	var err error
	if s.decoder.names, err = parseDecoders(get("key-decoder"), get("value-decoder")); err != nil {
		return nil, err
	}
	if s.partitions, err = parsePartitions(strings.Trim(get("partition"), ", \t")); err != nil {
		return nil, err
	}
	if s.filter.where != "" {
		if s.filter.program, err = expression.Compile(s.filter.where); err != nil {
			return nil, err
		}
	}
	if s.newest = s.offsets == "" && s.filter == (filter{}); s.newest {
		s.offsets = strconv.Itoa(-pageMessages)
	}
	s.offsets = cmp.Or(s.offsets, "beginning")
	s.span, err = client.ParseOffsets([]string{s.offsets}, time.Now())
	return s, err
}

// matches decodes a record only if there is a filter.
func (s *search) matches(ctx context.Context, r *kgo.Record) bool {
	return s.filter == (filter{}) || s.filter.matches(ctx, s.decoder.message(ctx, r))
}

func (v *visit) outcomes(cl *kgo.Client) *fetch.Outcomes {
	return fetch.NewOutcomes(fetch.Log{Client: cl, Topic: v.name, Timeout: searchTime})
}

func (v *visit) takeReaderSlot() (release func(), _ error) {
	select {
	case v.readers <- struct{}{}:
		return func() { <-v.readers }, nil
	default:
		return nil, fmt.Errorf("%d searches, downloads and live tails are running, which is the limit. Try again later", maxReaders)
	}
}

// connectReader returns a client that fetches little at a time.
func (v *visit) connectReader(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	return v.cluster.Connect(ctx, append(opts, kgo.FetchMaxBytes(fetchBytes), kgo.MaxDecompressBatchBytes(batchBytes))...)
}

// withReader calls read with a client, if a slot is free.
func (v *visit) withReader(ctx context.Context, read func(*kgo.Client) error) error {
	release, err := v.takeReaderSlot()
	if err != nil {
		return err
	}
	defer release()
	cl, err := v.connectReader(ctx, fetch.ReaderOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return read(cl)
}

// read calls each for the records of a live tail until it returns false. The end of ctx
// while records are read is no error.
func (v *visit) read(ctx context.Context, s *search, each func(r *kgo.Record, m *message, matches bool) bool) error {
	return v.withReader(ctx, func(cl *kgo.Client) error {
		plan, err := s.plan(ctx, cl, v.name)
		if err != nil {
			return err
		}
		s.following()
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		reader := fetch.Reader{Client: cl, Left: plan, Each: func(r *kgo.Record, _ int32) error {
			if ctx.Err() == nil {
				if m := s.decoder.message(ctx, r); !each(r, m, s.filter.matches(ctx, m)) {
					stop()
				}
			}
			return nil
		}}
		reader.Removed = func(err error) { _ = v.event("status", "Live; "+err.Error()) } // the next event fails too
		return reader.Run(ctx)
	})
}

type offsetRanges = map[client.Partition]*fetch.Range

func (s *search) plan(ctx context.Context, cl *kgo.Client, topic string) (offsetRanges, error) {
	span := s.span
	if s.following == nil && span.Until.Kind == client.Unset {
		span.Until = client.AtEnd
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if s.cursor != "" {
		return client.PlanReadAfter(ctx, cl, topic, s.partitions, s.span, s.cursor)
	}
	return client.PlanRead(ctx, cl, client.Selection{Topics: []string{topic}, Partitions: s.partitions, Span: span, Offline: s.offline})
}

// tail sends new messages as server-sent events. The data of an event is a JSON
// string: the HTML of a row, or the text of a status.
func (v *visit) tail() {
	stop := v.startEvents()
	defer stop()
	s, err := v.search()
	for status, rest := "Live", minTailRest; err == nil && v.ctx.Err() == nil; rest = min(2*rest, maxTailRest) {
		s.span, s.cursor = client.Span{From: client.AtEnd}, ""
		s.offline = func(err error) { status += "; " + err.Error() }
		s.following = func() { _ = v.event("status", status) } // the next event fails too
		began := time.Now()
		var filtered time.Duration
		if filtered, err = v.follow(s); err != nil {
			break
		}
		if time.Since(began) > maxTailRest {
			rest = minTailRest
		}
		status = "Live; the topic is busy, so records are skipped"
		err = v.event("status", status)
		xsync.Sleep(v.ctx, pauseAfter(filtered, rest))
	}
	if v.expired() {
		_ = v.event("expired", "The login has expired") // it fails if the browser has gone
	} else if err != nil {
		_ = v.event("failure", client.Explain(err)) // it fails if the browser has gone
	}
}

// follow sends rows until a second has too many. It returns the time that the
// expression took in that second.
func (v *visit) follow(s *search) (filtered time.Duration, _ error) {
	var failure error
	var second time.Time // when the current one ends
	var rows, size int
	err := v.read(v.ctx, s, func(r *kgo.Record, m *message, matches bool) bool {
		if now := time.Now(); now.After(second) {
			second, rows, size, filtered = now.Add(time.Second), 0, 0, 0
		}
		filtered, s.filter.spent = filtered+s.filter.spent, 0
		size += max(m.Size, 1<<10) // a small record has a cost too
		if matches {
			rows++
			m.noteTransaction(r)
			html, err := render(v.r, m.shortened().html())
			failure = errors.Join(err, v.event("row", string(html)))
		}
		return failure == nil && rows < tailRows && size < tailBytes && filtered < tailFilterTime
	})
	return filtered, cmp.Or(err, failure)
}
