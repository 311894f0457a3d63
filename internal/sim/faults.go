package sim

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/sim/plan"
	"ottla/internal/testkit/damage"
	"ottla/internal/testkit/workload"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

const (
	// mtu is the largest write that passes a link with a wrong MTU.
	mtu = 1400
	// limitedRate is the bytes a second of a limited disk or link. It is low, because each byte costs CPU.
	limitedRate = 512 << 10
)

// injectors begin a fault on a machine. They return the function that ends it,
// or nil if the fault is not possible now.
var injectors = map[plan.Kind]func(*machine, plan.Fault) func(){
	plan.Kill:          func(m *machine, _ plan.Fault) func() { m.kill(); return m.keepDown() },
	plan.Stop:          func(m *machine, _ plan.Fault) func() { m.stop(); return m.keepDown() },
	plan.PowerLoss:     func(m *machine, f plan.Fault) func() { m.losePower(f.Seed); return m.keepDown() },
	plan.PowerSync:     (*machine).losePowerInSync,
	plan.Blackout:      (*machine).blackout,
	plan.Pause:         (*machine).pause,
	plan.Wipe:          (*machine).wipe,
	plan.BitFlip:       (*machine).flipBit,
	plan.Isolate:       (*machine).isolate,
	plan.Deaf:          (*machine).deafen,
	plan.Cut:           func(m *machine, f plan.Fault) func() { return m.block(m.net.Cut, m.name, m.target(f.Peer).name) },
	plan.Stall:         func(m *machine, f plan.Fault) func() { return m.block(m.net.Stall, m.name, m.target(f.Peer).name) },
	plan.LateCalls:     func(m *machine, _ plan.Fault) func() { return m.block(m.net.Stall, clientHost, m.name) },
	plan.LostAcks:      func(m *machine, _ plan.Fault) func() { return m.block(m.net.Cut, m.name, clientHost) },
	plan.Reset:         (*machine).reset,
	plan.SlowLink:      (*machine).slowDownLinks,
	plan.LossyRaft:     func(m *machine, f plan.Fault) func() { return set(&m.raftOdds, 4+int(f.Seed%12)) },
	plan.Seesaw:        (*machine).seesaw,
	plan.Ghost:         (*machine).haunt,
	plan.SlowDisk:      func(m *machine, _ plan.Fault) func() { return set(&m.disk.slow, true) },
	plan.StallDisk:     func(m *machine, f plan.Fault) func() { return set(&m.disk.stalledTo, time.Now().Add(f.For)) },
	plan.FullDisk:      (*machine).fillDisk,
	plan.DiskError:     (*machine).failDisk,
	plan.LateSyncs:     (*machine).delaySyncs,
	plan.BurstyDisk:    (*machine).answerInBursts,
	plan.StallMetadata: func(m *machine, f plan.Fault) func() { return set(&m.disk.metadataStalledTo, time.Now().Add(f.For)) },
	plan.Mute:          (*machine).mute,
	plan.WrongMTU:      (*machine).dropLarge,
	plan.Flap:          (*machine).flap,
	plan.LimitDisk:     func(m *machine, _ plan.Fault) func() { return set(&m.disk.limited, true) },
	plan.LimitLink:     (*machine).limitLink,
	plan.Flood:         (*machine).flood,
	plan.Silence:       (*machine).changeRate,
	plan.Burst:         (*machine).changeRate,
	plan.Surge:         (*machine).changeRate,
	plan.LastReplica:   (*machine).killLastReplica,

	plan.UnfetchedLeader: (*machine).killLastReplica,
	plan.PauseSyncs:      func(m *machine, _ plan.Fault) func() { return set(&m.disk.syncsPaused, true) },
	plan.LateProposals:   func(m *machine, f plan.Fault) func() { return set(&m.proposalsHeldTo, time.Now().Add(f.For)) },
	plan.TwoReplicas:     (*machine).twoReplicas,
	plan.LastingBlackout: (*machine).lastingBlackout,

	plan.LinkCut:     (*machine).cutLink,
	plan.LinkStall:   (*machine).stallLink,
	plan.LinkReset:   (*machine).resetLink,
	plan.ObjectsLost: (*machine).loseObjects,
	plan.BucketLost:  (*machine).loseObjects,
	plan.Lull:        (*machine).lull,
	plan.FarClock:    (*machine).setClockFar,
	plan.ClockJump:   func(m *machine, _ plan.Fault) func() { return set(&m.skew, m.upTo(2*time.Hour)-time.Hour) },
}

