package client_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/testkit/clienttest"
)

var compactedAtOnce = []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0"}

const sixKeys = "k0 k1 k2 k3 k4 k5"

// rewrite writes six keys, and lets compaction remove their older records.
func (r *rig) rewrite(topic string) {
	r.Write(r.Kafka, topic, 0, clienttest.Fillers("k", 6)...)
	clienttest.Elapse(2 * time.Second)
	r.Write(r.Kafka, topic, 0, "roll=")
	clienttest.Elapse(5 * time.Second)
}

func (r *rig) abort(topic, record string) {
	cl := r.NewClient(kgo.TransactionalID("x"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.Check(nil, cl.BeginTransaction())
	r.Write(cl, topic, 0, record)
	r.Check(nil, cl.EndTransaction(r.Context(), kgo.TryAbort))
	clienttest.Elapse(time.Second)
}

// oneByOne connects a client that fetches one batch at a time.
func (r *rig) oneByOne(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	return r.Connect(ctx, append(opts, kgo.FetchMaxBytes(1))...)
}

// copyWhile calls each with the number of records before, and returns the keys that it has read.
func (r *rig) copyWhile(o client.CopyOptions, each func(int)) (keys string, _ *client.CopyResult, _ error) {
	var read []string
	o.Timeout, o.Writing = patience, func(record *kgo.Record) {
		each(len(read))
		read = append(read, string(record.Key))
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Hour)
	defer cancel()
	result, err := client.Copy(ctx, r.oneByOne, r.Connect, o)
	return strings.Join(read, " "), result, err
}

func TestCompactionDuringAReadDropsNoKey(t *testing.T) {
	for name, c := range map[string]struct {
		target string
		until  client.Position
		keys   string
		next   int64
	}{
		"to the end":  {"to", client.AtEnd, "k0 k1 " + sixKeys + " roll", 13},
		"to a bound":  {"to", client.Position{Kind: client.Absolute, N: 6}, "k0 k1", 2},
		"into itself": {"t", client.AtEnd, "k0 k1", 2},
	} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 1, func(r *rig) {
				r.Create("t", 1, compactedAtOnce...)
				r.Create("to", 1)
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 6)...)
				o := client.CopyOptions{Source: "t", Target: c.target, Span: client.Span{From: client.AtStart, Until: c.until}}
				keys, result, err := r.copyWhile(o, func(done int) {
					if done == 0 {
						r.rewrite("t")
					}
				})
				if err != nil || keys != c.keys || result.Next[0] != c.next || !result.Complete {
					r.Errorf("copied %q: %+v, %v", keys, result, err)
				}
			})
		})
	}
}

func TestAUserWhoMayNotDescribeConfigsMissesNoKey(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1, compactedAtOnce...)
		r.Create("to", 1)
		r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 6)...)
		r.Check(r.Admin.CreateACLs(r.Context(), kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:*").Operations(kadm.OpRead, kadm.OpWrite)))
		clienttest.Elapse(time.Second)
		rewrite := sync.OnceFunc(func() { r.rewrite("t") })
		keys, _, err := r.copyWhile(client.CopyOptions{Source: "t", Target: "to", Span: everything}, func(int) { rewrite() })
		if !strings.Contains(keys, sixKeys) || err != nil {
			r.Errorf("copied %q, %v", keys, err)
		}
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
}

// The check of the tails may come to a gap before a slow consumer does.
func TestAnAbortedTailDoesNotMoveTheEnd(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1, compactedAtOnce...)
		r.Write(r.Kafka, "t", 0, "k=")
		r.abort("t", "large="+strings.Repeat("x", 300_000)) // its marker does not fit into the same fetch
		r.Write(r.Kafka, "t", 0, "k=")
		left := &fetch.Range{Next: 1, Until: 2, Movable: true}
		reader := fetch.Reader{Client: r.NewClient(kgo.FetchIsolationLevel(kgo.ReadCommitted())), Left: map[client.Partition]*fetch.Range{{Topic: "t"}: left}}
		if err := reader.CheckTails(r.Context()); err != nil || len(reader.Left) != 0 || left.Until != 2 {
			r.Errorf("after an aborted record %+v is left, %v", left, err)
		}
	})
}

func TestAReadThatCompactionKeepsOvertakingFails(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1, compactedAtOnce...)
		r.Create("to", 1)
		r.rewrite("t")
		_, _, err := r.copyWhile(client.CopyOptions{Source: "t", Target: "to", Span: everything}, func(int) { r.rewrite("t") })
		if !strings.Contains(fmt.Sprint(err), "t [0] is compacted faster") {
			r.Errorf("ended with %v", err)
		}
	})
}

func TestAbortedRecordsDoNotMoveTheEnd(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		t.Run(policy, func(t *testing.T) {
			onNodes(t, 1, func(r *rig) {
				r.Create("t", 1, "cleanup.policy="+policy)
				r.Create("to", 1)
				r.Write(r.Kafka, "t", 0, "a=", "b=", "c=")
				r.abort("t", "aborted=")
				keys, _, err := r.copyWhile(client.CopyOptions{Source: "t", Target: "to", Span: everything}, func(int) { r.Write(r.Kafka, "t", 0, "late=") })
				if keys != "a b c" || err != nil {
					r.Errorf("copied %q, %v", keys, err)
				}
			})
		})
	}
}

