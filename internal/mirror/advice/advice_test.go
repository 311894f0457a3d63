package advice

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

func setPhase(phase config.MirrorPhase, topics []link.Topic) {
	for i := range topics {
		if topics[i].State = phase; phase == link.Promoted {
			topics[i].Partitions = nil
		}
	}
}

func block(s state, by link.Stop) {
	if t := &s.Topics[0]; t.State == config.Mirroring {
		t.Partitions = []link.Partition{{Problem: "it is stopped", Blocked: true, Stop: by}}
	}
}

func lose(s state, contact link.Contact, seconds float64) {
	s.sites.Contact, s.sites.SilentSeconds, s.sites.Source = contact, seconds, link.Site{Unknown: "it does not answer"}
	for i := range s.Topics {
		clear(s.Topics[i].Partitions)
	}
}

func own(offsets int64) map[string]int64 { return map[string]int64{"orders": offsets} }

// facts change a healthy standby of the topics orders and stock. Each row is one dimension of the state.
var facts = []map[string]func(s state){{
	"paused":          func(s state) { s.Paused = true; setPhase(config.Paused, s.Topics) },
	"topic-paused":    func(s state) { setPhase(config.Paused, s.Topics[:1]) },
	"opening":         func(s state) { s.Promoted = true; setPhase(config.Ending, s.Topics) },
	"promoted":        func(s state) { s.Promoted = true; setPhase(link.Promoted, s.Topics) },
	"failed-over":     func(s state) { s.Promoted, s.Topics[0].FailedOver = true, true; setPhase(link.Promoted, s.Topics) },
	"partly-promoted": func(s state) { s.Promoted = true; setPhase(link.Promoted, s.Topics[:1]) },
	"topic-promoted":  func(s state) { setPhase(link.Promoted, s.Topics[:1]) },
	"topic-failed":    func(s state) { s.Topics[0].FailedOver = true; setPhase(link.Promoted, s.Topics[:1]) },
	"held":            func(s state) { s.Paused = true; setPhase(config.Held, s.Topics) },
	"undoing":         func(s state) { s.Promoted, s.Topics[0].Undoing = true, true; setPhase(config.Held, s.Topics) },
}, {
	"cut":          func(s state) { s.Consistent, s.Sync.CutAt = true, new(time.Time) },
	"no-cut":       func(s state) { s.Consistent = true },
	"cut-unusable": func(s state) { s.Consistent, s.Sync.CutAt, s.sites.CutUnusable = true, new(time.Time), "copied anew" },
	"no-offsets":   func(s state) { s.Sync.GroupsAt = nil },
	"new-group":    func(s state) { s.Sync.GroupsWaiting = 1 },
	"cut-first":    func(s state) { s.Consistent, s.Sync.CutAt, s.Sync.GroupsAt = true, new(time.Time), nil },
	"foreign":      func(s state) { s.sites.Foreign = true },
}, {
	"probe":        func(s state) { s.sites.Here.Own = own(1) },
	"was-used":     func(s state) { s.sites.Here.Own = own(1000) },
	"writers-here": func(s state) { s.sites.Here = link.Site{Own: own(1000), Producers: []string{"orders"}} },
	"readers-here": func(s state) { s.sites.Here.Consumers = []string{"billing"} },
	"leaderless":   func(s state) { s.sites.Here.Unknown = "no leader" },
}, {
	"deleted-there": func(s state) { s.sites.Unpaired["orders"] = link.OnlyHere; block(s, "") },
	"deleted-here":  func(s state) { s.sites.Unpaired["orders"] = link.OnlyInSource },
	"recreated":     func(s state) { s.sites.Unpaired["orders"] = link.Different },
	"clash":         func(s state) { s.sites.Unpaired["local"] = link.Different },
	"diverged":      func(s state) { block(s, link.Differs) },
	"missed":        func(s state) { block(s, link.MissedRecords) },
	"tombstones":    func(s state) { block(s, link.MissedTombstones) },
	"blocked":       func(s state) { block(s, "") },
	"compacted":     func(s state) { s.Topics[0].Compacted = true },
}, {
	"tail": func(s state) {
		s.sites.Source.Own, s.Sync.Late, s.Sync.LateFrom = own(10), own(10), map[string]map[int32]int64{"orders": {2: 7}}
	},
	"wrote-there":   func(s state) { s.sites.Source = link.Site{Own: own(10), Written: 10} },
	"writers-there": func(s state) { s.sites.Source = link.Site{Own: own(10), Written: 10, Producers: []string{"orders"}} },
	"stray":         func(s state) { s.sites.Source = link.Site{Own: own(5000), Written: 1, Producers: []string{"orders"}} },
	"readers-there": func(s state) { s.sites.Source.Consumers = []string{"billing"} },
	"held-there":    func(s state) { s.sites.Back = &link.Back{Newer: true} },
	"reopened":      func(s state) { s.sites.Back = &link.Back{Newer: true, Promoted: true} },
	"old-mirror":    func(s state) { s.sites.Back = &link.Back{Promoted: true} },
	"outdated":      func(s state) { s.sites.Outdated = true },
	"just-silent":   func(s state) { lose(s, link.Silent, 3) },
	"silent":        func(s state) { lose(s, link.Silent, 30) },
	"refuses":       func(s state) { lose(s, link.Refuses, 30) },
	"too-old":       func(s state) { lose(s, link.TooOld, 30) },
	"rebuilt":       func(s state) { lose(s, link.OtherCluster, 30) },
}}

