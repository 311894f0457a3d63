package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/record"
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
	r.startAndLead(topic)
}

// startAndLead starts broker 2, and waits until all nodes know of its election.
func (r *replicaSet) startAndLead(topic string) {
	r.start(2)
	r.await("the election", func() bool { return r.image().TopicByName(topic).Partition(0).Leader == 2 })
	r.settle()
}

// wantCommitRefused also starts the producer again.
func (x *transactor) wantCommitRefused() {
	x.Helper()
	if code := x.end(true); code != protocol.ProducerFenced && code != protocol.InvalidTxnState {
		x.Fatalf("the commit got %v", code)
	}
	x.initialize()
}

// awaitAbortInHealth must wait, because the coordinator's answer may reach broker 2 after the producer has seen the abort.
func (r *replicaSet) awaitAbortInHealth() {
	r.Helper()
	r.await("the abort in health", func() bool { return strings.Contains(r.findingsOf(2), "[transactions_aborted]") })
}

func TestAbortStaysAnAbortAfterAnUncleanElection(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		for _, nextIsOpen := range []bool{false, true} {
			beforeUnclean(t, "a", old, func(r *replicaSet, x *transactor) {
				x.ok(x.end(false))
				x.wantRead("a")
				if nextIsOpen {
					x.work(2)
				}
				r.electBehind("a")
				x.wantRead("a")
				if nextIsOpen {
					x.wantCommitRefused()
				}
				x.work(3)
				x.ok(x.end(true))
				x.wantRead("a", "3")
				x.wantRead("b", "3")
				r.awaitAbortInHealth()
				r.awaitRecovered("a")
				if len(r.image().TopicByName("a").Partition(0).LastKnownELR) > 0 {
					r.Error("the last leader is still recorded")
				}
			})
		}
	}
}

func TestUncleanElectionKeepsACommitThatItsCoordinatorKnows(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"a", group.Topic} {
		for _, old := range []bool{false, true} {
			for _, commit := range []string{"before", "without a leader"} {
				t.Run(fmt.Sprintf("%s, old %t, commit %s", topic, old, commit), func(t *testing.T) {
					beforeUnclean(t, topic, old, func(r *replicaSet, x *transactor) {
						if commit == "before" {
							x.ok(x.end(true))
							x.wantDone("1")
						}
						r.stop(1)
						if commit == "without a leader" {
							x.ok(x.end(true))
						}
						r.start(2)
						r.awaitRecovered(topic)
						x.work(2)
						x.ok(x.end(false))
						x.wantDone("1")
						if told := r.findingsOf(2); strings.Contains(told, "[transactions_aborted]") {
							r.Errorf("health says: %s", told)
						}
					})
				})
			}
		}
	}
}

// The new leader has none of the transaction's records, so its log does not show the transaction.
func TestCommitFailsIfAnElectionMayHaveLostItsRecords(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"a", group.Topic} {
		for _, old := range []bool{false, true} {
			for _, lastLeaderReturns := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, old %t, last leader returns %t", topic, old, lastLeaderReturns), func(t *testing.T) {
					beforeUnclean(t, topic, old, func(r *replicaSet, x *transactor) {
						x.ok(x.end(true))
						r.startInSync(topic)
						x.wantDone("1")
						r.stop(2)
						x.work(2)
						r.electBehind(topic)
						if lastLeaderReturns {
							r.start(1)
						}
						x.wantCommitRefused()
						x.wantDone("1")
						r.awaitAbortInHealth()
					})
				})
			}
		}
	}
}

// An older client that has aborted in its epoch has no proof at its coordinator.
func TestElectionThatLosesNothingAbortsNothing(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"a", group.Topic} {
		for _, old := range []bool{false, true} {
			for _, commit := range []string{"at the stop", "after the election"} {
				t.Run(fmt.Sprintf("%s, old %t, commit %s", topic, old, commit), func(t *testing.T) {
					beforeUnclean(t, topic, old, func(r *replicaSet, x *transactor) {
						x.ok(x.end(false))
						r.startInSync(topic)
						x.work(2)
						r.stop(2)
						r.kill(1)
						if commit == "at the stop" {
							x.ok(x.end(true))
						}
						r.startAndLead(topic)
						elapse(5 * time.Second)
						r.start(1)
						if commit == "after the election" {
							x.ok(x.end(true))
						}
						x.wantDone("2")
						if told := r.findingsOf(2); strings.Contains(told, "[transactions_aborted]") {
							r.Errorf("health says: %s", told)
						}
					})
				})
			}
		}
	}
}

// startInSync starts broker 2 again.
func (r *replicaSet) startInSync(topic string) {
	r.start(2)
	r.await("the full ISR", func() bool { return len(r.image().TopicByName(topic).Partition(0).ISR) == 2 })
}

func (r *replicaSet) awaitRecovered(topic string) {
	r.await("the end of the recovery", func() bool {
		p := r.image().TopicByName(topic).Partition(0)
		return p.Leader == 2 && !p.Recovering
	})
}

// Neither a coordinator that is down nor a restart of the new leader decides a transaction.
func TestUncleanLeaderWaitsForTheCoordinator(t *testing.T) {
	t.Parallel()
	for _, aborted := range []bool{false, true} {
		beforeUnclean(t, "a", true, func(r *replicaSet, x *transactor) {
			if aborted {
				x.ok(x.end(false))
				x.wantRead("a")
			}
			r.stop(3)
			r.electBehind("a")
			r.kill(2)
			r.start(2)
			b := record.NewBuilder(record.BuilderOptions{})
			b.Append(time.Now().UnixMilli(), nil, []byte("plain"))
			batch, _ := b.Build()
			x.ok(x.retry(func() int16 {
				return ask[*kmsg.ProduceResponse](x.leader("a"), 11, produceOf("a", 0, -1, batch)).Topics[0].Partitions[0].ErrorCode
			}))
			warns := func() bool { return strings.Contains(r.findingsOf(2), "[transactions_undecided]") }
			r.await("the finding", warns)
			r.start(3)
			r.awaitRecovered("a")
			if !aborted {
				x.wantCommitRefused()
			}
			x.work(2)
			x.ok(x.end(true))
			x.wantRead("a", "plain", "2")
			r.await("the end of the finding", func() bool { return !warns() })
		})
	}
}

func TestLastLeaderShowsWhetherAnElectionLostRecords(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		beforeUnclean(t, "a", true, func(r *replicaSet, x *transactor) {
			if lost {
				x.work(2)
			}
			r.electBehind("a")
			x.wantCommitRefused() // the new leader's log grows
			x.wantRead("a")
			r.start(1)
			r.await("the full ISR", func() bool { return len(r.image().TopicByName("a").Partition(0).ISR) == 2 })
			if told := r.findingsOf(2); strings.Contains(told, "[unclean_election]") != lost {
				r.Errorf("lost %t, and health says: %s", lost, told)
			}
		})
	}
}

func TestAbortedOffsetsStayAbortedAfterAnUncleanElection(t *testing.T) {
	t.Parallel()
	beforeUnclean(t, group.Topic, true, func(r *replicaSet, x *transactor) {
		x.ok(x.end(false))
		r.wantCommitted("g", "a", -1)
		r.electBehind(group.Topic)
		r.awaitRecovered(group.Topic)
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
		r.awaitRecovered("c")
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
