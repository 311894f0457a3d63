package broker

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/replica"
)

// longUploadLag is the wait of a closed segment from which health warns.
const longUploadLag = 15 * time.Minute

// describeBucket returns this broker's part of tiering and backup, with the partitions that
// wanted selects, if it is not nil. It makes no request.
func (n *Node) describeBucket(wanted func(topic string, partition int32) bool) *health.Bucket {
	b := health.NewBucket()
	b.Backup, b.Warnings = n.describeBackup()
	if b.Configured = n.tier != nil; !b.Configured {
		return b
	}
	points, warnings := n.backup.Report()
	b.Points, b.Warnings = points, append(b.Warnings, warnings...)
	var late []string
	for p := range n.replicas.All() {
		tp, tiered := p.TopicPartition(), p.Log().Config().Remote.Enable
		described := n.bucketPartition(p)
		if p.Leader() != n.static.NodeID || !tiered && described.Unknown > 0 {
			continue
		}
		if b.BucketUse = b.Plus(described.BucketUse); tiered {
			b.Topics[tp.Topic] = b.Topics[tp.Topic].Plus(described.BucketUse)
		}
		if wanted != nil && wanted(tp.Topic, tp.Partition) {
			b.SetPartition(tp.Topic, tp.Partition, new(described))
		}
		if described.LagSeconds > longUploadLag.Seconds() {
			late = append(late, tp.Topic)
		}
	}
	slices.Sort(late)
	b.Warnings = append(b.Warnings, n.tierWarnings(slices.Compact(late))...)
	return b
}

func (n *Node) bucketPartition(p *replica.Partition) health.BucketPartition {
	s := n.tier.Status(p)
	described := health.BucketPartition{LocalStart: p.Log().LocalStartOffset(), RemoteEnd: s.End, BucketUse: health.BucketUse{
		LocalBytes: p.Log().Size(), RemoteBytes: s.RemoteBytes, Extents: s.Extents,
		LagBytes: s.LagBytes, LagSegments: s.LagSegments, LagSeconds: s.Lag.Truncate(time.Millisecond).Seconds(),
	}}
	if !s.Known {
		described.Unknown, described.RemoteEnd = 1, -1
	}
	if s.Err != nil {
		described.Error = s.Err.Error()
	}
	return described
}

func (n *Node) tierWarnings(late []string) (warnings []health.Finding) {
	for _, text := range n.tier.Problems() {
		warnings = append(warnings, health.Finding{Message: fmt.Sprintf("broker %d has a problem with the bucket", n.static.NodeID), Detail: text})
	}
	if len(late) > 0 {
		warnings = append(warnings, health.Finding{
			Message: fmt.Sprintf("the uploads of broker %d have been behind for more than %.0f minutes", n.static.NodeID, longUploadLag.Minutes()),
			Topics:  late, Remedy: "run 'ottla bucket check', and see remote.log.manager.copy.max.bytes.per.second",
		})
	}
	if _, without := controller.BucketBrokers(n.controller.Image()); len(without) > 0 {
		warnings = append(warnings, health.Finding{
			Message: "ottla.bucket.url is missing on " + health.Nodes("broker", without), Remedy: "set it on all brokers, or tiering and backup cannot work",
		})
	}
	return warnings
}

// describeBackup also warns of a restore that waits for the operator, which needs no bucket.
func (n *Node) describeBackup() (backup *health.Backup, warnings []health.Finding) {
	if s := n.backup.Status(); s.Enabled {
		backup = &health.Backup{AgeSeconds: s.Age.Truncate(time.Millisecond).Seconds(), Known: s.Known, Overdue: s.Problem != ""}
		if backup.Overdue {
			warnings = append(warnings, health.Finding{Message: "restore points are overdue", Detail: s.Problem})
		}
	}
	if n.config.Load().RetentionPaused {
		remedy := "resume it with 'ottla config broker --delete ottla.retention.paused'"
		if n.static.RetentionPaused { // deleting the dynamic config would not end it
			remedy = "resume it with 'ottla config broker --set ottla.retention.paused=false', and remove the key from the nodes' settings"
		}
		warnings = append(warnings, health.Finding{Message: "retention is paused, as after a restore, so the disks fill", Remedy: remedy})
	}
	restoring := health.Finding{Message: "topics are being restored"}
	for at, configs := range n.controller.Image().AllConfigs() {
		if at.Type == metadata.ResourceTopic && configs[config.RestoreFrom] != "" {
			restoring.Topics, restoring.Detail = append(restoring.Topics, at.Name), max(restoring.Detail, configs[config.RestoreProblem])
		}
	}
	if slices.Sort(restoring.Topics); len(restoring.Topics) > 0 {
		warnings = append(warnings, restoring)
	}
	return backup, warnings
}
