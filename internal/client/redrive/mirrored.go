package redrive

import (
	"context"
	"fmt"

	"ottla/internal/client"
)

// A mirror copies the progress of a dead-letter topic until a redrive commits its own. After that, a
// promotion repeats the letters that were redriven in the source. So a redrive that can copy nothing
// must commit nothing.

// checkMirrored returns a result if the letters are mirrored, and there is nothing to do.
func (r *run) checkMirrored(ctx context.Context, connect client.ConnectFunc) (idle *Result, _ error) {
	if !r.topics.IsMirrored(r.Topic) || r.Target != "" && !r.topics.IsMirrored(r.Target) {
		return nil, nil
	}
	o := r.Options
	o.Execute, o.Warn = false, nil
	plan, err := Run(ctx, connect, o)
	switch {
	case err != nil:
		return nil, err
	case !plan.Changes() && r.From.Kind == client.Unset:
		if plan.Executed = true; r.Warn != nil {
			r.Warn(nil)
		}
		return plan, nil
	}
	return nil, r.refuseMirrored(plan)
}

// refuseMirrored returns nil if the targets of a plan take the letters of a mirrored topic.
func (r *run) refuseMirrored(plan *Result) error {
	const remedy = "redrive in the source, promote the topics first, or name a writable topic with --to"
	for _, route := range plan.Routes {
		if r.topics.IsMirrored(route.Target) {
			return fmt.Errorf("%s and its target %s are mirrored, and so read-only: %s", r.Topic, route.Target, remedy)
		}
	}
	if plan.Letters == 0 && (r.Target == "" || r.topics.IsMirrored(r.Target)) {
		return fmt.Errorf("%s is mirrored, and its progress follows the source: %s", r.Topic, remedy)
	}
	return nil
}

// announceRefusal is for a finished plan.
func (r *run) announceRefusal() {
	if r.Execute || !r.topics.IsMirrored(r.Topic) || !r.result.Changes() {
		return
	}
	if err := r.refuseMirrored(r.result); err != nil {
		r.warn("--execute will be refused: %v", err)
	}
}

// leavesMirror warns of a redrive that will commit the progress of a mirrored topic.
func (r *run) leavesMirror() client.Warnings {
	if !r.topics.IsMirrored(r.Topic) || r.refuseMirrored(r.result) != nil {
		return nil
	}
	w := client.Warning{Code: client.RecordsRepeated, Topic: r.Topic, Group: r.Group, Unknown: true}
	return client.Warnings{w.Saying("%s is mirrored, and the progress of group %s stops following the source: "+
		"letters that are redriven there may be copied again here", r.Topic, r.Group)}
}
