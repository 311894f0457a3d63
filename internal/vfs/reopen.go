package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// names are the calls of FS that depend on which files are open.
type names interface {
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	Remove(name string) error
	RemoveAll(name string) error
	Rename(oldname, newname string) error
}

// reopener renames and removes open files on Windows, which refuses both.
//
//   - Around a rename the files are closed and opened again. Their users wait.
//   - A file that is removed or replaced is renamed to ….deleted, and removed when it is
//     closed. After a crash the log removes such files.
//   - A folder with open files is removed when the last one is closed. Its name must not be used again.
//
// Rejected: FILE_SHARE_DELETE. It does not permit renaming the folder of an open file, and
// only newer versions of NTFS free the name of a removed file before it is closed.
type reopener struct {
	names names

	mu    sync.Mutex // taken before that of a file
	open  map[*reopenedFile]struct{}
	aside int // counts the names that setAside made
}

func newReopener(n names) *reopener {
	return &reopener{names: n, open: map[*reopenedFile]struct{}{}}
}

func (r *reopener) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	file, err := r.names.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	f := &reopenedFile{owner: r, name: name, flag: flag &^ (os.O_CREATE | os.O_EXCL | os.O_TRUNC), path: filepath.Clean(name), file: file}
	r.open[f] = struct{}{}
	return f, nil
}

func (r *reopener) Remove(name string) error {
	name = filepath.Clean(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isOpen(name) {
		return r.names.Remove(name)
	}
	aside, err := r.setAside(name)
	r.removeLater(aside)
	return err
}

func (r *reopener) RemoveAll(name string) error {
	name = filepath.Clean(name)
	r.mu.Lock()
	isFile := r.isOpen(name)
	later := !isFile && r.removeLater(name)
	r.mu.Unlock()
	switch {
	case isFile:
		return IgnoreNotExist(r.Remove(name))
	case later:
		return nil
	}
	return r.names.RemoveAll(name)
}

// Rename is atomic unless newname is open.
func (r *reopener) Rename(oldname, newname string) error {
	oldname, newname = filepath.Clean(oldname), filepath.Clean(newname)
	r.mu.Lock()
	defer r.mu.Unlock()
	if oldname == newname || !r.isOpen(newname) {
		return r.move(oldname, newname)
	}
	aside, err := r.setAside(newname)
	if err != nil {
		return err
	}
	if err := r.move(oldname, newname); err != nil {
		return errors.Join(err, r.move(aside, newname))
	}
	r.removeLater(aside)
	return nil
}

func (r *reopener) setAside(path string) (string, error) {
	r.aside++
	aside := fmt.Sprintf("%s.%d.deleted", path, r.aside)
	return aside, r.move(path, aside)
}

// removeLater leaves the removal of path to the open files in it. It is false if there are none.
func (r *reopener) removeLater(path string) bool {
	files := r.openIn(path)
	for _, f := range files {
		if !within(path, f.remove) {
			f.remove = path
		}
	}
	return len(files) > 0
}

// move renames a file or folder while the files in it are closed.
func (r *reopener) move(from, to string) error {
	files := r.openIn(from)
	for _, f := range files {
		f.mu.Lock()
		if f.err == nil {
			f.err = f.file.Close()
		}
	}
	err := r.names.Rename(from, to)
	for _, f := range files {
		for _, path := range []*string{&f.path, &f.remove} {
			if err == nil && within(*path, from) {
				*path = to + (*path)[len(from):]
			}
		}
		if f.err == nil {
			f.file, f.err = r.names.OpenFile(f.path, f.flag, 0o644)
		}
		f.mu.Unlock()
	}
	return err
}

func (r *reopener) isOpen(path string) bool {
	files := r.openIn(path)
	return len(files) > 0 && files[0].path == path
}

// openIn lists the open files at or below path.
func (r *reopener) openIn(path string) (files []*reopenedFile) {
	for f := range r.open {
		if within(f.path, path) {
			files = append(files, f)
		}
	}
	return files
}

// within tells whether path is root or lies below it.
func within(path, root string) bool {
	rest, ok := strings.CutPrefix(path, root)
	return ok && root != "" && (rest == "" || rest[0] == filepath.Separator)
}

// reopenedFile is an open file of a reopener.
type reopenedFile struct {
	owner *reopener
	name  string
	flag  int
	// path is where the file is now, remove what its Close removes. Guarded by owner.mu.
	path, remove string

	mu   sync.RWMutex
	file File
	err  error // why file cannot be used
}

func (f *reopenedFile) use(call func() error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.err != nil {
		return f.err
	}
	return call()
}

func (f *reopenedFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.use(func() error { n, err = f.file.ReadAt(p, off); return err })
	return n, err
}

func (f *reopenedFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.use(func() error { n, err = f.file.WriteAt(p, off); return err })
	return n, err
}

func (f *reopenedFile) Writev(bufs [][]byte, off int64) (n int, err error) {
	err = f.use(func() error { n, err = f.file.Writev(bufs, off); return err })
	return n, err
}

func (f *reopenedFile) Size() (n int64, err error) {
	err = f.use(func() error { n, err = f.file.Size(); return err })
	return n, err
}

func (f *reopenedFile) Truncate(size int64) error {
	return f.use(func() error { return f.file.Truncate(size) })
}

func (f *reopenedFile) Allocate(size int64) error {
	return f.use(func() error { return f.file.Allocate(size) })
}

// Sync also covers what was written before a rename: Windows caches by file, not by handle.
func (f *reopenedFile) Sync() error { return f.use(func() error { return f.file.Sync() }) }

func (f *reopenedFile) WriteBack(off, n int64) error {
	return f.use(func() error { return f.file.WriteBack(off, n) })
}

// Fd returns false, because the handle changes.
func (f *reopenedFile) Fd() (uintptr, bool) { return 0, false }

func (f *reopenedFile) Name() string { return f.name }

func (f *reopenedFile) Close() error {
	r := f.owner
	r.mu.Lock()
	f.mu.Lock()
	err, remove := f.err, f.remove
	if err == nil {
		err = f.file.Close()
	}
	f.err, f.remove = &fs.PathError{Op: "use", Path: f.name, Err: fs.ErrClosed}, ""
	f.mu.Unlock()
	delete(r.open, f)
	last := remove != "" && !r.removeLater(remove)
	r.mu.Unlock()
	if last {
		return errors.Join(err, r.names.RemoveAll(remove))
	}
	return err
}
