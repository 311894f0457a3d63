package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/client/delaystart"
	"ottla/internal/client/display"
	"ottla/internal/client/sites"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// Options say how to reach a cluster, and what may change there.
type Options struct {
	Client *kgo.Client
	// Registry is called only if schemas are needed.
	Registry func() (*sr.Client, error)
	// Timeout is how long the cluster may take for one change.
	Timeout time.Duration
	// Self is the user that Client logs in as, if any.
	Self string
	// HasPassword tells whether a user has a password, or why it cannot know.
	HasPassword func(ctx context.Context, user, mechanism, password string) (bool, error)
	// Resize changes the replication factor of a topic. Unattended needs none.
	Resize func(ctx context.Context, topic string, replicas int, dryRun bool) error

	// Progress is told how many things of a kind, such as "subject", are done. It may be nil.
	Progress func(done, total int, kind string)

	// Prune deletes what a section of the manifest does not list.
	Prune bool
	// PrunePrefixes, if there are any, limit that to the names that begin with one of them.
	PrunePrefixes []string
	// ResetPasswords sets the passwords, and the logins of mirrors, without comparing them.
	ResetPasswords bool
	// Unattended is set by Startup.
	Unattended bool
	// Brokers is how many must run before Startup creates a topic, so that each gets its share.
	Brokers int
}

// counted iterates over items, and reports the progress.
func counted[T any](o Options, kind string, items []T) iter.Seq[T] {
	return func(yield func(T) bool) {
		report := o.Progress
		if report == nil {
			report = func(int, int, string) {}
		}
		defer report(len(items), len(items), kind)
		for i, item := range items {
			report(i, len(items), kind)
			if !yield(item) {
				return
			}
		}
	}
}

// The actions of a Change.
const (
	Create = "create"
	Update = "update"
	Delete = "delete"
)

// Change is one difference between manifest and cluster.
type Change struct {
	Action  string   `json:"action"`
	Kind    string   `json:"kind"`
	Name    string   `json:"name"`
	Details []string `json:"details,omitempty"`
	// Warning names a consequence that cannot be undone.
	Warning string `json:"warning,omitempty"`
	// Deletions estimates the records that the change gives up.
	Deletions client.Deletions `json:"deletions,omitempty"`
	Done      bool             `json:"done"`
	Error     *client.Problem  `json:"error,omitempty"`
}

func (c *Change) String() string { return c.Action + " " + c.Kind + " " + printable(c.Name) }

// Lines describes a change for a reader.
func (c *Change) Lines() []string {
	lines := append([]string{c.String()}, c.Details...)
	if c.Warning != "" {
		lines = append(lines, "WARNING: "+c.Warning)
	}
	lines = append(lines, c.Deletions.Lines()...)
	if c.Error != nil {
		lines = append(lines, "REFUSED: "+c.Error.String())
	}
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	return lines
}

func printable(text string) string { return display.Printable(text) }

// Plan has the changes in the order of their execution.
type Plan struct {
	Changes []*Change `json:"changes"`
	// Unlisted is the number of things that pruning would delete.
	Unlisted int      `json:"unlisted"`
	Warnings []string `json:"warnings"`
	// PlanWarnings name the records that the changes put at risk.
	PlanWarnings client.Warnings `json:"-"`

	options  Options
	manifest *Manifest
	steps    []step
	brokers  func() brokers                  // reads them at the first call
	defaults func() (client.Defaults, error) // the same
	mirrors  func() ([]link.Status, error)   // the same
	checks   func() []*mirrorCheck           // the same
	proposal client.Proposal
	// existing has, for each of keptKinds, the names that a pattern of Keep could match.
	existing map[string][]string
	// hasTopics is false for a new cluster, where no change can delete records.
	hasTopics bool
	// skipped are the entries that a start has not brought into effect.
	skipped []string
	// missingDenials has the principals of the denials that a start has not created.
	missingDenials []string
}

// step is a request that makes one or more changes. Making them twice does no harm.
type step struct {
	changes []*Change
	phase   phase
	section string
	denials []string // the principals of the denials that it creates
	// run with dryRun only validates, as far as the cluster can.
	run func(ctx context.Context, dryRun bool) error
}

// phase orders the steps, so that a run may end after any of them. What keeps records or access
// comes first, nothing is deleted before its replacement exists, and the caller loses no access
// before the end.
type phase int

const (
	changingPolicies phase = iota // see comparePolicies
	raisingDefaults               // see splitDefaults
	creatingACLs                  // before the users that they limit
	precedingTargets              // of new delay topics, which an existing target could refuse
	building
	growing          // adding replicas takes long
	followingTargets // of delay topics that need their target as the plan leaves it
	loweringTopics
	loweringDefaults
	removingReplicas
	firstPolicies
	creatingRiskyACLs // those that may lock the caller out
	deleting
	changingOwnPassword
	revoking
)

