package logfile

import (
	"errors"
	"io"
	"math"
	"os"
	"sort"

	"ottla/internal/vfs"
)

// Index is a file of entries of fixed width that grows at its end. It is the common part
// of the offset, time and transaction index.
//
// The entries [0, Written) are in the file, the newest ones are in Tail, and the two
// overlap. So an index uses no memory while its segment is not appended to. A reader
// searches the tail if there is one, then the file with pread, which takes less than a
// microsecond from the page cache. New entries are written in bulk (Spill).
//
// Rejected: mapping the file, as Kafka does. A page fault blocks the thread, not only the
// goroutine. A truncated file causes a signal instead of an error. And 20 MiB of address
// space are reserved for each of 10,000 partitions.
//
// After the written entries the file may contain old ones, from before a truncation or a
// restart: FileSize is then larger, and the next Spill truncates the file.
//
// Count, Written and Tail change only while both Log.write and Log.mu are held, so either lock is
// enough to read them. FileSize, Exists, Unsynced and NameUnsynced always need Log.write. The file is
// read without a lock.
type Index struct {
	File     *File
	Width    int
	Count    int
	Written  int
	Tail     []byte
	FileSize int64
	// Exists is true if the file exists. It is created on first use.
	Exists bool
	// Unsynced is true if the file has changed since it was last made durable.
	Unsynced bool
	// NameUnsynced is true if the file's name is not durable yet.
	NameUnsynced bool
}

// New entries are written when there are SpillEntries of them. With an entry for each 4 KiB, that is
// after 4 MiB of log. Usually the recovery point moves before that, which writes and syncs them. The
// last KeepEntries stay in memory, for readers near the end.
const (
	SpillEntries = 1024
	KeepEntries  = 256
)

// TailStart returns the number of the first entry that is in memory.
func (x *Index) TailStart() int { return x.Count - len(x.Tail)/x.Width }

// add appends an entry.
func (x *Index) add(entry []byte) {
	x.Tail = append(x.Tail, entry...)
	x.Count++
}

// inTail returns the entry with a number, which must be at least TailStart.
func (x *Index) inTail(i int) []byte {
	at := (i - x.TailStart()) * x.Width
	return x.Tail[at : at+x.Width]
}

// searchTail returns the number of the first entry of the tail for which before is false;
// Count if there is none.
func (x *Index) searchTail(before func(entry []byte) bool) int {
	start := x.TailStart()
	return start + sort.Search(x.Count-start, func(i int) bool { return !before(x.inTail(start + i)) })
}

// PageEntries is the number of entries that a search reads at once when few are left.
const PageEntries = 64

