package redrive_test

import (
	"testing"

	"ottla/internal/testkit/clienttest"
)

type rig struct{ *clienttest.Rig }

const patience = clienttest.Patience

func onNodes(t *testing.T, nodes int32, test func(*rig), set ...string) {
	clienttest.OnNodes(t, nodes, func(r *clienttest.Rig) { test(&rig{r}) }, set...)
}
