package client

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/fetch"
)

// authorizerSettings are the configs of the brokers that decide beside the ACLs.
type authorizerSettings struct {
	superUsers []string
	open       bool // allow.everyone.if.no.acl.found
	groups     bool // a claim is set
	ottla      bool // a broker has answered that runs Ottla
	// Brokers list these keys only if they are set, and Apache Kafka hides their values.
	openKnown, superUsersKnown bool
	err                        error
}

func readAuthorizerSettings(ctx context.Context, cl *kgo.Client) (s authorizerSettings) {
	ctx, cancel := estimateContext(ctx) // a broker may be silent
	defer cancel()
	const superUsers, durability = "super.users", "ottla.durability"
	meta, err := MetadataOf(ctx, cl, []string{})
	if err != nil {
		return authorizerSettings{err: err}
	}
	var brokers []string
	for _, id := range BrokerIDs(meta) {
		brokers = append(brokers, strconv.Itoa(int(id)))
	}
	keys, hidden := []string{allowEveryone, superUsers, config.GroupsClaim, durability}, map[string]bool{}
	s.err = eachConfig(ctx, cl, kmsg.ConfigResourceTypeBroker, brokers, keys, func(_ string, c describedConfig) {
		hidden[c.Name] = hidden[c.Name] || c.IsSensitive
		switch value := Deref(c.Value); c.Name {
		case allowEveryone:
			s.open = s.open || IsTrue(value)
		case config.GroupsClaim:
			s.groups = s.groups || value != ""
		case durability:
			s.ottla = s.ottla || value != ""
		case superUsers:
			for principal := range strings.SplitSeq(value, ";") {
				s.superUsers = append(s.superUsers, strings.TrimSpace(principal))
			}
		}
	})
	s.openKnown, s.superUsersKnown = s.err == nil && !hidden[allowEveryone], s.err == nil && !hidden[superUsers]
	return s
}

// IneffectiveACLs warns of the bindings that can match nobody.
func IneffectiveACLs(ctx context.Context, cl *kgo.Client, bindings []acl.Binding) (all Warnings) {
	if !slices.ContainsFunc(bindings, func(b acl.Binding) bool { return b.WhyNobody(false) != "" }) {
		return nil
	}
	s, w := readAuthorizerSettings(ctx, cl), Warning{Code: ACLMatchesNobody}
	if s.err == nil && !s.ottla { // a plugin of Apache Kafka may have any kind of principal
		return nil
	}
	for _, b := range bindings {
		if why := b.WhyNobody(s.groups || s.err != nil); why != "" {
			all = append(all, w.Saying("the ACL %s can match nobody: %s", b, why))
		}
	}
	return all
}

// Access decides as the authorizer of a cluster does.
type Access struct {
	authorizer *acl.Authorizer // nil if the cluster has none
	bindings   []acl.Binding
	settings   authorizerSettings
}

// ReadAccess needs Describe on the cluster. Without DescribeConfigs its answers have doubts.
func ReadAccess(ctx context.Context, cl *kgo.Client) (*Access, error) {
	bindings, err := ListACLs(ctx, cl)
	if IsCode(err, kerr.SecurityDisabled) {
		return &Access{}, nil
	}
	if err != nil {
		return nil, err
	}
	return newAccess(bindings, readAuthorizerSettings(ctx, cl)), nil
}

func newAccess(bindings []acl.Binding, s authorizerSettings) *Access {
	a := &Access{&acl.Authorizer{SuperUsers: s.superUsers, AllowIfNoACL: s.open}, bindings, s}
	a.authorizer.Load(slices.Values(bindings))
	return a
}

// Explanation is a decision with its reason.
type Explanation struct {
	acl.Decision
	// Doubts say why the cluster may decide otherwise.
	Doubts []string
}

// Explain decides one operation. For acl.All it decides each that the type of resource has.
func (a *Access) Explain(user acl.Caller, op acl.Operation, t acl.ResourceType, name string) (all []Explanation) {
	for each := acl.Read; each <= acl.TwoPhaseCommit; each++ {
		if each == op || op == acl.All && acl.Supported(t)&(1<<each) != 0 {
			all = append(all, a.explain(acl.Decision{Caller: user, Operation: each, Type: t, Name: name}))
		}
	}
	return all
}

