package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// shownACL is an acl.Binding with the names of the output.
type shownACL struct {
	Type       acl.ResourceType `json:"resource_type"`
	Name       string           `json:"resource"`
	Pattern    acl.PatternType  `json:"pattern"`
	Principal  string           `json:"principal"`
	Host       string           `json:"host"`
	Operation  acl.Operation    `json:"operation"`
	Permission acl.Permission   `json:"permission"`
}

func (a *App) acl() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl",
		Short: "Allow, deny, list, delete and explain access to topics, groups and the cluster",
		Long: "A principal without a type is a user: alice is User:alice, and '*' is every user. Group:NAME are the members of a group.\n" +
			"A resource name that ends with * is a prefix, and '*' alone is every name. A denial wins over an allowance.",
		Args: usageArgs(cobra.NoArgs),
		RunE: needCommand,
		Example: example(`
ottla acl allow alice --producer --topic orders
ottla acl list --topic orders`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.aclCreate(l, "Allow", acl.Allow), a.aclCreate(l, "Deny", acl.Deny), a.aclList(l), a.aclDelete(l), a.aclExplain(l))
	return cmd
}

func (a *App) aclCreate(l *link, verb string, permission acl.Permission) *cobra.Command {
	f, name := &aclFlags{}, strings.ToLower(verb)
	cmd := &cobra.Command{
		Use:   name + " PRINCIPAL…",
		Short: verb + " operations on resources",
		Long: verb + ` operations on topics, groups or other resources. A PRINCIPAL is a user, such as
bob or User:bob, or a group of your identity provider, such as Group:payments.

A denial wins over any ACL that allows the operation. 'ottla acl explain' shows which ACL
decides a request.`,
		Args:    usageArgs(cobra.MinimumNArgs(1)),
		Example: example("ottla acl " + name + " bob --consumer --topic orders --group billing\nottla acl " + name + " ops --operation describe,alter --cluster --host 10.0.0.7"),
		RunE: func(cmd *cobra.Command, principals []string) error {
			bindings, err := f.bindings(principals, permission)
			if err != nil {
				return err
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				a.warnOfIneffective(ctx, cl, bindings)
				a.noteNoEffect(client.ACLNotes(ctx, cl, bindings)...)
				return a.changeACLs(ctx, cl, bindings, client.CreateACLs)
			})
		},
	}
	f.add(cmd.Flags())
	cmd.Flags().BoolVar(&f.producer, "producer", false, "what a producer needs: write on the topics and transactional ids")
	cmd.Flags().BoolVar(&f.consumer, "consumer", false, "what a consumer needs: read on the topics and groups")
	return cmd
}

func (a *App) aclList(l *link) *cobra.Command {
	f := &aclFlags{}
	cmd := &cobra.Command{
		Use:     "list [PRINCIPAL…]",
		Aliases: []string{"ls"},
		Args:    cobra.ArbitraryArgs,
		Short:   "List the ACLs that apply to resources, also by prefix or wildcard",
		Example: example("ottla acl list\nottla acl list alice --topic orders"),
		RunE: func(cmd *cobra.Command, principals []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				bindings, err := f.find(ctx, cl, principals, acl.Match)
				if err != nil {
					return err
				}
				a.warnOfIneffective(ctx, cl, bindings)
				return a.printACLs(bindings)
			})
		},
	}
	f.add(cmd.Flags())
	return cmd
}

func (a *App) aclDelete(l *link) *cobra.Command {
	f, dryRun := &aclFlags{}, false
	cmd := &cobra.Command{
		Use:     "delete [PRINCIPAL…]",
		Aliases: []string{"rm"},
		Args:    cobra.ArbitraryArgs,
		Short:   "Delete the ACLs that have exactly these principals and resources",
		Example: example("ottla acl delete alice --dry-run\nottla acl delete alice --topic orders --operation write"),
		RunE: func(cmd *cobra.Command, principals []string) error {
			if len(principals)+len(f.resources()) == 0 {
				return usagef("name a principal or a resource")
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				bindings, err := f.find(ctx, cl, principals, acl.Literal)
				if err != nil {
					return err
				}
				a.noteNoEffect(f.unmatched(principals, bindings)...)
				a.Warn(client.Proposal{DeletedACLs: bindings}.Warnings(ctx, cl))
				if dryRun || len(bindings) == 0 {
					return a.printACLs(bindings)
				}
				return a.changeACLs(ctx, cl, bindings, client.DeleteACLs)
			})
		},
	}
	f.add(cmd.Flags())
	cmd.Flags().StringVar(&f.permission, "permission", "", "only allow or only deny (default: both)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be deleted")
	return cmd
}

func (a *App) warnOfIneffective(ctx context.Context, cl *kgo.Client, bindings []acl.Binding) {
	if warnings := client.IneffectiveACLs(ctx, cl, bindings); warnings != nil {
		a.Warn(warnings)
	}
}

// changeACLs prints the bindings that were changed, and reports the others.
func (a *App) changeACLs(ctx context.Context, cl *kgo.Client, bindings []acl.Binding, change func(context.Context, *kgo.Client, []acl.Binding) ([]error, error)) error {
	errs, err := change(ctx, cl, bindings)
	if err != nil {
		return err
	}
	if !slices.Contains(errs, nil) {
		return errs[0]
	}
	failures := &items{app: a}
	var changed []acl.Binding
	for i, b := range bindings {
		failures.check(b.String(), client.NewProblem(errs[i], ""))
		if errs[i] == nil {
			changed = append(changed, b)
		}
	}
	return cmp.Or(a.printACLs(changed), failures.result())
}

func (a *App) printACLs(bindings []acl.Binding) error {
	shown := []shownACL{}
	t := newTable("PRINCIPAL", "PERMISSION", "OPERATION", "TYPE", "RESOURCE", "HOST")
	for _, b := range bindings {
		if shown = append(shown, shownACL(b)); b.Pattern == acl.Prefixed {
			b.Name += "*"
		}
		t.row(b.Principal, b.Permission, b.Operation, b.Type, b.Name, b.Host)
	}
	return a.Print(map[string]any{"acls": shown}, t.write)
}
