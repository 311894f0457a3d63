package console

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (v *visit) brokers() {
	v.live()
	v.addPanel("Brokers", hint("cluster info"), (*call).showBrokers)
	v.addPanel("Reassignments", hint("cluster reassign"), (*call).showMoves)
	v.addPanel("Balancing", hint("cluster health"), (*call).showBalance)
	v.addPanel("Log dirs", hint("cluster log-dirs"), (*call).showLogDirs)
	v.addPanel("Metadata quorum", hint("quorum describe"), (*call).showQuorum)
	v.addPanel("Restore points", hint("bucket points"), (*call).showPoints)
}

func (v *visit) broker() {
	v.page.Title = "Broker " + v.name
	v.searchBy(rowFilter)
	v.addPanel("", hint("config broker --all --doc", v.name), (*call).showBrokerConfigs)
}

func (c *call) showBrokers() error {
	info, err := client.DescribeCluster(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	var features []string
	for _, name := range slices.Sorted(maps.Keys(info.Features)) {
		features = append(features, fmt.Sprintf("%s=%d", name, info.Features[name]))
	}
	c.addFacts([]fact{
		{"CLUSTER", textCell(info.ClusterID)}, {"CONTROLLER", brokerCell(info.Controller)}, {"TOPICS", numberCell(info.Topics)},
		{"PARTITIONS", numberCell(info.Partitions)}, {"FEATURES", styledCell(strings.Join(features, " · "), "faint")},
	})
	t := newTableData("#BROKER", "ADDRESS", "RACK")
	for _, b := range info.Brokers {
		t.add(brokerCell(b.ID), textCell(net.JoinHostPort(b.Host, count(int(b.Port)))), textCell(display.Optional(b.Rack)))
	}
	c.addTable(t)
	return nil
}

func (c *call) showBrokerConfigs() error {
	id, err := strconv.ParseUint(c.name, 10, 31)
	if err != nil {
		return fmt.Errorf("%q is not a broker's id", c.name)
	}
	return c.showConfigs(kmsg.ConfigResourceTypeBroker, "broker", strconv.FormatUint(id, 10))
}

func (c *call) showMoves() error {
	moves, err := client.ListMoves(c.ctx, c.kafka, requestTimeout)
	if err != nil {
		return err
	}
	if len(moves) == 0 {
		c.addText("No partition is moving.")
		return nil
	}
	t := newTableData("TOPIC", "#PARTITION", "FROM", "TO", "#COPIED", "#OF", "#PROGRESS")
	for _, m := range client.MeasureMoves(c.ctx, c.kafka, moves, requestTimeout) {
		progress := numberCell(m.Percent())
		progress.Text += "%"
		t.add(linkCell("topic", m.Topic), numberCell(m.Index), idsCell(m.From), idsCell(m.Replicas), sizeCell(m.Copied), sizeCell(m.Bytes), progress)
	}
	c.addTable(t)
	return nil
}

func (c *call) showLogDirs() error {
	dirs, failures := client.ListLogDirs(c.ctx, c.kafka)
	c.addFailures(failures)
	t := newTableData("#BROKER", "PATH", "#REPLICAS", "#SIZE", "#DISK-FREE", "#DISK-TOTAL")
	for _, d := range dirs {
		t.add(brokerCell(d.Broker), textCell(d.Path), numberCell(d.Replicas), sizeCell(d.Bytes), sizeCell(d.DiskFree), sizeCell(d.DiskTotal))
	}
	c.addTable(t)
	return nil
}

func (c *call) showQuorum() error {
	q, err := client.DescribeQuorum(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	c.addFacts([]fact{{"LEADER", brokerCell(q.Leader)}, {"EPOCH", numberCell(q.LeaderEpoch)}, {"HIGH WATERMARK", numberCell(q.HighWatermark)}})
	t := newTableData("#NODE", "ROLE", "#OFFSET", "#LAG", "LAST-HEARD", "DIRECTORY", "LISTENERS")
	for i, r := range slices.Concat(q.Voters, q.Observers) {
		role, heard := "follower", "never"
		if i >= len(q.Voters) {
			role = "observer"
		} else if r.ID == q.Leader {
			role = "leader"
		}
		if ago, ok := q.SinceFetch(r); ok {
			heard = ago.String() + " ago"
		}
		t.add(numberCell(r.ID), stateCell(role), numberCell(r.Offset), numberCell(r.Lag), textCell(heard), textCell(r.DirectoryID), textCell(strings.Join(r.Listeners, ",")))
	}
	c.addTable(t)
	return nil
}
