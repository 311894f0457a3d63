package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

const groupGrammar = `With -g GROUP the command joins that consumer group. The members share the partitions,
and each continues at the committed offsets. Records are committed after they were
printed, so an interrupt loses nothing. -o sets where to begin in a partition without
a committed offset: beginning, end or @TIME. With --group-protocol consumer the broker
assigns the partitions (KIP-848). The command also commits the records that --filter
leaves out. It stops if it cannot evaluate the filter for a record.`

// groupReading is a reading whose partitions are assigned by a consumer group. The
// client calls assigned and revoked only while the reader polls
// (kgo.BlockRebalanceOnPoll), so the fields need no lock. The reader must not access
// them between AllowRebalance and the end of a poll.
type groupReading struct {
	*reading
	flags *consumeFlags
	// plans holds the assigned partitions. Those that have not reached their bound are
	// also in Left, and stay there from their revocation to the next assignment.
	plans map[client.Partition]*fetch.Range
	// bounds holds the readable ranges at the start of the command. It stays empty if the
	// command reads without an end.
	bounds map[client.Partition]*fetch.Range
	// began holds the group's offsets at the start of the command.
	began     kadm.OffsetResponses
	given     bool // partitions were assigned at least once
	idlePolls int  // in a row
	// lag is the group's at the last call of limitWait, and progressed is when it last fell.
	lag        int64
	progressed time.Time
}

// idlePollsBeforeNote outlasts group.initial.rebalance.delay.ms and a heartbeat interval.
const idlePollsBeforeNote = 10

// noteIdle says once what a member waits for, when it has been stalled for a while.
func (r *groupReading) noteIdle(stalled bool, what string) {
	r.idlePolls++
	if !stalled {
		r.idlePolls = 0
	} else if r.idlePolls == idlePollsBeforeNote {
		r.app.Notef("ottla: group %s: waiting for %s", r.flags.group, what)
	}
}

// limitWait fails if a member has been idle for too long, and the other members have not reduced the lag either.
func (r *groupReading) limitWait(lag int64, what string) error {
	if lag < r.lag || r.idlePolls <= 1 || r.progressed.IsZero() {
		r.progressed = time.Now()
	}
	r.lag = lag
	if time.Since(r.progressed) < r.StallLimit() {
		return nil
	}
	return fmt.Errorf("the result is incomplete: group %s has made no progress for %s, while the command waited for %s. See 'ottla group describe %s', or raise --timeout", r.flags.group, config.FormatDuration(r.StallLimit()), what, r.flags.group)
}

// leaveLimit is the timeout for leaving the group after an interrupt.
const leaveLimit = 5 * time.Second

func (a *App) runGroup(ctx context.Context, f *consumeFlags, topics []string, what client.Span, format formatter) error {
	opts, err := f.groupOptions(topics, what)
	if err != nil {
		return usage(err)
	}
	r := &groupReading{flags: f, plans: map[client.Partition]*fetch.Range{}}
	if err := r.findBounds(ctx, topics, what); err != nil {
		return err
	}
	opts = append(opts, kgo.OnPartitionsAssigned(r.assigned), kgo.OnPartitionsRevoked(r.revoked), kgo.OnPartitionsLost(r.revoked))
	if f.filter.program != nil {
		a.Notef("ottla: group %s also commits the records that --filter leaves out", f.group)
		f.filter.unanswered = func(err error) error { // a misspelt field must not use up the group's records
			return fmt.Errorf("--filter could not be evaluated at %w. The record is not committed. Test for its fields with has()", err)
		}
	}
	r.reading = a.newReading(ctx, f, format)
	alive, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	cl, err := f.link.connect(ctx, append(opts, kgo.WithContext(alive))...)
	if err != nil {
		return err
	}
	defer cl.AllowRebalance() // Close polls once more, which blocks a leave that was abandoned
	defer cl.CloseAllowingRebalance()
	r.Client = cl
	r.Stop = func(p client.Partition) { cl.PauseFetchPartitions(map[string][]int32{p.Topic: {p.Number}}) }
	err = r.run(ctx)
	a.printed = true
	cl.AllowRebalance()
	leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveLimit)
	defer cancel()
	if left := cl.LeaveGroupContext(leaving); left != nil {
		abandon() // or Close would go on looking for the coordinator
		a.Notef("ottla: leaving group %s: %s", f.group, client.NewProblem(left, ""))
	}
	return r.finish(ctx, f, err)
}

