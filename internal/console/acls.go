package console

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/client/display"
)

// The choices are in the order of their numbers. Types and operations are named as in ottla acl.
var (
	aclTypes      = []string{"topic", "group", "cluster", "transactional-id", "token", "tokens-of"}
	aclPatterns   = []string{"literal", "prefixed"}
	aclOperations = []string{
		"all", "read", "write", "create", "delete", "alter", "describe", "cluster-action", "describe-configs", "alter-configs",
		"idempotent-write", "create-tokens", "describe-tokens", "two-phase-commit",
	}
	aclFields = []field{
		{Name: "name", Label: "Principal", Hint: "alice, Group:billing, or * for all", Required: true}, {Name: "permission", Label: "Permission", Choices: []string{"allow", "deny"}},
		{Name: "operation", Label: "Operation", Choices: aclOperations, Value: "read"}, {Name: "type", Label: "Resource type", Choices: aclTypes},
		{Name: "resource", Label: "Resource", Hint: "orders, or * for all"}, {Name: "pattern", Label: "Pattern", Choices: aclPatterns},
		{Name: "host", Label: "From the IP address or network", Hint: "any"},
	}
	idField = field{Name: "id", Label: "id", Type: hidden, Required: true}
)

// idOf names a row. Its own texts would not come back from a form byte for byte.
func idOf(texts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", texts))
	return hex.EncodeToString(sum[:16])
}

func aclID(b acl.Binding) string {
	return idOf(b.Principal, b.Host, b.Name, fmt.Sprintf("%d %d %d %d", b.Type, b.Pattern, b.Operation, b.Permission))
}

func (c *call) showACLs() error {
	bindings, err := client.ListACLs(c.ctx, c.kafka)
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && refusal.Code == kerr.SecurityDisabled.Code {
		c.addText("The cluster has no authorizer, so every client may do everything.")
		c.page.Actions = slices.DeleteFunc(c.page.Actions, func(f *form) bool { return f.ID == "create-acl" })
		return nil
	}
	if err != nil {
		return err
	}
	t := newTableData("PRINCIPAL", "PERMISSION", "OPERATION", "TYPE", "RESOURCE", "HOST", "")
	for _, b := range bindings {
		id := aclID(b)
		controls := controlsCell(link{Text: "Change", URL: Path + "acl?id=" + id}, "delete-acl", url.Values{"name": {visible(b.Principal)}, "id": {id}})
		t.add(append(aclCells(b), controls)...)
	}
	c.addTable(t)
	c.panel.Warnings = client.IneffectiveACLs(c.ctx, c.kafka, bindings).Lines()
	return nil
}

func aclCells(b acl.Binding) []cell {
	if b.Pattern == acl.Prefixed {
		b.Name += "*"
	}
	return []cell{textCell(b.Principal), stateCell(b.Permission.String()), textCell(b.Operation.String()), textCell(b.Type.String()), textCell(b.Name), textCell(b.Host)}
}

func (v *visit) editACL() {
	v.edit("change-acl", func(c *call) (url.Values, error) {
		_, b, err := c.findACL()
		return aclValues(b), err
	})
}

func aclValues(b acl.Binding) url.Values {
	if b.Check() != nil {
		return nil
	}
	return url.Values{
		"id": {aclID(b)}, "name": {b.Principal}, "permission": {strings.ToLower(b.Permission.String())}, "operation": {aclOperations[b.Operation-acl.All]},
		"type": {aclTypes[b.Type-acl.Topic]}, "resource": {b.Name}, "pattern": {aclPatterns[b.Pattern-acl.Literal]}, "host": {b.Host},
	}
}

// typedACL is the reverse of aclValues.
func (c *call) typedACL() (acl.Binding, error) {
	b := acl.Binding{
		Principal: client.PrincipalOf(strings.TrimSpace(c.name)), Name: strings.TrimSpace(c.value("resource")), Permission: acl.Allow,
		Host:      cmp.Or(strings.TrimSpace(c.value("host")), acl.Wildcard),
		Type:      acl.Topic + acl.ResourceType(slices.Index(aclTypes, c.value("type"))),
		Pattern:   acl.Literal + acl.PatternType(slices.Index(aclPatterns, c.value("pattern"))),
		Operation: acl.All + acl.Operation(slices.Index(aclOperations, c.value("operation"))),
	}
	if c.value("permission") == "deny" {
		b.Permission = acl.Deny
	}
	switch {
	case !acl.ValidHost(b.Host):
		return b, fmt.Errorf("%q is not an IP address, or a network such as 10.0.0.0/8. A host name would match no client", b.Host)
	case strings.HasSuffix(b.Name, "*") && (b.Name != acl.Wildcard || b.Pattern == acl.Prefixed):
		return b, errors.New(`* is not a wildcard within a name or a prefix. To match all names, enter only * and choose the pattern "literal". ` +
			`To match a prefix, leave out the * and choose the pattern "prefixed"`)
	case b.Type == acl.Cluster:
		b.Name = cmp.Or(b.Name, acl.ClusterName)
	case b.Type == acl.User && b.Name != acl.Wildcard && b.Name != "":
		b.Name = client.PrincipalOf(b.Name)
	}
	return b, b.Check()
}

