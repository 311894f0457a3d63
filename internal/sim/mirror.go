package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/sim/plan"
	"ottla/internal/testkit/workload"
)

const mirrorName = "standby"

// mirror is a second cluster, which copies the first, and its operator. check_mirror.go has its checks.
type mirror struct {
	*world
	source *world
	// severed keeps the link cut, whatever faults end.
	severed bool
	// commits are all that the source's groups have made.
	commits map[groupPartition][]commit
	// stopped are the topics that a planned promotion could not take.
	stopped []string
	// promoted has the topics with their cuts, and promotedAt is when the operator saw them.
	promoted   []link.Topic
	promotedAt time.Time
}

func newMirror(source *world) *mirror {
	m := &mirror{world: source.newWorld(source.plan.Mirror.Cluster, "m", 31), source: source, commits: map[groupPartition][]commit{}}
	m.addMachines()
	m.uncleanSettled = true // that config is not copied
	return m
}

func (w *world) isMirror() bool { return w.mirror != nil && w.mirror.world == w }

func (m *mirror) isLink(from, to string) bool {
	return from != clientHost && to != clientHost && strings.HasPrefix(from, m.prefix) != strings.HasPrefix(to, m.prefix)
}

// follow creates the mirror under faults, and may fail over.
func (m *mirror) follow() {
	if !m.plan.Early {
		m.converge("before the faults", m.awaitRest)
	}
	var faults sync.WaitGroup
	faults.Go(func() {
		m.injectAll(m.plan.Faults, m.plan.Duration)
		m.calm = true
	})
	defer faults.Wait()
	p := m.source.plan.Mirror
	time.Sleep(p.CreateAt)
	m.source.insist("the mirror is created", m.withClient(m.create)) // the faults of the source last longer
	if p.FailoverAfter == 0 {
		return
	}
	time.Sleep(p.FailoverAfter)
	if p.SourceLost {
		defer m.sever()()
	}
	m.promoteUnderFaults(link.Failover)
	m.reach("mirror-failed-over")
}

// finish is called when the clients have stopped and the source is at rest. After a promotion
// they go on in the mirror, and their history is checked as that of one cluster.
func (m *mirror) finish() {
	planned := m.source.plan.Mirror.FailoverAfter == 0
	if planned {
		m.promote()
	}
	m.comeToRest("after the promotion")
	m.checkPromoted(planned)
	if planned {
		o := m.clientOptions()
		o.Clients = m.source.plan.Clients
		m.source.load.Resume(o)
		m.converge("after the clients have moved", m.source.load.AwaitProgress)
		m.converge("at the final read", m.source.load.Finish)
	}
	m.comeToRest("at the end")
}

// comeToRest may be called at the very end of a fault. A broker is demoted for flapping only when it is back.
func (m *mirror) comeToRest(when string) {
	m.converge("for rest or a demotion "+when, func(ctx context.Context) error {
		if err := m.awaitRest(ctx); !slices.ContainsFunc(m.machines, m.isDemoted) {
			return err
		}
		return nil
	})
	m.awaitHolds()
	m.converge("at rest "+when, m.awaitRest)
}

// promote is the planned move. It first fails over the topics that have stopped.
func (m *mirror) promote() {
	m.insist("the mirror has caught up", m.withClient(func(ctx context.Context, cl *kgo.Client) (err error) {
		m.stopped, err = m.caughtUp(ctx, cl)
		return err
	}))
	if len(m.stopped) > 0 {
		m.reach("mirror-topic-stopped")
		m.command(link.Command{Action: link.Failover, Topics: m.stopped})
	}
	m.command(link.Command{Action: link.Promote, DryRun: true}) // so that the faults meet the promotion, not the wait for it
	m.promoteUnderFaults(link.Promote)
	m.reach("mirror-promoted")
}

func (m *mirror) promoteUnderFaults(action link.Action) {
	var faults sync.WaitGroup
	defer faults.Wait()
	faults.Go(func() { m.injectAll(m.source.plan.Mirror.Promoting, plan.PromotingDuration) })
	faults.Go(func() { m.source.injectAll(m.source.plan.Mirror.PromotingSource, plan.PromotingDuration) })
	m.promoted = m.command(link.Command{Action: action})
	m.promotedAt = time.Now()
}

