package monitoring

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/budgets"
	"ottla/internal/clientmetrics"
	"ottla/internal/controller"
	"ottla/internal/delay"
	"ottla/internal/facts"
	"ottla/internal/group"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/mirror"
	"ottla/internal/overdue"
	"ottla/internal/quota"
	"ottla/internal/raft"
	"ottla/internal/repairs"
	"ottla/internal/replica"
	"ottla/internal/security"
	"ottla/internal/share"
	"ottla/internal/storage"
	"ottla/internal/tier"
	"ottla/internal/txn"
	"ottla/internal/xsync"
)

// Node is the data source of a Collector. Its fields do not change after the first
// scrape.
type Node struct {
	ID      int32
	Version string
	// Broker and Controller are the node's roles.
	Broker, Controller bool
	Metrics            *metrics.Metrics
	// Started is when the node was started, for the histograms.
	Started time.Time
	// Replicas, Storage, Image, Quorum and Connections are nil until the node
	// has them.
	Replicas    *replica.Manager
	Storage     *storage.Manager
	Image       func() *metadata.Image
	Quorum      func() raft.Metrics
	Connections func() int
	// ConnectionsUsed is the used part of the nearest limit of connections. It may be nil.
	ConnectionsUsed func() float64
	// DiskIO returns the bytes that the process read from and wrote to disk. They are
	// unknown if it returns false or is nil.
	DiskIO func() (read, written int64, known bool)
	// Rebalances may be nil.
	Rebalances *group.Rebalances
	// Groups returns the groups that the node coordinates, and the number omitted.
	Groups func() (list []Group, omitted int)
	// GroupFacts returns the events and the history of one of those groups. It may be nil.
	// Otherwise LeaderFacts is set too, which asks all brokers.
	GroupFacts  func(group string) facts.Group
	LeaderFacts func(LeaderQuery) LeaderFacts
	// Shares are the metrics of share groups. It may be nil.
	Shares func() share.Metrics
	// Transactions is nil on a node without a transaction coordinator.
	Transactions func() txn.Metrics
	// FirstRecords answers as many lookups as it can until ctx is done, the first ones first.
	FirstRecords func(ctx context.Context, lookups []*Lookup)
	// Tier is nil without a bucket. Otherwise Bucket is set, too.
	Tier   *tier.Service
	Bucket func() *health.Bucket
	// Findings are those that the node reports to health. It may be nil.
	Findings func() []health.Finding
	// Repairs may be nil.
	Repairs *repairs.Log
	// Overdue is overdue.Monitor.Late. It may be nil.
	Overdue func() []overdue.Late
	// Budgets is budgets.Monitor.Read. It may be nil.
	Budgets func() []budgets.Status
	// Balance is controller.Balancer.Status. It may be nil.
	Balance func() (*health.Balance, controller.BalanceCounts)
	// Delays, Mirrors, Quotas and Telemetry may be nil.
	Delays    *delay.Service
	Mirrors   *mirror.Service
	Quotas    *quota.Manager
	Telemetry *clientmetrics.Receiver
	// Now is the wall clock.
	Now func() time.Time
	// PartitionsMax is ottla.metrics.partitions.max. Above this partition count,
	// per-partition series are omitted.
	PartitionsMax int
	// MemoryMax is ottla.memory.max in bytes, or 0 if unknown. It determines the memory
	// limit of a scrape.
	MemoryMax int64
	// Security and Audit count logins and decisions; both may be nil.
	Security *security.Node
	Audit    func() (denied, dropped int64)
	// LogDirs is how many log dirs are configured.
	LogDirs int
	// SuppressedLines returns the number of suppressed log lines.
	SuppressedLines func() int64
}

// Group is a group and its progress.
type Group struct {
	ID      string
	Members int
	// Share is true for a share group, which gets only a history and diagnoses. Node.Shares has its other metrics.
	Share bool
	// Topics are those that the members subscribe to.
	Topics []string
	// Partitions is grouped by topic. Omitted counts the partitions not listed, which
	// belong to other topics.
	Partitions []GroupLag
	Omitted    int
	// uncommitted is only for the history and the diagnoses. Logs.Describe sets it.
	uncommitted []GroupLag
	State       group.State
	// codes are those of the group's diagnoses.
	codes []string
}

