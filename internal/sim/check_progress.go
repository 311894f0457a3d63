package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/sim/plan"
)

const (
	probeTopic = "probes"
	// prompt is the longest time of a write that counts. Each sick disk takes longer.
	prompt = 250 * time.Millisecond
	// maxGap is the longest time between two such writes, once they are back. It is well below
	// a broker's session, for which a flapping node holds up each partition that waits for it.
	maxGap = time.Second
	// sickBound is the time after the start of a fault by which they must be back. flapBound
	// is longer, because only a second lost session tells that a node flaps.
	sickBound = 8 * time.Second
	flapBound = 12 * time.Second
)

// probeReplicas let each node lead one partition and follow two.
var probeReplicas = [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}

// progressChecker checks N1. It writes to the leaders in the newest metadata, so
// the timeouts of a client's library are no part of the bound.
type progressChecker struct {
	*world
	// holdEnded is when a demoted broker last got another chance. The bound then begins again.
	holdEnded time.Time
}

func (c *progressChecker) createTopic(ctx context.Context) error {
	return c.load.CreateAssigned(ctx, probeTopic, probeReplicas)
}

// demand checks all partitions for as long as a fault lasts, which has just begun.
func (c *progressChecker) demand(f plan.Fault) {
	for partition := range probeReplicas {
		go c.watch(f, &probe{world: c.world, topic: probeTopic, partition: int32(partition)})
	}
}

func (c *progressChecker) watch(f plan.Fault, p *probe) {
	defer p.close()
	bound := sickBound
	if f.Kind == plan.Flap {
		bound = flapBound
	}
	began := time.Now()
	for last := began; time.Since(began) < f.For; time.Sleep(prompt) {
		err, gap := p.write(), time.Since(last)
		if time.Since(began) > bound && time.Since(c.holdEnded) > bound {
			c.check("N1", gap <= maxGap || err == nil, "%v after the start of %s, no prompt write for %v (%v): %v", time.Since(began), f.Kind, gap, err, p.state())
		}
		if err != nil {
			continue
		}
		if last = time.Now(); gap > maxGap {
			c.logf("writes to %s-%d are back %v after the start of %s, after a gap of %v", probeTopic, p.partition, time.Since(began), f.Kind, gap)
		}
	}
}

// probe writes to one partition with acks=all.
type probe struct {
	*world
	topic     string
	partition int32
	leader    int32 // of conn
	conn      *interbroker.Conn
}

func (p *probe) state() described {
	t := p.metadata.newest.TopicByName(p.topic)
	return described{t, t.Partition(p.partition)}
}

// write fails unless a record is acknowledged promptly.
func (p *probe) write() error {
	_, _, err := p.produce(make([]byte, mtu)) // too large for a wrong MTU
	return err
}

// produce returns the batch that it has sent, and its offset.
func (p *probe) produce(value []byte) (record.Batch, int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), prompt)
	defer cancel()
	if err := p.connect(ctx); err != nil {
		return nil, 0, err
	}
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().UnixMilli(), nil, value)
	batch, err := b.Build()
	if err != nil {
		return nil, 0, err
	}
	req := kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: int32(prompt.Milliseconds())}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.partition, Records: batch}}}}
	resp, err := req.RequestWith(ctx, p.conn)
	if err != nil {
		p.close()
		return nil, 0, err
	}
	answer := resp.Topics[0].Partitions[0]
	return batch, answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}

func (p *probe) connect(ctx context.Context) error {
	if p.metadata.newest.TopicByName(p.topic) == nil {
		return errors.New("no such topic")
	}
	leader := p.state().Leader
	switch {
	case leader == metadata.NoLeader:
		return errors.New("no leader")
	case leader == p.leader && p.conn != nil:
		return nil
	}
	p.close()
	nc, err := p.net.Host(clientHost).Dial(ctx, "tcp", fmt.Sprintf("n%d:9092", leader))
	if err == nil {
		p.leader, p.conn = leader, interbroker.New(nc, "probe")
	}
	return err
}

func (p *probe) close() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}
