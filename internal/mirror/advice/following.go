package advice

// This file has the steps of a standby whose source answers.

import (
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// following takes the steps that lose nothing first.
func (s state) following() Step {
	if s.Paused || len(s.in(config.Paused)) > 0 {
		return s.resume()
	}
	if topics := s.where(s.needlesslyOpen); len(topics) > 0 && s.sites.Here.Unknown+s.sites.Source.Unknown == "" {
		return s.undo(topics)
	}
	if topics := s.where(s.is(link.Promoted, link.OnlyInSource)); len(topics) > 0 {
		return Step{
			Code: Resume, Do: "Copy the deleted topics anew.", Why: "These topics were promoted and then deleted here: " + list(topics) + ".",
			Commands: s.mirror("resume", topicFlag(topics)...), Cost: losesNothing,
		}
	}
	deleted := func(t *link.Topic) bool {
		_, lasting := t.Problem()
		return lasting && s.is(config.Mirroring, link.OnlyHere)(t)
	}
	if topics := s.where(deleted); len(topics) > 0 {
		return Step{
			Code: KeepTopics, Do: "Take the topics that the source has deleted out of the mirror.", Why: "The source has deleted " + list(topics) + ", or hides that from the mirror's login.",
			Commands: s.mirror("failover", append(topicFlag(topics), "--execute")...), Cost: "It loses nothing. The topics stay here, and become writable.",
			Otherwise: "If they were deleted on purpose, delete them here too:", Instead: []Command{{Name: "topic delete", Args: topics}},
		}
	}
	if topics := s.stopped(link.MissedRecords); len(topics) > 0 {
		return Step{
			Code: AcceptLoss, Do: "Let the mirror go on without the records that it has missed.",
			Why:      "The source has deleted records of " + list(topics) + " before they were copied.",
			Commands: s.mirror("resume", append(topicFlag(topics), "--accept-loss")...), Loses: topics,
			Cost: "Neither site has those records. The records here stay, and their open transactions are aborted.",
		}
	}
	// Any other problem may be the beginning of an outage, in which no copy should be deleted.
	if topics := slices.Concat(s.unpaired(link.Different), s.stopped(link.Differs), s.stopped(link.MissedTombstones)); len(topics) > 0 && len(s.failing()) == 0 {
		return s.copyAnew(slices.Min(topics))
	}
	return s.copying()
}

func (s state) is(phase config.MirrorPhase, why link.Unpaired) func(*link.Topic) bool {
	return func(t *link.Topic) bool { return t.State == phase && s.sites.Unpaired[t.Name] == why }
}

func (s state) stopped(by link.Stop) []string {
	return s.withPartition(func(p link.Partition) bool { return p.Stop == by && p.Blocked })
}

// failing returns the topics with a problem whose cause lies outside the mirror.
func (s state) failing() []string {
	return s.withPartition(func(p link.Partition) bool { return p.Problem != "" && p.Stop == "" })
}

// firstToRepair prefers the problem of a failing topic, because the advice for the other topics waits until it has ended.
func (s state) firstToRepair(problems []string) string {
	for _, topic := range s.failing() {
		if problem, lasting := s.Topic(topic).Problem(); lasting {
			return "topic " + topic + ": " + problem
		}
	}
	return problems[0]
}

// needlesslyOpen is stayedInSource for a topic that was opened alone.
func (s state) needlesslyOpen(t *link.Topic) bool {
	here, source := s.sites.Here.Own[t.Name], s.sites.Source.Own[t.Name]
	return s.is(link.Promoted, "")(t) && !slices.Contains(s.sites.Here.Producers, t.Name) && (onlyTested(here, source) || t.FailedOver && here <= maxTestRecords)
}

func (s state) resume() Step {
	step := Step{Code: Resume, Do: "Resume the mirror.", Why: "The mirror is paused.", Commands: s.mirror("resume"), Cost: losesNothing}
	if s.CutMs != 0 {
		step.Why = "A failover has paused the mirror and has not ended, and the source answers."
	} else if !s.Paused {
		step.Why = "These topics are paused: " + list(s.in(config.Paused)) + "."
	}
	return step
}

// copyAnew takes one topic at a time, because its saved records need as much disk space again.
func (s state) copyAnew(topic string) Step {
	if s.sites.Here.Unknown != "" {
		return wait("It is not known what this cluster has: %s. If that lasts, see 'ottla cluster health'.", s.sites.Here.Unknown)
	}
	if t := s.Topic(topic); t == nil || s.sites.Here.Own[topic] > 0 {
		return Step{
			Code: Repair, Do: "Delete the topic here if nobody needs its records, or leave it out of the mirror.",
			Why:       "Each site has a topic " + topic + " of its own, so the source's topic has no standby.",
			Otherwise: "This leaves it out:", Instead: s.mirror("create", append(s.Flags(), "--exclude", topic, "--replace")...),
		}
	}
	return Step{
		Code: CopyAnew, Do: "Save the topic's records, and let the mirror copy it anew.",
		Why: "The topic " + topic + " here is no longer a copy of the source's, so the source's topic has no standby. " +
			"If the source has lost records that the application needs, consider a failover instead.",
		Commands:  s.mirror("resume", "--topic", topic, "--save-records"),
		Cost:      "All committed records of " + topic + " here move to a saved topic, which keeps their disk space until you delete it.",
		Otherwise: "If nobody needs the records here, it is enough to delete the topic:", Instead: []Command{{Name: "topic delete", Args: []string{topic}}},
	}
}

func (s state) failoverPlan() []Command {
	commands := s.failover().Commands
	commands[0].Flags = slices.DeleteFunc(commands[0].Flags, func(flag string) bool { return flag == "--execute" })
	return commands
}

// copying is for a mirror whose topics can go on.
func (s state) copying() Step {
	if topics := s.where(func(t *link.Topic) bool { return t.FailedOver && s.is(link.Promoted, "")(t) }); len(topics) > 0 && !s.sites.Foreign {
		undo := s.undo(topics)
		return Step{
			Code: StopClients, Do: "Let all clients use the source again, and ask for the status after 30 seconds.",
			Why:       "Both sites take records for " + list(topics) + ", while the other topics are writable only in the source.",
			Otherwise: "If this step stays, clients have written more than a test here, and you can undo the failover. " + undo.Cost + " The command is:",
			Instead:   undo.Commands,
		}
	}
	if problems := s.Problems(); len(problems) > 0 && len(problems) == len(s.Sync.LateLines()) {
		return s.copyAllLate()
	} else if len(problems) > 0 {
		return Step{
			Code: Repair, Do: "Remove the cause of the problem.", Why: "The source answers, but the mirror has a problem: " + s.firstToRepair(problems) + ".",
			Otherwise: "If the source has failed for its clients, see the plan of a failover:", Instead: s.failoverPlan(),
		}
	}
	behind := s.withPartition(func(p link.Partition) bool { return !p.Matches || p.Problem != "" || p.LagSeconds > behindAfter })
	switch behind = append(behind, s.unpaired(link.OnlyInSource)...); {
	case len(behind) > 0:
		return wait("The mirror is catching up with %s.", list(behind))
	case s.Consistent && (s.Sync.CutAge() > behindAfter || s.sites.CutUnusable != ""):
		return wait("The mirror has no recent consistent cut yet.")
	case s.Sync.GroupsAt == nil || s.Sync.GroupsWaiting > 0:
		return wait("The offsets of some groups have not arrived yet.")
	}
	step := Step{Code: None, Do: "Nothing needs you.", Why: "This cluster follows the source."}
	if users := s.Sync.MissingUsers; len(users) > 0 { // no fault of the mirror: its own login is often among them
		step.Do = fmt.Sprintf("Some users of the source have no password here, such as %q. Create the users that your clients need with 'ottla user set'.", users)
	}
	if s.sites.Foreign {
		step.Otherwise, step.Instead = "To move the clients here, stop them and see the plan of:", s.mirror("promote")
	}
	return step
}

// Move returns the command that shows the plan of a lossless change of sites, or nil if the mirror is not ready for one.
func Move(status *link.Status) []Command {
	if Next(status).Code != None || status.Sync.Sites.Foreign {
		return nil
	}
	return []Command{{Name: "mirror reverse", Args: []string{status.Name}, OnSource: true, From: true}}
}
