package controller

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// CreateACLs creates the valid ACLs of a request in one batch. An ACL that exists
// is a success. An error refuses the whole request.
func (c *Controller) CreateACLs(ctx context.Context, req *kmsg.CreateACLsRequest) (kmsg.Response, error) {
	return submit(ctx, c, func(v *view) (outcome[kmsg.Response], error) { return createACLs(v, req) })
}

func createACLs(v *view, req *kmsg.CreateACLsRequest) (out outcome[kmsg.Response], err error) {
	principals := make([]acl.Filter, len(req.Creations))
	for i := range principals {
		principals[i].Principal = &req.Creations[i].Principal
	}
	exists := map[acl.Binding]bool{}
	for record := range security.Candidates(v.img, principals...) {
		exists[security.Binding(record)] = true
	}
	resp := &kmsg.CreateACLsResponse{Results: make([]kmsg.CreateACLsResponseResult, len(req.Creations))}
	for i, c := range req.Creations {
		record := &metadata.AccessControlEntryRecord{
			ResourceType: int8(c.ResourceType), ResourceName: strings.Clone(c.ResourceName), PatternType: int8(c.ResourcePatternType),
			Principal: strings.Clone(c.Principal), Host: strings.Clone(c.Host), Operation: int8(c.Operation), PermissionType: int8(c.PermissionType),
		}
		b := security.Binding(record)
		if invalid := b.Check(); invalid != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(protocol.InvalidRequest), new(invalid.Error())
			continue
		}
		if err := cmp.Or(checkHost(v, b.Host), checkGroup(v, b)); err != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = code(err), text(err)
			continue
		}
		if exists[b] {
			continue
		}
		for record.ID = v.newID(); v.img.ACL(record.ID) != nil; {
			record.ID = v.newID()
		}
		exists[b], out.records = true, append(out.records, record)
	}
	out.reply = resp
	return out, bounded(out.records)
}

// checkHost refuses a network while some node may be of a release that ignores it.
func checkHost(v *view, host string) error {
	switch level := v.img.MetadataVersion(); {
	case host == "":
		return protocol.Errorf(protocol.InvalidRequest, "The host is empty. Give an IP address, a network, or *.")
	case !acl.IsNetwork(host):
	case level < metadata.NetworksLevel:
		return tooOld("An ACL for a network", metadata.NetworksLevel, level)
	case !acl.ValidHost(host):
		return protocol.Errorf(protocol.InvalidRequest, "Invalid CIDR notation %.100q: a network looks like 10.0.0.0/8 or 2001:db8::/32.", host)
	}
	return nil
}

// DeleteACLs deletes the ACLs that the filters match, in one batch. Each filter
// reports all that it matches. An error refuses the whole request.
func (c *Controller) DeleteACLs(ctx context.Context, req *kmsg.DeleteACLsRequest) (kmsg.Response, error) {
	return submit(ctx, c, func(v *view) (outcome[kmsg.Response], error) { return deleteACLs(v, req) })
}

// maxACLComparisons bounds filters × ACLs, because a decision delays all others.
const maxACLComparisons = 100_000_000

func deleteACLs(v *view, req *kmsg.DeleteACLsRequest) (out outcome[kmsg.Response], err error) {
	resp := &kmsg.DeleteACLsResponse{Results: make([]kmsg.DeleteACLsResponseResult, len(req.Filters))}
	filters := make([]acl.Filter, len(req.Filters))
	for i, f := range req.Filters {
		filters[i] = acl.Filter{
			Type: f.ResourceType, Name: f.ResourceName, Pattern: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.PermissionType,
		}
		if invalid := filters[i].Check(); invalid != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(protocol.InvalidRequest), new(invalid.Error())
		}
	}
	matched, compared := 0, 0
	for record := range security.Candidates(v.img, filters...) {
		b, before := security.Binding(record), matched
		for i := range filters {
			if result := &resp.Results[i]; filters[i].Matches(&b) && result.ErrorCode == 0 {
				matched++
				result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
					ResourceType: b.Type, ResourceName: b.Name, ResourcePatternType: b.Pattern,
					Principal: b.Principal, Host: b.Host, Operation: b.Operation, PermissionType: b.Permission,
				})
			}
		}
		if matched > before {
			out.records = append(out.records, &metadata.RemoveAccessControlEntryRecord{ID: record.ID})
		}
		if matched > maxRecordsPerBatch {
			return out, protocol.Errorf(protocol.InvalidRequest, "Cannot remove more than %d acls in a single delete operation.", maxRecordsPerBatch)
		}
		if compared += len(filters); compared > maxACLComparisons {
			return out, errTooLarge
		}
	}
	out.reply = resp
	return out, nil
}
