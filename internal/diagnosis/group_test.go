package diagnosis

import (
	"fmt"
	"testing"
	"time"

	"ottla/internal/facts"
)

func joinAll(a *application, clients ...string) {
	for _, client := range clients {
		a.join(client)
	}
}

// A healthy application must have no diagnosis at any sample.
func TestHealthyGroups(t *testing.T) {
	deployments := func(departure facts.Kind) func(*application) {
		return func(a *application) {
			a.join("rdkafka", "orders")
			a.join("rdkafka", "orders")
			for range 2 {
				a.run(time.Minute, a.keepUp)
				for range 2 {
					a.join("rdkafka", "orders", "refunds")
					a.run(40*time.Second, a.keepUp)
					a.depart(0, departure, "")
				}
			}
			a.run(10*time.Minute, a.keepUp)
		}
	}
	checkpoints := func(a *application) {
		for i := range 12 {
			a.run(10*time.Minute, func() { a.write(20 + i) })
			a.readAll()
		}
	}
	for name, live := range map[string]func(*application){
		"rolling deployments with one client id": deployments(facts.MemberLeft),
		"rolling deployments without leaving":    deployments(facts.MemberTimedOut),
		"a nightly batch job": func(a *application) {
			for range 2 {
				a.LastCommit, a.OffsetsExpire = a.Now, a.Now.Add(7*day)
				a.run(day, func() { a.write(1) })
				a.join("job")
				a.run(time.Minute, a.idle)
				a.run(20*time.Minute, func() { a.read(100) })
				a.depart(0, facts.MemberLeft, "")
			}
		},
		"a job that runs every minute": func(a *application) {
			for range 10 {
				a.join("job")
				a.run(20*time.Second, a.keepUp)
				a.depart(0, facts.MemberLeft, "")
				a.run(40*time.Second, func() { a.write(20) })
			}
		},
		"the first record after a long silence": func(a *application) {
			a.join("one")
			a.run(5*time.Hour, a.idle)
			a.write(1)
			a.run(30*time.Second, a.idle)
		},
		"the first record of a group that had nothing to commit": func(a *application) {
			a.forgetOffsets()
			a.join("one")
			a.run(time.Hour, a.idle)
			a.write(1)
			a.run(30*time.Second, a.idle)
		},
		"a lag of one marker, and then a record": func(a *application) {
			a.join("one")
			a.run(time.Minute, a.keepUp)
			a.readAll()
			a.writeMarker()
			a.run(5*time.Hour, a.idle)
			a.write(1)
			a.run(30*time.Second, a.idle)
		},
		"catching up from the start of the log, one partition at a time": func(a *application) {
			a.writeAt(20_000, a.Now.Add(-7*day))
			a.join("one")
			a.run(30*time.Minute, func() { a.readIn(0, 110) })
			a.run(30*time.Minute, func() { a.read(110) })
		},
		"a burst of writes": func(a *application) {
			a.join("one")
			a.run(5*time.Minute, a.keepUp)
			a.write(10_000)
			a.run(20*time.Minute, func() {
				a.write(20)
				a.read(200)
			})
		},
		"Kafka Streams with exactly once and a standby": func(a *application) {
			a.Streams = true
			for _, thread := range []string{"one", "two", "three"} {
				a.join(thread)
			}
			a.run(time.Hour, func() {
				a.readAll()
				a.writeMarker()
				first := a.Partitions[0].End
				a.write(5)
				a.Topics[0].Open = map[int32]OpenTxn{0: {First: first, End: first + 5, LastWrite: a.Now}}
			})
		},
		"offsets that are stored elsewhere, after earlier commits": func(a *application) {
			a.join("one")
			a.run(5*time.Minute, a.keepUp)
			a.run(time.Hour, func() {
				a.write(20)
				end := a.Partitions[0].End
				a.fetches(facts.Position{Offset: end, LastSeen: a.Now}, facts.Position{Partition: 1, Offset: end, LastSeen: a.Now})
			})
		},
		"a standby":                    func(a *application) { joinAll(a, "one", "two", "three"); a.run(time.Hour, a.keepUp) },
		"two listeners with one group": func(a *application) { a.join("one", "orders"); a.join("two", "mails"); a.run(time.Hour, a.keepUp) },
		"autoscaling": func(a *application) {
			a.join("base")
			for range 6 {
				a.join("extra")
				a.run(time.Minute, a.keepUp)
				a.depart(1, facts.MemberLeft, "")
				a.run(time.Minute, a.keepUp)
			}
		},
		"a job that ends without closing its consumer": func(a *application) {
			for range 6 {
				a.join("job")
				a.run(20*time.Second, a.keepUp)
				a.run(40*time.Second, func() { a.write(20) })
				a.depart(0, facts.MemberTimedOut, "")
			}
		},
		"a task of four minutes": func(a *application) {
			a.join("one")
			a.run(5*time.Minute, a.keepUp)
			a.run(4*time.Minute, func() { a.write(1) })
		},
		"a pause of nine minutes": func(a *application) {
			a.join("one")
			a.run(5*time.Minute, a.keepUp)
			a.fetches(facts.Position{LastSeen: a.Now}, facts.Position{Partition: 1, LastSeen: a.Now})
			a.run(9*time.Minute, func() { a.write(1) })
		},
		"a peak of four minutes": func(a *application) {
			a.join("one")
			a.run(5*time.Minute, a.keepUp)
			a.run(4*time.Minute, func() { a.write(100); a.read(50) })
		},
		"a cache that never commits": func(a *application) {
			a.forgetOffsets()
			a.join("one")
			a.run(time.Hour, func() {
				a.write(5)
				at := a.Partitions[0].End
				a.fetches(facts.Position{Offset: at, LastSeen: a.Now}, facts.Position{Partition: 1, Offset: at, LastSeen: a.Now})
			})
		},
		"reading what another job commits at checkpoints": func(a *application) {
			a.join("one")
			for range 6 {
				first := a.Partitions[0].End
				a.write(10)
				a.Topics[0].Open = map[int32]OpenTxn{0: {First: first, End: first + 10, LastWrite: a.Now}, 1: {First: first, End: first + 10, LastWrite: a.Now}}
				a.run(10*time.Minute, a.idle)
				a.readAll()
			}
		},
		"commits at checkpoints, without members as in Flink": checkpoints,
		"commits at checkpoints, by a member": func(a *application) {
			a.forgetOffsets()
			a.join("one")
			checkpoints(a)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newApplication()
			a.observe = func(r Result) {
				if len(r.Diagnoses) > 0 {
					t.Fatalf("after %v: %+v", a.Now.Sub(begin), r.Diagnoses)
				}
			}
			live(a)
		})
	}
}

