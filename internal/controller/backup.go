package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Confirm commits an empty record and returns its offset. A deposed controller cannot, so all
// metadata that was committed before the call lies below.
func (c *Controller) Confirm(ctx context.Context) (int64, error) {
	return submit(ctx, c, func(v *view) (outcome[int64], error) {
		return outcome[int64]{records: []metadata.Message{&metadata.NoOpRecord{}}, reply: v.nextOffset()}, nil
	})
}

// Restoring tells whether a topic is being restored, and so closed to clients.
func Restoring(img *metadata.Image, topic string) bool {
	_, is := img.Config(metadata.ResourceTopic, topic, config.RestoreFrom)
	return is
}

// ReportRestore opens a restored topic to clients if done. Otherwise it sets or clears its problem.
func (c *Controller) ReportRestore(ctx context.Context, topic metadata.UUID, done bool, problem string) error {
	_, err := submit(ctx, c, func(v *view) (out outcome[struct{}], _ error) {
		t := v.img.TopicByID(topic)
		if t == nil || !Restoring(v.img, t.Name) {
			return out, nil
		}
		note := &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: t.Name, Name: config.RestoreProblem}
		if out.records = append(out.records, note); done {
			out.records = append(out.records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: t.Name, Name: config.RestoreFrom})
		} else if problem != "" {
			note.Value = &problem
		}
		return out, nil
	})
	return err
}

// forgesFormer tells whether op gives a topic former ones, although no restore creates it.
// Deleting them is a step of the way back to Apache Kafka.
func forgesFormer(op configOp, all []configOp, created bool) bool {
	if op.name != config.FormerTopics || op.op == kmsg.IncrementalAlterConfigOpDelete {
		return false
	}
	return !created || !slices.ContainsFunc(all, func(op configOp) bool { return op.name == config.RestoreFrom })
}

// checkRestoreConfig keeps clients from filling a topic that exists, and from opening one too early.
func checkRestoreConfig(v *view, name string, created bool) error {
	switch {
	case name == config.RestoreProblem, name == config.RestoreFrom && !created:
		return protocol.Errorf(protocol.InvalidConfig, "Only 'ottla restore' changes %s. Wait until the topic is restored, or delete it.", name)
	case name == config.RestoreFrom && v.img.TopicByName(metadata.TierTopic) == nil:
		return protocol.Errorf(protocol.InvalidConfig, "This cluster has no restore points, so %s cannot be set.", name)
	case name == config.RestoreFrom:
		return checkErasuresApply(v)
	}
	return nil
}
