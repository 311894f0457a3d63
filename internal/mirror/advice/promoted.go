package advice

// This file has the steps while both sites are writable, and those that finish an interrupted command.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

func (s state) finishUndo() Step {
	return Step{
		Code: Undo, Do: "Repeat the interrupted resume.", Why: "These topics are neither copied nor writable: " + list(s.where(isUndoing)) + ".",
		Commands: s.mirror("resume"), Cost: "It loses nothing: records that only this cluster has are saved in separate topics.",
	}
}

// finishReversal acts on the site whose mirror the reversal has created.
func (s state) finishReversal() Step {
	onSource, reopened := false, s.Promoted && len(s.in(config.Held)) == 0
	if back := s.sites.Back; back != nil && back.Newer {
		onSource, reopened = true, back.Promoted
	}
	if reopened {
		commands := s.mirror("delete", "--execute")
		commands[0].OnSource = onSource
		return Step{
			Code: DeleteMirror, Do: "Delete the mirror that the reversal has left, and then ask for the status of the other mirror.",
			Why: "A reversal was given up by a failover, so each site has a mirror of the other.", Commands: commands, Cost: losesNothing,
		}
	}
	return Step{
		Code: Reverse, Do: "Repeat the reversal, unless it is still running.", Why: "A reversal has begun and not ended.",
		Commands: s.reverse(onSource), Cost: "It loses nothing: records that only the new standby has are saved in separate topics.",
	}
}

// promoted decides which of two writable sites follows the other.
func (s state) promoted() Step {
	here, source := &s.sites.Here, &s.sites.Source
	if unknown := cmp.Or(here.Unknown, source.Unknown); unknown != "" {
		return wait("It is not known which site has the clients: %s. If that lasts, see 'ottla cluster health' on both sites.", unknown)
	}
	switch left := s.where(isReadOnly); {
	case len(left) > 0:
		return s.partlyPromoted(left)
	case s.stayedInSource() && !s.usedHere():
		return s.undo(nil)
	case s.stayedInSource(), source.Active():
		return s.stopClients()
	case s.sites.Foreign:
		return s.leaveForeign()
	}
	step := Step{
		Code: Reverse, Do: "Let the old source follow this cluster.", Commands: s.reverse(true),
		Why: "Both sites are writable, and no client uses the old source now.", Cost: savingCost("the old source", source.Own),
	}
	step.Otherwise, step.Instead = s.toStay()
	return step
}

// toStay offers the undo as an alternative, with its cost. It names no command while that would close the site on its clients.
func (s state) toStay() (otherwise string, instead []Command) {
	const condition = "If the clients are to stay in the source instead, "
	if s.usedHere() {
		return condition + "stop the clients of this cluster, and ask for the status again after 30 seconds.", nil
	}
	undo := s.undo(nil)
	return condition + "you can undo the promotion. " + undo.Cost + " The command is:", undo.Commands
}

// onlyTested tells whether the offsets that this cluster has taken are as few as an operator's tests, and fewer than the source's.
func onlyTested(here, source int64) bool { return here <= maxTestRecords && here < source }

// stayedInSource tells whether the promotion was needless.
func (s state) stayedInSource() bool {
	here, source := &s.sites.Here, &s.sites.Source
	switch {
	case len(here.Own) > 0:
		return !here.Active() && onlyTested(here.OwnOffsets(), source.Written)
	case source.Written > 0:
		return true
	case here.Active():
		return false
	}
	failedOver := len(s.where(func(t *link.Topic) bool { return t.FailedOver })) > 0
	return source.Active() || (failedOver || len(source.Own) > 0) && len(s.unpaired(link.Different)) == 0
}

// undo is for some topics, or for the whole mirror.
func (s state) undo(topics []string) Step {
	step := Step{
		Code: Undo, Do: "Let this cluster follow the source again.", Why: "Both sites are writable, and the clients have not moved here.",
		Otherwise: "If the clients are to move here, stop them in the source, start them here, and ask for the status again.",
	}
	var flags []string
	own := s.sites.Here.Own
	if topics != nil {
		flags, step.Why = topicFlag(topics), "Both sites take records for "+list(topics)+", and the clients have not moved here."
		own = s.sites.Here.Only(topics).Own
	}
	if len(own) > 0 {
		flags = append(flags, "--save-records")
	}
	step.Commands, step.Cost = s.mirror("resume", flags...), savingCost("this cluster", own)
	return step
}

