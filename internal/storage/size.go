package storage

// SizeFrom returns the bytes of the segments from the batch with an offset on, or from the log start if that is higher.
// It may read the index and a few batch headers. If that fails, it counts the whole segment.
func (l *Log) SizeFrom(offset int64) int64 {
	l.mu.Lock()
	offset = max(offset, l.start, l.evictedTo)
	if l.usable() != nil || offset >= l.end {
		l.mu.Unlock()
		return 0
	}
	from := l.segments[max(floor(l.segments, offset), 0):]
	first, limit, at := from[0], from[0].size, l.seek(from[0], offset)
	var size int64
	for _, s := range from {
		size += s.size
	}
	l.mu.Unlock()
	h, err := first.file.AcquireWithinLimit()
	if err != nil {
		return size
	}
	defer first.file.Release()
	if l.resolve(first, &at, h, limit) != nil {
		return size
	}
	return size - at.pos
}
