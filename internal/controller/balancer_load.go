package controller

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/placement"
	"ottla/internal/protocol"
)

// MaxReportedReplicas keeps a report within the limit of a request. A broker sends the largest.
const MaxReportedReplicas = 100_000

// LoadReport is what a broker tells the balancer.
type LoadReport struct {
	Broker int32
	Epoch  int64
	// Disks are those on which the broker may put the replica of a move: the one with the most
	// room. Spare are its other disks that take replicas.
	Disks, Spare []DiskSpace
	// Replicas are those that are not empty.
	Replicas []ReplicaLoad
}

// DiskSpace is the size of a disk in bytes.
type DiskSpace struct{ Total, Free int64 }

// ReplicaLoad is the size of a replica on the disk, and the bytes per second that producers write.
type ReplicaLoad struct {
	Topic          metadata.UUID
	Partition      int32
	Bytes, Traffic int64
}

// LoadAnswer is the answer to a LoadReport.
type LoadAnswer struct {
	// Interval is the pause before the next report.
	Interval time.Duration   `json:"interval"`
	Status   *health.Balance `json:"status"`
	// Off asks for empty reports. Only the mode of the active controller counts.
	Off bool `json:"off,omitempty"`
	// DiskPercent is ottla.balance.disk.max.percent.
	DiskPercent int `json:"disk_percent,omitempty"`
}

// AppendTo encodes the report. A later release may append fields.
func (l *LoadReport) AppendTo(dst []byte) []byte {
	dst = appendDisks(kbin.AppendInt64(kbin.AppendInt32(dst, l.Broker), l.Epoch), l.Disks)
	dst = kbin.AppendArrayLen(dst, len(l.Replicas))
	for _, r := range l.Replicas {
		dst = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt32(kbin.AppendUuid(dst, r.Topic), r.Partition), r.Bytes), r.Traffic)
	}
	return appendDisks(dst, l.Spare)
}

func appendDisks(dst []byte, disks []DiskSpace) []byte {
	dst = kbin.AppendArrayLen(dst, len(disks))
	for _, d := range disks {
		dst = kbin.AppendInt64(kbin.AppendInt64(dst, d.Total), d.Free)
	}
	return dst
}

func readDisks(r *kbin.Reader) (disks []DiskSpace) {
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		disks = append(disks, DiskSpace{r.Int64(), r.Int64()})
	}
	return disks
}

// maxLoad is beyond any replica, and far from an overflow of the sums.
const maxLoad = 1 << 46

func parseLoadReport(body []byte) (l LoadReport, err error) {
	r := kbin.Reader{Src: body}
	load := func() int64 { return min(max(r.Int64(), 0), maxLoad) }
	l.Broker, l.Epoch, l.Disks = r.Int32(), r.Int64(), readDisks(&r)
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		l.Replicas = append(l.Replicas, ReplicaLoad{r.Uuid(), r.Int32(), load(), load()})
	}
	l.Spare = readDisks(&r)
	if !r.Ok() {
		return l, protocol.Errorf(protocol.InvalidRequest, "The report of a broker's load is cut short.")
	}
	return l, nil
}

// received is a report and the time of its arrival.
type received struct {
	LoadReport
	at time.Duration
	// copied is the size of the moves to the broker that have ended since. It belongs to Run.
	copied int64
}

// Report takes an encoded LoadReport. An empty one only asks whether reports are wanted.
func (b *Balancer) Report(body []byte) (LoadAnswer, error) {
	if _, err := b.c.activeRole(); err != nil {
		return LoadAnswer{}, err
	}
	cfg := b.config().Balance
	if off := cfg.Mode == config.BalanceOff; off || len(body) == 0 {
		return LoadAnswer{Interval: cfg.Interval, Off: off}, nil
	}
	report, err := parseLoadReport(body)
	if err != nil {
		return LoadAnswer{}, err
	}
	if err := (&view{img: b.c.Image()}).checkBrokerEpoch(report.Broker, report.Epoch); err != nil {
		return LoadAnswer{}, err
	}
	now := b.c.o.Elapsed()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reports[report.Broker] = &received{LoadReport: report, at: now}
	return LoadAnswer{Interval: cfg.Interval, Status: b.status, DiskPercent: cfg.DiskPercent}, nil
}

// TakesReports tells whether a controller knows LoadReport. A single voter registers only as a broker.
func TakesReports(img *metadata.Image, controller int32) bool {
	if b := img.Broker(controller); b != nil && hasFeature(b, FeatureBalance) {
		return true
	}
	for id, c := range img.Controllers() {
		if id == controller {
			return slices.ContainsFunc(c.Features, func(f metadata.ControllerFeature) bool { return f.Name == FeatureBalance })
		}
	}
	return false
}

// Room returns the bytes that the disk takes until it is so many percent full.
func (d DiskSpace) Room(percent int) int64 { return placement.Room(d.Total, d.Free, percent) }

// room returns what a move may add: the least room of the disks that the broker may choose. It may be negative.
func (l *received) room(percent int) int64 {
	if l == nil || len(l.Disks) == 0 {
		return 0
	}
	least := l.Disks[0].Room(percent)
	for _, d := range l.Disks {
		least = min(least, d.Room(percent))
	}
	return least
}

// allRoom returns what the broker's disks take together.
func (l *received) allRoom(percent int) (sum int64) {
	if l == nil {
		return 0
	}
	for _, d := range slices.Concat(l.Disks, l.Spare) {
		sum += d.Room(percent)
	}
	return sum
}

// size returns the bytes of a replica.
func (l *received) size(topic metadata.UUID, partition int32) int64 {
	if l == nil {
		return 0
	}
	if i := slices.IndexFunc(l.Replicas, func(r ReplicaLoad) bool { return r.Partition == partition && r.Topic == topic }); i >= 0 {
		return l.Replicas[i].Bytes
	}
	return 0
}

// loads returns the highest figures of each partition's replicas, by topic and index.
func (r *round) loads() map[metadata.UUID][]placement.Load {
	loads := make(map[metadata.UUID][]placement.Load, r.img.NumTopics())
	for t := range r.img.Topics() {
		loads[t.ID] = make([]placement.Load, t.NumPartitions())
	}
	for _, report := range r.reports {
		for _, replica := range report.Replicas {
			if of := loads[replica.Topic]; replica.Partition >= 0 && int(replica.Partition) < len(of) {
				l := &of[replica.Partition]
				l.Bytes, l.Traffic = max(l.Bytes, replica.Bytes), max(l.Traffic, replica.Traffic)
			}
		}
	}
	return loads
}

// pending returns what the running reassignments will still add to the disks of each broker, or free there.
func (r *round) pending(loads map[metadata.UUID][]placement.Load) map[int32]int64 {
	bytes, copies := map[int32]int64{}, map[copyID]bool{}
	for t := range r.img.Topics() {
		for p := range t.Partitions() {
			for _, id := range p.Adding {
				bytes[id], copies[copyID{t.ID, p.ID, id}] = bytes[id]+loads[t.ID][p.ID].Bytes, true
			}
			for _, id := range p.Removing {
				bytes[id] -= loads[t.ID][p.ID].Bytes
			}
		}
	}
	for id, report := range r.reports {
		for _, replica := range report.Replicas {
			if copies[copyID{replica.Topic, replica.Partition, id}] {
				bytes[id] -= replica.Bytes
			}
		}
	}
	return bytes
}
