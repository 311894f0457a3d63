package storage

import (
	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/vfs"
)

// maxRewriteBytes limits what rewriteUnflushed writes. A failed fsync ends all appends, so the bytes
// that it lost are at the end of the segment: at most as many as the largest journal holds, plus the
// unflushed ones.
const maxRewriteBytes = config.MaxJournalBytes + unflushedMax*iosched.MaxSpeed

// rewriteUnflushed writes the scanned batches of s again that are not known to be
// synced. The previous process may have ended because their fsync failed. Linux
// then keeps the pages and marks them clean: they can be read, and no later fsync
// writes them. The batches would count as durable, and be a hole after a reboot.
func (r *recovery) rewriteUnflushed(s *segment) error {
	if !r.log.durable() && len(r.journaled) == 0 || r.point == afterCleanStop || r.unflushedPos >= s.size {
		return nil
	}
	h, err := s.file.Acquire()
	if err != nil {
		return err
	}
	defer s.file.Release()
	for pos := max(r.unflushedPos, s.size-maxRewriteBytes); pos < s.size && err == nil; pos += int64(len(r.buf)) {
		part := r.buf[:min(int64(len(r.buf)), s.size-pos)]
		if _, err = h.ReadAt(part, pos); err == nil {
			_, err = h.WriteAt(part, pos)
		}
	}
	if vfs.IsNoSpace(err) {
		return nil // the file system copies on write, and a node must start on a full disk
	}
	return err
}
