package share

import (
	"context"
	"slices"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/recordschema"
	"ottla/internal/service"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
	"ottla/internal/xsync"
)

// A new leader does not know the groups of its partitions, and only a fetch would open one. So the
// share coordinator reminds it of those whose dead letters wait.
//
// It looks after each change of the topics, which includes that of a leader, and again while letters wait.
// So a request that is lost needs no care.

const kindResume service.Kind = 9

const (
	// resumeDelay gathers the changes of one failover, and resumeInterval is the time between two reminders.
	resumeDelay    = time.Second
	resumeInterval = 5 * time.Second
	resumesAtOnce  = 8
)

// remind is the action that has the leaders open some share partitions.
type remind []state.Key

func (m *machine) resumeSoon(at coordinator.Moment) {
	if due, set := m.timers.Deadline(resumeLetters); !set || due > at.Mono+resumeDelay {
		m.timers.Set(resumeLetters, at.Mono+resumeDelay)
	}
}

func (m *machine) resumeLetters(at coordinator.Moment) (out coordinator.Output) {
	waiting := m.keys(func(_ state.Key, s *stored) bool {
		return slices.ContainsFunc(s.Batches, func(b inflight.Batch) bool { return b.State == inflight.Archiving })
	})
	if len(waiting) > 0 {
		m.timers.Set(resumeLetters, at.Mono+resumeInterval)
		out.Actions = []coordinator.Action{remind(waiting)}
	}
	return out
}

// remind ends before the next reminder begins.
func (c *Coordinator) remind(ctx context.Context, keys remind) {
	ctx, cancel := context.WithTimeout(ctx, resumeInterval)
	defer cancel()
	img := c.options.Image()
	_ = xsync.Each(ctx, resumesAtOnce, keys, func(ctx context.Context, key state.Key) error {
		if t := img.TopicByID(key.TopicID); t != nil {
			call := service.Call{Topic: t.Name, Partition: key.Partition, Kind: kindResume, Request: &service.JSON[state.Key]{Value: key}, Response: new(service.JSON[bool])}
			_ = c.options.Call(ctx, call) // the next reminder repeats it
		}
		return nil
	})
}

// serveResume opens a share partition like a session, until its state is read. It then stays open while its letters wait.
func (m *Manager) serveResume(ctx context.Context, request *service.JSON[state.Key]) (recordschema.Value, error) {
	p, err := m.partition(request.Value, true)
	if err != nil {
		return nil, err
	}
	read, open := p.attach()
	if !open {
		return nil, p.err()
	}
	defer p.change(func() { p.sessions-- })
	ctx, cancel := context.WithTimeout(ctx, resumeInterval)
	defer cancel()
	return new(service.JSON[bool]), source{partition: p, read: read}.awaitRead(ctx)
}
