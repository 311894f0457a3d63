package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/client"
)

var rightsLink = link{Text: "See your rights", URL: Path + "me"}

// me shows the user as the cluster sees them.
func (v *visit) me() { v.addPanel("", "", (*call).showIdentity) }

func (c *call) showIdentity() error {
	who, err := client.WhoAmI(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	if who == nil {
		c.showOwnLogin()
		return nil
	}
	groups := textCell(cmp.Or(strings.Join(who.Groups, ", "), "none")).unknownIf(who.GroupsUnknown != "" && len(who.Groups) == 0)
	c.addFacts([]fact{{"NAME", textCell(who.Principal)}, {"GROUPS", groups}})
	c.panel.Warnings = unknownGroups(who)
	switch {
	case who.Unrestricted:
		c.addText("The cluster has no authorizer, so every client may do everything.")
	case who.SuperUser:
		c.addText("You are a super user, and may do everything.")
	default:
		c.addOwnACLs(who)
	}
	return nil
}

func (v *visit) addOwnACLs(who *client.Identity) {
	slices.SortStableFunc(who.ACLs, func(a, b acl.Binding) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name)) })
	t := newTableData("GIVEN TO", "PERMISSION", "OPERATION", "TYPE", "RESOURCE", "HOST")
	for _, b := range who.ACLs {
		t.add(aclCells(b)...)
	}
	p := v.add("ACLs that apply to you", nil, v.table(t))
	if who.HiddenACLs > 0 {
		p.Blocks = append(p.Blocks, block{Text: "Further ACLs that apply to you: " + count(who.HiddenACLs) + ". The broker does not list a denial of a name that you may not see, and it shortens a long list."})
	}
	if who.AllowIfNoACL {
		p.Blocks = append(p.Blocks, block{Text: "You may also do everything with a resource for which nobody has an ACL."})
	}
	p.Footnote = "A denial wins over any ACL that allows. The console leaves out the pages and forms that you have no right to use."
}

// showOwnLogin shows what is known without the answer of a broker.
func (c *call) showOwnLogin() {
	var rights []string
	operations := client.PossibleOperations(c.ctx, c.kafka, acl.Cluster, acl.ClusterName)
	for op := acl.Read; op <= acl.TwoPhaseCommit; op++ {
		if operations&acl.Supported(acl.Cluster)&(1<<op) != 0 {
			rights = append(rights, op.String())
		}
	}
	c.addFacts([]fact{
		{"NAME", textCell(c.shownAs).unknownIf(c.shownAs == "")}, {"GROUPS", textCell(strings.Join(slices.Collect(c.user.Groups.Names()), ", "))},
		{"RIGHTS ON THE CLUSTER", textCell(strings.Join(rights, ", ")).unknownIf(operations == client.AnyOperation || operations == 0)},
	})
	c.addText("The broker does not tell a client its name and its ACLs. An administrator can look them up with 'ottla acl list'.")
}

// warnOfUnknownGroups leaves errors to the other panels of the page.
func (v *visit) warnOfUnknownGroups() {
	if v.Node != nil && !v.user.Groups.Incomplete() {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, summaryTime)
	defer cancel()
	cl, err := v.cluster.Connect(ctx)
	if err != nil {
		return
	}
	defer cl.Close()
	if who, err := client.WhoAmI(ctx, cl); err == nil && who != nil && who.GroupsUnknown != "" {
		p := v.add("", nil)
		p.Warnings, p.Links = unknownGroups(who), []link{rightsLink}
	}
}

func unknownGroups(who *client.Identity) []string {
	if who.GroupsUnknown == "" {
		return nil
	}
	return []string{who.GroupsUnknown}
}
