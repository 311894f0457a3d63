package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
)

type completion = func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective)

// flagCompletion is the completion of a flag of a command.
type flagCompletion struct {
	cmd      *cobra.Command
	flag     string
	complete completion
}

// mustComplete notes the completion of a flag that the caller just made.
func (a *App) mustComplete(cmd *cobra.Command, flag string, c completion) {
	if cmd.Flag(flag) == nil {
		panic("no flag " + flag) // a mistake in this package
	}
	a.completions = append(a.completions, flagCompletion{cmd, flag, c})
}

// registerCompletions acts only when a shell asks. cobra keeps them in a global map, which
// would keep each App of a process in memory.
func (a *App) registerCompletions(args []string) {
	if !slices.Contains(args, cobra.ShellCompRequestCmd) && !slices.Contains(args, cobra.ShellCompNoDescRequestCmd) {
		return
	}
	for _, c := range a.completions {
		_ = c.cmd.RegisterFlagCompletionFunc(c.flag, c.complete) // the flag exists, and a second time changes nothing
	}
}

// completeTopics completes topic names. most limits how many leading arguments are
// completed; 0 means all. It offers nothing if the cluster does not respond quickly.
func (a *App) completeTopics(l func() *link, most int) completion {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		link := l()
		link.timeout = min(link.timeout, time.Second)
		cl, err := link.connect(cmd.Context())
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer cl.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), link.timeout)
		defer cancel()
		topics, err := kadm.NewClient(cl).ListTopics(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return topics.Names(), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeGroups is like completeTopics, for groups.
func (a *App) completeGroups(l *link, most int) completion {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		l.timeout = min(l.timeout, time.Second)
		var names []cobra.Completion
		err := l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
			groups, err := client.ListGroups(ctx, cl, nil, nil)
			for _, g := range groups {
				names = append(names, g.Name)
			}
			return err
		})
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeWords offers fixed words.
func completeWords(words ...string) completion {
	return func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeKeys offers the names of config keys, each followed by suffix.
func completeKeys(suffix string, scopes ...config.Scope) completion {
	return func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var names []cobra.Completion
		for _, scope := range scopes {
			for _, k := range config.Keys(scope) {
				names = append(names, k.Name+suffix)
			}
		}
		directive := cobra.ShellCompDirectiveNoFileComp
		if suffix != "" {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		return names, directive
	}
}
