package storage

import (
	"testing"

	"ottla/internal/record"
)

func TestSizeFrom(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes, o.Default.IndexIntervalBytes = 600, 100 })
	size := int64(len(batch(t, 3, record.BuilderOptions{}, "v")))
	for range 20 {
		o.write(3, record.BuilderOptions{})
	}
	o.reopen()
	for offset := range int64(61) {
		if got, want := o.SizeFrom(offset), (20-offset/3)*size; got != want {
			t.Errorf("from offset %d: %d bytes, want %d", offset, got, want)
		}
	}
}
