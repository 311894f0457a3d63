package cli

import (
	"errors"
	"io/fs"
	"os"
)

// rereadable remembers the files that can be read only once: pipes, and those of root, which a node in a
// container gives up. It returns the error once such a file has changed, or if it must watch a file that it cannot see.
func rereadable(read func(string) ([]byte, error), watches bool) func(string) ([]byte, error) {
	type file struct {
		content []byte
		info    fs.FileInfo
	}
	known := map[string]file{}
	return func(name string) ([]byte, error) {
		last, seen := known[name]
		info, statErr := os.Stat(name)
		if seen && statErr == nil && !last.info.Mode().IsRegular() && !info.Mode().IsRegular() {
			return last.content, nil
		}
		content, err := read(name)
		switch {
		case err == nil && statErr == nil:
			known[name] = file{content, info}
		case !seen || !errors.Is(err, fs.ErrPermission):
		case statErr == nil && isUnchanged(last.info, info), statErr != nil && !watches:
			return last.content, nil
		}
		return content, err
	}
}

func isUnchanged(before, now fs.FileInfo) bool {
	return os.SameFile(before, now) && before.Size() == now.Size() && before.ModTime().Equal(now.ModTime())
}
