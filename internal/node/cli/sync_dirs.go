package cli

import (
	"errors"
	"path/filepath"
	"slices"

	"ottla/internal/config"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// syncDirs flushes the file systems of the dirs that have data. A node trusts what its checkpoints
// call durable, but a folder that was just copied may be only in the page cache.
func syncDirs(fsys vfs.FS, cfg *config.Broker) error {
	var errs []error
	for _, dir := range slices.Compact(append([]string{cfg.MetadataLogDir}, cfg.LogDirs...)) {
		if _, err := fsys.Stat(filepath.Join(dir, logfile.MetaPropertiesFile)); err != nil {
			continue // it is new, or the start reports it
		}
		syncer, err := fsys.OpenSyncer(dir)
		if err == nil {
			err = errors.Join(syncer.Sync(), syncer.Close())
		}
		if !errors.Is(err, errors.ErrUnsupported) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