// Each case begins with the member "one", which has kept up for five minutes.
func TestTroubledGroups(t *testing.T) {
	comesAndGoes := func(times int, stay time.Duration, departure facts.Kind, reason string) func(*application) {
		return func(a *application) {
			for range times {
				a.join("two")
				a.run(stay, a.keepUp)
				a.depart(1, departure, reason)
				a.run(10*time.Second, a.keepUp)
			}
		}
	}
	retries := func(a *application, others func()) {
		a.run(3*time.Minute, others)
		a.fetches(facts.Position{Partition: 1, Repeats: 20, Repeated: 585, LastRepeat: a.Now})
	}
	reads := func(a *application, records int64) {
		a.run(6*time.Minute, func() {
			a.write(100)
			a.read(records)
		})
	}
	stop := func(a *application) {
		a.depart(0, facts.MemberLeft, "")
		a.run(50*time.Minute, a.idle)
	}
	for _, c := range []struct {
		name, codes, text string
		live              func(*application)
	}{
		{"slow polls in Java", "slow_poll", "ago, because it does not poll", comesAndGoes(1, time.Minute, facts.MemberLeft, "consumer poll timeout has expired.")},
		{"slow polls in librdkafka", "slow_poll", "probably because it does not poll", func(a *application) {
			a.port = 4000
			comesAndGoes(1, 2*time.Hour, facts.MemberLeft, "")(a)
			a.join("two")
		}},
		{"two restarts, each just after the poll interval", "", "", comesAndGoes(2, 310*time.Second, facts.MemberLeft, "")},
		{"crashes", "rebalancing", "heartbeats", comesAndGoes(3, time.Minute, facts.MemberTimedOut, "")},
		{"restarts", "(rebalancing)", "two has left it 3 times", comesAndGoes(3, time.Minute, facts.MemberLeft, "")},
		{"restarts that have ended", "", "", func(a *application) {
			comesAndGoes(3, time.Minute, facts.MemberLeft, "")(a)
			a.run(5*time.Minute, a.keepUp)
		}},
		{"rejoins", "(rebalancing)", "The same members", func(a *application) {
			a.readAll()
			a.run(2*time.Minute, func() { a.event(facts.Event{Kind: facts.MemberRejoined, Rebalance: true}) })
		}},
		{"a consumer for each task", "rebalancing", "creates a consumer for each task", func(a *application) {
			for range 12 {
				a.join("two")
				a.run(10*time.Second, a.keepUp)
				a.depart(1, facts.MemberLeft, "")
			}
		}},
		{"a record that always fails", "stuck", "skip the record. [consume orders -p 1 -o 585 -n 1]", func(a *application) {
			retries(a, func() { a.write(1); a.readIn(0, 100) })
		}},
		{"a database that is down", "stuck (stuck)", "such as a database", func(a *application) { retries(a, func() { a.write(1) }) }},
		{"a dead member in a rebalance", "rebalance_waits", "no heartbeat for 6 minutes. Its session ends in 4 minutes", func(a *application) {
			a.run(6*time.Minute, a.idle)
			a.Stable, a.Awaited = false, &facts.AwaitedMember{Waited: 5 * time.Minute, Silent: 6 * time.Minute, Session: 10 * time.Minute}
		}},
		{"a killed member in a deployment", "(rebalance_waits)", "probably dead", func(a *application) {
			a.Stable, a.Awaited = false, &facts.AwaitedMember{Waited: 40 * time.Second, Silent: 44 * time.Second, Session: 45 * time.Second}
		}},
		{"commits from outside", "not_a_member", "its own group.id", func(a *application) {
			a.event(facts.Event{Kind: facts.Refused, Request: "OffsetCommit", Error: "UNKNOWN_MEMBER_ID", NotAMember: true})
			a.Events[len(a.Events)-1].Count, a.LastCommit = 3, a.Now
		}},
		{"a consumer that hangs", "stuck", "has not moved for 12 minutes", func(a *application) { a.run(12*time.Minute, a.idle) }},
		{"an open transaction", "open_transaction", "[txn describe import]", func(a *application) {
			a.readIn(1, 20)
			a.Topics[0].Open = map[int32]OpenTxn{0: {First: 580, End: 600, ID: "import", LastWrite: a.Now}}
			a.run(10*time.Minute, a.idle)
		}},
		{"a long transaction that still writes", "open_transaction", "--lso", func(a *application) {
			a.readIn(1, 20)
			a.run(10*time.Minute, a.idle)
			a.Topics[0].Open = map[int32]OpenTxn{0: {First: 580, End: 600, LastWrite: a.Now}}
		}},
		{"a slow consumer", "falling_behind", "reads 600 records a minute, and producers write 1200", func(a *application) { reads(a, 50) }},
		{"a hot partition", "hot_partition falling_behind", "gets 90 %", func(a *application) {
			a.Topics[0].Partitions = []facts.Partition{{RecordRate: 9, End: 600}, {Partition: 1, RecordRate: 1}}
			reads(a, 50)
		}},
		{"catching up", "(catching_up)", "caught up in 4 minutes", func(a *application) {
			a.write(6000)
			reads(a, 200)
		}},
		{"no commits yet", "(no_commits)", "up to 1200 records", (*application).forgetOffsets},
		{"no commits", "no_commits", "up to 1200 records", func(a *application) {
			a.forgetOffsets()
			a.run(15*time.Minute, a.idle)
		}},
		{"a crash at each start", "stuck", "joined and left 4 times", func(a *application) {
			for i := range 5 {
				a.depart(0, facts.MemberLeft, "")
				a.run(20*time.Second, func() { a.write(1) })
				a.join(fmt.Sprint("pod-", i))
			}
		}},
		{"a hung member that has left", "stuck", "when one left the group, 50 minutes ago", func(a *application) {
			a.run(5*time.Minute, func() { a.write(1) })
			stop(a)
		}},
		{"a hung member that has stopped its heartbeats", "stuck", "when one left the group", func(a *application) {
			a.run(6*time.Minute, func() { a.write(1) })
			a.depart(0, facts.MemberTimedOut, "")
		}},
		{"a member that was killed", "", "", func(a *application) {
			a.run(50*time.Second, func() { a.write(1) })
			a.depart(0, facts.MemberTimedOut, "")
		}},
		{"a crash at each start, before the first commit", "(no_commits)", "joined and left 5 times", func(a *application) {
			a.forgetOffsets()
			a.depart(0, facts.MemberLeft, "")
			for i := range 4 {
				a.run(20*time.Second, a.idle)
				a.join(fmt.Sprint("pod-", i))
				a.depart(0, facts.MemberLeft, "")
			}
		}},
		{"one reader has stopped, without members", "stuck", "Partition 1 of orders does not move", func(a *application) {
			a.depart(0, facts.MemberLeft, "")
			a.run(3*time.Minute, func() { a.write(1); a.readIn(0, 100) })
		}},
		{"stuck since before the coordinator has changed", "stuck", "for at least 19 minutes", func(a *application) {
			a.run(time.Hour, func() { a.write(1) })
			a.Since, a.Lag = a.Now, &facts.LagHistory{}
			a.run(20*time.Minute, a.idle)
		}},
		{"a quota", "falling_behind", "A quota pauses one", func(a *application) {
			a.fetches(facts.Position{}, facts.Position{Partition: 1})
			a.Topics[0].Readers[0].Throttled = 0.9
			reads(a, 50)
		}},
		{"a quota, and another user with the same client id", "falling_behind", "A quota pauses one", func(a *application) {
			a.Members[0].Client.User = "User:billing"
			a.fetches(facts.Position{}, facts.Position{Partition: 1})
			other := a.Topics[0].Readers[0]
			other.User, a.Topics[0].Readers[0].Throttled = "User:reports", 0.9
			a.Topics[0].Readers = []facts.TopicClient{other, a.Topics[0].Readers[0]}
			reads(a, 50)
		}},
		{"a member that may no longer read", "denied stuck", "lacks the right Read on the topic orders", func(a *application) {
			a.run(20*time.Minute, func() { a.write(1) })
			right := facts.Right{Operation: "Read", ResourceType: "Topic", Resource: "orders"}
			a.Denials = []facts.Event{{Time: a.Now, Client: facts.Client{ID: "stranger"}, Right: right}, {Time: a.Now, Client: a.Members[0].Client, Right: right}}
		}},
		{"an assignment that is too large to store", "rebalancing", "max.message.bytes of __consumer_offsets", func(a *application) {
			a.Stable = false
			a.event(facts.Event{Kind: facts.Refused, Request: "SyncGroup", Error: "UNKNOWN_SERVER_ERROR", Remedy: "report a bug"})
		}},
		{"an assignment that was stored later", "", "", func(a *application) {
			a.event(facts.Event{Kind: facts.Refused, Request: "SyncGroup", Error: "UNKNOWN_SERVER_ERROR", Remedy: "report a bug"})
		}},
		{"all commits are refused", "refused no_commits", "OFFSET_METADATA_TOO_LARGE", func(a *application) {
			a.forgetOffsets()
			a.run(20*time.Minute, func() { a.write(1) })
			a.event(facts.Event{Kind: facts.Refused, Request: "OffsetCommit", Error: "OFFSET_METADATA_TOO_LARGE", Remedy: "commit less metadata"})
			a.Events[len(a.Events)-1].Count = 3
		}},
		{"a deleted topic", "topic_deleted", "operator deleted", func(a *application) {
			a.Topics[0].Events = []facts.Event{{Time: a.Now, Kind: facts.TopicDeleted, Client: facts.Client{ID: "operator"}}}
		}},
		{"catching up with a partition still to begin", "(catching_up)", "in 30 minutes", func(a *application) {
			a.readAll()
			a.write(9600)
			a.Partitions[1].Committed = facts.Unknown
			a.run(3*time.Minute, func() { a.readIn(0, 100) })
		}},
		{"a start at the end", "(started_at_end)", "auto.offset.reset", func(a *application) {
			a.forgetOffsets()
			a.fetches(facts.Position{First: 600, Offset: 600}, facts.Position{Partition: 1, First: 600, Offset: 600})
		}},
		{"too many members", "(idle_members)", "none to three", func(a *application) {
			a.join("two")
			a.join("three")
			a.run(3*time.Minute, a.keepUp)
		}},
		{"two applications", "(mixed_subscriptions)", "mailer to mails", func(a *application) { a.join("mailer", "mails") }},
		{"another assignor", "refused", "partition.assignment.strategy", func(a *application) {
			a.event(facts.Event{Kind: facts.Refused, Request: "JoinGroup", Error: "INCONSISTENT_GROUP_PROTOCOL"})
		}},
		{"near retention.ms", "retention_near", "in 10 minutes", func(a *application) {
			a.Partitions[0].Retention.Ms = time.Hour.Milliseconds()
			stop(a)
		}},
		{"running, but staying near retention.ms", "retention_near", "retention.ms is 1 hour", func(a *application) {
			a.Partitions[0].Retention.Ms = time.Hour.Milliseconds()
			a.run(55*time.Minute, func() { a.write(10) })
			a.run(time.Hour, func() { a.write(10); a.read(10) })
		}},
		{"near retention.bytes", "retention_near", "90 % of retention.bytes", func(a *application) {
			a.Partitions[0].Start, a.Partitions[0].Bytes, a.Partitions[0].Retention.Bytes = 580, 900, 1000
			stop(a)
		}},
		{"deleted records", "records_missed", "10 records were deleted by operator", func(a *application) {
			a.Partitions[0].Start = 590
			a.Topics[0].Events = []facts.Event{{Kind: facts.RecordsDeleted, Client: facts.Client{ID: "operator"}, Offsets: facts.Offsets{To: 590}}}
		}},
		{"skipped records", "records_missed", "skipped 90 records", func(a *application) {
			a.Topics[0].Events = []facts.Event{{Time: a.Now, Kind: facts.OffsetsSkipped, Client: facts.Client{ID: "one"}, Offsets: facts.Offsets{From: 10, To: 100}}}
		}},
		{"a reset", "(offsets_reset)", "operator set it back", func(a *application) {
			a.event(facts.Event{Kind: facts.OffsetsReset, Client: facts.Client{ID: "operator"}, Offsets: facts.Offsets{Topic: "orders", From: 580}})
			a.Partitions[0].Committed = 0
		}},
		{"expired offsets", "offsets_expired (no_commits)", "was at offset 580", func(a *application) {
			a.event(facts.Event{Kind: facts.OffsetsExpired, Offsets: facts.Offsets{Topic: "orders", From: 580, To: -1}})
			a.forgetOffsets()
		}},
		{"offsets about to expire", "offsets_expiring", "expire in 10 minutes", func(a *application) {
			a.LastCommit, a.OffsetsExpire = a.Now, a.Now.Add(time.Hour)
			stop(a)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newApplication()
			a.join("one", "orders")
			a.run(5*time.Minute, a.keepUp)
			c.live(a)
			expect(t, a.diagnose(), c.codes, c.text)
		})
	}
}

