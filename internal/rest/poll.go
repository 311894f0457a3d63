package rest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

// poll answers with the next records of an instance. An instance that may not read ends,
// so that it keeps no partitions from the other members.
func poll(c *call, in *instance) (any, error) {
	if !accepts(c.r.Header.Get("Accept"), in.format) {
		return nil, wrongFormat.errorf("the instance has the format %s: accept %s", in.format, in.format.mediaType())
	}
	if in.member == nil && len(in.assigned()) == 0 {
		return nil, illegalState.errorf("the instance reads nothing: POST its subscription or assignments first")
	}
	if !c.r.URL.Query().Has("timeout") {
		in.awaitJoin(c.ctx)
	}
	p := &page{call: c, key: in.format, value: in.format, maxRecords: maxItems, out: []byte("["), remedy: seekRemedy}
	deadline, err := c.pageLimits(p, in.timeout)
	if err != nil {
		return nil, err
	}
	err = in.commitDelivered(c)
	for wait := time.Duration(0); err == nil && !c.started; wait = time.Until(deadline) {
		if len(in.assigned()) == 0 {
			xsync.Sleep(c.ctx, min(wait, retryPause/5))
		}
		c.renew()
		c.releaseMemory()
		err = in.deliver(p, wait, deadline)
	}
	if m := in.member; m != nil && codeOf(err) == topicNotFound { // the other topics go on
		in.leave()
		return nil, cmp.Or(in.join(c.options.Connect(c.login.Caller), m.subscription), err)
	}
	if codeOf(err) == unauthorized {
		c.instances.remove(in)
		return nil, fmt.Errorf("the instance has ended: %w", err)
	}
	return nil, err
}

// accepts reports whether an Accept header names more than other embedded formats.
func accepts(header string, f dataFormat) bool {
	for media := range strings.SplitSeq(header, ",") {
		if cmp.Or(embeddedFormat(media), f) == f {
			return true
		}
	}
	return false
}

func seekRemedy(r *kgo.Record) string {
	return fmt.Sprintf(`POST {"offsets":[{"topic":%q,"partition":%d,"offset":%d}]} to the instance's positions`, r.Topic, r.Partition, r.Offset+1)
}

// deliver reads once, and responds if there are records or the time is over. The
// positions move only if that succeeds.
func (in *instance) deliver(p *page, wait time.Duration, deadline time.Time) (err error) {
	c := p.call
	in.mu.Lock()
	defer in.mu.Unlock()
	if err := in.describe(c); err != nil {
		return err
	}
	if err := in.locate(c); err != nil {
		return err
	}
	cur := in.cursor
	cur.next, cur.retry = maps.Clone(cur.next), nil
	var gaps []gap
	if len(cur.next) > 0 {
		gaps, err = cur.read(c, wait, p.item)
	}
	if err = cmp.Or(c.alive(), in.groupError(), p.settle(err)); err != nil {
		return err
	}
	if gaps != nil {
		return in.reportGaps(gaps)
	}
	if p.records > 0 || !time.Now().Before(deadline) {
		if p.records == 0 && cur.retry != nil {
			return cur.retry
		}
		c.mediaType = in.format.mediaType()
		if err := c.send(append(p.out, ']')); err != nil {
			return err
		}
	}
	in.cursor = cur
	return nil
}

func (in *instance) reportGaps(gaps []gap) error {
	var text strings.Builder
	for _, g := range gaps {
		text.WriteString(g.Message + "; ")
		if in.reset != "none" {
			in.cursor.skip(g)
		}
	}
	if in.reset == "none" {
		return positionLost.errorf("%sPOST new offsets to the instance's positions", &text)
	}
	return positionLost.errorf("%sthe next poll goes on at the nearest offset", &text)
}

// describe finds the leaders, and notices topics that were created again. The caller holds mu.
func (in *instance) describe(c *call) error {
	all := in.cursor.next.sorted()
	if len(all) == 0 {
		return nil
	}
	topics, err := c.describeTopics(all)
	if err != nil {
		return err
	}
	for _, p := range all {
		if old, ok := in.cursor.topics[p.Topic]; in.cursor.next[p] != unknownPosition && ok && old.TopicID != topics[p.Topic].TopicID {
			in.cursor.next[p] = 0
			delete(in.committed, p)
			err = positionLost.errorf("the topic %s was deleted and created again; the next poll goes on at its start", p.Topic)
		}
	}
	in.cursor.topics = topics
	return err
}

// locate starts partitions at their committed offsets, or else by auto.offset.reset.
func (in *instance) locate(c *call) error {
	known := func(p client.Partition) bool { return in.cursor.next[p] != unknownPosition }
	unknown := slices.DeleteFunc(in.cursor.next.sorted(), known)
	if len(unknown) == 0 {
		return nil
	}
	committed, err := c.fetchCommitted(in.group, unknown)
	if err != nil {
		return err
	}
	for _, o := range committed {
		in.cursor.next[o.key()], in.committed[o.key()] = *o.Offset, *o.Offset
	}
	unknown = slices.DeleteFunc(unknown, known)
	end := int64(fetch.Latest)
	if in.reset == "earliest" {
		end = fetch.Earliest
	} else if in.reset == "none" && len(unknown) > 0 {
		return partitionError(unknown[0], positionLost.errorf("it has no committed offset, and auto.offset.reset is none: POST one to the instance's positions"))
	}
	found, err := c.listOffsets(unknown, end, in.cursor.committed)
	for p, offset := range found {
		if former, ok := in.former[p]; ok { // otherwise each rebalance would skip to the end
			offset = min(offset, former)
		}
		in.cursor.next[p] = offset
	}
	return err
}
