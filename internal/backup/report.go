package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// Series is a run of points, of which Broken cannot be restored.
type Series struct {
	First, Last point.Name
	Checked     bool
	Broken      int
}

// maxListed limits the series and the histories that a report lists.
const maxListed = 100

// timeFormat has milliseconds, so that --at with it chooses that very point.
const timeFormat = "2006-01-02T15:04:05.000Z"

// report returns what only the leader of the catalog knows, and nil on other brokers. It does no
// I/O.
func (s *Service) report() (*health.Points, []health.Finding) {
	status, l := s.Status(), s.leading()
	if l == nil {
		return nil, nil
	}
	points := &health.Points{WholeAgeSeconds: seconds(s.o.Elapsed() - l.began)}
	result, latest := l.result.Load(), l.latest.Load()
	warnings := append(l.reportAsides(points, result), l.checkWarnings(result)...)
	if latest != nil && len(latest.stale) > 0 && status.Enabled {
		points.StalePartitions = len(latest.stale)
		warnings = append(warnings, health.Finding{
			Code:    health.PointsStale,
			Message: fmt.Sprintf("the restore points have only an earlier state of %d of the partitions", len(latest.stale)),
			Topics:  slices.Compact(slices.Clone(latest.stale)), Detail: fmt.Sprint(latest.cause),
			Remedy: "bring these partitions back online. Until then, a restore may contain incomplete transactions, and groups may be ahead of their records",
		})
	}
	if result == nil {
		return points, warnings
	}
	points.CheckAgeSeconds = new(seconds(s.o.Elapsed() - result.at))
	points.Bytes = result.bytes + l.packed.Load() - result.packed
	points.Series = listSeries(result.series, latest)
	l.reportWhole(points, result, latest, status)
	return points, append(warnings, l.pointWarnings(points, result)...)
}

func seconds(d time.Duration) float64 { return max(0, d).Truncate(time.Millisecond).Seconds() }

// isOverdue tells whether the last check is too old to go by.
func (l *leadership) isOverdue(result *checked) bool {
	c := l.o.Config
	if result == nil {
		return l.o.Elapsed() > l.began+overdue*c.Backup.Interval
	}
	return l.o.Elapsed() > result.at+2*c.Bucket.CheckInterval+overdue*c.Backup.Interval
}

// checkWarnings says why there is no check to go by.
func (l *leadership) checkWarnings(result *checked) []health.Finding {
	if failure := l.failure.Load(); failure != nil && l.isOverdue(result) {
		return []health.Finding{{
			Code:    health.BucketNotChecked,
			Message: "the objects in the bucket cannot be checked", Detail: (*failure).Error(), Remedy: "run 'ottla bucket check'",
		}}
	}
	if l.isOverdue(cmp.Or(result, &checked{at: l.began})) { // the first check has as much time as the others
		return []health.Finding{{
			Code:    health.BucketNotChecked,
			Message: "the periodic check of the objects in the bucket is overdue", Detail: "no check was completed within the last two intervals",
			Remedy: "run 'ottla bucket check'. If the bucket works, raise ottla.bucket.check.interval.ms",
		}}
	}
	return nil
}

// reportWhole counts the points after a check without a fault as whole: the store has confirmed their uploads.
func (l *leadership) reportWhole(points *health.Points, result *checked, latest *written, status Status) {
	if marker, err := l.tier.Marker(); err != nil || marker != result.marker || l.isOverdue(result) || result.whole == (point.Name{}) {
		return
	}
	whole, age := result.whole, l.o.Now().Sub(result.whole.UTC())
	if status.Enabled {
		age = max(age, status.Age)
	}
	if result.fault == nil && latest != nil {
		whole, age = latest.Name, status.Age
	}
	points.Whole, points.WholeKnown, points.WholeAgeSeconds = whole.String(), true, seconds(age)
}

