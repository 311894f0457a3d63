package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
)

// This file reads and alters resource configs for the commands topic config and config
// broker.

// configFlags are the flags of topic config and config broker.
type configFlags struct {
	set    []string
	remove []string
	all    bool
	doc    bool
	dryRun bool
}

func (f *configFlags) add(a *App, cmd *cobra.Command, scope config.Scope) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.set, "set", nil, "set `name=value`; a time or size may have a unit, as in 7d or 2GiB (repeatable)")
	flags.StringArrayVar(&f.remove, "delete", nil, "reset `name` to its default (repeatable)")
	if scope == config.ScopeTopic {
		f.all = true
		flags.Var(negation{&f.all}, "overrides", "show only configs set on the topic itself")
		flags.Lookup("overrides").NoOptDefVal = "true"
		flags.BoolP("all", "a", true, "show every config") // kept for compatibility; now the default
		if err := flags.MarkHidden("all"); err != nil {
			panic(err) // the flag is defined above
		}
	} else {
		flags.BoolVarP(&f.all, "all", "a", false, "show every config, not only those set here")
	}
	flags.BoolVar(&f.doc, "doc", false, "show the documentation of each config, as returned by the cluster")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only validate the change on the cluster, and say what it would delete")
	a.mustComplete(cmd, "set", completeKeys("=", scope))
	a.mustComplete(cmd, "delete", completeKeys("", scope))
}

// negation is a flag that turns a value off.
type negation struct{ value *bool }

func (n negation) String() string { return strconv.FormatBool(n.value != nil && !*n.value) }

func (n negation) Type() string { return "bool" }

func (n negation) Set(text string) error {
	on, err := strconv.ParseBool(text)
	*n.value = !on
	return err
}

func (f *configFlags) alters() bool { return len(f.set)+len(f.remove) > 0 }

// runConfigs shows or alters the configs of resources of one type. what names
// the type in messages.
func (a *App) runConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, what string, names []string, f *configFlags) error {
	if f.alters() {
		return a.alterConfigs(ctx, cl, kind, what, names, f)
	}
	return a.showConfigs(ctx, cl, kind, what, names, f)
}

func (a *App) showConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, what string, names []string, f *configFlags) error {
	resources, err := client.DescribeConfigs(ctx, cl, kind, names, client.ConfigQuery{All: f.all, Doc: f.doc})
	if err != nil {
		return err
	}
	failures := &items{app: a, names: client.TopicNames(ctx, cl)}
	for _, r := range resources {
		failures.check(strings.TrimSpace(what+" "+r.Name), r.Error)
	}
	slices.SortFunc(resources, func(x, y client.ResourceConfigs) int { return strings.Compare(x.Name, y.Name) })
	result := struct {
		Resources []client.ResourceConfigs `json:"resources"`
	}{resources}
	err = a.Print(result, func(w io.Writer) {
		for _, r := range resources {
			if r.Error == nil {
				writeConfigs(w, r, what, len(resources) > 1)
			}
		}
	})
	if err != nil {
		return err
	}
	return failures.result()
}

func writeConfigs(w io.Writer, r client.ResourceConfigs, what string, heading bool) {
	if heading {
		fmt.Fprintf(w, "%s %s\n", what, r.Name)
	}
	table := newTable("NAME", "VALUE", "SOURCE")
	for _, c := range r.Configs {
		table.row(c.Name, c.ValueText(), c.Source)
	}
	table.write(w)
	for _, c := range r.Configs {
		if c.Doc != "" {
			fmt.Fprintf(w, "\n%s\n  %s\n", c.Name, c.Doc)
		}
	}
}

func (a *App) alterConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, what string, names []string, f *configFlags) error {
	change, err := f.change()
	if err != nil {
		return err
	}
	deletions, err := a.warnOfConfigs(ctx, cl, kind, names, change)
	if err != nil {
		return err
	}
	var own map[string][]string
	if len(change.Delete) > 0 {
		own = client.OwnConfigs(ctx, cl, kind, names)
	}
	altered, err := client.AlterConfigs(ctx, cl, kind, names, change)
	if err != nil {
		return err
	}
	a.noteUnset(what, altered, own, change.Delete)
	if kind == kmsg.ConfigResourceTypeGroupConfig && len(change.Set) > 0 && !slices.ContainsFunc(altered, func(r client.AlteredResource) bool { return r.Error != nil }) {
		a.noteNoEffect(client.MissingGroupNotes(ctx, cl, names)...)
	}
	if kind == kmsg.ConfigResourceTypeBroker {
		a.noteMisspelt(change)
		a.noteClockUnit(change)
	}
	failures := &items{app: a, names: client.TopicNames(ctx, cl)}
	for _, r := range altered {
		failures.check(strings.TrimSpace(what+" "+r.Name), r.Error)
	}
	slices.SortFunc(altered, func(x, y client.AlteredResource) int { return strings.Compare(x.Name, y.Name) })
	result := struct {
		Resources []client.AlteredResource `json:"resources"`
		DryRun    bool                     `json:"dry_run"`
		Deletions client.Deletions         `json:"deletions,omitempty"`
	}{altered, f.dryRun, deletions}
	err = a.Print(result, func(w io.Writer) {
		for _, r := range altered {
			switch {
			case r.Altered:
				fmt.Fprintf(w, "altered %s\n", resourceText(what, r.Name))
			case r.Error == nil:
				fmt.Fprintf(w, "would alter %s\n", resourceText(what, r.Name))
			}
		}
	})
	if err != nil {
		return err
	}
	return failures.result()
}

// noteUnset names the deleted configs that a resource did not have. own is from before the change.
func (a *App) noteUnset(what string, altered []client.AlteredResource, own map[string][]string, deleted []string) {
	for _, r := range altered {
		had, known := own[r.Name]
		for _, name := range deleted {
			if known && r.Error == nil && !slices.Contains(had, name) {
				a.noteNoEffect(fmt.Sprintf("%s is not set for %s, so deleting it there changes nothing", name, resourceText(what, r.Name)))
			}
		}
	}
}

// noteMisspelt warns, because a cluster stores any name for its brokers.
func (a *App) noteMisspelt(change client.ConfigChange) {
	for _, name := range slices.Sorted(maps.Keys(change.Set)) {
		if reason := config.WhyUnknown(name); reason != "" {
			a.Notef("ottla: %s", reason)
		}
	}
}

// noteClockUnit warns of a time in ms, which confirms no clock.
func (a *App) noteClockUnit(change client.ConfigChange) {
	const year5000 = 95_617_584_000 // in seconds; in ms it is in 1973
	if told, _ := strconv.ParseInt(change.Set[config.ClockConfirm], 10, 64); told > year5000 {
		a.Notef("ottla: %s takes seconds since 1970, as from 'date +%%s', so this value confirms no clock", config.ClockConfirm)
	}
}

// resourceText names a resource. The one without a name has the defaults of all brokers.
func resourceText(what, name string) string {
	if name == "" {
		return what + " defaults"
	}
	return what + " " + name
}

func (f *configFlags) change() (client.ConfigChange, error) {
	set, err := assignments("set", f.set)
	return client.ConfigChange{Set: set, Delete: f.remove, DryRun: f.dryRun}, err
}
