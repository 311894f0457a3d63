package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

const (
	commandTimeout = time.Minute
	// maxConflicts is how often a command begins again because the mirror has changed meanwhile.
	maxConflicts = 8
)

// commands are those for a mirror that exists.
var commands = map[link.Action]func(*mirror, context.Context, view, *link.Command, *link.Result) error{
	link.Pause:          (*mirror).pause,
	link.Resume:         (*mirror).resume,
	link.Release:        (*mirror).release,
	link.ChooseCut:      (*mirror).chooseCut,
	link.Truncate:       (*mirror).truncate,
	link.Promote:        (*mirror).promote,
	link.Failover:       (*mirror).failover,
	link.Delete:         (*mirror).delete,
	link.FirstPositions: (*mirror).firstPositions,
	link.SetBack:        (*mirror).setBack,
	link.Undo:           (*mirror).undo,
	link.FollowAgain:    (*mirror).followAgain,
	link.Verify:         (*mirror).verify,
}

// Do carries out an operator's command. Each can be repeated.
func (s *Service) Do(ctx context.Context, c *link.Command) (*link.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	for conflicts := 1; ; conflicts++ {
		r := new(link.Result)
		err := s.do(ctx, c, r)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, protocol.RequestTimedOut) || errors.Is(err, protocol.NotController) {
			err = fmt.Errorf("the command may be done in part, and continues if you repeat it: %w", err)
		}
		if !errors.Is(err, protocol.InvalidUpdateVersion) || conflicts == maxConflicts || !xsync.Sleep(ctx, time.Duration(conflicts)*firstRetry/2) {
			return r, err
		}
	}
}

func (s *Service) do(ctx context.Context, c *link.Command, r *link.Result) error {
	if err := link.CheckName(c.Name); err != nil {
		return err
	}
	if c.Action == link.Create || c.Action == link.Check || c.Action == link.Hold {
		return s.create(ctx, c, r)
	}
	m, command := s.mirror(c.Name), commands[c.Action]
	switch {
	case command == nil:
		return fmt.Errorf("broker %d does not know the command %.40q: use the same release for both", s.host.NodeID, c.Action)
	case m == nil:
		return errNoMirror
	}
	v, err := m.load()
	if err != nil {
		return err
	}
	for _, name := range c.Topics {
		if v.phase(name) == "" {
			return fmt.Errorf("the mirror has no topic %.249q: see 'ottla mirror status %s'", name, c.Name)
		}
	}
	return command(m, ctx, v, c, r)
}

// chosen returns the command's topics that are in one of some phases.
func chosen(v view, c *link.Command, phases ...config.MirrorPhase) []string {
	return slices.DeleteFunc(v.in(phases...), func(name string) bool { return len(c.Topics) > 0 && !slices.Contains(c.Topics, name) })
}

// enter sets a phase and the mirror's own state, and lets edit change the notes of the topics.
func (m *mirror) enter(ctx context.Context, v view, r *link.Result, whole link.Link, phase config.MirrorPhase, edit func(*note)) error {
	change := controller.MirrorChange{Notes: map[string]string{settingsNote: encode(whole)}}
	for _, name := range r.Topics {
		t, n := v.entering(name, phase), *v.notes[name]
		edit(&n)
		t.Notes = n.as(name)
		change.Topics = append(change.Topics, t)
	}
	r.Partitions, r.Done = v.count(r.Topics), true
	defer xsync.Signal(m.resync)
	return m.changeAll(ctx, v, change)
}

func (m *mirror) pause(ctx context.Context, _ view, c *link.Command, r *link.Result) error {
	m.noteProgress(ctx)
	v, err := m.load()
	if err != nil {
		return err
	}
	whole := v.Link
	whole.Paused, r.Topics = whole.Paused || len(c.Topics) == 0 && !whole.Promoted, chosen(v, c, config.Mirroring, config.Paused)
	return m.enter(ctx, v, r, whole, config.Paused, func(*note) {})
}

// resume also takes back a planned promotion that has not ended.
func (m *mirror) resume(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	whole := v.Link
	r.Topics = chosen(v, c, config.Mirroring, config.Paused, config.Promoting)
	switch held, promoted := chosen(v, c, config.Held), chosen(v, c, link.Promoted); {
	case len(held) > 0:
		return fmt.Errorf("topic %s: %s", held[0], link.HeldProblem)
	case len(c.Topics) > 0 && len(promoted) > 0:
		return m.copyAgain(ctx, v, promoted, r)
	case len(c.Topics) > 0 && v.Paused:
		return errors.New("the whole mirror is paused, so one topic cannot be resumed alone")
	case len(c.Topics) == 0 && c.AcceptLoss:
		return errors.New("name the topics whose loss you accept")
	case len(c.Topics) == 0 && v.Promoted && len(r.Topics) == 0:
		return errors.New("all topics are promoted, or are being promoted. To undo that, you need Describe on the cluster")
	case len(c.Topics) == 0:
		whole.Paused, whole.Promoted, whole.CutMs, whole.OpenedCutMs = false, false, 0, 0
	}
	return m.enter(ctx, v, r, whole, config.Mirroring, func(n *note) {
		if c.AcceptLoss {
			n.AcceptMs = m.host.Now().UnixMilli() + 1
		}
	})
}

// copyAgain forgets promoted topics that were deleted here, as after a drill.
func (m *mirror) copyAgain(ctx context.Context, v view, promoted []string, r *link.Result) error {
	change := controller.MirrorChange{Notes: map[string]string{}}
	for _, name := range promoted {
		if v.img.TopicByName(name) != nil || v.Promoted {
			return fmt.Errorf("%s is promoted, and may have records of its own. It is copied anew only if it is deleted here, and the rest of the mirror runs", name)
		}
		change.Notes[topicNotes+name] = ""
	}
	r.Topics, r.Done = promoted, true
	return m.changeAll(ctx, v, change)
}

func (m *mirror) release(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if undoing := v.undoing(); len(undoing) > 0 {
		return fmt.Errorf("topic %s: %s", undoing[0], link.HeldProblem)
	}
	whole := v.Link
	whole.Paused, r.Topics = false, chosen(v, c, config.Held)
	return m.enter(ctx, v, r, whole, config.Mirroring, func(n *note) { n.SinceMs, n.Marked = m.host.Now().UnixMilli(), c.Marked[n.SourceID] })
}

// delete leaves the promoted topics and the ACLs.
func (m *mirror) delete(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if r.Topics = v.in(readOnly...); len(r.Topics) > 0 {
		r.Obstacles = []string{fmt.Sprintf("some topics are still mirrored (%d in all), such as %s. Promote them first, or pause the mirror and delete them", len(r.Topics), r.Topics[0])}
	}
	if status := m.gather(ctx, v, nil, false); status.Sync != nil {
		r.Notices = status.Sync.LateLines()
	}
	r.Notices = append(r.Notices, openTopics(v)...)
	if c.DryRun || len(r.Obstacles) > 0 {
		return nil
	}
	for r.Done = true; controller.MirrorVersion(m.host.Image(), m.name) == v.version; {
		if err := m.changeAll(ctx, v, controller.MirrorChange{Delete: true}); err != nil && controller.MirrorVersion(m.host.Image(), m.name) != 0 {
			return err
		}
	}
	if controller.MirrorVersion(m.host.Image(), m.name) != 0 {
		return controller.ErrMirrorVersion
	}
	return nil
}
