package controller

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// FeatureMirror is registered by the brokers that know mirrors. It is never finalized.
const FeatureMirror = "ottla.mirror"

// KnowsMirrors tells whether a broker keeps clients from writing mirrored topics.
func KnowsMirrors(b *metadata.Broker) bool { return hasFeature(b, FeatureMirror) }

// MirrorOf returns the mirror that writes a topic, or "".
func MirrorOf(img *metadata.Image, topic string) string {
	name, _ := img.Config(metadata.ResourceTopic, topic, config.MirrorName)
	return name
}

var errMirroredPartitions = protocol.Errorf(protocol.PolicyViolation, "A mirrored topic has the partitions of its source. Add them there.")

func checkMirrorConfig(name string) error {
	if name == config.MirrorName || name == config.MirrorState {
		return invalidConfig("Only 'ottla mirror' changes %s. To make a mirrored topic writable, promote it.", name)
	}
	return nil
}

// MirrorChange is one step of a mirror. The controller stores its notes without reading them.
type MirrorChange struct {
	Mirror string
	// Version is the MirrorVersion on which the change was decided. So a stale broker changes nothing.
	Version int64
	// Notes are set; an empty one is deleted. Delete deletes all.
	Notes  map[string]string `json:",omitempty"`
	Delete bool              `json:",omitempty"`
	Topics []MirrorTopic     `json:",omitempty"`
	Values []MirrorValues    `json:",omitempty"`
	// The ACLs change together with the notes, or nothing does.
	CreateACLs, DeleteACLs []acl.Binding `json:",omitempty"`
	// SourceID is for CopiedACLID.
	SourceID string `json:",omitempty"`
	// PauseRetention sets config.RetentionPaused for all brokers.
	PauseRetention bool `json:",omitempty"`
}

// MirrorTopic is the change of one topic. It succeeds or fails as a whole.
type MirrorTopic struct {
	Name string
	// ID is zero for a new topic.
	ID metadata.UUID
	// Partitions is the least number that the topic has afterwards.
	Partitions int32 `json:",omitempty"`
	Replicas   int16 `json:",omitempty"`
	// Configs and Notes are set; an empty note and a nil config are deleted.
	Configs map[string]*string `json:",omitempty"`
	Notes   map[string]string  `json:",omitempty"`
	// RunAs is set unless it is nil. It is stored beside the configs.
	RunAs *string `json:",omitempty"`
	// SourceDefaults are the configs that get metadata.OriginSourceDefault.
	SourceDefaults []string `json:",omitempty"`
	// KnowsOrigins sets metadata.OriginsKnown.
	KnowsOrigins bool `json:",omitempty"`
	// Phase is set unless it is empty. Promote ends the mirroring.
	Phase   config.MirrorPhase `json:",omitempty"`
	Promote bool               `json:",omitempty"`
	// Former is the config.FormerTopics of a topic that is promoted.
	Former string `json:",omitempty"`
	// Inherit are configs that the promotion deletes.
	Inherit  []string           `json:",omitempty"`
	Truncate []MirrorTruncation `json:",omitempty"`
}

// MirrorChanged is the result of a MirrorChange.
type MirrorChanged struct {
	// Offset is at most that of the last record.
	Offset, Version int64
	// Failed has the reason for each topic that was not changed.
	Failed map[string]string `json:",omitempty"`
}

// ErrMirrorVersion means that the mirror has changed since the decision.
var ErrMirrorVersion = protocol.Errorf(protocol.InvalidUpdateVersion, "the mirror was changed meanwhile; try again")

// ChangeMirror commits a change.
func (c *Controller) ChangeMirror(ctx context.Context, change *MirrorChange) (MirrorChanged, error) {
	return submit(ctx, c, func(v *view) (outcome[MirrorChanged], error) { return changeMirror(v, change) })
}

func changeMirror(v *view, c *MirrorChange) (out outcome[MirrorChanged], _ error) {
	if c.Version != MirrorVersion(v.img, c.Mirror) {
		return out, ErrMirrorVersion
	}
	v.forMirror = true
	records, err := changeMirrorACLs(v, c)
	if err == nil && c.Version == 0 {
		err = checkKnowMirrors(v)
	}
	if err != nil {
		return out, err
	}
	records, out.reply.Failed = append(records, mirrorNoteRecords(v, c.Mirror, c.Notes)...), map[string]string{}
	if c.PauseRetention {
		records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: config.RetentionPaused, Value: new("true")})
	}
	v.collides = func(name string) string { return collisionOf(v.img, name) }
	for i := range c.Topics {
		t := &c.Topics[i]
		if made, err := changeMirrorTopic(v, c.Mirror, t); err != nil {
			out.reply.Failed[t.Name] = *protocol.MessageOf(err)
		} else {
			records = append(append(records, made...), mirrorNoteRecords(v, c.Mirror, t.Notes)...)
		}
	}
	for i := range c.Values {
		if made, err := changeMirrorValues(v, &c.Values[i]); err != nil {
			out.reply.Failed[c.Values[i].Name] = *protocol.MessageOf(err)
		} else {
			records = append(append(records, made...), mirrorNoteRecords(v, c.Mirror, c.Values[i].Notes)...)
		}
	}
	if c.Delete {
		out.records, out.reply.Offset = deleteMirror(v, c.Mirror)
		return out, nil
	}
	if records, err = withNarrowedACLs(v, records, c.Mirror); err != nil {
		return out, err
	}
	if out.reply.Version = c.Version; len(records) > 0 {
		out.reply.Offset = v.nextOffset() + int64(len(records))
		out.reply.Version = max(out.reply.Offset, c.Version+1) // a restored cluster may have lower offsets
		out.records = append(records, mirrorRecord(c.Mirror, mirrorVersionNote, new(strconv.FormatInt(out.reply.Version, 10))))
	}
	return out, bounded(out.records)
}

