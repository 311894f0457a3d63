package cli

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

func (a *App) groupConfig(l *link) *cobra.Command {
	f := &configFlags{}
	cmd := &cobra.Command{
		Use:               "config GROUP…",
		Short:             "Show or alter the configs of groups, also before they exist",
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeGroups(l, 0),
		Example: example(`
ottla group config workers --all
ottla group config workers --set share.auto.offset.reset=earliest`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := f.change(); err != nil {
				return err
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.runConfigs(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, "group", args, f)
			})
		},
	}
	f.add(a, cmd, config.ScopeGroup)
	return cmd
}
