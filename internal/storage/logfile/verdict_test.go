package logfile

import "testing"

var (
	orders            = PartitionKey{Topic: "orders"}
	ordersID, otherID = [16]byte{1}, [16]byte{2}
)

// dirWith returns the evidence of a dir whose log of orders starts at 10, and was flushed up to 50.
func dirWith(valid, clean bool) *Evidence {
	entry := LogEntry{TopicID: ordersID, Start: 10, End: 50}
	return &Evidence{
		Inventory: Inventory{Logs: map[PartitionKey][]byte{orders: entry.Append(nil)}}, Valid: valid, Clean: clean,
		Points: map[PartitionKey]int64{orders: 50}, Starts: map[PartitionKey]int64{orders: 10},
	}
}

func TestWhichFoldersAreLacking(t *testing.T) {
	retire := func(id [16]byte) func(*Evidence) {
		return func(v *Evidence) { v.Retired = map[PartitionKey][][16]byte{orders: {id}} }
	}
	unflushed := func(v *Evidence) {
		v.Points, v.Inventory.Logs[orders] = nil, (&LogEntry{TopicID: ordersID}).Append(nil)
	}
	// The results are for: valid and clean, valid after a crash, not valid and clean, not valid after a crash.
	for _, row := range []struct {
		name   string
		change func(*Evidence)
		want   [4]bool
	}{
		{"the folder is there", func(v *Evidence) { v.Folders = map[PartitionKey]bool{orders: true} }, [4]bool{}},
		{"the folder is gone", func(*Evidence) {}, [4]bool{true, true, true, true}},
		{"the node has deleted it", retire(ordersID), [4]bool{}},
		{"the node has deleted an earlier topic", retire(otherID), [4]bool{true, true}},
		{"only a line is left", func(v *Evidence) { v.Inventory.Logs = nil }, [4]bool{false, false, true, true}},
		{"only the entry is left", func(v *Evidence) { v.Points = nil }, [4]bool{true, true, false, false}},
		{"nothing was flushed", unflushed, [4]bool{}},
		{"it was flushed lately", func(v *Evidence) { unflushed(v); v.Recent = map[PartitionKey]int64{orders: 1, PointsKey: 7} }, [4]bool{true, true, true, true}},
		{"an earlier start has missed it", func(v *Evidence) { unflushed(v); v.Missing = map[PartitionKey]int64{orders: 0} }, [4]bool{true, true, true, true}},
	} {
		for i, want := range row.want {
			v := dirWith(i < 2, i%2 == 0)
			row.change(v)
			lacking := v.Lacking()
			if id, got := lacking[orders]; got != want || len(lacking) > 1 || got && v.Valid != (id == ordersID) {
				t.Errorf("%s, valid %t, clean %t: lacking are %v", row.name, v.Valid, v.Clean, lacking)
			}
		}
	}
}

func TestMovedFolderIsComparedWithItsFormerDir(t *testing.T) {
	for _, row := range []struct {
		name     string
		from, to *Evidence
		id       [16]byte
		flushed  int64
	}{
		{"into a new dir", dirWith(true, true), &Evidence{}, ordersID, 50},
		{"after a crash", dirWith(true, false), &Evidence{Valid: true}, ordersID, 50},
		{"between dirs of Kafka", dirWith(false, true), &Evidence{Clean: true}, ordersID, 50},
		{"a folder of another topic", dirWith(true, true), &Evidence{Valid: true}, otherID, 0},
		{"a dir that knows the log itself", dirWith(true, true), &Evidence{Points: map[PartitionKey]int64{orders: 70}}, ordersID, 70},
	} {
		if x := row.to.Expect(orders, row.id, []*Evidence{row.from, row.to}); x.Flushed != row.flushed {
			t.Errorf("%s: %+v", row.name, x)
		}
	}
}

