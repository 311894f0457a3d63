package compat

import (
	"regexp"
	"syscall"
	"testing"
)

// TestGoldenCut fails over to a stored consistent cut. The source is gone, so no new cut can replace it.
func TestGoldenCut(t *testing.T) {
	t.Parallel()
	eachFolder(t, "cuts", writeCut, func(s *shell, m manifest) {
		s.must("storage verify $DIR/1")
		startGolden(s, m, "")
		s.await("consume ledger -e", "booked beyond")
		s.awaitOutput("mirror status standby --format json", "cannot be asked") // from then on the command fails
		s.awaitOutput("mirror status standby --format json", cutAge)
		s.must("mirror failover standby --consistent --execute")

		s.await("new | produce ledger", "")
		s.expect("consume ledger -e", "booked new")
		s.expect("consume payments -g booking -e", "waiting")
		saved := regexp.MustCompile(`_saved\.ledger\.unmirrored-\w+`).FindString(s.must("topic list"))
		s.expect("consume -e "+saved, "beyond")
	})
}

const cutAge = `"consistent_cut_age_seconds"`

// writeCut leaves a record beyond the cut: later cuts wait for a paused topic.
func writeCut(s *shell, m *manifest) {
	_, ready := s.start("serve --data $DIR/source" + setFlags(small+plain))
	s.connectTo(ready(), "")
	m.Source = s.bootstrap
	s.must("topic create payments ledger")
	s.must("paid,waiting | produce payments")
	s.must("booked | produce ledger --transactional-id booking")
	s.must("consume payments -g booking -c 1")

	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain))
	s.connectTo(ready(), "")
	s.must("mirror create standby --consistent --from " + m.Source)
	s.await("mirror status standby --format json", cutAge)
	s.must("mirror pause standby --topic payments")
	s.must("missing | produce payments -b " + m.Source)
	s.must("beyond | produce ledger -b " + m.Source)
	s.await("consume ledger -e", "booked beyond")
	endNodes(s, syscall.SIGKILL, node)
}
