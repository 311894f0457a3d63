package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/mirror/link"
)

// ACL allows or denies a principal operations on one resource. As in 'ottla acl', a name that
// ends in * is a prefix, unless Literal is set.
type ACL struct {
	Principal       string   `yaml:"principal"`
	Topic           string   `yaml:"topic,omitempty"`
	Group           string   `yaml:"group,omitempty"`
	TransactionalID string   `yaml:"transactionalId,omitempty"`
	DelegationToken string   `yaml:"delegationToken,omitempty"`
	TokensOf        string   `yaml:"tokensOf,omitempty"`
	Cluster         bool     `yaml:"cluster,omitempty"`
	Literal         bool     `yaml:"literal,omitempty"`
	Host            string   `yaml:"host,omitempty"`
	Allow           []string `yaml:"allow,omitempty,flow"`
	Deny            []string `yaml:"deny,omitempty,flow"`

	bindings []acl.Binding
}

// names returns the field of each type of resource that has names.
func (a *ACL) names() map[acl.ResourceType]*string {
	return map[acl.ResourceType]*string{
		acl.Topic: &a.Topic, acl.Group: &a.Group, acl.TransactionalID: &a.TransactionalID, acl.DelegationToken: &a.DelegationToken, acl.User: &a.TokensOf,
	}
}

func (a *ACL) resolve(Sources) (string, error) {
	resources := a.resources()
	switch {
	case a.Principal == "":
		return "", errors.New("principal is missing")
	case len(resources) != 1:
		return "", errors.New("give exactly one of topic, group, transactionalId, delegationToken, tokensOf and cluster")
	case len(a.Allow)+len(a.Deny) == 0:
		return "", errors.New("give operations in allow or deny, such as [read, write]")
	}
	b := resources[0]
	if prefix, ok := strings.CutSuffix(b.Name, "*"); ok && prefix != "" && !a.Literal {
		b.Name, b.Pattern = prefix, acl.Prefixed
	}
	b.Principal, b.Host = client.PrincipalOf(a.Principal), cmp.Or(a.Host, acl.Wildcard)
	return "", cmp.Or(a.bind(b, acl.Deny, a.Deny), a.bind(b, acl.Allow, a.Allow))
}

func (a *ACL) resources() (all []acl.Binding) {
	if a.Cluster {
		all = append(all, acl.Binding{Type: acl.Cluster, Name: acl.ClusterName, Pattern: acl.Literal})
	}
	for t, name := range a.names() {
		if *name != "" {
			all = append(all, acl.Binding{Type: t, Name: *name, Pattern: acl.Literal})
		}
	}
	return all
}

func (a *ACL) bind(b acl.Binding, permission acl.Permission, operations []string) (err error) {
	b.Permission = permission
	for _, name := range operations {
		if b.Operation, err = kmsg.ParseACLOperation(name); err != nil {
			return fmt.Errorf("%q is not an operation such as all, read, write or describe-configs", name)
		}
		if err := b.Check(); err != nil {
			return err
		}
		a.bindings = append(a.bindings, b)
	}
	return nil
}

