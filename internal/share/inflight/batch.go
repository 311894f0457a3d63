package inflight

// State is the delivery state of a record, with Kafka's numbers.
type State int8

// The delivery states.
const (
	Available    State = 0
	Acquired     State = 1 // locked for a member; never stored
	Acknowledged State = 2
	Archiving    State = 3 // failed; waits for its dead letter (KIP-1191)
	Archived     State = 4
)

func (s State) done() bool { return s == Acknowledged || s == Archived }

// Batch is a range of offsets with the same state and delivery count. First and
// Last are included, and 0 ≤ First ≤ Last < math.MaxInt64.
type Batch struct {
	First, Last int64
	State       State
	Deliveries  int16
}

// Len returns the number of offsets.
func (b Batch) Len() int64 { return b.Last - b.First + 1 }

func (b Batch) continuedBy(next Batch) bool {
	return b.Last+1 == next.First && b.State == next.State && b.Deliveries == next.Deliveries
}

// Finished returns the first and the last offset of each range that is done. The batches must ascend.
func Finished(batches []Batch) [][2]int64 {
	spans := [][2]int64{}
	for _, b := range batches {
		switch n := len(spans); {
		case !b.State.done():
		case n > 0 && spans[n-1][1]+1 == b.First:
			spans[n-1][1] = b.Last
		default:
			spans = append(spans, [2]int64{b.First, b.Last})
		}
	}
	return spans
}

// appendBatch appends b, or extends the last batch by it.
func appendBatch(list []Batch, b Batch) []Batch {
	if n := len(list); n > 0 && list[n-1].continuedBy(b) {
		list[n-1].Last = b.Last
		return list
	}
	return append(list, b)
}

// Merge adds an update to stored batches and drops the offsets below start. The
// result ascends and has no overlaps. stored is such a result. The update may
// have any order. Neither is changed.
//
// Where batches overlap the higher delivery count wins, then the higher state.
// So an update that comes late or twice takes nothing back.
func Merge(stored, update []Batch, start int64) []Batch {
	if half := len(update) / 2; half > 0 {
		update = overlay(Merge(nil, update[:half], start), Merge(nil, update[half:], start), start)
	}
	return overlay(stored, update, start)
}

// overlay is Merge for two lists that ascend without overlaps.
func overlay(x, y []Batch, from int64) (merged []Batch) {
	for {
		x, y = dropBelow(x, from), dropBelow(y, from)
		if len(x) == 0 || len(y) > 0 && y[0].First < x[0].First {
			x, y = y, x
		}
		if len(x) == 0 {
			return merged
		}
		b := x[0]
		b.First = max(b.First, from)
		switch {
		case len(y) == 0:
		case y[0].First > b.First:
			b.Last = min(b.Last, y[0].First-1)
		default:
			b.Last = min(b.Last, y[0].Last)
			if o := y[0]; o.Deliveries > b.Deliveries || o.Deliveries == b.Deliveries && o.State > b.State {
				b.State, b.Deliveries = o.State, o.Deliveries
			}
		}
		merged, from = appendBatch(merged, b), b.Last+1
	}
}

func dropBelow(list []Batch, offset int64) []Batch {
	for len(list) > 0 && list[0].Last < offset {
		list = list[1:]
	}
	return list
}
