package objstore

import (
	"context"
	"math/rand/v2"
	"net"

	"ottla/internal/config"
	"ottla/internal/vfs"
)

// Options are the access of a Bucket to the outside.
type Options struct {
	// FS has the folder, the certificate authorities and the token of a web identity.
	FS   vfs.FS
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Random names temporary files. The Bucket owns it.
	Random *rand.Rand
	// Retries is how often a request to a server is repeated after a transient error.
	Retries int
}

// Bucket is the store that a configuration names, with deadlines.
type Bucket struct {
	Store
	// Each is nil unless the kind of store has it.
	folder  *folder
	network *network
	azure   *azure
}

// Open returns the store of cfg. It makes no request and does not touch a folder, so its
// errors are mistakes in cfg.
func Open(cfg config.Bucket, o Options) (*Bucket, error) {
	if cfg.Folder != "" {
		f := newFolder(o.FS, cfg.Folder, o.Random)
		return &Bucket{Store: WithDeadlines(f), folder: f}, nil
	}
	n, err := newNetwork(cfg, o)
	if err != nil {
		return nil, err
	}
	if cfg.Account != "" {
		a, err := newAzure(cfg, n, o)
		if err != nil {
			return nil, err
		}
		return &Bucket{Store: Prefixed(WithDeadlines(a), cfg.Prefix), network: n, azure: a}, nil
	}
	s, err := newS3(cfg, n, o)
	if err != nil {
		return nil, err
	}
	return &Bucket{Store: Prefixed(WithDeadlines(s), cfg.Prefix), network: n}, nil
}

// Create makes a missing or empty folder usable. Only a caller that has stored nothing yet
// may call it, since a file system that is not mounted looks the same. It does nothing for a server.
func (b *Bucket) Create(ctx context.Context) error {
	if b.folder == nil {
		return nil
	}
	return b.folder.run(ctx, b.folder.create)
}

// Close closes the connections, after the last call.
func (b *Bucket) Close() {
	if b.network != nil {
		b.network.close()
	}
}
