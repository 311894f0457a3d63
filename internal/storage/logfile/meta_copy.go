package logfile

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"ottla/internal/vfs"
)

// Nothing else in a log dir says whose it is, so the dir has meta.properties twice. Both files begin with
// a comment that has the checksum of the rest. Kafka and earlier releases drop it when they write the
// file, so a meta.properties without it is no damage. An intact meta.properties always counts.
const (
	// MetaCopyFile is not hidden, so that `rm dir/*` leaves a dir without an owner.
	MetaCopyFile       = "ottla_meta.properties"
	metaChecksumPrefix = "#Delete this line if you edit the file. crc32c="
)

func withMetaChecksum(text []byte) []byte {
	return fmt.Appendf(nil, "%s%08x\n%s", metaChecksumPrefix, crc32.Checksum(text, castagnoli), text)
}

// checkMetaChecksum accepts a file that has none.
func checkMetaChecksum(data []byte) error {
	if _, text, _ := bytes.Cut(data, []byte("\n")); bytes.HasPrefix(data, []byte(metaChecksumPrefix)) && !bytes.Equal(data, withMetaChecksum(text)) {
		return errChecksum
	}
	return nil
}

// readMetaFile returns the content of one of the two files. The error is a *CorruptError if it is not valid.
func readMetaFile(fsys vfs.FS, dir, name string) ([]byte, error) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	if _, err := DecodeMetaProperties(data); err != nil {
		return nil, &CorruptError{File: filepath.Join(dir, name), Segment: -1, Offset: -1, Reason: err.Error()}
	}
	return data, nil
}

// readMeta returns the content of meta.properties. If it takes that from the copy, damage says why.
// A version that this program does not know is no damage if the checksum is right or absent.
func readMeta(fsys vfs.FS, dir string) (data []byte, damage, err error) {
	data, err = readMetaFile(fsys, dir, MetaPropertiesFile)
	if !errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*CorruptError)) {
		return data, nil, err
	}
	if copied, copyErr := readMetaFile(fsys, dir, MetaCopyFile); copyErr == nil && !ofAnotherProgram(fsys, dir) {
		return copied, err, nil
	}
	return nil, nil, err
}

// ofAnotherProgram tells whether meta.properties has a version that is deliberate, such as one with
// which a later release keeps this one out.
func ofAnotherProgram(fsys vfs.FS, dir string) bool {
	data, _ := vfs.ReadFile(fsys, filepath.Join(dir, MetaPropertiesFile))
	version := properties(string(data))["version"]
	return checkMetaChecksum(data) == nil && version != "" && version != metaVersion && version != incompleteMetaVersion
}

// writeMeta writes the copy first, so that it is never the older file. In a new dir the copy is
// second, because after a crash a copy alone would pass for damage.
func writeMeta(fsys vfs.FS, dir string, data []byte) error {
	first, second := filepath.Join(dir, MetaCopyFile), filepath.Join(dir, MetaPropertiesFile)
	if _, err := fsys.Stat(second); errors.Is(err, fs.ErrNotExist) {
		first, second = second, first
	}
	if err := vfs.WriteFileAtomic(fsys, first, data, 0o644); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, second, data, 0o644)
}

// MetaDamage returns what is wrong with meta.properties or its copy while the other file is intact, or nil.
// A missing copy is no damage: Kafka and earlier releases write none.
func MetaDamage(fsys vfs.FS, dir string) (damage *CorruptError) {
	_, cause, err := readMeta(fsys, dir)
	if errors.Is(cause, fs.ErrNotExist) {
		return &CorruptError{File: filepath.Join(dir, MetaPropertiesFile), Segment: -1, Offset: -1, Reason: "it is missing"}
	}
	if cause == nil && err == nil {
		_, cause = readMetaFile(fsys, dir, MetaCopyFile)
	}
	errors.As(cause, &damage)
	return damage
}

// RenewMeta gives meta.properties a checksum and an equal copy, if it lacks them. That also repairs
// what MetaDamage finds. The caller holds the lock of the dir.
func RenewMeta(fsys vfs.FS, dir string) error {
	data, damage, err := readMeta(fsys, dir)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(data, []byte(metaChecksumPrefix)) {
		return writeMeta(fsys, dir, withMetaChecksum(data))
	}
	if copied, _ := readMetaFile(fsys, dir, MetaCopyFile); damage != nil || !bytes.Equal(copied, data) {
		return writeMeta(fsys, dir, data)
	}
	return nil
}
