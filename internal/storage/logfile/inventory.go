package logfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/vfs"
)

// InventoryFiles are the two copies of a log dir's inventory. Each change goes to the first, and then to
// the second. So one of them shows that the other is short or older, which no checksum could.
var InventoryFiles = [2]string{".ottla_inventory", ".ottla_inventory.copy"}

// Inventory says what the files of a log dir must contain. Its file is a sequence of frames, each of
// which is an Inventory with only the logs that have changed:
//
//	0  length   uint32  of all bytes from byte 8
//	4  CRC-32C  uint32  of those bytes
//	8  version  int8    0
//
// Varints follow: ID, Sequence, the lists of the other dirs and of the files, and then each log. A dir is its
// id and its sequence. A file is its name, Old and New. A log is its topic, its partition and its entry. Names and entries begin with
// their length, and an empty entry removes the log.
type Inventory struct {
	// ID must be in the name of the mark in the metadata folder; see InventoryMark.
	ID uint64
	// Sequence counts the changes that have reached both copies.
	Sequence int64
	// Dirs has the Sequence that each other log dir of the node had reached, by its id as text. A dir
	// that is replaced by an older copy takes its own inventory back with it.
	Dirs map[string]int64
	// Files has the checksums of the log dir's small files, by name.
	Files map[string]FileSums
	// Logs has the encoded LogEntry of each log.
	Logs map[PartitionKey][]byte
}

// FileSums has the FileSum of a file before and after its next change. A crash may leave either.
type FileSums struct{ Old, New int64 }

// NoFile is the checksum of a file that does not exist.
const NoFile int64 = -1

// FileSum returns the checksum of a file's content.
func FileSum(data []byte) int64 { return int64(crc32.Checksum(data, castagnoli)) }

// SummedFiles are the files whose checksums are in the inventory.
var SummedFiles = []string{RecoveryPointsFile, StartOffsetsFile, HighWatermarksFile, CleanerOffsetsFile, MovesFile, ScrubFile, MissingFile, CleanShutdownFile}

const frameHeaderLen = 8

// Frame returns the inventory as one frame.
func (v *Inventory) Frame() []byte {
	b := appendVarints(make([]byte, frameHeaderLen+1), int64(v.ID), v.Sequence, int64(len(v.Dirs)))
	for _, id := range slices.Sorted(maps.Keys(v.Dirs)) {
		b = appendVarints(appendCounted(b, id), v.Dirs[id])
	}
	b = appendVarints(b, int64(len(v.Files)))
	for _, name := range slices.Sorted(maps.Keys(v.Files)) {
		b = appendVarints(appendCounted(b, name), v.Files[name].Old, v.Files[name].New)
	}
	for _, key := range slices.SortedFunc(maps.Keys(v.Logs), PartitionKey.Compare) {
		b = appendCounted(appendVarints(appendCounted(b, key.Topic), int64(key.Partition)), v.Logs[key])
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-frameHeaderLen))
	binary.BigEndian.PutUint32(b[4:], crc32.Checksum(b[frameHeaderLen:], castagnoli))
	return b
}

// Apply adds a later frame.
func (v *Inventory) Apply(frame Inventory) {
	v.ID, v.Sequence, v.Dirs, v.Files = frame.ID, frame.Sequence, frame.Dirs, frame.Files
	if v.Logs == nil {
		v.Logs = make(map[PartitionKey][]byte, len(frame.Logs))
	}
	for key, entry := range frame.Logs {
		if len(entry) == 0 {
			delete(v.Logs, key)
		} else {
			v.Logs[key] = entry
		}
	}
}

// DecodeInventory applies the frames up to the first invalid one, and returns their size.
func DecodeInventory(data []byte) (v Inventory, size int64) {
	for len(data) > frameHeaderLen {
		length := int64(binary.BigEndian.Uint32(data))
		if length == 0 || length > int64(len(data)-frameHeaderLen) {
			break
		}
		body := data[frameHeaderLen : frameHeaderLen+length]
		if binary.BigEndian.Uint32(data[4:]) != crc32.Checksum(body, castagnoli) || body[0] != 0 {
			break
		}
		frame, ok := decodeFrame(body[1:])
		if !ok {
			break
		}
		v.Apply(frame)
		data, size = data[frameHeaderLen+length:], size+frameHeaderLen+length
	}
	return v, size
}

