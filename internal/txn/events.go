package txn

import (
	"fmt"

	"ottla/internal/activity"
	"ottla/internal/facts"
)

// recordTimeout records the only event of a transactional id that no request causes. Package api records the others.
func (c *Coordinator) recordTimeout(id string, timeoutMs int32) {
	detail := fmt.Sprintf("the transaction was open for longer than %d ms (transaction.timeout.ms)", timeoutMs)
	c.options.Activity.Record(activity.Transaction(id), facts.Event{Kind: facts.TransactionTimedOut, Detail: detail})
}
