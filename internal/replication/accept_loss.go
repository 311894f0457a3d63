package replication

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"

	"ottla/internal/health"
	"ottla/internal/protocol"
	"ottla/internal/storage"
)

// acceptedLoss records which offsets the repairs have given up under ottla.repair.accept.loss. With
// that key, a leader gives up the records that no replica has. Followers with the same damage
// then repair their logs from the leader as usual.
type acceptedLoss struct {
	mu sync.Mutex
	// allRead is true when all logs have been searched for damage.
	allRead bool
	offsets map[string]int64 // the number of offsets given up, by topic
	// inDoubt counts the transactions that were open where a range was given up.
	inDoubt int
}

// lostRange is the range [from, to) of offsets.
type lostRange struct {
	from, to int64
	// inDoubt has the first offsets of the transactions whose markers may have been in the range.
	inDoubt []int64
}

// errMayHaveRecords marks a fetch that failed without the other replica saying that it lacks the
// records.
var errMayHaveRecords = errors.New("it may have the records")

// findAllDamage reads all logs if loss is accepted. After a clean stop, damage is otherwise known
// only when a consumer has stopped at it.
func (s *Service) findAllDamage() {
	if !s.o.Config().Ottla.AcceptLoss {
		return
	}
	for log := range s.o.Storage.All() {
		log.Verify(s.ctx)
	}
	s.loss.mu.Lock()
	defer s.loss.mu.Unlock()
	s.loss.allRead = true
}

func (c *copier) acceptsLoss() bool {
	o := &c.service.o
	return o.Config().Ottla.AcceptLoss && c.move == nil && c.partition.Leader() == o.NodeID
}

// mayGiveUp tells whether records may be given up after borrow has failed with err.
func (c *copier) mayGiveUp(err error) bool {
	return c.acceptsLoss() && !errors.Is(err, errMayHaveRecords)
}

// giveUp fills the offsets from the end of the copy to end with an empty batch, or only to the first
// offset that another replica has. refusal is the error of borrow at the end of the copy.
//
// The search skips offsets, and would miss the records between the damage of another replica and its log
// end. So it also stops where that damage ends, and the copy asks again from there.
func (c *copier) giveUp(f *storage.Future, end int64, refusal error) error {
	from := f.EndOffset()
	to := min(end, from+math.MaxInt32/2) // a batch and its segment count offsets in 31 bits
	if to <= from {
		return errors.New("the extent of the damage is not known, so no records are given up; use 'ottla topic trim'")
	}
	var failure error
	lacking := sort.Search(int(to-from-1), func(i int) bool {
		err := c.probe(from + 1 + int64(i))
		if errors.Is(err, errMayHaveRecords) {
			failure = err
		}
		return err == nil || failure != nil || errors.Is(refusal, protocol.CorruptMessage) && !errors.Is(err, protocol.CorruptMessage)
	})
	if failure != nil {
		return failure
	}
	to = from + 1 + int64(lacking)
	// The copy may have begun again since it gave up a range.
	c.givenUp = append(slices.DeleteFunc(c.givenUp, func(r lostRange) bool { return r.to > from }), lostRange{from, to, f.OpenTransactions()})
	return f.GiveUp(to)
}

// logRepair reports a repair that has ended. file and offset tell where the first damage was.
func (c *copier) logRepair(file string, offset int64) {
	s, tp := c.service, c.partition.TopicPartition()
	if len(c.givenUp) == 0 {
		s.o.Log.Info("repaired a partition from another replica", "log", c.partition.Log().Path(), "offset", offset)
		outcome := "were damaged or missing, and the log now has what another replica has"
		if c.unlinked {
			outcome = "were in a file that somebody has removed, so the node wrote them again"
		}
		if s.o.Repaired != nil {
			s.o.Repaired(file, fmt.Sprintf("records from offset %d %s", offset, outcome))
		}
		return
	}
	s.loss.mu.Lock()
	defer s.loss.mu.Unlock()
	for _, r := range c.givenUp {
		s.o.Log.Error("gave up records that no replica has", "topic", tp.Topic, "partition", tp.Partition, "first offset", r.from, "last offset", r.to-1)
		if len(r.inDoubt) > 0 {
			s.o.Log.Error("transactions may have lost their marker, and then share the outcome of their producer's next transaction",
				"topic", tp.Topic, "partition", tp.Partition, "their first offsets", r.inDoubt, "first lost offset", r.from)
			s.loss.inDoubt += len(r.inDoubt)
		}
		s.loss.offsets[tp.Topic] += r.to - r.from
	}
}

// Warnings returns the findings about repairs.
func (s *Service) Warnings() []health.Finding {
	found := s.lossWarnings()
	if waits := s.repairWaits.Load(); waits != nil && *waits != nil {
		found = append(found, health.Finding{
			Code:    health.RepairWaits,
			Node:    new(s.o.NodeID),
			Message: fmt.Sprintf("broker %d cannot ask all other replicas for its damaged records, and gives up none until it can", s.o.NodeID),
			Detail:  strings.ReplaceAll((*waits).Error(), "\n", "; "),
			Remedy:  "start those brokers, with an empty disk if theirs is lost. With ACLs, give the brokers' user Read on the topic",
		})
	}
	return found
}

// lossWarnings returns a finding for as long as the broker accepts loss.
func (s *Service) lossWarnings() []health.Finding {
	if !s.o.Config().Ottla.AcceptLoss {
		return nil
	}
	s.loss.mu.Lock()
	defer s.loss.mu.Unlock()
	var offsets int64
	for _, n := range s.loss.offsets {
		offsets += n
	}
	w := health.Finding{
		Code:    health.AcceptingLoss,
		Node:    new(s.o.NodeID),
		Message: fmt.Sprintf("broker %d gives up damaged records that no replica has", s.o.NodeID),
		Topics:  slices.Sorted(maps.Keys(s.loss.offsets)),
		Detail:  fmt.Sprintf("offsets given up since its start: %d, which its log lists", offsets),
		Remedy:  "restart it without ottla.repair.accept.loss",
	}
	if s.loss.inDoubt > 0 {
		w.Detail += fmt.Sprintf("; transactions that may now have the wrong outcome: %d", s.loss.inDoubt)
	}
	damaged, _ := s.o.Storage.Damaged()
	if !s.loss.allRead || damaged > 0 {
		w.Remedy = "only the leader of a partition gives records up, so use the setting there too. Wait until this broker has read all its records and repaired its logs, then " + w.Remedy
	}
	return []health.Finding{w}
}
