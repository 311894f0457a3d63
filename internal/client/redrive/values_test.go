package redrive_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client/redrive"
)

func (r *rig) trimBefore(topic string, offset int64) {
	r.Helper()
	r.Check(r.Admin.DeleteRecords(r.Context(), kadm.OffsetsList{{Topic: topic, At: offset}}.Offsets()))
}

const noTransaction = "__dlq.errors.transaction=none"

func redriveTo(target string) redrive.Options {
	o := redriveOf("g")
	o.Target = target
	return o
}

func TestRedriveWarnsOfATrimmedTombstone(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "cleanup.policy=compact,delete")
		r.Write(r.Kafka, "t", 0, "k=old")
		r.copyLetter("t", 0, "k=old", noTransaction)
		r.trimBefore("t", 1)
		r.wantWarnings(redriveOf("g"), "")
		r.Write(r.Kafka, "t", 0, "k")
		r.trimBefore("t", 2)
		r.wantWarnings(redriveOf("g"), "values_reverted t 1")
		r.Write(r.Kafka, "t", 0, "k=new")
		r.wantWarnings(redriveOf("g"), "dead_letters_skipped dlq 1")
	})
}

func TestRedriveWarnsOfATrimmedTombstoneInAnotherTopic(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("to", 1, "cleanup.policy=compact,delete")
		r.Write(r.Kafka, "to", 0, "a=older", "b=older")
		r.copyLetter("t", 0, "k=old", noTransaction)
		r.trimBefore("to", 1)
		r.wantWarnings(redriveTo("to"), "")
		r.Write(r.Kafka, "to", 0, "k", "c=newer")
		for _, start := range []int64{3, 4} {
			r.trimBefore("to", start)
			r.wantWarnings(redriveTo("to"), "values_reverted to 1")
		}
	})
}

func TestRedriveThroughADelayTopicKeepsNewerValues(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "cleanup.policy=compact")
		r.Create("plain", 1)
		r.Create("t.later", 1, "ottla.delay.target=t")
		r.Create("plain.later", 1, "ottla.delay.target=plain")
		r.Write(r.Kafka, "t", 0, "k=old", "same=a", "k=new")
		r.copyLetter("t", 0, "k=old", noTransaction)
		r.wantWarnings(redriveTo("t.later"), "dead_letters_skipped dlq 1")
		r.copyLetter("t", 1, "same=a", noTransaction)
		r.copyLetter("elsewhere", 0, "other=b", noTransaction)
		r.wantWarnings(redriveTo("plain.later"), "")
		r.wantWarnings(redriveTo("t.later"), "dead_letters_skipped dlq 1, values_reverted t 1, values_reverted t 1")
		r.redrive(redriveTo("t.later"), "2 copied, 1 left out because their key has a newer record")
		r.Await("the delivery", func() bool { return len(r.Committed("t")) >= 5 })
		r.wantValues("t", "old a new a b")
	})
}
