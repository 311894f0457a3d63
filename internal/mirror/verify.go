package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/xsync"
)

// verifyStep is about how long one request compares.
const verifyStep = 3 * time.Second

// verifier compares a part of a partition with the source, on connections of its own.
type verifier struct {
	*mirror
	comparison
	link.Verified
	src   *source
	route *route
	rate  int64
	// fetchBytes grows, because a reversal compares only the last records before a cut.
	fetchBytes int32
}

// verify compares all records that the source still has, up to the high watermark or the cut.
func (m *mirror) verify(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if len(c.Topics) != 1 {
		return errors.New("name one topic")
	}
	p, err := m.host.Replicas.Partition(c.Topics[0], c.Partition)
	if err == nil {
		err = p.Leads(replica.NoEpoch)
	}
	if err != nil {
		return err
	}
	x, n := &verifier{mirror: m, comparison: comparison{partition: p, codecs: m.host.Codecs}, rate: v.Rate}, v.notes[c.Topics[0]]
	start, _ := p.Bounds()
	x.Next, x.End, r.Verified = max(start, c.Offset), p.HighWatermark(), &x.Verified
	switch {
	case n.promoted() && n.ID != metadata.FormatUUID(p.TopicPartition().TopicID):
		return errors.New("the topic was created again after its promotion")
	case n.promoted() && int(c.Partition) >= len(n.Cuts):
		x.End = 0
	case n.promoted():
		x.End = n.Cuts[c.Partition].Offset
	}
	if x.Next >= x.End && n.promoted() {
		return nil
	}
	if x.src, err = m.newSource(v.Link, v.login); err != nil {
		return err
	}
	defer x.src.close()
	x.ownMarkers = n.deletesDone(c.Topics[0])
	if err := x.run(ctx, v, n, c.Offset == 0); err != nil {
		d, differs := errors.AsType[divergence](err)
		if !differs {
			return err
		}
		x.Difference, x.DiffersAt = fmt.Sprintf("the source has another record at offset %d", d.offset), d.offset
	}
	if x.missing > 0 && !n.compacts() && !p.Compacts() && !x.ownMarkers {
		x.Difference, x.DiffersAt = fmt.Sprintf("offset %d is missing here", x.firstMissing), x.firstMissing
	}
	if noted := n.Diverged[c.Partition]; noted != "" && x.Difference == "" { // the source may have deleted what differed
		x.Difference, x.DiffersAt = "it was found to differ earlier: see 'ottla mirror status'", start
	}
	x.Records = x.equal
	return nil
}

func (x *verifier) run(ctx context.Context, v view, n *note, firstStep bool) error {
	tp := x.partition.TopicPartition()
	_, topics, err := x.src.metadata(ctx, []string{tp.Topic})
	if err != nil {
		return err
	}
	if x.route, err = x.locate(&partition{tp: tp}, topics[tp.Topic], n); err != nil {
		return err
	}
	sourceStart, err := x.offsetAt(ctx, replica.Earliest)
	if err == nil && firstStep && !n.promoted() {
		err = errors.Join(x.compareConfigs(ctx, v), x.compareStarts(ctx, v, sourceStart))
	}
	if err != nil {
		return err
	}
	x.Next = max(x.Next, sourceStart)
	first := x.Next
	for began := x.host.Elapsed(); x.Next < x.End && x.host.Elapsed()-began < verifyStep; {
		if err := x.compareNext(ctx); err != nil {
			return err
		}
	}
	if x.Next == first && x.Next < x.End {
		return fmt.Errorf("the source returns no records from offset %d on", first)
	}
	return nil
}

// offsetAt asks the source for the first offset since a time. It is -1 if there is none.
func (x *verifier) offsetAt(ctx context.Context, ms int64) (int64, error) {
	offsets, err := listOffsets(ctx, x.src, x.route.leader, []*route{x.route}, ms)
	got := offsets[place{topic: x.route.p.tp.Topic, partition: x.route.p.tp.Partition}]
	if got == nil {
		return -1, cmp.Or(err, errNoPartition)
	}
	return got.Offset, refusal(got.ErrorCode)
}

func (x *verifier) compareConfigs(ctx context.Context, v view) error {
	tp, sv := x.route.p.tp, &survey{problems: map[string]string{}}
	if tp.Partition != 0 {
		return nil
	}
	if err := sv.describe(ctx, x.src, []string{tp.Topic}); err != nil {
		return err
	}
	if text := cmp.Or(sv.problems[tp.Topic], x.otherConfigs(v, sv, []string{tp.Topic})[tp.Topic]); text != "" {
		x.Notices = append(x.Notices, text)
	}
	return nil
}

// compareStarts names records that only the source has. That is a fault unless retention may have deleted them.
func (x *verifier) compareStarts(ctx context.Context, v view, sourceStart int64) error {
	tp := x.route.p.tp
	start, _ := x.partition.Bounds()
	if start <= sourceStart {
		return nil
	}
	text, sinceMs, n := startsDiffer(tp.Partition, start, sourceStart), int64(0), v.notes[tp.Topic]
	ms, bytes := n.retention()
	if x.src.retentionPause(ctx, tp.Topic) == paused {
		bytes = -1
	} else if ms >= 0 {
		sinceMs = max(0, x.host.Now().UnixMilli()-ms)
	}
	kept, err := x.offsetAt(ctx, sinceMs)
	if err == nil && kept >= 0 && kept < start && bytes < 0 && !v.keepsLess(tp.Topic) && !n.deletesDone(tp.Topic) {
		x.Difference, x.DiffersAt = text+". To get those records, delete the topic here: it is copied anew", kept
	} else {
		x.Notices = append(x.Notices, text)
	}
	return err
}

func (x *verifier) compareNext(ctx context.Context) error {
	tp, req, sent := x.partition.TopicPartition(), kmsg.NewPtrFetchRequest(), x.now()
	x.fetchBytes = min(max(2*x.fetchBytes, minFetchBytes), firstFetchBytes)
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(fetchWait.Milliseconds()), 1, x.fetchBytes
	protocol.AddToFetch(req, protocol.FetchFrom{
		Topic: tp.Topic, TopicID: x.route.topicID, Partition: tp.Partition, LeaderEpoch: x.route.epoch, Offset: x.Next, MaxBytes: req.MaxBytes,
	})
	answers, err := x.src.fetchPatiently(ctx, x.src.Broker(int(x.route.leader)), req)
	if err != nil {
		return err
	}
	got := answers[0].Got
	if got == nil {
		return errNoPartition
	}
	if err := refusal(got.ErrorCode); err != nil {
		return fmt.Errorf("offset %d: %w", x.Next, err)
	}
	batches, _, err := wholeBatches(got.RecordBatches, x.codecs)
	for err == nil && len(batches) > 0 && x.Next < x.End {
		var batch record.Batch
		if batch, batches, _ = record.Next(batches); batch.BaseOffset() < x.End {
			err = x.add(ctx, batch)
		}
		x.Next = batch.NextOffset()
	}
	xsync.Sleep(ctx, min(verifyStep, x.pace(sent, int64(len(got.RecordBatches)), x.rate)))
	return err
}
