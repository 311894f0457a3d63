package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/controller"
	"ottla/internal/security"
)

// readACLs returns those of topics, groups and transactional ids, with the principals of this
// cluster. The others would give rights to this cluster itself; left counts them.
func readACLs(ctx context.Context, v view, src *source) (wanted map[acl.Binding]bool, left int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, src)
	if err != nil {
		return nil, 0, fmt.Errorf("ACLs are not copied: %w", src.unreachable(err))
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, 0, fmt.Errorf("ACLs are not copied: the source needs an authorizer, and the mirror's login Describe on the cluster: %w", err)
	}
	wanted = map[acl.Binding]bool{}
	for _, r := range resp.Resources {
		if !slices.Contains([]acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID}, r.ResourceType) {
			left += len(r.ACLs)
			continue
		}
		for _, a := range r.ACLs {
			b := acl.Binding{
				Type: r.ResourceType, Name: r.ResourceName, Pattern: r.ResourcePatternType,
				Principal: cmp.Or(v.Principals[a.Principal], a.Principal), Host: a.Host, Operation: a.Operation, Permission: a.PermissionType,
			}
			if err := b.Check(); err != nil {
				return nil, 0, fmt.Errorf("no ACL is copied, because %.300s is not valid here: %w", b, err)
			}
			wanted[b] = true
		}
	}
	return wanted, left, nil
}

// followACLs creates the source's ACLs. It deletes those of its own that the source has deleted: a
// right that was revoked must not live on. It never deletes another.
func (m *mirror) followACLs(ctx context.Context, src *source) error {
	v, err := m.load()
	if err != nil || !v.ACLs || v.Promoted {
		return err
	}
	missing, _, err := readACLs(ctx, v, src)
	if err != nil {
		return err
	}
	var c controller.MirrorChange
	own := map[acl.Binding]bool{}
	for _, b := range v.acls {
		if missing[b] {
			own[b] = true
		} else {
			c.DeleteACLs = append(c.DeleteACLs, b)
		}
	}
	for record := range v.img.ACLs() {
		delete(missing, security.Binding(record))
	}
	if len(missing)+len(c.DeleteACLs) == 0 {
		return nil
	}
	maps.Copy(own, missing)
	byText := func(a, b acl.Binding) int { return cmp.Compare(a.String(), b.String()) }
	c.CreateACLs = slices.SortedFunc(maps.Keys(missing), byText)
	c.Notes = map[string]string{aclsNote: encode(slices.SortedFunc(maps.Keys(own), byText))}
	if _, err := m.change(ctx, v, c); err != nil {
		return fmt.Errorf("ACLs are not copied: %w", err)
	}
	return nil
}
