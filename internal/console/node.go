package console

import (
	"slices"
	"strings"
)

func (v *visit) node() {
	if v.Node == nil {
		v.add("", nil, block{Text: "This console runs outside a node. In the console of a node, this page shows the node's budgets, disks, connections and log."})
		return
	}
	v.live()
	v.budgets()
	v.disks()
	clients, err := v.Node.Clients(v.user)
	t := newTableData("SOFTWARE", "VERSION", "CLIENT", "PRINCIPAL", "ADDRESS", "LISTENER", "#CONNECTIONS")
	for _, c := range clients {
		t.add(textCell(c.Software), textCell(c.Version), textCell(c.ClientID), textCell(c.Principal), textCell(c.Address), textCell(c.Listener), numberCell(c.Count))
	}
	slices.SortFunc(t.rows, func(x, y []cell) int {
		return slices.CompareFunc(x, y, func(a, b cell) int { return strings.Compare(a.Text, b.Text) })
	})
	v.add("Connections", err, v.table(t))
	if v.may(alterCluster) {
		log, err := v.Node.Log(v.user)
		v.add("Log", err, block{Text: log}).Syntax = "log"
	}
}
