package logfile

import (
	"bytes"
	"fmt"
)

// WithTextChecksum adds a second line to a file of one line: the FileSum of the first. Earlier releases
// read only the first line, and write only that.
func WithTextChecksum(line []byte) []byte { return fmt.Appendf(line, "crc32c %08x\n", FileSum(line)) }

// CheckText returns an error if a file of WithTextChecksum is not as it was written.
func CheckText(data []byte) error {
	line := data[:bytes.IndexByte(data, '\n')+1]
	if len(line) == 0 || len(line) < len(data) && !bytes.Equal(data, WithTextChecksum(bytes.Clone(line))) {
		return errChecksum
	}
	return nil
}