// NewPlan compares a manifest with the cluster, and lets the cluster validate each change.
func NewPlan(ctx context.Context, m *Manifest, o Options) (*Plan, error) {
	if o.Prune && m.unread != "" {
		return nil, &client.InputError{Err: fmt.Errorf("nothing is pruned, because these files were not read: %s. "+
			"Rename them to NAME.yaml, name them with -f, or move them out of the folder", printable(m.unread))}
	}
	if err := m.Keep.check(); err != nil {
		return nil, &client.InputError{Err: err}
	}
	p, err := compare(ctx, m, o)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(p.checkPrefixes(), p.checkKept()); err != nil {
		return nil, &client.InputError{Err: err}
	}
	p.validate(ctx)
	p.estimate(ctx)
	return p, ctx.Err()
}

// estimate sets PlanWarnings. It adds each topic's loss to the change that causes it: its own, or that of the defaults.
func (p *Plan) estimate(ctx context.Context) {
	causes := map[string]*Change{} // by topic; "" for all others
	for _, c := range p.Changes {
		if c.Warning != mayDeleteRecords && c.Warning != deletesTopic {
			continue
		}
		if c.Kind == "topic" {
			causes[c.Name] = c
		} else {
			causes[""] = c
		}
	}
	var deletions client.Deletions
	p.PlanWarnings, deletions = p.proposal.Estimate(ctx, p.options.Client, delaystart.PauseWarnings)
	if len(causes) == 0 {
		return
	}
	for _, d := range deletions {
		if c := cmp.Or(causes[d.Topic], causes[""]); c != nil {
			c.Deletions = append(c.Deletions, d)
		} else {
			p.warnf("%s", strings.Join(client.Deletions{d}.Lines(), "; "))
		}
	}
}

// validate ends when the cluster does not answer, or each step would wait for its timeout.
func (p *Plan) validate(ctx context.Context) {
	for s := range counted(p.options, "check", p.steps) {
		err := s.run(ctx, true)
		if err == nil {
			continue
		}
		s.fail(err)
		_, unreachable := errors.AsType[net.Error](err)
		if code := s.changes[0].Error.Code; unreachable || code == "REQUEST_TIMED_OUT" || code == "NOT_CONTROLLER" {
			return
		}
	}
}

func newPlan(ctx context.Context, m *Manifest, o Options) *Plan {
	p := &Plan{
		Changes: []*Change{}, Warnings: []string{}, options: o, manifest: m,
		brokers:        sync.OnceValue(func() brokers { return readBrokers(ctx, o) }),
		defaults:       sync.OnceValues(func() (client.Defaults, error) { return readDefaults(ctx, o) }),
		mirrors:        sync.OnceValues(func() ([]link.Status, error) { return sites.DescribeMirrors(ctx, o.Client) }),
		proposal:       client.Proposal{Topics: map[string]client.ConfigChange{}, Partitions: map[string]int{}, Replicas: map[string]int{}},
		existing:       map[string][]string{},
		missingDenials: slices.Clone(m.rejected.denials),
	}
	p.checks = sync.OnceValue(p.mirrorChecks)
	if m.unread != "" {
		p.warnf("files that are hidden or do not end in .yaml or .yml are not read: %s", m.unread)
	}
	return p
}

func compare(ctx context.Context, m *Manifest, o Options) (*Plan, error) {
	p := newPlan(ctx, m, o)
	for _, s := range sections {
		if err := p.compareSection(ctx, s); err != nil {
			return nil, err
		}
	}
	p.sortSteps()
	return p, nil
}

func (p *Plan) compareSection(ctx context.Context, s sectionType) error {
	if !s.listed(p.manifest) {
		return nil
	}
	first := len(p.steps)
	if err := s.compare(p, ctx); err != nil {
		p.steps = p.steps[:first]
		return fmt.Errorf("reading the %s: %w", s.name, err)
	}
	for i := first; i < len(p.steps); i++ {
		p.steps[i].section = s.name
	}
	return nil
}

func (p *Plan) sortSteps() {
	slices.SortStableFunc(p.steps, func(a, b step) int { return cmp.Compare(a.phase, b.phase) })
	for _, s := range p.steps {
		p.Changes = append(p.Changes, s.changes...)
	}
}

// add plans one change. Without Prune a deletion is only counted.
func (p *Plan) add(c Change, run func(ctx context.Context, dryRun bool) error) {
	switch {
	case c.Action != Delete:
		p.addAt(building, c, run)
	case p.prunes():
		p.addAt(deleting, c, run)
	}
}

func (p *Plan) addAt(when phase, c Change, run func(ctx context.Context, dryRun bool) error) {
	p.steps = append(p.steps, step{changes: []*Change{&c}, phase: when, run: run})
}

// prunes tells whether to delete one unlisted thing, and counts it if not.
func (p *Plan) prunes() bool {
	if !p.options.Prune {
		p.Unlisted++
	}
	return p.options.Prune
}