// GroupLag is a group's progress in one partition.
type GroupLag struct {
	Topic     string
	TopicID   metadata.UUID // may be zero where End is -1
	Partition int32
	// Committed is the committed offset. Start is the partition's first offset. End is the
	// end offset visible to consumers, or -1 if it is unknown.
	Committed, Start, End int64
	// Done counts the offsets after Committed that a share group has finished.
	Done int64
	// Unstable counts the offsets before End that an open transaction keeps from read_committed.
	Unstable int64
	// Epoch is the leader epoch of the partition.
	Epoch int32
	// Subscribed means that a member of the group subscribes to the topic.
	Subscribed bool
	// Compacted means that compaction may remove records.
	Compacted bool
	// Retention is nil if it deletes no unread records. Bytes is the size of the log, if retention limits that.
	Retention *facts.Retention
	Bytes     int64
	// BeyondEnd means that Committed is beyond the log. End is then -1, because the group has no lag.
	BeyondEnd bool

	since   int64 // timestamp of the first record that was not read; see lagTimes
	blocked bool  // that record is among the Unstable ones
}

// Collector gathers a node's metrics under three sets of names:
//
//   - Kafka's JMX metrics, named by the JMX exporter's usual rules
//     (kafka_server_brokertopicmetrics_bytesin_total …), for existing Kafka
//     dashboards;
//   - kafka_exporter's metrics (kafka_topic_partition_current_offset,
//     kafka_consumergroup_lag …) and kafka-lag-exporter's time lags, with no exporter
//     to run;
//   - Ottla's own (ottla_…): request times by API and flush times, as native
//     histograms.
//
// Quantiles cover the time since the node started. There are no metrics for things
// that Ottla lacks (idle request handler threads, a JVM).
type Collector struct {
	// Node is called on each scrape. It returns nil if there are no metrics yet.
	Node func() *Node

	mu   xsync.Mutex // held while a scrape uses the group list, including log reads
	lags lagTimes
}

// Describe sends no descriptors, because the same name appears with and without the
// topic label, as in the JMX exporter.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect gathers everything once.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	c.collect(&registryOutput{out: ch, descs: map[shape]*prometheus.Desc{}})
}

func (c *Collector) collect(out output) {
	n := c.Node()
	if n == nil {
		return
	}
	s := scrape{Node: n, out: out, bound: newBound(n.MemoryMax)}
	s.gauge("ottla_build_info", "Version of the node.", 1, "version", n.Version)
	s.topics()
	s.requests()
	s.security()
	s.rest()
	if n.Connections != nil {
		s.gauge("kafka_server_socket_server_metrics_connection_count", "Open connections.", float64(n.Connections()))
	}
	if n.ConnectionsUsed != nil {
		s.gauge("ottla_connections_used_ratio", "Used part of the nearest limit of connections. At 1 new clients wait.", n.ConnectionsUsed())
	}
	if n.Storage != nil {
		s.dirs()
	}
	if n.Findings != nil {
		s.findings(n.Findings())
	}
	s.repairs()
	if n.Budgets != nil {
		s.budgets(n.Budgets())
	}
	if n.Tier != nil {
		s.bucket(n.Bucket(), n.Tier.Counters())
	}
	if n.Image != nil {
		s.cluster(n.Image())
	}
	if n.Balance != nil {
		s.balance(n.Balance())
	}
	if n.Quorum != nil {
		s.quorum(n.Quorum())
	}
	if n.Transactions != nil && n.Broker {
		s.transactions(n.Transactions())
	}
	if n.Delays != nil {
		s.delays()
	}
	if n.Mirrors != nil {
		s.mirrors()
	}
	if n.DiskIO != nil {
		s.disk()
	}
	if n.SuppressedLines != nil {
		s.counter("ottla_log_suppressed_lines_total", "Log lines that were left out because there were too many of their kind.", n.SuppressedLines())
	}
	if n.Groups != nil {
		c.groups(&s)
	}
	if n.Rebalances != nil {
		s.rebalances()
	}
	s.overdue()
	if n.Quotas != nil {
		s.quotas()
	}
	if n.Telemetry != nil {
		s.pushed()
	}
	s.left()
	s.noteUse()
}

// groups collects group metrics for one scrape at a time, because the group list is
// large.
func (c *Collector) groups(s *scrape) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list, more := s.diagnosedGroups(&c.lags)
	s.omitted.groups = more
	s.groups(list, s.Now())
}

