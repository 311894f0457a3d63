package console

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/health"
)

func (v *visit) overview() {
	v.addPanel("", hint("cluster health"), (*call).showHealth)
	v.withSnapshot(func(s *snapshot) {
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

func (c *call) showHealth() error {
	say := func(state, text string) { c.panel.Blocks = append(c.panel.Blocks, block{State: state, Text: text}) }
	began := time.Now()
	report, err := client.CheckHealth(c.ctx, c.kafka, health.AnyNode)
	c.page.waited = time.Since(began) // for the quorum's leader to hear from each node
	refusal, refused := errors.AsType[*kerr.Error](err)
	denied := refused && (refusal.Code == kerr.ClusterAuthorizationFailed.Code || refusal.Code == kerr.TopicAuthorizationFailed.Code)
	switch {
	case denied:
		say("Unknown", "To see the health you need Describe and DescribeConfigs on the cluster, and DescribeConfigs on your topics.")
	case (err != nil || onlyUnanswered(report.Problems)) && c.Incomplete != nil && c.Incomplete() != nil:
		say("Unknown", "This console cannot ask all brokers. The command below can.")
	case err != nil:
		report = health.Unknown(err)
		fallthrough
	case report.Err() != nil:
		say("Not healthy", "The cluster is not healthy.")
	default:
		say("Healthy", "The cluster is healthy: all voters and replicas are in sync.")
	}
	if err != nil { // the findings of the brokers need fewer rights, and no quorum
		if s, err := c.snapshot(); err == nil {
			report.Warnings = slices.DeleteFunc(slices.Clone(s.Findings), func(f health.Finding) bool {
				return denied && f.Code == health.NodeNotAnswering // the missing right is named above
			})
		}
	}
	for _, finding := range report.Problems {
		say("Problem", finding.String())
	}
	for _, finding := range report.Warnings {
		say("Warning", finding.String())
	}
	if len(report.Nodes) > 0 {
		t := newTableData("#NODE", "STATUS", "FINDINGS")
		for _, n := range report.Nodes {
			t.add(numberCell(n.ID), stateCell(string(n.State)), textCell(n.Findings()))
		}
		c.addTable(t)
	}
	return nil
}

func onlyUnanswered(problems []health.Finding) bool {
	return len(problems) > 0 && !slices.ContainsFunc(problems, func(f health.Finding) bool { return f.Code != health.NodeNotAnswering })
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
		newPlot("Throughput of this node, per second", bytesUnit, []string{"in", "out"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.BytesIn, s.BytesOut}
		}),
		newPlot("Records into this node, per second", plainUnit, []string{"in"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.RecordsIn}
		}),
		newPlot("Produce latency of this node, ms", plainUnit, []string{"p50", "p99"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.ProduceP50.Seconds() * 1e3, s.ProduceP99.Seconds() * 1e3}
		}),
		newPlot("Flush latency of this node, ms", plainUnit, []string{"p50", "p99"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{s.FlushP50.Seconds() * 1e3, s.FlushP99.Seconds() * 1e3}
		}),
	}
}
