package cli

import (
	"context"
	"net/netip"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// shownDecision is a client.Explanation with the names of the output.
type shownDecision struct {
	Operation acl.Operation    `json:"operation"`
	Type      acl.ResourceType `json:"resource_type"`
	Name      string           `json:"resource"`
	Allowed   bool             `json:"allowed"`
	Rule      string           `json:"rule"`
	Reason    string           `json:"reason"`
	ACL       *shownACL        `json:"acl,omitempty"`
	Doubts    []string         `json:"doubts,omitempty"`
}

func (a *App) aclExplain(l *link) *cobra.Command {
	f := &aclFlags{}
	var groups []string
	cmd := &cobra.Command{
		Use:   "explain PRINCIPAL",
		Short: "Tell whether a user may do something, and which ACL decides",
		Long: "Decide as the brokers do, for one user and the resources that you name. Without --operation each operation is shown.\n" +
			"The cluster knows a user's groups only from a token, so give them with --member-of.",
		Args: usageArgs(cobra.ExactArgs(1)),
		Example: example(`
ottla acl explain alice --topic orders
ottla acl explain ann --member-of billing --member-of interns --operation read --topic payroll`),
		RunE: func(cmd *cobra.Command, args []string) error {
			questions, err := f.questions(client.Member(args[0], groups))
			if err != nil {
				return err
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error { return a.explainAccess(ctx, cl, questions) })
		},
	}
	flags := cmd.Flags()
	f.add(flags)
	flags.StringArrayVar(&groups, "member-of", nil, "`group` in the user's token (repeatable)")
	flags.Lookup("topic").Usage = "topic `name` (repeatable)"
	flags.Lookup("group").Usage = "`id` of a consumer or share group (repeatable)"
	flags.Lookup("transactional-id").Usage = "transactional `id` (repeatable)"
	flags.Lookup("host").Usage = "IP `address` of the user (default: one that no ACL names)"
	return cmd
}

// questions returns a decision without a verdict for each resource and operation.
func (f *aclFlags) questions(user acl.Caller) (all []acl.Decision, err error) {
	if err := f.checkEmpty(); err != nil {
		return nil, err
	}
	if len(f.hosts) > 0 {
		if user.Host, err = netip.ParseAddr(f.hosts[0]); err != nil || len(f.hosts) > 1 {
			return nil, usagef("--host takes one IP address")
		}
	}
	if len(f.operations) == 0 {
		f.operations = []string{"all"}
	}
	for _, b := range f.resources() {
		if _, wide := b.Prefix(); wide || b.Name == "" {
			return nil, usagef("give the whole name of a resource, without *, because the answer may differ for each name")
		}
		ops, err := f.operationsOn(b.Type)
		if err != nil {
			return nil, err
		}
		for _, op := range ops {
			all = append(all, acl.Decision{Caller: user, Operation: op, Type: b.Type, Name: b.Name})
		}
	}
	if len(all) == 0 {
		return nil, usagef("name a resource: --topic, --group, --transactional-id or --cluster")
	}
	return all, nil
}

func (a *App) explainAccess(ctx context.Context, cl *kgo.Client, questions []acl.Decision) error {
	access, err := client.ReadAccess(ctx, cl)
	if err != nil {
		return err
	}
	var all []client.Explanation
	for _, q := range questions {
		all = append(all, access.Explain(q.Caller, q.Operation, q.Type, q.Name)...)
	}
	shown, t := []shownDecision{}, newTable("OPERATION", "TYPE", "RESOURCE", "RESULT", "BECAUSE")
	for _, e := range all {
		shown = append(shown, shownDecision{e.Operation, e.Type, e.Name, e.Allowed, e.Rule, e.Reason(), (*shownACL)(e.ACL), e.Doubts})
		t.row(e.Operation, e.Type, e.Name, e.Result(), e.Reason())
	}
	for _, doubt := range client.DoubtsOf(all) {
		a.Notef("ottla: warning: %s", doubt)
	}
	return a.Print(map[string]any{"principal": questions[0].Principal, "decisions": shown}, t.write)
}
