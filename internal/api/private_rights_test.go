package api

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// allowOnly makes the fixture's requests those of a user who may describe the topic t, and has one more right.
func (x *fixture) allowOnly(kind acl.ResourceType, name string, op acl.Operation) {
	right := func(kind acl.ResourceType, name string, op acl.Operation) acl.Binding {
		return acl.Binding{Type: kind, Name: name, Pattern: acl.Literal, Principal: "User:ann", Host: "*", Operation: op, Permission: acl.Allow}
	}
	x.principal, x.h.Authorizer, x.session = "User:ann", new(acl.Authorizer), &Session{Peer: x.session.Peer}
	x.h.Authorizer.Load(slices.Values([]acl.Binding{right(acl.Topic, "t", acl.Describe), right(kind, name, op)}))
}

func TestOnlyBrokersAndOperatorsListOffsetsAsAReplica(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		for op, want := range map[acl.Operation]int32{acl.Describe: -1, acl.Alter: 2, acl.ClusterAction: 2} {
			x.allowOnly(acl.Cluster, acl.ClusterName, op)
			req := &kmsg.ListOffsetsRequest{ReplicaID: 2}
			if err := mayListOffsets(&guard{h: x.h, r: x.request(req), req: req}, req); err != nil || req.ReplicaID != want {
				t.Errorf("with %v: the replica id %d, %v", op, req.ReplicaID, err)
			}
		}
	})
}

func TestErasureNeedsWriteOnItsTopic(t *testing.T) {
	withNode(t, nil, func(t *testing.T, x *fixture) {
		noted := 0
		x.h.NoteErasure = func(context.Context, protocol.Erasure) error { noted++; return nil }
		for op, want := range map[acl.Operation]bool{acl.Read: false, acl.Write: true} {
			x.allowOnly(acl.Topic, "t", op)
			req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
			req.UnknownTags.Set(protocol.ErasureTag, []byte(`{"topic":"t","keys":[{}]}`))
			noted = 0
			problem, _ := protocol.Tag(&ask[*kmsg.MetadataResponse](x, 12, req).UnknownTags, protocol.ErasureTag)
			if noted == 1 != want || strings.Contains(string(problem), "need Write") == want {
				t.Errorf("with %v: noted %d times, %q", op, noted, problem)
			}
		}
	})
}
