package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/answers"
	"ottla/internal/testkit/workload"
)

// inspectInterval is the mean time between two inspections of a node.
const inspectInterval = 100 * time.Millisecond

// partitionID tells a partition from one of an earlier topic with its name.
type partitionID = storage.TopicPartition

// committedLog is all that was ever below the high watermark of any replica.
type committedLog struct {
	id         partitionID
	start, end int64
	batches    map[int64]batchID   // by each of their offsets
	unflushed  map[int32]unflushed // by node
	// groups is the state of __consumer_offsets below the offset folded.
	groups map[string]*groupState
	folded int64
	// These are kept only with a bucket.
	writes  map[int64]write  // by offset
	markers map[int64]marker // by offset
	txnEnds map[txnID]int64  // the offset after the last record
	// records is kept only with a mirror, by offset.
	records map[int64]recordID
}

func (l *committedLog) String() string { return fmt.Sprint(l.id.Topic, "-", l.id.Partition) }

func (w *world) committedLog(id partitionID) *committedLog {
	if w.logs[id] == nil {
		w.logs[id] = &committedLog{
			id: id, batches: map[int64]batchID{}, unflushed: map[int32]unflushed{}, groups: map[string]*groupState{},
			writes: map[int64]write{}, markers: map[int64]marker{}, txnEnds: map[txnID]int64{},
		}
	}
	return w.logs[id]
}

type batchID struct {
	epoch int32
	crc   uint32
}

// replicaView is what the last inspection saw of a replica.
type replicaView struct {
	partition                             *replica.Partition
	committed                             *committedLog
	start, localStart, end, highWatermark int64
	empty                                 bool
	checked                               [7]int64 // all that checkOffsets depends on
	// compared is the offset up to which it equals the committed log, and epoch
	// that of the last batch below.
	compared int64
	epoch    int32
}

// withoutNaps keeps the calling goroutine from sleeping at locks, until the
// returned function is called. The runtime spares goroutines that hold a mutex.
func withoutNaps() func() {
	var mu sync.Mutex
	mu.Lock()
	return mu.Unlock
}

// inspect checks a node again and again. It runs in the node's process, because
// it takes the node's locks.
func (m *machine) inspect(p *process) {
	defer withoutNaps()()
	inside := p.node.Inspect()
	m.inspectReplicas(p, inside.Replicas)
	m.checkStarted(p, inside.Replicas)
	for !p.stopping {
		m.metadata.checkQuorum(m, inside.Quorum())
		if found := answers.Unexpected(p.node.Metrics()); found != nil {
			m.fail("unexpected-answer", "%s: %s, which clients do not expect", m.name, found[0])
		}
		m.inspectReplicas(p, inside.Replicas)
		if m.bucket != nil && m.broker {
			m.checkWhole(p, inside.Bucket)
		}
		select {
		case <-time.After(m.upTo(2 * inspectInterval)):
		case <-p.joinedISR:
		}
	}
}

func (m *machine) inspectReplicas(p *process, replicas *replica.Manager) {
	all := slices.AppendSeq(make([]*replica.Partition, 0, len(p.replicas)), replicas.All())
	for _, partition := range all {
		id := partition.TopicPartition()
		v := p.replicas[id]
		if v == nil || v.partition != partition {
			v = &replicaView{partition: partition, committed: m.committedLog(id)}
			p.replicas[id] = v
		}
		if id.Topic == workload.UncleanTopic && !m.uncleanSettled {
			continue // it may lose committed records, but its replicas must end up equal
		}
		m.checkOffsets(v, v.committed)
		if m.unrepaired != "" && m.electable(v) == nil {
			continue // it may keep a doubtful end until the partition has a leader
		}
		m.checkBatches(v, v.committed)
		if id.Topic == metadata.TierTopic {
			m.checkHeads(v)
		}
	}
	if len(p.replicas) > len(all) {
		maps.DeleteFunc(p.replicas, func(_ partitionID, v *replicaView) bool { return !slices.Contains(all, v.partition) })
	}
}

