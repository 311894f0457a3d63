package history

// Check compares the history with the final log, whose records ascend by offset
// within each partition. Call it once, after all clients have ended. Anomalies
// then returns what it found:
//
//	phantom               a record that nobody sent to that partition
//	precommitted-read     a record was read before its commit was requested
//	aborted-read          a record of an aborted transaction was read
//	duplicate             a record of an idempotent producer is there twice
//	nonmonotonic-send     records of an idempotent producer changed their order
//	inconsistent-offsets  an offset has had two values
//	lost-write            a record that was acknowledged or read is gone
//	torn-txn              only a part of a transaction is there
//	poll-skip             a reader or group left out a record
//	nonmonotonic-poll     a reader outside a group went back
//	copied-twice          two transactions consumed the same record
//	copy-skip             the transactions left out a record
//
// A cycle of transactions that read from each other (G1c) needs no search. One of them
// must have read before its writer asked to commit, which is a precommitted-read.
func (h *History) Check(final []Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	log := h.index(final)
	h.checkOrder(log)
	h.checkAcks(log)
	h.checkReads(log)
	h.checkTransactions(log)
	h.checkCopies(log)
}

type place struct {
	partition Partition
	offset    int64
}

// finalLog is the final log with its indexes.
type finalLog struct {
	records []Record
	value   map[place]Value
	rank    map[place]int // how many records of the partition come before
	count   map[Value]int
}

func (h *History) index(final []Record) *finalLog {
	log := &finalLog{value: map[place]Value{}, rank: map[place]int{}, count: map[Value]int{}}
	length := map[Partition]int{}
	for _, r := range final {
		if h.readable(r) {
			at := place{r.Partition, r.Offset}
			log.records = append(log.records, r)
			log.value[at], log.rank[at] = r.Value, length[r.Partition]
			log.count[r.Value]++
			length[r.Partition]++
		}
	}
	return log
}

// stream is the records of one client in one partition.
type stream struct {
	client    string
	partition Partition
}

func (h *History) checkOrder(log *finalLog) {
	last := map[stream]Value{}
	for _, r := range log.records {
		s := stream{h.sends[r.Value-1].Producer, r.Partition}
		switch {
		case s.client == "":
		case log.count[r.Value] > 1:
			h.report("duplicate", "%v of %s is in the log %d times", r, s.client, log.count[r.Value])
		case r.Value < last[s]:
			h.report("nonmonotonic-send", "%v of %s comes after value %d", r, s.client, last[s])
		}
		last[s] = r.Value
	}
}

// kept reports whether the final log has r. If not, it notes the anomaly.
func (h *History) kept(log *finalLog, r Record, was string) bool {
	switch now := log.value[place{r.Partition, r.Offset}]; {
	case now == r.Value:
		return true
	case log.count[r.Value] == 0:
		h.report("lost-write", "%v was %s and is not in the log", r, was)
	default:
		h.report("inconsistent-offsets", "%v was %s, but the log has value %d there", r, was, now)
	}
	return false
}

func (h *History) checkAcks(log *finalLog) {
	for _, r := range h.acks {
		if txn := h.sends[r.Value-1].Txn; txn == nil || txn.state == Committed {
			h.kept(log, r, "acknowledged")
		}
	}
}

func (h *History) checkReads(log *finalLog) {
	next := map[stream]int{}
	for i, r := range h.reads {
		if i < h.formerReads && log.value[place{r.Partition, r.Offset}] != r.Value || !h.kept(log, r.Record, "read") || r.by.Shared {
			continue
		}
		s, rank := stream{r.by.Name, r.Partition}, log.rank[place{r.Partition, r.Offset}]
		switch {
		case r.by.Midway && next[s] == 0:
		case rank > next[s]:
			h.report("poll-skip", "%s left out %d records before %v", s.client, rank-next[s], r.Record)
		case rank < next[s] && !r.by.Group:
			h.report("nonmonotonic-poll", "%s went back to %v", s.client, r.Record)
		}
		next[s] = max(next[s], rank+1)
	}
}

func (h *History) checkTransactions(log *finalLog) {
	visible := map[*Txn]Record{}
	for _, r := range log.records {
		visible[h.sends[r.Value-1].Txn] = r
	}
	for i, s := range h.sends {
		if r, ok := visible[s.Txn]; ok && s.Txn != nil && log.count[Value(i+1)] == 0 {
			h.report("torn-txn", "%v is in the log, value %d of the same transaction is not in %v", r, i+1, s.To)
		}
	}
}

// checkCopies demands that the copies are those of a prefix of each partition.
func (h *History) checkCopies(log *finalLog) {
	copies := map[Value]int{}
	for _, r := range log.records {
		original := h.sends[r.Value-1].CopyOf
		copies[original]++
		if original != 0 && log.count[original] == 0 {
			h.report("lost-write", "%v is a copy of value %d, which is not in the log", r, original)
		}
	}
	skipped := map[Partition]Record{}
	for _, r := range log.records {
		gap, hasGap := skipped[r.Partition]
		switch {
		case copies[r.Value] == 0:
			skipped[r.Partition] = r
			continue
		case copies[r.Value] > log.count[r.Value]:
			h.report("copied-twice", "%v has %d copies", r, copies[r.Value])
		case hasGap:
			h.report("copy-skip", "%v has a copy, %v before it has none", r, gap)
		}
		copies[r.Value]--
	}
}
