package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/mirror/link"
)

// checkACLs names those that only the old side of a Reversal has. Either was revoked on the new
// side, and would come back with the next reversal; or it was never copied. Only an operator knows which.
func (r *Reversal) checkACLs(ctx context.Context, forward *link.Status) ([]string, error) {
	if !forward.ACLs {
		return nil, nil
	}
	old, errOld := client.ListACLs(ctx, r.Old)
	other, errNew := client.ListACLs(ctx, r.New)
	if err := cmp.Or(errOld, errNew); err != nil {
		return nil, fmt.Errorf("the ACLs of both sides cannot be compared: %w", err)
	}
	rights, alone := map[acl.Binding][]acl.Binding{}, map[string]string{}
	for _, b := range other {
		rights[rightOf(b)] = append(rights[rightOf(b)], b)
	}
	for _, b := range old {
		if _, stays := slices.BinarySearch(forward.Sync.StandbyACLs, link.ACLKey(b)); stays {
			continue
		}
		there := b
		there.Principal = cmp.Or(forward.Principals[b.Principal], b.Principal)
		if link.CopiesACLs(b.Type) && !isCopied(there, rights[rightOf(there)], forward.Topics) && !link.IsSaved(b.Name) {
			alone["'"+b.String()+"'"] = "only this cluster has it. If it was revoked on the other side, delete it here with 'ottla acl delete'. Otherwise create it there"
		}
	}
	return link.Lines("ACL", alone), nil
}

// rightOf leaves out the name. For transactional ids an operator replaces a wildcard, perhaps with other operations.
func rightOf(b acl.Binding) acl.Binding {
	if b.Name, b.Pattern = "", acl.Literal; b.Type == acl.TransactionalID && b.Permission == acl.Allow {
		b.Operation, b.Host = acl.All, acl.Wildcard
	}
	return b
}

// isCopied tells whether some ACLs with the same right are what a mirror makes of one: it narrows those that reach beyond its topics.
func isCopied(b acl.Binding, others []acl.Binding, topics []link.Topic) bool {
	if slices.Contains(others, b) {
		return true
	}
	if b.Type == acl.Topic {
		return !slices.ContainsFunc(topics, func(t link.Topic) bool {
			return b.Covers(t.Name) && !slices.ContainsFunc(others, func(other acl.Binding) bool { return other.Covers(t.Name) })
		})
	}
	stem, wide := b.Prefix()
	narrows := wide && b.Permission == acl.Allow && (b.Type == acl.Group || stem == "")
	return slices.ContainsFunc(others, func(other acl.Binding) bool {
		otherStem, otherWide := other.Prefix()
		includes := otherWide && strings.HasPrefix(stem, otherStem) && other.Operation == b.Operation && other.Host == b.Host
		return includes || narrows && b.Covers(other.Name)
	})
}

// protect gives the copy of a saved topic no reader that the topic itself has not.
func protect(ctx context.Context, cl *kgo.Client, s *SavedTopic) error {
	all, err := client.ListACLs(ctx, cl)
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && refusal.Code == kerr.SecurityDisabled.Code {
		return nil
	}
	missing := aclsOfCopy(all, s.Topic, s.As)
	if err != nil || len(missing) == 0 {
		return err
	}
	errs, err := client.CreateACLs(ctx, cl, missing)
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
