package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
)

const (
	allowEveryone = "allow.everyone.if.no.acl.found"
	anyUser       = "User:*"
)

// exposureWarnings names who can read records after ACLs are deleted, or after the records are copied.
// A right that the proposal itself grants causes no warning.
func (p Proposal) exposureWarnings(ctx context.Context, cl *kgo.Client) (all Warnings) {
	if len(p.Copied) == 0 && !slices.ContainsFunc(p.DeletedACLs, isOfTopic) {
		return nil
	}
	current, err := ListACLs(ctx, cl)
	if IsCode(err, kerr.SecurityDisabled) {
		return nil
	}
	targets := p.Copied
	if err == nil && len(p.DeletedACLs) > 0 {
		targets, err = p.topicsOfDeletedACLs(ctx, cl)
	}
	if err != nil {
		for _, source := range slices.Sorted(maps.Keys(p.Copied)) {
			w := Warning{Code: RecordsExposed, Topic: source}
			all = append(all, w.CannotTell(err, "whether %s has other readers than %s", p.Copied[source], source))
		}
		if len(p.DeletedACLs) > 0 {
			all = append(all, Warning{Code: RecordsExposed}.CannotTell(err, "who can read topics without these ACLs"))
		}
		return all
	}
	change := aclChange{before: slices.Concat(current, p.CreatedACLs), deleted: p.DeletedACLs}
	if s := readAuthorizerSettings(ctx, cl); s.openKnown {
		return change.exposures(targets, s.open)
	}
	for _, w := range change.exposures(targets, true) {
		w.Unknown = true
		all = append(all, w.Saying("%s, if the brokers have %s=true", w.Message, allowEveryone))
	}
	return all.Update(change.exposures(targets, false))
}

func isOfTopic(b acl.Binding) bool { return b.Type == acl.Topic }

// topicsOfDeletedACLs returns Copied, and each topic that stays and loses an ACL as its own target.
func (p Proposal) topicsOfDeletedACLs(ctx context.Context, cl *kgo.Client) (map[string]string, error) {
	meta, err := MetadataOf(ctx, cl, nil)
	if err != nil {
		return nil, err
	}
	targets := map[string]string{}
	for _, t := range meta.Topics {
		name := Deref(t.Topic)
		covers := func(b acl.Binding) bool {
			return isOfTopic(b) && (b.Name == acl.Wildcard || strings.HasPrefix(name, b.Name))
		}
		if slices.ContainsFunc(p.DeletedACLs, covers) {
			targets[name] = name
		}
	}
	for _, b := range p.DeletedACLs { // the caller may not see the topic
		if isOfTopic(b) && b.Pattern == acl.Literal && b.Name != acl.Wildcard {
			targets[b.Name] = b.Name
		}
	}
	for _, name := range p.DeletedTopics {
		delete(targets, name)
	}
	maps.Copy(targets, p.Copied)
	return targets, nil
}

type aclChange struct{ before, deleted []acl.Binding }

// exposures compares the readers of each source before the change with those of its target after it.
func (c aclChange) exposures(targets map[string]string, open bool) (all Warnings) {
	kept := map[acl.Binding]bool{}
	for _, b := range c.before {
		kept[b] = true
	}
	for _, b := range c.deleted {
		delete(kept, b)
	}
	before, after := &acl.Authorizer{AllowIfNoACL: open}, &acl.Authorizer{AllowIfNoACL: open}
	before.Load(slices.Values(c.before))
	after.Load(maps.Keys(kept))
	callers := c.callers()
	for _, source := range slices.Sorted(maps.Keys(targets)) {
		gains := func(caller acl.Caller) bool {
			return after.Probe(caller, acl.Read, acl.Topic, targets[source]) && !before.Probe(caller, acl.Read, acl.Topic, source)
		}
		i := slices.IndexFunc(callers, gains)
		if i < 0 {
			continue
		}
		w := Warning{Code: RecordsExposed, Topic: source}.Saying("the records of %s get new readers, such as %s", source, callers[i].Principal)
		for name := range callers[i].Groups.Names() {
			w.Message += " as a member of " + name
		}
		if targets[source] != source {
			w.Message += ", who may read " + targets[source]
		}
		all = append(all, w)
	}
	return all
}

// callers returns each principal that an ACL names, on its own hosts and on those that are named for every user.
func (c aclChange) callers() (all []acl.Caller) {
	hosts := map[string]map[string]bool{anyUser: {acl.Wildcard: true}}
	for _, b := range c.before {
		if hosts[b.Principal] == nil {
			hosts[b.Principal] = map[string]bool{}
		}
		hosts[b.Principal][b.Host] = true
	}
	for principal, own := range hosts {
		maps.Copy(own, hosts[anyUser])
		for host := range own {
			all = append(all, acl.Caller{Principal: principal, Host: acl.Network(host).Addr()}) // the zero address matches only the wildcard
		}
	}
	slices.SortFunc(all, func(a, b acl.Caller) int { return cmp.Compare(a.Principal, b.Principal) })
	return append(all, c.membersOfDenied(all)...)
}

// membersOfDenied returns the callers as members of the groups that lose a denial. Any of them may be one.
func (c aclChange) membersOfDenied(callers []acl.Caller) (members []acl.Caller) {
	var groups []string
	for _, b := range c.deleted {
		if name, ok := b.Group(); ok && b.Permission == acl.Deny && !slices.Contains(groups, name) {
			groups = append(groups, name)
		}
	}
	for _, name := range groups {
		for _, caller := range callers {
			caller.Groups = acl.NewGroups(name)
			members = append(members, caller)
		}
	}
	return members
}
