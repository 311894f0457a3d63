package tier

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// machine is the state of the catalog. It has one record for each partition, so loading it takes
// no longer with a longer history.
type machine struct {
	heads  map[extent.Key]*extent.Head
	swept  map[extent.Key]swept
	values map[string][]byte
	asides map[string]*extent.Head
	// applied counts the records of partitions.
	applied int64
}

// swept is what the sweeps have done for a partition.
type swept struct {
	// dropped is Head.Dropped at the last sweep.
	dropped int64
	// absent counts the full sweeps that did not find the topic in the metadata.
	absent int32
}

// The types of records.
const (
	headType int16 = iota
	sweptType
	valueType
)

func newMachine(int32) *machine {
	return &machine{heads: map[extent.Key]*extent.Head{}, swept: map[extent.Key]swept{}, values: map[string][]byte{}, asides: map[string]*extent.Head{}}
}

func recordKey(kind int16, k extent.Key) []byte { return k.Append(kbin.AppendInt16(nil, kind)) }

// HeadRecord returns the record of the catalog's topic that stores a head.
func HeadRecord(h extent.Head) coordinator.Record {
	return coordinator.Record{Key: recordKey(headType, h.Key), Value: h.Append(nil)}
}

func sweptRecord(k extent.Key, s swept) coordinator.Record {
	value := kbin.AppendInt32(kbin.AppendInt64(kbin.AppendInt16(nil, 0), s.dropped), s.absent)
	return coordinator.Record{Key: recordKey(sweptType, k), Value: value}
}

func valueRecord(name string, value []byte) coordinator.Record {
	return coordinator.Record{Key: kbin.AppendString(kbin.AppendInt16(nil, valueType), name), Value: kbin.AppendNullableBytes(kbin.AppendInt16(nil, 0), value)}
}

func (m *machine) Apply(r coordinator.Record, _ coordinator.Origin) error {
	key, value := kbin.Reader{Src: r.Key}, kbin.Reader{Src: r.Value}
	switch kind := key.Int16(); {
	case kind == headType && r.Value == nil:
		delete(m.heads, extent.ReadKey(&key))
	case kind == headType:
		h, err := extent.ParseHead(r.Value)
		if err != nil {
			return err
		}
		m.heads[h.Key] = &h
	case kind == sweptType && r.Value == nil:
		delete(m.swept, extent.ReadKey(&key))
	case kind == sweptType && value.Int16() == 0:
		m.swept[extent.ReadKey(&key)] = swept{value.Int64(), value.Int32()}
	case kind == valueType && value.Int16() == 0:
		name, data := key.String(), bytes.Clone(value.NullableBytes())
		if aside, is := strings.CutPrefix(name, asideValue); is {
			return m.applyAside(aside, data)
		}
		m.values[name] = data
		return value.Complete()
	default:
		return fmt.Errorf("unknown type %d, or an unknown version of it", kind)
	}
	m.applied++
	return value.Complete()
}

// decide answers a broker. A nil head refuses an item.
func (m *machine) decide(img *metadata.Image, req request) (heads []*extent.Head, records []coordinator.Record) {
	heads = make([]*extent.Head, len(req.items))
	for i, it := range req.items {
		switch req.op {
		case opClaim:
			heads[i] = m.claim(img, it)
		case opCommit:
			heads[i] = m.commit(req.head)
		case opScanned:
			if heads[i] = m.commit(req.head); heads[i] != nil {
				records = append(records, scannedRecord(req.head))
			}
		case opHead, opConfirm:
			heads[i] = m.heads[it.Key]
		case opLast:
			heads[i] = onlyLast(m.heads[it.Key])
		case opAside:
			if old := m.heads[it.Key]; old != nil && old.Claim == req.head.Claim {
				heads[i], records = req.head, append(records, asideRecord(req.head))
			}
		}
		if heads[i] != nil && (req.op == opClaim || req.op.commits() || req.op == opConfirm) {
			records = append(records, HeadRecord(*heads[i]))
		}
	}
	return heads, records
}

// claim admits only the leader that this node knows. Its successors know at least as much.
func (m *machine) claim(img *metadata.Image, it item) *extent.Head {
	t := img.TopicByID(it.TopicID)
	if t == nil || t.Partition(it.Partition) == nil || t.Partition(it.Partition).LeaderEpoch != it.epoch || !usesBucket(img, t.Name) {
		return nil
	}
	h := extent.Head{Key: it.Key}
	if old := m.heads[it.Key]; old != nil {
		h = *old
	} else if m.isBlank() {
		return nil // the bucket may have its objects
	}
	h.Topic, h.Claim, h.Version, h.Sequence, h.Retired = t.Name, h.Claim+1, h.Version+1, 0, false
	return &h
}

// commit admits only the successor of the current head, under the current claim (O3). Its
// leader may raise the claim above those of objects that it has found.
func (m *machine) commit(h *extent.Head) *extent.Head {
	if old := m.heads[h.Key]; old == nil || old.Claim > h.Claim || old.Version+1 != h.Version {
		return nil
	}
	return h
}

func onlyLast(h *extent.Head) *extent.Head {
	if h == nil || len(h.Refs) == 0 {
		return h
	}
	short := *h
	short.Refs = h.Refs[extent.Search(h.Refs, min(h.WholeEnd(h.Start), h.End-1)):]
	short.Start = max(h.Start, short.Refs[0].Base)
	return &short
}

// retire makes all objects of a head garbage, and fences its leader.
func (m *machine) retire(h *extent.Head) []coordinator.Record {
	retired := extent.Head{Key: h.Key, Topic: h.Topic, Claim: h.Claim + 1, Version: h.Version + 1, Dropped: h.Dropped + 1, Retired: true}
	return []coordinator.Record{sweptRecord(h.Key, swept{dropped: m.swept[h.Key].dropped}), HeadRecord(retired)}
}

// TopicsChanged retires the heads of deleted topics.
func (m *machine) TopicsChanged(_ coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output {
	out := coordinator.Output{Split: true}
	for _, d := range topics {
		if d.New != nil {
			continue
		}
		for p := range d.Old.Partitions() {
			if h := m.heads[extent.Key{TopicID: d.Old.ID, Partition: p.ID}]; h != nil {
				out.Records = append(out.Records, m.retire(h)...)
			}
		}
	}
	return out
}

// Loaded starts Service.leadCatalog.
func (m *machine) Loaded(coordinator.Moment) coordinator.Output {
	return coordinator.Output{Actions: []coordinator.Action{m}}
}

func (*machine) EndTransaction(int64, bool)                 {}
func (*machine) Tick(coordinator.Moment) coordinator.Output { return coordinator.Output{} }
func (*machine) Next() (time.Duration, bool)                { return 0, false }

// step decides a result and the records that it depends on.
type step[T any] func(*machine, *metadata.Image) (T, []coordinator.Record)

// do runs a step on this node, and returns its result once that is committed.
func do[T any](ctx context.Context, s *Service, decide step[T]) (T, error) {
	return coordinator.Await[T](s.catalog.Begin(ctx, 0, func(m *machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		value, records := decide(m, at.Image)
		out := coordinator.Answer(to, value)
		out.Records, out.Split = records, true
		return out
	}))
}