func (l *leadership) pointWarnings(points *health.Points, result *checked) (warnings []health.Finding) {
	switch {
	case len(result.series) == 0: // the leaders report the faults of tiered topics
		return nil
	case result.fault != nil:
		w := health.Finding{Code: health.NewestPointBroken, Message: "the newest restore point cannot be restored whole", Detail: result.fault.Error()}
		if w.Remedy = "wait while the cluster uploads again what a replica still stores. It then reports the rest as lost"; points.WholeKnown && result.whole != result.newest {
			w.Remedy += ". To restore the newest whole point, use --at " + result.whole.UTC().Format(timeFormat)
		}
		warnings = append(warnings, w)
	case slices.ContainsFunc(result.series, func(s Series) bool { return s.Broken > 0 }):
		warnings = append(warnings, health.Finding{
			Code:    health.OlderPointsBroken,
			Message: "some older restore points cannot be restored whole", Remedy: "run 'ottla bucket verify' to see their faults. These points expire as usual",
		})
	}
	if !controller.BackupEnabled(l.o.Image()) {
		warnings = append(warnings, health.Finding{
			Code:    health.BackupEnded,
			Message: "the backup is no longer continued, and its last restore point stays in the bucket",
			Detail:  "it is of " + result.newest.UTC().Format(time.RFC3339),
			Remedy:  "set ottla.backup.enable=true to continue it, or delete it with 'ottla bucket delete --points --execute'",
		})
	}
	return warnings
}

// listSeries returns the newest series first, with the points since the check.
func listSeries(series []Series, latest *written) (listed []health.Series) {
	series = slices.Clone(series[max(0, len(series)-maxListed):])
	if n := len(series); latest != nil && n > 0 && series[n-1].Last.Series == latest.Series {
		series[n-1].Last = latest.Name
	} else if latest != nil {
		series = append(series, Series{First: latest.first, Last: latest.Name})
	}
	for _, s := range slices.Backward(series) {
		listed = append(listed, health.Series{From: s.First.UTC(), To: s.Last.UTC(), Points: s.Last.Number + 1, Checked: s.Checked, Broken: s.Broken})
	}
	return listed
}

func (l *leadership) reportAsides(points *health.Points, result *checked) (warnings []health.Finding) {
	add := func(name string, w health.Finding) {
		if result != nil && slices.Contains(result.damagedAsides, name) {
			w.Detail = "the bucket has lost some of its objects, so it cannot be restored until they are put back"
		}
		points.SetAside, warnings = append(points.SetAside, name), append(warnings, w)
	}
	if kept := l.kept.Load(); kept != nil {
		for _, k := range (*kept)[:min(len(*kept), maxListed)] {
			add(k.Point.String(), health.Finding{
				Code:    health.PointSetAside,
				Message: "topics have lost records that the restore point of " + k.Point.UTC().Format(timeFormat) + " still has, so that point is set aside and does not expire",
				Topics:  k.Topics, Remedy: k.remedy(),
			})
		}
	}
	asides := l.catalog.Asides()
	for _, h := range asides[:min(len(asides), maxListed)] {
		add(extent.AsideName(h), health.Finding{
			Code:    health.HistorySetAside,
			Message: fmt.Sprintf("%s-%d has lost records that the bucket still has, so a copy with the offsets %d to %d is set aside there until you delete it", h.Topic, h.Partition, h.Start, h.End-1),
			Remedy:  tier.AsideRemedy(extent.AsideName(h)),
		})
	}
	if more := len(asides) - maxListed; more > 0 {
		warnings = append(warnings, health.Finding{
			Code:    health.HistorySetAside,
			Message: fmt.Sprintf("further copies of lost records that are set aside in the bucket: %d", more), Remedy: "'ottla bucket points' lists them",
		})
	}
	return warnings
}

// Do carries out the command of an operator. s may be nil.
func (s *Service) Do(ctx context.Context, command health.BucketCommand) error {
	switch l := s.leading(); {
	case l == nil:
		return errNotLeading
	case command.Action == health.Repair:
		defer l.checkSoon()
		return l.suspect(ctx, command.Names)
	case command.Action == health.Adopt:
		return l.catalog.Adopt(ctx, command.DryRun)
	case command.Action == health.DeletePoints:
		return l.deletePoints(ctx, command.DryRun)
	case command.Action == health.DeleteSetAside && len(command.Names) == 1:
		if name, isPoint := point.ParseName(command.Names[0]); isPoint {
			return l.deleteKept(ctx, name, command.DryRun)
		}
		return l.catalog.DeleteAside(ctx, command.Names[0], command.DryRun)
	}
	return fmt.Errorf("this broker does not know the action %q: upgrade it", command.Action)
}
