package api

import (
	"errors"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
)

// encode builds the response as bytes interleaved with file regions.
func (c *fetchCall) encode(dst []byte) (Payload, error) {
	if c.kept && c.deservesSession() {
		c.response.SessionID = c.session.id
	}
	for i := range c.found {
		f := &c.found[i]
		out := c.partition(f)
		if f.partition != nil {
			f.partition.CountFetch(out.RecordsLen, f.err == nil)
		}
		news := f.want.news(out.HighWatermark, out.LogStartOffset, out.RecordsLen, out.Error != protocol.None || out.DivergingEpoch != nil || f.elsewhere)
		if c.incremental && !news {
			continue
		}
		topic := c.topicOf(f.want)
		if len(topic.Partitions) == 0 && !c.incremental {
			topic.Partitions = slices.Grow(topic.Partitions, ofOneTopic(c.found[i:]))
		}
		topic.Partitions = append(topic.Partitions, out)
		if out.RecordsLen > 0 {
			c.regions = append(c.regions, Region{Source: &f.read.Records})
		}
	}
	if c.kept {
		c.rotate()
	}
	body, slots := protocol.AppendFetchResponse(dst, c.version, &c.response, c.slots)
	for i := range c.regions {
		c.regions[i].At = slots[i]
	}
	c.slots = slots
	return Payload{Bytes: body, Regions: c.regions}, nil
}

// ofOneTopic counts the partitions at the start of found that have the same topic.
func ofOneTopic(found []fetched) (n int) {
	for n < len(found) && found[n].want.id == found[0].want.id && found[n].want.topic == found[0].want.topic {
		n++
	}
	return n
}

// rotate moves the partitions that returned records to the end of the session.
func (c *fetchCall) rotate() {
	i := -1
	c.session.rotate(func(*fetchPartition) bool {
		i++ // found is in session order
		return c.found[i].read.Records.Len() > 0
	})
}

// topicOf returns the response topic for a partition. It reuses the last entry if the
// topic is the same.
func (c *fetchCall) topicOf(want *fetchPartition) *protocol.FetchResponseTopic {
	if n := len(c.response.Topics); n > 0 {
		last := &c.response.Topics[n-1]
		if last.Name == want.topic && last.ID == want.id {
			return last
		}
	}
	topic := c.response.AddTopic()
	topic.Name, topic.ID = want.topic, want.id
	return topic
}

// wanted returns the topic's current metadata. It prefers the id, because the name may
// now belong to another topic.
func (c *fetchCall) wanted(p *fetchPartition) *metadata.Topic {
	img := c.h.Controller.Image()
	if p.id != (metadata.UUID{}) {
		return img.TopicByID(p.id)
	}
	return img.TopicByName(p.topic)
}

// partition builds the response for one partition, without its records.
func (c *fetchCall) partition(f *fetched) protocol.FetchResponsePartition {
	out := protocol.FetchResponsePartition{
		Index: f.want.partition, Error: code(f.err),
		HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, PreferredReadReplica: -1,
	}
	if f.err != nil {
		switch {
		case f.absent:
			out.AbortedTransactions = []protocol.AbortedTransaction{} // matches Kafka
		case errors.Is(f.err, errFollower), errors.Is(f.err, errMaybeReplaced):
		case out.Error == protocol.NotLeaderOrFollower, out.Error == protocol.FencedLeaderEpoch:
			out.CurrentLeader = currentLeader(c.wanted(f.want), f.want.partition)
			c.response.NodeEndpoints = c.h.withEndpoint(c.response.NodeEndpoints, out.CurrentLeader, c.listener)
		}
		return out
	}
	describeRead(&out, &f.read)
	if f.elsewhere {
		out.PreferredReadReplica = f.preferred
	}
	if c.isolation == replica.ReadCommitted {
		out.AbortedTransactions = make([]protocol.AbortedTransaction, 0, len(f.read.Aborted))
		for _, a := range f.read.Aborted {
			out.AbortedTransactions = append(out.AbortedTransactions, protocol.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
		}
	}
	return out
}

// describeRead puts the offsets of a read and the size of its records into a response.
func describeRead(out *protocol.FetchResponsePartition, r *replica.Read) {
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = r.HighWatermark, r.LastStable, r.LogStart
	out.RecordsLen = r.Records.Len()
	if d := r.Diverging; d != nil {
		out.DivergingEpoch = &protocol.EpochEndOffset{Epoch: d.LeaderEpoch, EndOffset: d.EndOffset}
	}
}
