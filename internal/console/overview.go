package console

import (
	"time"

	"ottla/internal/client/display"
)

func (v *visit) overview() {
	v.withSnapshot(func(s *snapshot) {
		v.addBucketWarnings(s.Bucket)
		p := v.add("", nil)
		p.Stats = []stat{
			{"Brokers", count(s.Brokers), Path + "cluster", false},
			{"Topics", count(len(s.Topics)), Path + "topics", false},
			{"Partitions", count(s.Partitions), Path + "topics?sort=-PARTITIONS", false},
			{"Under-replicated", count(s.UnderReplicated), Path + "cluster", s.UnderReplicated > 0},
			{"Without a leader", count(s.Offline), Path + "cluster", s.Offline > 0},
			{"On disk", display.Size(s.Bytes), Path + "topics?sort=-SIZE", false},
			{"Groups", count(len(s.Groups)), Path + "groups", false},
			{"Records of lag", lagCell(s.Lag).Text, Path + "groups?sort=-LAG", false},
		}
		p.Stats = append(p.Stats, bucketStats(s.Bucket)...)
		p.Plots = append(v.loadPlots(), lagPlot(s.lags))
	})
	v.addPanel("Metadata quorum", hint("quorum describe"), (*call).showQuorum)
}

func (v *visit) loadPlots() []plot {
	if v.Node == nil {
		return nil
	}
	history, err := v.Node.History(v.user)
	if err != nil {
		v.add("Load of this node", err)
		return nil
	}
	return []plot{
		newPlot("Throughput of this node, bytes/s", []string{"in", "out"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.BytesIn, s.BytesOut}
		}),
		newPlot("Records into this node, per second", []string{"in"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.RecordsIn}
		}),
		newPlot("Produce latency of this node, ms", []string{"p50", "p99"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.ProduceP50.Seconds() * 1e3, s.ProduceP99.Seconds() * 1e3}
		}),
	}
}
