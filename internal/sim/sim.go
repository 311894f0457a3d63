// Package sim runs whole nodes and real clients under faults, in virtual time.
// One plan always gives the same run. docs/development/simulation.md describes its use.
//
// Start reading at Run. machine.go starts and kills nodes, disk.go is their disk and volume.go its queue,
// faults.go and network.go inject the faults, operator.go does maintenance, damage.go damages files.
// recovery.go lets events coincide, after which the operator of remedies.go does what the messages say.
// bucket.go is the object store, from which disaster.go restores a cluster. mirror.go runs a second
// cluster. The files check_*.go check the invariants inside the nodes. Package history checks what the clients saw.
package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/objstore"
	"ottla/internal/placement"
	"ottla/internal/record"
	"ottla/internal/sim/plan"
	"ottla/internal/testkit/memnet"
	"ottla/internal/testkit/workload"
)

// Runtime is what the worker provides. Its Go runtime runs one goroutine at a
// time, and switches only when that one blocks or, in a node, locks a mutex. So
// the state of this package needs no locks.
type Runtime struct {
	// Enter moves the calling goroutine into a process. Goroutines and timers
	// inherit the process of their creator. The simulator and the clients are in
	// process 0.
	Enter func(process int)
	// Freeze stops or continues all goroutines of a process. The calling one
	// runs until it blocks.
	Freeze func(process int, frozen bool)
	// Log takes the faults and the logs of nodes and clients.
	Log io.Writer
	// Verbose adds the debug log of the clients.
	Verbose bool
}

const (
	// convergeTimeout is how long the cluster and its clients may take to recover from faults.
	convergeTimeout = 30 * time.Second
	clientHost      = "clients"
)

// run is what the clusters of a run share.
type run struct {
	Runtime
	began     time.Time
	net       *memnet.Network
	processes int
	slowLinks map[string]bool // by host
	codecs    *record.Codecs
	result    plan.Result
	end       context.CancelFunc
	// unpromised is set when data may be lost by design. An inspection may follow before the run ends.
	unpromised bool
	mirror     *mirror // nil without one
}

// world is the state of one cluster.
type world struct {
	*run
	plan     plan.Plan
	rand     *rand.Rand
	prefix   string // of the names of its hosts
	machines []*machine
	brokers  []int32 // of the first start
	// fetchesHeldTo is the time until which no follower's Fetch leaves its node.
	fetchesHeldTo time.Time
	// proposalsHeldTo is the same for AlterPartition.
	proposalsHeldTo time.Time
	// unreachable is the address of the failed broker in liveness mode.
	unreachable string
	load        *workload.Workload
	metadata    metadataChecker
	logs        map[partitionID]*committedLog
	aging       retentionChecker
	progress    progressChecker
	steady      *steadyLoad // nil without volumes
	bucket      *bucket     // nil without one
	catalogLost bool
	// trimmed is a start that all replicas of workload.TrimmedTopic had before the last damage.
	trimmed int64
	// calm is set when the faults have ended, uncleanSettled when the topic with unclean
	// elections has all replicas in sync after the last record.
	calm, uncleanSettled bool
	// rebuilt is set when the cluster is one that was restored from the bucket.
	rebuilt bool
	// ledger and messages are those of the profile Recovery.
	ledger   []*topicLedger
	messages []message
}

// Run runs a plan until its end or the first violation. Call it in a synctest
// bubble of the overlaid runtime. It leaves its goroutines behind.
//
//  1. The nodes start, and every kind of client makes progress.
//  2. The faults come and go, and the operator works.
//  3. In liveness mode one node fails for good. The clients must make progress
//     with the others.
//  4. All nodes run again. The clients must make progress.
//  5. The history is checked against the final logs.
//  6. The cluster must come to rest: no demoted broker, equal metadata, full ISRs, equal logs.
//  7. The bucket must drain. With a backup, a new cluster is restored and does steps 4 to 6.
//
// A mirror copies during step 2, and is checked after step 6.
func Run(p plan.Plan, rt Runtime) plan.Result {
	ctx, end := context.WithCancel(context.Background())
	defer end()
	r := &run{Runtime: rt, began: time.Now(), net: memnet.New(), slowLinks: map[string]bool{}, codecs: record.NewCodecs(), end: end}
	w := r.newWorld(p, "n", 2)
	w.result.Coverage = emptyCoverage(&p)
	w.net.SetLatency(w.latency)
	w.addMachines()
	if p.Bucket != nil {
		w.bucket = newBucket(objstore.NewMem())
		go w.watchPoints(w.bucket)
	}
	w.startAll()
	if p.Mirror != nil {
		w.mirror = newMirror(w)
		w.mirror.startAll()
	}
	go func() {
		w.play()
		end()
	}()
	for tick := time.Tick(inspectInterval); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-tick:
		}
		for _, a := range w.load.History.Anomalies() {
			w.fail(a.Name, "%s", a.Detail)
		}
	}
	for kind, n := range w.load.Operations() {
		w.result.Operations += n
		w.result.Coverage["client:"+kind] = n
	}
	w.result.Simulated = time.Since(w.began)
	return w.result
}

