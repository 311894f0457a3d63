package budgets

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/health"
)

// watched is a monitor whose clock and uses a test sets.
type watched struct {
	*testing.T
	*Monitor
	now  time.Duration
	uses Uses
}

func watch(t *testing.T, memoryMax int64) *watched {
	w := &watched{T: t}
	w.Monitor = NewMonitor(1, memoryMax, func() time.Duration { return w.now })
	w.Watch(func(u *Uses) { *u = w.uses })
	return w
}

func (w *watched) want(when string, codes ...health.Code) {
	w.Helper()
	var got []health.Code
	for _, f := range w.Findings() {
		if got = append(got, f.Code); f.RefusesWrites != (f.Code == health.BudgetExhausted) {
			w.Errorf("%s: %v is a problem: %t", when, f, f.RefusesWrites)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(codes) {
		w.Errorf("%s: %v, want %v", when, got, codes)
	}
}

func TestWarnsBeforeItFails(t *testing.T) {
	w := watch(t, 0)
	groups := &w.uses[Groups]
	*groups = Use{Used: 79 << 20, Limit: 100 << 20, Users: func(_ context.Context, t *Tally) { t.Add("group", "a\nb", 1<<20) }}
	w.want("with room")
	groups.Used = 80 << 20
	w.want("at 80 %", health.BudgetNearlyFull)
	const text = `node 1 uses 80.0 MiB of 100.0 MiB of its budget groups. At the limit, new groups get COORDINATOR_LOAD_IN_PROGRESS, ` +
		`and existing groups work up to twice the limit: the largest user is the group "a\nb", with 1.0 MiB. Delete unused groups with ` +
		`'ottla group delete', lower offsets.retention.minutes and restart the node, or raise ottla.memory.max and restart the node [budget_nearly_full]`
	if got := w.Findings()[0].String(); got != text {
		t.Error(got)
	}
	groups.Used = 120 << 20
	w.want("beyond the limit, without a refusal", health.BudgetNearlyFull)
	groups.Used, groups.Refusals = 1, 1
	w.want("after the refusal of a large request", health.BudgetExhausted)
	w.now += keepRefusal
	w.want("a minute later")
}

func TestRefusalCountsFromTheFirstReading(t *testing.T) {
	w := watch(t, 0)
	w.uses[Logins] = Use{Limit: 16, Refusals: 1}
	w.Read()
	w.now += time.Hour
	w.want("an hour later")
}

func TestBurstsAndFullCachesAreNoFindings(t *testing.T) {
	w := watch(t, 0)
	w.uses[BucketCache] = Use{Used: 10, Limit: 10}
	for range 5 {
		w.uses[Requests] = Use{Used: 0, Limit: 10}
		w.Read()
		w.uses[Requests].Used, w.now = 10, w.now+slowQueue-1
		w.want("in a burst")
	}
	w.now++
	w.want("after a minute without room", health.BudgetNearlyFull)
}

func TestConnectionsAtTheirLimitAreLeftToTheServer(t *testing.T) {
	w := watch(t, 0)
	w.uses[Connections] = Use{Used: 9, Limit: 10}
	if got := w.Findings(); len(got) != 1 || !strings.HasSuffix(got[0].Remedy, "raise max.connections") {
		t.Errorf("before the limit: %v", got)
	}
	w.uses[Connections].Used = 10
	w.want("at the limit")
}

// The shares add up to more than the whole, so each can have room while the node has none.
func TestMemoryIsTheSum(t *testing.T) {
	w := watch(t, 100)
	w.uses[Groups], w.uses[Partitions] = Use{Used: 30, Limit: 60}, Use{Used: 49, Limit: 100}
	w.uses[Scrape], w.uses[ProducerIDs] = Use{Used: 50, Limit: 100}, Use{Used: 50, Limit: 100}
	w.want("at 79 %")
	w.uses[Groups].Used++
	if got := w.Findings(); len(got) != 1 || !strings.Contains(got[0].Message, "budget memory") || !strings.Contains(got[0].Detail, `"partitions"`) {
		t.Errorf("at 80 %%: %v", got)
	}
}

func TestFindingsComeWhileAnOwnerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, searches := watch(t, 0), 0
		hangs := Use{Used: 9, Limit: 10, Users: func(ctx context.Context, _ *Tally) { searches++; <-ctx.Done() }}
		w.uses[Groups], w.uses[ShareStates] = hangs, hangs
		start := time.Now()
		w.want("first", health.BudgetNearlyFull, health.BudgetNearlyFull)
		w.want("again", health.BudgetNearlyFull, health.BudgetNearlyFull)
		if waited := time.Since(start); waited != usersTimeout || searches != 2 {
			t.Errorf("%d searches in %v", searches, waited)
		}
	})
}

func TestTallyNamesAProgramThatTakesNewNames(t *testing.T) {
	for want, names := range map[string][]string{
		`the group "billing2"`:                               {"billing2", "billing2", "search"},
		`every group with a name like "job-*"`:               {"job-1", "job-22", "large"},
		`every group with a name like "sink*-*-*"`:           {"sink1-0-17", "sink1-3-18"},
		`every group with a name like "spark-*-*-*-*-*.app"`: {"spark-0a1b2c3d-aaaa-4bbb-8ccc-0123456789ab.app", "spark-ffffffff-1111-4222-9333-abcdefabcdef.app"},
	} {
		var tally Tally
		for _, name := range names {
			tally.AddAlike("group", name, 1)
		}
		if got := tally.Largest(Logins.Row()); !strings.HasPrefix(got, "the largest user is "+want+", with 2 connections") {
			t.Errorf("%v: %s", names, got)
		}
	}
}

func TestTallyIsBounded(t *testing.T) {
	var tally Tally
	for i := range 2 * maxUsers {
		tally.Add("group", fmt.Sprint(i), 1)
	}
	tally.Add("group", "late"+strings.Repeat("x", 30_000), 2)
	if got := tally.Largest(Groups.Row()); len(tally.users) != maxUsers || !strings.Contains(got, `"latex`) || len(got) > 300 {
		t.Errorf("%d users, and %.400s", len(tally.users), got)
	}
}
