package controller

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// ledByTwo has more partitions than fit in a batch. They prefer broker 1, but 2 leads.
func ledByTwo(t *testing.T) (*Controller, *quorum) {
	c, q := oneNode(t)
	start(t, c, 2)
	records := []metadata.Message{&metadata.TopicRecord{Name: "t", TopicID: uuid(1, 1)}}
	for i := range int32(maxRecordsPerBatch + 1) {
		records = append(records, &metadata.PartitionRecord{TopicID: uuid(1, 1), PartitionID: i, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 2})
	}
	q.Propose(q.epoch, metadata.MaxLevel, records)
	return c, q
}

func TestFencingElectsFirst(t *testing.T) {
	c, q := ledByTwo(t)
	req := kmsg.NewPtrElectLeadersRequest()
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{maxRecordsPerBatch}}}
	c.ElectLeaders(context.Background(), req)
	before := len(q.log)
	fenceSilent(c, 1)
	if first := q.log[before].Records[0].(*metadata.PartitionChangeRecord); first.Leader != 2 {
		t.Errorf("the first change is %+v", first)
	}
	if err := checkInvariants(c.Image()); err != nil {
		t.Error(err)
	}
}

func TestElectionOfAllLeadersTakesSeveralBatches(t *testing.T) {
	c, q := ledByTwo(t)
	before := len(q.log)
	resp := c.ElectLeaders(context.Background(), kmsg.NewPtrElectLeadersRequest())
	if left := c.Image().ReplicasOn(2).Leaders; resp.ErrorCode != 0 || left != 0 || len(q.log) != before+2 {
		t.Errorf("error %d, %d leaders left, %d batches", resp.ErrorCode, left, len(q.log)-before)
	}
}