// newWorld returns a cluster without machines. Each needs its own stream of random numbers.
func (r *run) newWorld(p plan.Plan, prefix string, stream uint64) *world {
	w := &world{run: r, plan: p, prefix: prefix, rand: rand.New(rand.NewPCG(p.Seed, stream)), logs: map[partitionID]*committedLog{}}
	w.aging.timestamps = map[int64]int64{}
	w.metadata = newMetadataChecker(w)
	w.progress.world = w
	return w
}

// startAll starts the nodes and the clients.
func (w *world) startAll() {
	for _, m := range w.machines {
		m.start()
	}
	w.load = workload.Start(w.clientOptions())
}

func (w *world) play() {
	if w.plan.Profile == plan.Recovery {
		w.playRecovery()
		return
	}
	if !w.plan.Early {
		w.converge("before the faults", w.load.AwaitProgress)
	}
	if w.plan.Profile == plan.Sick {
		w.converge("for the topic of the probes", w.progress.createTopic)
	}
	if w.plan.Volume != nil {
		w.startSteadyLoad()
	}
	var operator sync.WaitGroup
	operator.Go(w.operate)
	if w.mirror != nil {
		operator.Go(w.mirror.follow)
	}
	copied := w.copyBucket()
	w.injectAll(w.plan.Faults, w.plan.Duration)
	if w.bucket != nil {
		time.Sleep(time.Until(w.bucket.hangsTo))
	}
	w.calm = true
	operator.Wait()
	if w.steady != nil {
		w.steady.checkBack()
	}
	// An edited plan may not allow its lasting fault.
	if f := w.plan.Lasting; f != nil && !w.plan.Early && w.plan.Durable() {
		w.goOnWithout(*f)
	}
	if w.bucket != nil {
		w.loseCatalog()
	}
	w.converge("after the faults", w.load.AwaitProgress)
	w.converge("at the final read", w.load.Finish)
	w.awaitHolds()
	w.converge("at rest", w.awaitRest)
	if w.bucket != nil {
		w.awaitDrained()
	}
	if copied != nil {
		w.survive(<-copied)
	}
	if w.mirror != nil {
		w.mirror.finish()
	}
}

// goOnWithout is the liveness mode: a node fails, and the others must serve all clients.
func (w *world) goOnWithout(f plan.Fault) {
	m := w.target(f.Node)
	if m.process == nil && f.Kind == plan.Pause {
		f.Kind = plan.Kill // it is down, and must stay so
	}
	defer set(&w.unreachable, m.name+":9092")()
	defer w.inject(f)()
	w.converge("without one node", func(ctx context.Context) error {
		if err := w.load.AwaitProgress(ctx); !w.metadata.thinned {
			return err
		}
		return nil
	})
	w.reach("liveness-mode")
}

// converge fails the run unless wait succeeds in time.
func (w *world) converge(when string, wait func(context.Context) error) {
	w.logf("waiting %s", when)
	timeout := convergeTimeout
	if w.bucket != nil {
		// The final read needs a fetch for each tiny block, and a request for each object.
		requests := time.Duration(len(w.bucket.mem.Objects(""))) * w.plan.Bucket.Latency
		timeout = 2*timeout + w.plan.Duration/20 + requests
		if w.plan.Damage != nil { // the clients write until the last repair, long after the plan's duration
			timeout *= 2
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	defer time.AfterFunc(2*timeout, func() { w.fail("liveness", "%s: a client does not end", when) }).Stop()
	if err := wait(ctx); err != nil {
		w.fail("liveness", "%s: %v", when, err)
	}
}

// addresses returns those of the brokers of the first start.
func (w *world) addresses() (all []string) {
	for _, id := range w.brokers {
		all = append(all, w.machines[id-1].name+":9092")
	}
	return all
}

func (w *world) clientOptions() workload.Options {
	o := workload.Options{
		Clients: w.plan.Clients, Connect: []kgo.Opt{kgo.Dialer(w.clientDialer()), kgo.SeedBrokers(w.addresses()...), kgo.WithHooks(w)}, Brokers: w.brokers,
		Pace: w.plan.Pace, Backoff: w.plan.Backoff, Seed: w.plan.Seed, Log: logWriter{w, "client"}, Verbose: w.Verbose, Created: w.metadata.created,
		WrongClocks: w.plan.HasWrongClocks(),
	}
	if w.bucket != nil {
		o.Tiered = w.plan.Bucket.Tiered
	}
	return o
}

// OnBrokerRead is franz-go's hook for a response.
func (w *world) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		w.result.Requests++
	}
}