// command repeats a promotion or a failover until it has no obstacle. It returns the promoted topics.
func (m *mirror) command(c link.Command) (promoted []link.Topic) {
	c.Name = mirrorName
	what := fmt.Sprintf("%s of %v, dry run %t", c.Action, c.Topics, c.DryRun)
	m.logf("OPERATION %s", what)
	m.insist(what, m.withClient(func(ctx context.Context, cl *kgo.Client) error {
		p, err := sites.Promote(ctx, cl, c, 3*time.Second, nil)
		if err == nil {
			promoted, err = p.Promoted, obstacle(p.Result)
		}
		if err != nil && !c.DryRun {
			m.logf("%s is repeated: %v", c.Action, err)
			m.reach("mirror-promotion-repeated")
		}
		return err
	}))
	return promoted
}

func obstacle(r *link.Result) error {
	if len(r.Obstacles) > 0 {
		return errors.New(strings.Join(r.Obstacles, "; "))
	}
	return nil
}

func (m *mirror) create(ctx context.Context, cl *kgo.Client) error {
	r, err := sites.CommandMirror(ctx, cl, link.Command{Action: link.Create, Name: mirrorName, Settings: &link.Settings{From: m.source.addresses()}})
	if err != nil || r.Done {
		return err
	}
	return errors.Join(errors.New("it has not acted"), obstacle(r))
}

// caughtUp fails until each topic has all of the source, or has stopped for a reason and is named.
func (m *mirror) caughtUp(ctx context.Context, cl *kgo.Client) (stopped []string, _ error) {
	status, err := sites.DescribeMirror(ctx, cl, mirrorName)
	if status == nil {
		return nil, errors.Join(errors.New("it is not described"), err)
	}
	for t := range m.source.metadata.newest.Topics() {
		if !isInternal(t) && status.Topic(t.Name) == nil {
			return nil, fmt.Errorf("it lacks %s: %v", t.Name, status.Problems())
		}
	}
	for _, t := range status.Topics {
		problem, blocked := t.Problem()
		switch complete := m.isComplete(&t); {
		case complete && problem == "":
		case blocked && !workload.KeepsRecords(t.Name) && (!complete || t.Partitions[0].Diverged):
			stopped = append(stopped, t.Name)
		default:
			return nil, fmt.Errorf("%s is behind or differs: %+v", t.Name, t.Partitions)
		}
	}
	return stopped, nil
}

// isComplete tells whether the source still has the topic, with the same ends and no other records.
func (m *mirror) isComplete(t *link.Topic) bool {
	there := m.source.metadata.newest.TopicByName(t.Name)
	if there == nil || metadata.FormatUUID(there.ID) != t.SourceID || t.State != config.Mirroring {
		return false
	}
	return !slices.ContainsFunc(t.Partitions, func(p link.Partition) bool {
		return p.End != m.source.logOf(t.Name, t.SourceID, p.Partition).end
	})
}

// withClient gives each call of a step a new client, as each command has.
func (w *world) withClient(step func(context.Context, *kgo.Client) error, opts ...kgo.Opt) func(context.Context) error {
	return func(ctx context.Context) error {
		cl, err := kgo.NewClient(slices.Concat(w.clientOptions().Connect, sites.MirrorOptions(), opts, []kgo.Opt{
			kgo.WithContext(ctx), kgo.DisableClientMetrics(), kgo.MetadataMinAge(250 * time.Millisecond),
		})...)
		if err != nil {
			return err
		}
		defer cl.Close()
		return step(ctx, cl)
	}
}

// sever cuts the link, and returns the function that heals it.
func (m *mirror) sever() func() {
	m.reach("mirror-source-lost")
	heal := m.inject(plan.Fault{Kind: plan.LinkCut, Node: plan.All, Seed: 2})
	m.severed = true
	return func() {
		m.severed = false
		heal()
	}
}

func (m *machine) cutLink(f plan.Fault) func()   { return m.blockLink(m.net.Cut, f) }
func (m *machine) stallLink(f plan.Fault) func() { return m.blockLink(m.net.Stall, f) }

// blockLink applies Cut or Stall between a node of the mirror and the source, in one direction or both.
func (m *machine) blockLink(how func(from, to string), f plan.Fault) func() {
	source := m.mirror.source
	for _, other := range source.machines {
		if f.Seed%3 != 0 {
			how(other.name, m.name)
		}
		if f.Seed%3 != 1 {
			how(m.name, other.name)
		}
	}
	return func() {
		for _, other := range source.machines {
			if !m.mirror.severed {
				m.net.Heal(other.name, m.name)
				m.net.Heal(m.name, other.name)
			}
		}
	}
}

func (m *machine) resetLink(plan.Fault) func() {
	for _, other := range m.mirror.source.machines {
		m.net.Reset(m.name, other.name)
	}
	return func() {}
}
