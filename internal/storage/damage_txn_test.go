package storage

import (
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// truncatedAfterFlip changes a bit of a committed transaction while the log is stopped. A
// truncation then rebuilds the producers from the batches. It returns those of a sound replica.
func truncatedAfterFlip(t *testing.T, batch, at int, bit byte) (*oneLog, []record.Batch) {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes, o.Default.IndexIntervalBytes = 1<<20, 1 })
	o.write(1, record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 1}})
	if err := o.mark(1, 0, true, 1); err != nil {
		t.Fatal(err)
	}
	for range 6 {
		o.write(1, record.BuilderOptions{})
	}
	sound := must(o.readAll(0, 1<<20))(t)
	o.down(true)
	o.edit(logfile.SegmentName(0, logfile.LogSuffix), func(file []byte) []byte {
		file[batch*len(sound[0])+at] ^= bit
		return file
	})
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	if err := o.TruncateTo(7); err != nil {
		t.Fatal(err)
	}
	o.SetHighWatermark(7)
	return o, sound
}

func TestFlippedBitOpensNoTransactionForGood(t *testing.T) {
	const attributes, producerID = 22, 50
	for name, c := range map[string]struct {
		batch, at int
		bit       byte
	}{
		"producer of the records": {0, producerID, 2},
		"producer of the marker":  {1, producerID, 2},
		"control flag":            {1, attributes, 0x20},
	} {
		t.Run(name, func(t *testing.T) {
			o, sound := truncatedAfterFlip(t, c.batch, c.at, c.bit)
			if stable := o.LastStableOffset(7); stable != 7 && len(o.Damaged()) == 0 {
				t.Errorf("the last stable offset went back to %d, and no damage is known", stable)
			}
			if err := o.replace(0, sound); err != nil {
				t.Fatal(err)
			}
			if stable := o.LastStableOffset(7); stable != 7 {
				t.Errorf("the last stable offset is %d after the repair", stable)
			}
		})
	}
}
