package controller

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/quota"
)

// AlterClientQuotas sets and removes quotas (KIP-546). Each entry succeeds or fails
// as a whole.
func (c *Controller) AlterClientQuotas(ctx context.Context, req *kmsg.AlterClientQuotasRequest) *kmsg.AlterClientQuotasResponse {
	var records []metadata.Message
	errs := make([]error, len(req.Entries))
	nodes := c.viewOfNodes()
	for i := range req.Entries {
		more, err := quotaRecords(nodes, &req.Entries[i])
		if errs[i] = err; !req.ValidateOnly && len(records) <= maxRecordsPerBatch {
			records = append(records, more...)
		}
	}
	_, failed := submit(ctx, c, func(*view) (outcome[struct{}], error) { return outcome[struct{}]{records: records}, bounded(records) })
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	resp.Entries = make([]kmsg.AlterClientQuotasResponseEntry, len(errs))
	for i, err := range errs {
		if failed != nil {
			err = failed
		}
		entry := &resp.Entries[i]
		entry.ErrorCode, entry.ErrorMessage = code(err), text(err)
		for _, part := range req.Entries[i].Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity(part))
		}
	}
	return resp
}

// quotaRecords decides one entry. Of the metadata it needs only the nodes.
func quotaRecords(v *view, entry *kmsg.AlterClientQuotasRequestEntry) (records []metadata.Message, err error) {
	entity := make([]metadata.QuotaEntity, len(entry.Entity))
	for i, part := range entry.Entity {
		entity[i] = metadata.QuotaEntity{EntityType: part.Type, EntityName: part.Name}
	}
	if err := quota.CheckEntity(entity); err != nil {
		return nil, err
	}
	for i, op := range entry.Ops {
		record := &metadata.ClientQuotaRecord{Entity: entity, Key: op.Key, Remove: op.Remove}
		if op.Remove {
			op.Value = 1 // only the key is checked
		} else {
			record.Value = op.Value
		}
		if err := cmp.Or(v.checkQuotaSupport(op), quota.CheckValue(entity, op.Key, op.Value)); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(entry.Ops[:i], func(o kmsg.AlterClientQuotasRequestEntryOp) bool { return o.Key == op.Key }) {
			return nil, protocol.Errorf(protocol.InvalidRequest, "Duplicate quota key %s", op.Key)
		}
		records = append(records, record)
	}
	return records, nil
}

// checkQuotaSupport refuses a quota that some node would ignore.
func (v *view) checkQuotaSupport(op kmsg.AlterClientQuotasRequestEntryOp) error {
	switch {
	case op.Remove:
	case op.Key == quota.StorageKey:
		return checkOnlyOttla(v, protocol.InvalidRequest, op.Key)
	case op.Key == quota.PartitionsKey, op.Key == quota.ConnectionsKey:
		return v.checkPolicySupport(protocol.InvalidRequest, op.Key)
	}
	return nil
}

// heldPartitions is what a request knows of its sender's quota of partitions.
type heldPartitions struct{ limit, existing int64 }

// checkPartitionQuota refuses partitions beyond the sender's quota. v.admitted has those of the
// request's earlier topics.
func (v *view) checkPartitionQuota(topic string, more int) error {
	if v.sender.User == "" || more == 0 || v.isInternal(topic) {
		return nil
	}
	if v.held == nil {
		v.held = new(v.countHeld())
	}
	held := v.held.existing + int64(v.admitted.partitions)
	if v.held.limit == 0 || held+int64(more) <= v.held.limit {
		return nil
	}
	return protocol.Errorf(protocol.PolicyViolation,
		"User %s has %d partitions, and %d more would exceed its quota (%s=%d). Ask for fewer partitions, delete topics, or have the quota raised.",
		v.sender.User, held, more, quota.PartitionsKey, v.held.limit)
}

// countHeld counts the topics that the sender may write to, as the storage quota does, and those that it
// may create or grow. So nothing that the sender adds escapes, and the members of a team share one count.
//
// A default quota spares whoever may change quotas. Such a user mostly has rights on all topics.
func (v *view) countHeld() (held heldPartitions) {
	s := &v.sender
	may := func(op acl.Operation, t acl.ResourceType, name string) bool {
		return s.Authorizer.Probe(s.Caller, op, t, name)
	}
	limit, own := quota.PartitionLimit(v.img, s.User)
	if limit == 0 || !own && s.Authorizer != nil && may(acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return held
	}
	all := may(acl.Create, acl.Cluster, acl.ClusterName)
	for t := range v.img.Topics() {
		counts := all || may(acl.Write, acl.Topic, t.Name) || may(acl.Create, acl.Topic, t.Name) || may(acl.Alter, acl.Topic, t.Name)
		if counts && !v.isInternal(t.Name) {
			held.existing += int64(t.NumPartitions())
		}
	}
	held.limit = limit
	return held
}

// MutationQuota charges the partitions of one topic that are created or deleted.
// false refuses the topic. It is called during a decision and must not wait.
type MutationQuota func(partitions int) bool

type mutationQuotaKey struct{}

// WithMutationQuota returns the context for a CreateTopics, CreatePartitions or
// DeleteTopics under a quota (KIP-599).
func WithMutationQuota(ctx context.Context, q MutationQuota) context.Context {
	return context.WithValue(ctx, mutationQuotaKey{}, q)
}

// mutate charges a change that has passed all other checks.
func (v *view) mutate(partitions int) error {
	if v.quota != nil && !v.quota(partitions) {
		return withText(protocol.ThrottlingQuotaExceeded)
	}
	return nil
}
