package volume

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
)

// FileSystem is the name of a file system for mount.
type FileSystem string

// The file systems. Ext4 has a journal.
const (
	XFS  FileSystem = "xfs"
	Ext4 FileSystem = "ext4"
)

// Command is the first argument with which Start runs this program. The program must
// then call Serve with the second.
const Command = "serve-volume"

// Volume is a mounted volume. Only one goroutine at a time may use it.
type Volume struct {
	// Dir is the mount point.
	Dir string

	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

// request changes the settings that it names.
type request struct {
	Limits       *Limits
	ReadAheadKiB int
}

type response struct {
	Dir      string
	Counters Counters
}

// Start mounts an empty volume whose limits are lifted. The caller must close it.
func Start(fileSystem FileSystem) (*Volume, error) {
	self, err := os.Executable()
	if err = cmp.Or(Check(fileSystem), err); err != nil {
		return nil, err
	}
	cmd := exec.Command(self, Command, string(fileSystem))
	// Each waiting operation blocks a thread. With few processors Go would let the next one wait.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=64", "GOGC=200")
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, ownSession()
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := cmp.Or(err1, err2, cmd.Start()); err != nil {
		return nil, err
	}
	v := &Volume{cmd: cmd, in: in, out: json.NewDecoder(out)}
	r, err := v.ask(request{})
	if err != nil {
		return nil, errors.Join(err, v.Close())
	}
	v.Dir = r.Dir
	return v, nil
}

func (v *Volume) ask(r request) (answer response, err error) {
	if err = json.NewEncoder(v.in).Encode(r); err == nil {
		err = v.out.Decode(&answer)
	}
	if err != nil {
		return answer, fmt.Errorf("the process of the volume has ended: %w", err)
	}
	return answer, nil
}

// Limit applies limits to the operations that arrive from now on.
func (v *Volume) Limit(l Limits) error {
	_, err := v.ask(request{Limits: &l})
	return err
}

// SetReadAhead sets the kernel's read-ahead for the files that are opened from now on.
func (v *Volume) SetReadAhead(kib int) error {
	_, err := v.ask(request{ReadAheadKiB: kib})
	return err
}

// Counters returns the operations since Start.
func (v *Volume) Counters() (Counters, error) {
	r, err := v.ask(request{})
	return r.Counters, err
}

// Close unmounts the volume and frees its memory. No file on it may be open.
func (v *Volume) Close() error { return errors.Join(v.in.Close(), v.cmd.Wait()) }
