package sites

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/mirror/advice"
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
	// ActiveClients goes on although clients use the topics here.
	ActiveClients bool
	// Wait is how long the clients may take to stop, and the held topics to get ready. Timeout is how long a request may take.
	Wait, Timeout time.Duration
	// OnWait, if set, is called when the undo begins to wait for the clients.
	OnWait func(obstacles []string)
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
	if err := u.awaitClients(ctx, r); err != nil || u.DryRun || len(r.Obstacles) > 0 {
		return out, err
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

// awaitClients adds an obstacle to the plan if clients go on using its topics.
func (u *Undo) awaitClients(ctx context.Context, plan *link.Result) error {
	if u.ActiveClients || len(plan.Topics) == 0 {
		return nil
	}
	found, err := awaitPlan(ctx, u.DryRun, u.Wait, u.OnWait, func() (*link.Result, error) { return u.checkClients(ctx, *plan) })
	if err == nil {
		plan.Obstacles, plan.Notices = append(plan.Obstacles, found.Obstacles...), append(plan.Notices, found.Notices...)
	}
	return err
}

// checkClients leaves out the topics that an interrupted attempt has closed already.
func (u *Undo) checkClients(ctx context.Context, plan link.Result) (*link.Result, error) {
	status, err := seeClients(ctx, u.Client, u.Name)
	if err != nil {
		return nil, err
	}
	found := new(link.Result)
	plan.Topics = slices.DeleteFunc(slices.Clone(plan.Topics), func(name string) bool {
		t := status.Topic(name)
		return t != nil && t.Undoing
	})
	if len(plan.Topics) == 0 {
		return found, nil
	}
	if seen := status.Sites(); seen != nil {
		seen.Here.Consumers = readersOf(ctx, u.Client, &status.Settings, seen.Here.Consumers, plan.Topics)
	}
	switch why, tested := advice.UndoObstacle(status, &plan); {
	case why == "":
	case tested && u.DryRun:
		found.Notices = []string{"this cluster has taken records in the last 30 seconds. The command first waits for its producers to stop, and refuses if they go on"}
	default:
		found.Obstacles = []string{why + clientsRemedy}
	}
	return found, nil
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