// owns tells whether pruning reaches a name. What has none, such as the cluster, is in no prefix.
func (p *Plan) owns(name string) bool {
	prefixes := p.options.PrunePrefixes
	return len(prefixes) == 0 || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// checkPrefixes keeps the files of one team from deleting all topics of another.
func (p *Plan) checkPrefixes() error {
	for _, prefix := range p.options.PrunePrefixes {
		within := func(name string) bool { return strings.HasPrefix(name, prefix) }
		if listed := p.manifest.TopicNames(); len(listed) > 0 && !slices.ContainsFunc(listed, within) && slices.ContainsFunc(p.proposal.DeletedTopics, within) {
			return fmt.Errorf("none of the listed topics begins with %s, so all that do would be deleted. Check the files and the prefix, or use 'ottla topic delete'", printable(prefix))
		}
	}
	return nil
}

// refuse plans a change that is impossible.
func (p *Plan) refuse(c Change, reason string) {
	p.add(c, func(context.Context, bool) error { return errors.New(reason) })
}

func (p *Plan) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, printable(fmt.Sprintf(format, args...)))
}

// skipf is warnf for what an operator must learn of also after a start.
func (p *Plan) skipf(format string, args ...any) {
	if p.options.Unattended {
		p.skipped = append(p.skipped, printable(fmt.Sprintf(format, args...)))
	} else {
		p.warnf(format, args...)
	}
}

// unvalidated adapts a request that has no dry run.
func unvalidated(run func(context.Context) error) func(context.Context, bool) error {
	return func(ctx context.Context, dryRun bool) error {
		if dryRun {
			return nil
		}
		return run(ctx)
	}
}

func (s step) finish() {
	for _, c := range s.changes {
		c.Done = true
	}
}

func (s step) fail(err error) {
	problem := client.NewProblem(err, "")
	if r, ok := errors.AsType[refusal](err); ok {
		problem = r.Problem
	}
	for _, c := range s.changes {
		c.Error = problem
	}
}

// refusal is the problem of an item as an error.
type refusal struct{ *client.Problem }

func (r refusal) Error() string { return r.String() }

func isRefusal(err error, code *kerr.Error) bool {
	r, is := errors.AsType[refusal](err)
	return is && r.Code == code.Message
}

func errorOf(p *client.Problem) error {
	if p == nil {
		return nil
	}
	return refusal{p}
}

// Err returns the error of the first change that is refused or has failed.
func (p *Plan) Err() error {
	for _, c := range p.Changes {
		if c.Error != nil {
			return fmt.Errorf("cannot %s: %s", c, printable(c.Error.String()))
		}
	}
	return nil
}

// Execute makes the changes, unless one is refused. It stops at the first that fails.
func (p *Plan) Execute(ctx context.Context) error {
	if err := p.Err(); err != nil || len(p.steps) == 0 {
		return err
	}
	for s := range counted(p.options, "step", p.steps) {
		if err := s.runWithinQuota(ctx, p.options.Timeout); err != nil {
			if ctx.Err() != nil {
				err = errors.New("the run was interrupted, so this change may have been made: the next run does the rest")
			}
			s.fail(err)
			return p.Err()
		}
		s.finish()
	}
	return p.confirm(ctx)
}

// runWithinQuota waits for the caller's controller_mutation_rate, as Kafka's admin client does.
func (s step) runWithinQuota(ctx context.Context, timeout time.Duration) error {
	const pause = 250 * time.Millisecond
	for waited := time.Duration(0); ; waited += pause {
		err := s.run(ctx, false)
		if !isRefusal(err, kerr.ThrottlingQuotaExceeded) || waited >= timeout || !xsync.Sleep(ctx, pause) {
			return err
		}
	}
}

// confirm waits until the cluster shows the changes: brokers learn of them a little later.
func (p *Plan) confirm(ctx context.Context) error {
	o := p.options
	o.ResetPasswords = false
	notMade := map[string]bool{}
	for _, c := range p.Changes {
		notMade[c.String()] = notMade[c.String()] || !c.Done
		if c.Action == Create && c.Kind == "topic" && !c.Done { // a mirror may create it meanwhile
			notMade[(&Change{Action: Update, Kind: c.Kind, Name: c.Name}).String()] = true
		}
	}
	pauses, expired := xsync.Backoff{First: 10 * time.Millisecond, Max: o.Timeout}, time.After(o.Timeout)
	for pause := pauses.First; ; pause = pauses.After(pause) {
		rest, err := compare(ctx, p.manifest, o)
		if err != nil { // the changes may have ended the caller's access
			p.warnf("the changes were accepted, but could not be read back: %s", client.Explain(err))
			return nil
		}
		rest.Changes = slices.DeleteFunc(rest.Changes, func(c *Change) bool { return notMade[c.String()] })
		if len(rest.Changes) == 0 {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		case <-expired:
			return fmt.Errorf("the changes were accepted, but a new plan would still %s. Check whether something else changes it", rest.Changes[0])
		}
	}
}
