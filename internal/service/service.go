// Package service is what a broker offers its services: requests between nodes, and one reader
// and one writer of records. Package broker has the list of services, and
// docs/development/packages.md shows how to add one.
//
// Start reading at Host, then router.go.
package service

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
)

// Service is a part of a broker that follows the metadata. It leads nothing before the first Follow.
type Service interface {
	// Follow takes a change of the committed metadata, after the replicas. It must not wait.
	Follow(*metadata.Image, *metadata.Delta)
	// Retry is called now and then, for work that failed on a full disk.
	Retry()
	// Warnings returns what needs an operator, for health and the metrics. It does no I/O, and any
	// goroutine may call it. Each kind of finding has a row in health/codes.go.
	Warnings() []health.Finding
	// Close ends all its goroutines, and waits for them. The replicas are still open.
	Close()
}

// Host is the node on which a service runs.
type Host struct {
	*Router
	ClusterID string
	Replicas  *replica.Manager
	Writes    *WriteCheck
	// Config returns the configuration in force.
	Config func() *config.Broker
	// Now is the wall clock. Elapsed is the time that the process ran.
	Now     func() time.Time
	Elapsed func() time.Duration
	// Expiry is storage.Options.Expiry. Whatever deletes by age asks it, and not Now.
	Expiry func() (nowMs int64, configsKnown bool)
	Codecs *record.Codecs
	Log    *slog.Logger
	// Activity gets the events that applications should know of. It may be nil.
	Activity *activity.Store
	// Request sends a request of Kafka's protocol to another broker.
	Request func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
	// CreateInternalTopic creates a topic of config.InternalTopics unless it exists, or logs why not.
	CreateInternalTopic func(ctx context.Context, name string)
}
