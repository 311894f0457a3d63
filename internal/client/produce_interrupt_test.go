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
		r.Check(r.Admin.CreateTopic(r.Context(), 1, 1, nil, "t"))
		r.Check(nil, r.Kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		r.Net.Cut("n1", "outside")
		defer time.AfterFunc(time.Minute, r.Net.HealAll).Stop()
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		topic := new(client.Topic)
		topic.Name = "t"
		if err := client.SkipDelayed(ctx, r.Kafka, topic, map[int32][]int64{0: {0}}); !errors.Is(err, context.DeadlineExceeded) {
			r.Errorf("it has waited for the broker: %v", err)
		}
	})
}
