package crash

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"ottla/interop/target"
)

// syncerEnv makes TestCutKeepsWhatWasSynced the process that writes. Its value is the folder.
const syncerEnv = "OTTLA_TEST_SYNCER"

const syncers = 4

// TestCutKeepsWhatWasSynced tests the disk, not the broker: a byte whose fdatasync succeeded
// survives a cut. When Cut did not stop the process, a few cuts in a hundred lost one.
func TestCutKeepsWhatWasSynced(t *testing.T) {
	if dir := os.Getenv(syncerEnv); dir != "" {
		syncUntilCut(dir)
	}
	if os.Getenv("OTTLA_POWERLOSS") == "" {
		t.Skip("a part of make powerloss")
	}
	disk := target.NewDisk(t)
	t.Setenv(syncerEnv, disk.Dir)
	for cut := range 200 {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		out, err := cmd.StdoutPipe()
		must(t, err)
		must(t, cmd.Start())
		synced := make([]byte, 20)
		_, err = io.ReadFull(out, synced)
		must(t, err)
		must(t, disk.Cut(cmd.Process.Pid))
		rest, err := io.ReadAll(out)
		must(t, err)
		must(t, cmd.Wait())
		must(t, disk.Power())
		for i := range syncers {
			name := filepath.Join(disk.Dir, strconv.Itoa(i))
			kept, _ := os.ReadFile(name) // it is missing if nothing was synced
			if want := bytes.Count(slices.Concat(synced, rest), []byte{byte(i)}); len(kept) < want {
				t.Fatalf("cut %d: %d bytes were synced, %d are left", cut, want, len(kept))
			}
			must(t, os.RemoveAll(name))
		}
	}
}

// syncUntilCut appends to some files, and prints a file's number for each byte that is synced.
func syncUntilCut(dir string) {
	var all sync.WaitGroup
	for i := range syncers {
		all.Go(func() {
			f, err := os.Create(filepath.Join(dir, strconv.Itoa(i)))
			for err == nil {
				if _, err = f.WriteString("x"); err == nil {
					err = syscall.Fdatasync(int(f.Fd()))
				}
				if err == nil {
					_, err = os.Stdout.Write([]byte{byte(i)})
				}
			}
		})
	}
	all.Wait()
	os.Exit(0)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
