package cli

import (
	"fmt"
	"io"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func writeInFlight(w io.Writer, g client.Group) {
	if len(g.InFlight) == 0 {
		return
	}
	fmt.Fprintln(w, "\nrecords in flight")
	table := newTable("TOPIC", "#PARTITION", "STATE", "#RECORDS", "#FIRST", "#LAST", "#DELIVERIES", "MEMBER")
	for _, f := range g.InFlight {
		table.row(f.Topic, f.Partition, f.State, f.Records, f.FirstOffset, f.LastOffset, f.Deliveries, f.Member)
	}
	table.write(w)
}

func writeKeyOrders(w io.Writer, g client.Group) {
	table, rows := newTable("TOPIC", "#PARTITION", "#OFFSET", "KEY", "#HELD-BACK", "STATE", "#DELIVERIES", "#ALL-WAITING", "LIMIT"), 0
	for _, o := range g.KeyOrders {
		for _, b := range o.Blockers {
			table.row(o.Topic, o.Partition, b.Offset, display.BlockerKey(b), b.Behind, b.State, b.Deliveries, o.Waiting, display.KeyLimit(o))
			rows++
		}
	}
	if rows > 0 {
		fmt.Fprintln(w, "\nrecords that hold back their key")
		table.write(w)
	}
}
