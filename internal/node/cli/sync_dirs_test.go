package cli

import (
	"errors"
	"os"
	"testing"

	"ottla/internal/config"
	"ottla/internal/vfs"
)

func TestCopiedFolderIsSynced(t *testing.T) {
	const name = "/data/meta.properties"
	mem := vfs.NewMem()
	if err := mem.MkdirAll("/data", 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := mem.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("copied"), 0)
	cfg := &config.Broker{MetadataLogDir: "/data", LogDirs: []string{"/data", "/new"}}
	if err := errors.Join(err, f.Close(), syncDirs(mem, cfg)); err != nil {
		t.Fatal(err)
	}
	if got, err := vfs.ReadFile(mem.CrashClone(vfs.CrashOptions{}), name); string(got) != "copied" {
		t.Errorf("after a power loss: %q, %v", got, err)
	}
}
