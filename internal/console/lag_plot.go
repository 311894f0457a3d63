package console

import (
	"context"
	"encoding/json"
	"math"
	"time"

	"ottla/internal/client"
	"ottla/internal/facts"
)

// lagPlot takes the present lag too, because the history may be some seconds old. An unknown lag leaves a gap.
func lagPlot(history facts.LagSeries, now cell) plot {
	drawn := newPlot("Lag, records", plainUnit, []string{"lag"}, history, func(p facts.LagPoint) (time.Time, []float64) {
		if p.Lag == facts.Unknown {
			return time.Unix(p.Unix, 0), []float64{math.NaN()}
		}
		return time.Unix(p.Unix, 0), []float64{float64(p.Lag)}
	})
	drawn.Latest = "lag " + now.Text
	return drawn
}

// groupPlots draws the coordinator's history. For Apache Kafka there is only
// what this console has seen while it was open.
func (v *visit) groupPlots(g client.GroupLag) []plot {
	if g.History == nil {
		if s, err := v.snapshot(); err == nil {
			g.History = s.groupLags[g.Name]
		}
	}
	if g.Uncommitted == len(g.Partitions) {
		return nil
	}
	drawn := lagPlot(g.History, totalLagCell(g))
	var rebalances []int64
	for _, e := range g.Events {
		if e.Rebalance {
			rebalances = append(rebalances, e.Time.Unix())
		}
	}
	if rebalances != nil {
		marks, _ := json.Marshal(rebalances) // numbers cannot fail
		drawn.Title, drawn.Marks = drawn.Title+". Dashed lines are the latest rebalances", string(marks)
	}
	return []plot{drawn}
}

// totalLagPlot draws the history of all nodes, if they tell it.
func (v *visit) totalLagPlot(s *snapshot) plot {
	now := lagCell(s.Lag).atLeastIf(s.LacksOffsets || s.LacksCommits())
	history := v.totalLags()
	if history == nil {
		return lagPlot(s.lags, now)
	}
	for _, g := range s.Groups {
		if g.Type == client.ShareGroup {
			drawn := lagPlot(history, lagCell(history[len(history)-1].Lag))
			drawn.Title = "Lag without share groups, records"
			return drawn
		}
	}
	return lagPlot(history, now)
}

func (v *visit) totalLags() facts.LagSeries {
	if !v.may(describeCluster) {
		return nil
	}
	ctx, cancel := context.WithTimeout(v.ctx, summaryTime)
	defer cancel()
	cl, err := v.cluster.Connect(ctx)
	if err != nil {
		return nil
	}
	defer cl.Close()
	report, _ := client.AskFacts(ctx, cl, facts.Query{TotalLag: true}) // the health above reports an outage
	if report == nil || len(report.Missing) > 0 {
		return nil
	}
	return facts.SumSeries(report.TotalLags)
}