func decodeFrame(body []byte) (Inventory, bool) {
	r := varints{rest: body}
	v := Inventory{ID: uint64(r.next()), Sequence: r.next(), Dirs: map[string]int64{}, Files: map[string]FileSums{}, Logs: map[PartitionKey][]byte{}}
	for range r.count() {
		id := string(r.counted())
		v.Dirs[id] = r.next()
	}
	for range r.count() {
		name := string(r.counted())
		v.Files[name] = FileSums{r.next(), r.next()}
	}
	for len(r.rest) > 0 {
		key := PartitionKey{Topic: string(r.counted()), Partition: int32(r.next())}
		v.Logs[key] = bytes.Clone(r.counted()) // a part of body would keep the whole file in memory
	}
	return v, !r.failed
}

// StoredInventory is what a log dir's two copies of the inventory have, and how they compare with its files.
type StoredInventory struct {
	// Inventory is the newer copy.
	Inventory
	// Valid is false if there is no inventory, or if another program has opened the logs since it was written.
	Valid bool
	// outdated has the entries of an inventory that is not valid.
	outdated map[PartitionKey][]byte
	// Size is the size of both copies if they are equal and complete, and otherwise 0.
	Size int64
	// Sums has the checksums that the SummedFiles have now.
	Sums map[string]int64
	// Damaged lists the names of the copies and of the SummedFiles that differ in a way that no crash explains.
	Damaged []string
}

// ReadInventory reads the inventory of a log dir that no node uses, and checks the SummedFiles.
func ReadInventory(fsys vfs.FS, dir string, mark InventoryMark) (s StoredInventory, err error) {
	lagging, err := s.readCopies(fsys, dir)
	if err != nil {
		return s, err
	}
	s.Sums = map[string]int64{}
	for _, name := range SummedFiles {
		data, err := vfs.ReadFile(fsys, filepath.Join(dir, name))
		sum := FileSum(data)
		if errors.Is(err, fs.ErrNotExist) {
			sum = NoFile
		} else if err != nil {
			return s, err
		}
		s.Sums[name] = sum
		// A start removes the marker of a clean stop before it writes the inventory.
		if want := s.Files[name]; sum != want.Old && sum != want.New && (name != CleanShutdownFile || sum != NoFile) {
			s.Damaged = append(s.Damaged, name)
		}
	}
	// Every program that opens the logs removes the mark, and replaces the marker of a clean stop by one with
	// a newer broker epoch. Without a metadata folder, only the other files can show that it was here.
	stop := s.Sums[CleanShutdownFile]
	sameStop := stop != NoFile && stop == s.Files[CleanShutdownFile].New
	s.Valid = s.ID != 0 && (mark.ID == s.ID || sameStop || !mark.Folder && len(s.Damaged) == 0)
	if !s.Valid {
		s.outdated = s.Logs
		s.Dirs, s.Files, s.Logs, s.Size, s.Damaged = nil, nil, nil, 0, nil
	} else if lagging != "" {
		s.Damaged = append(s.Damaged, lagging)
	}
	return s, nil
}

// Evidence returns what the inventory shows. The caller adds the checkpoints and the folders.
func (s *StoredInventory) Evidence() *Evidence {
	v := &Evidence{Inventory: Inventory{Logs: s.outdated}, Valid: s.Valid}
	if s.Valid {
		v.Inventory.Logs = maps.Clone(s.Logs)
	}
	v.Clean = s.Sums[CleanShutdownFile] != NoFile && !slices.Contains(s.Damaged, CleanShutdownFile) && !slices.Contains(s.Damaged, RecoveryPointsFile)
	return v
}

// readCopies sets Inventory and Size. It names the other copy if that lacks more than the last change.
func (s *StoredInventory) readCopies(fsys vfs.FS, dir string) (lagging string, _ error) {
	var data [2][]byte
	for i, name := range InventoryFiles {
		var err error
		if data[i], err = vfs.ReadFile(fsys, filepath.Join(dir, name)); vfs.IgnoreNotExist(err) != nil {
			return "", err
		}
	}
	first, size := DecodeInventory(data[0])
	s.Inventory = first
	if bytes.Equal(data[0], data[1]) {
		if size == int64(len(data[0])) {
			s.Size = size
		}
		return "", nil
	}
	switch second, _ := DecodeInventory(data[1]); {
	case second.Sequence > first.Sequence:
		s.Inventory = second
		return InventoryFiles[0], nil
	case second.Sequence < first.Sequence-1:
		return InventoryFiles[1], nil
	default: // the last change has not reached both copies, so the next one takes its number
		s.Sequence = second.Sequence
	}
	return "", nil
}
