package cli

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// takeDeliveryTimeout moves the timeout from the client to deliver, if the input can have
// timestamps. The client counts from a record's timestamp, so it would send no old record.
func (f *produceFlags) takeDeliveryTimeout(opts []kgo.Opt) error {
	if !f.input.envelopes && !strings.Contains(f.input.format, "%d") {
		return nil
	}
	cl, _, err := f.link.newClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	f.deliveryTimeout, _ = cl.OptValue(kgo.RecordDeliveryTimeout).(time.Duration)
	f.link.properties = append(f.link.properties, "delivery.timeout.ms=0")
	return nil
}

// deliver produces a record within the delivery timeout.
func (f *produceFlags) deliver(ctx context.Context, cl *kgo.Client, r *kgo.Record, done func(*kgo.Record, error)) {
	if f.deliveryTimeout == 0 {
		cl.Produce(ctx, r, done)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, f.deliveryTimeout)
	cl.Produce(ctx, r, func(r *kgo.Record, err error) {
		if cancel(); errors.Is(err, context.DeadlineExceeded) {
			err = kgo.ErrRecordTimeout
		}
		done(r, err)
	})
}

// warnOfRetention tells if the topic may delete the records at once. A producer need not have
// the right to read configs, so a failure is not reported.
func (t *tally) warnOfRetention(ctx context.Context, cl *kgo.Client, timeout time.Duration) {
	if t.greatestAge == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	topics, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, t.topic)
	if err != nil || len(topics) == 0 {
		return
	}
	configs := map[string]string{}
	for _, c := range topics[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	deletes := strings.Contains(configs["cleanup.policy"], "delete") && configs["message.timestamp.type"] == "CreateTime"
	if ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64); deletes && err == nil && ms >= 0 && t.greatestAge.Milliseconds() > ms {
		t.app.Notef("ottla: some records are older than retention.ms of %s and may be deleted soon; raise it, or write them with --now", t.topic)
	}
}
