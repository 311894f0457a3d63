package restore

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/tier/extent"
)

const (
	// brokerEpoch is that of the registrations which the brokers replace at their first start.
	brokerEpoch = 0
	// safeReplicas is what internal topics grow to.
	safeReplicas = 3
)

// planCluster derives the metadata of the new cluster, from nothing but point and plan. The old
// cluster may have run on, so leader epochs and producer ids skip what it can have used.
func (r *restorer) planCluster() error {
	producerIDs, err := controller.SkipProducerIDs(r.point.Image)
	if err != nil {
		return err
	}
	r.records = append(slices.Collect(r.point.Image.Records()), producerIDs,
		&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: config.RetentionPaused, Value: new("true")})
	r.addBrokers()
	place := placer{Plan: r.Plan}
	for n, k := range r.point.Keys() {
		part := r.point.Partitions[k]
		if part.LeaderEpoch > math.MaxInt32-2*raft.EpochGap {
			return errors.New("a restore must raise the leader epochs, but they are too close to their maximum")
		}
		if r.addPartition(k, place.replicas(n, part.Replicas), part.LeaderEpoch+raft.EpochGap) {
			r.own = append(r.own, k)
		}
	}
	for t := range r.point.Image.Topics() {
		if r.shrinks(t) && config.IsInternal(t.Name) {
			r.letGrow(t.Name)
		}
	}
	if len(r.tiered) > 0 {
		r.addCatalog(place.replicas(0, safeReplicas))
	}
	if r.img, _, err = metadata.Empty().Replace(r.records, 0, 0); err == nil {
		r.records = slices.Collect(r.img.Records())
	}
	return err
}

func (r *restorer) isTiered(topic string) bool {
	return controller.Tiered(r.point.Image, topic)
}

func (r *restorer) shrinks(t *metadata.Topic) bool {
	return int(r.point.Partitions[extent.Key{TopicID: t.ID}].Replicas) > len(r.Plan.Brokers)
}

// addBrokers registers the brokers as stopped, with the ids of their restored folders. One that
// starts on other folders has thus lost its disk, and leads nothing.
func (r *restorer) addBrokers() {
	for _, id := range r.Plan.Brokers {
		m := metadata.NewRegisterBrokerRecord()
		m.BrokerID, m.BrokerEpoch, m.IncarnationID = id, brokerEpoch, r.Plan.id("broker %d", id)
		m.Fenced, m.LogDirs = true, []metadata.UUID{r.Plan.dirID(id, 0)}
		if len(r.Plan.Racks) > 0 { // topics may be created before all brokers have started
			m.Rack = new(r.Plan.rack(id))
		}
		m.Features = []metadata.BrokerFeature{{Name: controller.FeatureDurability, MaxSupportedVersion: 1}}
		r.records = append(r.records, m)
	}
}

// addPartition adds a partition that waits for a leader, and tells whether this node has it.
func (r *restorer) addPartition(k extent.Key, replicas []int32, leaderEpoch int32) bool {
	m := &metadata.PartitionRecord{
		TopicID: k.TopicID, PartitionID: k.Partition, Replicas: replicas, ISR: replicas[:1],
		Leader: metadata.NoLeader, LeaderEpoch: leaderEpoch, PartitionEpoch: leaderEpoch,
	}
	if r.point.Image.Feature(metadata.FeatureELRVersion) > 0 {
		m.ISR, m.EligibleLeaderReplicas, m.LastKnownELR = []int32{}, replicas, replicas[:1]
	}
	for _, id := range replicas {
		m.Directories = append(m.Directories, r.Plan.dirID(id, 0))
	}
	r.records = append(r.records, m)
	return slices.Contains(replicas, r.Config.NodeID)
}

func (r *restorer) catalogID() metadata.UUID { return r.Plan.id("catalog") }

func (r *restorer) addCatalog(replicas []int32) {
	r.records = append(r.records, &metadata.TopicRecord{Name: metadata.TierTopic, TopicID: r.catalogID()})
	r.addPartition(extent.Key{TopicID: r.catalogID()}, replicas, 0)
	catalog := config.Internal(metadata.TierTopic)
	for _, c := range catalog.ConfigsOf(catalog.Shape(r.Config)) {
		r.configure(metadata.TierTopic, c[0], c[1])
	}
	r.letGrow(metadata.TierTopic)
}

// letGrow lets the controller give an internal topic more replicas as brokers join.
func (r *restorer) letGrow(topic string) {
	r.configure(topic, config.TargetReplicas, strconv.Itoa(safeReplicas))
	r.configure(topic, config.TargetMinISR, strconv.Itoa(safeReplicas-1))
}

func (r *restorer) configure(topic, name, value string) {
	r.records = append(r.records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: topic, Name: name, Value: &value})
}
