package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	admin "ottla/internal/client"
	"ottla/internal/group"
	"ottla/internal/share"
	"ottla/internal/share/state"
)

func TestBeyondTheEndIsNoLagOfZero(t *testing.T) {
	t.Parallel()
	for _, leader := range []int32{1, 2} { // the coordinator has the log, or asks for its end
		inCluster(t, func(t *testing.T, c *cluster) {
			c.place(group.Topic, 1)
			c.place(share.Topic, 1)
			c.place("t", leader)
			c.writeSoon("a", "b")
			cl := c.queueClient()
			defer cl.Close()
			for _, row := range []struct{ at, lag, beyond int64 }{{2, 0, -1}, {3, admin.UnknownLag, 1}} {
				c.commitAt("g", row.at)
				_, err := admin.SetOffsets(t.Context(), cl, "q", true, kadm.Offsets{"t": {0: {Topic: "t", At: row.at}}})
				c.world(1).must(err)
				summary, err := admin.Summarize(t.Context(), cl)
				c.world(1).must(err)
				lags, err := admin.Lags(t.Context(), cl, []string{"g", "q"})
				c.world(1).must(err)
				for _, g := range lags {
					if sum := summary.Groups[g.Name].Lag; g.Lag != row.lag || sum != row.lag {
						t.Errorf("%s at %d: lag %d, in the summary %d", g.Name, row.at, g.Lag, sum)
					}
				}
				for name, want := range map[string]int64{
					"kafka_consumergroup_lag": row.lag, "kafka_consumergroup_group_max_lag": row.lag, "ottla_share_group_lag": row.lag, "ottla_group_beyond_end": row.beyond,
				} {
					if got := c.world(1).gauge(c.nodes[1], name); got != float64(want) {
						t.Errorf("at %d: %s is %v", row.at, name, got)
					}
				}
			}
		})
	}
}

func TestLagLeavesOutDeletedRecords(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place(group.Topic, 1)
		c.place(share.Topic, 1)
		c.place("t", 2)
		c.writeSoon("a", "b", "c", "d", "e")
		cl, w := c.queueClient(), c.world(1)
		defer cl.Close()
		c.commitAt("g", 1)
		_, err := admin.SetOffsets(t.Context(), cl, "q", true, kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
		w.must(err)
		for _, row := range []struct{ start, retained int64 }{{1, 4}, {3, 2}, {5, 0}} {
			_, err = kadm.NewClient(cl).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: row.start}}})
			w.must(err)
			summary, err := admin.Summarize(t.Context(), cl)
			w.must(err)
			lags, err := admin.Lags(t.Context(), cl, []string{"g", "q"})
			w.must(err)
			for _, g := range lags {
				if sum := summary.Groups[g.Name].Lag; g.Lag != 4 || g.RetainedLag != row.retained || sum != row.retained {
					t.Errorf("%s with the log start %d: lag %d, retained %d, in the summary %d", g.Name, row.start, g.Lag, g.RetainedLag, sum)
				}
			}
			for name, want := range map[string]int64{"kafka_consumergroup_lag": 4, "ottla_group_retained_lag": row.retained} {
				if got := w.gauge(c.nodes[1], name); got != float64(want) {
					t.Errorf("with the log start %d: %s is %v", row.start, name, got)
				}
			}
		}
	})
}

// The members are known to another broker than the lag, or to the same.
func TestAbandonedShareGroupsHideNoLag(t *testing.T) {
	t.Parallel()
	for _, coordinator := range []int32{1, 2} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.place(group.Topic, coordinator)
			c.place(share.Topic, 1)
			c.place("t", 1)
			c.writeSoon("a", "b")
			n, topic := c.nodes[1], c.image().TopicByName("t").ID
			states := []state.Op{{Key: state.NewKey("g", topic, 0), State: state.State{StateEpoch: 100}}}
			for i := range 5000 {
				states = append(states, state.Op{Key: state.NewKey(fmt.Sprint("abandoned-", i), topic, 0)})
			}
			n.shares.Persister.Do(t.Context(), state.Initialize, states)
			c.world(coordinator).joinShare(c.nodes[coordinator])

			f := n.shares.Metrics(t.Context(), 10)
			if len(f.Stored) != 1 || f.Stored[0].Group != "g" || f.Stored[0].Lag != 2 || len(f.Empty) != 9 || f.Omitted != 4991 {
				t.Errorf("with members %v, without %d, omitted %d", f.Stored, len(f.Empty), f.Omitted)
			}
		})
	}
}
