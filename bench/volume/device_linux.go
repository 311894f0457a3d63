package volume

import (
	"context"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// device is the FUSE file.
type device struct {
	fs.Inode
	queue queue
	store store
}

const deviceName = "device"

// serve mounts a folder that holds only the device.
func (d *device) serve(dir string) (*fuse.Server, error) {
	root := &fs.Inode{}
	return fs.Mount(dir, root, &fs.Options{
		AttrTimeout: new(time.Hour),
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, DisableXAttrs: true, MaxWrite: 1 << 20, MaxBackground: 64, ExtraCapabilities: fuse.CAP_ASYNC_DIO,
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild(deviceName, root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
	})
}

func (d *device) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, sizeBytes
	return 0
}

func (d *device) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (d *device) Read(_ context.Context, _ fs.FileHandle, p []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	complete := d.queue.admit(time.Now(), len(p))
	if d.store.read(p, at) != nil {
		return nil, syscall.EIO
	}
	sleepUntil(complete)
	d.queue.count(&d.queue.counters.Reads, &d.queue.counters.BytesRead, len(p))
	return fuse.ReadResultData(p), 0
}

func (d *device) Write(_ context.Context, _ fs.FileHandle, p []byte, at int64) (uint32, syscall.Errno) {
	complete := d.queue.admit(time.Now(), len(p))
	if d.store.write(p, at) != nil {
		return 0, syscall.EIO
	}
	sleepUntil(complete)
	d.queue.count(&d.queue.counters.Writes, &d.queue.counters.BytesWritten, len(p))
	return uint32(len(p)), 0
}

// Fsync is free: a cloud volume has no volatile cache.
func (d *device) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return 0 }

// sleepUntil avoids Go's timers, which round up to a millisecond.
func sleepUntil(t time.Time) {
	for left := time.Until(t); left > 0; left = time.Until(t) {
		_ = syscall.Nanosleep(new(syscall.NsecToTimespec(int64(left))), nil) // a signal ends it early
	}
}
