package operations

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"ottla/internal/testkit/race"
)

var (
	first     = flag.Uint64("first", 0, "the first seed")
	sequences = flag.Int("sequences", 0, "the number of seeds; 0 means a few")
	siteCount = flag.Int("sites", 1, "2 gives the cluster a standby")
	without   = flag.String("without", "", "leave out these actions, slips and writers, to look past a known fault")
	tight     = flag.String("quotas", "", "set these tight quotas, or none, in place of the drawn ones")
	noShrink  = flag.Bool("no-shrink", false, "report a failed sequence as it was drawn")
	logDir    = flag.String("logs", "", "write the log of each failed sequence to this `folder`")
)

func runInBubble(t *testing.T, s Sequence) (result Result) {
	synctest.Test(t, func(*testing.T) { result = Run(s) })
	return result
}

// search has what the sequences of a test have in common.
type search struct {
	mu       sync.Mutex
	failures []*Failure
	// orders counts the sequences in which one action has run before another.
	orders map[[2]string]int
	// commands has the lines of all sequences.
	commands map[string]bool
}

func TestSequences(t *testing.T) {
	if *siteCount != 1 && *siteCount != 2 {
		t.Fatal("-sites must be 1 or 2")
	}
	n := *sequences
	if n == 0 {
		n = race.Less(10, 1)
	}
	s := &search{orders: map[[2]string]int{}, commands: map[string]bool{}}
	t.Run("seed", func(t *testing.T) {
		for i := range uint64(n) {
			t.Run(fmt.Sprint(*first+i), func(t *testing.T) {
				t.Parallel()
				s.run(t, leaveOut(withQuotas(t, Draw(*first+i, *siteCount == 2)), strings.Split(*without, ",")))
			})
		}
	})
	if !t.Failed() && *without == "" {
		s.checkOrders(t, n)
		s.checkCommands(t, n)
	}
}

// withQuotas applies the flag -quotas.
func withQuotas(t *testing.T, s Sequence) Sequence {
	if *tight != "" {
		s.Quotas = strings.Split(*tight, ",")
	}
	for _, name := range s.Quotas {
		if name != "none" && !slices.ContainsFunc(quotas, func(q quota) bool { return q.name == name }) {
			t.Fatalf("-quotas: %q is not listed in quotas.go", name)
		}
	}
	return s
}

func leaveOut(s Sequence, names []string) Sequence {
	s.Steps = slices.DeleteFunc(s.Steps, func(step Step) bool { return slices.Contains(names, step.action.name) })
	s.Slips = slices.DeleteFunc(s.Slips, func(slip Slip) bool { return slices.Contains(names, slip.name) })
	s.Writers = slices.DeleteFunc(s.Writers, func(name string) bool { return slices.Contains(names, name) })
	return s
}

// run shrinks only the first failure of each kind.
func (s *search) run(t *testing.T, drawn Sequence) {
	result := runInBubble(t, drawn)
	if isNew := s.add(result); isNew && !*noShrink {
		drawn, result = Shrink(drawn, result, func(smaller Sequence) Result { return runInBubble(t, smaller) })
	}
	if result.Failure == nil {
		if testing.Verbose() {
			t.Log(strings.Join(result.Commands, "\n"))
		}
		return
	}
	t.Errorf("%v\nThe application writes: %s. The operator has run:\n  %s\nTo repeat it: make operations SITES=%d FIRST=%d SEQUENCES=1 QUOTAS=%s",
		result.Failure, strings.Join(drawn.Writers, ", "), strings.Join(result.Commands, "\n  "), *siteCount, drawn.Seed, *tight)
	if *logDir != "" {
		name := filepath.Join(*logDir, fmt.Sprintf("operations-%d.log", drawn.Seed))
		if err := errors.Join(os.MkdirAll(*logDir, 0o755), os.WriteFile(name, []byte(result.Log), 0o644)); err != nil {
			t.Error(err)
		}
	}
}

// add reports whether the result is a failure of a new kind.
func (s *search) add(result Result) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range result.Commands {
		s.commands[line] = true
	}
	seen := map[[2]string]bool{}
	for i, earlier := range result.Ran {
		for _, later := range result.Ran[i+1:] {
			seen[[2]string{earlier, later}] = true
		}
	}
	for order := range seen {
		s.orders[order]++
	}
	if result.Failure == nil || slices.ContainsFunc(s.failures, result.Failure.Is) {
		return false
	}
	s.failures = append(s.failures, result.Failure)
	return true
}

// enoughForAll is a number of sequences at which chance leaves out no order and no command.
const enoughForAll = 1000

func (s *search) checkOrders(t *testing.T, n int) {
	table, least, actions := "", n, actionsFor(*siteCount == 2)
	for _, earlier := range actions {
		table += fmt.Sprintf("\n%-16s", earlier.name)
		for _, later := range actions {
			count := s.orders[[2]string{earlier.name, later.name}]
			table += fmt.Sprintf("%5d", count)
			least = min(least, count)
		}
	}
	t.Logf("%d sequences have passed. In so many, the action of the row ran before that of the column:%s", n, table)
	if least == 0 && n >= enoughForAll {
		t.Error("two actions have never run in one of their orders")
	}
}

func (s *search) checkCommands(t *testing.T, n int) {
	lines := slices.Collect(maps.Keys(s.commands))
	for _, command := range commandsOf(actionsFor(*siteCount == 2)) {
		if n >= enoughForAll && !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "ottla "+command+" ") }) {
			t.Errorf("an action lists %s, and none has run it", command)
		}
	}
}
