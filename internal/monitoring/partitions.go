package monitoring

import (
	"slices"
	"strconv"

	"ottla/internal/metadata"
	"ottla/internal/replica"
)

// partition is a partition as this node sees it.
type partition struct {
	*metadata.Partition
	topic string
	// local is nil unless the node serves a replica.
	local *replica.Partition
	// reported means that this node has kafka_exporter's series of the partition, which only one node may have.
	reported, held, led bool
	// The rest is false unless the node leads, as in Kafka.
	underReplicated, underMin, atMin bool
}

// partitions emits the series of topics and partitions, and the sums of this node's replicas.
func (s *scrape) partitions(img *metadata.Image) {
	reportsRest, brokers := s.reportsRest(img)
	if reportsRest {
		s.gauge("kafka_brokers", "Brokers that clients may use.", float64(brokers))
	}
	var t tally
	var troubled, others []partition
	untold := 0
	for topic := range img.Topics() {
		for state := range topic.Partitions() {
			p := s.see(topic.Name, state, reportsRest)
			t.add(&p)
			if p.reported && p.ID == 0 {
				s.within(&s.bound.topics, &untold, func() {
					s.gauge("kafka_topic_partitions", "Partitions of the topic.", float64(topic.NumPartitions()), "topic", topic.Name)
				})
			}
			switch {
			case p.reported && (len(p.ISR) < len(p.Replicas) || p.Leader == metadata.NoLeader):
				troubled = append(troubled, p)
			case !p.reported && !p.held:
			case img.NumPartitions() <= s.PartitionsMax:
				others = append(others, p)
			default:
				s.omitted.partitions++
			}
		}
	}
	s.omitted.topics = max(s.omitted.topics, untold)
	// Well-known alerts read the series of partitions, so those in trouble keep theirs on a large cluster.
	for i, p := range slices.Concat(troubled, others) {
		if i < s.PartitionsMax {
			s.within(&s.bound.topics, &s.omitted.partitions, func() { s.partition(&p) })
		} else {
			s.omitted.partitions++
		}
	}
	if s.Broker {
		s.replicaSums(&t)
	}
}

func (s *scrape) see(topic string, state *metadata.Partition, reportsRest bool) partition {
	p := partition{Partition: state, topic: topic, held: slices.Contains(state.Replicas, s.ID), led: state.Leader == s.ID}
	p.reported = p.led || reportsRest && p.Leader == metadata.NoLeader
	if p.held {
		p.local, _ = s.Replicas.Partition(topic, p.ID) // nil with an error
	}
	if p.led && p.local != nil {
		least := p.local.MinISR()
		p.underReplicated, p.underMin, p.atMin = len(p.ISR) < p.replicationFactor(), len(p.ISR) < least, len(p.ISR) == least
	}
	return p
}

// replicationFactor does not count the replicas that a move adds.
func (p *partition) replicationFactor() int { return len(p.Replicas) - len(p.Adding) }

// tally counts the partitions of this node.
type tally struct {
	led, held, reassigning           float64
	underReplicated, underMin, atMin float64
}

func (t *tally) add(p *partition) {
	t.led += boolValue(p.led)
	t.held += boolValue(p.held)
	t.reassigning += boolValue(p.led && p.Reassigning())
	t.underReplicated += boolValue(p.underReplicated)
	t.underMin += boolValue(p.underMin)
	t.atMin += boolValue(p.atMin)
}

func (s *scrape) replicaSums(t *tally) {
	const prefix = "kafka_server_replicamanager_"
	s.gauge(prefix+"leadercount", "Partitions that the node leads.", t.led)
	s.gauge(prefix+"partitioncount", "Partitions that the node has.", t.held)
	s.gauge(prefix+"underreplicatedpartitions", "Partitions that the node leads with replicas out of sync.", t.underReplicated)
	s.gauge(prefix+"underminisrpartitioncount", "Partitions that the node leads with fewer replicas in sync than min.insync.replicas.", t.underMin)
	s.gauge(prefix+"atminisrpartitioncount", "Partitions that the node leads with just min.insync.replicas in sync.", t.atMin)
	s.gauge(prefix+"reassigningpartitions", "Partitions that the node leads during their reassignment.", t.reassigning)
}

// partition emits the series of one partition.
func (s *scrape) partition(p *partition) {
	labels := []string{"partition", strconv.Itoa(int(p.ID)), "topic", p.topic}
	if p.reported {
		s.gauge("kafka_topic_partition_leader", "Leader of the partition, -1: none.", float64(p.Leader), labels...)
		s.gauge("kafka_topic_partition_leader_is_preferred", "1 if the first replica leads.", boolValue(p.Leader == p.Replicas[0]), labels...)
		s.gauge("kafka_topic_partition_replicas", "Replicas of the partition.", float64(len(p.Replicas)), labels...)
		s.gauge("kafka_topic_partition_in_sync_replica", "Replicas that are in sync.", float64(len(p.ISR)), labels...)
		s.gauge("kafka_topic_partition_under_replicated_partition", "1 if a replica is out of sync.", boolValue(len(p.ISR) < len(p.Replicas)), labels...)
	}
	if p.local == nil {
		return
	}
	s.gauge("kafka_cluster_partition_replicascount", "Replication factor on the leader, 0 on followers.", boolValue(p.led)*float64(p.replicationFactor()), labels...)
	s.gauge("kafka_cluster_partition_insyncreplicascount", "Replicas in sync on the leader, 0 on followers.", boolValue(p.led)*float64(len(p.ISR)), labels...)
	s.gauge("kafka_cluster_partition_underreplicated", "1 on the leader if a replica is out of sync.", boolValue(p.underReplicated), labels...)
	s.gauge("kafka_cluster_partition_underminisr", "1 on the leader if fewer replicas are in sync than min.insync.replicas.", boolValue(p.underMin), labels...)
	s.gauge("kafka_cluster_partition_atminisr", "1 on the leader if just min.insync.replicas are in sync.", boolValue(p.atMin), labels...)
	log := p.local.Log()
	s.gauge("kafka_log_log_size", "Bytes of the partition's segments.", float64(log.Size()), labels...)
	s.gauge("kafka_log_log_logendoffset", "Offset that the next record gets.", float64(log.EndOffset()), labels...)
	s.gauge("kafka_log_log_logstartoffset", "First offset.", float64(log.StartOffset()), labels...)
	if f := p.local.Follower(); f != nil {
		s.gauge("kafka_server_fetcherlagmetrics_consumerlag", "Offsets that this follower is behind its leader's high watermark.", float64(f.Lag()), labels...)
	}
	if p.led {
		s.gauge("kafka_topic_partition_current_offset", "Offset up to which consumers can read.", float64(p.local.HighWatermark()), labels...)
		s.gauge("kafka_topic_partition_oldest_offset", "First offset.", float64(log.StartOffset()), labels...)
	}
}
