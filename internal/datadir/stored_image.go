package datadir

import (
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// StoredImage returns the metadata in the folder of a node, and changes nothing. It is empty if
// the folder is new or cannot be read; CheckStart says why.
func StoredImage(fsys vfs.FS, codecs *record.Codecs, cfg *config.Broker) *metadata.Image {
	meta, err := logfile.ReadMetaProperties(fsys, cfg.MetadataLogDir)
	if err != nil {
		return metadata.Empty()
	}
	self := raft.ReplicaKey{NodeID: cfg.NodeID, DirectoryID: meta.DirectoryID}
	if _, inspect := raft.SurveyBroker(fsys, cfg.MetadataLogDir, self, codecs); inspect != nil {
		if in, err := inspect(); err == nil {
			return in.Image
		}
	}
	return metadata.Empty()
}
