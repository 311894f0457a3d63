package sim

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"ottla/internal/broker"
	"ottla/internal/datadir"
	"ottla/internal/raft"
	"ottla/internal/sim/plan"
	"ottla/internal/vfs"
)

// operations are what the operator does with a machine. It stops a node only when that
// says it may stop (/readyz?safe), and goes on when it is ready again (/readyz).
var operations = map[plan.Kind]func(*machine, plan.Operation){
	plan.Roll:         (*machine).roll,
	plan.ReplaceDisk:  func(m *machine, o plan.Operation) { m.maintain(o, m.replaceDisk) },
	plan.LoseMetadata: func(m *machine, o plan.Operation) { m.maintain(o, m.loseMetadata) },
	plan.Restore:      (*machine).restore,
	plan.AddNode:      func(m *machine, _ plan.Operation) { m.addPeer() },
	plan.ReplaceNode:  (*machine).replace,
	plan.Recover:      (*machine).recoverQuorum,

	plan.DamageStopped:   (*machine).damageFiles,
	plan.DamageKilled:    (*machine).damageFiles,
	plan.DamagePowerless: (*machine).damageFiles,
	plan.DamageLast:      (*machine).damageFiles,
}

// operate does the operations of the plan. They are over when any node may fail again.
func (w *world) operate() {
	if len(w.plan.Operations) == 0 {
		return
	}
	for _, o := range w.plan.Operations {
		m := w.target(o.Node)
		w.logf("OPERATION %s of %s", o.Kind, m.name)
		operations[o.Kind](m, o)
		w.result.Coverage["operation:"+string(o.Kind)]++
	}
	for _, m := range w.present() {
		m.awaitMayStop()
	}
}

