package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/config"
	"ottla/internal/fetch"
	"ottla/internal/mirror/advice"
	"ottla/internal/mirror/link"
	"ottla/internal/pattern"
)

// Reversal makes the source of a mirror the mirror of the other side. Both must be Ottla.
//
//  1. Nothing may stand in the way of promoting the new side.
//  2. The old side gets a mirror of the same name, which holds its topics: producers are refused.
//  3. The new side is promoted, as far as it was not by a failover.
//  4. What only the old side has is saved there, and cut off.
//  5. The old side follows the new one, whose mirror is deleted.
//
// Each step finds what an earlier attempt has done.
type Reversal struct {
	Name string
	// Old and New need MirrorOptions. ConnectOld and ConnectNew make further clients of them.
	Old, New               *kgo.Client
	ConnectOld, ConnectNew client.ConnectFunc
	// From and Login are how the brokers of the old side reach the new one.
	From    []string
	Login   *link.Login
	Exclude []string
	// ActiveGroups and LocalOffsets are those of link.Command.
	ActiveGroups, LocalOffsets, DryRun bool
	// ActiveClients goes on although the old side has the clients.
	ActiveClients bool
	// Wait is how long each obstacle may take to pass, and Timeout how long a request.
	Wait, Timeout time.Duration
	// OnWait, if set, is called when a step begins to wait for obstacles.
	OnWait func(obstacles []string)

	// onlyTails lets a dry run leave out step 1, whose obstacles a real one waits for.
	onlyTails bool
}

// Reversed is the result of a Reversal or an Undo, or its plan.
type Reversed struct {
	*link.Result
	Saved []*SavedTopic `json:"saved"`
	// Clashes are the ids under which the two sides have different schemas.
	Clashes []int32 `json:"clashing_schema_ids,omitempty"`
}

// Run does all steps. With obstacles it returns a result that is not done.
func (r *Reversal) Run(ctx context.Context) (*Reversed, error) {
	back, forward, err := r.mirrors(ctx)
	if err != nil {
		return nil, err
	}
	out := &Reversed{Result: &link.Result{Topics: []string{}, Obstacles: []string{}, Notices: []string{}}, Saved: []*SavedTopic{}}
	if forward != nil {
		if err := r.changeSides(ctx, forward, back != nil, out); err != nil || len(out.Obstacles) > 0 {
			return out, err
		}
	} else if !slices.ContainsFunc(back.Topics, func(t link.Topic) bool { return t.State == config.Held }) {
		out.Done, out.Notices = true, []string{"the mirror was already reversed, or this cluster has always been the standby, so nothing was changed. To swap the sites, run the command on the other cluster"}
		return out, nil
	}
	if r.DryRun {
		return out, nil
	}
	if _, err := CommandMirror(ctx, r.Old, link.Command{Action: link.Release, Name: r.Name, Marked: markedCuts(forward)}); err != nil {
		return out, err
	}
	if forward != nil {
		out.Notices = append(out.Notices, r.keepFromPruning(ctx, forward)...)
		deleted, err := CommandMirror(ctx, r.New, link.Command{Action: link.Delete, Name: r.Name})
		if err != nil {
			return out, err
		}
		if out.Obstacles = deleted.Obstacles; deleted.Done {
			r.awaitDeletion(ctx)
		}
	}
	out.Done = len(out.Obstacles) == 0
	return out, nil
}

// markedCuts returns link.Command.Marked. forward may be nil.
func markedCuts(forward *link.Status) map[string]map[int32]link.Cut {
	all := map[string]map[int32]link.Cut{}
	for _, t := range cmp.Or(forward, new(link.Status)).Topics {
		marked := map[int32]link.Cut{}
		for partition, cut := range t.Cuts {
			if cut.Markers > 0 {
				marked[int32(partition)], all[t.ID] = link.Cut{Offset: cut.Offset, Markers: cut.Markers}, marked
			}
		}
	}
	return all
}

