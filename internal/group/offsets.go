package group

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// groupOffsets are the offsets of one group.
type groupOffsets struct {
	// committed is keyed by topic name. A topic without offsets has no entry.
	committed map[string]partitions
	// pending holds the offsets of open transactions, by producer id (T14).
	pending map[int64]map[string]partitions
	// fromOutside is true if the last commit did not come from a member. It is soft.
	fromOutside bool
	// unread tells since when no member has subscribed to some topics of committed. It is soft; see unreadSince.
	unread map[string]int64
}

// partitions are the offsets of one topic, by partition.
type partitions map[int32]committed

// committed is one committed offset.
type committed struct {
	offset int64
	// leaderEpoch is the epoch of the last consumed record, or -1 if the client sent none.
	leaderEpoch int32
	// mirrored is set unless a client of this cluster has committed it.
	mirrored bool
	metadata string
	// timestamp is the commit time and expires the expiry time, both in ms. expires is -1
	// if the group's retention applies.
	timestamp, expires int64
	// topic is the id of the topic; zero in records of Kafka before 4.1.
	topic metadata.UUID
	// at is the offset of the record in __consumer_offsets.
	at int64
}

// unstable reports whether an open transaction may change an offset.
func (o *groupOffsets) unstable(topic string, partition int32) bool {
	if o == nil {
		return false
	}
	for _, topics := range o.pending {
		if _, ok := topics[topic][partition]; ok {
			return true
		}
	}
	return false
}

// none reports whether no offsets remain.
func (o *groupOffsets) none() bool { return len(o.committed) == 0 && len(o.pending) == 0 }

// put sets an offset. remove deletes one.
func put(topics map[string]partitions, topic string, partition int32, c committed) {
	p := topics[topic]
	if p == nil {
		p = partitions{}
		topics[topic] = p
	}
	p[partition] = c
}

func remove(topics map[string]partitions, topic string, partition int32) {
	p := topics[topic]
	delete(p, partition)
	if len(p) == 0 {
		delete(topics, topic)
	}
}

// OffsetCommit commits offsets, versions 2–10. Coordinator.OffsetCommit has filled in
// each topic's name and id.
//
//  1. The sender must be a member in its generation or epoch (G4). A non-member may
//     commit while the group is empty.
//  2. Each offset becomes a record. Metadata longer than offset.metadata.max.bytes
//     fails only its partition. A topic deleted in the meantime fails only that topic.
//
// The records form one batch, so the commit is atomic.
func (m *Machine) OffsetCommit(at coordinator.Moment, to coordinator.Ticket, req *kmsg.OffsetCommitRequest) coordinator.Output {
	return m.commitOffsets(at, to, req, nil)
}

// commitOffsets is OffsetCommit, in a transaction unless txn is nil.
func (m *Machine) commitOffsets(at coordinator.Moment, to coordinator.Ticket, req *kmsg.OffsetCommitRequest, txn *coordinator.Transaction) coordinator.Output {
	by := commitBy{memberID: req.MemberID, instanceID: req.InstanceID, generation: req.Generation, version: req.Version, transactional: txn != nil}
	check, err := m.checkCommit(req.Group, by)
	if err != nil {
		return coordinator.Answer(to, failCommit(req, err))
	}
	if g := m.groups[req.Group]; g != nil && txn == nil {
		g.touch(at, req.MemberID)
	}
	if err := m.admit(req.Group, m.commitSize(req, txn)); err != nil {
		return coordinator.Answer(to, failCommit(req, err))
	}
	c := newCommit(m, at, req, check)
	resp := kmsg.NewPtrOffsetCommitResponse()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, 0, len(req.Topics))
	for i := range req.Topics {
		topic, err := c.topic(&req.Topics[i])
		if err != nil {
			return coordinator.Answer(to, failCommit(req, err))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return coordinator.Output{Records: c.records, Txn: txn, Replies: []coordinator.Reply{{To: to, Response: resp}}}
}

// commitSize returns the additional memory that a commit needs.
func (m *Machine) commitSize(req *kmsg.OffsetCommitRequest, txn *coordinator.Transaction) (n int) {
	var known map[string]partitions
	if offsets := m.offsets[req.Group]; offsets != nil {
		if known = offsets.committed; txn != nil {
			known = offsets.pending[txn.ProducerID]
		}
	} else {
		n = keptGroup + len(req.Group)
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			old, ok := known[t.Topic][p.Partition]
			if !ok {
				n += keptOffset
			}
			if p.Metadata != nil {
				n += max(0, len(*p.Metadata)-len(old.metadata))
			}
		}
	}
	return n
}

