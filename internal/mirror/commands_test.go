package mirror

import (
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

func TestBrokerOfKafkaStopsATruncation(t *testing.T) {
	ottla := &metadata.RegisterBrokerRecord{BrokerID: 1, Features: []metadata.BrokerFeature{{Name: controller.FeatureMirror}}}
	v := topicView(t, config.Held, note{}).with(t, ottla)
	plan := &link.Command{DryRun: true, Truncations: map[string]link.Truncation{"t": {Cuts: make([]link.Cut, v.topic("t").NumPartitions())}}}
	if err := new(mirror).truncate(t.Context(), v, plan, nil); err != nil {
		t.Errorf("a dry run without Kafka: %v", err)
	}
	err := new(mirror).truncate(t.Context(), v.with(t, &metadata.RegisterBrokerRecord{BrokerID: 2}), plan, nil)
	if err == nil || !strings.HasPrefix(err.Error(), "broker 2 runs Apache Kafka") {
		t.Errorf("a dry run beside Kafka: %v", err)
	}
}