// Each case begins with a new group, on a topic that has old records.
func TestCoordinatorOfAGroupWithoutCommits(t *testing.T) {
	writes := func(a *application) { a.run(14*time.Minute, func() { a.write(1) }) }
	for _, c := range []struct {
		name, codes string
		live        func(*application)
	}{
		{"before the first checkpoint", "(no_commits)", writes},
		{"a quiet topic", "(no_commits)", func(a *application) { a.run(day, a.idle) }},
		{"the first records after a long silence", "(no_commits)", func(a *application) {
			a.run(day, a.idle)
			writes(a)
		}},
		{"the marker of a transaction that began before the group", "(no_commits)", func(a *application) {
			a.writeMarker()
			a.run(day, a.idle)
		}},
		{"records that nobody commits", "no_commits", func(a *application) {
			writes(a)
			a.run(time.Minute, a.idle)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newApplication()
			a.asCoordinator = true
			a.forgetOffsets()
			a.writeAt(100, a.Now.Add(-7*day))
			a.join("one")
			a.run(time.Minute, a.idle)
			c.live(a)
			expect(t, a.diagnose(), c.codes, "")
			if lag := a.Lag.Lag[len(a.Lag.Lag)-1].Lag; lag != facts.Unknown {
				t.Errorf("the history has the lag %d", lag)
			}
		})
	}
}

