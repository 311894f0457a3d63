package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/mirror/link"
)

// checkACLs names those that only the old side of a Reversal has. Either was revoked on the new
// side, and would come back with the next reversal; or it was never copied. Only an operator knows which.
func (r *Reversal) checkACLs(ctx context.Context, forward *link.Status) ([]string, error) {
	if !forward.ACLs {
		return nil, nil
	}
	old, errOld := ListACLs(ctx, r.Old)
	other, errNew := ListACLs(ctx, r.New)
	if err := cmp.Or(errOld, errNew); err != nil {
		return nil, fmt.Errorf("the ACLs of both sides cannot be compared: %w", err)
	}
	copied, alone := map[acl.Binding]bool{}, map[string]string{}
	for _, b := range other {
		copied[b] = true
	}
	for _, b := range old {
		there := b
		there.Principal = cmp.Or(forward.Principals[b.Principal], b.Principal)
		if link.CopiesACLs(b.Type) && !copied[there] && !link.IsSaved(b.Name) {
			alone["'"+b.String()+"'"] = "only this cluster has it. If it was revoked on the other side, delete it here with 'ottla acl delete'; otherwise create it there"
		}
	}
	return link.Lines("ACL", alone), nil
}

// protect gives the copy of a saved topic no reader that the topic itself has not.
func protect(ctx context.Context, cl *kgo.Client, s *SavedTopic) error {
	all, err := ListACLs(ctx, cl)
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && refusal.Code == kerr.SecurityDisabled.Code {
		return nil
	}
	missing := aclsOfCopy(all, s.Topic, s.As)
	if err != nil || len(missing) == 0 {
		return err
	}
	errs, err := CreateACLs(ctx, cl, missing)
	return cmp.Or(err, cmp.Or(errs...))
}

// aclsOfCopy repeats those that cover only the topic. It denies reading to one whose right covers only the copy.
func aclsOfCopy(all []acl.Binding, topic, copyName string) (missing []acl.Binding) {
	covers := func(b acl.Binding, name string) bool {
		filter := acl.Filter{Type: acl.Topic, Name: &name, Pattern: acl.Match, Operation: acl.Any, Permission: acl.Any}
		return filter.Matches(&b)
	}
	reads := func(b acl.Binding) bool {
		return b.Permission == acl.Allow && (b.Operation == acl.Read || b.Operation == acl.All)
	}
	for _, b := range all {
		readsTopic := func(other acl.Binding) bool {
			return reads(other) && covers(other, topic) && other.Principal == b.Principal && other.Host == b.Host
		}
		literal := b
		literal.Name, literal.Pattern = copyName, acl.Literal
		switch {
		case covers(b, topic) && !covers(b, copyName):
			missing = append(missing, literal)
		case covers(b, copyName) && reads(b) && !slices.ContainsFunc(all, readsTopic):
			literal.Operation, literal.Permission = acl.Read, acl.Deny
			missing = append(missing, literal)
		}
	}
	return missing
}