// injectAll plays faults for at most a duration. All have ended when it returns.
func (w *world) injectAll(faults []plan.Fault, duration time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), duration)
	defer cancel()
	var active sync.WaitGroup
	start := time.Now()
	for _, f := range faults {
		time.Sleep(f.At - time.Since(start))
		if f.Kind == plan.StallDisk || f.Kind == plan.StallMetadata { // an operation that sleeps cannot be woken
			f.For = min(f.For, duration-f.At)
		}
		heal := w.inject(f)
		if w.plan.Profile == plan.Sick {
			w.progress.demand(f)
		}
		active.Go(func() {
			select {
			case <-time.After(f.For):
			case <-ctx.Done():
			}
			heal()
		})
	}
	active.Wait()
}

// inject begins a fault and returns the function that ends it.
func (w *world) inject(f plan.Fault) (heal func()) {
	if f.Node == plan.All {
		return w.onAll(func(m *machine) func() {
			f.Node = int(m.id)
			return w.inject(f)
		})
	}
	m := w.target(f.Node)
	if f.Kind == plan.Wipe || f.Kind == plan.BitFlip {
		m = w.target(w.plan.Lossy)
	}
	begin := injectors[f.Kind]
	if slices.Contains(plan.BucketKinds, f.Kind) {
		begin = (*machine).disturbBucket
	}
	end := begin(m, f)
	if end == nil {
		return func() {}
	}
	if end := time.Now().Add(f.For); f.Kind != plan.Lull && end.After(m.disturbedTo) {
		m.disturbedTo = end
	}
	w.logf("FAULT %s of %s for %v", f.Kind, m.name, f.For)
	w.result.Coverage["fault:"+string(f.Kind)]++
	return func() {
		w.logf("END %s of %s", f.Kind, m.name)
		end()
	}
}

// target returns the machine of a node id or a role. The first machine stands in
// for a role that no node has.
func (w *world) target(node int) *machine {
	switch node {
	case plan.Controller:
		node = int(w.metadata.leaders[w.metadata.epoch])
	case plan.Leader:
		node = int(w.leaderOf(workload.Topic))
	case plan.Catalog:
		node = int(w.leaderOf(metadata.TierTopic))
	}
	if m := w.machines[max(node-1, 0)%len(w.machines)]; !m.removed {
		return m
	}
	return w.machines[len(w.machines)-1] // its replacement
}

// leaderOf returns the leader of the first partition of a topic.
func (w *world) leaderOf(topic string) int32 {
	if t := w.metadata.newest.TopicByName(topic); t != nil {
		return t.Partition(0).Leader
	}
	return metadata.NoLeader
}

// set sets a variable, and returns the function that clears it.
func set[T any](variable *T, value T) func() {
	*variable = value
	return func() { *variable = *new(T) }
}

