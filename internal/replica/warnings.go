package replica

import (
	"fmt"

	"ottla/internal/health"
)

// Warnings returns the findings about the folders of a node.
func (m *Manager) Warnings(node int32) []health.Finding {
	return append(m.emptiedWarnings(node), m.strayWarnings(node)...)
}

// emptiedWarnings names the topics that may have lost a folder before this start.
func (m *Manager) emptiedWarnings(node int32) []health.Finding {
	topics := m.Emptied()
	if len(topics) == 0 {
		return nil
	}
	return []health.Finding{{
		Code:    health.PartitionsEmptied,
		Node:    &node,
		Message: fmt.Sprintf("broker %d has begun partitions empty whose folders were missing after a crash", node),
		Topics:  topics,
		Remedy:  "unless these topics were just created again, stop the node and put the folders back. A restart ends this warning",
	}}
}
