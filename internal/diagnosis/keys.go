package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/facts"
)

// WantsKeys returns the partitions whose latest keys could explain something. Most topics have none,
// so that describing them reads no records.
func (t *Topic) WantsKeys() []facts.Partition {
	const maxPartitions = 64
	hot, share := t.hottest()
	mixed := len(t.writersByLibrary()) > 1 && len(t.Partitions) > 1
	wanted := filter(t.Partitions, func(p facts.Partition) bool { return mixed || share > 0 && p.Partition == hot })
	return wanted[:min(len(wanted), maxPartitions)]
}

// hottest returns a partition that gets far more records than the others, and its share of all. Otherwise the share is 0.
func (t *Topic) hottest() (partition int32, share float64) {
	if len(t.Partitions) < 2 {
		return 0, 0
	}
	hot := slices.MaxFunc(t.Partitions, func(a, b facts.Partition) int { return cmp.Compare(a.RecordRate, b.RecordRate) })
	var total float64
	for _, p := range t.Partitions {
		total += p.RecordRate
	}
	usual := (total - hot.RecordRate) / float64(len(t.Partitions)-1)
	if hot.RecordRate < max(1, 8*usual) || hot.End-hot.Start < 100 {
		return 0, 0
	}
	return hot.Partition, hot.RecordRate / total
}

func (t *Topic) hotPartition(partition int32, share float64) Diagnosis {
	keys, counts, top := t.Keys[partition], map[string]int{}, ""
	for _, key := range keys {
		counts[key]++
		if counts[key] > counts[top] {
			top = key
		}
	}
	message := fmt.Sprintf("Partition %d of %s gets %.0f %% of the records", partition, t.Name, 100*share)
	if 2*counts[top] > len(keys) {
		message += fmt.Sprintf(", and %d of its latest %d keys are %.60q", counts[top], len(keys), top)
	}
	return Diagnosis{Code: HotPartition, Message: message + ".",
		Remedy: "Only one member of a group reads a partition, so more members do not help. Choose keys that spread the records."}
}

// writersByLibrary names one writer for each client library.
func (t *Topic) writersByLibrary() (writers []string) {
	seen := map[string]bool{}
	for _, c := range t.active(t.Writers) {
		if library, _, _ := strings.Cut(c.Software, " "); !seen[library] {
			seen[library] = true
			writers = append(writers, fmt.Sprintf("%s (%s)", c.ID, cmp.Or(library, "unknown library")))
		}
	}
	return writers
}

// mixedPartitioners has no evidence for a while after partitions were added. Producers notice them within five
// minutes, and Keys reaches back as far.
func (t *Topic) mixedPartitioners(r *Result) {
	if added := eventsAfter(t.Events, t.Now.Add(-2*recent), facts.PartitionsAdded); len(added) > 0 {
		e := added[len(added)-1]
		r.note(Diagnosis{Code: PartitionsAdded, Message: fmt.Sprintf(
			"Client %s added partitions %s ago. That moves most keys to another partition, so their new records may be read before their old ones.", who(e.Client), span(t.Now.Sub(e.Time)))})
		return
	}
	home, split := map[string]int32{}, map[string]bool{}
	for _, partition := range slices.Sorted(maps.Keys(t.Keys)) {
		for _, key := range t.Keys[partition] {
			if other, seen := home[key]; seen && other != partition {
				split[key] = true
			}
			home[key] = partition
		}
	}
	if writers := t.writersByLibrary(); len(split) > 0 && len(writers) > 1 {
		r.add(Diagnosis{
			Code:    MixedPartitioners,
			Message: fmt.Sprintf("Of %s, %d went to more than one partition, probably because %s hash keys differently.", count(len(home), "recent key"), len(split), list(writers)),
			Remedy:  "The records of such a key have no order. Unless they choose the partitions themselves, give all producers one partitioner: with partitioner=murmur2_random, librdkafka hashes as Java does.",
		})
	}
}