// groupOptions are the client's options for a member of the group.
func (f *consumeFlags) groupOptions(topics []string, what client.Span) ([]kgo.Opt, error) {
	p, err := f.link.settings()
	if err != nil {
		return nil, err
	}
	if len(f.partitions) > 0 {
		return nil, errors.New("-g and -p exclude each other, because the group assigns the partitions")
	}
	if what.Until != (client.Position{}) && what.Until != client.AtEnd {
		return nil, errors.New("-g cannot stop at an offset, because other members may read the records before it")
	}
	opts := fetch.ReaderOptions(kgo.ConsumerGroup(f.group), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())
	switch {
	case what.From == client.AtStart, what.From.Kind == client.Stored:
		opts = append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	case what.From == client.AtEnd:
		opts = append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	case what.From.Kind == client.ByTime:
		opts = append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AfterMilli(what.From.N)))
	default:
		return nil, errors.New("with -g, -o must be beginning, end, stored or @TIME")
	}
	protocol, err := groupProtocol(flagOr(f.protocol, f.protocol != "", p["group.protocol"]))
	if err != nil {
		return nil, err
	}
	opts = append(opts, protocol...)
	if f.pattern {
		return append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics("^(?:"+strings.Join(topics, "|")+")$")), nil
	}
	return append(opts, kgo.ConsumeTopics(topics...)), nil
}

// groupProtocol returns the client options for one of the two group protocols. A
// classic member offers cooperative-sticky, plus range and round-robin for clients
// without it.
func groupProtocol(name string) ([]kgo.Opt, error) {
	switch strings.ToLower(name) {
	case "", client.ClassicGroup:
		return []kgo.Opt{kgo.Balancers(kgo.CooperativeStickyBalancer(), kgo.RangeBalancer(), kgo.RoundRobinBalancer())}, nil
	case client.ConsumerGroup:
		return []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())}, nil
	}
	return nil, fmt.Errorf("--group-protocol %s: neither classic nor consumer", name)
}

// findBounds records the current end offsets if the command must stop there.
func (r *groupReading) findBounds(ctx context.Context, topics []string, what client.Span) error {
	if what.Until != client.AtEnd {
		return nil
	}
	if what.From.Kind == client.Stored {
		what.From = client.AtStart
	}
	cl, err := r.flags.link.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	if r.bounds, err = r.flags.plan(ctx, cl, topics, what); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.flags.link.timeout)
	defer cancel()
	r.began, _ = kadm.NewClient(cl).FetchOffsets(ctx, r.flags.group) // without them, any offset counts as another member's progress
	return nil
}

func (r *groupReading) assigned(_ context.Context, cl *kgo.Client, partitions map[string][]int32) {
	cl.ResumeFetchPartitions(partitions) // may be paused from an earlier assignment
	maps.DeleteFunc(r.Left, func(p client.Partition, _ *fetch.Range) bool { return r.plans[p] == nil })
	for topic, numbers := range partitions {
		for _, number := range numbers {
			p := client.Partition{Topic: topic, Number: number}
			plan := fetch.Range{Until: -1, Unresolved: new(kgo.Offset)}
			if bound := r.bounds[p]; bound != nil {
				plan = *bound
			}
			r.plans[p], r.Left[p] = &plan, &plan
			r.given = true
		}
	}
}

func (r *groupReading) revoked(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	for topic, numbers := range partitions {
		for _, number := range numbers {
			delete(r.plans, client.Partition{Topic: topic, Number: number})
		}
	}
}

const awaitedAssignment = "an assignment of partitions; other members may have them all"

// run prints the records of the assigned partitions and commits them once they are
// written.
func (r *groupReading) run(ctx context.Context) error {
	for {
		fetches, idle := fetch.Poll(ctx, r.Client)
		if interrupted(ctx) {
			return nil
		}
		r.noteIdle(idle && len(r.plans) == 0, awaitedAssignment)
		for topic, offsets := range r.Client.CommittedOffsets() {
			for number, o := range offsets {
				r.resume(client.Partition{Topic: topic, Number: number}, o.Offset)
			}
		}
		if idle {
			if done, err := r.checkIdle(ctx); done || err != nil {
				return err
			}
		} else if err := r.errors(ctx, fetches); err != nil {
			return err
		}
		full, err := r.printAll(ctx, fetches)
		if err != nil {
			return err
		}
		if full || r.given && r.bounds != nil && len(r.Left) == 0 {
			return r.Incomplete()
		}
		r.Client.AllowRebalance()
	}
}

// resume lets a range that has had no record yet begin at the group's offset, unless that was deleted before.
func (r *groupReading) resume(p client.Partition, committed int64) {
	if plan, bound := r.Left[p], r.bounds[p]; plan != nil && bound != nil && plan.Next == bound.Next && committed >= bound.Start {
		began, _ := r.began.Lookup(p.Topic, p.Number)
		plan.Next, plan.Inherited = committed, plan.Movable && committed > max(bound.Next, began.At)
	}
}

// printAll prints the fetched records, flushes the output, and then commits.
// After an error it commits the records before the one that has failed.
func (r *groupReading) printAll(ctx context.Context, fetches kgo.Fetches) (full bool, err error) {
	full, err = r.Deliver(ctx, fetches)
	if flushed := r.out.Flush(); flushed != nil {
		return full, fmt.Errorf("printing records: %w", flushed)
	}
	var last []*kgo.Record
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		plan := r.plans[client.Partition{Topic: f.Topic, Number: f.Partition}]
		for i := len(f.Records) - 1; i >= 0 && plan != nil; i-- {
			if f.Records[i].Offset < plan.Resume() {
				last = append(last, f.Records[i])
				return
			}
		}
	})
	return full, errors.Join(err, r.commit(ctx, last))
}

