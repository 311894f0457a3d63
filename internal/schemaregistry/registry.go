// Package schemaregistry is a schema registry with the HTTP API of Confluent's.
// It is a plain Kafka client and keeps everything in the topic _schemas.
//
// The registry is a log and a function that folds it. A change is decided on an
// immutable state, and appended only if the log still ends where that state does.
// So every node serves reads and writes, and there is no election.
//
// Start reading at Registry, then routes (http.go), register (register.go), store
// (store.go) and the conditional append (log.go). validate.go is the broker's
// check of records.
package schemaregistry

import (
	"context"
	"log/slog"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// Topic is the topic of the registry. It has one compacted partition.
const Topic = config.SchemasTopic

// The limits of the registry. Package format has those of one schema.
const (
	maxBodyBytes    = 2 << 20
	maxSchemaBytes  = 1 << 20
	maxConfigBytes  = 64 << 10
	maxSubjectBytes = 1024
	maxTagChanges   = 200
	maxMessages     = 100       // about incompatibilities
	maxStateBytes   = 256 << 20 // of all versions and settings
	requestTimeout  = 30 * time.Second
)

// Access is a kind of right on a subject.
type Access int

// The kinds of access.
const (
	Read     Access = iota // get, look up and test schemas; get settings
	Register               // add versions
	Manage                 // delete; change settings
)

// Options configure a Registry. Client, CreateTopic, Now and Log are required.
type Options struct {
	// Client returns the options of a client that may create, read and write Topic.
	Client func() []kgo.Opt
	// CreateTopic chooses the replication of Topic and creates it, unless it exists.
	CreateTopic func(context.Context, kmsg.CreateTopicsRequestTopic) error
	// Authorize decides on a request. subject includes its context, see
	// SplitSubject. A subject without a name stands for a whole context or the
	// whole registry. Nil allows everything.
	Authorize func(r *http.Request, access Access, subject string) bool
	// Quota returns the limits of a request's user. It may be nil.
	Quota func(r *http.Request) Quota
	// MemoryMax is ottla.memory.max, or 0 if it is unknown.
	MemoryMax int64
	// ReadOnly refuses all changes, whatever the mode and the caller's rights.
	ReadOnly bool
	// ClusterID and Version are reported under /v1/metadata.
	ClusterID, Version string
	// Now is the wall clock.
	Now func() time.Time
	// Log is told of records in Topic that cannot be read.
	Log *slog.Logger
}

// Registry serves the API. Without Watch, it has no client and no goroutine before its
// first use, and sends no request while nobody uses it. It is safe for concurrent use.
type Registry struct {
	options    Options
	store      *store
	parser     *parser
	validating semaphore // a compressed batch is held decompressed meanwhile
	mux        func() *http.ServeMux
	capacity   int          // maxStateBytes
	refusals   atomic.Int64 // for lack of capacity
}

// New returns a Registry. The caller must Close it.
func New(o Options) *Registry {
	r := &Registry{options: o, capacity: maxStateBytes, store: newStore(o), validating: make(semaphore, runtime.GOMAXPROCS(0))}
	r.parser = newParser(config.MemoryParsedSchemas.Of(o.MemoryMax))
	r.mux = sync.OnceValue(r.newMux)
	return r
}

// Close stops the registry. Requests that wait for the cluster fail.
func (r *Registry) Close() { r.store.close() }

// semaphore limits concurrent work.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }
