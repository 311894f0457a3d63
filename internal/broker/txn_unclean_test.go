package broker

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// beforeUnclean begins a transaction in a topic on brokers 1 and 2. Broker 2 then stops.
func beforeUnclean(t *testing.T, topic string, old bool, test func(r *replicaSet, x *transactor)) {
	onReplicas(t, []int32{3}, func(_ *testing.T, r *replicaSet) {
		for _, name := range []string{txn.Topic, group.Topic, "a", "b"} {
			if name == topic {
				r.place(name, 1, 2)
			} else {
				r.place(name, 3)
			}
		}
		r.configure(kmsg.ConfigResourceTypeTopic, topic, "min.insync.replicas", "1")
		r.configure(kmsg.ConfigResourceTypeTopic, topic, "unclean.leader.election.enable", "true")
		x := r.connectedTransactor()
		x.old = old
		x.work(1)
		r.stop(2)
		test(r, x)
	})
}

// electBehind lets broker 2 lead, which lacks all since its stop.
func (r *replicaSet) electBehind(topic string) {
	r.stop(1)
	r.start(2)
	r.await("the election", func() bool { return r.image().TopicByName(topic).Partition(0).Leader == 2 })
}

func TestAbortStaysAnAbortAfterAnUncleanElection(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		for _, nextIsOpen := range []bool{false, true} {
			beforeUnclean(t, "a", old, func(r *replicaSet, x *transactor) {
				x.ok(x.end(false))
				x.wantRead("a")
				want := []string{"2"}
				if nextIsOpen {
					x.work(2)
					want = nil
				}
				if r.electBehind("a"); !nextIsOpen {
					x.work(2)
				}
				x.ok(x.end(true))
				x.wantRead("b", "2")
				x.wantRead("a", want...)
				if told := r.findingsOf(2); !strings.Contains(told, "[transactions_aborted]") {
					r.Errorf("health says: %s", told)
				}
				r.await("the end of the recovery", func() bool {
					p := r.image().TopicByName("a").Partition(0)
					return !p.Recovering && len(p.LastKnownELR) == 0
				})
			})
		}
	}
}

func TestUncleanElectionKeepsATransactionThatItsCoordinatorKnows(t *testing.T) {
	t.Parallel()
	for _, ended := range []bool{false, true} {
		beforeUnclean(t, "a", false, func(r *replicaSet, x *transactor) {
			if ended {
				x.ok(x.end(true))
				x.wantRead("a", "1")
			}
			if r.electBehind("a"); !ended {
				x.ok(x.end(true))
			}
			x.work(2)
			x.ok(x.end(false))
			x.wantRead("a", "1")
			if told := r.findingsOf(2); strings.Contains(told, "[transactions_aborted]") {
				r.Errorf("health says: %s", told)
			}
		})
	}
}

// Neither a coordinator that is down nor a restart of the new leader lets the abort be forgotten.
func TestUncleanLeaderAbortsWithoutTheCoordinator(t *testing.T) {
	t.Parallel()
	beforeUnclean(t, "a", true, func(r *replicaSet, x *transactor) {
		x.ok(x.end(false))
		x.wantRead("a")
		r.stop(3)
		r.electBehind("a")
		r.kill(2)
		r.start(2)
		r.await("the end of the recovery", func() bool { return !r.image().TopicByName("a").Partition(0).Recovering })
		r.start(3)
		x.work(2)
		x.ok(x.end(true))
		x.wantRead("a", "2")
	})
}

func TestAbortedOffsetsStayAbortedAfterAnUncleanElection(t *testing.T) {
	t.Parallel()
	beforeUnclean(t, group.Topic, true, func(r *replicaSet, x *transactor) {
		x.ok(x.end(false))
		r.wantCommitted("g", "a", -1)
		r.electBehind(group.Topic)
		req := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Group: "g"}
		x.ok(x.retry(func() int16 { return ask[*kmsg.AddOffsetsToTxnResponse](x.leader(txn.Topic), 4, req).ErrorCode }))
		x.ok(x.end(true))
		r.wantCommitted("g", "a", -1)
	})
}

// The new coordinator does not know that the transaction has reached topic c.
func TestCoordinatorThatIsBehindFencesItsProducers(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		beforeUnclean(t, txn.Topic, old, func(r *replicaSet, x *transactor) {
			r.place("c", 3)
			write := func(value string) {
				if x.old {
					x.add("c")
				}
				x.ok(x.produce("c", value))
			}
			write("aborted")
			r.electBehind(txn.Topic)
			x.want(x.end(true), protocol.ProducerFenced)
			x.initialize()
			write("good")

			r.await("the end of the recovery", func() bool { return !r.image().TopicByName(txn.Topic).Partition(0).Recovering })
			r.stop(2)
			r.start(2)
			x.ok(x.end(true))
			x.wantRead("c", "good")
			x.wantRead("a")
		})
	}
}

func TestAbortStaysAnAbortOnAnOlderCopy(t *testing.T) {
	t.Parallel()
	beforeUnclean(t, "b", true, func(r *replicaSet, x *transactor) {
		r.start(2)
		r.place("c", 2)
		x.add("c")
		x.ok(x.produce("c", "aborted"))
		r.stop(2)
		older := r.copyOf(2)
		r.start(2)
		x.ok(x.end(false))
		x.wantRead("c")
		r.stop(2)
		r.setDisk(2, older)
		r.start(2)
		x.add("c")
		x.ok(x.produce("c", "good"))
		x.ok(x.end(true))
		x.wantRead("c", "good")
	})
}

// The longest log has all markers, so an older client's transaction goes on.
func TestCrashOfAllReplicasAbortsNoTransaction(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		x := c.transactor()
		x.old = true
		x.work(1)
		c.writeBack("a", "b", group.Topic)
		c.blackout()
		x.ok(x.end(true))
		x.wantDone("1")
	}, pageCache)
}
