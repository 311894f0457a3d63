package mirror

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
)

// repeatedPerRound is how many unchanged groups a round forwards again.
const repeatedPerRound = 200

// forwarded has the moves that the groups' coordinators have carried out, so that a round need
// only forward the groups that have changed. The others are repeated in turn, because somebody may
// have deleted or used a group in this cluster. The zero value is empty.
type forwarded struct {
	// version is that of the mirror. A new one may change what the same moves mean.
	version int64
	groups  map[string]forwardedGroup
	rounds  int
}

type forwardedGroup struct {
	moves []move
	round int
}

// due removes the groups that need not be forwarded from moves.
func (f *forwarded) due(version int64, moves map[string][]move) {
	f.rounds++
	if f.groups == nil || f.version != version {
		f.version, f.groups = version, map[string]forwardedGroup{}
	}
	maps.DeleteFunc(f.groups, func(name string, g forwardedGroup) bool { return !reflect.DeepEqual(g.moves, moves[name]) })
	unchanged := slices.SortedFunc(maps.Keys(f.groups), func(a, b string) int {
		return cmp.Or(cmp.Compare(f.groups[a].round, f.groups[b].round), cmp.Compare(a, b))
	})
	for _, name := range unchanged[min(len(unchanged), repeatedPerRound):] {
		delete(moves, name)
	}
}

// note takes the result for the moves that were due.
func (f *forwarded) note(moves map[string][]move, result committed) {
	for name, of := range moves {
		if result.problems[name] == "" && result.own[name] == "" {
			f.groups[name] = forwardedGroup{of, f.rounds}
		} else {
			delete(f.groups, name)
		}
	}
}