// deleteMirror deletes the version last. A mirror with more notes than fit in a batch needs several steps.
func deleteMirror(v *view, mirror string) (records []metadata.Message, offset int64) {
	names := slices.DeleteFunc(sortedKeys(v.img.Configs(metadata.ResourceMirror, mirror)), func(name string) bool { return name == mirrorVersionNote })
	slices.Reverse(names) // the topics go before the settings
	for _, name := range append(names, mirrorVersionNote)[:min(len(names)+1, maxRecordsPerBatch)] {
		records = append(records, mirrorRecord(mirror, name, nil))
	}
	return records, v.img.Offset + int64(len(records))
}

func checkKnowMirrors(v *view) error {
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID && !KnowsMirrors(b) {
			return invalidConfig("Broker %d runs Apache Kafka, which would let clients write mirrored topics. Replace it with Ottla or unregister it first.", b.ID)
		}
	}
	return nil
}

func changeMirrorTopic(v *view, mirror string, t *MirrorTopic) (records []metadata.Message, err error) {
	if t.ID == (metadata.UUID{}) {
		records, err = createMirrorTopic(v, mirror, t)
	} else {
		records, err = alterMirrorTopic(v, mirror, t)
	}
	records = append(records, copiedUser(v, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name}, t.Configs, t.RunAs)...)
	records = append(records, markSourceDefaults(t.Name, t.SourceDefaults)...)
	if t.KnowsOrigins {
		records = append(records, originsKnownRecord(t.Name))
	}
	// These need no validation, so no other config can stand in the way of a failover.
	set := func(name string, value *string) {
		records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: t.Name, Name: name, Value: value})
	}
	switch _, delays := v.img.Config(metadata.ResourceTopic, t.Name, config.DelayTarget); {
	case t.Promote:
		set(config.MirrorName, nil)
		set(config.MirrorState, nil)
		for _, name := range t.Inherit {
			set(name, nil)
		}
		if t.Former != "" {
			set(config.FormerTopics, &t.Former)
		}
		if delays { // the source may have delivered more than the log says
			set(config.DelayPaused, new("true"))
		}
	case t.Phase != "":
		set(config.MirrorName, &mirror)
		set(config.MirrorState, new(string(t.Phase)))
	}
	return records, err
}

func createMirrorTopic(v *view, mirror string, t *MirrorTopic) ([]metadata.Message, error) {
	if err := checkKnowMirrors(v); err != nil {
		return nil, err
	}
	if t.Partitions > maxRecordsPerBatch/2 {
		t.Partitions = maxRecordsPerBatch / 2 // the next step adds more
	}
	asked := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.Replicas}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: t.Configs[name]})
	}
	records, _, err := createTopic(v, &asked, mirror)
	return records, err
}

func alterMirrorTopic(v *view, mirror string, t *MirrorTopic) (records []metadata.Message, err error) {
	topic, owner := v.img.TopicByID(t.ID), MirrorOf(v.img, t.Name)
	switch {
	case topic == nil || topic.Name != t.Name:
		return nil, protocol.Errorf(protocol.UnknownTopicID, "the topic was deleted")
	case owner == "" && t.Phase == config.Held:
		if err := v.checkTopic(mirroredBy(*v.topicState(t.Name), mirror), 0); err != nil {
			return nil, err
		}
	case owner != mirror:
		return nil, protocol.Errorf(protocol.InvalidRequest, "the topic does not belong to this mirror")
	case len(t.Truncate) > 0:
		return truncateMirrorTopic(mirror, topic, t.Truncate)
	}
	if have := int32(topic.NumPartitions()); t.Partitions > have {
		more := kmsg.CreatePartitionsRequestTopic{Topic: t.Name, Count: min(t.Partitions, have+maxRecordsPerBatch/2)}
		if records, err = growTopic(v, &more, maxRecordsPerBatch); err != nil {
			return nil, err
		}
	}
	var ops []configOp
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		ops = append(ops, configOp{name: name, op: kmsg.IncrementalAlterConfigOpSet, value: t.Configs[name]})
	}
	if len(ops) == 0 {
		return records, nil
	}
	altered, err := alterResource(v, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name}, ops, false)
	return append(records, altered...), err
}
