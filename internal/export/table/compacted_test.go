package table

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (r *rig) configure(name, value string) {
	altered, err := r.admin.AlterTopicConfigs(r.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "t")
	r.must(err)
	r.must(altered[0].Err)
}

func (r *rig) topic() topic {
	t, err := r.options().lookUp(r.Context(), "t")
	r.must(err)
	return t
}

func (r *rig) produceKey(key string, hour int) {
	record := &kgo.Record{Key: []byte(key), Value: []byte("1"), Timestamp: noon.Add(time.Duration(hour) * time.Hour)}
	r.must(r.client.ProduceSync(r.Context(), record).FirstErr())
}

// compactAway replaces the record of a key at an offset, and waits until it is gone.
func (r *rig) compactAway(key string, offset int64) {
	r.configure("cleanup.policy", "compact")
	r.configure("max.compaction.lag.ms", "1")
	r.produceKey(key, 100)
	r.produceKey("in the active segment", 200)
	r.await(func() bool {
		found, err := r.options().lastRecord(r.Context(), r.topic(), 0, position{Offset: offset + 1})
		r.must(err)
		return found == nil
	})
}

func TestRewrittenLogIsNoticedWithoutTheLastRecord(t *testing.T) {
	r := newRig(t)
	r.produceKey("a", 2)
	r.write(r.options())
	r.produceKey("b", 1)
	r.write(r.options())
	r.compactAway("b", 1)
	if problems := r.describe().Problems; len(problems) > 0 {
		t.Fatal(problems)
	}

	// A start from older disks keeps the topic's id and repeats its epochs.
	before := r.topic().origin().TopicID
	r.recreateTopic()
	r.replaceInState(before, r.topic().origin().TopicID)
	r.produceKey("unread", 3)
	r.produceKey("b", 4)
	r.compactAway("b", 1)
	r.stops("After a restore")
}

// The run must not wait for the open one. The aborted record has no row, and must not look like a rewritten log.
func TestAbortedTailBeforeAnOpenTransaction(t *testing.T) {
	r := newRig(t)
	begin := func(id string) *kgo.Client {
		cl, err := kgo.NewClient(append(r.client.Opts(), kgo.TransactionalID(id))...)
		r.must(err)
		t.Cleanup(cl.Close)
		r.must(cl.BeginTransaction())
		r.must(cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("1")}).FirstErr())
		return cl
	}
	aborted := begin("aborted")
	begin("open") // it hides the other one's marker
	r.must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
	r.await(func() bool { return r.topic().bounds[0].End == 1 })
	r.write(r.options())
	if d := r.describe(); len(d.Problems) > 0 || d.Partitions[0].Next != 1 || *d.Partitions[0].End != 1 {
		t.Errorf("%+v", d)
	}
}

func TestLateTableOfACompactedTopicIsNamed(t *testing.T) {
	r := newRig(t)
	r.produceJSON(0, "1")
	r.write(r.options())
	r.produceJSON(0, "2")
	for _, config := range [][2]string{{"cleanup.policy", "compact"}, {"delete.retention.ms", "0"}} {
		if notes := r.describe().Notes; len(notes) > 0 {
			t.Fatal(notes)
		}
		r.configure(config[0], config[1])
	}
	r.await(func() bool { return strings.Join(r.describe().Notes, "") == missedTombstones })
}

func TestUnreadableConfigsAreNamed(t *testing.T) {
	r := newRigWith(t, map[string]string{
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found": "true",
	})
	_, err := r.admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:*").Topics("t").
		Operations(kadm.OpRead, kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral))
	r.must(err)
	r.produceJSON(0, "1")
	r.write(r.options())
	r.produceJSON(0, "2")
	o, said := r.options(), ""
	o.Notef = func(format string, args ...any) { said += fmt.Sprintf(format, args...) }
	w := r.writer(o)
	for range 2 {
		_, err := w.resume(t.Context(), []int32{0})
		r.must(err)
	}
	if strings.Count(said, "DescribeConfigs") != 1 {
		t.Errorf("two sessions say %q", said)
	}
	if notes := r.describe().Notes; len(notes) != 1 || !strings.Contains(notes[0], "DescribeConfigs") {
		t.Fatal(notes)
	}
}

func TestCompactionDuringARunDropsNoKey(t *testing.T) {
	for name, overtaken := range map[string]bool{"it meets the gap": false, "it resumes behind the gap": true} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.configure("cleanup.policy", "compact")
			r.produceKey("a", 0)
			r.produceKey("b", 0)
			o, other := r.options(), r.writer(r.options())
			compact := sync.OnceFunc(func() {
				r.compactAway("a", 0)
				if overtaken {
					r.must(other.write(t.Context(), t.Context(), []int32{0}))
					r.has("_kafka_offset", "1")
				}
			})
			o.Now = func() time.Time { // the first call comes after the ends are listed, and before the first fetch
				compact()
				return time.Now()
			}
			r.write(o)
			r.has("_kafka_offset", "1 2 3")
		})
	}
}
