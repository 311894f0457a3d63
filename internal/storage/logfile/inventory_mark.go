package logfile

import (
	"fmt"
	"path/filepath"

	"ottla/internal/vfs"
)

// InventoryMark shows whether another program has opened a node's folders. Kafka and earlier releases
// leave the inventory as it is while they delete and compact records, so it is outdated after them.
//
// The mark is an empty file in the folder of the metadata log, with the inventory's id in its name. The
// name ends in .deleted, so those programs remove the file when they open that log. They do that
// before they know any topic, and so before they delete any record.
//
// Rejected: comparing the broker's last registration in the metadata. The logs are opened before the
// metadata is read, and their recovery needs the inventory.
type InventoryMark struct {
	// Folder is false if there is no metadata folder.
	Folder bool
	// ID is 0 if there is no mark.
	ID uint64
}

const inventoryMarkName = "00000000000000000000.ottla-%016x" + DeletedSuffix

// InventoryMarkID returns the id in the name of a mark, and 0 for another name.
func InventoryMarkID(name string) (id uint64) {
	if len(name) != len(inventoryMarkName)-len("%016x")+16 {
		return 0
	}
	if _, err := fmt.Sscanf(name, inventoryMarkName, &id); err != nil {
		return 0
	}
	return id
}

// InventoryMarkPath returns the path of the mark with an id.
func InventoryMarkPath(metadataDir string, id uint64) string {
	return filepath.Join(metadataDir, PartitionDirName(MetadataTopic, 0), fmt.Sprintf(inventoryMarkName, id))
}

// ReadInventoryMark looks for the mark in metadata.log.dir.
func ReadInventoryMark(fsys vfs.FS, metadataDir string) (m InventoryMark, _ error) {
	files, err := fsys.ReadDir(filepath.Dir(InventoryMarkPath(metadataDir, 0)))
	for _, f := range files {
		m.ID = max(m.ID, InventoryMarkID(f.Name()))
	}
	m.Folder = err == nil
	return m, vfs.IgnoreNotExist(err)
}