// awaitDeletion waits until no broker of the new side names its mirror, which would stop the next reversal.
func (r *Reversal) awaitDeletion(ctx context.Context) {
	_ = fetch.Retry(ctx, r.Timeout, func() error { // this one is done in any case
		if left, _ := DescribeMirror(ctx, r.New, r.Name); left != nil {
			return &fetch.UnavailableError{Err: errors.New("a broker is behind")}
		}
		return nil
	})
}

// keepFromPruning is for the topics that the new side's mirror has created. That has protected them so far.
func (r *Reversal) keepFromPruning(ctx context.Context, forward *link.Status) (notices []string) {
	var names []string
	for _, t := range forward.Topics {
		if !t.Own && !config.IsInternal(t.Name) {
			names = append(names, t.Name)
		}
	}
	for some := range slices.Chunk(names, configsAtOnce) {
		altered, err := client.AlterConfigs(ctx, r.New, kmsg.ConfigResourceTypeTopic, some, client.ConfigChange{Set: map[string]string{config.PruneKeep: "true"}})
		if err != nil || slices.ContainsFunc(altered, func(a client.AlteredResource) bool {
			return a.Error != nil && a.Error.Code != "UNKNOWN_TOPIC_OR_PARTITION"
		}) {
			return []string{"'ottla apply --prune' on the other side deletes the topics that its mirror has created, unless the file lists them: export it again there"}
		}
	}
	return nil
}

const configsAtOnce = 200

// mirrors returns that of the old side and that of the new one. One of them may be nil.
func (r *Reversal) mirrors(ctx context.Context) (back, forward *link.Status, _ error) {
	var ids [2]string
	var mirrors [2]*link.Status
	for i, side := range []*kgo.Client{r.Old, r.New} {
		meta, err := client.MetadataOf(ctx, side, []string{})
		if err == nil {
			ids[i] = client.Deref(meta.ClusterID)
			mirrors[i], err = DescribeMirror(ctx, side, r.Name)
		}
		if errors.Is(err, ErrNoMirrors) {
			return nil, nil, errors.New("a mirror can be reversed only between two clusters of Ottla; 'ottla copy' works with any, without the offsets")
		} else if err != nil {
			return nil, nil, err
		}
	}
	switch back, forward = mirrors[0], mirrors[1]; {
	case forward != nil && forward.SourceID != ids[0]:
		return nil, nil, fmt.Errorf("the mirror %s at --from copies the cluster %s, and this one is %s. "+
			"If this one was emptied or restored, delete that mirror after its failover, and run 'ottla mirror create' here. "+
			"Restored topics must be deleted first: save what the other side lacks with 'ottla copy'", r.Name, forward.SourceID, ids[0])
	case back != nil && back.SourceID != ids[1]:
		return nil, nil, fmt.Errorf("this cluster has a mirror %s that copies a different cluster from the one at --from", r.Name)
	case forward != nil && back != nil && back.Promoted:
		return nil, nil, fmt.Errorf("this cluster has a mirror %s that is promoted", r.Name)
	case forward == nil && back == nil:
		return nil, nil, fmt.Errorf("neither cluster has a mirror %s", r.Name)
	case forward == nil && back.Promoted:
		return nil, nil, errors.New("this cluster is the promoted side, and only the old source can be reversed")
	}
	return back, forward, nil
}

