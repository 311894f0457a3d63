package redrive

import (
	"context"
	"slices"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// warnFirst makes the plan of a redrive that is about to run. An error only makes the warnings
// unknown, because the run copies the letters before the one that stops it.
func (r *run) warnFirst(ctx context.Context, connect client.ConnectFunc) {
	o := r.Options
	o.Execute = false
	if _, err := Run(ctx, connect, o); err != nil {
		w := client.Warning{Code: client.RecordsRepeated, Topic: r.Topic, Group: r.Group}
		r.Warn(client.Warnings{w.CannotTell(err, "who gets the letters of %s a second time", r.Topic)})
	}
}

// planWarnings needs a finished plan.
func (r *run) planWarnings(ctx context.Context) client.Warnings {
	var all client.Warnings
	skips, repeats, err := r.effectOfFrom(ctx)
	skipped := client.Warning{Code: client.DeadLettersSkipped, Topic: r.Topic, Group: r.Group}
	if err != nil {
		all = append(all, skipped.CannotTell(err, "whether --from skips or repeats letters of %s", r.Topic))
	} else if skips {
		all = append(all, skipped.Saying("the letters of group %s in %s before --from are never copied", r.Group, r.Topic))
	}
	all = slices.Concat(all, r.leftOut(), r.leavesMirror())
	copied := map[string]string{}
	for _, route := range r.result.Routes {
		w := client.Warning{Code: client.RecordsRepeated, Topic: route.Target, Group: r.Group, Records: route.Letters, Unknown: true}
		if repeats || r.repeats || r.result.Doubt != "" {
			all = append(all, w.Saying("group %s may get letters in %s that an earlier redrive has copied", r.Group, route.Target))
		} else if r.repeatsUnknown != nil {
			all = append(all, w.CannotTell(r.repeatsUnknown, "whether the letters of %s were redriven from another topic, which needs DescribeConfigs on both", r.Topic))
		} else if r.readsUncommitted {
			all = append(all, w.Saying("group %s reads uncommitted records, so it gets letters in %s twice if this fails halfway", r.Group, route.Target))
		}
		all = append(all, r.reverted(route)...)
		all = append(all, route.revived()...)
		if route.Source == route.Target {
			all = append(all, r.otherReaders(route)...)
		} else {
			copied[route.Source] = route.Target
		}
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return slices.Concat(all, client.Proposal{Copied: copied}.Warnings(ctx, r.client))
}

// reverted warns of the copies that may be older than a value or a tombstone which the redrive cannot see.
func (r *run) reverted(route *Route) client.Warnings {
	to := r.targets[route.Target]
	if to == nil || !route.hasKeys {
		return nil
	}
	w := client.Warning{Code: client.ValuesReverted, Topic: to.final.Name}
	switch {
	case to.denied != nil:
		return client.Warnings{w.CannotTell(to.denied, "whether a copy replaces a newer value in %s, which needs DescribeConfigs and Read on it", w.Topic)}
	case to.guarded && to.delays():
		w.Records, w.Unknown = route.Letters, true
		return client.Warnings{w.Saying("the compacted topic %s gets %s through the delay topic %s, and each copy replaces any value that is written for its key during the delay",
			w.Topic, client.CountOf(w.Records, "letter"), to.Name)}
	case route.revivals > 0:
		w.Records, w.Unknown = route.revivals, true
		return client.Warnings{w.Saying("%s gets %s whose key may have been changed or deleted since. Retention or a trim has removed the records that would show it",
			w.Topic, client.CountOf(w.Records, "letter"))}
	}
	return nil
}

// leftOut warns of the letters that will count as done without a copy.
func (r *run) leftOut() (all client.Warnings) {
	add := func(letters int64, unknown bool, format string) {
		if w := (client.Warning{Code: client.DeadLettersSkipped, Topic: r.Topic, Group: r.Group, Records: letters, Unknown: unknown}); letters > 0 {
			all = append(all, w.Saying(format, r.Group, client.CountOf(letters, "letter"), r.Topic))
		}
	}
	if r.SkipMissing {
		add(r.result.Missing, false, "group %s gives up %s in %s whose record is gone")
	}
	if r.SkipUntrusted {
		add(r.result.Untrusted, false, "group %s gives up %s in %s that any producer may have written")
	}
	if r.SkipRefused {
		add(r.result.Letters, true, "group %s gives up any of the %s in %s that the target refuses")
	}
	add(r.result.Aborted, false, "group %s does not get %s in %s again, whose transaction was aborted")
	add(r.result.Replaced, false, "group %s does not get %s in %s again, whose key has a newer record in the compacted target")
	add(r.result.Vanished, r.vanishedInDoubt, "group %s has lost up to %s in %s, which retention, compaction or a trim deleted before a redrive")
	return all
}

// otherReaders warns the groups that get both a record and its copy.
func (r *run) otherReaders(route *Route) (all client.Warnings) {
	w := client.Warning{Code: client.RecordsRepeated, Topic: route.Target, Records: route.Letters}
	if r.readersUnknown != nil {
		return client.Warnings{w.CannotTell(r.readersUnknown, "which groups get records of %s a second time", w.Topic)}
	}
	for _, w.Group = range route.Groups {
		all = append(all, w.Saying("group %s will get %s of %s a second time", w.Group, client.CountOf(w.Records, "record"), w.Topic))
	}
	return all
}

// effectOfFrom tells whether From passes over letters, and whether it stands in for progress that may be lost.
func (r *run) effectOfFrom(ctx context.Context) (skips, repeats bool, err error) {
	if r.From.Kind == client.Unset || len(r.starts) == 0 {
		return false, false, nil
	}
	if err := fetch.RetryWithin(ctx, r.Timeout, r.loadHistory); err != nil {
		return false, false, err
	}
	for p, start := range r.starts {
		first, doubt, err := r.examineStart(ctx, p)
		if err != nil {
			return false, false, err
		}
		skips, repeats = skips || first != nil && first.Offset < start, repeats || doubt != ""
	}
	return skips, repeats, nil
}
