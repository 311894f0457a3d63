package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/vfs"
)

const (
	// uploadsDir has the files of running Puts. It also keeps the folder from being empty.
	uploadsDir = ".uploads"
	// leftoverAge is the time without a write after which a file in uploadsDir is removed.
	// A Put that still runs then fails.
	leftoverAge = time.Hour
	// maxFolderCalls bounds the goroutines that a hanging file system can hold.
	maxFolderCalls = 1024
	flushBytes     = 4 << 20

	dirMode, fileMode = 0o750, 0o640
)

var errUnmounted = errors.New("is missing or empty")

// folder is a Store with a file for each object. Processes on several machines may share it.
// A root that is missing or empty counts as not mounted: nothing is written there, and no
// object is reported as missing.
type folder struct {
	fs    vfs.FS
	root  string
	calls chan struct{} // a token for each running call

	mu      sync.Mutex
	random  *rand.Rand
	cleaned time.Time // by the clock of the file system
}

func newFolder(fsys vfs.FS, root string, random *rand.Rand) *folder {
	return &folder{fs: fsys, root: root, calls: make(chan struct{}, maxFolderCalls), random: random}
}

// run waits for call only until ctx ends: system calls on a network file system can hang.
func (f *folder) run(ctx context.Context, call func() error) error {
	return f.start(ctx, func(done chan<- error) { done <- call() })
}

// start is run for a call that may go on after it has sent its result.
func (f *folder) start(ctx context.Context, call func(done chan<- error)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	done := make(chan error, 1)
	select {
	case f.calls <- struct{}{}:
		go func() {
			call(done)
			<-f.calls
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *folder) create() error {
	uploads := filepath.Join(f.root, uploadsDir)
	if err := f.fs.MkdirAll(uploads, dirMode); err != nil {
		return err
	}
	vfs.SyncParents(f.fs, uploads)
	return nil
}

func (f *folder) mounted() error {
	uploads := filepath.Join(f.root, uploadsDir)
	if _, err := f.fs.Stat(uploads); err == nil {
		return nil
	}
	used := func(e fs.DirEntry) bool { return !isHidden(e) }
	if entries, err := f.fs.ReadDir(f.root); slices.ContainsFunc(entries, used) || vfs.IgnoreNotExist(err) != nil {
		return err
	}
	return fmt.Errorf("the folder %s %w. Mount its file system, or correct the URL or ottla.bucket.url. To start a new, empty bucket there, create the folder %s",
		f.root, errUnmounted, uploads)
}

// isHidden reports whether an entry is neither an object nor a folder of objects.
func isHidden(e fs.DirEntry) bool { return e.Name()[0] == '.' || e.Name() == "lost+found" }

// path returns the file of a key, which may come from a damaged or foreign object.
func (f *folder) path(key string) (string, error) {
	name, err := filepath.Localize(key)
	if err != nil || strings.Contains("/"+key, "/.") {
		return "", errors.New("the key is not a path of plain names")
	}
	return filepath.Join(f.root, name), nil
}

// explain adds the call and a remedy to an error.
func (f *folder) explain(op Op, key string, err error) error {
	remedy := ""
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		remedy = ": let the user of this process read and write all of " + f.root
	case vfs.IsNoSpace(err):
		remedy = ": enlarge the file system of " + f.root + ", or lower the retention"
	}
	return fmt.Errorf("%s %s: %w%s", op, key, err, remedy)
}

func (f *folder) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	u := &upload{body: body, size: size}
	err := f.run(ctx, func() error { return f.put(key, u) })
	if err := u.end(); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return f.explain(OpPut, key, err)
}

func (f *folder) put(key string, u *upload) error {
	path, err := f.path(key)
	if err != nil {
		return err
	}
	file, err := f.createTemp()
	if err != nil {
		return err
	}
	f.removeLeftovers(file.Name())
	if err = errors.Join(writeDurably(file, u), file.Close()); err == nil {
		err = f.publish(file.Name(), path)
	}
	if err != nil {
		_ = f.fs.Remove(file.Name()) // or else it is a leftover
	}
	return err
}

// writeDurably flushes in steps: on a disk that also has logs, their flushes wait for each one.
func writeDurably(file vfs.File, u *upload) error {
	var sum vfs.Checksum
	for pos := int64(0); ; pos += flushBytes {
		if _, err := transfer(io.MultiWriter(io.NewOffsetWriter(file, pos), &sum), u, pos, min(flushBytes, u.size-pos)); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
		if pos+flushBytes >= u.size {
			return sum.Verify(file.Name(), file)
		}
	}
}

func (f *folder) createTemp() (vfs.File, error) {
	f.mu.Lock()
	temp := filepath.Join(f.root, uploadsDir, fmt.Sprintf("%016x", f.random.Uint64()))
	f.mu.Unlock()
	if err := f.makeParent(temp); err != nil {
		return nil, err
	}
	return f.fs.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
}