// displaced lists the errors of a commit that arrived too late. The group has moved on
// without the member, which rejoins automatically.
var displaced = []error{kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.StaleMemberEpoch}

// commitPause is between two attempts to reach the coordinator.
const commitPause = 250 * time.Millisecond

// commit commits the last printed record of each partition. A concurrent rebalance is
// not an error: the partition's next owner reads the records again.
func (r *groupReading) commit(ctx context.Context, last []*kgo.Record) error {
	if len(last) == 0 {
		return nil
	}
	err := r.Client.CommitRecords(context.WithoutCancel(ctx), last...)
	// The client gives up at once if its search for the coordinator meets a dead broker. Only a broker's answer is final.
	notes, deadline := waitNotes{app: r.app}, time.Now().Add(r.flags.link.timeout)
	for err != nil && !errors.As(err, new(*kerr.Error)) && time.Now().Before(deadline) && xsync.Sleep(ctx, commitPause) {
		notes.say("group "+r.flags.group+": ", "waiting for its coordinator")
		err = r.Client.CommitRecords(context.WithoutCancel(ctx), last...)
	}
	switch {
	case err == nil:
		return nil
	case slices.ContainsFunc(displaced, func(d error) bool { return errors.Is(err, d) }):
		r.app.Notef("ottla: group %s: the records that were printed last are not committed, and may be delivered again: %s", r.flags.group, client.NewProblem(err, ""))
		return nil
	}
	return fmt.Errorf("group %s: committing: %s", r.flags.group, client.NewProblem(err, ""))
}

// refused lists the group errors that rejoining does not fix.
var refused = []error{
	kerr.InconsistentGroupProtocol, kerr.GroupMaxSizeReached, kerr.FencedInstanceID, kerr.UnreleasedInstanceID, kerr.InvalidGroupID,
	kerr.InvalidSessionTimeout, kerr.UnsupportedAssignor, kerr.GroupAuthorizationFailed, kerr.GroupIDNotFound, kerr.InvalidRegularExpression,
}

// errors returns an error if the client cannot recover from it. It only prints the
// others.
func (r *groupReading) errors(ctx context.Context, fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		var session *kgo.ErrGroupSession
		if !errors.As(e.Err, &session) {
			continue
		}
		if slices.ContainsFunc(refused, func(x error) bool { return errors.Is(session.Err, x) }) {
			return fmt.Errorf("group %s: %s", r.flags.group, client.NewProblem(session.Err, ""))
		}
		r.app.Notef("ottla: group %s: joining again: %s", r.flags.group, client.NewProblem(session.Err, ""))
	}
	return r.Check(ctx, fetches)
}

// checkIdle runs when a poll has brought nothing. done means that other members have read all that the command was to read.
func (r *groupReading) checkIdle(ctx context.Context) (done bool, _ error) {
	if r.given || r.bounds == nil {
		return false, r.dropEmpty(ctx)
	}
	if r.idlePolls < idlePollsBeforeNote {
		return false, nil
	}
	committed, err := kadm.NewClient(r.Client).FetchOffsets(ctx, r.flags.group)
	if err != nil { // the next idle poll asks again
		return false, r.limitWait(r.lag, "its coordinator")
	}
	var lag int64
	for p, bound := range r.bounds {
		o, found := committed.Lookup(p.Topic, p.Number)
		if !found || o.At < 0 {
			o.At = bound.Next
		}
		lag += max(bound.Until-max(bound.Start, o.At), 0)
	}
	if lag > 0 {
		return false, r.limitWait(lag, awaitedAssignment)
	}
	for p, bound := range r.bounds { // they end at once, with a note if keys may be missing
		r.Left[p] = new(*bound)
	}
	return true, r.dropConsumed(ctx, committed)
}

// dropEmpty stops reading partitions whose records before the bound were already
// consumed by this group or do not exist.
func (r *groupReading) dropEmpty(ctx context.Context) error {
	if r.bounds == nil || len(r.Left) == 0 {
		return nil
	}
	committed, err := kadm.NewClient(r.Client).FetchOffsets(ctx, r.flags.group)
	if errors.As(fetch.MayPass(err), new(*fetch.UnavailableError)) {
		return r.CheckTails(ctx) // the coordinator is being replaced, and the next idle poll asks again
	} else if err != nil {
		return fmt.Errorf("group %s: %s", r.flags.group, client.NewProblem(err, ""))
	}
	if err := r.dropConsumed(ctx, committed); err != nil {
		return err
	}
	return r.CheckTails(ctx)
}

func (r *groupReading) dropConsumed(ctx context.Context, committed kadm.OffsetResponses) error {
	for p := range r.Left {
		if o, ok := committed.Lookup(p.Topic, p.Number); ok && o.Err == nil {
			r.resume(p, o.At)
		}
		if _, err := r.DropEnded(ctx, p); err != nil {
			return err
		}
	}
	return nil
}
