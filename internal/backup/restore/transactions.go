package restore

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
	"ottla/internal/txn"
)

// incomplete tells whether a partition lacks records that the point should have.
func (r *restorer) incomplete(k extent.Key) bool {
	_, stale := r.point.Change.Stale[k]
	return stale || len(r.gaps[k]) > 0
}

// endTransactions ends those that no coordinator of the new cluster would end.
func (r *restorer) endTransactions(log *storage.Log, k extent.Key) error {
	switch coordinates := log.TP().Topic == txn.Topic; {
	case coordinates && r.incomplete(k):
		return r.forgetIDs(log)
	case coordinates:
		return r.abortOngoing(log)
	case len(r.gaps[k]) == 0 && config.MirrorPhase(r.img.Configs(metadata.ResourceTopic, log.TP().Topic)[config.MirrorState]).Copies():
		return nil // the mirror will copy their markers
	}
	_, stale := r.point.Change.Stale[k]
	for _, open := range log.OpenTransactions() {
		var err error
		if stale || r.undecided || spansGap(open, r.localGaps(k), log.EndOffset()) {
			err = appendMarker(log, log.EndOffset(), open, false)
		} else if s := r.scanned[k]; s != nil {
			err = appendMarker(log, log.EndOffset(), open, s.last.Committed(s.head.End, open.ProducerID))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// abortOngoing does not leave transactions to their timeout: a producer of the old cluster could
// commit one whose last records are not in the point.
func (r *restorer) abortOngoing(log *storage.Log) error {
	unfinished := txn.Unfinished{}
	for b, err := range log.Batches(log.StartOffset(), log.EndOffset()) {
		if err = cmp.Or(err, unfinished.Read(b, r.codecs)); err != nil {
			return err
		}
	}
	return r.appendRecords(log, unfinished.Aborts(coordinator.Moment{Wall: r.Plan.Point.Time, Image: r.img}))
}

// forgetIDs deletes the transactional ids of an incomplete log. Their producer epochs may be below
// those in the partitions, which would refuse them. So they must get new producer ids.
func (r *restorer) forgetIDs(log *storage.Log) error {
	known := map[string]bool{}
	for b, err := range log.Batches(log.StartOffset(), log.EndOffset()) {
		if err != nil {
			return err
		}
		for rec, err := range b.Records(r.codecs) {
			if err != nil {
				return err
			}
			if known[string(rec.Key)] = true; rec.Value == nil {
				delete(known, string(rec.Key))
			}
		}
	}
	var tombstones []coordinator.Record
	for _, key := range slices.Sorted(maps.Keys(known)) {
		tombstones = append(tombstones, coordinator.Record{Key: []byte(key)})
	}
	return r.appendRecords(log, tombstones)
}

// doubtTransactions sets undecided.
func (r *restorer) doubtTransactions() {
	if r.undecided = slices.ContainsFunc(r.point.KeysOf(txn.Topic), r.incomplete); r.undecided {
		r.warnf("%s is incomplete, so all open transactions in all partitions are aborted. One that was being committed may be only partly restored.", txn.Topic)
	}
}
