package interop

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"ottla/interop/target"
)

// A follower's flushed records leave the page cache.
func TestFollowersLeaveThePageCache(t *testing.T) {
	target.NoLongForm(t)
	const written, most = 40_000_000, 12 << 20
	// A busy machine must not fence a follower: it would catch up in large steps.
	cluster := target.StartCluster(t, 3, target.Options{Kind: target.Ottla, Set: []string{"broker.session.timeout.ms=60000"}})
	var disk unix.Statfs_t
	if err := unix.Statfs(cluster[0].Dir, &disk); err != nil || disk.Type != unix.EXT4_SUPER_MAGIC && disk.Type != unix.XFS_SUPER_MAGIC {
		t.Skipf("needs ext4 or XFS, not the type %#x (%v)", disk.Type, err)
	}
	binary, _ := target.Binary() // it runs
	for _, line := range []string{
		"topic create t --replica-assignment 1:2:3 --timeout 1m",
		"bench produce t --raw --partitions 1 --acks all --connections 1 --in-flight 1 --records-per-batch 500 --record-bytes 1000 --duration 0 --bytes 40000000",
	} {
		if out, err := ottla(t.Context(), binary, cluster[0].Addr, strings.Fields(line)...); err != nil {
			t.Fatal(err, out)
		}
	}
	for _, follower := range cluster[1:] {
		size, cached := cachedBytes(t, filepath.Join(follower.Dir, "t-0", "00000000000000000000.log"))
		if size < written*9/10 || cached > most {
			t.Errorf("%d of %d bytes of a follower's segment are cached", cached, size)
		}
	}
}

func cachedBytes(t *testing.T, name string) (size, cached int) {
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	mapped, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(mapped)
	pages := make([]byte, len(mapped)/os.Getpagesize()+1)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	for _, page := range pages {
		cached += int(page&1) * os.Getpagesize()
	}
	return len(mapped), cached
}
