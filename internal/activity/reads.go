package activity

import (
	"time"

	"ottla/internal/facts"
)

// NoOffset is the offset of a Read by a member of a share group, which has no position.
const NoOffset = -1

// Read is the result of a fetch in one partition.
type Read struct {
	Topic     string
	Partition int32
	Offset    int64
	Bytes     int
	Version   int16
	// Committed is isolation.level=read_committed.
	Committed, OutOfRange bool
}

// position is where a client fetches in a partition. See facts.Position.
type position struct {
	first, offset     int64
	last, lastRepeat  instant
	repeats, repeated int64
	// served is the last offset at which the client got records, or NoOffset.
	served int64
	// missed is an offset that was out of range for the connection missedBy, unless that is 0. Other connections
	// of the client may belong to other consumers.
	missed, missedBy int64
}

// WantsIdle reports whether the caller should also pass the partitions without news to Read. That is so once
// a second, because a consumer may fetch thousands of them with each record of another.
func (c *Conn) WantsIdle() bool {
	if (c.now - c.polled).Abs() < time.Second {
		return false
	}
	c.polled = c.now
	return true
}

// Read counts a fetch. It records an event if the client has jumped away from an offset that was out of range.
func (c *Conn) Read(r Read) {
	if c.client == nil {
		return
	}
	if from, jumped := c.client.read(&r, c.id, c.now); jumped {
		c.store.Record(Topic(r.Topic), facts.Event{
			Kind: facts.OffsetsSkipped, Client: c.client.who, Detail: "the client's auto.offset.reset chooses the new offset",
			Offsets: facts.Offsets{Topic: r.Topic, Partition: r.Partition, From: from, To: r.Offset},
		})
	}
}

func (c *client) read(r *Read, conn int64, now instant) (from int64, jumped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.use(useKey{r.Topic, true}, now)
	if u == nil {
		return 0, false
	}
	u.add(now, r.Bytes)
	u.version, u.readCommitted = r.Version, r.Committed
	p := u.positions[r.Partition]
	if r.Offset < 0 || p == nil && !c.grow(perPosition) {
		return 0, false
	}
	if p == nil {
		if u.positions == nil {
			u.positions = map[int32]*position{}
		}
		p = &position{first: r.Offset, served: NoOffset}
		u.positions[r.Partition] = p
	}
	p.move(r, now)
	if r.OutOfRange {
		p.missed, p.missedBy = r.Offset, conn
	} else if p.missedBy == conn {
		p.missedBy, jumped = 0, r.Offset != p.missed
	}
	return p.missed, jumped
}

// move compares only fetches that got records. A consumer that seeks back to a record still fetches ahead in
// between, and one that waits at the end of the log repeats its offset without being stuck.
func (p *position) move(r *Read, now instant) {
	p.offset, p.last = r.Offset, now
	if r.Bytes == 0 {
		return
	}
	if r.Offset <= p.served {
		if r.Offset != p.repeated {
			p.repeated, p.repeats = r.Offset, 0
		}
		p.repeats++
		p.lastRepeat = now
	}
	p.served = r.Offset
}
