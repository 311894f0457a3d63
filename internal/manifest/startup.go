package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/client"
)

// Startup applies a manifest when a node starts, where nobody reads the plan. It makes every
// change that it can, except those that delete records, lower durability or move replicas.
//
// After the first call, Apply repeats only what has failed, so it does not undo what an operator
// has changed since. The zero value is ready for use.
type Startup struct {
	// failed has the names of sections and the keys of changes. It is nil before the first attempt.
	failed map[string]bool
	// held has the topics of the earlier attempts. It is false for one whose entry was in effect.
	held map[string]bool
}

// Outcome is the result of an attempt.
type Outcome struct {
	Changes []string // that were made
	// Failed are the changes and sections that another attempt repeats.
	Failed []string
	// Skipped are the other entries that are not in effect. They need an operator.
	Skipped []string
	// Notes need nobody.
	Notes []string
	// Held are the topics whose entry is bad or was not applied. They may keep less than the file wants.
	Held []string
}

// TopicNames returns the topics of the file, also those whose entry has a mistake.
func (m *Manifest) TopicNames() []string {
	names := slices.Clone(m.rejected.topics)
	for _, t := range m.Topics {
		names = append(names, t.Name)
	}
	return names
}

// Restart lets the next attempt make all changes, as the first does.
func (s *Startup) Restart() { s.failed = nil }

// GiveUp lets further attempts only compare, except for the topics that were never created.
func (s *Startup) GiveUp() {
	kept := map[string]bool{}
	for key := range s.failed {
		if strings.HasPrefix(key, creationKey("")) {
			kept[key] = true
		}
	}
	s.failed = kept
}

func creationKey(topic string) string { return "topics\n" + Create + " topic " + printable(topic) }

// Apply makes one attempt.
func (s *Startup) Apply(ctx context.Context, m *Manifest, o Options) Outcome {
	o.Unattended, o.Prune = true, false
	a := attempt{Plan: newPlan(ctx, m, o), repeats: s.failed, held: s.held, failed: map[string]bool{}, subjects: map[string]bool{}}
	for _, err := range m.rejected.errs {
		a.skipf("%v", err)
	}
	a.outcome.Held = slices.Clone(m.rejected.topics)
	for _, section := range sections {
		if err := a.compareSection(ctx, section); err != nil {
			a.fail(section.name, a.isDue(section.name), client.Explain(err))
			a.keepDue(section.name)
			if section.name == "topics" {
				a.outcome.Held = m.TopicNames()
			}
		}
	}
	a.sortSteps()
	for _, step := range a.steps {
		a.run(ctx, step)
	}
	if len(a.outcome.Changes) > 0 {
		if err := a.confirm(ctx); err != nil {
			a.warnf("%v", err)
		}
	}
	s.failed, a.outcome.Held = a.failed, s.hold(m, a.outcome.Held)
	a.outcome.Skipped, a.outcome.Notes = a.skipped, a.Warnings
	return a.outcome
}

// hold remembers the held topics, and adds those whose file can no longer be read.
func (s *Startup) hold(m *Manifest, topics []string) []string {
	now := map[string]bool{}
	for _, name := range m.TopicNames() {
		now[name] = false
	}
	for name, was := range s.held {
		if _, listed := now[name]; was && !listed && m.rejected.files > 0 {
			topics = append(topics, name)
		}
	}
	for _, name := range topics {
		now[name] = true
	}
	s.held = now
	return topics
}

// attempt is a plan that goes on after a failure.
type attempt struct {
	*Plan
	repeats, failed, held map[string]bool
	// subjects has those with a change that was not made. "" is the registry itself.
	subjects map[string]bool
	// aclsFailed is set after a request with denials has failed. The next ones have the permissions.
	aclsFailed bool
	outcome    Outcome
}

func (a *attempt) isDue(key string) bool { return a.repeats == nil || a.repeats[key] }

// keepDue passes on the failed changes of a section that could not be compared this time.
func (a *attempt) keepDue(section string) {
	for key := range a.repeats {
		if strings.HasPrefix(key, section+"\n") {
			a.failed[key] = true
		}
	}
}

func (a *attempt) fail(key string, due bool, text string) {
	if !due {
		a.skipf("%s", text)
		return
	}
	a.failed[key] = true
	a.outcome.Failed = append(a.outcome.Failed, printable(text))
}

func (a *attempt) run(ctx context.Context, s step) {
	key := func(c *Change) string {
		// A client may have created the topic meanwhile. It still needs its valid configs.
		if c.Kind == "topic" && a.repeats[creationKey(c.Name)] {
			return creationKey(c.Name)
		}
		return s.section + "\n" + c.String()
	}
	due := a.isDue(s.section) || slices.ContainsFunc(s.changes, func(c *Change) bool { return a.isDue(key(c)) })
	err := a.obstacle(s)
	if err == nil {
		err = s.run(ctx, !due)
	}
	if err == nil && due {
		s.finish()
		for _, c := range s.changes {
			a.outcome.Changes = append(a.outcome.Changes, c.String())
		}
		return
	}
	if err != nil {
		s.fail(err)
	}
	a.missingDenials = append(a.missingDenials, s.denials...)
	a.aclsFailed = a.aclsFailed || len(s.denials) > 0
	for _, c := range s.changes {
		if err != nil {
			a.fail(key(c), due, fmt.Sprintf("cannot %s: %s", c, c.Error))
		} else {
			a.skipf("still to do: %s", strings.Join(c.Lines(), "; "))
		}
		// A corrected entry waits for the operator. One that was in effect has been changed on purpose.
		if held, known := a.held[c.Name]; c.Kind == "topic" && (err != nil || held || !known) {
			a.outcome.Held = append(a.outcome.Held, c.Name)
		}
		if c.Kind == "schema" || c.Kind == "subject" {
			a.subjects[c.Name] = true
		} else if c.Kind == "cluster" && c.Name == "schemaCompatibility" {
			a.subjects[""] = true
		}
	}
}

// obstacle tells why a change would do harm without an earlier one that was not made.
func (a *attempt) obstacle(s step) error {
	switch c := s.changes[0]; {
	case s.phase == creatingACLs && a.aclsFailed:
		return errors.New(waitsForDenial)
	case c.Kind == "topic" && c.Action == Create && a.options.Brokers > 1 && len(a.brokers()) < a.options.Brokers:
		return fmt.Errorf("it waits until %d brokers run, so that each gets its share", a.options.Brokers)
	case c.Kind == "schema" && (a.subjects[c.Name] || a.subjects[""]):
		return errors.New("it waits for an earlier version or for its compatibility level")
	case c.Kind == "user" && c.Action == Create && a.lacksDenial("User:"+c.Name):
		return errors.New(waitsForDenial)
	}
	return nil
}
