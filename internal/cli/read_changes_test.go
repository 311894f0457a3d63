package cli

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/clienttest"
)

// inBubble runs a command in virtual time, and calls meanwhile at its first output.
func inBubble(r *clienttest.Rig, line, input string, meanwhile func()) (code int, printed, notes string) {
	var errs strings.Builder
	out := &watchedOutput{first: sync.OnceFunc(meanwhile)}
	app := New(Streams{Env: []string{BootstrapEnv + "=n1:9092"}, In: strings.NewReader(input), Out: out, Err: &errs})
	app.Dial = r.Net.Host("outside").Dial
	ctx, cancel := context.WithTimeout(r.Context(), 20*time.Minute)
	defer cancel()
	code = app.Execute(ctx, strings.Fields(line))
	return code, out.text.String(), errs.String()
}

type watchedOutput struct {
	text  strings.Builder
	first func()
}

func (w *watchedOutput) Write(p []byte) (int, error) {
	w.first()
	return w.text.Write(p)
}

func trim(r *clienttest.Rig, before int64) {
	r.Check(r.Admin.DeleteRecords(r.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: before}}}))
}

func TestAMemberNamesTheRecordsThatAreDeletedAheadOfIt(t *testing.T) {
	for member, want := range map[string]int{"-g": ExitFailed, "--share-group": 0} {
		for _, start := range []int64{7, 10} {
			t.Run(fmt.Sprint(member, start), func(t *testing.T) {
				clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
					r.Create("t", 1)
					r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
					inBubble(r, "group config g --set share.auto.offset.reset=earliest", "", func() {})
					code, _, notes := inBubble(r, "consume t -e -X fetch.max.bytes=1 "+member+" g", "", func() { trim(r, start) })
					if code != want || strings.Count(notes, fmt.Sprintf("to %d were deleted", start-1)) != 1 {
						r.Errorf("exit %d, %q", code, notes)
					}
				})
			})
		}
	}
}

func TestAMemberIgnoresATrimBehindItsGroup(t *testing.T) {
	for _, member := range []string{"-g", "--share-group"} {
		t.Run(member, func(t *testing.T) {
			clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
				r.Create("t", 1)
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
				inBubble(r, "group config g --set share.auto.offset.reset=earliest", "", func() {})
				inBubble(r, "consume t -c 5 "+member+" g", "", func() {})
				var trimming sync.WaitGroup
				defer trimming.Wait()
				trimming.Go(func() {
					clienttest.Elapse(100 * time.Millisecond) // the member has planned, and is joining
					trim(r, 5)
				})
				if code, printed, notes := inBubble(r, "consume t -e -f %o "+member+" g", "", func() {}); code != 0 || printed != "56789" || notes != "" {
					r.Errorf("exit %d, offsets %q, %q", code, printed, notes)
				}
			})
		})
	}
}

func TestAMemberThatLosesItsClusterFails(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 1)
		r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
		time.AfterFunc(20*time.Second, r.Hosts[1].Kill) // the member has joined, and its first fetch is waiting
		code, _, notes := inBubble(r, "consume t -e -g g -X fetch.min.bytes=1MB -X fetch.max.wait.ms=60000", "", func() {})
		if code != ExitFailed || !strings.Contains(notes, "t [0] could not be read") {
			r.Errorf("exit %d, %q", code, notes)
		}
	})
}

func TestAnExportNamesTheEndThatCompactionHasMoved(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
		r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
		r.LimitAll("consumer_byte_rate", 10)
		var writing sync.WaitGroup
		writing.Go(func() {
			clienttest.Elapse(2 * time.Second)
			r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
			clienttest.Elapse(2 * time.Second)
			r.Write(r.Kafka, "t", 0, "roll=")
		})
		name := filepath.Join(t.TempDir(), "t.jsonl")
		code, printed, notes := inBubble(r, "topic export t "+name+" --raw --format json -X fetch.max.bytes=1", "", func() {})
		writing.Wait()
		if file, _ := os.ReadFile(name); code != 0 || !strings.Contains(string(file), `"_kafka_offset":19`) || !strings.Contains(printed, `"0": 21`) {
			r.Errorf("exit %d, %s%s%s", code, printed, notes, file)
		}
	})
}

