package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// describeAcls answers DescribeAcls, versions 1–3, from this node's metadata.
func (h *Handler) describeAcls(_ context.Context, r *Request, req *kmsg.DescribeACLsRequest) (kmsg.Response, error) {
	if h.Authorizer == nil {
		return refusal(r.Meter, req, protocol.Errorf(protocol.SecurityDisabled, "No Authorizer is configured on the broker")), nil
	}
	filter := acl.Filter{
		Type: req.ResourceType, Name: req.ResourceName, Pattern: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, Permission: req.PermissionType,
	}
	if err := filter.Check(); err != nil {
		return refusal(r.Meter, req, protocol.Errorf(protocol.InvalidRequest, "%v", err)), nil
	}
	resp := &kmsg.DescribeACLsResponse{ErrorMessage: new(string)}
	places := map[acl.Binding]int{} // of the patterns in resp
	for record := range security.Candidates(h.Controller.Image(), filter) {
		b := security.Binding(record)
		if !filter.Matches(&b) {
			continue
		}
		if err := r.Meter.Charge(4*meter.Size[acl.Binding]() + len(b.Name) + len(b.Principal) + len(b.Host)); err != nil {
			return nil, err
		}
		pattern := acl.Binding{Type: b.Type, Name: b.Name, Pattern: b.Pattern}
		if _, ok := places[pattern]; !ok {
			places[pattern] = len(resp.Resources)
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{ResourceType: b.Type, ResourceName: b.Name, ResourcePatternType: b.Pattern})
		}
		list := &resp.Resources[places[pattern]].ACLs
		*list = append(*list, kmsg.DescribeACLsResponseResourceACL{Principal: b.Principal, Host: b.Host, Operation: b.Operation, PermissionType: b.Permission})
	}
	return resp, nil
}