func stateOf(t *testing.T, names string) state {
	s := state{&link.Status{Name: "m"}, &link.Sites{Contact: link.Answers, Unpaired: map[string]link.Unpaired{}}}
	s.Sync = &link.Sync{Sites: s.sites, GroupsAt: new(time.Time)}
	for _, name := range []string{"orders", "stock"} {
		s.Topics = append(s.Topics, link.Topic{Name: name, State: config.Mirroring, Partitions: []link.Partition{{Matches: true}}})
	}
	for name := range strings.FieldsSeq(names) {
		i := slices.IndexFunc(facts, func(row map[string]func(state)) bool { return row[name] != nil })
		if i < 0 {
			t.Fatalf("%s is no fact", name)
		}
		facts[i][name](s)
	}
	return s
}

func brief(step Step) string {
	text := string(step.Code)
	for _, c := range step.Commands {
		if text += ": " + strings.Join(slices.Concat([]string{c.Name}, c.Args, c.Flags), " "); c.OnSource {
			text += " there"
		}
	}
	return text
}

func TestNext(t *testing.T) {
	for want, states := range map[string][]string{
		"none":   {"", "cut", "foreign", "readers-here readers-there", "topic-promoted", "topic-promoted writers-here", "promoted foreign"},
		"wait":   {"no-cut", "cut-first", "no-offsets", "new-group", "just-silent", "opening", "opening silent", "failed-over silent", "failed-over outdated", "failed-over leaderless"},
		"repair": {"refuses", "too-old", "failed-over refuses", "blocked", "clash", "topic-promoted was-used recreated"},
		"stop_clients": {
			"failed-over writers-here writers-there", "failed-over was-used readers-there", "failed-over readers-here readers-there",
			"failed-over was-used stray", "failed-over probe stray", "topic-failed was-used tail", "topic-failed writers-here",
		},

		"failover: mirror failover m --consistent --execute": {"cut silent", "paused cut silent", "cut rebuilt"},
		"failover: mirror failover m --execute": {
			"silent", "no-cut silent", "cut-unusable silent", "held cut silent", "undoing silent", "partly-promoted writers-here",
		},
		"resume: mirror resume m":                {"paused", "topic-paused", "partly-promoted"},
		"resume: mirror resume m --topic orders": {"topic-promoted deleted-here"},
		"undo: mirror resume m": {
			"failed-over", "failed-over tail", "failed-over writers-there", "failed-over readers-here writers-there", "promoted wrote-there", "undoing",
		},
		"undo: mirror resume m --save-records":                {"failed-over probe writers-there", "failed-over probe wrote-there"},
		"undo: mirror resume m --topic orders":                {"topic-failed", "topic-promoted tail"},
		"undo: mirror resume m --topic orders --save-records": {"topic-failed probe writers-there"},
		"reverse: mirror reverse m --execute there": {
			"promoted", "failed-over writers-here tail", "failed-over readers-here tail", "failed-over was-used wrote-there", "failed-over recreated tail",
			"held-there", "failed-over held-there",
		},
		"reverse: mirror reverse m --execute":                       {"held", "held old-mirror", "old-mirror"},
		"delete_mirror: mirror delete m --execute":                  {"failed-over old-mirror", "failed-over rebuilt"},
		"delete_mirror: mirror delete m --execute there":            {"reopened", "failed-over reopened"},
		"keep_topics: mirror failover m --topic orders --execute":   {"deleted-there"},
		"accept_loss: mirror resume m --topic orders --accept-loss": {"missed"},
		"copy_anew: mirror resume m --topic orders --save-records":  {"recreated", "diverged", "tombstones", "topic-failed recreated"},
		"copy_late: copy orders orders -p 2 -o 7 there":             {"promoted foreign writers-here tail", "topic-promoted was-used tail"},
	} {
		for _, names := range states {
			if got := brief(Next(stateOf(t, names).Status)); got != want {
				t.Errorf("%q: got %q, want %q", names, got, want)
			}
		}
	}
}

func TestReversalObstacle(t *testing.T) {
	for names, stops := range map[string]bool{
		"writers-there": true, "readers-there": true, "wrote-there": true, "probe writers-there": true, "readers-here writers-there": true, "silent": true,
		"writers-here writers-there": true, "writers-here tail readers-there": true,
		"": false, "tail": false, "readers-here readers-there": false, "was-used silent": false,
	} {
		if why := ReversalObstacle(stateOf(t, "failed-over "+names).Status); (why != "") != stops {
			t.Errorf("%q: %q", names, why)
		}
	}
}

