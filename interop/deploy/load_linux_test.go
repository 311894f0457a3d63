package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produce writes to the topic orders with acks=all. The result stops that, and returns the
// acknowledged values.
func (r *release) produce(options ...kgo.Opt) func() []string {
	cl := must(kgo.NewClient(append(options, kgo.SeedBrokers("ottla."+r.namespace+".svc.cluster.local"), kgo.DefaultProduceTopic("orders"),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.DialTimeout(2*time.Second), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.WithLogger(kgo.BasicLogger(&r.producerLog, kgo.LogLevelDebug, nil)))...))
	r.Cleanup(cl.Close)
	var values []string
	ctx, stop := context.WithCancel(r.Context())
	done := make(chan error, 1)
	go func() {
		var err error
		for tick := time.Tick(100 * time.Millisecond); err == nil && ctx.Err() == nil; <-tick {
			values = append(values, fmt.Sprint(len(values)))
			err = cl.ProduceSync(r.Context(), kgo.StringRecord(values[len(values)-1])).FirstErr()
		}
		done <- err
	}()
	return func() []string {
		stop()
		defer time.AfterFunc(limit, cl.Close).Stop()
		check(r.T, <-done)
		return values
	}
}

func (r *release) wantValues(want []string) {
	r.Helper()
	r.await("admin consume orders -e >consumed") // DNS may still have the addresses of earlier pods
	got := strings.Fields(read(r.dir + "/consumed"))
	slices.Sort(got)
	slices.Sort(want)
	if len(want) == 0 || !slices.Equal(got, want) {
		r.Errorf("%d records were acknowledged, and %d others are there", len(want), len(got))
	}
	r.Logf("%d records", len(got))
}
