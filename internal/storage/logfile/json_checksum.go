package logfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// A JSON object gets its checksum as its first field, which Kafka and earlier releases ignore.
// They drop the field when they write the file, so an object without it is no damage.
//
//	{"ottlaCrc32c":"1c291ca3","leaderId":-1,…}
const jsonChecksumPrefix = `{"ottlaCrc32c":"`

var errChecksum = errors.New("the checksum does not match the content")

// WithJSONChecksum returns a JSON object with a checksum of the bytes after that field.
func WithJSONChecksum(object []byte) []byte {
	rest := object[1:]
	if len(rest) > len("}") {
		rest = append([]byte{','}, rest...)
	}
	return append(jsonChecksumOf(rest), rest...)
}

func jsonChecksumOf(rest []byte) []byte {
	return fmt.Appendf(nil, `%s%08x"`, jsonChecksumPrefix, crc32.Checksum(rest, castagnoli))
}

// CheckJSON returns an error if an object is no JSON or does not match its checksum. verified is
// false for an object that has none.
func CheckJSON(object []byte) (verified bool, err error) {
	if err := json.Unmarshal(object, &struct{}{}); err != nil || !bytes.HasPrefix(object, []byte(jsonChecksumPrefix)) {
		return false, err
	}
	if rest := object[min(len(object), len(jsonChecksumOf(nil))):]; !bytes.HasPrefix(object, jsonChecksumOf(rest)) {
		return false, errChecksum
	}
	return true, nil
}
