package logfile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"ottla/internal/vfs"
)

// MetaProperties is the file meta.properties of a log dir, version 1: a Java properties
// file that assigns the dir to one node of one cluster.
//
//	#
//	#Sat Nov 23 23:00:00 UTC 2024
//	cluster.id=7Ls0ZhjDTt6fZVqFtdYKHg
//	directory.id=T3d0Zrm1TXWkDAyLzJZ6zQ
//	node.id=1
//	version=1
type MetaProperties struct {
	ClusterID string
	NodeID    int32
	// DirectoryID is zero in a dir of Kafka before 3.7.
	DirectoryID [16]byte
	// FormerDirectoryID is ottla.former.directory.id, zero unless the dir got a new id. Kafka ignores it.
	FormerDirectoryID [16]byte
	// Incomplete is version=1001: the segments may lack records that are only in the bucket or in the
	// journal. Programs that would treat those records as lost refuse this version.
	Incomplete bool
}

const (
	metaVersion           = "1"
	incompleteMetaVersion = "1001"
)

// ReadMetaProperties reads meta.properties of a dir, or its copy if it is damaged or missing. It returns
// fs.ErrNotExist if there is neither.
func ReadMetaProperties(fsys vfs.FS, dir string) (MetaProperties, error) {
	data, _, err := readMeta(fsys, dir)
	if err != nil {
		return MetaProperties{}, err
	}
	return DecodeMetaProperties(data)
}

// WriteMetaProperties writes meta.properties and its copy, durably.
func WriteMetaProperties(fsys vfs.FS, dir string, p MetaProperties) error {
	vfs.SyncParents(fsys, dir) // an earlier start may have made the dir and ended before it was durable
	return writeMeta(fsys, dir, withMetaChecksum(encodeMetaProperties(p)))
}

func encodeMetaProperties(p MetaProperties) []byte {
	version := metaVersion
	if p.Incomplete {
		version = incompleteMetaVersion
	}
	text := fmt.Appendf(nil, "#\ncluster.id=%s\ndirectory.id=%s\nnode.id=%d\nversion=%s\n", p.ClusterID, FormatID(p.DirectoryID), p.NodeID, version)
	if p.FormerDirectoryID != [16]byte{} {
		text = fmt.Appendf(text, "ottla.former.directory.id=%s\n", FormatID(p.FormerDirectoryID))
	}
	return text
}

// DecodeMetaProperties parses meta.properties.
func DecodeMetaProperties(data []byte) (MetaProperties, error) {
	if err := checkMetaChecksum(data); err != nil {
		return MetaProperties{}, err
	}
	values := properties(string(data))
	if version := values["version"]; version != metaVersion && version != incompleteMetaVersion {
		return MetaProperties{}, fmt.Errorf("version %q is unknown; only 1 and 1001 are supported", version)
	}
	node, err := strconv.ParseInt(values["node.id"], 10, 32)
	if err != nil || node < 0 {
		return MetaProperties{}, fmt.Errorf("node.id is %q", values["node.id"])
	}
	p := MetaProperties{ClusterID: values["cluster.id"], NodeID: int32(node), Incomplete: values["version"] == incompleteMetaVersion}
	if p.ClusterID == "" {
		return MetaProperties{}, errors.New("cluster.id is missing")
	}
	p.FormerDirectoryID, _ = parseID(values["ottla.former.directory.id"]) // zero if there is none
	if text, ok := values["directory.id"]; ok {
		if p.DirectoryID, ok = parseID(text); !ok {
			return MetaProperties{}, fmt.Errorf("directory.id %q is not an id", text)
		}
	}
	return p, nil
}

// properties parses the part of Java's properties format that can occur here: comments,
// key=value, and a backslash before an escaped character.
//
// Rejected: config.ParseProperties. A cluster id is any text and is stored unescaped, and
// Java's encoding is ISO 8859-1. That parser refuses or misreads such files, and a node
// that has started with one must start again.
func properties(text string) map[string]string {
	values := make(map[string]string)
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		values[strings.TrimSpace(key)] = strings.ReplaceAll(strings.TrimSpace(value), `\`, "")
	}
	return values
}

// FormatID returns Kafka's text form of a UUID: base64url without padding.
func FormatID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func parseID(text string) (id [16]byte, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, false
	}
	return [16]byte(b), true
}

// EncodePartitionMetadata returns the content of partition.metadata. It assigns the folder
// of a partition to one topic (P14), so that a topic that was deleted and created again
// never has the old records:
//
//	version: 0
//	topic_id: Yh4fqhU8RvWXBg-9PpmIkQ
func EncodePartitionMetadata(topicID [16]byte) []byte {
	return fmt.Appendf(nil, "version: 0\ntopic_id: %s", FormatID(topicID))
}

// DecodePartitionMetadata returns the topic id in partition.metadata.
func DecodePartitionMetadata(data []byte) ([16]byte, error) {
	values := make(map[string]string)
	for line := range strings.Lines(string(data)) {
		key, value, _ := strings.Cut(line, ":")
		values[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	if version := values["version"]; version != "0" {
		return [16]byte{}, fmt.Errorf("version %q is unknown", version)
	}
	id, ok := parseID(values["topic_id"])
	if !ok || id == [16]byte{} {
		return [16]byte{}, fmt.Errorf("topic_id %q is not an id", values["topic_id"])
	}
	return id, nil
}

// ReadPartitionMetadata reads the topic id of a partition's folder from partition.metadata.
// It returns fs.ErrNotExist if there is no such file.
func ReadPartitionMetadata(fsys vfs.FS, folder string) ([16]byte, error) {
	name := filepath.Join(folder, PartitionMetadataFile)
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return [16]byte{}, err
	}
	id, err := DecodePartitionMetadata(data)
	if err != nil {
		return id, &CorruptError{File: name, Segment: -1, Offset: -1, Reason: err.Error()}
	}
	return id, nil
}

// CleanShutdown is the content of .kafka_cleanshutdown.
type CleanShutdown struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}
