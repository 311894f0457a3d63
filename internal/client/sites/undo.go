package sites

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// Undo lets promoted topics follow their source again. It can be repeated. Package mirror has the steps.
type Undo struct {
	// Command has the name, the topics and the flags of a resume.
	link.Command
	// Client needs MirrorOptions. Connect makes further clients of the same cluster.
	Client  *kgo.Client
	Connect client.ConnectFunc
	// Wait is how long the held topics may take to get ready, and Timeout how long a request.
	Wait, Timeout time.Duration
}

// Applies tells whether the resume is an undo. Topics that were promoted on their own stay so, unless the command names them.
func (u *Undo) Applies(ctx context.Context) bool {
	status, err := DescribeMirror(ctx, u.Client, u.Name)
	switch {
	case err != nil || status == nil: // a plain resume names the error, and needs no right to describe
		return false
	case slices.ContainsFunc(status.Topics, func(t link.Topic) bool { return t.Undoing }), u.SaveRecords && len(u.Topics) > 0:
		return true
	case len(u.Topics) == 0:
		return status.State() == string(link.Promoted)
	}
	ids, _ := topicIDs(ctx, u.Client)
	return slices.ContainsFunc(status.Topics, func(t link.Topic) bool {
		return t.State == link.Promoted && ids[t.Name] != "" && slices.Contains(u.Topics, t.Name)
	})
}

func (u *Undo) hold(ctx context.Context, dryRun bool) (*link.Result, error) {
	return CommandMirror(ctx, u.Client, link.Command{Action: link.Undo, Name: u.Name, Topics: u.Topics, SaveRecords: u.SaveRecords, DryRun: dryRun})
}

// Run gives the warnings of its plan to warn, and then does all steps unless it is a dry run.
func (u *Undo) Run(ctx context.Context, warn func(client.Warnings)) (*Reversed, error) {
	r, err := u.hold(ctx, true)
	out := &Reversed{Result: r, Saved: []*SavedTopic{}}
	if err != nil || len(r.Obstacles) > 0 {
		return out, err
	}
	maps.DeleteFunc(r.Own, func(name string, _ int64) bool { return !slices.Contains(r.Topics, name) })
	warn(client.TopicCounts(r.Own).Warnings(client.Warning{Code: client.RecordsDeleted}, "%s will lose about %s that only this cluster has: they are saved in a new topic"))
	for _, name := range r.Replaced {
		w := client.Warning{Code: client.RecordsDeleted, Topic: name, Unknown: true}
		warn(client.Warnings{w.Saying("%s is deleted here and copied anew: its records are saved in a new topic", name)})
	}
	if u.DryRun {
		return out, nil
	}
	waiting, cancel := context.WithTimeout(ctx, u.Wait)
	defer cancel()
	for !out.Done {
		if out.Result, err = u.hold(ctx, false); err != nil || !out.Done && !xsync.Sleep(waiting, promotionRetry) {
			return out, err
		}
	}
	if err := u.follow(ctx, out); err != nil {
		return nil, fmt.Errorf("%w. The topics take no records now", err)
	}
	return out, nil
}

// follow is steps 2 to 4.
func (u *Undo) follow(ctx context.Context, out *Reversed) error {
	x, tails, own := saver{u.Client, u.Connect, u.Timeout}, out.Truncations, map[string]link.Truncation{}
	for name, t := range tails {
		records := link.Truncation{SaveBefore: t.SaveBefore}
		for _, cut := range t.Cuts {
			records.Cuts = append(records.Cuts, link.Cut{Offset: cut.FirstOwn()})
		}
		own[name] = records
	}
	maps.DeleteFunc(tails, func(_ string, t link.Truncation) bool { return t.Delete })
	saved, err := x.plan(ctx, own)
	if err == nil {
		err = x.cutOff(ctx, u.Name, saved, tails)
	}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if _, stays := tails[name]; err == nil && !stays {
			err = deleteTopic(ctx, u.Client, name)
		}
	}
	if err == nil {
		_, err = CommandMirror(ctx, u.Client, link.Command{Action: link.FollowAgain, Name: u.Name, Topics: slices.Sorted(maps.Keys(tails))})
	}
	out.Saved, out.Truncations = client.List(saved), nil
	return err
}
