package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// entityTypes are the parts of a quota's entity. Each has two flags.
var entityTypes = []string{"user", "client-id", "ip"}

// quota is the parent of the commands about client quotas.
func (a *App) quota() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "quota",
		Short: "List, set and delete the quotas of users, client ids and addresses",
		Long: `List, set and delete the quotas of users, client ids and addresses.

  producer_byte_rate          bytes per second and broker
  consumer_byte_rate          bytes per second and broker
  request_percentage          time of a broker; 100 is one thread
  controller_mutation_rate    partitions created or deleted per second
  ottla.quota.storage.bytes   total size of the topics that the user may write to
  ottla.quota.partitions      partitions of the topics that the user may write to, create or alter
  ottla.quota.connections     open connections of the user to each broker
  connection_creation_rate    connections per second and broker; for addresses only`,
		Args: usageArgs(cobra.NoArgs), RunE: needCommand,
		Example: example("ottla quota set --user alice producer_byte_rate=1MiB"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	for _, t := range entityTypes {
		cmd.PersistentFlags().String(t, "", "the quotas of this `"+t+"`")
		cmd.PersistentFlags().Bool("default-"+t, false, "the quotas of each "+t+" that has none of its own")
	}
	cmd.AddCommand(&cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List quotas", Args: usageArgs(cobra.NoArgs),
		Example: example("ottla quota list --user alice"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.runQuota(cmd, l, nil, false) },
	}, &cobra.Command{
		Use: "set QUOTA=VALUE…", Short: "Set quotas", Args: usageArgs(cobra.MinimumNArgs(1)),
		Example: example("ottla quota set --default-client-id consumer_byte_rate=5e6 request_percentage=50"),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.runQuota(cmd, l, args, false) },
	}, &cobra.Command{
		Use: "delete QUOTA…", Aliases: []string{"rm"}, Short: "Delete quotas", Args: usageArgs(cobra.MinimumNArgs(1)),
		Example: example("ottla quota delete --ip 192.0.2.7 connection_creation_rate"),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.runQuota(cmd, l, args, true) },
	})
	return cmd
}

// runQuota sets or removes the quotas in args. Without args it lists.
func (a *App) runQuota(cmd *cobra.Command, l *link, args []string, remove bool) error {
	entity, err := quotaEntity(cmd)
	switch {
	case err != nil:
		return err
	case args == nil:
		return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error { return a.listQuotas(ctx, cl, entity) })
	case entity == nil:
		return usagef("name a --user, a --client-id or an --ip, or the default of one")
	}
	if err := checkQuotaNames(entity); err != nil && !remove {
		return err
	}
	entry := kadm.AlterClientQuotaEntry{Entity: entity}
	var changed []client.Quota
	for _, arg := range args {
		op := kadm.AlterClientQuotaOp{Key: arg, Remove: remove}
		if !remove {
			if op.Key, op.Value, err = parseQuota(arg); err != nil {
				return usage(err)
			}
		}
		entry.Ops, changed = append(entry.Ops, op), append(changed, client.NewQuota(entity, op.Key, op.Value))
	}
	return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
		if remove {
			a.noteNoEffect(client.UnsetQuotaNotes(ctx, cl, entity, args)...)
		} else if warnings := client.IneffectiveQuota(entity); warnings != nil {
			a.Warn(warnings)
		} else {
			a.noteNoEffect(client.QuotaNotes(ctx, cl, entity)...)
		}
		results, err := kadm.NewClient(cl).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
		failures := &items{app: a}
		for _, r := range results {
			failures.check("quota", client.NewProblem(r.Err, r.ErrMessage))
		}
		if err := cmp.Or(err, failures.result()); err != nil {
			return err
		}
		client.SortQuotas(changed)
		return a.printQuotas(changed)
	})
}

// parseQuota leaves the range of a plain number to the cluster, whose refusal scripts rely on.
func parseQuota(arg string) (name string, value float64, err error) {
	name, text, ok := strings.Cut(arg, "=")
	if !ok {
		return "", 0, fmt.Errorf("%q is not QUOTA=NUMBER", arg)
	}
	if value, err = strconv.ParseFloat(text, 64); err != nil {
		value, err = client.ParseQuota(name, text)
	}
	return name, value, err
}

// checkQuotaNames refuses the names that look as if they stood for many clients, and would limit none.
func checkQuotaNames(entity kadm.ClientQuotaEntity) error {
	for _, part := range entity {
		switch {
		case part.Name == nil:
		case *part.Name == "<default>":
			return usagef("for the default give --default-%s", part.Type)
		case part.Type == "user" && strings.HasPrefix(*part.Name, acl.GroupType):
			return usagef("a group has no quotas: name each user, or give --default-user")
		}
	}
	return nil
}

func quotaEntity(cmd *cobra.Command) (entity kadm.ClientQuotaEntity, err error) {
	for _, t := range entityTypes {
		switch named, byDefault := cmd.Flag(t), cmd.Flag("default-"+t).Value.String() == "true"; {
		case named.Changed && byDefault:
			return nil, usagef("--%s and --default-%[1]s exclude each other", t)
		case named.Changed:
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: t, Name: new(named.Value.String())})
		case byDefault:
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: t})
		}
	}
	return entity, nil
}

func (a *App) listQuotas(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity) error {
	quotas, err := client.ListQuotas(ctx, cl, entity)
	if err != nil {
		return err
	}
	return a.printQuotas(quotas)
}

// printQuotas shows a value of 0 as deleted.
func (a *App) printQuotas(quotas []client.Quota) error {
	return a.Print(map[string]any{"quotas": quotas}, func(w io.Writer) {
		table := newTable("USER", "CLIENT-ID", "IP", "QUOTA", "#VALUE")
		for _, q := range quotas {
			value := "deleted"
			if q.Value != 0 {
				value = strconv.FormatFloat(q.Value, 'f', -1, 64)
			}
			table.row(q.User, q.ClientID, q.IP, q.Quota, value)
		}
		table.write(w)
	})
}
