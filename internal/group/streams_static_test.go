package group

import (
	"maps"
	"testing"

	"ottla/internal/group/streams"
	"ottla/internal/protocol"
)

func (a *application) startStatic(instance, process string) *streamThread {
	th := a.start(process)
	th.instance = &instance
	return th
}

func TestStaticStreamsMemberComesBack(t *testing.T) {
	for process, rebalances := range map[string]bool{"p1": false, "p3": true, "p2": true} {
		a := newApplication(t, 1)
		first := a.startStatic("i1", "p1")
		a.startStatic("i2", "p2")
		a.settle()
		epoch, tasks := first.epoch, first.running
		wantRefusal := func(th streamThread, want protocol.Code) {
			t.Helper()
			if got := protocol.Code(a.send(&th).ErrorCode); got != want {
				t.Errorf("%s at epoch %d: %v, want %v", th.id, th.epoch, got, want)
			}
		}
		wantRefusal(streamThread{id: "twin", instance: first.instance}, protocol.UnreleasedInstanceID)
		wantRefusal(streamThread{id: first.id, instance: new("i3"), epoch: epoch}, protocol.UnknownMemberID)

		a.threads, first.epoch = a.threads[1:], epochLeaveStatic
		a.send(first)
		next := a.startStatic("i1", process)
		a.heartbeat(next)
		a.settle()
		sameRole := func(x, y streams.Hold) bool { return x.Role == y.Role }
		if (next.epoch > epoch) != rebalances || !rebalances && !maps.EqualFunc(next.running, tasks, sameRole) {
			t.Errorf("in %s: epoch %d with %v, before %d with %v", process, next.epoch, next.running, epoch, tasks)
		}
		if g := a.m.groups["g"].(*streamsGroup); len(g.members) != 2 || len(g.target) != 2 {
			t.Errorf("in %s: %d members, %d targets", process, len(g.members), len(g.target))
		}
		for _, late := range []int32{epoch, epochLeave, epochLeaveStatic} {
			wantRefusal(streamThread{id: first.id, instance: first.instance, epoch: late}, protocol.FencedInstanceID)
		}
	}
}

func TestStaticStreamsMemberComesBackWithoutItsRack(t *testing.T) {
	a := newApplication(t, 1)
	first := a.startStatic("i1", "p1")
	first.rack = new("east")
	a.settle()
	a.threads, first.epoch = nil, epochLeaveStatic
	a.send(first)
	next := a.startStatic("i1", "p1")
	a.settle()
	if rack := a.m.groups["g"].(*streamsGroup).members[next.id].meta.RackID; rack != nil {
		t.Errorf("it is in the rack %s", *rack)
	}
}
