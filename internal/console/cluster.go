package console

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (v *visit) brokers() {
	v.live()
	v.addPanel("Brokers", hint("cluster info"), (*call).showBrokers)
	if !v.may(describeCluster) {
		return
	}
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

// showBrokers begins with the table, which needs no quorum.
func (c *call) showBrokers() error {
	brokers, err := client.ListKnownBrokers(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	t := newTableData("#BROKER", "STATE", "ADDRESS", "RACK")
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		b, number := brokers[id], numberCell(id)
		if b.State == client.BrokerOnline { // only the broker itself tells its configs
			number = brokerCell(id)
		}
		t.add(number, stateCell(string(b.State)).unknownIf(b.State == client.BrokerSilent && c.incomplete()),
			textCell(net.JoinHostPort(b.Host, count(int(b.Port)))).unknownIf(b.Host == ""), textCell(display.Optional(b.Rack)))
	}
	c.addTable(t)
	return c.showClusterFacts()
}

func (c *call) showClusterFacts() error {
	info, err := client.DescribeCluster(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	var features []string
	for _, name := range slices.Sorted(maps.Keys(info.Features)) {
		features = append(features, fmt.Sprintf("%s=%d", name, info.Features[name]))
	}
	controller := brokerCell(info.Controller)
	if info.Quorum == nil && info.Features["metadata.version"] > 0 { // with KRaft, Metadata names any broker
		controller = emptyCell
	}
	c.addFacts([]fact{
		{"CLUSTER", textCell(info.ClusterID)}, {"CONTROLLER", controller}, {"TOPICS", numberCell(info.Topics)},
		{"PARTITIONS", numberCell(info.Partitions)}, {"FEATURES", styledCell(strings.Join(features, " · "), "faint")},
	})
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
		t.add(linkCell("topic", m.Topic), numberCell(m.Index), idsCell(m.From), idsCell(m.Replicas),
			sizeCell(m.Copied).atLeastIf(m.Unknown), sizeCell(m.Bytes).unknownIf(m.Unknown && m.Bytes == 0), progress.atLeastIf(m.Unknown))
	}
	c.addTable(t)
	return nil
}

func (c *call) showLogDirs() error {
	dirs, failures := client.ListLogDirs(c.ctx, c.kafka)
	c.addFailures(failures)
	t := newTableData("#BROKER", "PATH", "#REPLICAS", "#SIZE", "#DISK-FREE", "#DISK-TOTAL")
	for _, d := range dirs {
		t.add(brokerCell(d.Broker), textCell(d.Path), numberCell(d.Replicas).unknownIf(d.Error != nil), sizeCell(d.Bytes).unknownIf(d.Error != nil),
			sizeCell(d.DiskFree), sizeCell(d.DiskTotal))
	}
	c.addTable(t)
	return nil
}

// maxSilence is many times the pause between two fetches of a node that runs.
const maxSilence = 5 * time.Second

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
		ago, ok := q.SinceFetch(r)
		if ok {
			heard = ago.String() + " ago"
		}
		state := stateCell(role)
		if r.ID != q.Leader && (!ok || ago > maxSilence) {
			state = styledCell(role+", silent", "state bad")
		}
		t.add(numberCell(r.ID), state, numberCell(r.Offset).unknownIf(r.Offset < 0), numberCell(r.Lag).unknownIf(r.Offset < 0),
			textCell(heard), textCell(r.DirectoryID), textCell(strings.Join(r.Listeners, ",")))
	}
	c.addTable(t)
	return nil
}