// checkCommit is step 1 of OffsetCommit.
func (m *Machine) checkCommit(name string, by commitBy) (partitionCheck, error) {
	g := m.groups[name]
	switch {
	case g != nil:
		return g.checkCommit(by)
	case by.generation < 0: // the offset creates a simple group
		return nil, nil
	case by.version >= 9:
		return nil, protocol.GroupIDNotFound
	}
	return nil, protocol.IllegalGeneration
}

// failCommit gives every partition of a commit the same error.
func failCommit(req *kmsg.OffsetCommitRequest, err error) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, failCommitTopic(&req.Topics[i], protocol.CodeOf(err)))
	}
	return resp
}

// failCommitTopic gives every partition of a topic the same error.
func failCommitTopic(t *kmsg.OffsetCommitRequestTopic, code protocol.Code) kmsg.OffsetCommitResponseTopic {
	topic := kmsg.NewOffsetCommitResponseTopic()
	topic.Topic, topic.TopicID = t.Topic, t.TopicID
	for _, p := range t.Partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
	}
	return topic
}

// commit collects the records of one request. They share one buffer.
type commit struct {
	machine  *Machine
	at       coordinator.Moment
	group    string
	expires  int64
	mirrored bool
	check    partitionCheck
	records  []coordinator.Record
	buf      []byte
}

// offsetBytes estimates the size of an offset record, excluding names and metadata.
const offsetBytes = 72

func newCommit(m *Machine, at coordinator.Moment, req *kmsg.OffsetCommitRequest, check partitionCheck) *commit {
	c := &commit{machine: m, at: at, group: req.Group, expires: -1, check: check}
	if req.Version <= 4 && req.RetentionTimeMillis >= 0 {
		c.expires = at.Wall + req.RetentionTimeMillis
	}
	offsets, size := 0, 0
	for i := range req.Topics {
		n := len(req.Topics[i].Partitions)
		offsets, size = offsets+n, size+n*(offsetBytes+len(req.Group)+len(req.Topics[i].Topic))
	}
	c.records, c.buf = make([]coordinator.Record, 0, offsets), make([]byte, 0, size)
	return c
}

// topic is step 2 of OffsetCommit for one topic.
func (c *commit) topic(t *kmsg.OffsetCommitRequestTopic) (kmsg.OffsetCommitResponseTopic, error) {
	now := c.at.Image.TopicByName(t.Topic)
	if now == nil || now.ID != t.TopicID {
		return failCommitTopic(t, protocol.UnknownTopicOrPartition), nil
	}
	topic := kmsg.NewOffsetCommitResponseTopic()
	topic.Topic, topic.TopicID = t.Topic, t.TopicID
	topic.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, 0, len(t.Partitions))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if c.check != nil {
			if err := c.check(t.Topic, t.TopicID, p.Partition); err != nil {
				return topic, err
			}
		}
		code := protocol.None
		if p.Metadata != nil && javaLength(*p.Metadata) > int(c.machine.config().Groups.OffsetMetadataMaxBytes) {
			code = protocol.OffsetMetadataTooLarge
		} else {
			c.add(t, p)
		}
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
	}
	return topic, nil
}

// add appends the record of an offset.
func (c *commit) add(t *kmsg.OffsetCommitRequestTopic, p *kmsg.OffsetCommitRequestTopicPartition) {
	text := ""
	if p.Metadata != nil {
		text = *p.Metadata
	}
	start := len(c.buf)
	c.buf = appendOffsetKey(c.buf, c.group, t.Topic, p.Partition)
	end := len(c.buf)
	c.buf = appendOffset(c.buf, &committed{
		offset: p.Offset, leaderEpoch: p.LeaderEpoch, metadata: text, timestamp: c.at.Wall, expires: c.expires, topic: t.TopicID, mirrored: c.mirrored,
	})
	c.records = append(c.records, coordinator.Record{Key: c.buf[start:end:end], Value: c.buf[end:len(c.buf):len(c.buf)]})
}

// javaLength is the length of a string in UTF-16 units, which is what Kafka
// counts.
func javaLength(s string) int {
	n := 0
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1)
	}
	return n
}