func (a *Access) explain(d acl.Decision) Explanation {
	if a.authorizer == nil {
		d.Verdict = acl.Verdict{Allowed: true, Rule: "NoAuthorizer"}
		return Explanation{Decision: d}
	}
	var doubts []string
	user := d.Caller
	if user.Groups != "" && a.settings.err == nil && !a.settings.groups {
		user.Groups = ""
		if strings.HasPrefix(user.Principal, acl.GroupType) {
			user.Principal = acl.Everyone
		}
		doubts = append(doubts, "the groups do not count, because no broker has "+config.GroupsClaim)
	}
	d.Verdict = a.authorizer.Explain(user, d.Operation, d.Type, d.Name)
	// These rights on the cluster hold for each topic, also against a denial.
	if d.Type == acl.Topic && !d.Allowed && (d.Operation == acl.Create || d.Operation == acl.Delete) {
		if wide := a.authorizer.Explain(user, d.Operation, acl.Cluster, acl.ClusterName); wide.Allowed {
			d.Verdict = wide
		}
	}
	return Explanation{d, append(doubts, a.doubts(d)...)}
}

func (a *Access) doubts(d acl.Decision) (all []string) {
	switch s := a.settings; {
	case s.err != nil:
		all = append(all, "the super users, the claim for groups and "+allowEveryone+" are not known: "+Explain(s.err))
	case !d.Allowed && (!s.superUsersKnown || !s.openKnown):
		all = append(all, "the brokers hide their super users or "+allowEveryone+", which may allow it")
	}
	forHost := func(b acl.Binding) bool { return b.Type == d.Type && b.Host != acl.Wildcard && b.Covers(d.Name) }
	if !d.Host.IsValid() && slices.ContainsFunc(a.bindings, forHost) {
		all = append(all, fmt.Sprintf("%s has ACLs for certain IP addresses, which were not checked. Give the user's address to include them", d.Name))
	}
	return all
}

// Result is "allowed" or "denied".
func (e Explanation) Result() string {
	if e.Allowed {
		return "allowed"
	}
	return "denied"
}

// Reason names the ACL or the rule that decides.
func (e Explanation) Reason() string {
	switch e.Rule {
	case "MatchingAcl":
		return e.ACL.String()
	case "SuperUser":
		return "a super user may do everything"
	case "DefaultAllow":
		return "the resource has no ACL, and " + allowEveryone + " is true"
	case "NoAuthorizer":
		return "the cluster has no authorizer"
	}
	return "no ACL allows it"
}

// DoubtsOf returns those of some explanations, each once.
func DoubtsOf(all []Explanation) (doubts []string) {
	for _, e := range all {
		doubts = append(doubts, e.Doubts...)
	}
	slices.Sort(doubts)
	return slices.Compact(doubts)
}

// RunAs is the ottla.run.as of a topic or a group, for a command that writes in that user's place.
type RunAs struct {
	// access is nil, and User has no principal, if they cannot be read. Whoever may not read them is no administrator.
	access *Access
	User   acl.Caller
}

// ReadRunAs reads the user of a topic or a group, and the ACLs.
func ReadRunAs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, name string) (r RunAs, err error) {
	r.access, err = ReadAccess(ctx, cl)
	if IsCode(err, kerr.ClusterAuthorizationFailed) || r.Open() {
		return r, nil
	}
	if err != nil {
		return r, fetch.MayPass(err)
	}
	text, err := ConfigValue(ctx, cl, kind, name, config.RunAs)
	if err != nil && !IsCode(err, kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed) {
		return r, fetch.MayPass(err)
	}
	r.User, _ = acl.ParseCaller(text) // it is empty if the user is unknown
	return r, nil
}

// Open tells that the cluster has no authorizer.
func (r RunAs) Open() bool { return r.access != nil && r.access.authorizer == nil }

// DeniesWrite reports whether the user is known, and may not write to a topic.
func (r RunAs) DeniesWrite(topic string) bool {
	return r.User.Principal != "" && r.access.settings.ottla && !r.access.authorizer.Probe(r.User, acl.Write, acl.Topic, topic)
}
