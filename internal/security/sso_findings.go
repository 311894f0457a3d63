package security

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// People returns nil if o is nil.
func (o *SSO) People() *acl.People {
	if o == nil {
		return nil
	}
	return &acl.People{Issuer: o.Issuer, NameClaim: o.nameClaim, GroupsSources: o.groupsSources, OtherClients: slices.Sorted(slices.Values(o.otherClients))}
}

// Identify tells a caller whom this node takes it for.
func (n *Node) Identify(c acl.Caller) *acl.Identity {
	who := n.Authorizer.Identify(c)
	who.GroupsClaim, who.People = n.static.Security.GroupsClaim, n.SSO.People()
	if !c.Groups.Incomplete() {
		return who
	}
	cause := "this broker lacks " + config.GroupsClaim
	if who.GroupsClaim != "" {
		cause = fmt.Sprintf("the identity provider has not listed them in the claim %q", who.GroupsClaim)
	}
	who.GroupsUnknown = "Your groups are unknown, because " + cause + ". So the denials of all groups apply to you."
	if n.SSO != nil && strings.HasPrefix(c.Principal, acl.PersonPrefix) {
		who.GroupsUnknown += " You may be in no group or in too many, or your login may lack one of the scopes " + strings.Join(n.SSO.Scopes, ",") +
			". The operator finds the details in the log of the nodes."
	}
	return who
}

// PeopleFindings names the ACLs that may miss people. otherBroker is a broker with other settings, or nil.
func (n *Node) PeopleFindings(img *metadata.Image, otherBroker *metadata.Broker) []health.Finding {
	var why string
	remedy := "give all brokers the same ottla.sso.* settings"
	switch {
	case n.SSO == nil:
		why = "it has no " + config.SSOIssuer
	case otherBroker != nil:
		why = fmt.Sprintf("broker %d has another %s, %s or %s", otherBroker.ID, config.SSONameClaim, config.SSOOtherClients, config.SSOGroupsSources)
	case slices.ContainsFunc(n.SSO.groupsSources, n.SSO.isWrong):
		wrong := n.SSO.groupsSources[slices.IndexFunc(n.SSO.groupsSources, n.SSO.isWrong)]
		why = fmt.Sprintf("%s names %s, but a person's groups were missing there; people without the claim now get the denials of all groups", config.SSOGroupsSources, wrong)
		remedy = "correct that setting, or let the provider put the groups into that token. Then restart the brokers"
	default:
		return n.unconfirmedGroups(img)
	}
	count, example := 0, ""
	for record := range img.ACLs() {
		b := Binding(record)
		if _, forGroup := b.Group(); b.ForPerson() || forGroup && b.Permission == acl.Deny && n.SSO != nil {
			count, example = count+1, max(example, fmt.Sprintf("%.300s", b)) // a denial sorts last
		}
	}
	if count == 0 {
		return nil
	}
	return []health.Finding{{
		Code: health.ACLMissesPerson, Node: new(n.static.NodeID),
		Message: fmt.Sprintf("%d of the ACLs may miss people on node %d, because %s", count, n.static.NodeID, why),
		Detail:  example, Remedy: remedy,
	}}
}

// unconfirmedGroups is for a provider that sends a client no groups at all. Each member of a denied
// group then looks like a person who is in no group, and no login contradicts that.
func (n *Node) unconfirmedGroups(img *metadata.Image) []health.Finding {
	kinds := n.SSO.history.unconfirmed(n.SSO.Now())
	if kinds == nil {
		return nil
	}
	for record := range img.ACLs() {
		b := Binding(record)
		if _, forGroup := b.Group(); forGroup && b.Permission == acl.Deny {
			return []health.Finding{{
				Code: health.GroupsUnconfirmed, Node: new(n.static.NodeID),
				Message: fmt.Sprintf("no recent login through %s has shown node %d any groups, so the denials of groups may miss people", kinds[0], n.static.NodeID),
				Remedy:  "let a member of a group log in the same way. If the login shows no groups, let the provider send them",
			}}
		}
	}
	return nil
}
