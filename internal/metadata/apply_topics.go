package metadata

import "slices"

// topicEdit is a topic whose partitions are being edited.
type topicEdit struct {
	topic      *Topic // the topic before the edit
	partitions mapEdit[int32, *Partition]
}

func (e *editor) foldTopic(m Message) error {
	switch m := m.(type) {
	case *TopicRecord:
		return e.createTopic(m)
	case *PartitionRecord:
		return e.partition(m)
	case *PartitionChangeRecord:
		return e.partitionChange(m)
	case *RemoveTopicRecord:
		return e.removeTopic(m)
	case *ClearElrRecord:
		return e.clearELR(m)
	}
	return nil
}

// editTopic begins or continues the edit of a topic; nil if no topic has that
// id.
func (e *editor) editTopic(id UUID) *topicEdit {
	if t := e.open[id]; t != nil {
		return t
	}
	topic, ok := e.topics.get(idKey(id))
	if !ok {
		return nil
	}
	t := &topicEdit{topic: topic, partitions: topic.partitions.edit()}
	e.open[id] = t
	e.touched.topics = append(e.touched.topics, id)
	return t
}

// closeTopics puts the edited topics into the maps of topics.
func (e *editor) closeTopics() {
	for _, id := range e.touched.topics {
		t := e.open[id]
		if t == nil {
			continue // deleted again, or listed twice
		}
		delete(e.open, id)
		e.putTopic(&Topic{Name: t.topic.Name, ID: id, partitions: t.partitions.freeze()})
	}
}

func (e *editor) putTopic(t *Topic) {
	e.topics.set(idKey(t.ID), t)
	e.topicNames.set(t.Name, t)
}

func (e *editor) createTopic(m *TopicRecord) error {
	if t, ok := e.topicNames.get(m.Name); ok {
		return inconsistent("the name has the topic %s already", FormatUUID(t.ID))
	}
	if _, ok := e.topics.get(idKey(m.TopicID)); ok {
		return inconsistent("the id has a topic already")
	}
	e.putTopic(&Topic{Name: m.Name, ID: m.TopicID})
	e.editTopic(m.TopicID)
	return nil
}

// removeTopic removes a topic, its partitions and its configs.
func (e *editor) removeTopic(m *RemoveTopicRecord) error {
	t := e.editTopic(m.TopicID)
	if t == nil {
		return inconsistent("no topic of that id")
	}
	for _, p := range t.partitions.current().All() {
		e.count(p, -1)
	}
	delete(e.open, m.TopicID)
	e.topics.remove(idKey(m.TopicID))
	e.topicNames.remove(t.topic.Name)
	e.removeConfigs(ConfigResource{ResourceTopic, t.topic.Name})
	return nil
}

func (e *editor) partition(m *PartitionRecord) error {
	t := e.editTopic(m.TopicID)
	if t == nil {
		return inconsistent("no topic of that id")
	}
	directories, err := checkDirectories(m.Directories, m.Replicas)
	if err != nil {
		return err
	}
	e.putPartition(t, &Partition{
		ID: m.PartitionID, Replicas: e.brokerLists.share(m.Replicas), Directories: e.dirLists.share(directories), ISR: e.brokerLists.share(m.ISR),
		ELR: orNil(m.EligibleLeaderReplicas), LastKnownELR: orNil(m.LastKnownELR), LastISR: orNil(m.LastISR), Quorum: m.Quorum,
		Removing: orNil(m.RemovingReplicas), Adding: orNil(m.AddingReplicas),
		Leader: m.Leader, LeaderEpoch: m.LeaderEpoch, PartitionEpoch: m.PartitionEpoch,
		Recovering: m.LeaderRecoveryState != 0,
	})
	return nil
}

func (e *editor) putPartition(t *topicEdit, p *Partition) {
	e.count(p, 1)
	if old, replaced := t.partitions.set(p.ID, p); replaced {
		e.count(old, -1)
	}
}

// sharedLists lets partitions share equal lists. Few brokers have few of them, and
// it is there that each broker has a replica of most partitions.
type sharedLists[T comparable] [][]T

const maxSharedLists = 24

