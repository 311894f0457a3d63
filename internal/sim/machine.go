package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/broker"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/sim/plan"
	"ottla/internal/testkit/memnet"
	"ottla/internal/testkit/workload"
	"ottla/internal/vfs"
)

// machine is a host with a disk and a clock. It runs one node at a time.
type machine struct {
	*world
	id                int32
	name, roles       string
	broker, voter     bool
	disk              disk
	wiped, damaged    bool          // at any time of the run
	restored, removed bool          // by the operator
	unrepaired        string        // the damage that it must repair now
	disturbedTo       time.Time     // the end of its last fault
	superseded        bool          // it has the disk of a voter from before a recovery
	skew              time.Duration // of the wall clock
	raftOdds          int           // one of so many raft messages is lost, one doubled, one overtaken; 0 none
	unfetchedTo       time.Time     // until then no follower's Fetch leaves for it
	formerEpoch       int64         // the broker epoch before the present one
	demotions         int           // in the whole run
	demotedAt         time.Time
	awaitsElection    bool              // its hold has ended, and it has not led since
	process           *process          // nil while the node is down
	keptDown          int               // by so many faults
	own               map[string]string // settings that differ from the plan's
	mishaps
}

// process is one life of a node.
type process struct {
	id             int
	host           *memnet.Host
	node           *broker.Node // nil until it has started
	stopping       bool
	stoppedCleanly bool
	// points is its last report on the bucket, which is due again at nextReport.
	points     *health.Points
	nextReport time.Time
	// hadDiskFault excuses a node that ends by itself.
	hadDiskFault bool
	image        *metadata.Image // the last one that it applied
	registered   *metadata.Image // the first one with the newest registration of its broker
	replicas     map[partitionID]*replicaView
	// joinedISR asks for an inspection, before the replica can catch up.
	joinedISR chan struct{}
}

func (w *world) addMachines() {
	for _, roles := range w.plan.Roles {
		if m := w.addMachine(roles); m.broker {
			w.brokers = append(w.brokers, m.id)
		}
	}
}

func (w *world) addMachine(roles string) *machine {
	id := int32(len(w.machines) + 1)
	m := &machine{
		world: w, id: id, name: fmt.Sprint(w.prefix, id), disk: disk{mem: vfs.NewMem()},
		roles: roles, broker: strings.Contains(roles, "broker"), voter: strings.Contains(roles, "controller"),
		own: map[string]string{}, mishaps: mishaps{hurt: map[string]bool{}},
	}
	if w.plan.Volume != nil {
		m.disk.volume = newVolume(w.plan.Volume.Uncounted)
	}
	w.machines = append(w.machines, m)
	return m
}

// present returns the machines that the operator has not removed.
func (w *world) present() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.removed })
}

func (m *machine) config() (*config.Broker, error) {
	var voters, listeners []string
	for _, other := range m.present() {
		if other.voter {
			voters = append(voters, fmt.Sprintf("%d@%s:9093", other.id, other.name))
		}
	}
	if m.broker {
		listeners = append(listeners, "PLAINTEXT://"+m.name+":9092")
	}
	if m.voter {
		listeners = append(listeners, "CONTROLLER://"+m.name+":9093")
	}
	settings := map[string]string{
		"node.id": strconv.Itoa(int(m.id)), "process.roles": m.roles, "broker.rack": fmt.Sprint("rack", m.id%3),
		"listeners": strings.Join(listeners, ","), "controller.listener.names": "CONTROLLER", "controller.quorum.voters": strings.Join(voters, ","),
		"log.dirs": dataDir, "ottla.journal.bytes": "262144",
		"ottla.http.listener": "none", "ottla.disk.reserve.bytes": "131072", plan.WriteBuffer: "0", "log.cleaner.dedupe.buffer.size": "2097152",
		"initial.broker.registration.timeout.ms": "600000",
		// Connections pile up behind a stalled disk. The overlay's maps hold only some hundred of them.
		"listener.name.plaintext.max.connections": "500",
	}
	maps.Copy(settings, workload.Settings(min(3, len(m.brokers))))
	if len(m.brokers) == 1 { // the internal topics grow with the cluster
		maps.DeleteFunc(settings, func(key, _ string) bool {
			return strings.HasSuffix(key, ".replication.factor") || strings.HasSuffix(key, ".min.isr") || key == "min.insync.replicas"
		})
	}
	if m.plan.Volume != nil { // a journal without a setting grows with the load
		delete(settings, "ottla.journal.bytes")
		delete(settings, plan.WriteBuffer)
	}
	if m.rebuilt { // restored members keep their partitions for one session
		settings["group.share.min.session.timeout.ms"], settings["group.share.session.timeout.ms"] = "6000", "6000"
	}
	if slices.Contains(m.plan.Clients, workload.Configurer) { // only its dynamic default keeps the records
		settings["log.retention.ms"] = "3000"
	}
	maps.Copy(settings, m.plan.Settings)
	maps.Copy(settings, m.own)
	return config.Load(config.Sources{Flags: settings})
}

