package streams

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// topology reads subtopologies that are separated by semicolons. A word is a source
// topic, <repartition source (with :size), >sink, +changelog, or = for a
// copartition group of all inputs.
func topology(text string) *TopologyValue {
	v := &TopologyValue{}
	for i, part := range strings.Split(text, ";") {
		s, all := Subtopology{SubtopologyID: strconv.Itoa(i)}, CopartitionGroup{}
		for _, word := range strings.Fields(part) {
			name, size, _ := strings.Cut(word[1:], ":")
			n, _ := strconv.Atoi(size)
			switch word[0] {
			case '<':
				all.RepartitionSourceTopics = append(all.RepartitionSourceTopics, int16(len(s.RepartitionSourceTopics)))
				s.RepartitionSourceTopics = append(s.RepartitionSourceTopics, InternalTopic{Name: name, Partitions: int32(n)})
			case '>':
				s.RepartitionSinkTopics = append(s.RepartitionSinkTopics, name)
			case '+':
				s.StateChangelogTopics = append(s.StateChangelogTopics, InternalTopic{Name: name, Partitions: int32(n)})
			case '=':
				s.CopartitionGroups = append(s.CopartitionGroups, all)
			default:
				all.SourceTopics = append(all.SourceTopics, int16(len(s.SourceTopics)))
				s.SourceTopics = append(s.SourceTopics, word)
			}
		}
		v.Subtopologies = append(v.Subtopologies, s)
	}
	return v
}

// byName: topic a3 exists and has three partitions.
func byName(topic string) int32 {
	n, _ := strconv.Atoi(topic[1:])
	return int32(n)
}

