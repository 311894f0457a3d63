package sim

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/datadir"
	"ottla/internal/health"
	"ottla/internal/sim/plan"
	"ottla/internal/storage/logfile"
)

const (
	// patience is how long the operator leaves the cluster to itself before each remedy.
	patience = 20 * time.Second
	// maxRemedies ends the work of an operator whose remedies do not help.
	maxRemedies   = 10
	acceptLossKey = "ottla.repair.accept.loss"
	acceptLoss    = acceptLossKey + "=true"
)

// remedy is what the operator does if a message has some words. m is the node that the message is about, or nil.
type remedy struct {
	name, words string
	follow      func(w *world, m *machine)
}

// remedies are in the order in which the operator tries them. It knows only what health and the nodes say.
var remedies = []remedy{
	{"move-metadata", "has replaced the quorum of this node", func(_ *world, m *machine) { m.restartAfter(m.loseMetadata) }},
	{"give-up-journal", "rename " + logfile.JournalNeededFile, func(_ *world, m *machine) { m.restartAfter(m.giveUpJournals) }},
	{"recover-quorum", "run 'ottla quorum recover'", (*world).recoverOnBest},
	{"end-accept-loss", "Restart it without " + acceptLossKey, func(_ *world, m *machine) { m.restartAfter(func() { delete(m.own, acceptLossKey) }) }},
	{"elect-unclean", "ottla cluster elect --unclean", (*world).electUnclean},
	{"accept-loss", acceptLoss, func(_ *world, m *machine) { m.restartAfter(func() { m.own[acceptLossKey] = "true" }) }},
}

// message is a finding of health, a line of a node's log, or the error with which a node has ended.
type message struct {
	about *machine
	text  string
}

// attend follows remedies until goal returns nil. It returns the error of goal when no remedy is left.
func (w *world) attend(goal func(context.Context) error) error {
	for followed, idle := 0, 0; ; {
		err := w.waitFor(goal)
		if err == nil || followed == maxRemedies || idle == 2 {
			return err
		}
		w.logf("the operator sees: %v", err)
		if w.followRemedy() {
			followed, idle = followed+1, 0
		} else {
			idle++
		}
	}
}

// waitFor tries a goal for as long as the operator's patience lasts. Only the messages of that time count afterwards.
func (w *world) waitFor(goal func(context.Context) error) error {
	w.messages = nil
	for began, pause := time.Now(), prompt; ; pause = min(2*pause, 4*time.Second) {
		if err := goal(context.Background()); err == nil || time.Since(began) > patience {
			return err
		}
		time.Sleep(pause)
	}
}

// followRemedy follows the first remedy that a message names.
func (w *world) followRemedy() bool {
	messages := w.readMessages()
	for _, r := range remedies {
		for _, said := range messages {
			inForce := r.words == acceptLoss && said.about != nil && said.about.own[acceptLossKey] != ""
			if strings.Contains(said.text, r.words) && !inForce {
				w.logf("REMEDY %s, after: %s", r.name, said.text)
				w.result.Coverage["remedy:"+r.name]++
				r.follow(w, said.about)
				return true
			}
		}
	}
	return false
}

// readMessages returns the findings of health, and what the nodes that do not get through their start have said.
func (w *world) readMessages() []message {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	var report health.Report
	err := w.withClient(func(ctx context.Context, cl *kgo.Client) (err error) {
		report, err = client.CheckHealth(ctx, cl, health.AnyNode)
		return err
	})(ctx)
	if err != nil {
		w.logf("health fails: %v", err)
	}
	messages := slices.DeleteFunc(slices.Clone(w.messages), func(said message) bool { return said.about.process != nil && said.about.process.node != nil })
	for _, f := range slices.Concat(report.Problems, report.Warnings) {
		w.logf("health: %v", f)
		said := message{text: f.String()}
		if f.Node != nil {
			said.about = w.machines[*f.Node-1]
		}
		messages = append(messages, said)
	}
	return messages
}

// restartAfter stops the node for some work.
func (m *machine) restartAfter(work func()) {
	m.halt(plan.Operation{Kind: plan.Stop})
	work()
	m.resume()
}

// giveUpJournals renames the marker in each log dir that has lost its journal.
func (m *machine) giveUpJournals() {
	m.disk.mem = m.copyDisk()
	for _, dir := range m.logDirs() {
		state, err := logfile.ReadJournalState(m.disk.mem, dir)
		if err == nil && state.Missing() {
			err = errors.Join(m.disk.mem.Rename(path.Join(dir, logfile.JournalNeededFile), path.Join(dir, logfile.RecordsLostFile)), m.disk.mem.SyncDir(dir))
		}
		if err != nil {
			m.fail("operator", "%v", err)
		}
	}
}

// electUnclean is 'ottla cluster elect --unclean --execute'.
func (w *world) electUnclean(*machine) {
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	err := w.withClient(func(ctx context.Context, cl *kgo.Client) error {
		elections, err := client.PlanElections(ctx, cl, nil, true)
		for _, t := range w.ledger {
			t.elected = t.elected || slices.ContainsFunc(elections, func(e client.Election) bool { return e.Topic == t.name })
		}
		client.Elect(ctx, cl, elections, true)
		w.logf("the elections: %+v", elections)
		return err
	})(ctx)
	if err != nil {
		w.logf("the elections fail: %v", err)
	}
}

// recoverOnBest stops all nodes, and runs 'ottla quorum recover' on the one that the command's plans
// recommend: with intact metadata, and then with the newest.
func (w *world) recoverOnBest(*machine) {
	w.step(plan.Operation{Kind: plan.Stop, Node: plan.All})
	var survivor *machine
	var best *datadir.Recovery
	for _, m := range w.machines {
		if m.away {
			continue
		}
		r, err := m.tryRecovery(false)
		w.logf("the plan of a recovery on %s: %+v, %v", m.name, r, err)
		if err == nil && (best == nil || cmp.Or(cmp.Compare(min(len(best.Damage), 1), min(len(r.Damage), 1)), cmp.Compare(r.Epoch, best.Epoch), cmp.Compare(r.Offset, best.Offset)) > 0) {
			survivor, best = m, r
		}
	}
	if survivor != nil {
		survivor.runRecovery(true)
		for _, m := range w.machines {
			m.superseded = m != survivor
		}
		survivor.resume()
		time.Sleep(5 * time.Second)
	}
	w.startPresent()
}
