package storage

import (
	"sync/atomic"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// bytesPerCopier takes longer to copy than a goroutine takes to wake.
const bytesPerCopier = 128 << 10

// appendTo adds the job's entry to a frame, with room for its batches.
func (job *journalJob) appendTo(frame []byte) []byte {
	if job.bytes == 0 {
		return frame // an entry without batches would make the earlier entries obsolete
	}
	frame = job.entry.AppendHeader(frame, job.bytes)
	job.at = len(frame)
	return frame[:len(frame)+job.bytes]
}

// copyBatches fills in the batches of a frame, and tells whether it could. The next round waits for
// that, so several goroutines share a large frame on a node with many cores.
func (j *journal) copyBatches(jobs []journalJob, frame []byte) bool {
	if width := min(j.dir.manager.options.Copiers, len(frame)/bytesPerCopier); width > 1 {
		var failed atomic.Bool
		parallel(len(jobs), width, func(i int) {
			if jobs[i].copyTo(frame) != nil {
				failed.Store(true)
			}
		})
		return !failed.Load()
	}
	for i := range jobs {
		if jobs[i].copyTo(frame) != nil {
			return false
		}
	}
	return true
}

// copyTo reads the job's batches from the buffer or the page cache. It checks their CRC, because the
// kernel may drop a page that it could not write. A sync of the segment then reports the error.
func (job *journalJob) copyTo(frame []byte) error {
	if job.bytes == 0 {
		return nil
	}
	rest := frame[job.at : job.at+job.bytes]
	err := logfile.ReadFull(job.file, rest, job.entry.Pos)
	for err == nil && len(rest) > 0 {
		var b record.Batch
		if b, rest, err = record.Next(rest); err == nil {
			err = b.CheckCRC()
		}
	}
	return err
}