func TestLayout(t *testing.T) {
	for text, want := range map[string]string{
		"a2 b5; c3 +l3":            "ready map[0:5 1:3]",
		"a2 b5 +a2":                "ready map[0:5]",
		"<s +l; <r >s; a4 >r":      "create l:4 r:4 s:4",
		"a2 >r; b5 >r; <r":         "create r:5",
		"a2 >r; <r:7 >s; <s":       "create r:7 s:7",
		"a3 <s >r; <r >s":          "create r:3 s:3",
		"a5 >r; b2 <r = +l":        "create l:2 r:2",
		"a5 >r; b2 >s; <r <s =":    "create r:5 s:5",
		"a5 >r; b2 >s; <r <s:3 =":  "create r:3 s:3",
		"a2 b3 =":                  "Following topics do not have the same number of partitions: [{a2=2, b3=3}]",
		"a2 +l3":                   "Existing topic l3 has different number of partitions: expected 2, found 3",
		"v w x y z":                "Source topics v, w, x and 2 additional topics are missing.",
		"a2 >r; <r:2147483647; <r": "The topology has 4294967296 tasks",
		"<s >r; <r >s":             "The number of partitions of repartition topic s is not set",
		"+l":                       "No source topics",
		"a1 +l:1":                  "Changelog topic l must have an undefined partition count",
	} {
		if got := outcome(topology(text)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func outcome(v *TopologyValue) string {
	if flaw := v.Flaw(); flaw != "" {
		return flaw
	}
	l := NewLayout(v, byName)
	switch {
	case l.Ready():
		return fmt.Sprint("ready ", l.Tasks)
	case l.Missing == nil:
		return l.Problem.StatusDetail
	}
	text := "create"
	for _, m := range l.Missing {
		text += fmt.Sprintf(" %s:%d", m.Topic, m.NumPartitions)
	}
	return text
}

// FuzzLayout: a topology without a flaw can be laid out and assigned.
func FuzzLayout(f *testing.F) {
	f.Add(topology("a5 >r; b2 <r = +l").AppendTo(nil, 0))
	f.Fuzz(func(_ *testing.T, data []byte) {
		var v TopologyValue
		if v.Parse(data, 0) == nil && v.Flaw() == "" {
			Assign(NewLayout(&v, func(string) int32 { return 2 }), []Member{{Process: "a"}, {Process: "b"}}, 1)
		}
	})
}

// TestAssign adds and removes members. Active tasks are balanced and move no more
// than they must. Each task has its copies, in different processes.
func TestAssign(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		stateful, stateless, standbys := 1+rng.IntN(12), 1+rng.IntN(12), rng.IntN(3)
		layout := NewLayout(topology(fmt.Sprintf("a%d +l%[1]d; b%d", stateful, stateless)), byName)
		var members []Member
		for range 12 {
			mayMove := 0
			if i := rng.IntN(3*len(members) + 1); i < len(members)-1 {
				members = slices.Delete(members, i, i+1)
			} else {
				members = append(members, Member{Process: strconv.Itoa(rng.IntN(4))})
				mayMove = stateful / len(members) // a task without state is cheap to move
			}
			hosts, processes, loads := map[Task][]string{}, map[string]bool{}, make([]int, len(members))
			withState := make([]int, len(members))
			for i, tasks := range Assign(layout, members, standbys) {
				for task, hold := range members[i].Previous {
					if hold.Role == Active && tasks[task].Role != Active && task.Subtopology == "0" {
						mayMove--
					}
				}
				for task, hold := range tasks {
					if hosts[task] = append(hosts[task], members[i].Process); hold.Role == Active {
						loads[i]++
						withState[i] += strings.Count(task.Subtopology, "0")
					}
				}
				members[i].Previous, processes[members[i].Process] = tasks, true
			}
			if slices.Max(withState)-slices.Min(withState) > 1 {
				t.Fatalf("seed %d: the members have %v stateful tasks", seed, withState)
			}
			if mayMove < 0 || slices.Max(loads)-slices.Min(loads) > 1 || len(hosts) != stateful+stateless {
				t.Fatalf("seed %d: %d moves too many, loads %v, %d tasks", seed, -mayMove, loads, len(hosts))
			}
			for task, in := range hosts {
				want := map[string]int{"0": min(1+standbys, len(processes)), "1": 1}[task.Subtopology]
				slices.Sort(in)
				if len(in) != want || len(slices.Compact(in)) != want {
					t.Fatalf("seed %d: %v is in processes %v, want %d", seed, task, in, want)
				}
			}
		}
	}
}

func TestActiveGoesToItsStandby(t *testing.T) {
	members := []Member{{"x", Tasks{{"0", 1}: {Role: Standby}}}, {"y", Tasks{{"0", 0}: {Role: Standby}}}}
	if got := Assign(NewLayout(topology("a2 +l2"), byName), members, 0); !maps.Equal(got[0], Tasks{{"0", 1}: {Role: Active}}) {
		t.Errorf("%v", got)
	}
}

func BenchmarkAssign(b *testing.B) {
	layout, members := NewLayout(topology("a5000 +l5000; b5000"), byName), make([]Member, 1000)
	for i := range members {
		members[i].Process = strconv.Itoa(i / 4)
	}
	for b.Loop() {
		Assign(layout, members, 2)
	}
}

// TestWarmUp adds members. No stateful task leaves a live process
// before it is warmed up. Afterwards the active tasks are where Assign wanted them.
func TestWarmUp(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		layout, standbys := NewLayout(topology(fmt.Sprintf("a%d +l%[1]d; b%d", 1+rng.IntN(20), 1+rng.IntN(6))), byName), rng.IntN(3)
		var members []Member
		adopt := func(targets []Tasks) (owners map[Task]string) {
			owners = map[Task]string{}
			for i, tasks := range targets {
				members[i].Previous = tasks
				for task, hold := range tasks {
					if hold.Role == Active && task.Subtopology == "0" {
						owners[task] = members[i].Process
					}
				}
			}
			return owners
		}
		var before map[Task]string
		for range 8 {
			members = append(members, Member{Process: strconv.Itoa(rng.IntN(4))})
			direct, postponed := Assign(layout, members, standbys), Assign(layout, members, standbys)
			WarmUp(layout, members, postponed)
			want := adopt(direct)
			if got := adopt(postponed); before != nil && !maps.Equal(got, before) {
				t.Fatalf("seed %d: during the warm-up %v, want %v", seed, got, before)
			}
			if before = adopt(Assign(layout, members, standbys)); !maps.Equal(before, want) {
				t.Fatalf("seed %d: after the warm-up %v, want %v", seed, before, want)
			}
		}
	}
}
