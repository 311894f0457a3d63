package group

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// opBytes is what a request is charged for an operation and its answer.
const opBytes = 512

// checkShareOffsets refuses a request about the offsets of a share group.
func (c *Coordinator) checkShareOffsets(group string) *refusal {
	switch {
	case !c.ServesShares():
		return &refusal{code: protocol.UnsupportedVersion}
	case group == "":
		return refuse(protocol.InvalidGroupID, "The group id is invalid.")
	}
	return nil
}

// outcome returns the code and the message of an error that may be nil.
func outcome(err error) (int16, *string) { return int16(protocol.CodeOf(err)), protocol.MessageOf(err) }

func firstError(ops []state.Op) error {
	for i := range ops {
		if ops[i].Err != nil {
			return ops[i].Err
		}
	}
	return nil
}

// DescribeShareGroupOffsets answers DescribeShareGroupOffsets, versions 0–1. A
// partition on which the group has not started has the offset -1, also if the
// group or the topic does not exist. See OffsetFetch for reqMeter. finished is protocol.AsksFinished.
func (c *Coordinator) DescribeShareGroupOffsets(ctx context.Context, reqMeter *meter.Meter, req *kmsg.DescribeShareGroupOffsetsRequest, finished bool) *kmsg.DescribeShareGroupOffsetsResponse {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	for _, asked := range req.Groups {
		if reqMeter.Charge(opBytes) != nil {
			break
		}
		var known shareTopics
		fail := c.checkShareOffsets(asked.GroupID)
		if fail == nil {
			fail = c.decide(ctx, asked.GroupID, func(m *Machine, _ coordinator.Moment) ([]coordinator.Record, *refusal) {
				if g, ok := m.groups[asked.GroupID].(*shareGroup); ok {
					known = g.topics
				}
				return nil, nil
			})
		}
		answer := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID}
		if fail != nil {
			answer.ErrorCode, answer.ErrorMessage = outcome(fail)
		} else {
			answer.Topics = c.shareOffsets(ctx, reqMeter, asked, known, finished)
		}
		resp.Groups = append(resp.Groups, answer)
	}
	return resp
}

// shareOffsets asks the share coordinators for the partitions that are initialized.
func (c *Coordinator) shareOffsets(ctx context.Context, reqMeter *meter.Meter, asked kmsg.DescribeShareGroupOffsetsRequestGroup, known shareTopics, finished bool) (topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	type partition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	if asked.Topics == nil {
		for _, id := range known.ids() {
			if t := known[id]; len(t.initialized) > 0 {
				asked.Topics = append(asked.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.name, Partitions: t.initialized})
			}
		}
	}
	var ops []state.Op
	var answers []*partition
	for _, t := range asked.Topics {
		if reqMeter.Charge((1+len(t.Partitions))*opBytes) != nil {
			return nil
		}
		topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic, Partitions: make([]partition, len(t.Partitions))}
		if found := c.runtime.Image().TopicByName(t.Topic); found != nil {
			topic.TopicID = found.ID
		}
		for i, id := range t.Partitions {
			topic.Partitions[i] = partition{Partition: id, StartOffset: state.Unset, Lag: state.Unset}
			if contains(known[topic.TopicID].initialized, id) {
				ops, answers = append(ops, state.Op{Key: state.NewKey(asked.GroupID, topic.TopicID, id)}), append(answers, &topic.Partitions[i])
			}
		}
		topics = append(topics, topic)
	}
	if len(ops) == 0 {
		return topics
	}
	c.options.Shares.Do(ctx, state.Summarize, ops)
	for i, lag := range c.options.Shares.Lags(ctx, ops) {
		a := answers[i]
		if a.ErrorCode, a.ErrorMessage = outcome(ops[i].Err); a.ErrorCode == 0 {
			a.StartOffset, a.LeaderEpoch, a.Lag = ops[i].StartOffset, ops[i].LeaderEpoch, lag
		}
	}
	if finished {
		c.addFinished(ctx, reqMeter, ops, answers)
	}
	return topics
}

// addFinished tells a mirror which offsets beyond the start are done. It leaves out the partitions that it cannot read.
func (c *Coordinator) addFinished(ctx context.Context, reqMeter *meter.Meter, summaries []state.Op, answers []*kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) {
	var reads []state.Op
	var waiting []*kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	for i, s := range summaries {
		switch {
		case s.Err != nil:
		case s.Complete == 0:
			answers[i].UnknownTags.Set(protocol.MirrorTag, []byte("[]"))
		case s.StartOffset != state.Unset:
			reads = append(reads, state.Op{Key: s.Key, State: state.State{LeaderEpoch: state.Unset}}) // fences no leader
			waiting = append(waiting, answers[i])
		}
	}
	c.options.Shares.Do(ctx, state.Read, reads)
	for i, read := range reads {
		if read.Err != nil || reqMeter.Charge(len(read.Batches)*opBytes/4) != nil {
			continue
		}
		text, _ := json.Marshal(inflight.Finished(read.Batches)) // numbers cannot fail
		waiting[i].StartOffset = read.StartOffset
		waiting[i].UnknownTags.Set(protocol.MirrorTag, text)
	}
}