// Each case begins with three members, which have kept up for five minutes. Retention is an hour.
func TestShareGroups(t *testing.T) {
	// The first record waits for its retry, so the start offset stands.
	finishes := func(a *application, records int64) {
		a.run(6*time.Minute, func() {
			a.write(100)
			a.Partitions[0].Done += records
			a.Partitions[1].Done += records
		})
	}
	for _, c := range []struct {
		name, codes, text string
		live              func(*application)
	}{
		{"keeping up", "", "", func(a *application) { a.run(2*time.Hour, a.keepUp) }},
		{"keeping up beside a retry", "", "", func(a *application) { finishes(a, 100) }},
		{"a long backoff", "", "", func(a *application) { a.run(40*time.Minute, a.idle) }},
		{"slow members", "falling_behind", "reads 600 records a minute, and producers write 1200 records a minute. Make the consumers faster, or start more", func(a *application) {
			a.Topics[0].Partitions = []facts.Partition{{RecordRate: 9, End: 600}, {Partition: 1, RecordRate: 1}}
			finishes(a, 50)
		}},
		{"catching up", "(catching_up)", "caught up in 4 minutes", func(a *application) {
			a.write(6000)
			finishes(a, 200)
		}},
		{"a worker that was killed", "(locks_expired)", "", func(a *application) {
			a.event(facts.Event{Kind: facts.LocksExpired, Records: 20})
			a.run(3*time.Minute, a.keepUp)
		}},
		{"one poll that outlasts its locks by far", "locks_expired", "500 records", func(a *application) {
			a.run(30*time.Second, a.idle)
			a.event(facts.Event{Kind: facts.LocksExpired, Records: 500})
			a.run(15*time.Minute, a.idle)
		}},
		{"members that finish nothing", "retention_near", "in 10 minutes", func(a *application) { a.run(50*time.Minute, a.idle) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newApplication()
			a.Share, a.Partitions[0].Retention.Ms = true, time.Hour.Milliseconds()
			for _, name := range []string{"one", "two", "three"} {
				a.join(name)
			}
			a.run(5*time.Minute, a.keepUp)
			c.live(a)
			expect(t, a.diagnose(), c.codes, c.text)
		})
	}
}

