package copier

import (
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/recordschema"
)

// machine has the offset of each partition.
type machine struct{ offsets map[PositionKey]int64 }

func newMachine(int32) *machine { return &machine{map[PositionKey]int64{}} }

func keyOf(p *Position) PositionKey { return PositionKey{TopicID: p.TopicID, Partition: p.Partition} }

// advance never lowers an offset, so a deposed leader does no harm.
func (m *machine) advance(to coordinator.Ticket, p Position) coordinator.Output {
	key := keyOf(&p)
	if p.Offset <= m.offsets[key] {
		p.Offset = m.offsets[key]
		return coordinator.Answer(to, &p)
	}
	out := coordinator.Answer(to, &p)
	out.Records = []coordinator.Record{{Key: key.Append(nil), Value: recordschema.AppendVersioned(nil, &p, 0)}}
	return out
}

func (m *machine) Apply(r coordinator.Record, _ coordinator.Origin) error {
	var p Position
	if err := recordschema.ParseVersioned(r.Value, &p); err != nil {
		return err
	}
	m.offsets[keyOf(&p)] = p.Offset
	return nil
}

func (*machine) EndTransaction(int64, bool)                   {}
func (*machine) Loaded(coordinator.Moment) coordinator.Output { return coordinator.Output{} }
func (*machine) Tick(coordinator.Moment) coordinator.Output   { return coordinator.Output{} }
func (*machine) Next() (time.Duration, bool)                  { return 0, false }

func (*machine) TopicsChanged(coordinator.Moment, []metadata.TopicDelta) coordinator.Output {
	return coordinator.Output{}
}