// OffsetFetch returns the offsets of one group, versions 1–10. The response contains
// only that group. Nil Topics selects all topics, which are returned with name and id.
// Otherwise each topic has a name, and an id if the request had one.
//
// Offsets of deleted topics are treated as missing. A full disk may have prevented
// their tombstones, and another topic may now have the name.
func (m *Machine) OffsetFetch(at coordinator.Moment, to coordinator.Ticket, reqMeter *meter.Meter, req *kmsg.OffsetFetchRequestGroup, requireStable bool) coordinator.Output {
	resp := kmsg.NewPtrOffsetFetchResponse()
	answer := kmsg.NewOffsetFetchResponseGroup()
	answer.Group = req.Group
	g := m.groups[req.Group]
	var offsets *groupOffsets
	if g != nil {
		if err := g.checkFetch(req.MemberID, req.MemberEpoch); err != nil {
			answer.ErrorCode = int16(protocol.CodeOf(err))
			resp.Groups = append(resp.Groups, answer)
			return coordinator.Answer(to, resp)
		}
		offsets = m.offsets[req.Group]
	}
	if req.Topics == nil {
		answer.Topics = offsets.all(at.Image, reqMeter, requireStable)
	} else {
		answer.Topics = offsets.some(at.Image, reqMeter, req.Topics, requireStable)
	}
	resp.Groups = append(resp.Groups, answer)
	return coordinator.Answer(to, resp)
}

// all lists every committed offset, topics by name, partitions ascending.
func (o *groupOffsets) all(img *metadata.Image, reqMeter *meter.Meter, requireStable bool) []kmsg.OffsetFetchResponseGroupTopic {
	if o == nil {
		return nil
	}
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(o.committed))
	for _, name := range slices.Sorted(maps.Keys(o.committed)) {
		now := img.TopicByName(name)
		if now == nil {
			continue
		}
		topic := kmsg.NewOffsetFetchResponseGroupTopic()
		topic.Topic, topic.TopicID = name, now.ID
		for _, id := range slices.Sorted(maps.Keys(o.committed[name])) {
			if c := o.committed[name][id]; !goneTopic(now, c.topic, false) {
				if reqMeter.Add(fetchedOffset+len(c.metadata)) != nil {
					return nil
				}
				topic.Partitions = append(topic.Partitions, o.fetch(now, name, now.ID, id, requireStable))
			}
		}
		if len(topic.Partitions) > 0 {
			topics = append(topics, topic)
		}
	}
	return topics
}

// fetchedOffset is the size of an offset in a response, excluding its metadata.
var fetchedOffset = meter.Size[kmsg.OffsetFetchResponseGroupTopicPartition]()

// some lists the requested offsets.
func (o *groupOffsets) some(img *metadata.Image, reqMeter *meter.Meter, asked []kmsg.OffsetFetchRequestGroupTopic, requireStable bool) []kmsg.OffsetFetchResponseGroupTopic {
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(asked))
	for i := range asked {
		t := &asked[i]
		now := img.TopicByName(t.Topic)
		topic := kmsg.NewOffsetFetchResponseGroupTopic()
		topic.Topic, topic.TopicID = t.Topic, t.TopicID
		topic.Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, len(t.Partitions))
		for _, id := range t.Partitions {
			p := o.fetch(now, t.Topic, t.TopicID, id, requireStable)
			if reqMeter.Add(fetchedOffset+len(*p.Metadata)) != nil {
				return nil
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		topics = append(topics, topic)
	}
	return topics
}

// fetch returns the response for one partition. now is the current topic with that
// name. An offset with a different topic id is treated as missing.
func (o *groupOffsets) fetch(now *metadata.Topic, topic string, id metadata.UUID, partition int32, requireStable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	if requireStable && o.unstable(topic, partition) {
		return noOffset(partition, protocol.UnstableOffsetCommit)
	}
	if o == nil {
		return noOffset(partition, protocol.None)
	}
	c, ok := o.committed[topic][partition]
	if none := (metadata.UUID{}); !ok || id != none && c.topic != none && c.topic != id || goneTopic(now, c.topic, false) {
		return noOffset(partition, protocol.None)
	}
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = partition, c.offset, c.leaderEpoch, &c.metadata
	return p
}

// noOffset is the answer for a partition without an offset.
func noOffset(partition int32, code protocol.Code) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode = partition, -1, -1, new(string), int16(code)
	return p
}

