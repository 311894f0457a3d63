// Package share delivers records to share groups, Kafka's queues (KIP-932).
//
// Three roles take part, each possibly on another node:
//
//  1. The group coordinator (package group) knows the members and assigns
//     partitions to them. Several members may read one partition.
//  2. The leader of a partition locks records for members and takes their
//     acknowledgements. That is Manager, with a partition for each group.
//  3. The share coordinator stores what was acknowledged, in
//     __share_group_state. That is Coordinator. The other two reach it through
//     Persister.
//
// Start reading at package inflight, then partition.go, fetch.go and machine.go.
package share

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/service"
)

//go:generate go run ../recordschema/gen

// Topic is the internal topic of the share coordinator.
const Topic = config.ShareTopic

// Options are the dependencies of the package.
type Options struct {
	service.Host
	// CreateTopics creates dead-letter topics for a user.
	CreateTopics func(context.Context, acl.Caller, *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse
	// ListGroups asks the group coordinator of this node.
	ListGroups func(context.Context, *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse
	// These are the reserves of the budgets share_states, share_memory and share_sessions. They may be nil.
	Reserve, MemoryReserve, SessionReserve *budgets.Reserve
	// Code maps the error of a shard that did not answer.
	Code func(error) protocol.Code
	// Outdated tells whether other leaders may have been elected without this node's knowledge.
	Outdated func() bool
}

// maxGroupID is the length of the longest group id in bytes, as for all groups.
const maxGroupID = 1024
