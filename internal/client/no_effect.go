package client

// This file finds the changes that a cluster accepts although they do nothing. Most are right in some scripts,
// such as one that runs twice. So they are notes for a reader, and a failed query leaves them out.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/textfile"
)

const userType = "User:"

// IneffectiveQuota warns of the names in an entity that do not stand for the clients that they seem to.
func IneffectiveQuota(entity kadm.ClientQuotaEntity) (all Warnings) {
	for _, part := range entity {
		var why string
		switch name := Deref(part.Name); {
		case strings.HasSuffix(name, "*"):
			why = fmt.Sprintf("has no effect on other names: for all, give --default-%s, or write %s in a file or a form", part.Type, DefaultEntity)
		case part.Type != "user":
			continue
		case strings.HasPrefix(name, userType):
			why = "has no effect: write the name without " + userType
		case strings.HasPrefix(name, acl.GroupType):
			why = "has no effect: a group has no quotas, so name each user"
		default:
			continue
		}
		all = append(all, Warning{Code: QuotaMatchesNobody}.Saying("the quota of %s %q %s", part.Type, *part.Name, why))
	}
	return all
}

// QuotaNotes names the user of an entity if it looks mistyped.
func QuotaNotes(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity) []string {
	for _, part := range entity {
		if part.Type == "user" && part.Name != nil {
			return mistypedUsers(ctx, cl, []string{*part.Name})
		}
	}
	return nil
}

// UnsetQuotaNotes names the quotas that exactly this entity does not have.
func UnsetQuotaNotes(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity, names []string) (notes []string) {
	found, err := ListEntityQuotas(ctx, cl, entity)
	if err != nil {
		return nil
	}
	for _, name := range names {
		if !slices.ContainsFunc(found, func(q EntityQuota) bool { return q.Quota.Quota == name && len(q.Entity) == len(entity) }) {
			notes = append(notes, fmt.Sprintf("no quota %s is set for exactly these names, so none is deleted. 'ottla quota list' shows the quotas", name))
		}
	}
	return notes
}

// UserNotes is for the name of a new password.
func UserNotes(name string) []string {
	if plain, isPrincipal := strings.CutPrefix(name, userType); isPrincipal {
		return []string{fmt.Sprintf("this is the password of a user who logs in as %q. For the user %s, write the name without %s", name, plain, userType)}
	}
	return nil
}

// ACLNotes names the mistyped users in new ACLs, the topics that cannot exist, and the denials that stop nobody.
func ACLNotes(ctx context.Context, cl *kgo.Client, bindings []acl.Binding) (notes []string) {
	var users, superUsers []string
	if slices.ContainsFunc(bindings, func(b acl.Binding) bool { return b.Permission == acl.Deny }) {
		superUsers = readAuthorizerSettings(ctx, cl).superUsers
	}
	for _, b := range bindings {
		if name, isUser := strings.CutPrefix(b.Principal, userType); isUser && b.WhyNobody(false) == "" {
			users = append(users, name)
		}
		if b.NamesNoTopic() {
			notes = append(notes, fmt.Sprintf("the ACLs for the topic %q have no effect, except on a subject of that name: no topic can have this name, and only a * at the end is a pattern", b.Name))
		}
		if b.Permission == acl.Deny && slices.Contains(superUsers, b.Principal) {
			notes = append(notes, fmt.Sprintf("a denial has no effect on %s: a super user may do everything", b.Principal))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(append(notes, mistypedUsers(ctx, cl, users)...))))
}

// mistypedUsers names only those that are close to a user with a password. No list has the users of certificates and tokens.
func mistypedUsers(ctx context.Context, cl *kgo.Client, names []string) (notes []string) {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := estimateContext(ctx)
	defer cancel()
	credentials, _ := ListUsers(ctx, cl)
	var known []string
	for _, c := range credentials {
		known = append(known, c.Name)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if slices.Contains(known, name) {
			continue
		}
		if near := textfile.Nearest(name, known); near != "" {
			notes = append(notes, fmt.Sprintf("no user %s has a password in this cluster; did you mean %s?", name, near))
		}
	}
	return notes
}

// MissingGroupNotes names the groups that get configs before they exist.
func MissingGroupNotes(ctx context.Context, cl *kgo.Client, names []string) (notes []string) {
	ctx, cancel := estimateContext(ctx)
	defer cancel()
	listed, err := kadm.NewClient(cl).ListGroups(ctx)
	if err != nil {
		return nil
	}
	for _, name := range names {
		if _, exists := listed[name]; !exists {
			hint := suggestion(name, listed.Groups())
			notes = append(notes, fmt.Sprintf("group %s does not exist yet, so the configs apply once it does%s", name, hint))
		}
	}
	return notes
}

// OwnConfigs returns, by resource, the names of the configs that were set for it while the cluster ran.
// It lacks the resources that cannot be described.
func OwnConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, names []string) map[string][]string {
	ctx, cancel := estimateContext(ctx)
	defer cancel()
	resources, _ := DescribeConfigs(ctx, cl, kind, names, ConfigQuery{})
	own := map[string][]string{}
	for _, r := range resources {
		if r.Error != nil {
			continue
		}
		own[r.Name] = []string{}
		for _, c := range r.Configs {
			if inherited := c.Source == "file" || c.Source == "cluster" && r.Name != ""; !inherited {
				own[r.Name] = append(own[r.Name], c.Name)
			}
		}
	}
	return own
}