// share returns a list that equals the given one, nil if that is empty.
func (s *sharedLists[T]) share(list []T) []T {
	for _, known := range *s {
		if slices.Equal(known, list) {
			return known
		}
	}
	if len(list) == 0 {
		return nil
	}
	if list = slices.Clip(list); len(*s) < maxSharedLists {
		*s = append(*s, list)
	}
	return list
}

// partitionChange makes the next state of a partition. Every record increments
// the partition epoch. Every record that names a leader, even the same one,
// increments the leader epoch (R2).
func (e *editor) partitionChange(m *PartitionChangeRecord) error {
	t := e.editTopic(m.TopicID)
	if t == nil {
		return inconsistent("no topic of that id")
	}
	old, ok := t.partitions.get(m.PartitionID)
	if !ok {
		return inconsistent("no such partition")
	}
	next := *old
	next.PartitionEpoch++
	next.Notified = m.Empty()
	if m.Leader != NoLeaderChange {
		next.Leader = m.Leader
		next.LeaderEpoch++
	}
	if m.LeaderRecoveryState >= 0 {
		next.Recovering = m.LeaderRecoveryState != 0
	}
	if m.ISR != nil {
		next.ISR, next.LastISR, next.Quorum = e.brokerLists.share(m.ISR), e.brokerLists.share(m.LastISR), m.Quorum
	}
	replace(&next.Replicas, m.Replicas)
	replace(&next.Removing, m.RemovingReplicas)
	replace(&next.Adding, m.AddingReplicas)
	replace(&next.ELR, m.EligibleLeaderReplicas)
	replace(&next.LastKnownELR, m.LastKnownELR)
	directories := m.Directories
	if directories == nil {
		directories = old.Directories
	}
	var err error
	if next.Directories, err = checkDirectories(directories, next.Replicas); err != nil {
		return err
	}
	e.putPartition(t, &next)
	return nil
}

// Empty tells whether the record sets no field of its partition.
func (m *PartitionChangeRecord) Empty() bool {
	return m.ISR == nil && m.Leader == NoLeaderChange && m.Replicas == nil && m.RemovingReplicas == nil &&
		m.AddingReplicas == nil && m.LeaderRecoveryState == -1 && m.Directories == nil &&
		m.EligibleLeaderReplicas == nil && m.LastKnownELR == nil
}

// clearELR empties the ELRs of one topic or of all topics without a new
// partition epoch, like Kafka.
func (e *editor) clearELR(m *ClearElrRecord) error {
	if m.TopicName != "" {
		t, ok := e.topicNames.get(m.TopicName)
		if !ok {
			return inconsistent("no topic of that name")
		}
		e.clearTopicELR(t)
		return nil
	}
	for _, t := range e.topicNames.current().All() {
		e.clearTopicELR(t)
	}
	return nil
}

func (e *editor) clearTopicELR(topic *Topic) {
	partitions := topic.partitions
	if t := e.open[topic.ID]; t != nil {
		partitions = t.partitions.current()
	}
	var cleared []*Partition
	for _, p := range partitions.All() {
		if len(p.ELR)+len(p.LastKnownELR) > 0 {
			next := *p
			next.ELR, next.LastKnownELR = nil, nil
			cleared = append(cleared, &next)
		}
	}
	for _, p := range cleared {
		e.editTopic(topic.ID).partitions.set(p.ID, p)
	}
}

// checkDirectories returns the log dir of each replica: those of the record, or
// DirMigrating for all if the record has none.
func checkDirectories(directories []UUID, replicas []int32) ([]UUID, error) {
	if !slices.ContainsFunc(directories, func(id UUID) bool { return id != DirMigrating }) {
		return make([]UUID, len(replicas)), nil
	}
	if len(directories) != len(replicas) {
		return nil, inconsistent("%d directories for %d replicas", len(directories), len(replicas))
	}
	return directories, nil
}

// replace sets a list from a change record. nil means no change; an empty list
// clears it.
func replace(list *[]int32, change []int32) {
	if change != nil {
		*list = orNil(change)
	}
}

// orNil converts an empty list to nil, so that equal states compare equal.
func orNil(list []int32) []int32 {
	if len(list) == 0 {
		return nil
	}
	return list
}
