package config

import "slices"

// notes are the topic configs in which Ottla keeps its own state.
var notes = []string{FormerTopics, RestoreFrom, RestoreProblem, MirrorName, MirrorState, BalanceMoves, TargetReplicas, TargetMinISR}

// IsNote tells whether one of the configs that are set on a topic is Ottla's, and not the owner's. A tool
// that makes the configs equal to a file must neither see nor delete it. That includes the pause of a delay
// topic that was restored or promoted, which only 'ottla delay start' may end.
func IsNote(name string, set map[string]string) bool {
	return slices.Contains(notes, name) || name == DelayPaused && set[FormerTopics]+set[RestoreFrom] != ""
}

// MayBeNote is IsNote for any topic. A broker lists these configs only where they are set.
func MayBeNote(name string) bool { return slices.Contains(notes, name) || name == DelayPaused }