func TestReversalObstacleBeforeAllTopicsArePromoted(t *testing.T) {
	for names, stops := range map[string]bool{
		"topic-promoted writers-there": true, "topic-promoted readers-there": true, "topic-promoted outdated": true, "readers-there": true,
		"writers-there": false, "outdated": false, "readers-here readers-there": false,
	} {
		if why := ReversalObstacle(stateOf(t, names).Status); (why != "") != stops {
			t.Errorf("%q: %q", names, why)
		}
	}
}

func TestReversalOfPromotedTopicsWaitsUntilTheSitesAreCompared(t *testing.T) {
	for names, stops := range map[string]bool{"failed-over": true, "topic-promoted": true, "": false} {
		status := stateOf(t, names).Status
		status.Sync.Sites = nil
		if why := ReversalObstacle(status); (why != "") != stops {
			t.Errorf("%q: %q", names, why)
		}
	}
}

func TestRepairNamesTheProblemThatHoldsUpTheOtherSteps(t *testing.T) {
	s := stateOf(t, "diverged")
	s.Topics[1].Partitions = []link.Partition{{Problem: "it has reached its quota", Blocked: true}}
	if step := Next(s.Status); step.Code != Repair || !strings.Contains(step.Why, "quota") {
		t.Errorf("%s: %s", step.Code, step.Why)
	}
}

func TestUndoObstacle(t *testing.T) {
	orders, stock := []string{"orders"}, []string{"stock"}
	for _, c := range []struct {
		facts string
		plan  link.Result
		stops bool
	}{
		{"writers-here", link.Result{Topics: orders}, true},
		{"writers-here writers-there", link.Result{Topics: orders}, true},
		{"writers-here", link.Result{Topics: stock}, false},
		{"was-used", link.Result{Topics: orders}, false},
		{"readers-here", link.Result{Topics: orders}, true},
		{"readers-here writers-there", link.Result{Topics: orders}, false},
		{"probe readers-here writers-there", link.Result{Topics: orders}, true},
		{"readers-here writers-there", link.Result{Topics: orders, Replaced: orders}, true},
		{"outdated", link.Result{Topics: orders}, true},
		{"leaderless", link.Result{Topics: orders}, true},
	} {
		if why, _ := UndoObstacle(stateOf(t, "failed-over "+c.facts).Status, &c.plan); (why != "") != c.stops {
			t.Errorf("%q, %q: %q", c.facts, c.plan.Topics, why)
		}
	}
}

// TestAllStates holds each combination of facts to the rules that no step may break.
func TestAllStates(t *testing.T) {
	all := []string{""}
	for _, row := range facts {
		for _, names := range slices.Clone(all) {
			for name := range row {
				all = append(all, names+" "+name)
			}
		}
	}
	for _, names := range all {
		s := stateOf(t, names)
		step, here, source := Next(s.Status), &s.sites.Here, &s.sites.Source
		begins := s.sites.Back == nil && len(s.in(config.Held)) == 0
		offersUndo := strings.Contains(brief(Step{Commands: step.Instead}), "resume")
		for rule, broken := range map[string]bool{
			"no undo of a site with clients is advised or offered": s.Promoted && begins && (step.Code == Undo || offersUndo) && s.usedHere(),
			"an offered undo has its cost":                         offersUndo && !strings.Contains(step.Otherwise, "read-only"),
			"a step has a reason, and its sentence no topic":       step.Why == "" || step.Do == "" || strings.Contains(step.Do, "orders"),
			"each command has its cost":                            (len(step.Commands) > 0) != (step.Cost != ""),
			"no reversal closes a site with clients":               step.Code == Reverse && begins && (source.Active() || ReversalObstacle(s.Status) != ""),
			"no undo cuts off the site that has done the work":     step.Code == Undo && begins && (len(here.Producers) > 0 || here.OwnOffsets() > maxTestRecords),
			"no failover begins beside a source that runs":         step.Code == Failover && !s.Promoted && s.sites.Contact != link.Silent && s.sites.Contact != link.OtherCluster,
			"no topic with records of its own is closed":           step.Code == CopyAnew && (len(here.Own) > 0 || here.Unknown != ""),
			"no old value is copied over a newer one":              s.Topics[0].Compacted && strings.Contains(brief(step), "copy orders orders"),
			"all is well only with a source that is followed":      step.Code == None && !s.sites.Foreign && (s.State() != "mirroring" || s.sites.Contact != link.Answers),
			"a topic that is not copied is named in the summary":   s.Topics[0].Condition() != "mirroring" && Summarize(s.Status).NoStandby["orders"] == "",
		} {
			if broken {
				t.Fatalf("%q gives %q, but %s", names, brief(step), rule)
			}
		}
	}
}