// searchFile returns the number of the first of n entries in the file for which before is
// false. It copies the previous entry, if there is one, to previous.
func (x *Index) searchFile(n int, previous []byte, before func(entry []byte) bool) (int, error) {
	h, err := x.File.Acquire() // not AcquireWithinLimit, because a truncation cannot be retried halfway
	if err != nil {
		return 0, err
	}
	defer x.File.Release()
	page := x.File.files.pages.Get().(*[]byte)
	defer x.File.files.pages.Put(page)
	buf := (*page)[:PageEntries*x.Width]
	lo, hi := 0, n
	for hi-lo >= PageEntries {
		mid := (lo + hi) / 2
		if err := ReadFull(h, buf[:x.Width], int64(mid*x.Width)); err != nil {
			return 0, err
		}
		if before(buf[:x.Width]) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	// before is true for everything below lo. Entry lo-1 is also read for the caller.
	first := max(0, lo-1)
	buf = buf[:(hi-first)*x.Width]
	if err := ReadFull(h, buf, int64(first*x.Width)); err != nil {
		return 0, err
	}
	i := first + sort.Search(hi-first, func(k int) bool { return !before(buf[k*x.Width : (k+1)*x.Width]) })
	if i > first {
		copy(previous, buf[(i-first-1)*x.Width:(i-first)*x.Width])
	}
	return i, nil
}

// Entries calls visit for each entry in order, from the file and the tail. The caller must
// hold Log.write or own the index.
func (x *Index) Entries(visit func(i int, entry []byte) error) error {
	inFile := min(x.TailStart(), x.Written)
	if inFile > 0 {
		if err := x.FileEntries(inFile, visit); err != nil {
			return err
		}
	}
	for i := inFile; i < x.Count; i++ {
		if err := visit(i, x.inTail(i)); err != nil {
			return err
		}
	}
	return nil
}

// FileEntries calls visit for the first n entries of the file.
func (x *Index) FileEntries(n int, visit func(i int, entry []byte) error) error {
	h, err := x.File.Acquire()
	if err != nil {
		return err
	}
	defer x.File.Release()
	page := make([]byte, PageEntries*x.Width)
	for i := range n {
		k := i % PageEntries
		if k == 0 {
			page = page[:min(PageEntries, n-i)*x.Width]
			if err := ReadFull(h, page, int64(i*x.Width)); err != nil {
				return err
			}
		}
		if err := visit(i, page[k*x.Width:(k+1)*x.Width]); err != nil {
			return err
		}
	}
	return nil
}

// Unwritten returns the number of entries that Spill would write.
func (x *Index) Unwritten() int { return x.Count - x.Written }

// Spill writes the entries that are not in the file yet, and truncates the file after
// them. The caller holds Log.write, so that the index does not change, and then calls
// Spilled under Log.mu.
func (x *Index) Spill() error {
	end := int64(x.Count * x.Width)
	if x.Unwritten() == 0 && x.FileSize == end {
		return nil
	}
	h, err := x.Create()
	if err != nil {
		return err
	}
	defer x.File.Release()
	x.Unsynced = true
	if x.Unwritten() > 0 {
		at := (x.Written - x.TailStart()) * x.Width
		if _, err := h.WriteAt(x.Tail[at:], int64(x.Written*x.Width)); err != nil {
			return err
		}
	}
	if x.FileSize > end {
		if err := h.Truncate(end); err != nil {
			return err
		}
	}
	x.FileSize = end
	return nil
}

// Create opens the file, and creates it if necessary. Each Create needs a Release.
func (x *Index) Create() (vfs.File, error) {
	if x.Exists {
		return x.File.Acquire()
	}
	h, err := x.File.Open(os.O_RDWR | os.O_CREATE | os.O_TRUNC)
	if err == nil {
		x.Exists, x.Unsynced, x.NameUnsynced = true, true, true
	}
	return h, err
}

// Spilled updates the state after a successful Spill, and removes entries from the tail
// that are no longer needed.
func (x *Index) Spilled(keep int) {
	x.Written = x.Count
	switch over := len(x.Tail)/x.Width - keep; {
	case keep == 0:
		x.Tail = nil
	case over > 0:
		x.Tail = append(x.Tail[:0], x.Tail[over*x.Width:]...)
	}
}

// Truncate keeps the first n entries. The next Spill truncates the file.
func (x *Index) Truncate(n int) {
	if n < x.Count {
		start := x.TailStart()
		x.Tail = x.Tail[:max(0, n-start)*x.Width]
		x.Count = n
	}
	x.Written = min(x.Written, n)
}

// Sync makes the file durable.
func (x *Index) Sync() error {
	h, err := x.File.Acquire()
	if err != nil {
		return err
	}
	defer x.File.Release()
	return h.Sync()
}

// Replace durably writes an index whose entries are all in the tail, as a whole. It is only
// for a segment that is not visible yet.
func (x *Index) Replace() error {
	path := x.File.Path()
	if err := vfs.WriteFileAtomic(x.File.files.fs, path, x.Tail, 0o644); err != nil {
		return err
	}
	x.FileSize, x.Exists = int64(len(x.Tail)), true
	x.Spilled(0)
	return nil
}

// ErrShortFile means that a file is shorter than its content requires.
var ErrShortFile = errors.New("the file is too short")

// ReadFull fills p from off. It returns ErrShortFile if the file ends before.
func ReadFull(f vfs.File, p []byte, off int64) error {
	n, err := f.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return ErrShortFile
	}
	return err
}

// MaxRelativeOffset is the largest distance of an offset from its segment's base that the
// indexes can store.
const MaxRelativeOffset = math.MaxInt32
