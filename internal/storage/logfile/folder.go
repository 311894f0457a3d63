package logfile

import (
	"io/fs"
	"slices"
	"strings"

	"ottla/internal/vfs"
)

// Folder is the listing of a partition's folder.
type Folder struct {
	Sizes     map[string]int64 // sizes of the files, by name
	Bases     []int64          // bases of the segments
	Snapshots []int64
	Changed   bool // a file was removed or renamed
}

// ListFolder lists the files of a partition's folder, with Bases and Snapshots sorted.
func ListFolder(fsys vfs.FS, path string) (Folder, error) {
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return Folder{}, err
	}
	f := Folder{Sizes: make(map[string]int64, len(entries))}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		info, err := e.Info()
		if err != nil {
			if vfs.IgnoreNotExist(err) == nil {
				continue
			}
			return Folder{}, err
		}
		f.add(e.Name(), info)
	}
	slices.Sort(f.Bases)
	slices.Sort(f.Snapshots)
	return f, nil
}

func (f *Folder) add(name string, info fs.FileInfo) {
	f.Sizes[name] = info.Size()
	switch offset, suffix, ok := ParseSegmentName(name); {
	case !ok:
	case suffix == LogSuffix:
		f.Bases = append(f.Bases, offset)
	case suffix == SnapshotSuffix:
		f.Snapshots = append(f.Snapshots, offset)
	}
}

// CutBytes returns the size of the .cut files.
func (f Folder) CutBytes() (bytes int64) {
	for name, size := range f.Sizes {
		if strings.HasSuffix(name, CutSuffix) {
			bytes += size
		}
	}
	return bytes
}
