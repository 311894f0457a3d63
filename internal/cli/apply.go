package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/manifest"
	"ottla/internal/placement"
	"ottla/internal/protocol"
)

// applier is the command apply.
type applier struct {
	mover
	registry *registryLink
	files    []string
	options  manifest.Options
}

func (a *App) apply() *cobra.Command {
	p := &applier{}
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Bring topics, configs, users, ACLs, quotas, schemas and mirrors to the state of a file",
		Long: `Compare a YAML file with the cluster, and show the changes that would make the cluster match
the file. Add --execute to make these changes. The command deletes nothing without --prune,
and does not run a plan if the cluster refuses a part of it.

You can repeat -f, and also name a folder or a file with Strimzi's KafkaTopic resources.
'ottla export' prints the file for an existing cluster. A small file looks like this:

  topics:
    - name: orders
      partitions: 6
      configs: {retention.ms: 30 days}`,
		Args:    usageArgs(p.checkArgs),
		Example: example("ottla apply -f cluster.yaml\nottla apply -f cluster.yaml --execute\nottla apply -f topics/ --prune --prune-prefix shop."),
		RunE: func(cmd *cobra.Command, _ []string) error {
			m, err := a.ReadManifest(manifest.ParseFiles, p.files...)
			if err != nil {
				return err
			}
			defer p.registry.close()
			return p.connected(cmd, func(ctx context.Context) error { return p.apply(ctx, m) })
		},
	}
	f := cmd.Flags()
	p.link = a.linkFlags(f)
	p.registry = p.registryFlag(f)
	f.StringArrayVarP(&p.files, "file", "f", nil, "YAML `file` with the wanted state, or a folder of them; - is standard input (repeatable)")
	f.BoolVar(&p.execute, "execute", false, "run the plan")
	f.BoolVar(&p.options.Prune, "prune", false, "delete what a section of the file does not list")
	f.StringArrayVar(&p.options.PrunePrefixes, "prune-prefix", nil, "limit --prune to the names that begin with this `prefix` (repeatable)")
	f.BoolVar(&p.options.ResetPasswords, "reset-passwords", false, "set the passwords, and the logins of mirrors, without comparing them")
	f.BoolVar(&p.options.Unattended, "unattended", false, "for the job of the Helm chart: apply the file as a node does, and try until --timeout")
	cmd.Flag("unattended").Hidden = true
	f.Var(&p.throttle, "throttle", "bytes per second that each broker may send and receive for new replicas, such as 50MiB (default: no limit)")
	return cmd
}

func (p *applier) checkArgs(_ *cobra.Command, args []string) error {
	switch {
	case len(args) > 0: // as after -f *.yaml
		return fmt.Errorf("each file needs its own -f: write -f before %s, or name the folder", args[0])
	case len(p.files) == 0:
		return errors.New("name a file or a folder with -f")
	case p.options.Unattended && (!p.execute || p.options.Prune):
		return errors.New("--unattended shows no plan and deletes nothing: give --execute, and no --prune")
	}
	for _, prefix := range p.options.PrunePrefixes {
		switch {
		case strings.TrimSpace(prefix) == "": // as from a variable that is not set
			return errors.New("--prune-prefix is empty, which would prune everything: give a prefix, or leave the flag out")
		case strings.HasPrefix(prefix, "--"): // the same without quotes
			return fmt.Errorf("--prune-prefix needs a prefix before %s", prefix)
		case strings.Contains(prefix, ","):
			return fmt.Errorf("--prune-prefix %s: repeat the flag for each prefix", prefix)
		case strings.Contains(prefix, "*"):
			return fmt.Errorf("--prune-prefix %s: give the beginning of the names, without *", prefix)
		}
	}
	return nil
}

func (p *applier) apply(ctx context.Context, m *manifest.Manifest) error {
	o := p.options
	o.Client, o.Timeout, o.Self, o.HasPassword, o.Resize = p.client, p.timeout, p.userName(), p.hasPassword, p.resize
	o.Registry = sync.OnceValues(func() (*sr.Client, error) { return p.registry.open(ctx) })
	if o.Unattended {
		return p.applyUnattended(ctx, m, o)
	}
	o.Progress = newProgressBar(p.app.Err).ofManifest
	plan, err := manifest.NewPlan(ctx, m, o)
	if err != nil {
		return err
	}
	if !p.app.structured() { // a change of replicas takes long
		if err := p.app.Print(nil, func(w io.Writer) { writePlanned(w, plan.Changes) }); err != nil {
			return err
		}
	}
	p.app.Warn(plan.PlanWarnings)
	if err = plan.Err(); err == nil && p.execute {
		err = plan.Execute(ctx)
	}
	for _, warning := range plan.Warnings {
		p.app.Notef("ottla: %s", warning)
	}
	return errors.Join(err, p.app.Print(plan, func(w io.Writer) { writeOutcome(w, plan, err) }))
}

func writePlanned(w io.Writer, changes []*manifest.Change) {
	for _, c := range changes {
		fmt.Fprintln(w, strings.Join(c.Lines(), "\n    "))
	}
}

func writeOutcome(w io.Writer, plan *manifest.Plan, err error) {
	done := 0
	for ; done < len(plan.Changes) && plan.Changes[done].Done; done++ {
	}
	switch {
	case len(plan.Changes) == 0:
		fmt.Fprintln(w, "Nothing to change.")
	case done == 0 && err == nil:
		fmt.Fprintln(w, "Nothing was changed. Add --execute to run this plan.")
	default:
		fmt.Fprintf(w, "Made %d of %s.\n", done, client.CountOf(len(plan.Changes), "change"))
	}
	if plan.Unlisted > 0 {
		fmt.Fprintf(w, "Not in the file, and kept: %d in all (topics, ACLs, settings and so on). To see them as deletions, add --prune without --execute.\n", plan.Unlisted)
	}
}

// resize is 'topic alter' for one topic.
func (p *applier) resize(ctx context.Context, topic string, replicas int, dryRun bool) error {
	if err := p.requireNoMoves(ctx); err != nil {
		return err
	}
	c, err := readPlacement(ctx, p.client)
	if err != nil {
		return err
	}
	p.readCordons(ctx, c.Brokers)
	moves, err := p.withinRoom(ctx, c, func(c placement.Cluster) ([]placement.Move, error) { return c.Resize(replicas, topic) })
	if err != nil || dryRun || len(moves) == 0 {
		return err
	}
	return explainInterrupted(p.executePlan(ctx, moves))
}

// userName returns the user of the command's own login, if it has one.
func (l *link) userName() string {
	if own, err := l.security(); err == nil {
		return own.User
	}
	return ""
}

// hasPassword tries a login: no request of Kafka returns or compares a password.
func (p *applier) hasPassword(ctx context.Context, user, mechanism, password string) (bool, error) {
	other, err := p.security()
	if err != nil || other.SASL == nil {
		return false, errors.New("for that, this command must log in by SASL")
	}
	auth := scram.Auth{User: user, Pass: password}
	other.SASL = map[string]sasl.Mechanism{"SCRAM-SHA-256": auth.AsSha256Mechanism(), "SCRAM-SHA-512": auth.AsSha512Mechanism()}[mechanism]
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	seeds, _ := p.client.OptValue(kgo.SeedBrokers).([]string)
	for _, addr := range seeds {
		var conn net.Conn
		if conn, err = other.Dial(ctx, addr); err == nil {
			return true, conn.Close()
		} else if protocol.CodeOf(err) == protocol.SaslAuthenticationFailed {
			return false, nil
		}
	}
	return false, err
}
