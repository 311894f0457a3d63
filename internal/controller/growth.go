package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// A topic without a configured replication factor starts on the brokers that
// exist, and grows. Two topic configs hold what it still lacks. Each is deleted when it is
// reached, or when an operator decides otherwise.
//
// Rejected: growing every internal topic that is small. A controller knows neither the
// brokers' configuration nor what an operator has chosen.
const (
	safeReplicas = 3
	safeMinISR   = 2
	// growthPause limits how often the configs are searched for targets.
	growthPause = 100 * time.Millisecond
)

// SizeInternalTopic sets replication factor, min.insync.replicas and the targets of a
// topic that a broker is about to create.
func SizeInternalTopic(t *kmsg.CreateTopicsRequestTopic, shape config.TopicShape, img *metadata.Image, cfg *config.Broker) {
	set := func(name string, value int) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(strconv.Itoa(value))})
	}
	placeable, active := countBrokers(img)
	replicas := min(max(placeable, 1), safeReplicas)
	if shape.FactorSet {
		replicas = int(shape.ReplicationFactor)
	} else if replicas < safeReplicas {
		set(config.TargetReplicas, safeReplicas)
	}
	t.ReplicationFactor = int16(replicas)

	ownKey := shape.MinInsyncReplicas > 0
	minISR, configured := int(shape.MinInsyncReplicas), shape.MinISRSet
	if !ownKey {
		minISR, configured = cfg.MinInsyncReplicas()
	}
	if !configured {
		minISR = safeMinISR
	}
	switch {
	case configured || shape.FactorSet:
		if ownKey {
			set(minISRKey, min(minISR, replicas))
		}
		if !shape.FactorSet && replicas < safeReplicas && minISR > 1 {
			set(config.TargetMinISR, safeMinISR)
		}
	case active >= safeReplicas:
		set(minISRKey, safeMinISR)
	case ownKey:
		set(minISRKey, 1)
		fallthrough
	default:
		set(config.TargetMinISR, safeMinISR)
	}
}

// countBrokers counts the brokers that place uses, and those of them that run.
func countBrokers(img *metadata.Image) (placeable, active int) {
	for b := range img.Brokers() {
		switch {
		case allCordoned(b):
		case b.Active():
			placeable, active = placeable+1, active+1
		case b.Fenced:
			placeable++
		}
	}
	return placeable, active
}

// RunGrowth brings topics to their targets, and ends their changes to fsync, until ctx is done,
// whenever this controller is active.
func (c *Controller) RunGrowth(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.changed:
		}
		if _, leads := c.Active(); !leads {
			continue
		}
		v := c.viewOfNodes()
		brokers := len(slices.Collect(v.img.Brokers()))
		for at, configs := range v.img.AllConfigs() {
			if at.Type != metadata.ResourceTopic {
				continue
			}
			hasTarget := configs[config.TargetReplicas] != "" || configs[config.TargetMinISR] != ""
			if hasTarget && !v.waitsForBroker(at.Name, brokers) || smallDurable(v.img, at.Name) {
				c.grow(ctx, at.Name)
			}
			if _, pending := configs[config.DurabilityPending]; pending {
				c.confirmDurability(ctx, at.Name)
			}
		}
		xsync.Sleep(ctx, growthPause)
	}
}

// waitsForBroker tells whether a topic lacks replicas, but has one on each registered broker. It needs no
// decision then. In a cluster of two brokers, those of all topics would block the controller.
func (v *view) waitsForBroker(topic string, brokers int) bool {
	t := v.img.TopicByName(topic)
	if t == nil {
		return false
	}
	fewest := safeReplicas
	for p := range t.Partitions() {
		fewest = min(fewest, len(p.Replicas))
	}
	return brokers <= fewest && fewest < v.target(topic, config.TargetReplicas)
}

func (c *Controller) grow(ctx context.Context, topic string) {
	changes, err := submit(ctx, c, func(v *view) (outcome[int], error) {
		records := growthStep(v, topic)
		return outcome[int]{records: records, reply: len(records)}, nil
	})
	switch {
	case err == nil && changes > 0:
		c.o.Log.Info("a topic that was created with too few brokers gets more of its replicas, or a higher min.insync.replicas", "topic", topic)
	case err != nil && !errors.Is(err, protocol.NotController) && ctx.Err() == nil:
		c.o.Log.Warn("a topic cannot grow", "topic", topic, "error", err)
		c.wakeGrowth()
	}
}

func (c *Controller) wakeGrowth() {
	xsync.Signal(c.changed)
}