// savingCost takes the site that is to follow the other, and the offsets that only it has.
func savingCost(site string, own map[string]int64) string {
	readOnly := " The topics become read-only in " + site + "."
	if len(own) == 0 {
		return losesNothing + readOnly
	}
	return fmt.Sprintf("Only %s has some records of %s (offsets: %d). These records move to separate topics, which no application reads.",
		site, list(slices.Sorted(maps.Keys(own))), (&link.Site{Own: own}).OwnOffsets()) + readOnly
}

func (s state) stopClients() Step {
	here, source := &s.sites.Here, &s.sites.Source
	step := Step{
		Code: StopClients, Do: "Move the remaining clients of the source to this cluster, and ask for the status again.",
		Why: fmt.Sprintf("Clients have used both sites, and neither site copies the other. Offsets written since the promotion: %d in this cluster, and %d in the source.",
			here.OwnOffsets(), source.Written),
	}
	step.Otherwise, step.Instead = s.toStay()
	switch {
	case source.Written > here.OwnOffsets() && !here.Active():
		step.Do = "Decide which site keeps the clients. Either undo the promotion, or move the clients here and ask for the status again."
	case source.Written >= here.OwnOffsets():
		step.Do = "Stop all clients of the site that is to be the standby, and ask for the status again after 30 seconds."
	}
	return step
}

// partlyPromoted is for a promotion of the whole mirror that has left topics out.
func (s state) partlyPromoted(left []string) Step {
	why := "A promotion has not opened " + list(left) + "."
	if len(s.sites.Here.Own) == 0 {
		return Step{Code: Resume, Do: "Resume the mirror.", Why: why, Commands: s.mirror("resume"), Cost: losesNothing}
	}
	step := s.failover()
	step.Do, step.Why = "Stop the clients of the source, and open the other topics too.", why
	return step
}

// leaveForeign ends a move from a source that cannot be a standby.
func (s state) leaveForeign() Step {
	if len(s.Sync.Late) == 0 {
		return Step{
			Code: None, Do: "Nothing needs you.", Why: "This cluster has taken over, and the source has got no record since.",
			Otherwise: "When no forgotten producer can write to the source any more, delete the mirror:", Instead: s.mirror("delete"),
		}
	}
	return s.copyAllLate()
}

func (s state) copyAllLate() Step {
	step := Step{
		Code: CopyLate, Do: "Stop the source's producers of the promoted topics, and copy their last records. Do that only once: this advice stays until you delete the mirror.",
		Why: "The source has got records of " + list(slices.Sorted(maps.Keys(s.Sync.Late))) + " that this cluster lacks.",
		Cost: "It loses nothing, but the records arrive after newer ones. Records of a compacted or unknown topic go to a saved topic, so that they replace no newer value. " +
			"If ACLs protect the original, give the saved topic the same ones first.",
	}
	for _, name := range slices.Sorted(maps.Keys(s.Sync.LateFrom)) {
		step.Commands = append(step.Commands, s.copyLate(name)...)
	}
	return step
}

func (s state) copyLate(name string) (commands []Command) {
	target := name
	if t := s.Topic(name); t == nil || t.Compacted || s.sites.Unpaired[name] != "" {
		target = link.SavedName(name, "late")
		commands = []Command{{Name: "topic create", Args: []string{target}, Flags: []string{"-c", "cleanup.policy=delete", "-c", "retention.ms=-1"}}}
	}
	for _, partition := range slices.Sorted(maps.Keys(s.Sync.LateFrom[name])) {
		flags := []string{"-p", strconv.Itoa(int(partition)), "-o", strconv.FormatInt(s.Sync.LateFrom[name][partition], 10)}
		commands = append(commands, Command{Name: "copy", Args: []string{name, target}, Flags: flags, OnSource: true, To: true})
	}
	return commands
}
