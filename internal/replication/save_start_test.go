package replication

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// startSyncs matches the syncs of the file with the log starts.
var startSyncs = vfs.Rule{Op: vfs.OpSync, Path: "*" + logfile.StartOffsetsFile + "*"}

// trim sends the record at an offset, with a log start behind it. It returns the start in the next fetch.
func (x *fixture) trim(offset int64) (told int64) {
	a := x.records(0, offset, 5, offset+1)
	a.LogStartOffset = offset + 1
	x.send(x.response(a))
	told = x.readFetch().Topics[0].Partitions[0].LogStartOffset
	synctest.Wait()
	return told
}

// wantStart answers the fetches without records, when their wait is over, until one names the partition.
func (x *fixture) wantStart(want int64) {
	x.Helper()
	for range 5 {
		x.pass(time.Duration(x.maxWait) * time.Millisecond)
		x.send(x.response())
		if req := x.readFetch(); len(req.Topics) > 0 {
			if told := req.Topics[0].Partitions[0].LogStartOffset; told != want {
				x.Fatalf("the follower tells the start %d, want %d", told, want)
			}
			return
		}
	}
	x.Fatalf("the follower does not tell the start %d", want)
}

func TestFollowerSavesManyLogStartsTogether(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log, saves, rule := x.follow().Log(), 0, startSyncs
		rule.Hook = func(vfs.Event) { saves++ }
		x.Faults.Add(rule)
		const moves = 10
		for offset := range int64(moves) {
			x.trim(offset)
			x.pass(2 * heldWait) // the fetcher sees that the first save has ended, so only the pause holds back the next
		}
		x.wantStart(moves)
		synctest.Wait()
		if log.SavedStartOffset() != moves || saves != 2 {
			x.Errorf("the saved start is %d, after %d saves", log.SavedStartOffset(), saves)
		}
	})
}

// Producers wait for the follower's next fetch, and nobody but a DeleteRecords waits for the start.
func TestFollowerFetchesWhileItSavesALogStart(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		saving, rule := make(chan struct{}), startSyncs
		rule.Hook = func(vfs.Event) { <-saving }
		x.Faults.Add(rule)
		for offset := range int64(3) {
			if told := x.trim(offset); told != 0 {
				x.Fatalf("the follower tells the start %d before it is durable", told)
			}
		}
		close(saving)
		x.wantStart(1)
		x.wantStart(3) // the leader does not repeat a start that has moved during a save
	})
}

func TestFollowerRepeatsAFailedSaveOfALogStart(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		rule := startSyncs
		rule.Op, rule.Err, rule.Count = vfs.OpWrite, syscall.ENOSPC, 1
		x.Faults.Add(rule)
		x.trim(0)
		x.wantStart(1)
	})
}