// scrape is a scrape in progress.
//
// It holds no lock while it sends, because the reader may be slow.
type scrape struct {
	*Node
	bound
	out output
}

// output receives the series of a scrape. Labels alternate between name and value,
// sorted by name. Values are UTF-8.
type output interface {
	sample(name, help string, kind prometheus.ValueType, value float64, labels []string)
	histogram(name, help string, shot *metrics.Snapshot, started time.Time, labels []string)
	// size estimates the memory used by the series so far, in bytes.
	size() int64
}

// gauge and counter send one value.
func (s *scrape) gauge(name, help string, value float64, labels ...string) {
	s.out.sample(name, help, prometheus.GaugeValue, value, labels)
}

func (s *scrape) counter(name, help string, value int64, labels ...string) {
	s.out.sample(name, help, prometheus.CounterValue, float64(value), labels)
}

// registryOutput makes series for Prometheus' library.
type registryOutput struct {
	out   chan<- prometheus.Metric
	descs map[shape]*prometheus.Desc // cached: a Desc costs as much as its metric
	made  int64                      // bytes
}

// registrySeries estimates the memory per series in the Prometheus library, excluding
// label values.
const registrySeries = 1 << 10

func (o *registryOutput) size() int64 { return o.made }

// shape is a name with the names of its labels.
type shape struct {
	name   string
	labels string
}

func (o *registryOutput) sample(name, help string, kind prometheus.ValueType, value float64, labels []string) {
	o.out <- prometheus.MustNewConstMetric(o.describe(name, help, labels), kind, value, values(labels)...)
}

func (o *registryOutput) histogram(name, help string, shot *metrics.Snapshot, started time.Time, labels []string) {
	o.out <- prometheus.MustNewConstNativeHistogram(o.describe(name, help, labels), shot.Count, shot.Sum.Seconds(), shot.Buckets, nil, 0,
		metrics.Schema, 0, started, values(labels)...)
}

func (o *registryOutput) describe(name, help string, labels []string) *prometheus.Desc {
	o.made += registrySeries
	for i := 1; i < len(labels); i += 2 {
		o.made += int64(len(labels[i]))
	}
	var names []string
	for i := 0; i < len(labels); i += 2 {
		names = append(names, labels[i])
	}
	key := shape{name, strings.Join(names, ",")}
	if d := o.descs[key]; d != nil {
		return d
	}
	d := prometheus.NewDesc(name, help, names, nil)
	o.descs[key] = d
	return d
}

func values(labels []string) []string {
	list := make([]string, 0, len(labels)/2)
	for i := 1; i < len(labels); i += 2 {
		list = append(list, labels[i])
	}
	return list
}

// topics emits Kafka's BrokerTopicMetrics: totals without a label, and per-topic
// values with one.
func (s *scrape) topics() {
	s.topic(&s.Metrics.Topics)
	s.Metrics.EachTopic(func(name string, t *metrics.Topic) {
		s.within(&s.bound.topics, &s.omitted.topics, func() { s.topic(t, "topic", name) })
	})
}

func (s *scrape) topic(t *metrics.Topic, labels ...string) {
	for _, c := range []struct {
		name, help string
		of         *metrics.Counter
	}{
		{"bytesin", "Bytes of record batches that were written.", &t.BytesIn},
		{"bytesout", "Bytes of record batches that were read.", &t.BytesOut},
		{"messagesin", "Records that were written.", &t.MessagesIn},
		{"totalproducerequests", "Partitions that were asked to be written to.", &t.ProduceRequests},
		{"totalfetchrequests", "Partitions that were asked to be read from.", &t.FetchRequests},
		{"failedproducerequests", "Writes to partitions that were refused, except for their size or for want of leadership.", &t.FailedProduce},
		{"failedfetchrequests", "Reads from partitions that were refused.", &t.FailedFetch},
	} {
		s.counter("kafka_server_brokertopicmetrics_"+c.name+"_total", c.help, c.of.Load(), labels...)
	}
}

