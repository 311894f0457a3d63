package logfile

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"ottla/internal/vfs"
)

func dirWithMeta(t *testing.T) (mem *vfs.Mem, meta MetaProperties, put func(name string, content []byte)) {
	t.Helper()
	mem, meta = vfs.NewMem(), MetaProperties{ClusterID: "c", NodeID: 3, DirectoryID: [16]byte{1}, FormerDirectoryID: [16]byte{2}, Incomplete: true}
	if err := errors.Join(mem.MkdirAll("/data", 0o755), WriteMetaProperties(mem, "/data", meta)); err != nil {
		t.Fatal(err)
	}
	return mem, meta, func(name string, content []byte) {
		if err := vfs.WriteFileAtomic(mem, "/data/"+name, content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNoFlipOrCutChangesMetaProperties(t *testing.T) {
	mem, want, put := dirWithMeta(t)
	whole, _ := vfs.ReadFile(mem, "/data/"+MetaPropertiesFile)
	for _, name := range []string{MetaPropertiesFile, MetaCopyFile} {
		for bit := range 8 * len(whole) {
			flipped := bytes.Clone(whole)
			flipped[bit/8] ^= 1 << (bit % 8)
			for _, content := range [][]byte{flipped, whole[:bit/8]} {
				put(MetaPropertiesFile, whole)
				put(MetaCopyFile, whole)
				put(name, content)
				if got, err := ReadMetaProperties(mem, "/data"); err != nil || got != want {
					t.Fatalf("%s with %q is read as %+v, %v", name, content, got, err)
				}
				if err := RenewMeta(mem, "/data"); err != nil || MetaDamage(mem, "/data") != nil {
					t.Fatalf("%s with %q is not repaired: %v", name, content, err)
				}
			}
		}
	}
}

func TestMetaPropertiesOfOtherProgramsCount(t *testing.T) {
	mem, meta, put := dirWithMeta(t)
	meta.DirectoryID = [16]byte{9}
	put(MetaPropertiesFile, encodeMetaProperties(meta))
	if err := RenewMeta(mem, "/data"); err != nil || MetaDamage(mem, "/data") != nil {
		t.Fatalf("a file without a checksum: %v", err)
	}
	put(MetaPropertiesFile, nil)
	if got, err := ReadMetaProperties(mem, "/data"); err != nil || got != meta {
		t.Errorf("the copy has %+v, %v", got, err)
	}
	put(MetaPropertiesFile, []byte("version=1002\nnode.id=3\ncluster.id=c\n"))
	if _, err := ReadMetaProperties(mem, "/data"); err == nil {
		t.Error("the copy has replaced a later version")
	}
}

func TestJSONChecksum(t *testing.T) {
	for _, object := range []string{`{}`, `{"time":17}`} {
		with := WithJSONChecksum([]byte(object))
		if verified, err := CheckJSON(with); !verified || err != nil {
			t.Errorf("%s: %t, %v", with, verified, err)
		}
		if verified, err := CheckJSON([]byte(object)); verified || err != nil {
			t.Errorf("%s: %t, %v", object, verified, err)
		}
		for _, damaged := range [][]byte{nil, with[:len(with)-1], bytes.Replace(with, []byte("}"), []byte(`,"a":1}`), 1)} {
			if _, err := CheckJSON(damaged); err == nil {
				t.Errorf("%q passes", damaged)
			}
		}
	}
}

func TestCrashWhileMetaPropertiesIsWrittenIsNoDamage(t *testing.T) {
	mem := vfs.NewMem()
	faults := vfs.NewFault(mem)
	// found has the directory id after each crash. It is 0 if the dir has no file yet.
	var found []byte
	crash := func(at vfs.Event) {
		disk := mem.CrashClone(vfs.CrashOptions{})
		meta, err := ReadMetaProperties(disk, "/data")
		if damage := MetaDamage(disk, "/data"); damage != nil || err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("at %v: %v, %v", at, damage, err)
		}
		found = append(found, meta.DirectoryID[0])
	}
	faults.Add(vfs.Rule{Op: vfs.OpRename | vfs.OpSyncDir, Hook: crash})
	for _, id := range []byte{1, 2} {
		if err := errors.Join(mem.MkdirAll("/data", 0o755), WriteMetaProperties(faults, "/data", MetaProperties{ClusterID: "c", DirectoryID: [16]byte{id}})); err != nil {
			t.Fatal(err)
		}
	}
	crash(vfs.Event{})
	if !bytes.Equal(slices.Compact(slices.Clone(found)), []byte{0, 1, 2}) {
		t.Errorf("the crashes leave the ids %v, want none, then the first, then the second", found)
	}
}
