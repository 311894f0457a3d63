// Package damage changes the files of a stopped node as a failing disk or a wrong restore would.
// The simulator and the sweep with the real program share it.
//
// It knows no list of files. Their kinds come from a listing, so a new kind is damaged without a change here.
package damage

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"

	"ottla/internal/record"
	"ottla/internal/vfs"
)

// Fault is what happens to a file.
type Fault string

// The faults.
const (
	Flip        Fault = "flip" // one bit
	Cut         Fault = "cut"  // the file loses its end
	Empty       Fault = "empty"
	Delete      Fault = "delete"
	OlderFile   Fault = "older-file"
	OlderFolder Fault = "older-folder" // the folder of a log, with all its files
)

// Faults lists all faults.
var Faults = []Fault{Flip, Cut, Empty, Delete, OlderFile, OlderFolder}

var (
	logFolder = regexp.MustCompile(`-\d+(\.[0-9a-f]+-[a-z]+)?$`)
	number    = regexp.MustCompile(`[0-9a-f]{8,}|\d+`)
)

// Kind returns what a file has in common with others of its format, such as "partition/N.index",
// "metadata/quorum-state" or "meta.properties".
func Kind(name string) string {
	kind := number.ReplaceAllString(path.Base(name), "N")
	switch folder := path.Base(path.Dir(name)); {
	case folder == "__cluster_metadata-0":
		return "metadata/" + kind
	case logFolder.MatchString(folder):
		return "partition/" + kind
	}
	return kind
}

// Files has the content of files by their paths.
type Files map[string][]byte

// Read returns all files below some log dirs.
func Read(disk vfs.FS, dirs ...string) (Files, error) {
	files := Files{}
	for _, dir := range dirs {
		err := vfs.Walk(disk, dir, func(name string, info fs.FileInfo) (err error) {
			if !info.IsDir() {
				files[name], err = vfs.ReadFile(disk, name)
			}
			return err
		})
		if vfs.IgnoreNotExist(err) != nil {
			return nil, err
		}
	}
	return files, nil
}

// ByKind returns the sorted paths of each kind.
func (f Files) ByKind() map[string][]string {
	kinds := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(f)) {
		kinds[Kind(name)] = append(kinds[Kind(name)], name)
	}
	return kinds
}

// Change is one fault of one file or folder.
type Change struct {
	// Written has the new content of files, and Removed the paths of those that are gone.
	Written Files
	Removed []string
	text    string
}

func (c Change) String() string { return c.text }

// Draw returns a fault of the file name. older is an earlier state of f. The result is false if the
// fault would change nothing.
//
// A log dir is never replaced as a whole. All that could tell the node about it would go back too.
func (f Files) Draw(r *rand.Rand, fault Fault, name string, older Files) (Change, bool) {
	content, c := f[name], Change{Written: Files{}, text: fmt.Sprint(fault, " of ", name)}
	old, existed := older[name]
	switch {
	case fault == Delete:
		c.Removed = []string{name}
	case fault == OlderFile && existed:
		c.Written[name] = old
	case fault == OlderFolder && logFolder.MatchString(path.Dir(name)):
		c = f.replaceFolder(path.Dir(name), older)
	case len(content) == 0:
	case fault == Empty:
		c.Written[name] = nil
	case fault == Cut:
		at := drawBoundary(r, name, content)
		if r.IntN(3) == 0 {
			at = r.IntN(len(content))
		}
		c.Written[name], c.text = content[:at], fmt.Sprintf("%s to %d of %d bytes", c.text, at, len(content))
	case fault == Flip:
		at, bit := drawByte(r, name, content), r.IntN(8)
		c.Written[name], c.text = bytes.Clone(content), fmt.Sprintf("%s, bit %d of byte %d of %d", c.text, bit, at, len(content))
		c.Written[name][at] ^= 1 << bit
	}
	maps.DeleteFunc(c.Written, func(name string, content []byte) bool {
		was, exists := f[name]
		return exists && bytes.Equal(was, content)
	})
	return c, len(c.Written)+len(c.Removed) > 0
}

func (f Files) replaceFolder(folder string, older Files) Change {
	c := Change{Written: maps.Clone(older), text: fmt.Sprint(OlderFolder, " ", folder)}
	maps.DeleteFunc(c.Written, func(name string, _ []byte) bool { return path.Dir(name) != folder })
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if _, existed := older[name]; path.Dir(name) == folder && !existed && len(c.Written) > 0 {
			c.Removed = append(c.Removed, name)
		}
	}
	return c
}

// drawBoundary returns the start of a batch, an entry or a line. A file that is cut there looks intact.
func drawBoundary(r *rand.Rand, name string, content []byte) int {
	if size := map[string]int{".index": 8, ".timeindex": 12, ".txnindex": 34}[path.Ext(name)]; size > 0 {
		return r.IntN(len(content)) / size * size
	}
	starts := []int{0}
	for _, rest, err := record.Next(content); err == nil && len(rest) > 0; _, rest, err = record.Next(rest) {
		starts = append(starts, len(content)-len(rest))
	}
	if len(starts) == 1 {
		return bytes.LastIndexByte(content[:r.IntN(len(content))], '\n') + 1
	}
	return starts[r.IntN(len(starts))]
}

// drawByte prefers the bytes whose change is hard to notice: the fields of a batch that its CRC does
// not cover, and the digits of a text. It also avoids the unused end of a preallocated file.
func drawByte(r *rand.Rand, name string, content []byte) int {
	const beforeCRC = 17
	at := r.IntN(max(1, len(bytes.TrimRight(content, "\x00"))))
	switch digit := bytes.IndexAny(content[at:], "0123456789"); {
	case r.IntN(2) == 0:
	case strings.HasSuffix(name, ".log"):
		return min(drawBoundary(r, name, content)+r.IntN(beforeCRC), len(content)-1)
	case digit >= 0:
		return at + digit
	}
	return at
}

// Apply makes the change durable.
func (c Change) Apply(disk vfs.FS) error {
	for _, name := range slices.Sorted(maps.Keys(c.Written)) {
		if err := vfs.WriteFileAtomic(disk, name, c.Written[name], 0o644); err != nil {
			return err
		}
	}
	for _, name := range c.Removed {
		if err := disk.Remove(name); err != nil {
			return err
		}
		if err := disk.SyncDir(path.Dir(name)); err != nil {
			return err
		}
	}
	return nil
}
