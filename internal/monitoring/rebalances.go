package monitoring

// rebalances has the counts of Kafka's group-coordinator-metrics.
func (s *scrape) rebalances() {
	const prefix = "kafka_server_group_coordinator_metrics_"
	r := s.Rebalances
	s.counter(prefix+"group_completed_rebalance_count", "Rebalances that classic groups have completed.", r.Classic.Load())
	s.counter(prefix+"consumer_group_rebalance_count", "Rebalances of groups with group.protocol=consumer.", r.Consumer.Load())
	s.counter(prefix+"share_group_rebalance_count", "Rebalances of share groups.", r.Share.Load())
	s.counter(prefix+"streams_group_rebalance_count", "Rebalances of streams groups.", r.Streams.Load())
}
