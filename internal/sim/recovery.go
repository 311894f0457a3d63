package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/sim/plan"
)

// clusterSteps are the steps of the profile Recovery that concern no node. nodeSteps has the others.
var clusterSteps = map[plan.Kind]func(*world, plan.Operation){
	plan.Write: (*world).writeRecords,
	plan.Trim:  (*world).trimRecords,
}

// playRecovery is the run of the profile Recovery. check_intact.go says what it demands.
//
//  1. The steps of the plan write records, end nodes and change their disks.
//  2. The nodes start. If one stays away, the operator does without it what he can. Then it returns.
//  3. Each node leads in turn, and the operator works until all topics can be written and read.
func (w *world) playRecovery() {
	w.createTopics()
	for _, o := range w.plan.Operations {
		w.logf("STEP %v", o)
		w.result.Coverage["step:"+string(o.Kind)]++
		w.step(o)
		time.Sleep(o.Down)
	}
	w.startPresent()
	if slices.ContainsFunc(w.machines, func(m *machine) bool { return m.away }) {
		w.logf("the node that was away returns; without it: %v", w.attend(w.readBack))
		for _, m := range w.machines {
			m.away = false
		}
		w.startPresent()
	}
	w.demand(w.readBack)
	w.demand(w.inSync)
	for _, m := range w.machines {
		m.lead(plan.TopicName(0))
		w.demand(w.readBack)
	}
	w.checkKept()
}

func (w *world) step(o plan.Operation) {
	if step := clusterSteps[o.Kind]; step != nil {
		step(w, o)
		return
	}
	var all sync.WaitGroup
	for _, m := range w.machines {
		if o.Node == plan.All || o.Node == int(m.id) {
			all.Go(func() { nodeSteps[o.Kind](m, o) })
		}
	}
	all.Wait()
}

// startPresent starts the nodes that are down, but not away.
func (w *world) startPresent() {
	for _, i := range w.rand.Perm(len(w.machines)) {
		w.machines[i].resume()
		time.Sleep(w.upTo(time.Second))
	}
}

// demand fails the run unless the operator reaches a goal.
func (w *world) demand(goal func(context.Context) error) {
	if err := w.attend(goal); errors.Is(err, errUnreadable) {
		w.fail(intactLost, "no remedy is left: %v", err)
	} else if err != nil {
		w.fail("liveness", "no remedy is left: %v", err)
	}
}

// createTopics makes a large change of the metadata after the first topic. If the plan has snapshots, one
// then covers that topic, and the others are only in the log.
func (w *world) createTopics() {
	for _, m := range w.machines {
		m.awaitReady()
	}
	for i, replicas := range w.plan.Topics {
		t := &topicLedger{name: plan.TopicName(i), replicas: replicas}
		w.ledger = append(w.ledger, t)
		w.insist(t.name+" exists", func(ctx context.Context) error { return w.load.CreateAssigned(ctx, t.name, [][]int32{replicas}) })
		if i == 0 {
			w.insist("the metadata has grown", w.withClient(growMetadata))
			time.Sleep(time.Second)
		}
	}
	w.insist("all replicas are in sync", w.inSync)
}

func growMetadata(ctx context.Context, cl *kgo.Client) error {
	large := kadm.AlterConfig{Name: "leader.replication.throttled.replicas", Value: new(strings.Repeat("1:9,", 2000) + "1:9")}
	altered, err := kadm.NewClient(cl).AlterTopicConfigs(ctx, []kadm.AlterConfig{large}, plan.TopicName(0))
	if err != nil {
		return err
	}
	return altered[0].Err
}

// inSync returns an error until all nodes are ready, and all ISRs are complete.
func (w *world) inSync(context.Context) error {
	for _, m := range w.machines {
		if m.process == nil || m.process.node == nil {
			return fmt.Errorf("%s does not run", m.name)
		}
	}
	for t := range w.metadata.newest.Topics() {
		if p := t.Partition(0); len(p.ISR) < len(p.Replicas) {
			return fmt.Errorf("not all replicas are in sync: %v", described{t, p})
		}
	}
	return nil
}

// writeRecords gives up a topic that takes no records for longer than a failover lasts.
func (w *world) writeRecords(o plan.Operation) {
	ctx, cancel := context.WithTimeout(context.Background(), 12*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for _, t := range w.ledger {
		all.Go(func() {
			for left := 4 + o.Seed%12; left > 0 && ctx.Err() == nil; time.Sleep(w.upTo(prompt)) {
				if w.writeTo(t) == nil {
					left--
				}
			}
		})
	}
	all.Wait()
	for _, m := range w.machines {
		if m.older == nil {
			m.older = m.readFiles(m.disk.mem)
		}
	}
}

// trimRecords gives the records up even if the request fails, because it may still take effect.
func (w *world) trimRecords(o plan.Operation) {
	var starts kadm.Offsets
	for _, t := range w.ledger {
		trimmed := t.records[:len(t.records)/[]int{1, 2, 3, 4}[o.Seed%4]]
		for _, r := range trimmed {
			r.claim = trimmedAway
		}
		if len(trimmed) > 0 {
			starts.AddOffset(t.name, 0, trimmed[len(trimmed)-1].offset+1, -1)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	w.logf("trimmed: %v", w.withClient(func(ctx context.Context, cl *kgo.Client) error {
		deleted, err := kadm.NewClient(cl).DeleteRecords(ctx, starts)
		return errors.Join(err, deleted.Error())
	})(ctx))
}
