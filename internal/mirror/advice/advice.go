// Package advice decides what the operator of a mirror does next. It is pure.
//
// The status, health, the console and the refusals of commands all take their step from Next. Other
// messages say only what is wrong: advice from a part of the state has led operators in circles.
package advice

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/words"
)

// Code is the kind of a Step. Scripts rely on it.
type Code string

// The codes. The first four have no command.
const (
	None        Code = "none"
	Wait        Code = "wait"
	Repair      Code = "repair"
	StopClients Code = "stop_clients"

	Failover     Code = "failover"
	Resume       Code = "resume"
	Undo         Code = "undo"
	Reverse      Code = "reverse"
	DeleteMirror Code = "delete_mirror"
	KeepTopics   Code = "keep_topics"
	CopyAnew     Code = "copy_anew"
	AcceptLoss   Code = "accept_loss"
	CopyLate     Code = "copy_late"
)

// Step is what to do next.
type Step struct {
	Code Code `json:"code"`
	// Do is one sentence. It names no topic, because health shows it to users who may not know them.
	Do  string `json:"do"`
	Why string `json:"why"`
	// Cost says what the commands lose. Loses has the topics that then lack records which no saved topic has.
	Cost  string   `json:"cost,omitempty"`
	Loses []string `json:"loses,omitempty"`
	// Otherwise is for an operator who knows more than the sites do. If Instead is set, that command ends its sentence.
	Otherwise string    `json:"otherwise,omitempty"`
	Instead   []Command `json:"-"`
	Commands  []Command `json:"-"`
}

// Command is a call of ottla without the flags that name clusters.
type Command struct {
	// Name is such as "mirror resume".
	Name        string
	Args, Flags []string
	// OnSource sends it to the source. From and To say that it also names the other site.
	OnSource, From, To bool
}

const (
	// failedAfter is how long the source may be silent before a failover is advised. A restart of one broker takes less.
	failedAfter = 10.0
	// behindAfter is the lag, in seconds, from which a standby is not current.
	behindAfter = 60.0
	// maxTestRecords is the most that a step cuts off from a standby. More are taken for the work of clients.
	maxTestRecords = 100

	losesNothing = "It loses nothing."
)

// state is a mirror with both of its sites.
type state struct {
	*link.Status
	sites *link.Sites
}

// Next returns the one next step. The status must have the answers of all brokers.
func Next(status *link.Status) Step {
	if status.Sites() == nil {
		return wait("No broker here has compared the two sites yet. If that lasts, see 'ottla cluster health'.")
	}
	s := state{status, status.Sync.Sites}
	switch opening := s.in(config.Promoting, config.FailingOver, config.Ending); {
	case len(opening) > 0:
		return wait("This cluster is opening %s. If that lasts, see 'ottla cluster health'.", list(opening))
	case s.sites.Contact != link.Answers:
		return s.withoutSource()
	case s.sites.Outdated:
		return wait("The mirror has just changed.")
	case len(s.where(isUndoing)) > 0:
		return s.finishUndo()
	case s.sites.Back != nil || len(s.in(config.Held)) > 0:
		return s.finishReversal()
	case s.Promoted:
		return s.promoted()
	}
	return s.following()
}

func wait(why string, args ...any) Step {
	return Step{Code: Wait, Do: "Wait a moment, and ask for the status again.", Why: fmt.Sprintf(why, args...)}
}

// mirror returns a command for this mirror.
func (s state) mirror(verb string, flags ...string) []Command {
	return []Command{{Name: "mirror " + verb, Args: []string{s.Name}, Flags: flags}}
}

func (s state) reverse(onSource bool) []Command {
	commands := s.mirror("reverse", "--execute")
	commands[0].OnSource, commands[0].From = onSource, true
	return commands
}

// where returns the names of some topics, sorted.
func (s state) where(match func(*link.Topic) bool) (names []string) {
	for i := range s.Topics {
		if match(&s.Topics[i]) {
			names = append(names, s.Topics[i].Name)
		}
	}
	return names
}

func (s state) in(phases ...config.MirrorPhase) []string {
	return s.where(func(t *link.Topic) bool { return slices.Contains(phases, t.State) })
}

func (s state) withPartition(match func(link.Partition) bool) []string {
	return s.where(func(t *link.Topic) bool { return slices.ContainsFunc(t.Partitions, match) })
}

func (s state) unpaired(why link.Unpaired) (names []string) {
	for name, reason := range s.sites.Unpaired {
		if reason == why {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func isReadOnly(t *link.Topic) bool { return t.State != link.Promoted }
func isUndoing(t *link.Topic) bool  { return t.Undoing }

// list shortens names for a sentence.
func list(names []string) string { return words.List(names, 5) }

// topicFlag limits the length of a command. The next step has the other topics.
func topicFlag(names []string) []string {
	return []string{"--topic", strings.Join(names[:min(len(names), link.MaxLines)], ",")}
}
