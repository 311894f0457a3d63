package console

import (
	"context"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// summaryTime keeps a silent broker or registry from holding up a page that it only adds to.
const summaryTime = 3 * time.Second

// topicSummary is empty after an error, which the panels of the page report.
func (v *visit) topicSummary() (facts []fact, mirrored bool) {
	ctx, cancel := context.WithTimeout(v.ctx, summaryTime)
	defer cancel()
	cl, err := v.cluster.Connect(ctx)
	if err != nil {
		return nil, false
	}
	defer cl.Close()
	t, err := client.MeasureTopic(ctx, cl, v.name)
	if err != nil {
		return nil, false
	}
	records, size, policy := unknownCell, unknownCell, unknownCell
	if t.Offsets == 0 {
		records = textCell("none")
	} else if t.Offsets > 0 {
		records = textCell("at most " + count(t.Offsets))
	}
	if t.Bytes >= 0 {
		size = sizeCell(t.Bytes)
	}
	if t.Bytes >= 0 && t.Replicas > 1 {
		size.Text += " a copy"
	}
	if t.RemoteBytes >= 0 {
		size.Text += " on disk, " + display.Size(t.RemoteBytes) + " in the bucket"
	}
	if t.Policy != nil {
		policy = cell{Text: policyInWords(t.Policy), URL: about("topic/config", v.name)}
	}
	facts = []fact{{"Records", records}, {"Size", size}, {"Partitions", numberCell(t.Partitions)}, {"Replicas", numberCell(t.Replicas)}, {"Policy", policy}}
	if t.Mirror != "" {
		facts = append(facts, fact{"Read-only, copied by the mirror", linkCell("mirror", t.Mirror)})
	}
	return facts, t.Mirror != ""
}

func policyInWords(configs map[string]string) string {
	var parts, limits []string
	if age := configs["retention.ms"]; !strings.HasPrefix(age, "-") {
		limits = append(limits, "after "+client.FormatConfigValue("retention.ms", age))
	}
	if size := configs["retention.bytes"]; !strings.HasPrefix(size, "-") {
		limits = append(limits, "beyond "+client.FormatConfigValue("retention.bytes", size)+" a partition")
	}
	if strings.Contains(configs["cleanup.policy"], "compact") {
		parts = append(parts, "compact to the last record of each key")
	}
	if strings.Contains(configs["cleanup.policy"], "delete") && limits != nil {
		parts = append(parts, "delete "+strings.Join(limits, " or "))
	}
	if parts == nil {
		return "keep forever"
	}
	return strings.Join(parts, "; ")
}
