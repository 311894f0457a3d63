package container

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"ottla/internal/config"
	"ottla/internal/storage"
)

type user struct{ uid, gid int }

// appUser is the user of the apache/kafka image.
var appUser = user{1000, 1000}

// DropRoot gives the log dirs to the owner of the first one, or to appUser if that is
// root, and becomes that user. An error is a warning: the process keeps its user, and the
// node may work as that.
func DropRoot(cfg *config.Broker) error {
	dirs := slices.Compact(append([]string{cfg.MetadataLogDir}, cfg.LogDirs...))
	if os.Getuid() != 0 {
		return checkWritable(dirs)
	}
	if err := changeUser(cfg, dirs); err != nil {
		return fmt.Errorf("the node runs as root: %w", err)
	}
	return nil
}

func checkWritable(dirs []string) error {
	for _, dir := range dirs {
		if errors.Is(unix.Access(dir, unix.W_OK), fs.ErrPermission) {
			return fmt.Errorf("user %d may not write to %s: give the volume to that user, or start the container without --user", os.Getuid(), dir)
		}
	}
	return nil
}

func changeUser(cfg *config.Broker, dirs []string) error {
	for _, dir := range dirs {
		// The parents stay root's, so the node's user must be able to pass them.
		if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o755), os.MkdirAll(dir, storage.DirMode)); err != nil {
			return err
		}
	}
	u := appUser
	if info, err := os.Stat(cfg.LogDirs[0]); err == nil && owner(info).uid != 0 {
		u = owner(info)
	}
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	// Groups of --group-add and fsGroup stay.
	if err := syscall.Setgroups(slices.DeleteFunc(groups, func(gid int) bool { return gid == 0 })); err != nil {
		return fmt.Errorf("the container may not change its groups: %w", err)
	}
	if err := u.try(func() error { return checkAccess(cfg, dirs) }); err != nil {
		return fmt.Errorf("as user %d: %w", u.uid, err)
	}
	for _, dir := range dirs {
		if err := u.own(dir); err != nil {
			return fmt.Errorf("giving %s to user %d: %w", dir, u.uid, err)
		}
	}
	return errors.Join(syscall.Setgid(u.gid), syscall.Setuid(u.uid))
}

func owner(info fs.FileInfo) user {
	stat, _ := info.Sys().(*syscall.Stat_t) // always, on Linux
	return user{int(stat.Uid), int(stat.Gid)}
}

// try runs check with the rights of u.
func (u user) try(check func() error) error {
	gid := os.Getegid()
	err := errors.Join(syscall.Setegid(u.gid), syscall.Seteuid(u.uid))
	if err == nil {
		err = check()
	}
	return errors.Join(err, syscall.Seteuid(0), syscall.Setegid(gid))
}

// checkAccess finds what the node needs and may not use. The start reports other errors.
func checkAccess(cfg *config.Broker, dirs []string) error {
	for mode, names := range map[uint32][]string{unix.F_OK: dirs, unix.R_OK: cfg.Files(), unix.W_OK: {cfg.Bucket.Folder}} {
		for _, name := range names {
			if err := unix.Faccessat(unix.AT_FDCWD, name, mode, unix.AT_EACCESS); errors.Is(err, fs.ErrPermission) {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	_, httpPort, _ := net.SplitHostPort(cfg.Ottla.HTTPListener) // it may be none
	ports := []string{httpPort}
	for _, l := range cfg.Listeners {
		ports = append(ports, strconv.Itoa(int(l.Port)))
	}
	for _, port := range ports {
		if n, _ := strconv.Atoi(port); n == 0 || n >= 1024 {
			continue
		}
		switch l, err := net.Listen("tcp", "127.0.0.1:"+port); {
		case err == nil:
			_ = l.Close() // never used
		case errors.Is(err, fs.ErrPermission):
			return err
		}
	}
	return nil
}

// own gives u all files below dir. It visits them at each start, because an interrupted
// start or a command of root may have left some.
func (u user) own(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		switch info, err := entry.Info(); {
		case err != nil || owner(info).uid == u.uid:
			return err
		case entry.Type() == fs.ModeSymlink:
			return fmt.Errorf("%s is a link: give it and its target to that user", name)
		}
		return root.Lchown(name, u.uid, u.gid)
	})
	return errors.Join(err, root.Close())
}