func (f *folder) makeParent(path string) error {
	if err := f.mounted(); err != nil {
		return err
	}
	return f.fs.MkdirAll(filepath.Dir(path), dirMode)
}

// publish gives temp its name, durably.
func (f *folder) publish(temp, path string) (err error) {
	for range 16 { // a Delete may remove the new folders while they are empty
		if err = f.makeParent(path); err == nil {
			err = f.fs.Rename(temp, path)
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	if err == nil {
		err = f.fs.SyncDir(filepath.Dir(temp))
	}
	for err == nil && path != f.root {
		path = filepath.Dir(path)
		err = f.fs.SyncDir(path)
	}
	return err
}

// removeLeftovers removes the files of crashed Puts, once in leftoverAge. The new file temp
// shows the time of the file system, which may differ from this machine's.
func (f *folder) removeLeftovers(temp string) {
	info, err := f.fs.Stat(temp)
	if err != nil || !f.cleaningDue(info.ModTime()) {
		return
	}
	dir := filepath.Dir(temp)
	entries, _ := f.fs.ReadDir(dir)
	for _, e := range entries {
		if old, err := e.Info(); err == nil && info.ModTime().Sub(old.ModTime()) > leftoverAge {
			_ = f.fs.Remove(filepath.Join(dir, e.Name())) // the next cleaning tries again
		}
	}
}

func (f *folder) cleaningDue(now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	due := now.Sub(f.cleaned).Abs() > leftoverAge
	if due {
		f.cleaned = now
	}
	return due
}

func (f *folder) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	if length < 0 {
		length = math.MaxInt64
	}
	r, w := io.Pipe()
	err := f.start(ctx, func(opened chan<- error) {
		file, err := f.open(key)
		opened <- err
		if err != nil {
			return
		}
		defer context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })()
		_, err = transfer(w, file, pos, length)
		_ = file.Close() // it was only read
		w.CloseWithError(f.explain(OpGet, key, err))
	})
	if err != nil {
		return nil, f.explain(OpGet, key, err)
	}
	return r, nil
}

func (f *folder) open(key string) (vfs.File, error) {
	path, err := f.path(key)
	if err != nil {
		return nil, err
	}
	file, err := f.fs.OpenFile(path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		if err = f.mounted(); err == nil {
			err = ErrNotFound
		}
	}
	return file, err
}

func (f *folder) Delete(ctx context.Context, key string) error {
	return f.explain(OpDelete, key, f.run(ctx, func() error {
		path, err := f.path(key)
		if err != nil {
			return err
		}
		if err = f.fs.Remove(path); errors.Is(err, fs.ErrNotExist) {
			err = f.mounted()
		}
		if err != nil {
			return err
		}
		dir := filepath.Dir(path)
		err = vfs.IgnoreNotExist(f.fs.SyncDir(dir))
		for dir != f.root && f.fs.Remove(dir) == nil {
			dir = filepath.Dir(dir)
		}
		return err
	}))
}

func (f *folder) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) { f.walk(ctx, prefix, yield) }
}

func (f *folder) walk(ctx context.Context, prefix string, yield func(Object, error) bool) bool {
	entries, err := f.entries(ctx, prefix)
	if err != nil {
		yield(Object{}, err)
		return false
	}
	for _, e := range entries {
		if isDir := strings.HasSuffix(e.Key, "/"); isDir && !f.walk(ctx, e.Key, yield) || !isDir && !yield(e, nil) {
			return false
		}
	}
	return true
}

func (f *folder) Folders(ctx context.Context, prefix string) ([]string, error) {
	entries, err := f.entries(ctx, prefix)
	return foldersOf(entries, prefix), err
}

// entries returns the objects and folders in one folder whose keys begin with prefix, sorted.
// The key of a folder ends in "/".
func (f *folder) entries(ctx context.Context, prefix string) ([]Object, error) {
	var found []Object
	err := f.run(ctx, func() (err error) {
		if found, err = f.readDir(prefix); err != nil {
			return err
		}
		return f.mounted()
	})
	if err != nil {
		return nil, f.explain(OpList, prefix, err)
	}
	slices.SortFunc(found, func(a, b Object) int { return strings.Compare(a.Key, b.Key) })
	return found, nil
}

func (f *folder) readDir(prefix string) (found []Object, err error) {
	dir, path := prefix[:strings.LastIndex(prefix, "/")+1], f.root
	if dir != "" {
		if path, err = f.path(dir[:len(dir)-1]); err != nil {
			return nil, err
		}
	}
	entries, err := f.fs.ReadDir(path)
	for _, e := range entries {
		switch key := dir + e.Name(); {
		case isHidden(e) || !strings.HasPrefix(key, prefix):
		case e.IsDir():
			found = append(found, Object{Key: key + "/"})
		default:
			if info, err := e.Info(); err == nil {
				found = append(found, Object{key, info.Size()})
			} else if !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
	}
	return found, vfs.IgnoreNotExist(err)
}
