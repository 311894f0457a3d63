package cli

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// partialFile gets its name only when it is complete. Until then it has a hidden one, which
// readers of a folder and patterns such as *.csv pass over.
type partialFile struct {
	*os.File
	target  string
	replace bool
}

func createPartial(target string, replace bool) (_ *partialFile, err error) {
	f := &partialFile{target: target, replace: replace}
	mode, err := f.checkTarget()
	if err != nil {
		return nil, err
	}
	name := filepath.Join(filepath.Dir(target), ".ottla-"+rand.Text()+".partial")
	if f.File, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode); err != nil {
		return nil, fmt.Errorf("%s cannot be created: %w", target, errors.Unwrap(err))
	}
	return f, nil
}

// checkTarget returns the mode for the file. A private file stays private when it is replaced.
func (f *partialFile) checkTarget() (os.FileMode, error) {
	switch info, err := os.Lstat(f.target); {
	case f.target == "-" || err == nil && !info.Mode().IsRegular():
		return 0, usagef("%s is not a regular file. Name a regular file, so that the output can appear complete or not at all", f.target)
	case errors.Is(err, os.ErrNotExist):
		return 0o666, nil
	case err != nil:
		return 0, err
	case !f.replace:
		return 0, usagef("%s exists: --force replaces it", f.target)
	default:
		return info.Mode().Perm(), nil
	}
}

func (f *partialFile) rewind() error {
	_, err := f.Seek(0, io.SeekStart)
	return errors.Join(err, f.Truncate(0))
}

func (f *partialFile) complete() (size int64, err error) {
	size, err = f.Seek(0, io.SeekCurrent)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return 0, err
	}
	if _, err := f.checkTarget(); err != nil {
		return 0, err
	}
	return size, os.Rename(f.Name(), f.target)
}

// discard does nothing after complete.
func (f *partialFile) discard() {
	_ = f.Close()
	_ = os.Remove(f.Name())
}