// aclHint is empty if the command would take its flags for another ACL.
func aclHint(b acl.Binding, deletes bool) string {
	get := aclValues(b).Get
	command, resource := "acl "+get("permission"), "--"+get("type")+"="+b.Name
	switch literal := b.Pattern == acl.Literal; {
	case b.Check() != nil, literal && len(b.Name) > 1 && strings.HasSuffix(b.Name, "*"), !literal && b.Type == acl.Cluster, b.Host == "", strings.Contains(b.Host, ","):
		return ""
	case b.Type == acl.Cluster:
		resource = "--cluster"
	case !literal:
		resource += "*"
	}
	if deletes {
		command = "acl delete --permission=" + get("permission")
	}
	return display.ShellLine(arguments(command, []string{"--operation=" + get("operation"), resource, "--host=" + b.Host}, []string{b.Principal}))
}

// findACL returns all ACLs, and the one that the request names.
func (c *call) findACL() ([]acl.Binding, acl.Binding, error) {
	all, err := client.ListACLs(c.ctx, c.kafka)
	if i := slices.IndexFunc(all, func(b acl.Binding) bool { return aclID(b) == c.value("id") }); i >= 0 {
		return all, all[i], err
	}
	return nil, acl.Binding{}, cmp.Or(err, errors.New("this ACL no longer exists"))
}

func (c *call) createACL() error {
	b, err := c.typedACL()
	if err != nil {
		return err
	}
	c.panel.Command = aclHint(b, false)
	all, err := client.ListACLs(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	return c.replaceACLs(all, nil, []acl.Binding{b})
}

func (c *call) changeACL() error {
	b, invalid := c.typedACL()
	all, old, err := c.findACL()
	if err = cmp.Or(invalid, err); err != nil {
		return err
	}
	if b == old {
		c.addText("the ACL is unchanged")
		return nil
	}
	if create, remove := aclHint(b, false), aclHint(old, true); create != "" && remove != "" {
		c.panel.Command = create + " && " + remove
	}
	return c.replaceACLs(all, []acl.Binding{old}, []acl.Binding{b})
}

func (c *call) deleteACL() error {
	all, old, err := c.findACL()
	if err != nil {
		return err
	}
	c.panel.Command = aclHint(old, true)
	c.warn("This deletes one ACL: %s.", old)
	return c.replaceACLs(all, []acl.Binding{old}, nil)
}

// replaceACLs creates first, so that no client is refused in between.
func (c *call) replaceACLs(all, deleted, created []acl.Binding) error {
	after := slices.DeleteFunc(slices.Concat(all, created), func(b acl.Binding) bool { return slices.Contains(deleted, b) })
	if locksOut(c.user, all, after) {
		c.warn("You may lock yourself out: %s loses the right to see or change ACLs, unless it is a super user.", cmp.Or(c.user.Principal, "a principal that may be this console's"))
	}
	for _, w := range client.IneffectiveACLs(c.ctx, c.kafka, created) {
		c.warn("%s", w)
	}
	c.panel.Warnings = append(c.panel.Warnings, client.ACLNotes(c.ctx, c.kafka, created)...)
	c.warnOf(client.Proposal{CreatedACLs: created, DeletedACLs: deleted})
	if c.mustConfirm() {
		return nil
	}
	if created != nil {
		if errs, err := client.CreateACLs(c.ctx, c.kafka, created); err != nil || errs[0] != nil {
			return cmp.Or(err, errors.Join(errs...))
		}
		c.addText("created %s", created[0])
	}
	if deleted != nil {
		if errs, err := client.DeleteACLs(c.ctx, c.kafka, deleted); err != nil || errs[0] != nil {
			return cmp.Or(err, errors.Join(errs...))
		}
		c.addText("deleted %s", deleted[0])
	}
	return nil
}

// locksOut reports whether a user loses Alter or Describe on the cluster. A cluster does not
// tell its allow.everyone.if.no.acl.found, so both values count. A console without a login
// does not know its principal, so any does.
func locksOut(user User, before, after []acl.Binding) bool {
	callers := []acl.Caller{{Principal: user.Principal, Groups: user.Groups, Host: user.Addr}}
	for _, b := range slices.Concat(before, after) {
		if user.Principal == "" && b.Type == acl.Cluster {
			host := acl.Network(b.Host).Addr() // the zero address matches only the wildcard
			callers = append(callers, acl.Caller{Principal: b.Principal, Host: host})
		}
	}
	for _, open := range []bool{false, true} {
		old, changed := &acl.Authorizer{AllowIfNoACL: open}, &acl.Authorizer{AllowIfNoACL: open}
		old.Load(slices.Values(before))
		changed.Load(slices.Values(after))
		for _, c := range callers {
			if lost := old.Operations(c, acl.Cluster, acl.ClusterName) &^ changed.Operations(c, acl.Cluster, acl.ClusterName); lost&(1<<acl.Alter|1<<acl.Describe) != 0 {
				return true
			}
		}
	}
	return false
}
