package cli

import (
	"context"
	"errors"
	"strings"
	"time"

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
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			err = kgo.ErrRecordTimeout
		}
		done(r, err)
	})
}