// onAll begins a fault for each machine, and returns the function that ends all.
func (w *world) onAll(begin func(*machine) func()) func() {
	var ends []func()
	for _, m := range w.machines {
		if end := begin(m); end != nil {
			ends = append(ends, end)
		}
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func (m *machine) setClockFar(f plan.Fault) func() {
	const day = 24 * time.Hour
	skew := 2*day + m.upTo(28*day)
	if f.Seed%3 == 0 {
		skew = -skew
	}
	return set(&m.skew, skew)
}

func (m *machine) lull(f plan.Fault) func() {
	m.load.SlowDown(f.For)
	return func() { m.result.Lull += f.For }
}

func (m *machine) blackout(f plan.Fault) func() {
	return m.onAll(func(m *machine) func() {
		m.losePower(f.Seed + uint64(m.id))
		return m.keepDown()
	})
}

// losePowerInSync waits for an fsync of one kind of file, cuts the power during
// or soon after it, and starts the machine again at once. A power loss at a random
// time hardly ever meets a vote or a snapshot.
func (m *machine) losePowerInSync(f plan.Fault) func() {
	kinds := []string{"", "quorum-state", "__cluster_metadata", ".checkpoint", "leader-epoch", ".snapshot", workload.Topic + "-"}
	if m.bucket != nil {
		kinds = append(kinds, "ottla_tier", ".ottla_", "meta.properties")
	}
	return set(&m.disk.beforeSync, func(path string) {
		if !strings.Contains(path, kinds[f.Seed%uint64(len(kinds))]) {
			return
		}
		m.disk.beforeSync = nil
		go func() {
			m.Enter(0)
			time.Sleep(m.upTo(3 * m.plan.SyncLatency))
			m.logf("%s loses its power near the fsync of %s", m.name, path)
			m.losePower(f.Seed)
			m.start()
		}()
	})
}

func (m *machine) pause(plan.Fault) func() {
	p := m.process
	if p == nil {
		return nil
	}
	m.Freeze(p.id, true)
	return func() { m.Freeze(p.id, m.process != p) }
}

func (m *machine) flap(f plan.Fault) func() {
	ctx, cancel := context.WithCancel(context.Background())
	var flapping sync.WaitGroup
	flapping.Go(func() {
		for ctx.Err() == nil {
			resume := m.pause(f)
			xsync.Sleep(ctx, 3*time.Second)
			if resume != nil {
				resume()
			}
			xsync.Sleep(ctx, 300*time.Millisecond)
		}
	})
	return func() {
		cancel()
		flapping.Wait()
	}
}

func (m *machine) wipe(f plan.Fault) func() {
	if !m.lossy() || m.plan.Early {
		return nil
	}
	m.losePower(f.Seed)
	m.replaceDisk()
	return m.keepDown()
}

// flipBit stops the node and damages a log of the workload before its start. After
// an unclean stop, damage at the end of a log would pass for a torn write.
func (m *machine) flipBit(f plan.Fault) func() {
	p := m.process
	if !m.lossy() || p == nil {
		return nil
	}
	m.stop()
	release := m.keepDown()
	return func() {
		defer release()
		if !p.stoppedCleanly {
			return
		}
		files, folder := m.readFiles(m.disk.mem), fmt.Sprintf("%s/%s-%d", dataDir, workload.Topic, f.Seed%workload.Partitions)
		segments := slices.DeleteFunc(files.ByKind()["partition/N.log"], func(name string) bool { return path.Dir(name) != folder })
		if len(segments) == 0 {
			return
		}
		if change, ok := files.Draw(m.rand, damage.Flip, segments[0], nil); ok {
			m.reach("log-damaged")
			m.apply(change)
		}
	}
}

// block applies Cut or Stall to a link.
func (w *world) block(how func(from, to string), from, to string) func() {
	if from == to {
		return nil
	}
	w.logf("the link from %s to %s fails", from, to)
	how(from, to)
	return func() { w.net.Heal(from, to) }
}

func (m *machine) deafen(plan.Fault) func() {
	return m.onAll(func(other *machine) func() { return m.block(m.net.Cut, other.name, m.name) })
}

func (m *machine) mute(plan.Fault) func() {
	return m.onAll(func(other *machine) func() { return m.block(m.net.Cut, m.name, other.name) })
}

func (m *machine) dropLarge(f plan.Fault) func() {
	drop := func(from, to string) { m.net.DropLarge(from, to, mtu) }
	in, out := func() {}, func() {}
	if f.Seed%3 != 0 {
		in = m.onAll(func(other *machine) func() { return m.block(drop, other.name, m.name) })
	}
	if f.Seed%3 != 1 {
		out = m.onAll(func(other *machine) func() { return m.block(drop, m.name, other.name) })
	}
	return func() {
		in()
		out()
	}
}

// isolate leaves the node to the clients, so that a replaced leader still gets
// requests. In liveness mode the clients cannot reach it either. In half of the cases a
// syncfs lasts beyond the fault, so that the node truncates during a flush.
func (m *machine) isolate(f plan.Fault) func() {
	if f.For == 0 {
		m.net.Isolate(m.name)
		return m.net.HealAll
	}
	if f.Seed%2 == 0 {
		m.disk.heldTo = time.Now().Add(time.Hour)
	}
	hear, speak := m.deafen(f), m.mute(f)
	return func() {
		hear()
		speak()
		if f.Seed%2 == 0 {
			m.disk.heldTo = time.Now().Add(m.upTo(3 * time.Second))
		}
	}
}

func (m *machine) reset(plan.Fault) func() {
	m.net.Reset(m.name, clientHost)
	for _, other := range m.machines {
		m.net.Reset(m.name, other.name)
	}
	return func() {}
}

func (m *machine) slowDownLinks(plan.Fault) func() {
	m.slowLinks[m.name] = true
	return func() { delete(m.slowLinks, m.name) }
}

func (m *machine) limitLink(plan.Fault) func() {
	m.net.SetRate(m.name, limitedRate)
	return func() { m.net.SetRate(m.name, 0) }
}

// flood offers twice the limited rate to a new topic. The node leads all of it or a third,
// and has one replica of three or the only one.
func (m *machine) flood(f plan.Fault) func() {
	a, b, c := m.id, m.id%3+1, (m.id+1)%3+1
	replicas := [][][]int32{{{a, b, c}}, {{a, b, c}, {a, c, b}}, {{a, b, c}, {b, c, a}, {c, a, b}}, {{a}}}[f.Seed%4]
	ctx, cancel := context.WithCancel(context.Background())
	var flooding sync.WaitGroup
	flooding.Go(func() {
		topic := fmt.Sprint("flood-", f.Seed)
		m.result.Coverage["client:flooder"] += m.load.Flood(ctx, topic, replicas, 2*limitedRate, limitedRate>>(f.Seed/4%3))
	})
	return func() {
		cancel()
		flooding.Wait()
	}
}

func (m *machine) delaySyncs(f plan.Fault) func() {
	return set(&m.disk.syncDelay, time.Duration(400+f.Seed%1600)*time.Millisecond)
}

func (m *machine) answerInBursts(f plan.Fault) func() {
	return set(&m.disk.burstInterval, time.Duration(1000+f.Seed%3000)*time.Millisecond)
}

func (m *machine) fillDisk(plan.Fault) func() {
	usage, err := m.disk.mem.Usage(dataDir)
	if err != nil || m.process == nil {
		return nil
	}
	m.disk.full, m.process.hadDiskFault = true, true
	m.disk.mem.SetCapacity(int64(usage.Total - usage.Free))
	return func() {
		m.disk.full = false
		m.disk.mem.SetCapacity(0)
	}
}

// failDisk fails the next write or fsync. A failed fsync loses its data.
func (m *machine) failDisk(f plan.Fault) func() {
	if m.process == nil || m.process.node == nil || !m.plan.Durable() && !m.lossy() {
		return nil
	}
	p := m.process
	p.hadDiskFault = true
	m.damaged = m.damaged || !m.plan.Durable() // a start does not write the lost pages again
	m.disk.faults.Add(vfs.Rule{Op: []vfs.Op{vfs.OpWrite, opSyncs}[f.Seed%2], Count: 1, Err: syscall.EIO, Short: int(f.Seed % 100), WholeBlocks: true})
	return func() {
		if m.process == p {
			m.stop() // only a restart brings a log dir back
		}
	}
}