func TestWhichLogStartCounts(t *testing.T) {
	entry := &LogEntry{Start: 10}
	segment, emptying := Folder{Bases: []int64{0}}, Folder{Bases: []int64{0}, Sizes: map[string]int64{RestartFile: 1}}
	for _, row := range []struct {
		name       string
		x          Expected
		folder     Folder
		firstEpoch int64
		want       int64
		wrong      bool
	}{
		{"the inventory is ahead", Expected{Entry: entry, Start: 5}, segment, 5, 10, false},
		{"the inventory is the authority", Expected{Entry: entry, Start: 90}, segment, 10, 10, false},
		{"a crash in a full truncation", Expected{Entry: entry, Start: 90}, emptying, 10, 90, false},
		{"the same without the mark", Expected{Outdated: entry, Start: 90}, emptying, 10, 90, false},
		{"Kafka has trimmed the log", Expected{Outdated: entry, Start: 90}, segment, 90, 90, false},
		{"Kafka has removed segments", Expected{Outdated: entry, Start: 90}, Folder{Bases: []int64{90}}, 10, 90, false},
		{"Kafka has truncated below the start", Expected{Outdated: entry, Start: 3}, segment, 3, 3, false},
		{"the epochs lag after a crash", Expected{Outdated: entry, Start: 10}, segment, 0, 10, false},
		{"a flipped bit without the mark", Expected{Outdated: entry, Start: 90}, segment, 10, 10, true},
		{"a flipped bit in a folder of Kafka", Expected{Clean: true, Start: 90}, segment, 10, 10, true},
		{"a folder that is taken over after a crash", Expected{Start: 90}, segment, 10, 90, false},
		{"no segment", Expected{Outdated: entry}, Folder{}, 0, 10, false},
		{"no segment, and a flipped bit without the mark", Expected{Outdated: entry, Start: 90}, Folder{}, 10, 10, true},
		{"a flipped bit, and a crash before the epochs were saved", Expected{Outdated: entry, Start: 90}, segment, NoOffset, 10, true},
		{"a stop of a log without records", Expected{Clean: true, Outdated: entry, Start: 90}, segment, NoOffset, 90, false},
	} {
		var epochs []EpochEntry
		if row.firstEpoch != NoOffset {
			epochs = []EpochEntry{{Start: row.firstEpoch}}
		}
		if got, wrong := row.x.LogStart(row.folder, epochs); got != row.want || wrong != row.wrong {
			t.Errorf("%s: the start is %d, and the checkpoint is wrong: %t", row.name, got, wrong)
		}
	}
}

func TestVerdicts(t *testing.T) {
	uncompacted := Folder{Bases: []int64{-1}, Sizes: map[string]int64{SegmentName(-1, LogSuffix): 1}}
	// The results are for: valid and clean, valid after a crash, not valid and clean, not valid after a crash.
	for _, row := range []struct {
		name  string
		found Found
		want  [4]Condition
	}{
		{"as it was", Found{Intact: 50, End: 50}, [4]Condition{}},
		{"a hole", Found{Intact: 50, End: 50, Holes: true}, [4]Condition{Holed, Holed, Holed, Holed}},
		{"shorter", Found{Intact: 40, End: 40}, [4]Condition{Short, Short, Short, Short}},
		{"a damaged end", Found{Intact: 40, End: 50, Holes: true}, [4]Condition{Short, Short, Short, Short}},
		{"only deleted records are missing", Found{Start: 50, Intact: 40, End: 40}, [4]Condition{}},
		{"longer", Found{Intact: 80, End: 80}, [4]Condition{Foreign}},
		{"replaced batches", Found{Intact: 50, End: 50, EarlierEpoch: true}, [4]Condition{Foreign, Foreign}},
		{"from before a compaction", Found{Folder: uncompacted, Intact: 50, End: 50}, [4]Condition{Foreign, Foreign}},
		{"no topic id", Found{Intact: 50, End: 50, Nameless: true}, [4]Condition{}},
		{"no topic id, and a hole", Found{Intact: 50, End: 50, Holes: true, Nameless: true}, [4]Condition{Foreign, Foreign, Holed, Holed}},
	} {
		for i, want := range row.want {
			x := dirWith(i < 2, i%2 == 0).Expect(orders, ordersID, nil)
			intact := row.found.Intact
			if want == Foreign {
				intact = row.found.Start
			}
			if got := x.Judge(row.found); got.Condition != want || got.Intact != intact || (got.Reason == "") != (want == Whole) {
				t.Errorf("%s, column %d: %+v", row.name, i, got)
			}
		}
	}
}
