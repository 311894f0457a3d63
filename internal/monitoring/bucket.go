package monitoring

import (
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/tier"
)

// bucket emits the metrics of tiering and backup.
func (s *scrape) bucket(b *health.Bucket, c tier.Counters) {
	s.remote(b.BucketUse, c.All)
	untold := 0
	for _, topic := range controller.TieredTopics(s.Image()) {
		s.within(&s.bound.topics, &untold, func() { s.remote(b.Topics[topic], c.Topics[topic], "topic", topic) })
	}
	s.omitted.topics = max(s.omitted.topics, untold)
	s.gauge("ottla_bucket_cache_bytes", "Memory of downloaded records.", float64(c.CacheBytes))
	s.gauge("ottla_bucket_downloads_queued", "Downloads that wait for memory or a reader.", float64(c.Queued))
	s.gauge("ottla_bucket_downloads_running", "Downloads that are under way.", float64(c.Running))
	if b.Backup != nil {
		s.gauge("ottla_backup_last_point_age_seconds", "Time since the newest restore point was last seen to equal the cluster.", b.Backup.AgeSeconds)
	}
	if p := b.Points; p != nil {
		s.gauge("ottla_bucket_stored_bytes", "Bytes of all records in the bucket, with those that only restore points need.", float64(p.Bytes))
	}
	if p := b.Points; p != nil && b.Backup != nil {
		s.gauge("ottla_backup_whole_point_age_seconds", "Age of the newest restore point that is known to be whole; without one, the time waited for it.", p.WholeAgeSeconds)
		s.gauge("ottla_backup_stale_partitions", "Partitions of which the newest restore point has only an earlier state.", float64(p.StalePartitions))
	}
}

// remote emits the series that Kafka has for tiered storage (KIP-405, KIP-963), for one topic or for all.
func (s *scrape) remote(use health.BucketUse, t tier.Traffic, labels ...string) {
	const kafka = "kafka_server_brokertopicmetrics_"
	s.counter(kafka+"remotecopybytes_total", "Bytes uploaded to the bucket.", t.Copy.Bytes, labels...)
	s.counter(kafka+"remotecopyrequests_total", "Uploads.", t.Copy.Count, labels...)
	s.counter(kafka+"remotecopyerrors_total", "Uploads that failed.", t.Copy.Errors, labels...)
	s.counter(kafka+"remotefetchbytes_total", "Bytes downloaded from the bucket.", t.Fetch.Bytes, labels...)
	s.counter(kafka+"remotefetchrequests_total", "Downloads.", t.Fetch.Count, labels...)
	s.counter(kafka+"remotefetcherrors_total", "Downloads that failed.", t.Fetch.Errors, labels...)
	s.counter(kafka+"remotedeleterequests_total", "Deletions of objects.", t.Delete.Count, labels...)
	s.counter(kafka+"remotedeleteerrors_total", "Deletions of objects that failed.", t.Delete.Errors, labels...)
	s.counter(kafka+"buildremotelogauxstaterequests_total", "Starts of a follower from the state in the bucket.", t.Start.Count, labels...)
	s.counter(kafka+"buildremotelogauxstateerrors_total", "Such starts that failed.", t.Start.Errors, labels...)
	s.gauge(kafka+"remotecopylagbytes", "Bytes of closed segments that wait for their upload.", float64(use.LagBytes), labels...)
	s.gauge(kafka+"remotecopylagsegments", "Closed segments that wait for their upload.", float64(use.LagSegments), labels...)
	s.gauge(kafka+"remotelogsizebytes", "Bytes in the bucket, of the partitions that the node leads.", float64(use.RemoteBytes), labels...)
	s.gauge(kafka+"remotelogmetadatacount", "Extents in the bucket, of the partitions that the node leads.", float64(use.Extents), labels...)
	s.gauge("ottla_bucket_upload_lag_seconds", "Longest time for which a partition has had segments to upload.", use.LagSeconds, labels...)
}