// placed prints a replica.
type placed struct {
	*machine
	*replicaView
}

func (r placed) String() string {
	id := r.partition.TopicPartition()
	return fmt.Sprintf("%s-%d on %s", id.Topic, id.Partition, r.name)
}

func (m *machine) checkOffsets(v *replicaView, committed *committedLog) {
	r, log, now := placed{m, v}, v.partition.Log(), time.Now()
	start, end, kept, highWatermark := log.LocalStartOffset(), log.EndOffset(), log.FlushedOffset(), v.partition.HighWatermark()
	logStart, empty := log.StartOffset(), start == end || log.LatestEpoch() == logfile.NoEpoch
	if time.Since(now) > 0 || log != v.partition.Log() {
		return // it has waited for a lock, so the offsets are not of one moment
	}
	state := [...]int64{logStart, start, end, kept, highWatermark, committed.end, m.metadata.newest.Offset}
	if state == v.checked {
		return
	}
	m.checkDeleted(r, logStart)
	if m.bucket != nil {
		m.checkStarts(v, logStart, start)
	}
	v.checked, v.start = state, logStart
	// An empty replica that starts inside a batch of its leader moves back to the
	// start of that batch: first its start, then its end.
	m.check("P1", highWatermark <= end || start == end, "%v has the high watermark %d above its end %d", r, highWatermark, end)
	m.check("P12", kept <= end || start == end, "%v counts offset %d as flushed, and ends at %d", r, kept, end)
	electable := m.electable(v)
	// It may have missed a tombstone or a marker, or have a damaged file.
	mayLack := isCompacted(v.partition.TopicPartition().Topic) || v.partition.TopicPartition().Topic == workload.UniqueTopic || m.unrepaired != ""
	recopied := end < v.highWatermark && mayLack && electable == nil
	if recopied {
		v.compared, v.epoch = 0, 0
	}
	m.check("P11", end >= v.highWatermark || v.empty || recopied, "%v was truncated to %d, below its high watermark %d", r, end, v.highWatermark)
	if end < v.end {
		m.reach("log-truncated")
	} else if start > v.end && v.end > 0 {
		m.reach("log-start-jumped")
	}
	if m.plan.Durable() && end > v.end && (v.end == 0 || m.rand.IntN(50) == 0) {
		m.checkFlushed(r, log)
	}
	v.end, v.highWatermark, v.empty = end, highWatermark, empty
	committed.end = max(committed.end, highWatermark)
	m.checkMajority(r, log, kept)

	if !m.plan.Durable() || electable != nil && electable.MayHaveUnflushed() {
		kept = end
	}
	if electable != nil {
		m.check("R4", kept >= committed.end, "%v may be elected and keeps offsets below %d only; %d is committed: %v", r, kept, committed.end, *electable)
	}
}

// electable returns the partition if the replica is in its ISR or ELR.
func (m *machine) electable(v *replicaView) *described {
	id := v.partition.TopicPartition()
	if t := m.metadata.newest.TopicByID(id.TopicID); t != nil {
		if p := t.Partition(id.Partition); slices.Contains(p.ISR, m.id) || slices.Contains(p.ELR, m.id) {
			return &described{t, p}
		}
	}
	return nil
}

// checkBatches compares the batches below the high watermark with those of all
// other replicas and earlier processes.
func (m *machine) checkBatches(v *replicaView, committed *committedLog) {
	log := v.partition.Log()
	for v.compared = max(v.compared, log.LocalStartOffset()); v.compared < v.highWatermark; {
		batches, err := fetch(log, v.compared, v.highWatermark)
		_, corrupt := errors.AsType[*logfile.CorruptError](err)
		m.check("P5", !corrupt || m.damaged, "%v: %v", placed{m, v}, err)
		if err != nil || len(batches) == 0 {
			return // the log was closed or deleted meanwhile, or awaits its repair
		}
		for len(batches) > 0 {
			var b record.Batch
			if b, batches, err = record.Next(batches); err == nil {
				err = b.CheckCRC()
			}
			if err != nil {
				m.fail("P5", "%v serves a bad batch at offset %d: %v", placed{m, v}, v.compared, err)
				return
			}
			m.checkBatch(v, committed, b)
		}
	}
}

