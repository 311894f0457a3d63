package broker

import (
	"context"

	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// readInventoryMark finds out whether another program has run on the node's folders. It runs before a
// damaged metadata folder is replaced, because the same fault may have damaged the partitions too.
func (n *Node) readInventoryMark(context.Context) (err error) {
	n.inventoryMark, err = logfile.ReadInventoryMark(n.env.FS, n.static.MetadataLogDir)
	return err
}

// markMetadata lets the next start trust the inventories of the log dirs.
func (n *Node) markMetadata(context.Context) error {
	if err := n.storage.MarkMetadata(); !storage.IsNoSpace(err) {
		return err
	}
	return nil // the next start writes new inventories
}
