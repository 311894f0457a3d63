package cli

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/ottlatest"
)

// TestCheckTails asks a real leader: a partition is given up only when no
// record stands before its bound.
func TestCheckTails(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t)
	app := New(Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}})
	cl, err := app.linkFlags(pflag.NewFlagSet("", pflag.ContinueOnError)).connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	topic, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		next, until int64
		givenUp     bool
	}{{2, 3, false}, {0, 3, false}, {3, 4, false}, {3, -1, false}} {
		p := client.Partition{Topic: "t", Number: 0}
		r := &fetch.Reader{Client: cl, Left: map[client.Partition]*fetch.Range{
			p: {TopicID: topic.ID, Next: c.next, Until: c.until},
		}}
		if err := r.CheckTails(t.Context()); err != nil {
			t.Fatal(err)
		}
		if (r.Left[p] == nil) != c.givenUp {
			t.Errorf("from %d until %d: given up %v", c.next, c.until, r.Left[p] == nil)
		}
	}
}
