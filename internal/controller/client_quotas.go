package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/quota"
)

// AlterClientQuotas sets and removes quotas (KIP-546). Each entry succeeds or fails
// as a whole.
func (c *Controller) AlterClientQuotas(ctx context.Context, req *kmsg.AlterClientQuotasRequest) *kmsg.AlterClientQuotasResponse {
	var records []metadata.Message
	errs := make([]error, len(req.Entries))
	ignored := checkOnlyOttla(&view{img: c.Image(), nodeID: c.o.NodeID}, protocol.InvalidRequest, quota.StorageKey)
	limitsStorage := func(op kmsg.AlterClientQuotasRequestEntryOp) bool { return op.Key == quota.StorageKey && !op.Remove }
	for i := range req.Entries {
		more, err := quotaRecords(&req.Entries[i])
		if ignored != nil && slices.ContainsFunc(req.Entries[i].Ops, limitsStorage) {
			more, err = nil, ignored
		}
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

// quotaRecords decides one entry. The records do not depend on the metadata.
func quotaRecords(entry *kmsg.AlterClientQuotasRequestEntry) (records []metadata.Message, err error) {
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
		if err := quota.CheckValue(entity, op.Key, op.Value); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(entry.Ops[:i], func(o kmsg.AlterClientQuotasRequestEntryOp) bool { return o.Key == op.Key }) {
			return nil, protocol.Errorf(protocol.InvalidRequest, "Duplicate quota key %s", op.Key)
		}
		records = append(records, record)
	}
	return records, nil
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
