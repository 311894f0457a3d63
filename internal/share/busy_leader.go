package share

import (
	"context"
	"sync"
	"time"

	"ottla/internal/recordschema"
	"ottla/internal/service"
)

// A member that asks InSequence visits all other leaders between two polls from one of them. If that one has most
// of the work, as with a busy key, the waits at the others would set the group's speed. So each leader tells the others
// how many polls it has given, and a leader that has far fewer hardly lets the member wait.
//
// A report that is lost only leaves the waits as they are.

const kindPolls service.Kind = 41

const (
	pollsPeriod = 100 * time.Millisecond
	// With fewer polls in a period, the work takes far longer than the waits.
	minPollsToReport = 2
	// A report may have to open a connection first. One that fails counts against maxReports for all of
	// reportTimeout, so that a leader which refuses them is not asked too often.
	reportTimeout = 5 * time.Second
	maxReports    = 64
)

type pollsReport struct {
	Group string
	Polls int64
}

// pollCounts has the polls of each group in this period and in the one before. It forgets all others.
type pollCounts struct {
	mu          sync.Mutex
	period      time.Duration // its start
	now, before map[string]pollCount
}

// pollCount has the polls that this leader has given, and the most that another one has reported.
type pollCount struct{ here, elsewhere int64 }

// advance begins a new period if it is time. The caller holds mu.
func (c *pollCounts) advance(now time.Duration) {
	period := now.Truncate(pollsPeriod)
	if period <= c.period && c.now != nil {
		return
	}
	if period > c.period+pollsPeriod {
		c.now = nil
	}
	c.period, c.now, c.before = period, map[string]pollCount{}, c.now
}

// gave counts a poll. For the first one of a period it returns the polls of the period before, and otherwise 0.
func (c *pollCounts) gave(group string, now time.Duration) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(now)
	count := c.now[group]
	count.here++
	if c.now[group] = count; count.here > 1 {
		return 0
	}
	return c.before[group].here
}

func (c *pollCounts) heard(r pollsReport, now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(now)
	count := c.now[r.Group]
	count.elsewhere = max(count.elsewhere, r.Polls)
	c.now[r.Group] = count
}

// busierElsewhere tells whether another leader gives more than twice as many polls. The busiest never finds that.
func (c *pollCounts) busierElsewhere(group string, now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(now)
	a, b := c.now[group], c.before[group]
	return max(a.elsewhere, b.elsewhere) > 2*max(a.here, b.here)
}

// countPoll follows a poll for a member that visits these leaders. It does not wait for the report.
func (m *Manager) countPoll(group string, leaders []int32) {
	report := pollsReport{group, m.polls.gave(group, m.options.Elapsed())}
	if report.Polls < minPollsToReport {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, leader := range leaders {
		if leader == m.options.NodeID || m.ctx.Err() != nil {
			continue
		}
		select {
		case m.reports <- struct{}{}:
			m.running.Go(func() { m.reportPolls(report, leader) })
		default:
		}
	}
}

func (m *Manager) reportPolls(report pollsReport, leader int32) {
	defer func() { <-m.reports }()
	ctx, cancel := context.WithTimeout(m.ctx, reportTimeout)
	defer cancel()
	call := service.Call{Kind: kindPolls, Request: &service.JSON[pollsReport]{Value: report}, Response: new(service.JSON[bool])}
	if m.options.CallBroker(ctx, leader, call) != nil {
		<-ctx.Done()
	}
}

func (m *Manager) servePolls(_ context.Context, report *service.JSON[pollsReport]) (recordschema.Value, error) {
	m.polls.heard(report.Value, m.options.Elapsed())
	return new(service.JSON[bool]), nil
}