func (m *machine) logDirs() []string {
	return strings.Split(cmp.Or(m.own["log.dirs"], m.plan.Settings["log.dirs"], dataDir), ",")
}

// settings returns the configuration of any node.
func (w *world) settings() *config.Broker {
	cfg, err := w.present()[0].config()
	if err != nil {
		panic(err) // the plan is wrong
	}
	return cfg
}

// start starts a node, unless one runs or a fault keeps the machine down.
func (m *machine) start() {
	if m.process != nil || m.keptDown > 0 {
		return
	}
	m.processes++
	p := &process{id: m.processes, image: metadata.Empty(), replicas: map[partitionID]*replicaView{}, hadDiskFault: m.disk.full, joinedISR: make(chan struct{}, 1)}
	m.process, p.host = p, m.net.Host(m.name)
	m.logf("%s starts", m.name)
	go func() {
		m.Enter(p.id)
		err := m.serve(p)
		m.Enter(0)
		m.exited(p, err)
	}()
}

// serve is the main function of a process.
func (m *machine) serve(p *process) error {
	cfg, err := m.config()
	if err != nil {
		return err
	}
	if m.mayStartAlone() {
		m.skew = 0 // a node that starts alone cannot tell a wrong clock from a long stop
	}
	started := time.Now()
	p.node, err = broker.Start(context.Background(), cfg, broker.Env{
		Now: func() time.Time { return time.Now().Add(m.skew) }, Elapsed: func() time.Duration { return time.Since(started) },
		FS: m.mount(), DiskWork: m.disk.volume.counter, Listen: p.host.Listen, Dial: m.dialer(p), Resolve: p.host.Resolve, Hostname: p.host.Hostname,
		Seed: m.rand.Uint64(), Log: m.logger(), Bucket: m.store(),
		Applied: func(img *metadata.Image, _ *metadata.Delta) { m.metadata.applied(m, p, img) },
	})
	if err != nil {
		return err
	}
	m.logf("%s has started", m.name)
	if m.plan.Profile != plan.Recovery { // there, committed records and metadata may be lost
		go m.inspect(p)
	}
	return p.node.Wait()
}

func (m *machine) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter{m.world, m.name}, &slog.HandlerOptions{ReplaceAttr: dropTime}))
}

func dropTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// exited starts a node again after a second, as a supervisor does.
func (m *machine) exited(p *process, err error) {
	m.logf("%s has ended: %v", m.name, err)
	switch {
	case p.stopping:
		p.stoppedCleanly = err == nil && !p.hadDiskFault
	case m.plan.Profile == plan.Recovery && (m.damaged || m.superseded): // the operator must act
		m.messages = append(m.messages, message{m, fmt.Sprint(err)})
	case m.superseded && errors.Is(err, raft.ErrSuperseded):
		m.superseded = false
		m.replaceDisk()
	case m.restored && errors.Is(err, raft.ErrOutdated):
	case m.unrepaired != "": // a repair may need a restart. Endless restarts miss the time for the repair
		m.reach("victim-ended")
	case p.hadDiskFault:
		m.reach("node-gave-up")
	default:
		m.fail("node-ended", "%s ended without a fault of its disk: %v", m.name, err)
	}
	m.kill()
	time.AfterFunc(time.Second, m.start)
}

// kill ends the process at once. Its goroutines never run again.
func (m *machine) kill() {
	if p := m.process; p != nil {
		m.process = nil
		m.Freeze(p.id, true)
		p.host.Kill()
	}
}

// stop begins a controlled shutdown. A node that has not started yet is killed.
func (m *machine) stop() {
	p := m.process
	if p == nil || p.node == nil {
		m.kill()
		return
	}
	p.stopping = true
	go func() {
		m.Enter(p.id)
		_ = p.node.Close() // serve returns the same error
	}()
}

// losePower kills the process and leaves a random part of what was not durable.
// If the nodes acknowledge from the page cache, only the lossy one loses data.
func (m *machine) losePower(seed uint64) {
	if p := m.process; p != nil {
		m.process = nil
		m.Freeze(p.id, true)
		p.host.PowerOff()
	}
	if m.plan.Durable() || m.lossy() {
		m.disk.mem = m.disk.mem.CrashClone(vfs.CrashOptions{Seed: seed, KeepProbability: []float64{0, 0, 0.5, 0.9}[seed%4]})
	}
}

// lossy reports whether the cluster must survive that this machine loses data.
func (m *machine) lossy() bool { return len(m.plan.Roles) > 1 && int(m.id) == m.plan.Lossy }

// keepDown prevents a start until the returned function is called.
func (m *machine) keepDown() (release func()) {
	m.keptDown++
	return func() {
		m.keptDown--
		m.start()
	}
}

// mayStartAlone tells whether a node of this run may be the only voter at its start.
func (w *world) mayStartAlone() bool {
	return len(w.plan.Roles) == 1 || slices.ContainsFunc(w.plan.Operations, func(o plan.Operation) bool { return o.Kind == plan.Recover })
}
