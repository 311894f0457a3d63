package controller

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/topicrule"
)

// view holds everything that a decision may read. A decision does not modify it, and
// uses no clock, lock or file.
type view struct {
	img       *metadata.Image
	nodeID    int32
	clusterID string
	cfg       *config.Broker
	rand      *rand.Rand
	// kraftVersion and bootstrap are as in Options.
	kraftVersion int16
	bootstrap    []metadata.Message

	altered *config.DynamicValues // computed from img on first use
	// configured returns cfg with alterations.
	configured func(config.DynamicValues) *config.Broker
	// checked holds the results of checkMatches, which ran before the lock was taken.
	checked map[string]error
	// collides finds the existing topic with which a new one collides.
	collides func(name string) string
	// logEnds has, by broker, the log ends of its registered incarnation.
	logEnds map[int32]logEnds
	// voters and narrowACLs are as in Options.
	voters     func() []int32
	narrowACLs NarrowACLs
	// unfit reports whether a broker should get no new replicas. nil means that none is.
	unfit func(*metadata.Broker) bool
	// admitted is what the earlier parts of the request add.
	admitted additions
	// changed has the topics that they create or alter.
	changed topicrule.State
	// quota is the mutation quota of the request; nil is none.
	quota MutationQuota
	// held is computed from img on first use.
	held *heldPartitions
	// sender asks for the decision, unless a mirror does.
	sender    Sender
	forMirror bool
	// done reports whether the caller has stopped waiting for the decision. nil means
	// never.
	done func() bool
}

// after returns the view with records applied, for later steps of a decision. The
// records are assigned the next offsets.
func (v *view) after(records []metadata.Message) (*view, error) {
	img, _, err := v.img.Apply(records, v.img.Offset+int64(len(records)), v.img.Epoch)
	if err != nil {
		return nil, err
	}
	next := *v
	next.img, next.altered = img, nil
	return &next, nil
}

// gaveUp returns an error if the request's deadline has passed or its connection has
// closed. A decision over many elements calls it for each one, because it blocks all
// other decisions.
func (v *view) gaveUp() error {
	if v.done != nil && v.done() {
		return protocol.RequestTimedOut
	}
	return nil
}

// nextOffset returns the offset of the decision's first record. The result is slightly
// too low if raft writes its own batches in between.
func (v *view) nextOffset() int64 { return v.img.Offset + 1 }

// reservedIDs is the number of low ids that Kafka reserves for special uses, such as
// metadata.DirUnassigned.
const reservedIDs = 100

func reserved(id metadata.UUID) bool {
	return binary.BigEndian.Uint64(id[:8]) == 0 && binary.BigEndian.Uint64(id[8:]) < reservedIDs
}

// newID returns a random id. As in Kafka, its text form never starts with a dash,
// which a command line would parse as an option.
func (v *view) newID() (id metadata.UUID) {
	for reserved(id) || metadata.FormatUUID(id)[0] == '-' {
		binary.BigEndian.PutUint64(id[:8], v.rand.Uint64())
		binary.BigEndian.PutUint64(id[8:], v.rand.Uint64())
	}
	return id
}

// active reports whether a broker may lead partitions.
func (v *view) active(broker int32) bool {
	b := v.img.Broker(broker)
	return b != nil && b.Active()
}

// checkBrokerEpoch rejects requests from an earlier incarnation of a broker.
func (v *view) checkBrokerEpoch(broker int32, epoch int64) error {
	b := v.img.Broker(broker)
	if b == nil {
		return protocol.Errorf(protocol.StaleBrokerEpoch, "No broker registration found for broker id %d", broker)
	}
	if b.Epoch != epoch {
		return protocol.Errorf(protocol.StaleBrokerEpoch, "Expected broker epoch %d, but got broker epoch %d", b.Epoch, epoch)
	}
	return nil
}

// elrEnabled reports whether eligible leader replicas (KIP-966) are enabled.
func (v *view) elrEnabled() bool { return v.img.Feature(metadata.FeatureELRVersion) >= 1 }

// The topic configs that decisions depend on. Their broker keys have the same names.
const (
	minISRKey  = "min.insync.replicas"
	uncleanKey = "unclean.leader.election.enable"
)

// dynamic returns the dynamic broker configs.
func (v *view) dynamic() config.DynamicValues {
	if v.altered == nil {
		v.altered = &config.DynamicValues{
			PerNode:     v.img.Configs(metadata.ResourceBroker, strconv.Itoa(int(v.nodeID))),
			ClusterWide: v.img.Configs(metadata.ResourceBroker, ""),
		}
	}
	return *v.altered
}

// topicConfig returns the effective value of a topic config whose broker key has the
// same name. The precedence is topic, this node, cluster-wide, static.
func (v *view) topicConfig(topic, key string) string {
	dynamic := v.dynamic()
	for _, level := range []map[string]string{v.img.Configs(metadata.ResourceTopic, topic), dynamic.PerNode, dynamic.ClusterWide} {
		if value, ok := level[key]; ok {
			return value
		}
	}
	value, _, _ := v.cfg.Value(key)
	return value
}

// minISR is min.insync.replicas of a topic.
func (v *view) minISR(t *metadata.Topic) int {
	n, err := strconv.Atoi(trimmed(v.topicConfig(t.Name, minISRKey)))
	if err != nil {
		n = 1
	}
	return n
}

func (v *view) uncleanElections(topic string) bool {
	return !config.Internal(topic).Durable && strings.EqualFold(trimmed(v.topicConfig(topic, uncleanKey)), "true")
}

// trimmed removes the padding that package config accepts around a value.
func trimmed(value string) string {
	return strings.TrimFunc(value, func(r rune) bool { return r <= ' ' })
}

// bounded refuses records that do not fit into one batch.
func bounded(records []metadata.Message) error {
	if len(records) > maxRecordsPerBatch {
		return errTooLarge
	}
	return nil
}

// text returns an error's message for a response. As in Kafka, it is null for a bare
// code.
func text(err error) *string {
	var e *protocol.Error
	if !errors.As(err, &e) {
		return nil
	}
	return &e.Message
}

// code returns an error's code for a response.
func code(err error) int16 { return int16(protocol.CodeOf(err)) }

// withText returns c with its default message. Only some of Kafka's responses carry
// that message.
func withText(c protocol.Code) error { return &protocol.Error{Code: c, Message: c.Message()} }
