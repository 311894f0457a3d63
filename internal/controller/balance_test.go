package controller

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

func TestElectionOfAllLeadersTakesSeveralBatches(t *testing.T) {
	c, q := oneNode(t)
	start(t, c, 2)
	records := []metadata.Message{&metadata.TopicRecord{Name: "t", TopicID: uuid(1, 1)}}
	for i := range int32(maxRecordsPerBatch + 1) {
		records = append(records, &metadata.PartitionRecord{TopicID: uuid(1, 1), PartitionID: i, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 2})
	}
	q.Propose(q.epoch, metadata.CurrentLevel, records)
	before := len(q.log)
	resp := c.ElectLeaders(context.Background(), kmsg.NewPtrElectLeadersRequest())
	if left := c.Image().ReplicasOn(2).Leaders; resp.ErrorCode != 0 || left != 0 || len(q.log) != before+2 {
		t.Errorf("error %d, %d leaders left, %d batches", resp.ErrorCode, left, len(q.log)-before)
	}
}
