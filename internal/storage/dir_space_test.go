package storage

import (
	"testing"

	"ottla/internal/record"
	"ottla/internal/vfs"
)

// unequalDisks makes /small a quarter as large as the other dirs.
type unequalDisks struct{ vfs.FS }

func (f unequalDisks) Usage(name string) (vfs.Usage, error) {
	u, err := f.FS.Usage(name)
	if name == "/small" {
		u.Total /= 4
	}
	return u, err
}

func TestDirsGetPartitionsByTheirSize(t *testing.T) {
	o := reserveTest(t, func(o *Options) { o.Dirs, o.FS = []string{"/data", "/small"}, unequalDisks{o.FS} })
	for i := range int32(19) {
		must(o.m.Create(TopicPartition{Topic: "u", Partition: i}, o.o.Default, [16]byte{}))(t)
	}
	if large, small := o.m.dirs[0].logs, o.m.dirs[1].logs; large != 16 || small != 4 {
		t.Errorf("the dirs have %d and %d partitions", large, small)
	}
	o.close()
}

func TestDeletedPartitionsAreReclaimable(t *testing.T) {
	o := reserveTest(t, nil)
	o.write(3, record.BuilderOptions{})
	dir, size := o.m.Dirs()[0], o.Size()
	before := o.m.Reclaimable(dir)
	if err := o.m.Delete(o.TP().Topic, o.TP().Partition); err != nil || before != 0 || o.m.Reclaimable(dir) != size {
		t.Errorf("%d bytes, then %d of %d: %v", before, o.m.Reclaimable(dir), size, err)
	}
	o.close()
}
