package inflight

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const testLock = 30 * time.Second

// pacedWorker has a backlog, and asks for 500 records as Java does.
type pacedWorker struct {
	pace Pace
	now  time.Duration
}

// poll finishes one poll of at most so many records, in the time that work returns for its size.
func (w *pacedWorker) poll(free int64, work func(records int64) time.Duration) (records int64, took time.Duration) {
	records = min(500, free, w.pace.Limit(testLock))
	took = work(records)
	w.pace.Acquired(records, w.now)
	w.now += took
	w.pace.Holds(0, w.now, testLock)
	return records, took
}

func (w *pacedWorker) sizes(polls int, work func(records int64) time.Duration) (sizes []int64) {
	for range polls {
		records, _ := w.poll(500, work)
		sizes = append(sizes, records)
	}
	return sizes
}

func oneByOne(each time.Duration) func(int64) time.Duration {
	return func(records int64) time.Duration { return time.Duration(records) * each }
}

func allAtOnce(took time.Duration) func(int64) time.Duration {
	return func(int64) time.Duration { return took }
}

func TestPaceSizes(t *testing.T) {
	for _, c := range []struct {
		name string
		work func(int64) time.Duration
		want []int64
	}{
		{"1 ms", oneByOne(time.Millisecond), []int64{1, 2, 4, 8, 16, 32, 64, 128, 256, 500, 500}},
		{"10 ms", oneByOne(10 * time.Millisecond), []int64{1, 2, 4, 8, 16, 32, 50, 50}},
		{"200 ms", oneByOne(200 * time.Millisecond), []int64{1, 2, 2, 2}},
		{"5 s", oneByOne(5 * time.Second), []int64{1, 2, 1, 1, 1}},
		{"10 s", oneByOne(10 * time.Second), append([]int64{1, 2}, slices.Repeat([]int64{1}, 2*pollsPerTrial)...)},
		{"12 s for any number", allAtOnce(12 * time.Second), []int64{1, 2, 4, 8, 16, 32, 64, 128, 256, 500, 500}},
		{"20 s", oneByOne(20 * time.Second), []int64{1, 1, 1}},
		{"5 s for any number", allAtOnce(5 * time.Second), []int64{1, 2, 4, 8, 16, 32, 64, 128, 256, 500, 500}},
	} {
		if got := new(pacedWorker).sizes(len(c.want), c.work); !slices.Equal(got, c.want) {
			t.Errorf("%s: polls of %v records, want %v", c.name, got, c.want)
		}
	}
}

// TestPaceKeepsPollsWithinTheLock lets the work change between 1 ms and 20 s, with noise, and with polls that
// few free keys make smaller. Only the first poll after a change may outlast the lock, and only if the
// work has become much slower. Soon afterwards the polls are neither long nor needlessly small.
func TestPaceKeepsPollsWithinTheLock(t *testing.T) {
	for seed := range uint64(500) {
		r, w, before := rand.New(rand.NewPCG(seed, 0)), new(pacedWorker), 20*time.Second
		for range 6 {
			each, trip := time.Duration(float64(time.Millisecond)*math.Pow(20_000, r.Float64())), time.Duration(r.IntN(10))*time.Millisecond
			work := func(records int64) time.Duration {
				return trip + time.Duration(float64(records)*float64(each)*(0.9+0.2*r.Float64()))
			}
			var settled []time.Duration
			for i := range 60 {
				free := int64(500)
				if i < 20 && r.IntN(3) == 0 {
					free = 1 + r.Int64N(20)
				}
				allowed := min(500, w.pace.Limit(testLock))
				records, took := w.poll(free, work)
				sudden := i == 0 && each > 3*before/2 && time.Duration(allowed)*before <= 4*max(shortPoll, before)
				if took >= testLock && !sudden || i > 0 && records > 1 && took > 9*testLock/10 {
					t.Fatalf("seed %d: poll %d after a change from %v to %v has %d records, and takes %v", seed, i, before, each, records, took)
				}
				if i >= 40 {
					settled = append(settled, took)
				}
			}
			slices.Sort(settled)
			if usual := settled[len(settled)/2]; usual < shortPoll/3 || usual > max(4*shortPoll, 3*each/2) {
				t.Fatalf("seed %d: with %v for a record, a poll usually takes %v", seed, each, usual)
			}
			before = each
		}
	}
}

func TestPaceSurvivesWorkThatBecomesFiftyTimesSlower(t *testing.T) {
	w := new(pacedWorker)
	w.sizes(20, oneByOne(10*time.Millisecond))
	if got := w.sizes(3, oneByOne(500*time.Millisecond)); !slices.Equal(got, []int64{50, 1, 1}) {
		t.Errorf("polls of %v records", got)
	}
}

func TestPaceBeginsAgainAfterAnExpiredLock(t *testing.T) {
	w := new(pacedWorker)
	w.sizes(20, allAtOnce(time.Second))
	w.poll(500, allAtOnce(testLock))
	if got := w.sizes(3, allAtOnce(time.Second)); !slices.Equal(got, []int64{1, 2, 4}) {
		t.Errorf("polls of %v records", got)
	}
}

// One slow poll makes the member look serial.
func TestPaceNoticesLaterThatRecordsAreProcessedAtOnce(t *testing.T) {
	w := new(pacedWorker)
	w.sizes(3, oneByOne(2*time.Second))
	if got := w.sizes(pollsPerTrial+10, allAtOnce(2*time.Second)); got[len(got)-1] != 500 {
		t.Errorf("polls of %v records", got)
	}
}

func TestPaceOfAMemberThatFetchesAhead(t *testing.T) {
	for _, c := range []struct {
		each          time.Duration
		ahead         int64
		fitsThreeOnce bool
	}{{10 * time.Millisecond, 50, true}, {4 * time.Second, 1, true}, {7 * time.Second, 1, false}, {8 * time.Second, 0, false}} {
		w := new(pacedWorker)
		w.sizes(10, oneByOne(c.each))
		w.pace.Acquired(w.pace.Limit(testLock), w.now)
		if ahead, fits := w.pace.Limit(testLock), w.pace.Fits(3, testLock); ahead != c.ahead || fits != c.fitsThreeOnce {
			t.Errorf("with %v for a record, %d are fetched ahead, and three polls fit: %t", c.each, ahead, fits)
		}
	}
	var unknown Pace
	unknown.Acquired(1, 0)
	if unknown.Limit(testLock) != 0 || unknown.Fits(2, testLock) {
		t.Error("a member gets a second poll before it has finished its first")
	}
}

// The records of a poll may be acknowledged one by one, and after the next poll has begun.
func TestPaceLearnsFromWholePolls(t *testing.T) {
	var p Pace
	p.Acquired(4, 0)
	p.Acquired(4, time.Second)
	p.Holds(5, 2*time.Second, testLock)
	if p.records != 0 {
		t.Errorf("%d records count as finished", p.records)
	}
	p.Holds(3, 3*time.Second, testLock)
	if p.records != 4 || p.took != 3*time.Second || len(p.open) != 1 {
		t.Errorf("%+v", p)
	}
}