func (p *Plan) compareACLs(ctx context.Context) error {
	var wanted []acl.Binding
	for _, a := range p.manifest.ACLs {
		wanted = append(wanted, a.bindings...)
	}
	current, err := client.ListACLs(ctx, p.options.Client)
	if err != nil {
		p.missingDenials = append(p.missingDenials, deniedPrincipals(wanted...)...)
	}
	switch disabled := hasCode(err, kerr.SecurityDisabled); {
	case disabled && len(p.manifest.ACLs) == 0:
		return nil
	case disabled:
		return fmt.Errorf("%w: set authorizer.class.name on the nodes, or remove acls from the file", err)
	case err != nil:
		return err
	}
	listed := map[acl.Binding]bool{}
	for _, b := range current {
		listed[b] = false
	}
	var missing []acl.Binding
	for _, b := range wanted {
		if _, exists := listed[b]; !exists {
			missing = append(missing, b)
		}
		listed[b] = true
	}
	for _, b := range wanted {
		p.checkACLEffect(b, listed)
	}
	missing = p.creatable(missing)
	p.warnOfClosing(current, missing)
	unlisted := slices.DeleteFunc(current, func(b acl.Binding) bool { return listed[b] || !p.owns(resourceName(b)) || link.IsSaved(b.Name) })
	if unlisted, err = p.withoutMirroredACLs(unlisted); err != nil && p.options.Prune {
		return err
	}
	unlisted = slices.DeleteFunc(unlisted, func(acl.Binding) bool { return !p.prunes() })
	if p.options.Prune && len(deniedPrincipals(unlisted...)) > 0 {
		p.warnf("deleting an ACL that denies may give access to principals that another ACL allows")
	}
	// A denial comes before and goes after the permissions that it limits.
	slices.SortStableFunc(missing, func(a, b acl.Binding) int { return cmp.Compare(a.Permission, b.Permission) })
	slices.SortStableFunc(unlisted, func(a, b acl.Binding) int { return cmp.Compare(b.Permission, a.Permission) })
	p.proposal.CreatedACLs, p.proposal.DeletedACLs = missing, unlisted
	p.changeACLs(Create, p.phaseOfACLs(missing), missing, client.CreateACLs)
	p.changeACLs(Delete, revoking, unlisted, client.DeleteACLs)
	return nil
}

// resourceName is empty for the cluster, whose fixed name could begin with a team's prefix.
func resourceName(b acl.Binding) string {
	if b.Type == acl.Cluster {
		return ""
	}
	return b.Name
}

// aclsPerRequest keeps a request well below the limits of a controller.
const aclsPerRequest = 1000

// phaseOfACLs lets new ACLs come first, unless they may keep the caller from making the other changes.
func (p *Plan) phaseOfACLs(missing []acl.Binding) phase {
	self := "User:" + p.options.Self
	mayBeSelf := func(principal string) bool { return p.options.Self == "" || overlap(principal, self) }
	switch {
	case len(missing) == 0, p.options.Unattended, p.brokers().isSuperUser(self):
	case p.brokers().mayAllowEveryone(), slices.ContainsFunc(deniedPrincipals(missing...), mayBeSelf):
		return creatingRiskyACLs
	}
	return creatingACLs
}

// overlap tells whether one user can match both principals.
func overlap(a, b string) bool {
	many := func(principal string) bool {
		return principal == acl.Everyone || strings.HasPrefix(principal, acl.GroupType)
	}
	return a == b || many(a) || many(b)
}

func deniedPrincipals(all ...acl.Binding) (principals []string) {
	for _, b := range all {
		if b.Permission == acl.Deny {
			principals = append(principals, b.Principal)
		}
	}
	return principals
}

// warnOfClosing is for a caller who has rights only by allow.everyone.if.no.acl.found.
func (p *Plan) warnOfClosing(current, missing []acl.Binding) {
	if len(missing) > aclsPerRequest && p.brokers().mayAllowEveryone() {
		p.warnf("the new ACLs need several requests. Between these requests, a resource that had no ACL may be closed to some of its users")
	}
	onCluster := func(b acl.Binding) bool { return b.Type == acl.Cluster }
	if p.options.Unattended || slices.ContainsFunc(current, onCluster) || !slices.ContainsFunc(missing, onCluster) {
		return
	}
	if !p.brokers().isSuperUser("User:" + p.options.Self) {
		p.warnf("the first ACL of the cluster closes it to everyone else except super users. Check that you and the brokers keep your rights")
	}
}

const waitsForDenial = "it waits for an ACL that was not created, and that may deny this principal something"

// creatable returns the ACLs that are valid, and safe without those that are not. It refuses the others.
func (p *Plan) creatable(missing []acl.Binding) []acl.Binding {
	valid := p.refuseACLs(missing, neverMatches)
	if complete := len(valid) == len(missing) && !p.manifest.rejected.acls; complete || !p.options.Unattended {
		return valid
	}
	return p.refuseACLs(valid, func(b acl.Binding) string {
		switch {
		case p.brokers().mayAllowEveryone():
			return "it waits for the ACL that has a mistake, because the first ACL of a resource closes it to all others"
		case b.Permission == acl.Allow && p.lacksDenial(b.Principal):
			return waitsForDenial
		}
		return ""
	})
}

