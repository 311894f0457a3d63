package restore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/config"
)

// Stale is a partition that was offline when a point was made.
type Stale struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Time is that of the last point at which it was current, if there was one.
	Time *time.Time `json:"time"`
}

func (s Stale) String() string {
	if s.Time == nil {
		return fmt.Sprintf("%s-%d was offline at this point, and no point has its records", s.Topic, s.Partition)
	}
	return fmt.Sprintf("%s-%d was offline at this point, so it is restored as it was at %s", s.Topic, s.Partition, s.Time.Format(timeFormat))
}

// StaleOf returns the stale ones among the partitions of a point, and what they mean for a restore.
func StaleOf(p *point.Point) (stale []Stale, warnings []string) {
	stale, warnings = []Stale{}, []string{}
	for _, k := range point.SortedKeys(p.Change.Stale) {
		if _, has := p.Partitions[k]; has {
			s := Stale{Topic: p.Image.TopicByID(k.TopicID).Name, Partition: k.Partition}
			if ms := p.Change.Stale[k]; ms != 0 {
				s.Time = new(time.UnixMilli(ms).UTC())
			}
			stale = append(stale, s)
		}
	}
	slices.SortStableFunc(stale, func(a, b Stale) int { return cmp.Compare(a.Topic, b.Topic) })
	if len(stale) > 0 {
		warnings = append(warnings, "The newer records of an offline partition are missing. Its open transactions are aborted, so transactions may be only partly restored. "+
			"Groups may be ahead of its records, and then reset their position or skip new records.")
	}
	if slices.ContainsFunc(stale, func(s Stale) bool { return config.IsInternal(s.Topic) }) {
		warnings = append(warnings, "An internal topic was offline: the offsets of groups, the transactions or the schemas in it are older than the records.")
	}
	return stale, warnings
}
