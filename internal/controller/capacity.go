package controller

import (
	"cmp"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/protocol"
)

// featureMemory is the feature by which a broker registers its ottla.memory.max: the highest
// level is the limit in MiB. It is never finalized. A broker without it has no limit.
const featureMemory = "ottla.memory"

// The memory that a node needs for each partition of the cluster, and in addition for
// each of its replicas, in bytes. docs/operations.md has the measurement.
const (
	partitionBytes = 512
	replicaBytes   = 3584
)

// PartitionMemory returns the bytes that a node needs for the partitions of the cluster and its own replicas.
func PartitionMemory(partitions, replicas int) int64 {
	return int64(partitions)*partitionBytes + int64(replicas)*replicaBytes
}

// MemoryFeature returns what a broker registers for its ottla.memory.max. That is nothing
// from 32 GiB, which hold eight million replicas.
func MemoryFeature(limit int64) []kmsg.BrokerRegistrationRequestFeature {
	if limit <= 0 || limit > math.MaxInt16<<20 {
		return nil
	}
	return []kmsg.BrokerRegistrationRequestFeature{{Name: featureMemory, MaxSupportedVersion: int16(mebibytes(limit))}}
}

func mebibytes(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 }

// memoryLimit returns a node's ottla.memory.max, 0 if it is unknown.
func (v *view) memoryLimit(node int32) int64 {
	if node == v.nodeID {
		return v.cfg.Ottla.MemoryMax
	}
	for _, f := range v.img.Broker(node).Features {
		if f.Name == featureMemory {
			return int64(f.MaxSupportedVersion) << 20
		}
	}
	return 0
}

// additions are new partitions, and new replicas by broker.
type additions struct {
	partitions int
	replicas   map[int32]int
}

func (a *additions) addReplicas(broker int32, n int) {
	if a.replicas == nil {
		a.replicas = map[int32]int{}
	}
	a.replicas[broker] += n
}

// maxFileName is the limit of most file systems.
const maxFileName = 255

// admitPartitions checks new partitions against the sender's quota of partitions, the memory of
// the nodes, and then the mutation quota.
func (v *view) admitPartitions(topic string, partitions []assignment) error {
	count := len(partitions)
	if t := v.img.TopicByName(topic); t != nil {
		count += t.NumPartitions()
	}
	if folder := fmt.Sprint(topic, "-", count-1); len(folder) > maxFileName {
		return protocol.Errorf(protocol.InvalidPartitions, "The folder of partition %d would have a name of more than %d characters. Use fewer partitions, or a shorter name.", count-1, maxFileName)
	}
	more := additions{partitions: len(partitions)}
	for _, a := range partitions {
		for _, id := range a.replicas {
			more.addReplicas(id, 1)
		}
	}
	return v.admit(topic, more)
}

// admitReplicas checks the replicas that a reassignment adds to a partition.
func (v *view) admitReplicas(topic string, brokers []int32) error {
	var more additions
	for _, id := range brokers {
		more.addReplicas(id, 1)
	}
	return v.admit(topic, more)
}

// admit counts what it accepts towards the later parts of the same request.
func (v *view) admit(topic string, more additions) error {
	err := cmp.Or(v.checkPartitionQuota(topic, more.partitions), v.checkMemory(topic, more))
	if err == nil && more.partitions > 0 {
		err = v.mutate(more.partitions)
	}
	if err != nil {
		return err
	}
	v.admitted.partitions += more.partitions
	for id, n := range more.replicas {
		v.admitted.addReplicas(id, n)
	}
	return nil
}

// isInternal tells whether the brokers create a topic for their own work.
func (v *view) isInternal(topic string) bool {
	return config.IsInternal(topic) || topic == v.cfg.Security.AuditTopic
}

// checkMemory refuses no internal topic: the existing topics would be of little use without them.
func (v *view) checkMemory(topic string, more additions) error {
	if v.isInternal(topic) {
		return nil
	}
	for b := range v.img.Brokers() {
		if b.Fenced && more.replicas[b.ID] == 0 {
			continue // it may never return
		}
		if err := v.checkNodeMemory(b.ID, more); err != nil {
			return err
		}
	}
	return v.checkNodeMemory(v.nodeID, more)
}

// checkNodeMemory counts the replicas of a node only if it gets more. Otherwise one full
// broker would close all others.
func (v *view) checkNodeMemory(node int32, more additions) error {
	partitions, replicas := v.img.NumPartitions()+v.admitted.partitions+more.partitions, more.replicas[node]
	if replicas > 0 {
		replicas += v.img.ReplicasOn(node).All + v.admitted.replicas[node]
	}
	need, limit := PartitionMemory(partitions, replicas), v.memoryLimit(node)
	if limit <= 0 || need <= limit || more.partitions+replicas == 0 {
		return nil
	}
	use, remedy := fmt.Sprintf("the metadata of %d partitions", partitions), "or delete topics"
	if replicas > 0 {
		use, remedy = fmt.Sprintf("%d replicas and %s", replicas, use), "delete topics, or move replicas to other brokers"
	}
	return protocol.Errorf(protocol.PolicyViolation,
		"Node %d would need %d MiB for %s, but its ottla.memory.max is %d MiB. Ask for fewer partitions, raise that limit, %s.",
		node, mebibytes(need), use, limit>>20, remedy)
}
