package logfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"ottla/internal/vfs"
)

// Evicted is what a log knows of its records in [LogStart, LocalStart), which are only in
// the bucket. It is the content of .ottla_tier:
//
//	 0  version      int16   0
//	 2  CRC-32C      uint32  of all bytes from byte 6
//	 6  log start    int64   a higher one in log-start-offset-checkpoint overrules it
//	14  local start  int64
//	22  count        int32   number of leader epochs, then each: epoch int32, start int64
//
// A producer snapshot may follow.
type Evicted struct {
	LogStart, LocalStart int64
	// Epochs are those that begin below LocalStart.
	Epochs []EpochEntry
	// Producers is the state at LocalStart, for a log that begins there.
	Producers []Producer
}

const (
	evictedHeaderLen = 26
	evictedEpochLen  = 12
)

// EncodeEvicted returns the content of .ottla_tier.
func EncodeEvicted(e Evicted) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 6), uint64(e.LogStart))
	b = binary.BigEndian.AppendUint64(b, uint64(e.LocalStart))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.Epochs)))
	for _, x := range e.Epochs {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(x.Epoch)), uint64(x.Start))
	}
	if len(e.Producers) > 0 {
		b = append(b, EncodeSnapshot(e.Producers)...)
	}
	binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[6:], castagnoli))
	return b
}

// DecodeEvicted parses .ottla_tier.
func DecodeEvicted(b []byte) (Evicted, error) {
	switch {
	case len(b) < evictedHeaderLen:
		return Evicted{}, ErrShortFile
	case binary.BigEndian.Uint16(b) != 0:
		return Evicted{}, fmt.Errorf("version %d is unknown", binary.BigEndian.Uint16(b))
	case binary.BigEndian.Uint32(b[2:]) != crc32.Checksum(b[6:], castagnoli):
		return Evicted{}, errors.New("its CRC is wrong")
	}
	e := Evicted{LogStart: int64(binary.BigEndian.Uint64(b[6:])), LocalStart: int64(binary.BigEndian.Uint64(b[14:]))}
	rest := b[evictedHeaderLen:]
	for range binary.BigEndian.Uint32(b[22:]) {
		if len(rest) < evictedEpochLen {
			return Evicted{}, ErrShortFile
		}
		e.Epochs = append(e.Epochs, EpochEntry{int32(binary.BigEndian.Uint32(rest)), int64(binary.BigEndian.Uint64(rest[4:]))})
		rest = rest[evictedEpochLen:]
	}
	if len(rest) > 0 {
		var why string
		if e.Producers, why = DecodeSnapshot(rest); why != "" {
			return Evicted{}, errors.New(why)
		}
	}
	return e, nil
}

// ReadEvicted reads .ottla_tier of a partition's folder. Without that file the result is zero.
func ReadEvicted(fsys vfs.FS, folder string) (Evicted, error) {
	name := filepath.Join(folder, TierFile)
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return Evicted{}, vfs.IgnoreNotExist(err)
	}
	e, err := DecodeEvicted(data)
	if err != nil {
		return e, &CorruptError{File: name, Segment: -1, Offset: -1, Reason: err.Error()}
	}
	return e, nil
}
