package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

const (
	// borrowBytes is what one fetch takes from another replica.
	borrowBytes = 1 << 20
	// anyReplica is the replica id of Kafka's tools, which followers answer, too.
	anyReplica = -2
)

// errUnfit means that a replica outside the ISR has records at an offset, but none that the copy may take.
var errUnfit = errors.New("its records are of another leader epoch, or a later tombstone may be gone")

// probe returns nil if another replica can serve an offset, and otherwise the error of borrow.
func (c *copier) probe(offset int64) error {
	return c.borrow(offset, c.acceptsLoss(), func([]byte) error { return nil })
}

// borrow fetches batches from offset on from another replica, and passes them to use. It tries the replicas
// in the ISR, and then the others that run, until use returns nil. lastResort says that the records are
// otherwise given up.
func (c *copier) borrow(offset int64, lastResort bool, use func([]byte) error) error {
	errs := []error{fmt.Errorf("no other replica has offset %d", offset)}
	inSync, behind, stopped := c.replicas.Others(c.partition)
	for _, broker := range stopped {
		errs = append(errs, fmt.Errorf("broker %d: %w: it is stopped", broker, errMayHaveRecords))
	}
	for i, broker := range slices.Concat(inSync, behind) {
		got, err := c.fetchFrom(broker, offset)
		if err == nil && i >= len(inSync) {
			got.batches, err = c.fitting(broker, got, lastResort)
		}
		if err == nil {
			err = use(got.batches)
		}
		if err == nil {
			return nil
		}
		if !lacksRecords(err) {
			err = fmt.Errorf("%w: %w", errMayHaveRecords, err)
		}
		errs = append(errs, fmt.Errorf("broker %d: %w", broker, err))
	}
	return errors.Join(errs...)
}

// lacksRecords tells whether an error is a replica's own word that it has nothing to lend.
func lacksRecords(err error) bool {
	answers := []error{protocol.CorruptMessage, protocol.OffsetOutOfRange, protocol.OffsetNotAvailable, errUnfit}
	return slices.ContainsFunc(answers, func(answer error) bool { return errors.Is(err, answer) })
}

// fitting returns the batches of a replica outside the ISR that this log must have had: those with its
// leader epoch at their offsets. Such a replica may also have values whose tombstones this log has removed
// since. Their keys would return, which is better only than a loss.
func (c *copier) fitting(broker int32, got borrowed, lastResort bool) ([]byte, error) {
	log := c.partition.Log()
	batches := leading(got.batches, log.EpochFits)
	if len(batches) == 0 || !lastResort && log.MissedRemoval(storage.CatchUp{Replica: broker, Offset: got.highWatermark}) {
		return nil, errUnfit
	}
	return batches, nil
}

// leading returns the batches before the first one that does not fit.
func leading(batches []byte, fits func(record.Batch) bool) []byte {
	size := 0
	for b, rest, err := record.Next(batches); err == nil && fits(b); b, rest, err = record.Next(rest) {
		size += len(b)
	}
	return batches[:size]
}

// borrowed is the answer of another replica.
type borrowed struct {
	batches       []byte
	highWatermark int64
}

func (c *copier) fetchFrom(broker int32, offset int64) (borrowed, error) {
	o := &c.service.o
	ctx, cancel := context.WithTimeout(c.service.ctx, o.Config().Replication.SocketTimeout)
	defer cancel()
	conn, err := o.Connect(ctx, broker)
	if err != nil {
		return borrowed{}, err
	}
	defer conn.Close()
	context.AfterFunc(ctx, conn.Close)
	k := keyOf(c.partition)
	req := protocol.FetchRequest{ReplicaID: anyReplica, ReplicaEpoch: -1, SessionEpoch: -1, MaxWaitMillis: 1000, MinBytes: 1, MaxBytes: borrowBytes}
	req.Add(k.topic, protocol.FetchPartition{
		Index: k.partition, CurrentLeaderEpoch: c.partition.LeaderEpoch(), FetchOffset: offset,
		LastFetchedEpoch: replica.NoEpoch, LogStartOffset: -1, MaxBytes: borrowBytes,
	})
	if err := beginFetch(ctx, conn, &req); err != nil {
		return borrowed{}, err
	}
	var response protocol.FetchReader
	if _, err := beginResponse(ctx, conn, &response); err != nil {
		return borrowed{}, err
	}
	return recordsOf(&response, k)
}

var errOtherPartition = errors.New("the response has a partition that was not requested")

// recordsOf returns the records of a response that must name only one partition.
func recordsOf(response *protocol.FetchReader, k key) (borrowed, error) {
	var got borrowed
	code := protocol.None
	for p := response.Next(); p != nil; p = response.Next() {
		if (key{p.Topic, p.Index}) != k {
			return borrowed{}, errOtherPartition
		}
		got, code = borrowed{append(got.batches, p.Records...), p.HighWatermark}, p.Error
	}
	if len(got.batches) == 0 && response.Err() == nil {
		return borrowed{}, cmp.Or(code, protocol.OffsetNotAvailable)
	}
	return got, response.Err()
}
