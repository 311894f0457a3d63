package header

import (
	"iter"

	"ottla/internal/record"
)

// Delivered blanks the records that the target will not get. The others keep their index.
func Delivered(records iter.Seq2[record.Record, error]) iter.Seq2[record.Record, error] {
	return func(yield func(record.Record, error) bool) {
		for r, err := range records {
			if v, _ := Parse(&r); !v.Delivers() {
				r.Key, r.Value = nil, nil
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// OnlyWithdraw tells whether each record cancels or skips another.
func OnlyWithdraw(records iter.Seq2[record.Record, error]) bool {
	for r, err := range records {
		if err != nil {
			return false
		}
		if v, err := Parse(&r); err != nil || !v.Cancels && v.Skip == nil {
			return false
		}
	}
	return true
}