// changeSides is steps 1 to 4. begun tells that an earlier attempt has done step 2.
func (r *Reversal) changeSides(ctx context.Context, forward *link.Status, begun bool, out *Reversed) error {
	promote := link.Command{Action: link.Promote, Name: r.Name, ActiveGroups: r.ActiveGroups, LocalOffsets: r.LocalOffsets, DryRun: true}
	if err := r.patiently(ctx, out, func() (*link.Result, error) { return r.plan(ctx, forward, begun, promote) }); err != nil || len(out.Obstacles) > 0 {
		return err
	}
	exist, errNew := topicIDs(ctx, r.New)
	old, errOld := topicIDs(ctx, r.Old)
	if err := cmp.Or(errNew, errOld); err != nil {
		return err
	}
	hold := r.hold(ctx, forward, old, exist, out)
	held, err := CommandMirror(ctx, r.Old, hold)
	if err != nil {
		return err
	}
	if out.Topics, out.Obstacles = client.List(hold.Topics), held.Obstacles; len(out.Obstacles) > 0 {
		return nil
	}
	if r.Login != nil && len(r.Login.Settings) > 0 {
		create := slices.Concat([]string{"mirror", "create", r.Name}, hold.Settings.Flags(), []string{"--from-config", "LOGIN.properties"})
		out.Notices = append(out.Notices, "the brokers here store the login for --from, unencrypted unless they have ottla.config.encryption.keys. "+
			"To store a login with fewer rights instead, run this command on this cluster afterwards: "+display.ShellLine(create))
	}
	if promote.DryRun = r.DryRun; !r.DryRun {
		promoted, err := Promote(ctx, r.New, promote, r.Wait, func(obstacles []string) { r.reportWait(r.ofOtherSide(obstacles)) })
		if err != nil {
			return fmt.Errorf("%w. %s", err, stillHeld)
		}
		if forward.Topics = promoted.Promoted; !promoted.Done {
			out.Obstacles = append(r.ofOtherSide(promoted.Obstacles), stillHeld)
			return nil
		}
	}
	return r.cutOff(ctx, forward, hold.Topics, out)
}

// plan is step 1.
func (r *Reversal) plan(ctx context.Context, forward *link.Status, begun bool, promote link.Command) (*link.Result, error) {
	if r.onlyTails {
		return new(link.Result), nil
	}
	result, err := CommandMirror(ctx, r.New, promote)
	if err != nil {
		return nil, err
	}
	acls, err := r.checkACLs(ctx, forward)
	result.Obstacles, result.Notices = append(r.ofOtherSide(result.Obstacles), acls...), r.ofOtherSide(result.Notices)
	opened := forward.Promoted || slices.ContainsFunc(forward.Topics, func(t link.Topic) bool { return t.State == link.Promoted })
	// A promotion knows only the groups that have committed, so the others must be looked for when it sees no obstacle.
	mayHaveClients := opened || len(result.Obstacles) == 0 && !r.ActiveGroups
	if err == nil && mayHaveClients && !begun && !r.ActiveClients {
		err = r.checkClients(ctx, result)
	}
	return result, err
}

// checkClients keeps the old side writable while it has the clients.
func (r *Reversal) checkClients(ctx context.Context, result *link.Result) error {
	status, err := seeClients(ctx, r.New, r.Name)
	if err != nil {
		return err
	}
	if seen := status.Sites(); seen != nil && !status.Promoted {
		seen.Source.Consumers = r.consumersToAwait(ctx, status)
	}
	if why := advice.ReversalObstacle(status); why != "" {
		result.Obstacles = append(result.Obstacles, why+clientsRemedy)
	}
	return nil
}

// consumersToAwait returns the groups of the old side that stand in the way of a planned reversal.
func (r *Reversal) consumersToAwait(ctx context.Context, status *link.Status) []string {
	if r.ActiveGroups {
		return nil
	}
	var topics []string
	for _, t := range status.Topics {
		topics = append(topics, t.Name)
	}
	return readersOf(ctx, r.Old, &status.Settings, status.Sites().Source.Consumers, topics)
}

// ofOtherSide marks the lines in which "here" means the new side.
func (r *Reversal) ofOtherSide(lines []string) []string {
	lines = slices.Clone(lines)
	for i, line := range lines {
		lines[i] = fmt.Sprintf("for %s: %s (in this line, 'here' is %[1]s, and 'the source' is the site that becomes the standby)", r.From[0], line)
	}
	return lines
}

const stillHeld = "The old source is read-only now"

