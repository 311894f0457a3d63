package raft

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"ottla/internal/testkit/race"
)

// The batches say all that the other files of a partition do, so no damage to those may matter.
func TestDamageToDerivedFilesLosesNothing(t *testing.T) {
	t.Parallel()
	race.Skip(t)
	whole := writeSegments(t, 3, 40, true, 9000)
	entries, err := whole.fs.ReadDir(testFolder)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		file := filepath.Join(testFolder, e.Name())
		if strings.HasSuffix(file, ".log") || strings.HasSuffix(file, snapshotSuffix) || e.Name() == quorumStateFile {
			continue
		}
		for pos := range whole.size(t, file) {
			for _, bit := range []byte{0, 1, 2, 8, 64} {
				w := whole.clone()
				if bit == 0 {
					w.truncate(t, file, pos)
				} else {
					w.flipBit(t, file, pos, bit)
				}
				if err := w.readAndExtend(); err != nil {
					t.Errorf("%s, byte %d, bit %d: %v", file, pos, bit, err)
				}
			}
		}
	}
}

// readAndExtend reads each entry as a leader does for a follower, and begins another epoch.
func (w *written) readAndExtend() error {
	o := w.options
	s, snap, err := openStore(&o, testLog)
	if err != nil {
		return err
	}
	defer s.log.Close()
	for i := s.index.first(); i <= s.index.last(); i++ {
		if got, err := s.Entries(i, i+1, 0); err != nil || len(got) != 1 {
			return fmt.Errorf("entry %d: %w", i, err)
		}
	}
	c, err := newCore(&o, s)
	if err != nil {
		return err
	}
	a := newApplier(&o, c)
	a.apply = newOwner().apply
	if err := a.restore(snap); err != nil {
		return err
	}
	for err = c.campaignAlone(); err == nil && !c.active(); {
		err = c.runAll(a)
	}
	return err
}
