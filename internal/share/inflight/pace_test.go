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
	// lock is that of the last poll.
	lock time.Duration
}

// poll finishes one poll of at most so many records, in the time that work returns for its size.
func (w *pacedWorker) poll(free int64, work func(records int64) time.Duration) (records int64, took time.Duration) {
	records = min(500, free, w.pace.Limit(testLock))
	took, w.lock = work(records), w.pace.Lock(min(500, w.pace.Limit(testLock)), false, testLock)
	w.pace.Acquired(records, w.now, w.lock)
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

// inThreads is a pool that processes so many records at once.
func inThreads(threads int64, each time.Duration) func(int64) time.Duration {
	return func(records int64) time.Duration { return time.Duration((records+threads-1)/threads) * each }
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
		{"10 s", oneByOne(10 * time.Second), slices.Concat([]int64{1, 2}, slices.Repeat([]int64{1}, pollsPerTrial-2), []int64{2, 1, 1})},
		{"12 s for any number", allAtOnce(12 * time.Second), []int64{1, 2, 4, 8, 16, 32, 64, 128, 256, 500, 500}},
		{"20 s", oneByOne(20 * time.Second), []int64{1, 2, 1, 1, 1}},
		{"29 s for any number", allAtOnce(29 * time.Second), append([]int64{1, 2, 4, 8, 16, 32, 64, 128, 256}, slices.Repeat([]int64{500}, 3*pollsPerTrial)...)},
		{"20 s in 8 threads", inThreads(8, 20*time.Second), []int64{1, 2, 4, 8, 16, 8, 8, 8}},
		{"2 s in 4 threads", inThreads(4, 2*time.Second), []int64{1, 2, 4, 8, 4, 4, 4}},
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
				if took >= w.lock && !sudden || i > 0 && records > 1 && took > 9*w.lock/10 {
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

// A worker that hangs must not keep its keys longer than the config says, except in a poll that grows.
func TestOnlyASlowPollThatGrowsHasALongerLock(t *testing.T) {
	for _, c := range []struct {
		name string
		work func(int64) time.Duration
		want []int
	}{
		{"10 ms", oneByOne(10 * time.Millisecond), nil},
		{"5 s", oneByOne(5 * time.Second), nil},
		{"20 s", oneByOne(20 * time.Second), []int{1, pollsPerTrial}},
		{"5 s for any number", allAtOnce(5 * time.Second), nil},
		{"20 s for any number", allAtOnce(20 * time.Second), []int{1, 2, 3, 4, 5, 6, 7, 8, 9}},
	} {
		var longer []int
		w := new(pacedWorker)
		for i := range 2 * pollsPerTrial {
			w.poll(500, c.work)
			if w.lock != testLock {
				longer = append(longer, i)
			}
		}
		if !slices.Equal(longer, c.want) {
			t.Errorf("%s: the polls %v have a longer lock, want %v", c.name, longer, c.want)
		}
	}
}

// Uneven work can make two records look as quick as one. That must stay rare, and must not stop a member that does process them at once.
func TestPaceOfSlowAndUnevenWork(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	each := func() time.Duration { return 8*time.Second + time.Duration(r.Int64N(int64(12*time.Second))) }
	run := func(add func(a, b time.Duration) time.Duration) (processed, done int64) {
		for range 20 {
			w := new(pacedWorker)
			for range 200 {
				records, took := w.poll(500, func(records int64) (took time.Duration) {
					for range records {
						took = add(took, each())
					}
					return took
				})
				if processed += records; took < w.lock {
					done += records
				}
			}
		}
		return processed, done
	}
	if processed, done := run(func(a, b time.Duration) time.Duration { return a + b }); processed > done*102/100 {
		t.Errorf("one by one, %d records are processed and %d done", processed, done)
	}
	if processed, done := run(func(a, b time.Duration) time.Duration { return max(a, b) }); processed != done || done < 20*200*400 {
		t.Errorf("at once, %d records are processed and %d done", processed, done)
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
		w.pace.Acquired(w.pace.Limit(testLock), w.now, testLock)
		if ahead, fits := w.pace.Limit(testLock), w.pace.Fits(3, testLock); ahead != c.ahead || fits != c.fitsThreeOnce {
			t.Errorf("with %v for a record, %d are fetched ahead, and three polls fit: %t", c.each, ahead, fits)
		}
	}
	var unknown Pace
	unknown.Acquired(1, 0, testLock)
	if unknown.Limit(testLock) != 0 || unknown.Fits(2, testLock) {
		t.Error("a member gets a second poll before it has finished its first")
	}
}

// The records of a poll may be acknowledged one by one, and after the next poll has begun.
func TestPaceLearnsFromWholePolls(t *testing.T) {
	var p Pace
	p.Acquired(4, 0, testLock)
	p.Acquired(4, time.Second, testLock)
	p.Holds(5, 2*time.Second, testLock)
	if p.last.records != 0 {
		t.Errorf("%d records count as finished", p.last.records)
	}
	p.Holds(3, 3*time.Second, testLock)
	if p.last != (poll{4, 3 * time.Second}) || len(p.open) != 1 {
		t.Errorf("%+v", p)
	}
}
