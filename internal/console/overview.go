package console

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/client"
	"ottla/internal/health"
)

const onlyVisible = "These figures count only the topics and groups that you may see."

func (v *visit) overview() {
	v.warnOfUnknownGroups()
	operator := v.may(describeCluster)
	if operator {
		v.addPanel("", hint("cluster health"), (*call).showHealth)
	}
	v.withSnapshot(func(s *snapshot) {
		p := v.add("", nil)
		p.Stats = v.stats(s)
		if operator {
			p.Plots = v.loadPlots()
		}
		if len(s.Groups) > 0 {
			p.Plots = append(p.Plots, v.totalLagPlot(s))
		}
	})
	if operator {
		v.addPanel("Metadata quorum", hint("quorum describe"), (*call).showQuorum)
	} else {
		v.add("", nil, block{Text: onlyVisible}).Links = []link{rightsLink}
	}
}

func (v *visit) stats(s *snapshot) []stat {
	online, stale := 0, false
	for _, b := range s.Brokers {
		if b.State == client.BrokerOnline {
			online++
		}
		stale = stale || b.State == client.BrokerSilent // the metadata does not show its failure yet
	}
	brokers := stat{"Brokers", count(online), Path + "cluster", online < len(s.Brokers)}
	if brokers.Alarm {
		brokers.Value += " of " + count(len(s.Brokers))
	}
	stats := []stat{
		brokers,
		{"Topics", count(len(s.Topics)), Path + "topics", false},
		{"Partitions", count(s.Partitions), Path + "topics?sort=-PARTITIONS", false},
		{"Under-replicated", numberCell(s.UnderReplicated).atLeastIf(stale).Text, Path + "topics?state=" + underReplicated, s.UnderReplicated > 0},
		{"Without a leader", numberCell(s.Offline).atLeastIf(stale).Text, Path + "topics?state=" + offline, s.Offline > 0},
	}
	if v.may(describeCluster) {
		stats = append(stats, stat{"On disk", sizeCell(s.Bytes).atLeastIf(s.LacksSizes).Text, Path + "topics?sort=-SIZE", false})
	}
	stats = append(stats,
		stat{"Groups", numberCell(len(s.Groups)).atLeastIf(s.LacksGroups).Text, Path + "groups", false},
		stat{"Records of lag", lagCell(s.Lag).atLeastIf(s.LacksOffsets || s.LacksCommits()).Text, Path + "groups?sort=-LAG", false},
	)
	return append(stats, bucketStats(s.Bucket, stale || s.Offline > 0)...)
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
	case (err != nil || onlyUnanswered(report.Problems)) && c.incomplete():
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
			return s.At, []float64{latencyMs(s.ProduceP50), latencyMs(s.ProduceP99)}
		}),
		newPlot("Flush latency of this node, ms", plainUnit, []string{"p50", "p99"}, history, func(s Sample) (time.Time, []float64) {
			return s.At, []float64{latencyMs(s.FlushP50), latencyMs(s.FlushP99)}
		}),
	}
}

// latencyMs is NaN for a sample in which nothing was measured.
func latencyMs(d time.Duration) float64 {
	if d == 0 {
		return math.NaN()
	}
	return d.Seconds() * 1e3
}
