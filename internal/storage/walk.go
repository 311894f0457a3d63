package storage

import (
	"errors"
	"sync"

	"ottla/internal/storage/logfile"
)

// errStopWalk ends a walk without an error.
var errStopWalk = errors.New("enough")

// walk visits the headers of a segment's batches from pos on. It passes over the damage that is known,
// and reads into one of buffers.
func (l *Log) walk(s *segment, pos int64, buffers *sync.Pool, visit func(*logfile.Scanner) error) error {
	h, err := s.file.Acquire()
	if err != nil {
		return l.readFailed(err)
	}
	defer s.file.Release()
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	scan := s.scanner(h, pos, l.sizeOf(s), *buf)
	for scan.Next() {
		if err := visit(&scan); errors.Is(err, errStopWalk) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if scan.Err != nil {
		return l.scanFailed(s, &scan)
	}
	return nil
}

// position returns the position of the first batch that ends at or above an offset, or the end of the segment.
func (l *Log) position(s *segment, offset int64) (int64, error) {
	h, err := s.file.Acquire()
	if err != nil {
		return 0, l.readFailed(err)
	}
	defer s.file.Release()
	l.mu.Lock()
	t, size := l.seek(s, offset), s.size
	l.mu.Unlock()
	if err = l.resolve(s, &t, h, size); errors.Is(err, errNotHere) {
		return size, nil
	}
	return t.pos, err
}
