package broker

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/monitoring"
	"ottla/internal/protocol"
)

// wantSums compares series, each added up over the running nodes. Of those with a topic it takes only t.
func (r *replicaSet) wantSums(incident string, want map[string]float64) {
	r.Helper()
	r.settle()
	sums := map[string]float64{}
	for _, n := range r.nodes {
		registry := prometheus.NewRegistry()
		r.world(9).must(registry.Register(&monitoring.Collector{Node: n.monitored.Load}))
		families, err := registry.Gather()
		r.world(9).must(err)
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if labels := m.GetLabel(); len(labels) == 0 || labels[len(labels)-1].GetName() != "topic" || labels[len(labels)-1].GetValue() == "t" {
					sums[f.GetName()] += m.GetGauge().GetValue() + m.GetCounter().GetValue()
				}
			}
		}
	}
	for name, value := range want {
		if got, exists := sums[name]; !exists || got != value {
			r.Errorf("%s: the sum of %s is %v (exists: %t), not %v", incident, name, got, exists, value)
		}
	}
}

// forgetMinISR leaves min.insync.replicas only in the nodes' files, as on a cluster that came from Kafka 3.
func (r *replicaSet) forgetMinISR() {
	features := kmsg.NewPtrUpdateFeaturesRequest()
	features.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.FeatureELRVersion, UpgradeType: 2}}
	wantCode(r, "the downgrade", ask[*kmsg.UpdateFeaturesResponse](r.connect(1), 1, features).ErrorCode, protocol.None)
	if code := r.connect(1).deleteConfig(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas"); code != protocol.None {
		r.Fatal(code)
	}
}

func TestSeriesAddUpAsInKafka(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.forgetMinISR()
		r.wantSums("healthy", map[string]float64{
			"kafka_brokers": 3, "kafka_broker_info": 3, "kafka_server_kafkaserver_brokerstate": 9, "kafka_controller_kafkacontroller_activebrokercount": 3,
			"kafka_topic_partitions": 1, "kafka_topic_partition_replicas": 3, "kafka_topic_partition_in_sync_replica": 3,
			"kafka_cluster_partition_replicascount": 3, "kafka_cluster_partition_underreplicated": 0, "kafka_cluster_partition_atminisr": 0,
		})
		r.stop(1)
		r.awaitISR(2, 3)
		r.wantSums("a dead broker", map[string]float64{
			"kafka_brokers": 2, "kafka_topic_partitions": 1, "kafka_topic_partition_under_replicated_partition": 1, "kafka_cluster_partition_underreplicated": 1,
			"kafka_cluster_partition_atminisr": 1, "kafka_cluster_partition_underminisr": 0, "kafka_server_replicamanager_isrshrinks_total": 0,
			"kafka_server_replicamanager_atminisrpartitioncount": 1,
		})
		r.stop(2)
		r.awaitISR(3)
		r.wantSums("too few replicas", map[string]float64{
			"kafka_cluster_partition_underminisr": 1, "kafka_server_replicamanager_underminisrpartitioncount": 1, "kafka_cluster_partition_insyncreplicascount": 1,
		})
		r.stop(3)
		r.wantSums("no broker", map[string]float64{
			"kafka_brokers": 0, "kafka_topic_partitions": 1, "kafka_topic_partition_leader": -1,
			"kafka_controller_kafkacontroller_offlinepartitionscount": 1, "kafka_controller_kafkacontroller_preferredreplicaimbalancecount": 1,
		})
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		r.start(1)
		r.await("an unclean election", func() bool { return r.state().Leader == 1 })
		r.wantSums("an unclean election", map[string]float64{"kafka_controller_controllerstats_uncleanleaderelections_total": 1})
		r.stop(9)
		r.start(9)
		r.wantSums("a restart of the controller", map[string]float64{"kafka_controller_controllerstats_uncleanleaderelections_total": 0})
	})
}

func TestPartitionsInTroubleKeepTheirSeries(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.place("other", 1)
		r.stop(3)
		r.awaitISR(1, 2)
		r.wantSums("above the limit", map[string]float64{"kafka_cluster_partition_underreplicated": 1, "ottla_metrics_omitted": 2})
	}, "ottla.metrics.partitions.max=1")
}
