package volume

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ottla/interop/target"
)

// mkfs formats a device. No initialisation is left for later, when it would disturb a round.
var mkfs = map[FileSystem][]string{
	XFS:  {"mkfs.xfs", "-q", "-K"},
	Ext4: {"mkfs.ext4", "-q", "-i", "262144", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0"},
}

// server is the process of a volume. It undoes its own mounts, so that none stays
// behind even if the benchmark is killed.
type server struct {
	device device
	loop   string // such as /dev/loop0
	undo   []func() error
}

// Serve is the main function of the process that Start starts. It returns when standard
// input ends, or on SIGINT or SIGTERM.
func Serve(fileSystem FileSystem) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	defer stop()
	s := &server{}
	s.device.store.chunks = map[int64][]byte{}
	defer func() { err = errors.Join(err, s.close()) }()
	dir, err := s.mount(fileSystem)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- s.answer(dir) }()
	select {
	case err = <-ended:
	case <-ctx.Done():
	}
	return err
}

// answer serves requests until standard input ends.
func (s *server) answer(dir string) error {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for in.More() {
		var r request
		if err := in.Decode(&r); err != nil {
			return err
		}
		if r.Limits != nil {
			s.device.queue.limit(*r.Limits)
		}
		if r.ReadAheadKiB > 0 {
			if err := os.WriteFile(s.setting("read_ahead_kb"), []byte(strconv.Itoa(r.ReadAheadKiB)), 0); err != nil {
				return err
			}
		}
		if err := out.Encode(response{dir, s.device.queue.completed()}); err != nil {
			return err
		}
	}
	return nil
}

// mount returns the folder of the new file system.
func (s *server) mount(fileSystem FileSystem) (string, error) {
	home, err := os.MkdirTemp("", "ottla-volume-")
	if err != nil {
		return "", err
	}
	fuseDir, dir := filepath.Join(home, "fuse"), filepath.Join(home, "mount")
	s.undo = append(s.undo, func() error { return errors.Join(os.Remove(fuseDir), os.Remove(dir), os.Remove(home)) })
	if err := errors.Join(os.Mkdir(fuseDir, 0o700), os.Mkdir(dir, 0o700)); err != nil {
		return "", err
	}
	if _, err := s.device.serve(fuseDir); err != nil {
		return "", fmt.Errorf("mounting FUSE: %w", err)
	}
	s.undo = append(s.undo, func() error { return unmount(fuseDir) })
	if err := s.attach(filepath.Join(fuseDir, deviceName)); err != nil {
		return "", err
	}
	if err := target.Run(append(slices.Clone(mkfs[fileSystem]), s.loop)...); err != nil {
		return "", err
	}
	if err := syscall.Mount(s.loop, dir, string(fileSystem), syscall.MS_NOATIME, ""); err != nil {
		return "", fmt.Errorf("mounting %s: %w", fileSystem, err)
	}
	s.undo = append(s.undo, func() error { return unmount(dir) })
	return dir, nil
}

// attach puts a loop device on a file. Its settings would outlast the file, so close restores them.
func (s *server) attach(file string) error {
	out, err := exec.Command("losetup", "--find", "--show", "--direct-io=on", file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("losetup: %w: %s", err, out)
	}
	s.loop = strings.TrimSpace(string(out))
	s.undo = append(s.undo, func() error { return target.Run("losetup", "--detach", s.loop) })
	for _, name := range []string{"read_ahead_kb", "max_sectors_kb", "write_cache"} {
		old, err := os.ReadFile(s.setting(name))
		if err != nil {
			return err
		}
		s.undo = append(s.undo, func() error { return os.WriteFile(s.setting(name), old, 0) })
	}
	// A cloud volume has no volatile cache, so Linux sends it no flushes. A flush of the loop device would wait for all writes in flight.
	if err := os.WriteFile(s.setting("write_cache"), []byte("write through"), 0); err != nil {
		return err
	}
	return os.WriteFile(s.setting("max_sectors_kb"), []byte(strconv.Itoa(maxOperationKiB)), 0)
}

func (s *server) setting(name string) string {
	return filepath.Join("/sys/block", filepath.Base(s.loop), "queue", name)
}

func (s *server) close() (err error) {
	s.device.queue.limit(Lifted)
	for _, undo := range slices.Backward(s.undo) {
		err = errors.Join(err, undo())
	}
	return err
}

// unmount waits for the last user of a mount: a killed broker, or the loop device.
func unmount(dir string) (err error) {
	const step, limit = 20 * time.Millisecond, 30 * time.Second
	for range limit / step {
		if err = syscall.Unmount(dir, 0); !errors.Is(err, syscall.EBUSY) {
			return err
		}
		<-time.After(step)
	}
	return errors.Join(fmt.Errorf("unmounting %s: %w", dir, err), syscall.Unmount(dir, syscall.MNT_DETACH))
}

// Check says what this machine lacks for a volume.
func Check(fileSystem FileSystem) error {
	if mkfs[fileSystem] == nil {
		return fmt.Errorf("unknown file system %q", fileSystem)
	}
	if os.Geteuid() != 0 {
		return errors.New("the model of a volume needs root, to mount a loop device")
	}
	for _, name := range []string{"/dev/fuse", "/dev/loop-control"} {
		if _, err := os.Stat(name); err != nil {
			return fmt.Errorf("the model of a volume needs %s: %w", name, err)
		}
	}
	for _, program := range []string{"losetup", mkfs[fileSystem][0]} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("the model of a volume needs %s (`scripts/peers.sh cloud` installs it)", program)
		}
	}
	return nil
}

// ownSession keeps the terminal's signals from a volume, which must outlast its broker.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
