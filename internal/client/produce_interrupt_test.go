package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func TestCommandEndsWhileItsBatchIsUnanswered(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.check(r.admin.CreateTopic(r.Context(), 1, 1, nil, "t"))
		r.check(nil, r.kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		r.net.Cut("n1", "outside")
		defer time.AfterFunc(time.Minute, r.net.HealAll).Stop()
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		topic := new(client.Topic)
		topic.Name = "t"
		if err := client.SkipDelayed(ctx, r.kafka, topic, map[int32][]int64{0: {0}}); !errors.Is(err, context.DeadlineExceeded) {
			r.Errorf("it has waited for the broker: %v", err)
		}
	})
}
