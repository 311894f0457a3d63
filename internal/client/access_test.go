package client

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/acl"
)

func TestExplainNamesWhatDecides(t *testing.T) {
	binding := func(principal string, p acl.Permission, t acl.ResourceType, name, host string) acl.Binding {
		return acl.Binding{Principal: principal, Permission: p, Type: t, Name: name, Pattern: acl.Literal, Host: host, Operation: acl.All}
	}
	all := []acl.Binding{
		binding("Group:staff", acl.Allow, acl.Topic, "pay", "*"), binding("Group:interns", acl.Deny, acl.Topic, "pay", "*"),
		binding("User:ops", acl.Allow, acl.Cluster, acl.ClusterName, "*"), binding("User:ann", acl.Allow, acl.Topic, "near", "10.0.0.1"),
	}
	for _, c := range []struct {
		user, groups string
		op           acl.Operation
		topic        string
		claim        bool
		want         string
	}{
		{"ann", "Group:staff", acl.Read, "pay", true, "allowed " + all[0].String() + " []"},
		{"ann", "staff interns", acl.Read, "pay", true, "denied " + all[1].String() + " []"},
		{"admin", "interns", acl.Read, "pay", true, "allowed a super user"},
		{"ops", "interns", acl.Delete, "pay", true, "allowed " + all[2].String()},
		{"ann", "staff", acl.Read, "pay", false, "denied no ACL allows it [the groups do not count"},
		{"Group:staff", "", acl.Read, "pay", false, "denied"},
		{"ann", "", acl.Read, "near", true, "denied no ACL allows it [near has ACLs for certain IP addresses"},
	} {
		access := newAccess(all, authorizerSettings{superUsers: []string{"User:admin"}, groups: c.claim, openKnown: true, superUsersKnown: true})
		e := access.Explain(Member(c.user, strings.Fields(c.groups)), c.op, acl.Topic, c.topic)[0]
		if got := fmt.Sprintf("%s %s %v", e.Result(), e.Reason(), e.Doubts); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestDeletedDenialOfAGroupExposesRecords(t *testing.T) {
	allowed := acl.Binding{Principal: "Group:staff", Permission: acl.Allow, Type: acl.Topic, Name: "pay", Pattern: acl.Literal, Host: "*", Operation: acl.All}
	denied := allowed
	denied.Principal, denied.Permission = "Group:interns", acl.Deny
	got := aclChange{[]acl.Binding{allowed, denied}, []acl.Binding{denied}}.exposures(map[string]string{"pay": "pay"}, false)
	if !strings.Contains(fmt.Sprint(got), "Group:staff as a member of interns") {
		t.Error(got)
	}
}
