package console

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/group"
	"ottla/internal/group/streams"
	"ottla/internal/metadata"
	"ottla/internal/recordschema"
	"ottla/internal/share"
)

// Internal is console.Options.Internal for the topics of the coordinators.
func Internal(r *kgo.Record) (key, value any) {
	if len(r.Key) < 2 {
		return nil, nil
	}
	switch kind := binary.BigEndian.Uint16(r.Key); {
	case r.Topic == config.OffsetsTopic:
		key, value = groupRecord(kind)
	case r.Topic == config.TransactionsTopic && kind == 0:
		key, value = new(kmsg.TxnMetadataKey), new(kmsg.TxnMetadataValue)
	case r.Topic == config.ShareTopic && kind == 0:
		key, value = new(share.SnapshotKey), new(share.SnapshotValue)
	case r.Topic == config.ShareTopic && kind == 1:
		key, value = new(share.UpdateKey), new(share.UpdateValue)
	}
	return parse(key, r.Key), parse(value, r.Value)
}

// parse returns the fields of data, or nil if it does not have the type of into.
func parse(into any, data []byte) any {
	switch into := into.(type) {
	case interface{ ReadFrom([]byte) error }:
		if into.ReadFrom(data) == nil {
			return into
		}
	case interface{ Parse([]byte) error }:
		if into.Parse(data) == nil {
			name, fields := metadata.Tree(into)
			fields["Type"] = name // several types have the same fields
			return fields
		}
	case recordschema.Value:
		if recordschema.ParseVersioned(data, into) == nil {
			_, fields := metadata.Tree(into)
			return fields
		}
	}
	return nil
}

func groupRecord(kind uint16) (key, value any) {
	switch kind {
	case 0, 1:
		return new(kmsg.OffsetCommitKey), new(kmsg.OffsetCommitValue)
	case 2:
		return new(kmsg.GroupMetadataKey), new(kmsg.GroupMetadataValue)
	case 3:
		return new(group.ConsumerGroupMetadataKey), new(group.ConsumerGroupMetadataValue)
	case 4:
		return new(group.ConsumerGroupPartitionMetadataKey), new(group.ConsumerGroupPartitionMetadataValue)
	case 5:
		return new(group.ConsumerGroupMemberMetadataKey), new(group.ConsumerGroupMemberMetadataValue)
	case 6:
		return new(group.ConsumerGroupTargetAssignmentMetadataKey), new(group.ConsumerGroupTargetAssignmentMetadataValue)
	case 7:
		return new(group.ConsumerGroupTargetAssignmentMemberKey), new(group.ConsumerGroupTargetAssignmentMemberValue)
	case 8:
		return new(group.ConsumerGroupCurrentMemberAssignmentKey), new(group.ConsumerGroupCurrentMemberAssignmentValue)
	case 10:
		return new(group.ShareGroupMemberMetadataKey), new(group.ShareGroupMemberMetadataValue)
	case 11:
		return new(group.ShareGroupMetadataKey), new(group.ShareGroupMetadataValue)
	case 12:
		return new(group.ShareGroupTargetAssignmentMetadataKey), new(group.ShareGroupTargetAssignmentMetadataValue)
	case 13:
		return new(group.ShareGroupTargetAssignmentMemberKey), new(group.ShareGroupTargetAssignmentMemberValue)
	case 14:
		return new(group.ShareGroupCurrentMemberAssignmentKey), new(group.ShareGroupCurrentMemberAssignmentValue)
	case 15:
		return new(group.ShareGroupStatePartitionMetadataKey), new(group.ShareGroupStatePartitionMetadataValue)
	case 16:
		return new(group.ConsumerGroupRegularExpressionKey), new(group.ConsumerGroupRegularExpressionValue)
	case 17:
		return new(streams.MetadataKey), new(streams.MetadataValue)
	case 19:
		return new(streams.MemberMetadataKey), new(streams.MemberMetadataValue)
	case 20:
		return new(streams.TargetAssignmentMetadataKey), new(streams.TargetAssignmentMetadataValue)
	case 21:
		return new(streams.TargetAssignmentMemberKey), new(streams.TargetAssignmentMemberValue)
	case 22:
		return new(streams.CurrentMemberAssignmentKey), new(streams.CurrentMemberAssignmentValue)
	case 23:
		return new(streams.TopologyKey), new(streams.TopologyValue)
	}
	return nil, nil
}