// fetch returns the bytes that a consumer would get.
func fetch(log *storage.Log, from, upTo int64) ([]byte, error) {
	slice, err := log.Read(from, upTo, math.MaxInt32, true)
	defer slice.Release()
	batches := make([]byte, slice.Len())
	if len(batches) > 0 {
		_, err = slice.ReadAt(batches, 0)
	}
	return batches, err
}

func (m *machine) checkBatch(v *replicaView, committed *committedLog, b record.Batch) {
	r, is := placed{m, v}, batchID{epoch: b.LeaderEpoch()}
	topic := v.partition.TopicPartition().Topic
	if !isCompacted(topic) {
		is.crc = b.CRC()
		first := m.isMirror() && v.compared == 0 // the source may have deleted the records before it
		m.check("P3", b.BaseOffset() <= v.compared || first, "%v lacks the offsets from %d to %d", r, v.compared, b.BaseOffset())
	}
	m.check("P4", is.epoch >= v.epoch, "%v has epoch %d at offset %d after epoch %d", r, is.epoch, b.BaseOffset(), v.epoch)
	for offset := b.BaseOffset(); offset <= b.LastOffset(); offset++ {
		if was, ok := committed.batches[offset]; ok && was != is {
			m.fail("P3", "%v has %+v at the committed offset %d, which had %+v", r, is, offset, was)
		}
		committed.batches[offset] = is
	}
	if topic == workload.AgingTopic {
		m.aging.timestamps[b.LastOffset()] = b.MaxTimestamp()
	}
	if topic == "__consumer_offsets" {
		m.checkGroups(committed, b)
	}
	if topic == metadata.TierTopic {
		m.foldCatalog(committed, b)
	} else if m.bucket != nil {
		m.noteRecords(committed, b)
	}
	if m.mirror != nil {
		m.identifyRecords(committed, b)
	}
	v.compared, v.epoch = b.NextOffset(), is.epoch
}

// awaitRest waits until the cluster has recovered completely.
func (w *world) awaitRest(ctx context.Context) error {
	for {
		err := w.atRest()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(inspectInterval)
	}
}

func (w *world) atRest() error {
	img := w.metadata.newest
	for _, m := range w.present() {
		switch p := m.process; {
		case p == nil || p.node == nil || p.stopping:
			return fmt.Errorf("%s does not run", m.name)
		case w.metadata.hashes[p.image.Offset] != w.metadata.hashes[img.Offset]:
			return fmt.Errorf("%s has the metadata of offset %d, not %d", m.name, p.image.Offset, img.Offset)
		case m.broker && !img.Broker(m.id).Active():
			return fmt.Errorf("%s is fenced", m.name)
		}
	}
	for t := range img.Topics() {
		for p := range t.Partitions() {
			if err := w.partitionAtRest(described{t, p}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *world) partitionAtRest(p described) error {
	if p.Leader == metadata.NoLeader || len(p.ISR) < len(p.Replicas) || p.Reassigning() {
		return fmt.Errorf("not all replicas are in sync: %v", p)
	}
	if err := w.grown(p); err != nil {
		return err
	}
	if p.topic.Name == workload.UncleanTopic && !w.uncleanSettled {
		w.uncleanSettled = true
		time.Sleep(2 * inspectInterval) // every node inspects it
	}
	id := partitionID{Topic: p.topic.Name, TopicID: p.topic.ID, Partition: p.ID}
	for _, node := range p.Replicas {
		switch v := w.machines[node-1].process.replicas[id]; {
		case v == nil:
			return fmt.Errorf("n%d has no replica of %v", node, p)
		case v.end != w.logs[id].end || v.compared != v.end:
			return fmt.Errorf("n%d ends at %d with the high watermark %d, is readable below %d, and %d is committed: %v",
				node, v.end, v.highWatermark, v.compared, w.logs[id].end, p)
		}
	}
	return nil
}