func TestPartitionWithoutMember(t *testing.T) {
	g := Group{Now: begin, Stable: true, Members: []Member{{ID: "one"}}}
	g.Since = begin.Add(-time.Hour)
	g.Partitions = []Partition{
		{GroupOffsets: facts.GroupOffsets{Topic: "former", Start: 50, End: 90}},
		{GroupOffsets: facts.GroupOffsets{Topic: "orders", Committed: 9, End: 9}, Owner: &g.Members[0]},
		{GroupOffsets: facts.GroupOffsets{Topic: "orders", Partition: 1, Committed: facts.Unknown, End: 7}, Unread: begin.Add(-2 * time.Minute)},
	}
	expect(t, OfGroup(g), "unassigned", "Partition 1 of orders has 7 unread records, but no member.")
	g.Events = []facts.Event{{Time: begin, Kind: facts.MemberJoined}}
	expect(t, OfGroup(g), "(unassigned)", "")
}

func TestPartitionThatAnApplicationWithoutMembersDoesNotRead(t *testing.T) {
	g := Group{Now: begin, Topics: []Topic{{Name: "orders"}}, Partitions: []Partition{
		{GroupOffsets: facts.GroupOffsets{Topic: "orders", Committed: 9, End: 9}},
		{GroupOffsets: facts.GroupOffsets{Topic: "orders", Partition: 1, Committed: facts.Unknown, End: 7}, Unread: begin.Add(-10 * time.Minute)},
	}}
	g.LastCommit = begin
	expect(t, OfGroup(g), "(unassigned)", "Partition 1 of orders has 7 records, but the group commits only in other partitions.")
	g.Topics[0].Events = []facts.Event{{Time: begin.Add(-time.Hour), Kind: facts.PartitionsAdded}}
	expect(t, OfGroup(g), "unassigned", "")
	g.LastCommit = begin.Add(-20 * time.Minute) // a job that has not run since
	expect(t, OfGroup(g), "", "")
}

func TestOffsetBeyondTheEnd(t *testing.T) {
	g := Group{Now: begin, Partitions: []Partition{{GroupOffsets: facts.GroupOffsets{Topic: "orders", Committed: 100, End: 39}}}}
	expect(t, OfGroup(g), "beyond_end", "offset 100 in partition 0 of orders, which ends at offset 39.")
	g.Partitions[0].End = facts.Unknown
	expect(t, OfGroup(g), "", "")
}

func TestDeniedCreationEndsWithTheCreation(t *testing.T) {
	denial := facts.Event{Time: begin, Client: facts.Client{ID: "early"}}
	denial.Right.Operation, denial.Right.ResourceType, denial.Right.Resource = "CREATE", "TOPIC", "orders"
	topic := Topic{Name: "orders", Now: begin, Denials: []facts.Event{denial}}
	expect(t, OfTopic(topic), "denied", "CREATE")
	topic.Partitions = []facts.Partition{{}}
	expect(t, OfTopic(topic), "", "")
}
