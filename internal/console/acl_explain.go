package console

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/client/display"
)

// explainAccess is ottla acl explain.
func (c *call) explainAccess() error {
	c.panel.Form = &form{URL: Path + "access", Method: http.MethodGet, Button: "Explain", Fields: c.filled([]field{
		{Name: "who", Label: "User", Hint: "alice", Required: true},
		{Name: "member-of", Label: "Member of", Hint: "one group a line", Type: textarea},
		{Name: "on-type", Label: "Resource type", Choices: aclTypes},
		{Name: "on", Label: "Resource", Hint: "orders"},
		{Name: "from", Label: "From the IP address", Hint: "one that no ACL names"},
	})}
	if c.value("who") == "" {
		return nil
	}
	q, err := c.typedQuestion()
	if err != nil {
		return err
	}
	c.panel.Command = explainHint(q)
	access, err := client.ReadAccess(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	all := access.Explain(q.Caller, acl.All, q.Type, q.Name)
	t := newTableData("OPERATION", "RESULT", "BECAUSE")
	for _, e := range all {
		t.add(textCell(e.Operation.String()), stateCell(e.Result()), textCell(e.Reason()))
	}
	c.addTable(t)
	c.panel.Warnings = client.DoubtsOf(all)
	return nil
}

func (c *call) typedQuestion() (q acl.Decision, err error) {
	var groups []string
	for line := range strings.Lines(c.value("member-of")) {
		groups = append(groups, strings.TrimSpace(line))
	}
	q.Caller = client.Member(strings.TrimSpace(c.value("who")), groups)
	q.Type, q.Name = acl.Topic+acl.ResourceType(slices.Index(aclTypes, c.value("on-type"))), strings.TrimSpace(c.value("on"))
	if from := strings.TrimSpace(c.value("from")); from != "" {
		if q.Host, err = netip.ParseAddr(from); err != nil {
			return q, errors.New("give one IP address, or none")
		}
	}
	switch {
	case q.Type < acl.Topic:
		return q, errors.New("choose a resource type")
	case q.Type == acl.Cluster:
		q.Name = acl.ClusterName
	case q.Name == "" || strings.HasSuffix(q.Name, "*"):
		return q, errors.New("give the whole name of a resource, without *, because the answer may differ for each name")
	case q.Type == acl.User:
		q.Name = client.PrincipalOf(q.Name)
	}
	return q, nil
}

func explainHint(q acl.Decision) string {
	flags := []string{"--" + aclTypes[q.Type-acl.Topic] + "=" + q.Name}
	if q.Type == acl.Cluster {
		flags[0] = "--cluster"
	}
	for name := range q.Groups.Names() {
		flags = append(flags, "--member-of="+name)
	}
	if q.Host.IsValid() {
		flags = append(flags, "--host="+q.Host.String())
	}
	return display.ShellLine(arguments("acl explain", flags, []string{q.Principal}))
}