// administer runs the job of an administrator on an empty share group. plan sets
// the job's ops. A job that initializes creates the group if there is none.
func (c *Coordinator) administer(ctx context.Context, reqMeter *meter.Meter, group string, job *stateJob, plan func(*shareGroup, *metadata.Image)) *refusal {
	job.admin = true
	return c.run(ctx, group, job, func(m *Machine, at coordinator.Moment) ([]coordinator.Record, *refusal) {
		g, fail := groupOf[*shareGroup](m, group, Share)
		if job.verb == state.Initialize {
			g, fail = m.obtainShare(group)
		}
		switch {
		case fail != nil:
			return nil, fail
		case !g.empty():
			return nil, refuse(protocol.NonEmptyGroup, "The group is not empty.")
		case g.job(at) != nil:
			return nil, shareBusy
		}
		plan(g, at.Image)
		switch {
		case len(job.ops) == 0 && !job.dropGroup:
			return nil, nil
		case reqMeter.Add(len(job.ops)*opBytes) != nil, job.verb == state.Initialize && m.admit(group, keptGroup+len(job.ops)*keptSharePartition) != nil:
			return nil, noMemory
		}
		return g.begin(at, job), nil
	})
}

// AlterShareGroupOffsets answers AlterShareGroupOffsets, version 0. It sets start
// offsets and forgets the records in flight. Each topic must be named once. Of a
// partition that is named twice the last offset counts.
func (c *Coordinator) AlterShareGroupOffsets(ctx context.Context, reqMeter *meter.Meter, req *kmsg.AlterShareGroupOffsetsRequest) *kmsg.AlterShareGroupOffsetsResponse {
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	job, index := &stateJob{verb: state.Initialize}, map[state.TopicPartition]int{}
	ids := make([]metadata.UUID, len(req.Topics))
	fail := c.checkShareOffsets(req.GroupID)
	if fail == nil {
		fail = c.administer(ctx, reqMeter, req.GroupID, job, func(g *shareGroup, img *metadata.Image) {
			for i, asked := range req.Topics {
				if t := img.TopicByName(asked.Topic); t != nil {
					ids[i] = t.ID
					job.planOffsets(g, t, asked.Partitions, index)
				}
			}
		})
	}
	if fail != nil {
		resp.ErrorCode, resp.ErrorMessage = int16(fail.code), fail.text()
		return resp
	}
	for i, asked := range req.Topics {
		if reqMeter.Charge((1+len(asked.Partitions))*opBytes/4) != nil {
			break
		}
		topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: asked.Topic, TopicID: ids[i]}
		for _, p := range asked.Partitions {
			answer, err := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}, error(protocol.UnknownTopicOrPartition)
			if at, ok := index[state.TopicPartition{TopicID: ids[i], Partition: p.Partition}]; ok {
				err = job.ops[at].Err
			}
			answer.ErrorCode, answer.ErrorMessage = outcome(err)
			topic.Partitions = append(topic.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// planOffsets adds an op for each partition that exists. index finds them in ops.
func (job *stateJob) planOffsets(g *shareGroup, t *metadata.Topic, offsets []kmsg.AlterShareGroupOffsetsRequestTopicPartition, index map[state.TopicPartition]int) {
	for _, p := range offsets {
		if t.Partition(p.Partition) == nil {
			continue
		}
		key := state.NewKey(g.groupID, t.ID, p.Partition)
		if _, twice := index[key.TopicPartition]; !twice {
			index[key.TopicPartition] = len(job.ops)
			job.ops = append(job.ops, state.Op{Key: key})
		}
		job.ops[index[key.TopicPartition]].StartOffset = p.StartOffset
	}
}

// planTopic adds an op for each partition of a topic.
func (job *stateJob) planTopic(g *shareGroup, t *metadata.Topic) {
	for p := range t.Partitions() {
		job.ops = append(job.ops, state.Op{Key: state.NewKey(g.groupID, t.ID, p.ID)})
	}
}

var errNoShareOffsets = protocol.Errorf(protocol.UnknownTopicOrPartition, "There is no offset information to delete.")

// DeleteShareGroupOffsets answers DeleteShareGroupOffsets, version 0. Each topic
// must be named once.
func (c *Coordinator) DeleteShareGroupOffsets(ctx context.Context, reqMeter *meter.Meter, req *kmsg.DeleteShareGroupOffsetsRequest) *kmsg.DeleteShareGroupOffsetsResponse {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	if reqMeter.Charge(len(req.Topics)*opBytes/2) != nil {
		return resp
	}
	job, ids := &stateJob{verb: state.Delete}, map[string]metadata.UUID{}
	fail := c.checkShareOffsets(req.GroupID)
	if fail == nil && len(req.Topics) > 0 {
		fail = c.administer(ctx, reqMeter, req.GroupID, job, func(g *shareGroup, img *metadata.Image) {
			for _, asked := range req.Topics {
				if t := img.TopicByName(asked.Topic); t != nil && g.topics[t.ID].name != "" {
					ids[t.Name] = t.ID
					job.planTopic(g, t)
				}
			}
		})
	}
	if fail != nil {
		resp.ErrorCode, resp.ErrorMessage = int16(fail.code), fail.text()
		return resp
	}
	results := map[metadata.UUID]error{{}: errNoShareOffsets}
	for ops := range state.ByTopic(job.ops) {
		results[ops[0].TopicID] = firstError(ops)
	}
	for _, asked := range req.Topics {
		answer := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: asked.Topic, TopicID: ids[asked.Topic]}
		answer.ErrorCode, answer.ErrorMessage = outcome(results[answer.TopicID])
		resp.Topics = append(resp.Topics, answer)
	}
	return resp
}

// deleteShareGroup deletes the states of a share group, and then the group.
func (c *Coordinator) deleteShareGroup(ctx context.Context, group string) protocol.Code {
	job := &stateJob{verb: state.Delete, dropGroup: true}
	fail := c.administer(ctx, nil, group, job, func(g *shareGroup, img *metadata.Image) {
		for _, id := range g.topics.existing(img).ids() {
			job.planTopic(g, img.TopicByID(id))
		}
	})
	if fail != nil {
		return fail.code
	}
	return protocol.None
}
