package cli

import (
	"context"
	"fmt"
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
				if code, _, notes := inBubble(r, "consume t -e "+member+" g", "", func() {}); code != 0 || notes != "" {
					r.Errorf("exit %d, %q", code, notes)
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
func TestAMemberThatTakesOverBehindAGapMissesNoKey(t *testing.T) {
	for name, c := range map[string]struct {
		policy    string
		committed int64
		flags     string
		want      string
	}{
		"before its end":     {"compact", 2, "", "c,a,roll,"},
		"at its end":         {"compact", 3, "", "a,roll,"},
		"with a slow fetch":  {"compact", 3, "-X fetch.min.bytes=1MB -X fetch.max.wait.ms=5000", "a,roll,"},
		"with nothing left":  {"compact", 5, "", ""},
		"without compaction": {"delete", 2, "", "c,"},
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
				if code, keys, notes := inBubble(r, "consume t -e -g g -f %k, "+c.flags, "", func() {}); code != 0 || keys != c.want {
					r.Errorf("exit %d, %q, %q", code, keys, notes)
				}
			})
		})
	}
}
