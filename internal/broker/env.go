package broker

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"time"

	"ottla/internal/dial"
	"ottla/internal/kerberos"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/repairs"
	"ottla/internal/socket"
	"ottla/internal/vfs"
)

// Env holds all external dependencies of a node. Tests and simulations supply their
// own. OS returns the real one.
//
// Timers and durations come from package time, which testing/synctest fakes.
type Env struct {
	// Now is the wall clock for record timestamps, retention and expiry. It may jump in
	// either direction, so those go through package wallclock.
	Now func() time.Time
	// Elapsed is the monotonic time since some point before the node started. Like the
	// timers of package time, it advances while the process is paused. Sessions use clock,
	// which does not.
	Elapsed func() time.Duration
	// Suspended is the time for which the machine has slept, which Elapsed lacks. It may be nil.
	Suspended func() time.Duration
	// FS holds every file of the node.
	FS vfs.FS
	// Access tells whether a file may be read, or also written, and does not open it. It may be nil.
	Access func(name string, write bool) error
	// DiskWork returns the counter of the disk with a log dir, or nil if that has none. It may be nil.
	DiskWork func(dir string) vfs.WorkCounter
	// Polls lets goroutines wait for each other in Go's poller, which virtual time does not allow.
	Polls bool
	// WorkDir is the folder in which the relative paths of FS begin, or empty if unknown.
	WorkDir string
	// Bucket, if set, replaces the store that ottla.bucket.url names.
	Bucket objstore.Store
	// Listen opens the listeners of the node.
	Listen func(network, addr string) (net.Listener, error)
	// Dial opens all outgoing connections. It gets the names of hosts, and looks them up itself.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Resolve finds the addresses of a host.
	Resolve func(host string) ([]netip.Addr, error)
	// DNS finds KDCs and the names in Kerberos principals. It may be nil.
	DNS kerberos.DNS
	// Hostname is the machine's name, for a listener that is advertised without
	// a host.
	Hostname func() (string, error)
	// Version is the program version for /metrics, or empty if unknown.
	Version string
	// Seed feeds every random choice: ids of cluster, folders, topics and
	// incarnations, and jitter. The same seed makes the same choices.
	Seed uint64
	// Log receives messages for operators. LogLevel, if set, is the level that clients may
	// alter.
	Log      *slog.Logger
	LogLevel *slog.LevelVar
	// Applied, if set, is told of each change of the metadata that the node applies,
	// also during its start. The simulator checks its invariants with it.
	Applied func(*metadata.Image, *metadata.Delta)

	// repairs is set by Start, so that a start that begins again keeps the repairs of the first.
	repairs *repairs.Log
}

// OS returns the Env of a real process that logs to log.
func OS(log *slog.Logger) Env {
	var seed [8]byte
	// crypto/rand.Read never fails: it ends the process instead.
	_, _ = crand.Read(seed[:])
	start := time.Now()
	workDir, _ := os.Getwd() // without it relative paths are shown as they are
	return Env{
		Now:     time.Now,
		Elapsed: func() time.Duration { return time.Since(start) },
		FS:      vfs.OS{},
		Access:  access,
		WorkDir: workDir,
		Listen:  net.Listen,
		Dial:    dial.New(net.DefaultResolver.LookupIPAddr, socket.Dial).Dial,
		Resolve: func(host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(context.Background(), "ip", host)
		},
		DNS:       net.DefaultResolver,
		Hostname:  os.Hostname,
		Suspended: suspended,
		DiskWork:  vfs.DiskWork,
		Polls:     true,
		Seed:      binary.LittleEndian.Uint64(seed[:]),
		Log:       log,
	}
}

// random derives a separate random source for one component, so that its draws do not
// affect other components.
func (e Env) random(part string) *rand.Rand {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], e.Seed)
	copy(key[8:], part)
	return rand.New(rand.NewChaCha8(key))
}
