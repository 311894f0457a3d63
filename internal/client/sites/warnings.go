package sites

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// MirrorWarnings returns the warnings of a command for a mirror.
func MirrorWarnings(ctx context.Context, cl *kgo.Client, c link.Command) (all client.Warnings) {
	if c.Action != link.Promote && c.Action != link.Failover && c.Action != link.Delete && !c.AcceptLoss {
		return nil
	}
	status, err := DescribeMirror(ctx, cl, c.Name)
	switch {
	case err != nil && !errors.Is(err, ErrNoMirrors):
		return client.Warnings{client.Warning{Code: client.RecordsLost}.CannotTell(err, "what the mirror %s lacks", c.Name)}
	case status == nil:
		return nil // the command fails
	case c.Action == link.Promote:
		c.DryRun = true
		return promotionWarnings(CommandMirror(ctx, cl, c))
	case c.Action == link.Delete:
		return client.TopicCounts(status.Sync.Late).Warnings(client.Warning{Code: client.RecordsLost}, "%s lacks about %s that only the source has, and health will no longer remind you of them")
	}
	for _, t := range status.Topics {
		switch problem, _ := t.Problem(); {
		case len(c.Topics) > 0 && !slices.Contains(c.Topics, t.Name), t.State == link.Promoted, t.State == config.Held:
		case c.Action == link.Failover:
			all = append(all, failoverWarnings(&t)...)
		case problem != "" || t.State == config.Paused:
			w := client.Warning{Code: client.RecordsLost, Topic: t.Name, Unknown: true}
			all = append(all, w.Saying("%s continues without the records that the source removed before the mirror could copy them", t.Name))
		}
	}
	if c.Action == link.Failover && len(all) > 0 && len(c.Topics) == 0 && status.Sync.CutAt != nil {
		all = append(all, client.Warning{Code: client.RecordsRepeated, Unknown: true}.Saying("without --consistent, applications with transactions repeat "+
			"their output since the consistent cut, which is %s. The flag cannot be added afterwards", status.Sync.CutText()))
	}
	return all
}

func promotionWarnings(plan *link.Result, err error) (all client.Warnings) {
	w := client.Warning{Code: client.OffsetsOutdated}
	if err != nil {
		return client.Warnings{w.CannotTell(err, "which groups will repeat or skip records")}
	}
	for _, w.Group = range slices.Sorted(maps.Keys(plan.OutdatedGroups)) {
		all = append(all, w.Saying("group %s: %s", w.Group, plan.OutdatedGroups[w.Group]))
	}
	return all
}

func failoverWarnings(t *link.Topic) client.Warnings {
	lag, _ := t.Lag()
	lost := client.Warning{Code: client.RecordsLost, Topic: t.Name, Records: lag, Unknown: lag == 0}
	lost = lost.Saying("%s will lack the records that the mirror had not yet copied from the source", t.Name)
	if lag > 0 {
		lost.Message += ": at least " + client.CountOf(lag, "record")
	}
	all := client.Warnings{lost}
	if slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return len(p.Open) > 0 }) {
		w := client.Warning{Code: client.TransactionAborted, Topic: t.Name}
		all = append(all, w.Saying("the open transactions of %s are aborted, even if the source has committed them", t.Name))
	}
	if slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return p.Leader < 0 || p.End > p.Start }) {
		w := client.Warning{Code: client.OffsetsOutdated, Topic: t.Name, Unknown: true}
		all = append(all, w.Saying("groups will repeat the records of %s that they read after the mirror last copied their offsets", t.Name))
	}
	return all
}

// Warnings makes the plan of a failover, and returns its warnings. Without a plan the failover fails too.
func (f *ConsistentFailover) Warnings(ctx context.Context) (all client.Warnings) {
	dry := *f
	dry.DryRun = true
	plan, err := dry.Run(ctx)
	if err != nil || plan.CutAt == nil {
		return nil
	}
	for _, topic := range plan.Topics {
		w := client.Warning{Code: client.RecordsLost, Topic: topic, Unknown: true}
		all = append(all, w.Saying("%s will lack the records that were written to the source after %s", topic, plan.CutAt.UTC().Format(time.RFC3339)))
	}
	for _, s := range plan.Saved {
		w := client.Warning{Code: client.RecordsDeleted, Topic: s.Topic, Records: s.Offsets}
		all = append(all, w.Saying("%s will lose about %s beyond the cut: they are saved in %s", s.Topic, client.CountOf(s.Offsets, "record"), s.As))
	}
	return all
}

// Warnings makes the plan of a reversal, and returns its warnings.
func (r *Reversal) Warnings(ctx context.Context) (client.Warnings, error) {
	dry := *r
	dry.DryRun, dry.onlyTails = true, true
	plan, err := dry.Run(ctx)
	if err != nil {
		return nil, err
	}
	var all client.Warnings
	if len(plan.Obstacles) > 0 {
		all = append(all, client.Warning{Code: client.RecordsDeleted}.CannotTell(errors.New("the plan has obstacles"), "which topics lose records here"))
	}
	for _, s := range plan.Saved {
		if s.Offsets > 0 {
			w := client.Warning{Code: client.RecordsDeleted, Topic: s.Topic, Records: s.Offsets}
			all = append(all, w.Saying("%s will lose about %s that only this cluster has: they are saved in %s", s.Topic, client.CountOf(s.Offsets, "record"), s.As))
		}
	}
	if len(plan.Clashes) > 0 {
		w := client.Warning{Code: client.RecordsDeleted, Topic: config.SchemasTopic}
		all = append(all, w.Saying("the other side has given %s of this cluster to other schemas, so records that use them will be decoded wrongly", client.CountOf(int64(len(plan.Clashes)), "schema id")))
	}
	promote := link.Command{Action: link.Promote, Name: r.Name, ActiveGroups: r.ActiveGroups, LocalOffsets: r.LocalOffsets}
	return append(all, MirrorWarnings(ctx, r.New, promote)...), nil
}