// insist repeats a step until it succeeds. Once the faults have ended, that has a limit. It begins up to twice more
// if followers have halved their lag: with tiny fetches a new disk fills hardly faster than clients write.
func (w *world) insist(what string, step func(context.Context) error) {
	var peak int64
	extensions := 0
	for calm, pause := time.Now(), 20*time.Millisecond; ; pause = min(pause*3/2, 2*time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		err := step(ctx)
		cancel()
		lag := w.followerLag()
		peak = max(peak, lag)
		switch {
		case err == nil:
			w.logf("the operator goes on: %s", what)
			return
		case !w.calm:
			calm = time.Now()
		case time.Since(calm) <= 2*convergeTimeout+w.longestHold():
		case lag < peak/2 && extensions < 2:
			w.logf("the operator waits longer: the lag of followers fell from %d to %d", peak, lag)
			calm, peak, extensions = time.Now(), lag, extensions+1
		default:
			w.fail("liveness", "the operator waits until %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

// followerLag is the number of committed offsets that the running replicas lack.
func (w *world) followerLag() (sum int64) {
	for _, m := range w.present() {
		if m.process == nil {
			continue
		}
		for _, v := range m.process.replicas {
			sum += max(0, v.committed.end-v.end)
		}
	}
	return sum
}

// await asks the node, in its process, until it answers nil.
func (m *machine) await(what string, ask func(context.Context, *broker.Node) error) {
	m.insist(m.name+" "+what, func(ctx context.Context) error {
		p, answer := m.process, make(chan error, 1)
		if p == nil || p.node == nil || p.stopping {
			return errors.New("it does not run")
		}
		go func() {
			m.Enter(p.id)
			runtime.Gosched() // a paused process does not answer
			answer <- ask(ctx, p.node)
		}()
		select {
		case err := <-answer:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

func (m *machine) awaitReady() {
	m.await("is ready", func(_ context.Context, n *broker.Node) error {
		err := n.Ready()
		if err == nil && m.voter {
			m.check("M14", n.Inspect().Quorum().State != raft.Observer, "%s is ready and does not vote", m.name)
		}
		return err
	})
}

func (m *machine) awaitMayStop() {
	m.await("may stop", func(ctx context.Context, n *broker.Node) error {
		before := m.metadata.newest
		err := n.MayStop(ctx)
		if err == nil && before == m.metadata.newest {
			m.checkMayStop()
		}
		return err
	})
}

// takeDown stops the node when it may stop. It stays down until release is called.
func (m *machine) takeDown(o plan.Operation) (release func()) {
	m.awaitMayStop()
	release = m.keepDown()
	if o.Seed%4 > 0 {
		m.stop()
		for began := time.Now(); m.process != nil && time.Since(began) < 10*time.Second; {
			time.Sleep(10 * time.Millisecond)
		}
	}
	m.kill()
	return release
}

// maintain does work while the node is down.
func (m *machine) maintain(o plan.Operation, work func()) {
	release := m.takeDown(o)
	work()
	time.Sleep(o.Down)
	release()
	m.awaitReady()
}

func (m *machine) roll(o plan.Operation) {
	for _, m := range m.present() {
		m.maintain(o, func() {})
	}
}

func (m *machine) replaceDisk() { m.disk.mem, m.wiped = vfs.NewMem(), true }

func (m *machine) loseMetadata() {
	m.disk.mem, m.wiped = m.copyDisk(), true
	if err := errors.Join(m.disk.mem.RemoveAll(metadataDir), m.disk.mem.SyncDir(dataDir)); err != nil {
		m.fail("operator", "%v", err)
	}
}

func (m *machine) copyDisk() *vfs.Mem {
	disk := m.disk.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	disk.SetCapacity(0)
	return disk
}

// restore copies the disk of the running or the stopped node, and puts the copy back later.
func (m *machine) restore(o plan.Operation) {
	old := m.copyDisk()
	switch o.Seed / 4 % 3 {
	case 0:
		m.maintain(o, func() { old = m.copyDisk() })
	case 1:
		m.maintain(o, m.replaceDisk)
	}
	time.Sleep(o.Down)
	m.maintain(o, func() { m.disk.mem, m.wiped, m.restored = old, true, true })
}

// addPeer starts a new machine with the roles of m. The others list it from their next start on.
func (m *machine) addPeer() *machine {
	added := m.addMachine(m.roles)
	added.start()
	added.awaitReady()
	return added
}

func (m *machine) replace(o plan.Operation) {
	added := m.addPeer()
	if m.broker {
		m.insist(m.name+" is drained", func(ctx context.Context) error {
			return errors.Join(m.load.Drain(ctx, m.id, added.id), m.drained())
		})
	}
	m.takeDown(o)
	m.removed = true
	m.insist(m.name+" is removed", func(ctx context.Context) error { return m.load.Remove(ctx, m.id) })
}

// drained asks the controller's metadata: the broker that a client asks may lag.
func (m *machine) drained() error {
	img := m.metadata.newest
	for t := range img.Topics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, m.id) {
				return fmt.Errorf("it has %v", described{t, p})
			}
		}
	}
	if len(img.Broker(m.id).CordonedLogDirs) == 0 {
		return errors.New("it is not cordoned")
	}
	return nil
}

// recoverQuorum makes a new quorum on the voter with the newest metadata, unless its plan
// says that records would be lost. The old voters try to return, and get empty disks.
func (m *machine) recoverQuorum(plan.Operation) {
	for !m.calm {
		time.Sleep(time.Second)
	}
	for _, m := range m.present() {
		m.awaitReady()
	}
	var survivor *machine
	best, release := &datadir.Recovery{}, map[*machine]func(){}
	for _, m := range m.present() {
		m.kill()
		release[m] = m.keepDown()
	}
	voters := slices.DeleteFunc(m.present(), func(m *machine) bool { return !m.voter })
	for _, m := range voters {
		if r := m.runRecovery(false); r.Epoch > best.Epoch || r.Epoch == best.Epoch && r.Offset > best.Offset {
			survivor, best = m, r
		}
	}
	if survivor != nil && len(best.Behind)+len(best.Absent) == 0 {
		m.reach("quorum-recovered")
		for _, m := range voters {
			m.superseded, m.wiped = m != survivor, m.wiped || m != survivor
		}
		survivor.runRecovery(true)
		release[survivor]()
		release[survivor] = func() {}
		survivor.awaitReady()
	}
	for _, m := range m.present() {
		release[m]()
	}
	for _, m := range m.present() {
		m.awaitReady()
		m.check("M15", !m.superseded, "%s runs with the metadata folder of the old quorum", m.name)
	}
}

func (m *machine) runRecovery(execute bool) *datadir.Recovery {
	r, err := m.tryRecovery(execute)
	if err != nil {
		m.fail("operator", "the recovery on %s: %v", m.name, err)
		return &datadir.Recovery{}
	}
	return r
}

func (m *machine) tryRecovery(execute bool) (r *datadir.Recovery, err error) {
	cfg, err := m.config()
	if err == nil {
		env := broker.Env{Now: time.Now, FS: m.disk.mem, Dial: m.net.Host("operator").Dial, Seed: m.rand.Uint64()}
		r, err = broker.Recover(context.Background(), cfg, env, execute)
	}
	if err == nil && len(r.Obstacles) > 0 {
		err = fmt.Errorf("%v", r.Obstacles)
	}
	return r, err
}
