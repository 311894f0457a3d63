package cli

import (
	"io"
	"strings"

	"ottla/internal/client"
)

func writeTasks(w io.Writer, g client.Group) {
	table := newTable("MEMBER", "PROCESS", "CLIENT", "HOST", "#EPOCH", "ACTIVE", "STANDBY", "WARM-UP")
	for _, m := range g.Members {
		table.row(m.ID, m.Tasks.Process, m.ClientID, m.Host, *m.Epoch, strings.Join(m.Tasks.Active, " "), strings.Join(m.Tasks.Standby, " "), strings.Join(m.Tasks.Warmup, " "))
	}
	table.writeEscaped(w)
}