// patiently repeats a plan until it has no obstacles, for at most Wait.
func (r *Reversal) patiently(ctx context.Context, out *Reversed, plan func() (*link.Result, error)) error {
	result, err := awaitPlan(ctx, r.DryRun, r.Wait, r.OnWait, plan)
	if err == nil {
		out.Obstacles, out.Notices = result.Obstacles, append(out.Notices, result.Notices...)
	}
	return err
}

func (r *Reversal) reportWait(obstacles []string) {
	if r.OnWait != nil {
		r.OnWait(obstacles)
	}
}

// hold returns the command of step 2. The mirror back selects what the forward one did.
// old and exist have the topic ids of the old side and of the new one.
func (r *Reversal) hold(ctx context.Context, forward *link.Status, old, exist map[string]string, out *Reversed) link.Command {
	s := forward.Settings
	s.From, s.Exclude, s.Principals = r.From, slices.Concat(s.Exclude, r.Exclude), nil
	s.Configs, s.Replicas = forward.Former.Configs, forward.Former.Replicas
	for old, renamed := range forward.Principals {
		if s.Principals == nil {
			s.Principals = map[string]string{}
		}
		s.Principals[renamed] = min(old, cmp.Or(s.Principals[renamed], old))
	}
	c := link.Command{Action: link.Hold, Name: r.Name, Settings: &s, Login: r.Login, Replace: true, DryRun: r.DryRun}
	c.Former, c.Promotions = link.Former{Configs: forward.Configs, Replicas: forward.Replicas}, map[string]link.Promotion{}
	c.Kept, c.StandbyACLs, c.Home, c.Reversals = forward.Sync.Kept, forward.Sync.StandbyACLs, !forward.Home, forward.Reversals+1
	alone := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(old)) {
		switch {
		case pattern.MatchAnyName(s.Exclude, name) && forward.Topic(name) != nil && exist[name] != "":
			alone[name] = "it is excluded, so both sides take records for it and neither copies them. Let its clients use one side"
		case !s.SelectsTopic(name):
		case name == config.SchemasTopic && (exist[name] == "" || forward.Topic(name) != nil || !r.schemasFit(ctx)):
		case exist[name] == "":
			alone[name] = "only this cluster has it. It stays as it is, and has no copy until the next reversal. If the other side has deleted it, it returns then"
		case forward.Topic(name) == nil: // each side has created its own
			c.Topics = append(c.Topics, name)
		}
	}
	for name := range exist {
		if old[name] == "" && s.SelectsTopic(name) {
			alone[name] = "only the other side has it, and it is copied here. If it was deleted here, it returns"
		}
	}
	out.Notices = append(out.Notices, link.Lines("topic", alone)...)
	for _, t := range forward.Topics {
		if exist[t.Name] == "" || pattern.MatchAnyName(s.Exclude, t.Name) {
			continue
		}
		if t.State != link.Promoted {
			c.Promotions[t.Name] = link.Promotion{}
		} else if t.Promotion != nil && t.ID == exist[t.Name] {
			c.Promotions[t.Name] = *t.Promotion
		}
		if c.Topics = append(c.Topics, t.Name); !s.SelectsTopic(t.Name) && len(s.Topics) > 0 {
			s.Topics = append(s.Topics, t.Name)
		}
	}
	for _, name := range s.Topics {
		if pattern.IsName(name) && exist[name] == "" {
			s.Exclude = append(s.Exclude, name) // it was deleted on the new side, and stays as it is on the old one
		}
	}
	return c
}

// topicIDs asks anew each time: an outdated id would make a topic look like another.
func topicIDs(ctx context.Context, cl *kgo.Client) (map[string]string, error) {
	meta, err := client.MetadataOf(ctx, cl, nil)
	if err != nil {
		return nil, err
	}
	ids := map[string]string{}
	for _, t := range meta.Topics {
		ids[client.Deref(t.Topic)] = client.FormatID(t.TopicID)
	}
	return ids, nil
}
