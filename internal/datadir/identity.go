package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/backup/restore"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/raft"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// ClusterID returns the node's cluster id from the configuration, or else from a
// log dir. It is empty on the first start.
//
// It checks every log dir before the first write at startup, so a rejected dir is
// unchanged. An unreadable dir is left to the Manager, which continues without it.
func ClusterID(cfg *config.Broker, dirs []Dir) (string, error) {
	err := CheckDirs(dirs, cfg.NodeID, cfg.ClusterID, cfg.MetadataLogDir)
	if fetched := errors.Is(err, errNoMetadataLog) && !cfg.Standalone(); err != nil && !fetched {
		return "", err
	}
	if cfg.ClusterID != "" {
		return cfg.ClusterID, nil
	}
	for _, d := range dirs {
		if d.Meta != nil {
			return d.Meta.ClusterID, nil
		}
	}
	for _, d := range dirs {
		if d.Err != nil {
			return "", fmt.Errorf("log dir %s cannot be read, and no other log dir has a meta.properties that names the cluster: %w", d.Path, d.Err)
		}
	}
	return "", nil
}

// Paths returns log.dirs, and metadata.log.dir if it is not among them.
func Paths(cfg *config.Broker) []string {
	if slices.ContainsFunc(cfg.LogDirs, func(dir string) bool { return filepath.Clean(dir) == filepath.Clean(cfg.MetadataLogDir) }) {
		return cfg.LogDirs
	}
	return append(slices.Clone(cfg.LogDirs), cfg.MetadataLogDir)
}

// Dir is the state of a log dir before startup.
type Dir struct {
	Path string
	// Meta is meta.properties, nil when there is none.
	Meta *logfile.MetaProperties
	// Partitions lists the partition directories by name, including deleted and stray
	// ones. MetadataLog is true if the metadata log's directory exists.
	Partitions  []string
	MetadataLog bool
	// Marks lists other files that only a node with an identity creates.
	Marks []string
	// OttlaFiles is true if the dir has a file that Kafka does not write.
	OttlaFiles bool
	// Restoring is true until `ottla restore` has finished.
	Restoring bool
	// Err is the error from reading the dir. A missing dir counts as empty.
	Err error
}

// Holds returns the name of one entry that a node created in the dir, or "" if there
// is none.
func (d *Dir) Holds() string {
	switch {
	case d.MetadataLog:
		return raft.TopicPartition
	case len(d.Partitions) > 0:
		return d.Partitions[0]
	case len(d.Marks) > 0:
		return d.Marks[0]
	}
	return ""
}

// Clean tells whether the node stopped in order.
func (d *Dir) Clean() bool { return slices.Contains(d.Marks, logfile.CleanShutdownFile) }

// Survey inspects log dirs without modifying them.
func Survey(fsys vfs.FS, paths []string) []Dir {
	dirs := make([]Dir, len(paths))
	for i, path := range paths {
		dirs[i] = Dir{Path: path}
		dirs[i].Err = dirs[i].look(fsys)
	}
	return dirs
}

func (d *Dir) look(fsys vfs.FS) error {
	entries, err := fsys.ReadDir(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case e.IsDir() && name == raft.TopicPartition:
			d.MetadataLog = true
		case e.IsDir() && logfile.IsPartitionDir(name):
			d.Partitions = append(d.Partitions, name)
		case !e.IsDir() && (strings.HasSuffix(name, "-offset-checkpoint") || name == ".kafka_cleanshutdown"):
			d.Marks = append(d.Marks, name)
		case name == restore.MarkFile:
			d.Restoring = true
		case strings.HasPrefix(name, ".ottla_"):
			d.OttlaFiles = true
		}
	}
	meta, err := logfile.ReadMetaProperties(fsys, d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		d.Meta = &meta
	}
	return err
}

