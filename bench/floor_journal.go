package main

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"unsafe"
)

// The sizes are those of Ottla's journal.
const (
	journalBytes = 32 << 20
	journalBlock = 4096
	frameBytes   = 2 << 20
	entryBytes   = 64 << 10
)

// floorJournal makes the writes of a node durable. Small ones share one direct write to a
// file that was written beforehand. Their logs are synced in the background, once for each
// half of that file. Nothing is ever read back, so there are no headers.
type floorJournal struct {
	file     *os.File
	position int64      // belongs to the running round
	synced   chan error // has the result of the last sync in the background

	mu           sync.Mutex
	ended        sync.Cond
	frame, spare []byte
	// journaled and large are the logs with writes that are in the journal, and that are not.
	journaled, large map[*os.File]bool
	added, done      int // count writes
	running          bool
	err              error
}

func openJournal(dir string) (*floorJournal, error) {
	j := &floorJournal{frame: alignedFrame(), spare: alignedFrame(), journaled: map[*os.File]bool{}, synced: make(chan error, 1)}
	j.ended.L = &j.mu
	j.synced <- nil
	var err error
	j.file, err = os.OpenFile(filepath.Join(dir, "journal"), os.O_RDWR|os.O_CREATE|directWrites, 0o644)
	for at := 0; at < journalBytes && err == nil; at += frameBytes {
		_, err = j.file.Write(j.frame[:frameBytes])
	}
	return j, err
}

func alignedFrame() []byte {
	b := make([]byte, frameBytes+journalBlock)
	return b[-uintptr(unsafe.Pointer(&b[0]))%journalBlock:][:0]
}

// add notes bytes that were written to a log. Without a journal it does nothing, like flush.
func (j *floorJournal) add(log *os.File, written []byte) {
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.added++
	if len(written) <= min(entryBytes, frameBytes-len(j.frame)) {
		j.frame, j.journaled[log] = append(j.frame, written...), true
		return
	}
	if j.large == nil {
		j.large = map[*os.File]bool{}
	}
	j.large[log] = true
}

// flush returns when all that was added is durable. One of the callers does the round.
func (j *floorJournal) flush() error {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for wanted := j.added; j.done < wanted; {
		if j.running {
			j.ended.Wait()
			continue
		}
		added, frame, large := j.added, j.frame, j.large
		j.running, j.frame, j.large = true, j.spare[:0], nil
		j.mu.Unlock()
		err := errors.Join(j.write(frame), syncAll(large))
		j.mu.Lock()
		j.running, j.spare, j.done, j.err = false, frame, added, errors.Join(j.err, err)
		j.ended.Broadcast()
	}
	return j.err
}

func (j *floorJournal) write(frame []byte) (err error) {
	const half = journalBytes / 2
	frame = frame[:(len(frame)+journalBlock-1)/journalBlock*journalBlock]
	if left := half - j.position%half; int64(len(frame)) >= left {
		j.position, err = (j.position+left)%journalBytes, <-j.synced
		j.mu.Lock()
		logs := j.journaled
		j.journaled = map[*os.File]bool{}
		j.mu.Unlock()
		go func() { j.synced <- syncAll(logs) }()
	}
	n, failed := j.file.WriteAt(frame, j.position)
	j.position += int64(n)
	return errors.Join(err, failed)
}

func syncAll(files map[*os.File]bool) (err error) {
	const many = 8 // from here on one sync of the file system is faster
	for f := range files {
		if len(files) >= many && syncFileSystem(f) == nil {
			return nil
		}
		err = errors.Join(err, dataSync(f))
	}
	return err
}
