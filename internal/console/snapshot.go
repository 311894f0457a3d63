package console

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/facts"
)

// snapshot is the summary that one user may see, with what follows from that user's
// snapshot before. It does not change once it is taken.
type snapshot struct {
	*client.Summary
	at, until time.Time       // it is shown again until then
	rates     map[string]cell // records per second, of the topics in both snapshots
	lags      facts.LagSeries // of all groups
	groupLags map[string]facts.LagSeries
	// troubles has the codes of each group's diagnoses. With lacksTroubles, other groups may have some too.
	troubles      map[string][]string
	lacksTroubles bool
}

const (
	// snapshotLife is how long a snapshot is shown again, while a user sorts and filters.
	// One that took long is shown longer.
	snapshotLife = 2 * time.Second
	// snapshotMemory is how long the snapshots are kept after the last page.
	snapshotMemory = 10 * time.Minute
	maxSnapshots   = 8
	// A history has an hour of reloads. All histories of a snapshot have at most
	// maxLagPoints.
	historyPoints = 720
	maxLagPoints  = 100_000
)

// snapshots keeps the last snapshot of each user.
type snapshots struct {
	mu     sync.Mutex
	last   map[User]*snapshot
	change time.Time // of the last action: older snapshots are not shown again
	forget *time.Timer
}

// snapshot returns a recent snapshot, or takes one.
func (v *visit) snapshot() (*snapshot, error) {
	last, fresh := v.snapshots.get(v.user)
	if fresh {
		return last, nil
	}
	cl, err := v.cluster.Connect(v.ctx, kgo.RequestRetries(1))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	s := &snapshot{at: time.Now()}
	var asking sync.WaitGroup
	asking.Go(func() {
		troubles, complete := client.GroupTroubles(v.ctx, cl)
		s.troubles, s.lacksTroubles = troubles, !complete
	})
	s.Summary, err = client.Summarize(v.ctx, cl)
	asking.Wait()
	if err != nil {
		return nil, err
	}
	if v.incomplete() {
		s.trustMetadata()
	}
	s.until = s.at.Add(pauseAfter(time.Since(s.at), snapshotLife))
	s.follow(last)
	v.snapshots.put(v.user, s)
	return s, nil
}

func (all *snapshots) get(user User) (s *snapshot, fresh bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s = all.last[user]
	return s, s != nil && s.at.After(all.change) && time.Now().Before(s.until)
}

func (all *snapshots) put(user User, s *snapshot) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.last == nil {
		all.last = map[User]*snapshot{}
		all.forget = time.AfterFunc(snapshotMemory, all.drop)
	}
	all.forget.Reset(snapshotMemory)
	all.last[user] = s
	if len(all.last) > maxSnapshots {
		users := slices.Collect(maps.Keys(all.last))
		delete(all.last, slices.MinFunc(users, func(a, b User) int { return all.last[a].at.Compare(all.last[b].at) }))
	}
}

func (all *snapshots) drop() {
	all.mu.Lock()
	defer all.mu.Unlock()
	clear(all.last)
}

func (all *snapshots) invalidate() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.change = time.Now()
}

// trustMetadata is for a console that cannot ask all brokers. Their silence is no outage.
func (s *snapshot) trustMetadata() {
	for _, b := range s.Brokers {
		if b.State == client.BrokerSilent {
			b.State = client.BrokerOnline
		}
	}
	for _, t := range s.Topics {
		t.Silent, t.SilentFollower = 0, 0
	}
}

// follow computes what needs two snapshots. last is nil for the first.
func (s *snapshot) follow(last *snapshot) {
	last = cmp.Or(last, &snapshot{Summary: &client.Summary{}})
	s.rates, s.groupLags = map[string]cell{}, map[string]facts.LagSeries{}
	for name, t := range s.Topics {
		before := last.Topics[name]
		if before == nil || !s.at.After(last.at) {
			continue
		}
		var records int64
		for i := range min(len(t.Ends), len(before.Ends)) {
			if before.Ends[i] >= 0 {
				records += max(0, t.Ends[i]-before.Ends[i])
			}
		}
		rate := float64(records) / s.at.Sub(last.at).Seconds()
		s.rates[name] = cell{Text: decimal(rate), value: rate}.atLeastIf(slices.Contains(t.Ends, -1) || slices.Contains(before.Ends, -1))
	}
	if s.lags = last.lags; s.Lag > 0 || !s.LacksOffsets {
		s.lags = s.extend(last.lags, s.Lag, historyPoints)
	}
	for name, g := range s.Groups {
		s.groupLags[name] = s.extend(last.groupLags[name], g.Lag, min(historyPoints, maxLagPoints/len(s.Groups)))
	}
}

// extend returns a copy of the last points of a history, and one new point.
// An unknown lag adds none.
func (s *snapshot) extend(history facts.LagSeries, lag int64, keep int) facts.LagSeries {
	if lag == client.UnknownLag {
		return history
	}
	return slices.Concat(history[max(0, len(history)-keep):], facts.LagSeries{{Unix: s.at.Unix(), Lag: lag}})
}
