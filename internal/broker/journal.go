package broker

import (
	"context"
	"fmt"
	"strings"

	"ottla/internal/health"
)

// epochAfterLoss is the previous broker epoch of a broker that may have lost flushed records.
// No registration has it, so the controller takes the broker out of ISR and ELR (R11).
// With -1 it would trust ottla.durability=fsync.
const epochAfterLoss = 0

// lossReported follows the registration.
func (n *Node) lossReported(context.Context) error {
	n.storage.LossReported()
	return nil
}

// journalWarnings names the journals that a start has kept.
func (n *Node) journalWarnings() []health.Finding {
	kept := n.storage.KeptJournals()
	if len(kept) == 0 {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("broker %d has kept a journal with records that its partitions may lack", n.static.NodeID),
		Detail:  strings.Join(kept, ", "),
		Remedy: "print them with `ottla storage dump --print-data-log FILE`, produce again what is missing, " +
			"then move the file out of the log dir",
	}}
}
