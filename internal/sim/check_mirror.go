package sim

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/record"
	"ottla/internal/testkit/workload"
)

// recordID is what neither a mirror nor compaction may change of a record.
type recordID struct {
	producer, timestamp           int64
	epoch                         int16
	key, value                    uint32 // checksums
	transactional, control, abort bool
}

// identifyRecords notes the records of a committed batch. checkBatch compares the replicas.
func (w *world) identifyRecords(log *committedLog, b record.Batch) {
	if _, known := log.records[b.BaseOffset()]; known || strings.HasPrefix(log.id.Topic, "__") {
		return
	}
	if log.records == nil { // each new map draws a random number, which would change the runs without a mirror
		log.records = map[int64]recordID{}
	}
	for r, err := range b.Records(w.codecs) {
		if err != nil {
			w.fail("P5", "offset %d of %v: %v", b.BaseOffset(), log, err)
			return
		}
		id := recordID{
			producer: b.ProducerID(), epoch: b.ProducerEpoch(), timestamp: r.Timestamp, key: crc32.ChecksumIEEE(r.Key), value: crc32.ChecksumIEEE(r.Value),
			transactional: b.IsTransactional(), control: b.IsControl(),
		}
		if id.control {
			end, _ := record.ParseEndTxnMarker(&r) // the checksum was right
			id.abort = !end.Commit
		}
		log.records[r.Offset] = id
	}
}

// logOf takes the id of a topic as a mirror's status has it.
func (w *world) logOf(topic, id string, partition int32) *committedLog {
	uuid, _ := metadata.ParseUUID(id) // a wrong one gives an empty log
	return w.committedLog(partitionID{Topic: topic, TopicID: uuid, Partition: partition})
}

// checkDiverged takes the line with which a node reports that a partition differs from the source's.
func (m *mirror) checkDiverged(line string) {
	m.reach("mirror-diverged")
	if !strings.Contains(line, "topic="+workload.UncleanTopic) && !m.unpromised {
		m.fail("mirror-diverged", "%s", line)
	}
}

// checkPromoted is called when both clusters are at rest, and no client has written to the mirror.
func (m *mirror) checkPromoted(planned bool) {
	for _, t := range m.promoted {
		for partition, cut := range t.Cuts {
			here, there := m.logOf(t.Name, t.ID, int32(partition)), m.source.logOf(t.Name, t.SourceID, int32(partition))
			whole := planned && !slices.Contains(m.stopped, t.Name)
			m.checkRecords(here, there, cut, whole)
			m.checkCut(here, there, cut, whole)
		}
	}
	for t := range m.metadata.newest.Topics() {
		cut := slices.ContainsFunc(m.promoted, func(p link.Topic) bool { return p.Name == t.Name && len(p.Cuts) == t.NumPartitions() })
		m.check("mirror-cut", cut || isInternal(t), "the promotion has left out %s", t.Name)
	}
	m.insist("no transaction is open", m.withClient(m.checkStable))
	m.checkGroupOffsets(planned)
	for _, t := range m.promoted {
		if workload.KeepsRecords(t.Name) {
			m.checkReads(t, planned)
		}
	}
	if !planned && len(m.promoted) > 0 {
		m.insist("the topics take writes", m.withClient(m.writeAll, kgo.TransactionalID("promoted"), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	}
}

// checkRecords compares the records below the cut. The source's last records may be deleted with their
// topic before an inspection sees them. Those that an unclean election has removed may stay in the
// mirror, but then it is not whole, and nothing of the new history may follow them.
func (m *mirror) checkRecords(here, there *committedLog, cut link.Cut, whole bool) {
	topic, lost := here.id.Topic, false
	gapless := workload.KeepsRecords(topic) && !isCompacted(topic)
	for offset := range cut.Offset {
		is, copied := here.records[offset]
		was, known := there.records[offset]
		switch {
		case topic == workload.UncleanTopic && copied && !whole:
			m.check("mirror-records", !lost || is != was, "%v goes on at offset %d, after records that the source has lost", here, offset)
			lost = lost || is != was
		case copied && known:
			m.check("mirror-records", is == was, "%v has %+v at offset %d, and the source %+v", here, is, offset, was)
		case copied:
			m.check("mirror-records", !gapless && !m.inOtherTopic(there, offset, is), "%v has %+v at offset %d, which its source never had", here, is, offset)
		default:
			m.check("mirror-records", !gapless, "%v lacks offset %d", here, offset)
		}
	}
}

// inOtherTopic tells whether a record belongs to another topic of the source with the name of a log's.
func (m *mirror) inOtherTopic(log *committedLog, offset int64, is recordID) bool {
	for id, other := range m.source.logs {
		if other != log && id.Topic == log.id.Topic && other.records[offset] == is {
			return true
		}
	}
	return false
}

// checkCut checks that only the promotion's markers follow a cut. A whole one is the end of the source.
func (m *mirror) checkCut(here, there *committedLog, cut link.Cut, whole bool) {
	m.check("mirror-cut", cut.Offset <= here.end, "%v ends at %d, below its cut %d", here, here.end, cut.Offset)
	m.check("mirror-cut", !whole || cut.Offset == there.end && len(cut.Aborted) == 0, "%v has the cut %+v, and the source ends at %d", here, cut, there.end)
	for offset := cut.Offset; offset < here.end; offset++ {
		is, known := here.records[offset]
		m.check("mirror-cut", is.abort || !known, "%v has %+v at offset %d, beyond its cut %d", here, is, offset, cut.Offset)
	}
	if cut.Missing > 0 {
		m.reach("mirror-cut-behind")
	}
	if len(cut.Aborted) > 0 {
		m.reach("mirror-transaction-aborted")
	}
}

func (m *mirror) checkStable(ctx context.Context, cl *kgo.Client) error {
	stable, err := kadm.NewClient(cl).ListCommittedOffsets(ctx)
	if err := errors.Join(err, stable.Error()); err != nil {
		return err
	}
	for _, t := range m.promoted {
		for partition := range int32(len(t.Cuts)) {
			log, is := m.logOf(t.Name, t.ID, partition), stable[t.Name][partition].Offset
			m.check("mirror-stable", is == log.end, "%v is stable below %d, and ends at %d", log, is, log.end)
		}
	}
	return nil
}

// writeAll commits a record in each partition.
func (m *mirror) writeAll(ctx context.Context, cl *kgo.Client) error {
	var records []*kgo.Record
	for _, t := range m.promoted {
		for partition := range int32(len(t.Cuts)) {
			records = append(records, &kgo.Record{Topic: t.Name, Partition: partition, Key: []byte("promoted")})
		}
	}
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

// checkReads compares what a read_committed consumer gets below the cuts. The mirror may lack only the
// transactions that a cut names, and in a compacted topic what was overwritten.
func (m *mirror) checkReads(t link.Topic, planned bool) {
	for i, cut := range t.Cuts {
		partition := int32(i)
		here, there := m.readCommitted(t.Name, partition, cut.Offset), m.source.readCommitted(t.Name, partition, cut.Offset)
		if t.Name == workload.CompactedTopic {
			is, was := lastValues(here), lastValues(there) // after a failover the source has compacted with later records
			m.check("mirror-reads", !planned || maps.Equal(is, was), "%s has the values %v, and in the source %v", t.Name, is, was)
			continue
		}
		there = slices.DeleteFunc(there, func(r *kgo.Record) bool {
			return slices.ContainsFunc(cut.Aborted, func(a link.Transaction) bool { return a.ProducerID == r.ProducerID && a.FirstOffset <= r.Offset })
		})
		is, was := offsetsOf(here), offsetsOf(there)
		m.check("mirror-reads", slices.Equal(is, was), "%s-%d with the cut %+v gives the offsets %v, and the source %v", t.Name, partition, cut, is, was)
	}
}

// readCommitted returns the records below an offset. No transaction may be open.
func (w *world) readCommitted(topic string, partition int32, end int64) (records []*kgo.Record) {
	next := int64(0)
	w.insist(fmt.Sprintf("%s-%d is read", topic, partition), w.withClient(func(ctx context.Context, cl *kgo.Client) error {
		cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(next)}})
		for next < end && ctx.Err() == nil {
			for r := range cl.PollFetches(ctx).RecordsAll() {
				if next = r.Offset + 1; r.Offset < end && !r.Attrs.IsControl() {
					records = append(records, r)
				}
			}
		}
		return ctx.Err()
	}, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords()))
	return records
}

