package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/client"
)

// The states by which the list of topics can be filtered.
const (
	anyState        = "any"
	offline         = "offline"
	underReplicated = "under-replicated"
)

var topicStates = []string{anyState, offline, underReplicated}

func (v *visit) topics() {
	v.offer("create-topic")
	v.searchBy(rowFilter, field{Name: "state", Label: "State", Choices: topicStates})
	state := cmp.Or(v.value("state"), anyState)
	if !slices.Contains(topicStates, state) {
		v.add("", fmt.Errorf("%q is not a state: choose one of %s", state, strings.Join(topicStates, ", ")))
		return
	}
	v.withSnapshot(func(s *snapshot) {
		table := newTableData("TOPIC", "STATE", "#PARTITIONS", "#REPLICAS", "#SIZE", "#RECORDS/S", "#GROUPS", "#LAG", "#REMOTE", "#UPLOAD-LAG")
		operator := v.may(describeCluster)
		for _, name := range slices.SortedFunc(maps.Keys(s.Topics), internalLast) {
			if t := s.Topics[name]; state == anyState || state == offline && t.Offline+t.Silent > 0 || state == underReplicated && t.UnderReplicated+t.SilentFollower > 0 {
				table.add(s.topicRow(name, operator)...)
			}
		}
		if p := v.add("", nil, v.table(table)); !operator {
			p.Footnote = onlyVisible
		}
	})
}

func (s *snapshot) topicRow(name string, withSize bool) []cell {
	t, size, groups, lag := s.Topics[name], emptyCell, emptyCell, emptyCell
	if withSize {
		size = sizeCell(t.Bytes).atLeastIf(t.Unsized > 0)
	}
	if t.Groups > 0 {
		groups, lag = numberCell(t.Groups), lagCell(t.Lag)
	}
	rate := cmp.Or(s.rates[name], styledCell("…", "faint")) // the next reload has it
	use, tiered := s.Bucket.Topics[name]
	use.Unknown += t.Offline + t.Silent
	remote, uploadLag := remoteCells(use, tiered)
	return []cell{
		linkCell("topic", name), topicStateCell(name, t), numberCell(len(t.Ends)), numberCell(t.Replicas), size, rate,
		groups.atLeastIf(s.LacksOffsets), lag.atLeastIf(s.LacksOffsets), remote, uploadLag,
	}
}

// topicStateCell counts the partitions in the worst state, and leads to them.
func topicStateCell(name string, t *client.TopicSummary) cell {
	var state string
	var partitions int
	switch {
	case t.Offline > 0:
		state, partitions = offline, t.Offline+t.Silent
	case t.Silent > 0:
		state, partitions = string(client.BrokerSilent), t.Silent
	case t.UnderReplicated > 0:
		state, partitions = underReplicated, t.UnderReplicated
	case t.SilentFollower > 0:
		state, partitions = "follower silent", t.SilentFollower
	default:
		return emptyCell
	}
	c := stateCell(state)
	c.Text, c.URL = fmt.Sprintf("%s: %d of %d", state, partitions, len(t.Ends)), about("topic/partitions", name)
	return c
}

// internalLast sorts names. Those that begin with an underscore come last.
func internalLast(a, b string) int {
	switch x, y := strings.HasPrefix(a, "_"), strings.HasPrefix(b, "_"); {
	case x == y:
		return strings.Compare(a, b)
	case x:
		return 1
	}
	return -1
}
