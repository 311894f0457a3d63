package storage

// SizeFrom returns the bytes of BytesFrom, at most from the local start on. It returns 0 for a closed log.
func (l *Log) SizeFrom(offset int64) (bytes int64) {
	if l.isUsable() {
		bytes, _ = l.BytesFrom(max(offset, l.LocalStartOffset()))
	}
	return bytes
}

// BytesFrom returns the size of the batches on disk from an offset on, and the number of
// segments that have them. It reads only for an offset inside a segment. If that fails, the
// whole segment counts.
func (l *Log) BytesFrom(offset int64) (bytes int64, segments int) {
	l.mu.Lock()
	if offset >= l.end {
		l.mu.Unlock()
		return 0, 0
	}
	rest := l.segments[floor(l.segments, offset):]
	for _, s := range rest {
		bytes += s.size
		if s.size > 0 {
			segments++
		}
	}
	first, size := rest[0], rest[0].size
	l.mu.Unlock()
	if offset <= first.base || size == 0 {
		return bytes, segments
	}
	pos, err := l.position(first, offset)
	if err != nil {
		return bytes, segments
	}
	if pos >= size {
		segments--
	}
	return bytes - min(pos, size), segments
}