// latency draws the delay of a packet.
func (w *world) latency(from, to string) time.Duration {
	w.trace(from)
	if w.slowLinks[from] || w.slowLinks[to] {
		return w.upTo(300 * time.Millisecond)
	}
	if w.mirror != nil && w.mirror.isLink(from, to) {
		return w.around(w.plan.Mirror.Latency)
	}
	return w.around(w.plan.NetLatency)
}

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.rand.Int64N(int64(d))) }

// around draws a time near usual, and rarely a much longer one.
func (w *world) around(usual time.Duration) time.Duration {
	if w.rand.IntN(100) == 0 {
		return w.upTo(30 * usual)
	}
	return usual/2 + w.upTo(usual)
}

// trace adds the present time and a place to the hash of the run (FNV-1a).
func (w *world) trace(place string) {
	const prime = 1099511628211
	hash := (w.result.Trace ^ uint64(time.Since(w.began))) * prime
	for i := range len(place) {
		hash = (hash ^ uint64(place[i])) * prime
	}
	w.result.Trace = hash
}

// fail ends the run. The first violation counts.
func (w *world) fail(name, format string, args ...any) {
	if w.result.Violated == "" {
		w.result.Violated, w.result.Detail = name, fmt.Sprintf(format, args...)
		for _, m := range w.machines {
			if m.unrepaired != "" {
				w.result.Detail += fmt.Sprintf(" (on %s: %s)", m.name, m.unrepaired)
			}
		}
		w.logf("VIOLATED %s: %s", name, w.result.Detail)
		w.end()
	}
}

func (w *world) logf(format string, args ...any) {
	if w.isMirror() {
		format = "mirror: " + format
	}
	fmt.Fprintf(logWriter{w, "sim"}, format+"\n", args...)
}

// logWriter writes lines to the log of the run, each with its time and source.
type logWriter struct {
	world  *world
	source string
}

// machine returns the source of a node's log.
func (l logWriter) machine() *machine {
	return l.world.machines[slices.IndexFunc(l.world.machines, func(m *machine) bool { return m.name == l.source })]
}

func (l logWriter) Write(line []byte) (int, error) {
	_, err := fmt.Fprintf(l.world.Log, "%9.4f %s %s", time.Since(l.world.began).Seconds(), l.source, line)
	if l.source == "sim" { // its report of a violation may quote a node's line
		return len(line), err
	}
	if l.world.ledger != nil && bytes.Contains(line, []byte("remedy=")) {
		l.world.messages = append(l.world.messages, message{l.machine(), string(bytes.TrimSpace(line))})
	}
	if bytes.Contains(line, []byte("a hanging transaction")) {
		l.world.fail("hanging-transaction", "%s: %s", l.source, line) // the node ends it, which would hide its cause
	}
	if bytes.Contains(line, []byte("runs on an older copy")) {
		m := l.machine()
		m.reach("older-copy-noticed")
		m.check("M2", m.restored || m.damaged, "%s takes its own folder for a copy", m.name)
	}
	if bytes.Contains(line, []byte("found a damaged file")) {
		m := l.machine()
		m.reach("repair-reported")
		m.checkBlame(string(bytes.TrimSpace(line)))
	}
	if bytes.Contains(line, []byte("the balancer moves a partition")) {
		gone := bytes.Contains(line, []byte(placement.BrokerGone))
		l.world.reach(map[bool]string{true: "balancer-replaced-gone", false: "balancer-evened-out"}[gone])
	}
	if bytes.Contains(line, []byte("cordoned.log.dirs")) {
		l.world.reach("wrong-config-stored")
	}
	if l.world.isMirror() && bytes.Contains(line, []byte("the source has other records")) {
		l.world.mirror.checkDiverged(string(line))
	}
	return len(line), err
}
