package restore

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// Verified is the result of Verify.
type Verified struct {
	Points int `json:"points"`
	// Restorable counts the points that need no faulty object. Newest is the last of them.
	Restorable int    `json:"restorable_points"`
	Newest     string `json:"newest_restorable_point"`
	// Objects counts extents and pages. Bytes includes the packs.
	Objects  int      `json:"objects"`
	Bytes    int64    `json:"bytes"`
	Problems []string `json:"problems"`
}

// verifier reads each object once.
type verifier struct {
	root objstore.Store
	done *atomic.Int64

	mu sync.Mutex
	// verdicts are those on extents and pages.
	verdicts map[string]error
	// problems have the last series that they concern, or none.
	problems map[string]point.Series
	series   point.Series
}

// Verify reads all that the points of a cluster name, and then its other extents. The cluster may
// be running. done counts the bytes.
func Verify(ctx context.Context, root objstore.Store, done *atomic.Int64) (*Verified, error) {
	v := &verifier{root: root, done: done, verdicts: map[string]error{}, problems: map[string]point.Series{}}
	names, err := point.List(ctx, root)
	if err != nil {
		return nil, err
	}
	checker, restorable := point.Checker{Root: root, Probe: v.probe, Fault: v.note}, map[point.Name]bool{}
	for _, series := range slices.Backward(point.BySeries(names)) {
		v.series = series[0].Series
		whole, err := checker.Series(ctx, series)
		if err != nil {
			return nil, err
		}
		for _, n := range whole {
			restorable[n] = true
		}
	}
	v.series = point.Series{}
	if err := v.verifyOthers(ctx, len(names) == 0); err != nil {
		return nil, err
	}
	left, err := point.List(ctx, root)
	if err != nil {
		return nil, err
	}
	return v.result(names, left, restorable), nil
}

// result leaves out what has expired meanwhile.
func (v *verifier) result(names, left []point.Name, restorable map[point.Name]bool) *Verified {
	current := map[point.Series]bool{{}: true}
	for _, n := range left {
		current[n.Series] = true
	}
	maps.DeleteFunc(v.problems, func(_ string, s point.Series) bool { return !current[s] })
	result := &Verified{Objects: len(v.verdicts), Bytes: v.done.Load(), Problems: append([]string{}, slices.Sorted(maps.Keys(v.problems))...)}
	for _, n := range names {
		if !current[n.Series] {
			continue
		}
		result.Points++
		if restorable[n] {
			result.Restorable, result.Newest = result.Restorable+1, n.String()
		}
	}
	return result
}

func (v *verifier) note(damage error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.problems[damage.Error()] = v.series
}

// probe is a point.Probe.
func (v *verifier) probe(ctx context.Context, object string, size int64, read func(context.Context) error) error {
	v.mu.Lock()
	err, known := v.verdicts[object]
	v.mu.Unlock()
	if !known {
		err = read(ctx)
		v.judge(object, size, err)
	}
	return err
}

func (v *verifier) judge(object string, size int64, verdict error) {
	v.done.Add(size)
	v.mu.Lock()
	defer v.mu.Unlock()
	if strings.HasPrefix(object, extent.Data) { // of a pack, only some pieces were read
		v.verdicts[object] = verdict
	}
}
