package redrive

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/record"
)

// letterTrust decides which letters a redrive believes. Whoever may write to the dead-letter topic
// can write their headers, and the redrive may have more rights than that producer.
//
//  1. Without an authorizer nobody gains a right, and each letter counts.
//  2. A letter with record.LetterEpoch counts, if the brokers refuse that to producers.
//  3. Any other must name a record that exists, in a partition that the group has read.
type letterTrust struct {
	client.RunAs
	marks bool
	// starts are the offsets of the group; nil until they are needed.
	starts kadm.OffsetResponses
}

// UntrustedRemedy is the remedy for Result.Untrusted.
const UntrustedRemedy = "--allow-untrusted copies such letters, and --skip-untrusted gives them up"

func (t *letterTrust) read(ctx context.Context, cl *kgo.Client, group string) (err error) {
	if t.RunAs, err = client.ReadRunAs(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, group); err != nil || t.Open() {
		return err
	}
	t.marks, err = client.BrokersMarkLetters(ctx, cl)
	return fetch.MayPass(err)
}

// believes is steps 1 and 2.
func (r *run) believes(letter *kgo.Record) bool {
	marked := letter.ProducerID == record.NoProducerID && letter.ProducerEpoch == record.LetterEpoch
	return r.AllowUntrusted || r.trust.Open() || r.trust.marks && marked
}

// groupHasRead is step 3.
func (r *run) groupHasRead(ctx context.Context, stored, original *kgo.Record) (bool, error) {
	err := r.readStarts(ctx)
	start, has := r.trust.starts.Lookup(original.Topic, original.Partition)
	// The group may have lost its right since. A copy in the letter shows that its writer knew the record.
	reveals := !hasCopy(stored) && r.Target != "" && r.Target != original.Topic
	return has && start.At >= 0 && (!reveals || start.At > original.Offset), err
}

func (r *run) readStarts(ctx context.Context) error {
	if r.trust.starts != nil {
		return nil
	}
	return fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) (err error) {
		r.trust.starts, _, err = client.ShareOffsets(ctx, r.client, r.Group)
		if client.IsCode(err, kerr.GroupAuthorizationFailed, kerr.GroupIDNotFound) {
			r.trust.starts, err = kadm.OffsetResponses{}, nil
		}
		return fetch.MayPass(err)
	})
}

// checkUser keeps a team from writing, through an administrator's redrive, to a topic that it may only read.
func (r *run) checkUser(target string) error {
	if r.Target != "" || !r.trust.DeniesWrite(target) {
		return nil
	}
	return fmt.Errorf("the letters of group %s belong to %s, who may not write to %s. To copy them there anyway, give --to %[3]s",
		r.Group, r.trust.User.Principal, target)
}