// OffsetDelete deletes offsets, version 0 (KIP-496). It rejects subscribed topics.
func (m *Machine) OffsetDelete(_ coordinator.Moment, to coordinator.Ticket, req *kmsg.OffsetDeleteRequest) coordinator.Output {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	g := m.groups[req.Group]
	err := error(protocol.GroupIDNotFound)
	if g != nil {
		err = g.checkDeleteOffsets()
	}
	if err != nil {
		resp.ErrorCode = int16(protocol.CodeOf(err))
		return coordinator.Answer(to, resp)
	}
	out := coordinator.Output{Split: true}
	for _, t := range req.Topics {
		topic := kmsg.NewOffsetDeleteResponseTopic()
		topic.Topic = t.Topic
		code := protocol.None
		if g.subscribed(t.Topic) {
			code = protocol.GroupSubscribedToTopic
		}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
			if o := m.offsets[req.Group]; code == protocol.None && o.has(t.Topic, p.Partition) {
				out.Records = append(out.Records, offsetTombstone(req.Group, t.Topic, p.Partition))
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	out.Replies = []coordinator.Reply{{To: to, Response: resp}}
	return out
}

// has reports whether a committed or pending offset exists.
func (o *groupOffsets) has(topic string, partition int32) bool {
	if o == nil {
		return false
	}
	_, ok := o.committed[topic][partition]
	return ok || o.unstable(topic, partition)
}

// place is the topic and partition of an offset.
type place struct {
	topic     string
	partition int32
}

// places lists the partitions with committed or pending offsets, sorted and without
// duplicates. The function of selects the topics. Nil selects all.
func (o *groupOffsets) places(of func(topic string, id metadata.UUID) bool) []place {
	if o == nil {
		return nil
	}
	var all []place
	add := func(topics map[string]partitions) {
		for topic, ps := range topics {
			for partition, c := range ps {
				if of == nil || of(topic, c.topic) {
					all = append(all, place{topic, partition})
				}
			}
		}
	}
	add(o.committed)
	for _, topics := range o.pending {
		add(topics)
	}
	slices.SortFunc(all, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return slices.Compact(all)
}

// tombstones returns the records that delete all offsets of the group.
func (o *groupOffsets) tombstones(group string) []coordinator.Record {
	var records []coordinator.Record
	for _, p := range o.places(nil) {
		records = append(records, offsetTombstone(group, p.topic, p.partition))
	}
	return records
}

// applyOffset applies an offset record. If the group does not exist, it creates a
// simple group.
func (m *Machine) applyOffset(r coordinator.Record, o coordinator.Origin) error {
	group, topic, partition, err := parseOffsetKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil {
		m.forget(string(group), string(topic), partition)
		return nil
	}
	c, err := parseOffset(r.Value)
	if err != nil {
		return err
	}
	c.at = o.Offset
	offsets := m.offsets[string(group)]
	if offsets == nil {
		offsets = &groupOffsets{committed: map[string]partitions{}}
		m.offsets[string(group)] = offsets
	}
	if m.groups[string(group)] == nil {
		m.setGroup(string(group), &simple{string(group)})
	}
	if o.ProducerID != coordinator.NoProducer {
		m.pend(string(group), offsets, o.ProducerID, string(topic), partition, c)
		return nil
	}
	if p := offsets.committed[string(topic)]; p != nil { // avoids allocating a string for a known topic
		if old, ok := p[partition]; ok {
			m.kept.add(len(c.metadata) - len(old.metadata))
		} else {
			m.kept.add(offsetSize("", c, false))
		}
		p[partition] = c
	} else {
		m.commit(offsets.committed, string(topic), partition, c)
	}
	return nil
}

// commit sets a committed or a pending offset, and uncommit removes it. Both count
// its memory.
func (m *Machine) commit(topics map[string]partitions, topic string, partition int32, c committed) {
	m.uncommit(topics, topic, partition)
	m.kept.add(offsetSize(topic, c, topics[topic] == nil))
	put(topics, topic, partition, c)
}

func (m *Machine) uncommit(topics map[string]partitions, topic string, partition int32) {
	old, ok := topics[topic][partition]
	if !ok {
		return
	}
	remove(topics, topic, partition)
	m.kept.add(-offsetSize(topic, old, topics[topic] == nil))
}

// pend holds an offset until its transaction ends.
func (m *Machine) pend(group string, offsets *groupOffsets, producer int64, topic string, partition int32, c committed) {
	if offsets.pending == nil {
		offsets.pending = map[int64]map[string]partitions{}
	}
	if offsets.pending[producer] == nil {
		offsets.pending[producer] = map[string]partitions{}
	}
	m.commit(offsets.pending[producer], topic, partition, c)
	if m.transactions[producer] == nil {
		m.transactions[producer] = map[string]bool{}
	}
	m.transactions[producer][group] = true
}

// forget applies an offset tombstone. It also deletes the partition's pending offsets.
func (m *Machine) forget(group, topic string, partition int32) {
	offsets := m.offsets[group]
	if offsets == nil {
		return
	}
	m.uncommit(offsets.committed, topic, partition)
	for producer, topics := range offsets.pending {
		m.uncommit(topics, topic, partition)
		if len(topics) == 0 {
			delete(offsets.pending, producer)
		}
	}
	if offsets.none() {
		delete(m.offsets, group)
	}
}

// EndTransaction commits or aborts a producer's pending offsets. A committed offset
// that is later in the log wins. Log order decides because compaction may have removed
// earlier records.
func (m *Machine) EndTransaction(producerID int64, commit bool) {
	for group := range m.transactions[producerID] {
		offsets := m.offsets[group]
		if offsets == nil {
			continue
		}
		pending := offsets.pending[producerID]
		for topic, ps := range pending {
			for id, c := range ps {
				m.uncommit(pending, topic, id)
				if old, ok := offsets.committed[topic][id]; commit && (!ok || c.at > old.at) {
					m.commit(offsets.committed, topic, id, c)
				}
			}
		}
		delete(offsets.pending, producerID)
		if offsets.none() {
			delete(m.offsets, group)
		}
	}
	delete(m.transactions, producerID)
}

// Versions of an offset record's value.
const (
	offsetValueExpires = 1 // the only version with an expiry
	offsetValueLatest  = 4
)

// errVersion means that a value has an unknown version.
var errVersion = errors.New("the version of its value is unknown")

// appendOffsetKey writes the key of an offset's record:
//
//	type int16 1, group string, topic string, partition int32
func appendOffsetKey(dst []byte, group, topic string, partition int32) []byte {
	key := kmsg.OffsetCommitKey{Version: int16(offsetCommit), Group: group, Topic: topic, Partition: partition}
	return key.AppendTo(dst)
}

// appendOffset writes the value of an offset's record as Kafka 4.3.1 does: in
// version 4, or in version 1 when it has an expiry of its own.
func appendOffset(dst []byte, c *committed) []byte {
	value := kmsg.OffsetCommitValue{
		Version: offsetValueLatest, Offset: c.offset, LeaderEpoch: c.leaderEpoch, Metadata: c.metadata, CommitTimestamp: c.timestamp, TopicID: c.topic,
	}
	if c.expires >= 0 {
		value.Version, value.ExpireTimestamp = offsetValueExpires, c.expires
	}
	if c.mirrored {
		value.UnknownTags.Set(protocol.MirrorTag, nil)
	}
	return value.AppendTo(dst)
}

// parseOffset reads the value of an offset's record, versions 0–4.
func parseOffset(value []byte) (committed, error) {
	v := kmsg.NewOffsetCommitValue()
	if err := v.ReadFrom(value); err != nil {
		return committed{}, err
	}
	if v.Version < 0 || v.Version > offsetValueLatest {
		return committed{}, errVersion
	}
	c := committed{offset: v.Offset, leaderEpoch: -1, metadata: v.Metadata, timestamp: v.CommitTimestamp, expires: -1, topic: v.TopicID}
	_, c.mirrored = protocol.Tag(&v.UnknownTags, protocol.MirrorTag)
	if v.Version >= 3 {
		c.leaderEpoch = v.LeaderEpoch
	}
	if v.Version == offsetValueExpires {
		c.expires = v.ExpireTimestamp
	}
	return c, nil
}

// offsetTombstone returns the record that deletes an offset.
func offsetTombstone(group, topic string, partition int32) coordinator.Record {
	return coordinator.Record{Key: appendOffsetKey(nil, group, topic, partition)}
}

// parseOffsetKey reads the key of an offset's record. Group and topic alias it.
func parseOffsetKey(key []byte) (group, topic []byte, partition int32, err error) {
	rest := key[2:]
	if group, rest, err = cutString(rest); err != nil {
		return nil, nil, 0, err
	}
	if topic, rest, err = cutString(rest); err != nil {
		return nil, nil, 0, err
	}
	if len(rest) < 4 {
		return nil, nil, 0, errShort
	}
	return group, topic, int32(uint32(rest[0])<<24 | uint32(rest[1])<<16 | uint32(rest[2])<<8 | uint32(rest[3])), nil
}

// cutString splits a string with its int16 length off b.
func cutString(b []byte) (s, rest []byte, err error) {
	if len(b) < 2 {
		return nil, nil, errShort
	}
	n := int(b[0])<<8 | int(b[1])
	if n > len(b)-2 {
		return nil, nil, errShort
	}
	return b[2 : 2+n], b[2+n:], nil
}