// The first member passes the gap that the key a has left, so the second never sees it.
func TestAMemberThatTakesOverSaysThatKeysMayBeMissing(t *testing.T) {
	for name, c := range map[string]struct {
		policy    string
		committed int64
		flags     string
		want      string
		noted     bool
	}{
		"before its end":     {"compact", 2, "", "c,", true},
		"at its end":         {"compact", 3, "", "", true},
		"with a slow fetch":  {"compact", 3, "-X fetch.min.bytes=1MB -X fetch.max.wait.ms=5000", "", true},
		"with nothing left":  {"compact", 5, "", "", false},
		"without compaction": {"delete", 2, "", "c,", false},
	} {
		t.Run(name, func(t *testing.T) {
			clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
				r.Create("t", 1, "cleanup.policy="+c.policy, "segment.ms=1000", "min.cleanable.dirty.ratio=0")
				r.Write(r.Kafka, "t", 0, "a=", "b=", "c=")
				first := r.NewClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
				r.Check(nil, first.PollFetches(r.Context()).Err())
				var leaving sync.WaitGroup
				defer leaving.Wait()
				leaving.Go(func() {
					for _, record := range []string{"a=", "roll="} {
						clienttest.Elapse(10 * time.Second)
						r.Write(r.Kafka, "t", 0, record)
					}
					clienttest.Elapse(5 * time.Second)
					r.Check(nil, first.CommitRecords(r.Context(), &kgo.Record{Topic: "t", Offset: c.committed - 1}))
					first.LeaveGroup()
				})
				code, keys, notes := inBubble(r, "consume t -e -g g -f %k, "+c.flags, "", func() {})
				if code != 0 || keys != c.want || strings.Contains(notes, "may be missing") != c.noted {
					r.Errorf("exit %d, %q, %q", code, keys, notes)
				}
			})
		})
	}
}

// compactNow writes some records, and lets compaction remove what they replace.
func compactNow(r *clienttest.Rig, records ...string) {
	r.Write(r.Kafka, "t", 0, records...)
	clienttest.Elapse(2 * time.Second)
	r.Write(r.Kafka, "t", 0, "roll=")
	clienttest.Elapse(5 * time.Second)
}

func TestAPipeGetsNoKeyAgainFromBeyondTheEnd(t *testing.T) {
	const before = "a1,b1,c1,e1,d1,roll,"
	for name, c := range map[string]struct {
		config     string
		meanwhile  string
		compacts   bool
		want, note string
	}{
		"its own output":              {"segment.ms=3600000", "a=2 b=2 e=2", false, before, ""},
		"a new key":                   {"segment.ms=3600000", "a=2 n=1 n=2", false, before, ""},
		"a new key that is compacted": {"segment.ms=1000", "n=1", true, before + "n1,", "new keys are read"},
		"a new key with a lag":        {"min.compaction.lag.ms=3600000", "a=2 n=1", false, before, ""},
		"a topic no more compacted":   {"cleanup.policy=delete", "a=2 n=1", false, before, ""},
		"a compacted key":             {"segment.ms=1000", "e=2", true, "a1,b1,c1,d1,roll,e2,", "new keys are read"},
		"a key that may be old":       {"segment.ms=1000", "a=2", true, "a1,b1,c1,e1,d1,roll,", "may be outdated"},
	} {
		for _, group := range []string{"", "-g g"} {
			t.Run(name+" "+group, func(t *testing.T) {
				clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
					r.Create("t", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
					compactNow(r, "a=1", "b=1", "c=1", "d=0", "e=1", "d=1")
					key, value, _ := strings.Cut(c.config, "=")
					r.Check(r.Admin.AlterTopicConfigs(r.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, "t"))
					clienttest.Elapse(time.Second)
					code, got, notes := inBubble(r, "consume t -e -f %k%s, -X fetch.max.bytes=1 "+group, "", func() {
						if c.compacts {
							compactNow(r, strings.Fields(c.meanwhile)...)
						} else {
							r.Write(r.Kafka, "t", 0, strings.Fields(c.meanwhile)...)
						}
					})
					if code != 0 || got != c.want || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
						r.Errorf("exit %d, %q, %q", code, got, notes)
					}
					if group == "" || c.compacts {
						return
					}
					want := strings.NewReplacer("=", "", " ", ",").Replace(c.meanwhile) + ","
					if _, got, notes := inBubble(r, "consume t -e -f %k%s, "+group, "", func() {}); got != want || notes != "" {
						r.Errorf("the next run has %q, %q", got, notes)
					}
				})
			})
		}
	}
}

