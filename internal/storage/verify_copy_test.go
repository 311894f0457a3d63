package storage

import (
	"errors"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func TestMoveKeepsTheLogIfItsCopyDiffers(t *testing.T) {
	o, want := inTwoDirs(t)
	o.fs.Add(vfs.DamageOnRead(o.mem, "-future/", record.HeaderLen))
	if err := o.replace(1, nil); !errors.Is(err, vfs.ErrDiffers) || errors.Is(err, ErrUnreadable) || o.Path() != "/data/t-0" {
		t.Fatalf("the log is in %s: %v", o.Path(), err)
	}
	sameBatches(t, must(o.readAll(3, 1<<20))(t), want)
}

func TestCompactionKeepsTheSegmentsIfItsResultDiffers(t *testing.T) {
	c := newCleanTest(t, nil)
	c.put(record.BuilderOptions{}, kv("a", "1"), kv("a", "2"))
	c.roll()
	c.settled()
	want := c.content()
	c.fs.Add(vfs.DamageOnRead(c.mem, "*.log.cleaned", record.HeaderLen))
	c.m.Clean()
	if err, got := c.m.Uncleanable()[c.tp], c.content(); !errors.Is(err, vfs.ErrDiffers) || got != want {
		t.Errorf("%v, and the log has %s", err, got)
	}
}

func TestRecoveryCutsNothingIfItsCopyDiffers(t *testing.T) {
	o, batches := damaged(t)
	o.down(false)
	o.forgetPoints()
	name := logfile.SegmentName(51, logfile.LogSuffix)
	o.edit(name, func(b []byte) []byte { b[len(batches[0])-1]++; return b })
	o.fs.Add(vfs.DamageOnRead(o.mem, "*"+logfile.CutSuffix, 1))
	_, err := OpenManager(t.Context(), o.o)
	if left := must(vfs.ReadFile(o.mem, folderPath+"/"+name))(t); !errors.Is(err, vfs.ErrDiffers) || len(left) != 9*len(batches[0]) {
		t.Errorf("%d bytes are left: %v", len(left), err)
	}
}