func offsetsOf(records []*kgo.Record) (offsets []int64) {
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

func lastValues(records []*kgo.Record) map[string]string {
	values := map[string]string{}
	for _, r := range records {
		values[string(r.Key)] = string(r.Value)
	}
	return values
}

// groupPartition is a partition of workload.Topic, the only one that groups read.
type groupPartition struct {
	group     string
	partition int32
}

type commit struct{ offset, ms int64 }

// noteCommit takes a record of the source's __consumer_offsets.
func (m *mirror) noteCommit(r record.Record) error {
	var key kmsg.OffsetCommitKey
	var value kmsg.OffsetCommitValue
	err := errors.Join(key.ReadFrom(r.Key), value.ReadFrom(r.Value))
	at := groupPartition{key.Group, key.Partition}
	m.commits[at] = append(m.commits[at], commit{value.Offset, value.CommitTimestamp})
	return err
}

// checkGroupOffsets checks that no group skips a record. After a promotion none repeats one either.
func (m *mirror) checkGroupOffsets(planned bool) {
	var cuts []link.Cut
	if i := slices.IndexFunc(m.promoted, func(t link.Topic) bool { return t.Name == workload.Topic }); i >= 0 {
		cuts = m.promoted[i].Cuts
	}
	groups := map[string]bool{}
	for at := range m.commits {
		groups[at.group] = true
	}
	here := m.groupOffsets(groups)
	for at, offset := range here {
		m.check("mirror-offsets", offset <= cuts[at.partition].Offset, "%+v is at %d, beyond the cut %d", at, offset, cuts[at.partition].Offset)
		had := slices.ContainsFunc(m.commits[at], func(c commit) bool {
			return c.offset >= offset && (c.ms <= m.promotedAt.UnixMilli() || m.source.plan.HasWrongClocks())
		})
		m.check("mirror-offsets", had, "%+v is at %d, beyond all its commits in the source", at, offset)
	}
	if planned {
		there := m.source.groupOffsets(groups)
		for at, offset := range there {
			there[at] = min(offset, cuts[at.partition].Offset) // the committer counts without reading
		}
		m.check("mirror-offsets", maps.Equal(here, there), "the groups are at %v, and in the source at %v", here, there)
	}
}

func (w *world) groupOffsets(groups map[string]bool) map[groupPartition]int64 {
	offsets := map[groupPartition]int64{}
	w.insist("the offsets of groups are read", w.withClient(func(ctx context.Context, cl *kgo.Client) error {
		admin := kadm.NewClient(cl)
		for name := range groups {
			fetched, err := admin.FetchOffsets(kadm.RequireStable(ctx), name)
			if err := errors.Join(err, fetched.Error()); err != nil {
				return err
			}
			for partition, o := range fetched[workload.Topic] {
				offsets[groupPartition{name, partition}] = o.At
			}
		}
		return nil
	}))
	return offsets
}