// growthStep decides the next step of a topic: more replicas first, and a higher
// min.insync.replicas when each partition has one more than that in sync.
func growthStep(v *view, name string) (records []metadata.Message) {
	t := v.img.TopicByName(name)
	if t == nil {
		return nil
	}
	if smallDurable(v.img, name) {
		return durableTargets(v, name)
	}
	replicas, inSync, moving := safeReplicas, safeReplicas, false
	for p := range t.Partitions() {
		replicas, inSync = min(replicas, len(p.Replicas)), min(inSync, len(p.ISR))
		moving = moving || p.Reassigning()
	}
	wantReplicas, wantMinISR := v.target(name, config.TargetReplicas), v.target(name, config.TargetMinISR)
	switch {
	case replicas < wantReplicas:
		return addReplicas(v, t, replicas, wantReplicas)
	case moving:
		return nil
	case inSync > wantMinISR:
		if v.minISR(t) < wantMinISR {
			records = setMinISR(v, name, wantMinISR)
		}
		records = append(records, dropTarget(v, name, config.TargetMinISR)...)
	}
	if config.Internal(name).Durable && replicas < safeReplicas {
		return records // its target is the operator's choice
	}
	return append(records, dropTarget(v, name, config.TargetReplicas)...)
}

// addReplicas starts reassignments. fewest is the lowest number of replicas of a partition.
func addReplicas(v *view, t *metadata.Topic, fewest, want int) (records []metadata.Message) {
	for p := range t.Partitions() {
		if p.Leader == metadata.NoLeader || p.Reassigning() || len(records) == maxTimedElections {
			continue
		}
		if replicas := moreReplicas(v, p, want); len(replicas) > len(p.Replicas) {
			change := v.change(t, p)
			change.replicas, change.adding = replicas, slices.Sorted(slices.Values(replicas[len(p.Replicas):]))
			records = append(records, change.build())
		}
	}
	// min.insync.replicas counts only up to the number of replicas. New ones would raise
	// it before they are in sync, so it is first set to what is in effect.
	switch {
	case len(records) == 0 || v.minISR(t) <= fewest:
		return records
	case v.target(t.Name, config.TargetMinISR) == 0:
		return nil // the operator has chosen it
	}
	return setMinISR(v, t.Name, fewest)
}

// moreReplicas extends the replicas of a partition by running brokers, from other racks first.
func moreReplicas(v *view, p *metadata.Partition, want int) []int32 {
	replicas := slices.Clone(p.Replicas)
	inRack := func(b *metadata.Broker) (n int) {
		for _, id := range replicas {
			if other := v.img.Broker(id); other != nil && other.Rack != nil && b.Rack != nil && *other.Rack == *b.Rack {
				n++
			}
		}
		return n
	}
	for len(replicas) < want {
		free := slices.DeleteFunc(slices.Collect(v.img.Brokers()), func(b *metadata.Broker) bool {
			return !b.Active() || allCordoned(b) || slices.Contains(replicas, b.ID)
		})
		if len(free) == 0 {
			break
		}
		first := int(p.ID) % len(free)
		best := slices.MinFunc(slices.Concat(free[first:], free[:first]), func(a, b *metadata.Broker) int { return cmp.Compare(inRack(a), inRack(b)) })
		replicas = append(replicas, best.ID)
	}
	return replicas
}

// target returns a target of a topic, 0 for none.
func (v *view) target(topic, key string) int {
	text, _ := v.img.Config(metadata.ResourceTopic, topic, key)
	n, _ := strconv.Atoi(trimmed(text)) // it was validated
	return n
}

func setMinISR(v *view, topic string, n int) []metadata.Message {
	return finishAlteration(v, setNumber(topic, minISRKey, n), false)
}

func setNumber(topic, key string, n int) []metadata.Message {
	return []metadata.Message{&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: topic, Name: key, Value: new(strconv.Itoa(n))}}
}

func dropTarget(v *view, topic, key string) []metadata.Message {
	if v.target(topic, key) == 0 {
		return nil
	}
	return []metadata.Message{&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: topic, Name: key}}
}

// yieldReplicas ends the growth that would undo an accepted reassignment: a cancellation
// (nil), or one that removes a replica and stays below the target.
func yieldReplicas(v *view, topic string, partition int32, replicas []int32) []metadata.Message {
	p := v.img.TopicByName(topic).Partition(partition)
	switch {
	case !missing(replicas, p.Replicas):
		return nil
	case config.Internal(topic).Durable:
		return yieldDurable(topic, p, replicas)
	case len(replicas) < v.target(topic, config.TargetReplicas):
		return dropTarget(v, topic, config.TargetReplicas)
	}
	return nil
}

// yieldMinISR adds the deletion of the target to an operator's change of min.insync.replicas.
func yieldMinISR(at metadata.ConfigResource, ops []configOp) []configOp {
	changes := func(name string) bool {
		return slices.ContainsFunc(ops, func(op configOp) bool { return op.name == name })
	}
	if at.Type != metadata.ResourceTopic || !changes(minISRKey) || changes(config.TargetMinISR) {
		return ops
	}
	return append(slices.Clip(ops), configOp{name: config.TargetMinISR, op: kmsg.IncrementalAlterConfigOpDelete})
}
