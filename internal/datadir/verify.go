package datadir

import (
	"path/filepath"

	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Verify checks the files of a stopped node's log dir that inspect.Verify does not know, as a start
// does, and changes nothing. The error is one of the file system.
func Verify(fsys vfs.FS, dir string, codecs *record.Codecs) ([]inspect.Problem, error) {
	problems, err := raft.Verify(fsys, dir, codecs)
	if err != nil {
		return problems, err
	}
	report := func(file, message string) {
		problems = append(problems, inspect.Problem{File: file, Segment: -1, Offset: -1, Pos: -1, Message: message})
	}
	if damage := logfile.MetaDamage(fsys, dir); damage != nil {
		report(damage.File, damage.Reason)
	}
	file := filepath.Join(dir, logfile.ExpiryFile)
	content, err := vfs.ReadFile(fsys, file)
	if _, damage := logfile.CheckJSON(content); err == nil && damage != nil {
		report(file, damage.Error())
	}
	return problems, vfs.IgnoreNotExist(err)
}
