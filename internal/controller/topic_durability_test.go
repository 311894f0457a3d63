package controller

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// registeredWith is a broker whose default is fsync for level 1, and page-cache for 0.
func registeredWith(id int32, level int16, features ...string) *metadata.RegisterBrokerRecord {
	m := &metadata.RegisterBrokerRecord{BrokerID: id, Features: []metadata.BrokerFeature{{Name: FeatureDurability, MaxSupportedVersion: level}}}
	for _, name := range features {
		m.Features = append(m.Features, metadata.BrokerFeature{Name: name})
	}
	return m
}

func durabilityView(t *testing.T, level int16, more ...metadata.Message) *view {
	t.Helper()
	records := []metadata.Message{&metadata.TopicRecord{Name: "_schemas", TopicID: uuid(0xe, 2)}}
	for id := int32(1); id <= 3; id++ {
		records = append(records, registeredWith(id, level, FeatureTopicDurability))
	}
	v, err := partitionOf(t, nil, metadata.PartitionRecord{Replicas: []int32{2, 3}, Leader: -1}).after(append(records, more...))
	if err != nil {
		t.Fatal(err)
	}
	v.voters = func() []int32 { return []int32{1, 8} }
	return v
}

func TestTopicDurabilityChanges(t *testing.T) {
	const key = config.TopicDurability
	cached := setting(key, "page-cache")
	for _, row := range []struct {
		level       int16
		state       metadata.Message
		topic       string
		name, value string
		want        string // the names of the records, or a part of the error
	}{
		{1, nil, "t", key, "fsync", key},
		{1, nil, "t", key, "page-cache", key},
		{0, nil, "t", key, "fsync", key + config.DurabilityPending},
		{1, cached, "t", key, "fsync", key + config.DurabilityPending},
		{1, cached, "t", "retention.ms", "1", "retention.ms"},
		{1, pendingRecord("t", new("true")), "t", config.DurabilityPending, "false", ""},
		{1, nil, "t", key, "disk", "fsync, page-cache"},
		{1, registeredWith(3, 1), "t", key, "page-cache", "Broker 3 runs a release"},
		{1, &metadata.RegisterControllerRecord{ControllerID: 8}, "t", key, "page-cache", "Controller 8 runs a release"},
		{1, &metadata.RegisterControllerRecord{ControllerID: 7}, "t", key, "page-cache", key},
	} {
		v := durabilityView(t, row.level)
		if row.state != nil {
			v = durabilityView(t, row.level, row.state)
		}
		records, err := alterResource(v, metadata.ConfigResource{Type: metadata.ResourceTopic, Name: row.topic}, []configOp{{name: row.name, value: &row.value}}, false)
		got := ""
		for _, m := range records {
			got += m.(*metadata.ConfigRecord).Name
		}
		if err == nil && got != row.want || err != nil && (row.want == "" || row.want == key || !strings.Contains(fmt.Sprint(err), row.want)) {
			t.Errorf("%+v: %q, %v", row, got, err)
		}
	}
}

// A broker of an earlier release may register after the topic has got its mode.
func TestTopicDurabilityOfAnEarlierRelease(t *testing.T) {
	v := durabilityView(t, 0, setting(config.TopicDurability, "fsync"), registeredWith(3, 0))
	if current, earlier := durableFor(v, v.img.Broker(2), "t"), durableFor(v, v.img.Broker(3), "t"); !current || earlier {
		t.Errorf("durable: %t, and the earlier release %t", current, earlier)
	}
}

func TestHasKafkaController(t *testing.T) {
	ottla := &metadata.RegisterControllerRecord{ControllerID: 7, Features: []metadata.ControllerFeature{{Name: FeatureTopicDurability}}}
	if HasKafkaController(durabilityView(t, 1, ottla).img) {
		t.Error("a controller of Ottla counts as Kafka")
	}
	if !HasKafkaController(durabilityView(t, 1, ottla, &metadata.RegisterControllerRecord{ControllerID: 8}).img) {
		t.Error("a controller without Ottla's features does not count as Kafka")
	}
}
