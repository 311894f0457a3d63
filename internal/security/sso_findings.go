package security

import (
	"fmt"
	"slices"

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
	return &acl.People{NameClaim: o.nameClaim, OtherClients: slices.Sorted(slices.Values(o.otherClients))}
}

// Identify tells a caller whom this node takes it for.
func (n *Node) Identify(c acl.Caller) *acl.Identity {
	who := n.Authorizer.Identify(c)
	if who.People = n.SSO.People(); !c.Groups.Incomplete() {
		return who
	}
	cause := "this broker lacks " + config.GroupsClaim
	if claim := n.static.Security.GroupsClaim; claim != "" {
		cause = fmt.Sprintf("the identity provider has not listed them in the claim %q", claim)
	}
	who.GroupsUnknown = "Your groups are unknown, because " + cause + ". So the denials of all groups apply to you."
	if (acl.Binding{Principal: c.Principal}).ForPerson() {
		who.GroupsUnknown += " The log of the nodes has the details. If you are in no group, ask the operator to set " + config.SSOGroupsSources + "."
	}
	return who
}

// PeopleFindings names the ACLs for people that do not hold. otherBroker is one with other settings, or nil.
func (n *Node) PeopleFindings(img *metadata.Image, otherBroker *metadata.Broker) []health.Finding {
	why := "it has no " + config.SSOIssuer
	if n.SSO != nil && otherBroker == nil {
		return nil
	} else if n.SSO != nil {
		why = fmt.Sprintf("broker %d has another %s or %s", otherBroker.ID, config.SSONameClaim, config.SSOOtherClients)
	}
	count, example := 0, ""
	for record := range img.ACLs() {
		if b := Binding(record); b.ForPerson() {
			count, example = count+1, max(example, fmt.Sprintf("%.300s", b)) // a denial sorts last
		}
	}
	if count == 0 {
		return nil
	}
	return []health.Finding{{
		Code: health.ACLMissesPerson, Node: new(n.static.NodeID),
		Message: fmt.Sprintf("%d of the ACLs name people whom node %d may know by another name, because %s", count, n.static.NodeID, why),
		Detail:  example, Remedy: "give all brokers the same keys ottla.sso.*",
	}}
}
