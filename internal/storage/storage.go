// Package storage keeps partitions on disk, byte for byte as Apache Kafka 4 does, so Kafka's own
// tools and brokers can read them.
//
// A Manager owns the log dirs of a node. In a log dir, each partition has a folder topic-N, which
// a Log serves. A Log is an ordered list of segments. Each segment has a sparse offset index, a
// time index and, once a transaction was aborted, a transaction index. The folder also has producer
// snapshots, the leader epoch checkpoint and partition.metadata. Package logfile has the formats.
//
// Each log dir has four parts that Kafka lacks. The flusher makes the appends to all its logs
// durable in rounds. The journal lets a round do that with one write. The buffer keeps small
// appends in memory while many logs are busy. The inventory says what the logs must contain.
//
// Start reading at Log (log.go), then follow a batch. append.go checks it, gives it its offset and
// writes it. flusher.go makes it durable, and read.go finds it again. recover.go opens its log after
// a crash. retention.go deletes it, and cleaner.go compacts it. manager.go and dirs.go manage the
// log dirs, create.go says when a partition gets its folder, and reserve.go keeps a node running on
// a full disk. cost.go bounds what a log takes besides its batches. inventory.go lets a start notice
// damaged files. Package inspect checks the files of a stopped node.
//
// # The stages of a record
//
// Four offsets of a Log tell how far a record has come:
//
//	               point            synced           flushed            end
//	---- stage 4 ----|---- stage 3 ----|---- stage 2 ----|---- stage 1 ---|
//	   below the         synced in         flushed to         appended
//	recovery point      its segment       the journal
//
// The stages are:
//
//  1. Appended: the record is below Log.end. The goroutine of the producer's connection, or a
//     follower's fetcher, has written it to the page cache or put it into the buffer. In the page
//     cache it survives a kill of the process, and in the buffer it does not. A power loss may take it
//     from either. So a record waits in the buffer only if nobody is answered before a majority has flushed it.
//  2. Flushed: the record is below flushState.flushed. A goroutine of the flusher has copied it to
//     a frame of the journal, and that frame and all earlier ones are durable. It survives a kill and a
//     power loss, but its segment may lack it until the next start replays the journal. In a durable
//     log, it may now count for the high watermark.
//  3. Synced: the record is below flushState.synced. Its segment was synced, so it survives without
//     the journal. After stage 2, dir.syncJournaled does that, in one of the goroutines that
//     checkpoint the journal, free the buffer or move recovery points. A record skips stage 2 if
//     its segment is synced first: by a round that does not use the journal, by the dir's
//     background goroutine, or by the goroutine that rolls the segment or calls Log.Flush.
//  4. Below the recovery point: the record is below Log.point. The goroutine of
//     Manager.moveRecoveryPointsEvery has made its index entries and its leader epoch durable too.
//     Compaction, eviction and a clean stop do the same when they need it. Once the checkpoint file
//     has that offset, a start after a crash trusts the indexes below it. It scans only the batches
//     after the newest producer snapshot that is not above the recovery point.
//
// The word checkpoint has two meanings. A checkpoint of the journal takes records from stage 2 to
// stage 3, and frees their space in the journal (journal_checkpoint.go). A checkpoint file lists an
// offset for each log of a dir, as in Kafka (dir_checkpoint.go).
//
// # The order of locks
//
// The order is in internal/sim/driver/lock_order.go, and the simulator checks it. The comments on the
// fields say what each lock guards. Locks that are held during I/O come first, so that a slow disk never
// delays a goroutine that needs only memory. A round of the flusher holds Log.flushing of many logs. It
// takes them with TryLock, so it never waits for one while it holds another.
//
// A goroutine that owns a log or a segment needs no lock for its fields. It owns a log until the
// open of that log returns, and a new segment until the segment is in Log.segments.
package storage
