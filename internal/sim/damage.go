package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/sim/plan"
	"ottla/internal/testkit/damage"
	"ottla/internal/testkit/workload"
	"ottla/internal/vfs"
)

// recordedWithin is the time in which a running node must note what it has flushed.
const recordedWithin = 3 * time.Second

// damageFiles stops the node, damages a file, and waits until the node has repaired itself. The node then
// leads, so that clients and the other nodes depend on its files.
func (m *machine) damageFiles(o plan.Operation) {
	m.awaitRepaired()
	older := m.readFiles(m.disk.mem)
	time.Sleep(2*time.Second + m.upTo(8*time.Second))
	if o.Seed%2 == 0 {
		m.lead(workload.Topic) // a new leader epoch, which the older files lack
	}
	recorded := m.awaitRecorded(o)
	m.awaitRepaired()
	m.trimmed = m.commonStart(workload.TrimmedTopic)
	release, clean := m.stopFor(o)
	m.disk.mem = m.copyDisk() // without the locks and the limit of a full disk
	files := m.readFiles(m.disk.mem)
	if clean {
		recorded = files
	}
	if change, ok := m.drawDamage(files, older, recorded); ok {
		m.apply(change)
		m.unrepaired = change.String()
	}
	time.Sleep(o.Down)
	release()
	m.awaitRepaired()
	m.lead(workload.Topic)
	m.control()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	m.load.Reread(ctx, fmt.Sprint("rereader-", o.Seed))
	m.awaitRepaired()
	m.unrepaired = ""
}

func (m *machine) readFiles(disk vfs.FS) damage.Files {
	defer withoutNaps()()
	files, err := damage.Read(disk, m.logDirs()...)
	if err != nil {
		m.fail("operator", "%v", err)
	}
	return files
}

func (m *machine) apply(change damage.Change) {
	m.logf("DAMAGE on %s: %v", m.name, change)
	m.damaged = true
	if err := change.Apply(m.disk.mem); err != nil {
		m.logf("the damage is incomplete: %v", err) // the disk is full
	}
}

// awaitRecorded returns files that the node knows to be durable when it crashes, or nil if a fault has
// kept it from noting them.
func (m *machine) awaitRecorded(o plan.Operation) damage.Files {
	if o.Kind == plan.DamageStopped {
		return nil
	}
	p, began, durable := m.process, time.Now(), m.readFiles(m.disk.mem.CrashClone(vfs.CrashOptions{}))
	time.Sleep(recordedWithin)
	if m.process != p || m.disturbedTo.After(began) {
		return nil
	}
	return durable
}

// stopFor ends the node as the operation says. clean is false after a crash, and if a shutdown has not ended.
func (m *machine) stopFor(o plan.Operation) (release func(), clean bool) {
	// The others end and return at different times. So one that lacks records and metadata may meet the
	// damaged node before the one that has them.
	others := m.onAll(func(other *machine) func() {
		if other == m || o.Kind != plan.DamageLast {
			return nil
		}
		start := other.keepDown()
		other.shutDown()
		time.Sleep(m.upTo(3 * time.Second))
		return func() { time.AfterFunc(m.upTo(15*time.Second)*time.Duration(m.rand.IntN(2)), start) }
	})
	own := m.keepDown()
	switch {
	case o.Kind == plan.DamageStopped, o.Kind == plan.DamageLast && o.Seed/2%3 > 0:
		clean = m.shutDown()
	case o.Kind == plan.DamagePowerless:
		defer set(&m.plan.Lossy, int(m.id))()
		m.losePower(o.Seed)
	default:
		m.kill()
	}
	return func() { own(); others() }, clean
}

// shutDown stops the node, and kills it after a minute, as a supervisor does.
func (m *machine) shutDown() (clean bool) {
	p := m.process
	m.stop()
	for began := time.Now(); m.process != nil && time.Since(began) < time.Minute; {
		time.Sleep(50 * time.Millisecond)
	}
	m.kill()
	return p != nil && p.stoppedCleanly
}

// awaitRepaired waits until all nodes are ready, all ISRs are complete, and the inspections have read
// what was committed at the call from every replica.
func (w *world) awaitRepaired() {
	ends := map[partitionID]int64{}
	for id, log := range w.logs {
		ends[id] = log.end
	}
	for _, m := range w.machines {
		m.awaitReady()
	}
	w.insist("all replicas are whole", func(ctx context.Context) error {
		for t := range w.metadata.newest.Topics() {
			for p := range t.Partitions() {
				if err := w.whole(ctx, described{t, p}, ends); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (w *world) whole(ctx context.Context, p described, ends map[partitionID]int64) error {
	id := partitionID{Topic: p.topic.Name, TopicID: p.topic.ID, Partition: p.ID}
	if _, old := ends[id]; !old {
		return nil // some clients create topics all the time
	}
	// A node that has replaced its metadata cannot tell a partition that was created meanwhile from a lost one.
	if w.logs[id].end == 0 && p.LeaderEpoch == 1 && len(p.ISR)+len(p.ELR) == 0 {
		w.reach("empty-partition-elected")
		return errors.Join(fmt.Errorf("it never had a leader: %v", p), w.load.ElectUnclean(ctx, p.topic.Name))
	}
	for _, node := range p.Replicas {
		switch process := w.machines[node-1].process; {
		case slices.Contains(p.Adding, node):
		case process == nil || process.replicas[id] == nil || !slices.Contains(p.ISR, node):
			return fmt.Errorf("n%d is not in sync: %v", node, p)
		case process.replicas[id].compared < ends[id]:
			return fmt.Errorf("n%d is readable below %d, and %d is committed: %v", node, process.replicas[id].compared, ends[id], p)
		}
	}
	return nil
}

// commonStart returns the lowest start of the replicas of a topic.
func (w *world) commonStart(topic string) int64 {
	start := int64(math.MaxInt64)
	for _, m := range w.machines {
		if m.process == nil {
			return 0
		}
		for id, v := range m.process.replicas {
			if id.Topic == topic {
				start = min(start, v.start)
			}
		}
	}
	return start
}

// lead asks for the elections a few times. It cannot insist: a demoted broker is not elected, and the
// balancer and a client move leaders too.
func (m *machine) lead(topic string) {
	for try := 0; m.broker && try < 3; try++ {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		err := m.load.Prefer(ctx, m.id)
		cancel()
		time.Sleep(200 * time.Millisecond)
		if err == nil && m.leaderOf(topic) == m.id {
			m.reach("victim-leads")
			return
		}
	}
}

// control drops the raft messages of each other active controller, until this node wins an election.
func (m *machine) control() {
	for try := 0; m.voter && try < 6; try++ {
		active := m.target(plan.Controller)
		if active == m {
			m.reach("victim-controls")
			return
		}
		restore := set(&active.raftOdds, 1)
		for began := time.Now(); m.target(plan.Controller) == active && time.Since(began) < 5*time.Second; {
			time.Sleep(50 * time.Millisecond)
		}
		restore()
		time.Sleep(time.Second)
	}
}
