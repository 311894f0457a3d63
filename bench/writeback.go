package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ottla/bench/volume"
)

// dirtyExpiry is Linux's default of vm.dirty_expire_centisecs.
const dirtyExpiry = 30 * time.Second

// writeBackIsLate tells whether this machine keeps pages dirty for longer than the default.
// A broker that does not flush would then hardly use its disk in a round.
func writeBackIsLate() bool {
	text, _ := os.ReadFile("/proc/sys/vm/dirty_expire_centisecs") // a missing file counts as the default
	centiseconds, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return time.Duration(centiseconds)*10*time.Millisecond > dirtyExpiry
}

// writeBack stands in for the kernel until ctx ends: it starts to write the dirty pages of
// each file, and flushes nothing.
func writeBack(ctx context.Context, dir string) error {
	for tick := time.Tick(dirtyExpiry); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
			if ctx.Err() != nil {
				return fs.SkipAll
			}
			if err == nil && entry.Type().IsRegular() {
				err = withFile(name, startWriteBack)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil // the broker has deleted it
			}
			return err
		})
		if err != nil {
			return err
		}
	}
}

func syncVolume(v *volume.Volume) error { return withFile(v.Dir, syncFileSystem) }

func withFile(name string, do func(*os.File) error) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return cmp.Or(do(f), f.Close())
}