// dirs emits the log dir metrics.
func (s *scrape) dirs() {
	dirs := s.Storage.Dirs()
	for _, d := range dirs {
		if usage, err := s.Storage.Usage(d); err == nil {
			path := label(d.Path)
			s.gauge("ottla_log_dir_total_bytes", "Size of the file system of a log dir.", float64(usage.Total), "dir", path)
			s.gauge("ottla_log_dir_free_bytes", "Free space of the file system of a log dir.", float64(usage.Free), "dir", path)
			s.gauge("ottla_log_dir_total_inodes", "Inodes of the file system of a log dir; 0 if it has no limit.", float64(usage.Inodes), "dir", path)
			s.gauge("ottla_log_dir_free_inodes", "Free inodes of the file system of a log dir.", float64(usage.FreeInodes), "dir", path)
		}
	}
	for _, d := range s.Storage.Disks() {
		s.diskIO(d)
	}
	partitions, parts := s.Storage.Damaged()
	s.gauge("ottla_log_damaged_partitions", "Partitions of which records are known to be damaged or missing on disk, or that cannot be opened.", float64(partitions))
	s.gauge("ottla_log_damaged_ranges", "Ranges of offsets that are known to be damaged or missing on disk.", float64(parts))
	if offline := s.LogDirs - len(dirs); s.Broker || offline > 0 { // Kafka's controllers lack the series
		s.gauge("kafka_log_logmanager_offlinelogdirectorycount", "Log dirs that failed.", float64(offline))
	}
}

// disk emits the process's disk I/O counters.
func (s *scrape) disk() {
	if read, written, known := s.DiskIO(); known {
		s.gauge("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes that the process read from disks.", float64(read))
		s.gauge("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes that the process wrote to disks.", float64(written))
	}
}

// quorum emits the metadata quorum's metrics (Kafka's raft-metrics).
func (s *scrape) quorum(q raft.Metrics) {
	s.gauge("kafka_server_raftmetrics_current_state", "State of the node in the quorum.", 1, "current_state", string(q.State))
	for _, g := range []struct {
		name, help string
		value      float64
	}{
		{"current_leader", "Leader of the quorum, -1: unknown.", float64(q.LeaderID)},
		{"current_vote", "Voter that the node voted for in the epoch, -1: none.", float64(q.Vote)},
		{"current_epoch", "Epoch of the quorum.", float64(q.LeaderEpoch)},
		{"high_watermark", "Offset after the last committed record of the metadata log.", float64(q.HighWatermark)},
		{"log_end_offset", "Offset after the last record of the metadata log.", float64(q.LogEndOffset)},
		{"log_end_epoch", "Epoch of the last record of the metadata log.", float64(q.LogEndEpoch)},
		{"number_unknown_voter_connections", "Voters without an endpoint on record.", float64(q.UnknownVoters)},
		{"number_of_voters", "Voters of the quorum.", float64(len(q.Voters))},
		{"append_records_rate", "Records per second that were written as the leader.", q.Appended},
		{"fetch_records_rate", "Records per second that came from the leader.", q.Fetched},
		{"commit_latency_avg", "Milliseconds until a batch of the leader is committed.", q.CommitAvg},
		{"commit_latency_max", "Milliseconds until a batch of the leader is committed.", q.CommitMax},
		{"election_latency_avg", "Milliseconds until an election of the node ends.", q.ElectionAvg},
		{"election_latency_max", "Milliseconds until an election of the node ends.", q.ElectionMax},
		{"poll_idle_ratio_avg", "Part of its time that the quorum's goroutine waits.", q.Idle},
	} {
		s.gauge("kafka_server_raftmetrics_"+g.name, g.help, g.value)
	}
	if q.State == raft.Leader {
		s.gauge("kafka_server_raftmetrics_number_of_observers", "Nodes that have fetched the metadata log in the last five minutes.", float64(len(q.Observers)))
		s.gauge("kafka_server_raftmetrics_uncommitted_voter_change", "1 while a change of voters is not committed.", boolValue(q.VoterChange))
	}
	s.gauge("ottla_metadata_diverged", "1 if the metadata of another voter has differed from this node's at the same offset.", boolValue(q.Mismatches > 0))
	if !s.Controller {
		return
	}
	s.gauge("kafka_controller_kafkacontroller_activecontrollercount", "1 on the active controller.", boolValue(q.LeaderID == s.ID))
	s.counter("kafka_controller_controllerstats_uncleanleaderelections_total", "Partitions that got a leader which was not in sync.", s.Metrics.UncleanElections.Load())
}