func TestAReadFailsIfAnUncleanElectionTakesItsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		after  int64 // records are read before the election
		refill int
	}{"ahead": {0, 0}, "ahead and written again": {0, 10}, "behind": {6, 0}, "behind and written again": {6, 10}} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 3, func(r *rig) {
				r.PlaceOn("t", []int32{3, 2})
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("kept", 4)...)
				r.Net.Isolate("n2")
				clienttest.Elapse(time.Minute)
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("lost", 6)...)
				ctx, cancel := context.WithTimeout(r.Context(), 4*time.Minute)
				defer cancel()
				got, err := r.read(ctx, client.Selection{Topics: []string{"t"}, Span: everything}, fetch.Reader{}, func(done int64) {
					if done == c.after {
						clienttest.Elapse(time.Second)
						r.Hosts[3].Kill()
						r.Net.HealAll()
						clienttest.Elapse(time.Minute)
						r.Check(r.Admin.ElectLeaders(r.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}}))
						r.Write(r.Kafka, "t", 0, clienttest.Fillers("other", c.refill)...)
					}
				})
				if !strings.Contains(fmt.Sprint(err), "t [0] has lost the offsets 4 to 9") || got > max(4, c.after+2) {
					r.Errorf("read %d records, %v", got, err)
				}
			}, "min.insync.replicas=1")
		})
	}
}

func TestACleanElectionInATieredTopicIsNoLoss(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.Create("t", 1, "remote.storage.enable=true", "internal.segment.bytes=1100", "local.retention.bytes=1")
		r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 20)...)
		r.Await("the eviction", func() bool {
			starts, err := r.Admin.ListLocalLogStartOffsets(r.Context(), "t")
			return err == nil && starts["t"][0].Offset > 0
		})
		got, err := r.read(r.Context(), client.Selection{Topics: []string{"t"}, Span: everything}, fetch.Reader{}, func(done int64) {
			if leader, _, _ := r.Kafka.PartitionLeader("t", 0); done == 0 {
				r.Hosts[leader].Kill()
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("late", 20)...)
				r.LimitAll("consumer_byte_rate", 10) // so that the reader is idle, and asks for the end of the epoch
			}
		})
		if got != 20 || err != nil {
			r.Errorf("read %d of 20 records, %v", got, err)
		}
	}, "ottla.bucket.url=file:///bucket", "ottla.bucket.extent.bytes=800", "remote.log.manager.task.interval.ms=500")
}

// dialBriefly has the timeout of a real client's dialer.
func (r *rig) dialBriefly(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return r.Net.Host("outside").Dial(ctx, network, addr)
}

func TestAReadGivesUpAPartitionThatStaysWithoutALeader(t *testing.T) {
	for away, want := range map[time.Duration]string{4 * time.Minute: "<nil>", time.Hour: "t [1] could not be read for 5m"} {
		t.Run(fmt.Sprint(away), func(t *testing.T) {
			onNodes(t, 3, func(r *rig) {
				r.Options = append(r.Options, kgo.Dialer(r.dialBriefly))
				r.PlaceOn("t", []int32{1}, []int32{3})
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
				r.Write(r.Kafka, "t", 1, clienttest.Fillers("k", 5)...)
				ctx, cancel := context.WithTimeout(r.Context(), 10*time.Minute)
				defer cancel()
				defer time.AfterFunc(away, r.Net.HealAll).Stop()
				got, err := r.read(ctx, client.Selection{Topics: []string{"t"}, Span: everything}, fetch.Reader{}, func(done int64) {
					if done == 0 {
						r.Net.Isolate("n3")
					}
				})
				if !strings.Contains(fmt.Sprint(err), want) || got < 10 || err == nil && got != 15 {
					r.Errorf("read %d records, %v", got, err)
				}
			})
		})
	}
}

func TestAReadGivesUpALeaderThatStaysSilent(t *testing.T) {
	for silent, want := range map[time.Duration]string{4 * time.Minute: "<nil>", time.Hour: "t [0] could not be read for 5m"} {
		t.Run(fmt.Sprint(silent), func(t *testing.T) {
			onNodes(t, 1, func(r *rig) {
				r.Create("t", 1)
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 10)...)
				ctx, cancel := context.WithTimeout(r.Context(), 10*time.Minute)
				defer cancel()
				defer r.Hosts[1].Resume()
				defer time.AfterFunc(silent, r.Hosts[1].Resume).Stop()
				got, err := r.read(ctx, client.Selection{Topics: []string{"t"}, Span: everything}, fetch.Reader{}, func(done int64) {
					if done == 0 {
						r.Hosts[1].Pause()
					}
				})
				if !strings.Contains(fmt.Sprint(err), want) || err == nil && got != 10 {
					r.Errorf("read %d records, %v", got, err)
				}
			})
		})
	}
}