// CheckDirs verifies that all log dirs belong to this node and cluster ("" matches any
// cluster). It also fails if the files that identify them are missing. Only a dir
// without data gets a new identity.
func CheckDirs(dirs []Dir, node int32, cluster, metadataDir string) error {
	var known *Dir // a dir whose identity the others must share
	for i := range dirs {
		d := &dirs[i]
		var corrupt *logfile.CorruptError
		switch {
		case errors.As(d.Err, &corrupt):
			return fmt.Errorf("log dir %s: %w, and there is no usable %s. %s", d.Path, d.Err, logfile.MetaCopyFile, metaRemedy(node, metadataDir))
		case d.Restoring:
			return fmt.Errorf("log dir %s is only partly restored: run 'ottla restore' again to finish it", d.Path)
		case d.Meta == nil:
			continue
		case d.Meta.NodeID != node:
			return fmt.Errorf("log dir %s belongs to node %d by its meta.properties, but this is node %d. Set node.id=%d, or name another log dir", d.Path, d.Meta.NodeID, node, d.Meta.NodeID)
		case cluster != "" && d.Meta.ClusterID != cluster:
			return fmt.Errorf("log dir %s belongs to cluster %s by its meta.properties, but ottla.cluster.id is %s. Leave ottla.cluster.id out, or name another log dir", d.Path, d.Meta.ClusterID, cluster)
		case known != nil && d.Meta.ClusterID != known.Meta.ClusterID:
			return fmt.Errorf("log dirs %s and %s belong to different clusters by their meta.properties, %s and %s: name only the log dirs of one cluster", known.Path, d.Path, known.Meta.ClusterID, d.Meta.ClusterID)
		}
		for _, other := range dirs[:i] {
			if other.Meta != nil && other.Meta.DirectoryID == d.Meta.DirectoryID && d.Meta.DirectoryID != (metadata.UUID{}) {
				return fmt.Errorf("log dirs %s and %s have the same directory.id %s in meta.properties, so one is a copy of the other. Name only one of them", other.Path, d.Path, metadata.FormatUUID(d.Meta.DirectoryID))
			}
		}
		known = d
	}
	if err := checkIdentified(dirs, known); err != nil {
		return err
	}
	return checkMetadataLog(dirs, metadataDir)
}

// metaRemedy is for a meta.properties that cannot be read. A dir without a directory.id gets a new one,
// with which a sole voter could not vote.
func metaRemedy(node int32, metadataDir string) string {
	return fmt.Sprintf("Put the file back from a backup, or replace it by the lines version=1, node.id=%d and cluster.id as in the other log dirs of the cluster. "+
		"In the metadata log dir of a single node, add directory.id with the value of votedDirectoryId in %s", node, filepath.Join(metadataDir, raft.TopicPartition, "quorum-state"))
}

// checkIdentified rejects a dir that has data but no meta.properties.
func checkIdentified(dirs []Dir, known *Dir) error {
	for _, d := range dirs {
		if d.Err != nil || d.Meta != nil || d.Holds() == "" {
			continue
		}
		file := filepath.Join(d.Path, "meta.properties")
		if known != nil {
			return fmt.Errorf("log dir %s holds data (%s), but %s is missing, so its owner is unknown. "+
				"Put the file back, with version=1, node.id=%d, cluster.id=%s as in %s, and its own directory.id. "+
				"If the log dir is new, start the node once while it is empty, and move folders there afterwards",
				d.Path, d.Holds(), file, known.Meta.NodeID, known.Meta.ClusterID, known.Path)
		}
		return fmt.Errorf("log dir %s holds data (%s), but %s is missing, so its owner is unknown. "+
			"Put the file back, with version=1, node.id, cluster.id and directory.id as they were, or name an empty folder", d.Path, d.Holds(), file)
	}
	return nil
}

// errNoMetadataLog stops only a node that has no controller to fetch the log from.
var errNoMetadataLog = errors.New("the metadata log is missing")

// checkMetadataLog rejects partitions without the metadata log that defines their
// topics.
func checkMetadataLog(dirs []Dir, metadataDir string) error {
	partitions, elsewhere := "", ""
	for _, d := range dirs {
		// An unreadable dir may still contain the metadata log.
		found := d.MetadataLog || d.Err != nil
		switch own := filepath.Clean(d.Path) == filepath.Clean(metadataDir); {
		case own && found:
			return nil
		case d.MetadataLog:
			elsewhere = d.Path
		case len(d.Partitions) > 0:
			partitions = filepath.Join(d.Path, d.Partitions[0])
		}
	}
	switch {
	case elsewhere != "":
		return fmt.Errorf("the metadata log (%s) is not in the log dir %s, but in %s: set metadata.log.dir=%s", raft.TopicPartition, metadataDir, elsewhere, elsewhere)
	case partitions != "":
		return fmt.Errorf("%w: there is no %s, so no topic is known, but there are partitions (%s). "+
			"Put the folder back, or set metadata.log.dir to where it is. A node can fetch it again only from other controllers",
			errNoMetadataLog, filepath.Join(metadataDir, raft.TopicPartition), partitions)
	}
	return nil
}

// NewUUID returns a random version 4 UUID. Like Kafka, it retries if the text form
// begins with a hyphen, which would look like a command-line option.
func NewUUID(random *rand.Rand) metadata.UUID {
	for {
		var id metadata.UUID
		for i := range id {
			id[i] = byte(random.Uint32())
		}
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if metadata.FormatUUID(id)[0] != '-' {
			return id
		}
	}
}
