package migration

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// The upgrade types of UpdateFeatures.
const upgrade, safeDowngrade = 1, 2

// A broker of Ottla writes dead letters at both levels of share.version, one of Kafka only at 2.
func TestDeadLettersBesideKafka(t *testing.T) {
	m := newMixed(t, Options{Brokers: 2})
	m.java, m.ottla = m.Node(1), m.Node(2)
	m.Start(Kafka, m.controller, m.java)
	m.Start(Ottla, m.ottla)
	m.AwaitISRs()
	m.create(m.ottla, "jobs", []int32{m.java.ID}, []int32{m.ottla.ID})
	m.create(m.ottla, "dlq.jobs", []int32{m.java.ID})
	m.setConfig(kmsg.ConfigResourceTypeTopic, "dlq.jobs", "errors.deadletterqueue.group.enable", "true")
	m.setConfig(kmsg.ConfigResourceTypeGroupConfig, "g", "errors.deadletterqueue.topic.name", "dlq.jobs")
	m.setConfig(kmsg.ConfigResourceTypeGroupConfig, "g", "errors.deadletterqueue.copy.record.enable", "true")
	m.setConfig(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest")

	m.setShareVersion(1, safeDowngrade)
	worker := m.Client(kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"))
	m.reject(worker, "1")
	m.setShareVersion(2, upgrade)
	m.reject(worker, "2")

	var letters []string
	want, reader := []string{"kafka at 2", "ottla at 1", "ottla at 2"}, m.Client(kgo.ConsumeTopics("dlq.jobs"))
	for slices.ContainsFunc(want, func(w string) bool { return !slices.Contains(letters, w) }) && m.ctx.Err() == nil {
		for r := range reader.PollFetches(m.ctx).RecordsAll() {
			letters = append(letters, string(r.Value))
		}
	}
	slices.Sort(letters)
	if !slices.Equal(slices.Compact(letters), want) {
		t.Errorf("the letters are %q, want %q", letters, want)
	}
}

func (m *mixed) setConfig(kind kmsg.ConfigResourceType, resource, name, value string) {
	resp := answerOf[*kmsg.IncrementalAlterConfigsResponse](m.ottla, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}})
	m.check(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// setShareVersion waits until each broker has the level.
func (m *mixed) setShareVersion(level int16, upgradeType int8) {
	m.check(kerr.ErrorForCode(answerOf[*kmsg.UpdateFeaturesResponse](m.ottla, &kmsg.UpdateFeaturesRequest{TimeoutMillis: 60_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: metadata.FeatureShareVersion, MaxVersionLevel: level, UpgradeType: upgradeType},
	}}).ErrorCode))
	for _, n := range m.Brokers {
		m.Eventually("the new share.version", func() error {
			for _, f := range finalizedAt(n) {
				if f.Name == metadata.FeatureShareVersion && f.MaxVersionLevel == level {
					return nil
				}
			}
			return fmt.Errorf("%v has another", n)
		})
	}
}

// reject writes a record to each broker, and rejects both.
func (m *mixed) reject(worker *kgo.Client, level string) {
	m.check(m.Client(kgo.DefaultProduceTopic("jobs"), kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(m.ctx,
		&kgo.Record{Partition: 0, Value: []byte("kafka at " + level)}, &kgo.Record{Partition: 1, Value: []byte("ottla at " + level)}).FirstErr())
	for rejected := 0; rejected < 2; {
		rejected += worker.PollFetches(m.ctx).NumRecords()
		worker.MarkAcks(kgo.AckReject)
		m.check(worker.FlushAcks(m.ctx))
		m.check(m.ctx.Err())
	}
}
