package monitoring

// replication are the series of leaders and followers.
func (s *scrape) replication() {
	m := &s.Metrics.Replication
	s.counter("kafka_server_brokertopicmetrics_replicationbytesin_total", "Bytes of record batches fetched from leaders.", m.BytesIn.Load())
	s.counter("kafka_server_brokertopicmetrics_replicationbytesout_total", "Bytes of record batches sent to followers.", m.BytesOut.Load())
	s.counter("kafka_server_replicamanager_isrshrinks_total", "Replicas that the node has taken out of an ISR as their leader.", m.ISRShrinks.Load())
	s.counter("kafka_server_replicamanager_isrexpands_total", "Replicas that joined an ISR which the node leads.", m.ISRExpands.Load())
	s.counter("kafka_server_replicamanager_failedisrupdates_total", "Changes of an ISR that the controller refused.", m.FailedISRUpdates.Load())
	s.counter("ottla_log_repairs_total", "Damaged partitions that were repaired from another replica.", m.Repairs.Load())
	s.counter("ottla_log_scrubbed_bytes_total", "Bytes of record batches that were verified in the background.", s.Metrics.ScrubbedBytes.Load())
	var lag int64
	for p := range s.Replicas.All() {
		if f := p.Follower(); f != nil {
			lag = max(lag, f.Lag())
		}
	}
	s.gauge("kafka_server_replicafetchermanager_maxlag", "Offsets that the slowest follower on the node is behind its leader's high watermark.", float64(lag))
}
