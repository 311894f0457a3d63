package target

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"
	"unsafe"
)

// Disk is an ext4 file system in a file on a loop device. Its power can be cut:
// data that was not fsynced is then lost.
type Disk struct {
	image string
	// Dir is the mount point.
	Dir string
}

// diskBytes is the size of the image; the file is sparse. A twentieth has room for a journal that grows.
const diskBytes = 2 << 30

// NewDisk creates and mounts a disk. If this is impossible, it ends the test.
// It unmounts the disk at the end of the test.
func NewDisk(t Scope) *Disk {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root, to mount a disk whose power can be cut")
	}
	for _, program := range []string{"mkfs.ext4", "e2fsck", "mount", "umount"} {
		Program(t, program)
	}
	sweepDisks(t)
	home, err := os.MkdirTemp("", fmt.Sprintf("%s%d-", diskPrefix, os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) }) // sweepDisks tries again
	d := &Disk{image: filepath.Join(home, "disk.img"), Dir: filepath.Join(home, "disk")}
	if err := d.format(); err != nil {
		t.Fatal(err)
	}
	if err := d.mount(); err != nil {
		Missing(t, fmt.Sprintf("the right to mount ext4 on a loop device (%v)", err))
	}
	t.Cleanup(func() {
		if err := d.unmount(); err != nil {
			// Lazy, so that the folder can be removed: the kernel detaches the
			// loop device when the last file on it is closed.
			t.Fatal(errors.Join(err, syscall.Unmount(d.Dir, syscall.MNT_DETACH)))
		}
	})
	return d
}

// diskPrefix is the prefix of a disk's folder; the process id follows.
const diskPrefix = "ottla-power-"

// sweepDisks removes the disks of test processes that were killed.
func sweepDisks(t Scope) {
	t.Helper()
	homes, err := filepath.Glob(filepath.Join(os.TempDir(), diskPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, home := range homes {
		var pid int
		if _, err := fmt.Sscanf(filepath.Base(home), diskPrefix+"%d-", &pid); err != nil || syscall.Kill(pid, 0) == nil {
			continue
		}
		_ = syscall.Unmount(filepath.Join(home, "disk"), syscall.MNT_DETACH) // it may not be mounted
		if err := os.RemoveAll(home); err != nil {
			t.Fatal(err)
		}
	}
}

func (d *Disk) format() error {
	if err := os.Mkdir(d.Dir, 0o755); err != nil {
		return err
	}
	file, err := os.Create(d.image)
	if err != nil {
		return err
	}
	if err := errors.Join(file.Truncate(diskBytes), file.Close()); err != nil {
		return err
	}
	return Run("mkfs.ext4", "-q", "-F", d.image)
}

func (d *Disk) mount() error { return Run("mount", "-o", "loop", d.image, d.Dir) }

// unmount also replaces the mount point. A mount namespace that another test has made meanwhile has a
// copy of the mount, and the next mount would share its dead file system. Removing the folder ends the copy.
func (d *Disk) unmount() error {
	if err := Run("umount", d.Dir); err != nil {
		return err
	}
	return errors.Join(os.Remove(d.Dir), os.Mkdir(d.Dir, 0o755))
}

// Cut stops all I/O of the file system at once, without writing its journal,
// with the ioctl EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH. From then
// on every operation fails with EIO. Files stay open until their owners end.
//
// The process that uses the disk is stopped meanwhile; it may have ended. An fdatasync that is
// under way at the ioctl can return success although its data is lost. No real disk does that.
func (d *Disk) Cut(pid int) error {
	if syscall.Kill(pid, syscall.SIGSTOP) == nil {
		defer func() { _ = syscall.Kill(pid, syscall.SIGCONT) }() // it may have ended
	}
	for began := time.Now(); hasActiveThread(pid); time.Sleep(time.Millisecond) {
		if time.Since(began) > stopLimit {
			return fmt.Errorf("process %d does not stop", pid)
		}
	}
	return d.shutDown()
}

// hasActiveThread tells whether a process has a thread that is neither stopped nor dead.
func hasActiveThread(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	return slices.ContainsFunc(threads, func(name string) bool {
		status, err := os.ReadFile(name)
		return err == nil && !inactive.Match(status)
	})
}

var inactive = regexp.MustCompile(`(?m)^State:\t[TZX]`)

func (d *Disk) shutDown() error {
	const shutdown, noLogFlush = 0x8004587d, 2
	dir, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it was only read
	flags := uint32(noLogFlush)
	if _, _, code := syscall.Syscall(syscall.SYS_IOCTL, dir.Fd(), shutdown, uintptr(unsafe.Pointer(&flags))); code != 0 {
		return fmt.Errorf("cutting the power of %s: %w", d.Dir, code)
	}
	return nil
}

// Power brings the disk back after Cut. No process may have a file on it open.
// Mounting replays the journal. After that the file system must be clean;
// otherwise the test would blame the broker for an error of the machine.
func (d *Disk) Power() error {
	for _, step := range []func() error{
		d.unmount, d.mount, d.unmount,
		func() error { return Run("e2fsck", "-fn", d.image) },
		d.mount,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// Run runs a program. An error contains its output.
func Run(argv ...string) error {
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", argv, err, out)
	}
	return nil
}
