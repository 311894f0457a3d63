package replication

import (
	"testing"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

func TestReceiptsAreSentOnlyWhileAFlushIsOverdue(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.followWithSlowDisk(1, 2)
		push := func(offset int64, report string, after time.Duration) {
			x.Helper()
			began := time.Now()
			x.send(x.pushed(x.records(0, offset, 5, 0)))
			x.wantReport(report)
			if time.Since(began) != after {
				x.Errorf("%s has taken %v of the bubble's time, want %v", report, time.Since(began), after)
			}
		}
		push(0, "0@1/5 received", minOverdue)
		push(1, "0@2/5 received", 0)
		x.Faults.Clear()
		x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: minOverdue / 2})
		x.wantReport("0@1/5")
		x.wantReport("0@2/5")
		push(2, "0@3/5", minOverdue/2)
	})
}

func TestReceiptIsNoFlush(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := pushSession(x, func(*protocol.FetchRequest) {})
		defer s.Close()
		s.write(s.inSync, 10)
		s.respond()
		s.Report(protocol.Flushed{Topic: topicID, Partition: 1, Offset: 2, Receipt: true})
		if f := s.index[key{topicID, 1}]; f.received != 2 || s.inSync.HighWatermark() != 0 {
			x.Errorf("%d is received, and the high watermark is %d", f.received, s.inSync.HighWatermark())
		}
		s.Release()
	})
}
