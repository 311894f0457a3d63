package objstore

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"ottla/internal/vfs"
)

func TestFolderWorksAfterItsRemedy(t *testing.T) {
	mem := vfs.NewMem()
	faults := vfs.NewFault(mem)
	s, large := createFolder(t, faults, "/bucket"), strings.Repeat("x", 8*vfs.BlockSize)

	faults.Add(vfs.Rule{Err: fs.ErrPermission})
	wantError(t, put(t.Context(), s, "a/1", large), "let the user of this process read and write")
	faults.Clear()
	must(t, put(t.Context(), s, "a/1", large))

	mem.SetCapacity(12 * vfs.BlockSize)
	wantError(t, put(t.Context(), s, "a/2", large), "enlarge the file system")
	mem.SetCapacity(32 * vfs.BlockSize)
	must(t, put(t.Context(), s, "a/2", large))
	must(t, errors.Join(everyCall(t.Context(), s)...))
}