// withoutFetches loses each Fetch request. The client writes a request in one piece.
type withoutFetches struct{ net.Conn }

func (c withoutFetches) Write(request []byte) (int, error) {
	if len(request) > 6 && request[4] == 0 && request[5] == 1 {
		return len(request), nil
	}
	return c.Conn.Write(request)
}

func TestAReadGivesUpALeaderThatAnswersAllButFetch(t *testing.T) {
	for _, line := range []string{"consume t -e", "consume t -e -g g", "copy t to", "topic export t --raw " + filepath.Join(t.TempDir(), "t.jsonl")} {
		t.Run(fmt.Sprintf("%.14s", line), func(t *testing.T) {
			clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
				r.Create("t", 1)
				r.Create("to", 1)
				r.Write(r.Kafka, "t", 0, "a=")
				var out strings.Builder
				app := New(Streams{Env: []string{BootstrapEnv + "=n1:9092"}, Out: &out, Err: &out})
				app.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
					conn, err := r.Net.Host("outside").Dial(ctx, network, addr)
					return withoutFetches{conn}, err
				}
				ctx, cancel := context.WithTimeout(r.Context(), 7*time.Minute)
				defer cancel()
				code := app.Execute(ctx, strings.Fields(line))
				if said := out.String(); code != ExitFailed || strings.Count(said, "waiting up to 5m") != 1 || !strings.Contains(said, "t [0] could not be read for 5m") {
					r.Errorf("exit %d, %q", code, said)
				}
			})
		})
	}
}

func TestAMemberWithoutPartitionsDoesNotWaitForever(t *testing.T) {
	for commits, want := range map[bool]int{true: 0, false: ExitFailed} {
		t.Run(fmt.Sprint(commits), func(t *testing.T) {
			clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
				r.Create("t", 1)
				r.Write(r.Kafka, "t", 0, "a=")
				first := r.NewClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
				if records := first.PollFetches(r.Context()).Records(); commits {
					r.Check(nil, first.CommitRecords(r.Context(), records...))
				}
				code, _, notes := inBubble(r, "consume t -e -g g", "", func() {})
				if code != want || strings.Contains(notes, "no progress for 5m") == commits {
					r.Errorf("exit %d, %q", code, notes)
				}
			})
		})
	}
}

func TestAShareGroupThatKeepsItsLagEndsTheWait(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 1)
		inBubble(r, "group config g --set share.auto.offset.reset=earliest --set share.isolation.level=read_committed", "", func() {})
		open := r.NewClient(kgo.TransactionalID("x"), kgo.TransactionTimeout(15*time.Minute))
		r.Check(nil, open.BeginTransaction())
		r.Write(open, "t", 0, "a=")
		if code, _, notes := inBubble(r, "consume t -e --share-group g", "", func() {}); code != ExitFailed || !strings.Contains(notes, "no progress for 5m") {
			r.Errorf("exit %d, %q", code, notes)
		}
	})
}