// lacksDenial tells whether an ACL that was not created may have limited a principal.
func (p *Plan) lacksDenial(principal string) bool {
	limits := func(denied string) bool { return overlap(denied, principal) }
	return slices.ContainsFunc(p.missingDenials, limits) && !p.brokers().isSuperUser(principal)
}

// refuseACLs refuses those for which there is a reason, and returns the rest.
func (p *Plan) refuseACLs(all []acl.Binding, reasonFor func(acl.Binding) string) (rest []acl.Binding) {
	for _, b := range all {
		if reason := reasonFor(b); reason != "" {
			p.refuse(Change{Action: Create, Kind: "acl", Name: b.String()}, reason)
			p.missingDenials = append(p.missingDenials, deniedPrincipals(b)...)
		} else {
			rest = append(rest, b)
		}
	}
	return rest
}

// neverMatches tells what is wrong with an ACL that brokers would accept.
func neverMatches(b acl.Binding) string {
	switch {
	case !acl.ValidHost(b.Host):
		return "host takes an IP address, or a network such as 10.0.0.0/8. A host name would match no client"
	case b.Type == acl.User && b.Name != acl.Wildcard && !strings.Contains(b.Name, ":"):
		return "tokensOf takes a principal, such as User:" + b.Name
	}
	return ""
}

// changeACLs sends many in one request: the first ACL of a resource may close it to all others.
func (p *Plan) changeACLs(action string, when phase, all []acl.Binding, send func(context.Context, *kgo.Client, []acl.Binding) ([]error, error)) {
	for some := range slices.Chunk(all, aclsPerRequest) {
		s := step{phase: when, run: unvalidated(func(ctx context.Context) error {
			errs, err := send(ctx, p.options.Client, some)
			return cmp.Or(err, cmp.Or(errs...))
		})}
		for _, b := range some {
			s.changes = append(s.changes, &Change{Action: action, Kind: "acl", Name: b.String(), Warning: p.lockOut(action, b)})
		}
		if action == Create {
			s.denials = deniedPrincipals(some...)
		}
		p.steps = append(p.steps, s)
	}
}

// lockOut returns the warning for a change that takes a right from the caller or the brokers.
func (p *Plan) lockOut(action string, b acl.Binding) string {
	switch takes := (action == Delete) == (b.Permission == acl.Allow); {
	case takes && (b.Principal == "User:"+p.options.Self || b.Principal == "User:*"):
		return "you may lose this right yourself"
	case takes && b.Type == acl.Cluster && (b.Operation == kmsg.ACLOperationClusterAction || b.Operation == kmsg.ACLOperationAll):
		return "a broker with this principal needs this right, unless it is a super user"
	}
	return ""
}

func (m *Manifest) exportACLs(ctx context.Context, o Options) error {
	all, err := client.ListACLs(ctx, o.Client)
	if err == nil {
		all, err = m.omitMirroredACLs(ctx, o, all)
	}
	m.ACLs = section[ACL]{}
	entries := map[acl.Binding]int{}
	for _, b := range all {
		operation, denies := strings.ReplaceAll(strings.ToLower(b.Operation.String()), "_", "-"), b.Permission == acl.Deny
		b.Operation, b.Permission = 0, 0
		if _, ok := entries[b]; !ok {
			entries[b], m.ACLs = len(m.ACLs), append(m.ACLs, aclOf(b))
		}
		if a := &m.ACLs[entries[b]]; denies {
			a.Deny = append(a.Deny, operation)
		} else {
			a.Allow = append(a.Allow, operation)
		}
	}
	return err
}

// aclOf returns the entry of a binding without its operation.
func aclOf(b acl.Binding) ACL {
	a := ACL{Principal: b.Principal, Cluster: b.Type == acl.Cluster}
	if b.Host != acl.Wildcard {
		a.Host = b.Host
	}
	if b.Pattern == acl.Prefixed {
		b.Name += "*"
	} else {
		a.Literal = b.Name != acl.Wildcard && strings.HasSuffix(b.Name, "*")
	}
	if name := a.names()[b.Type]; name != nil {
		*name = b.Name
	}
	return a
}
