package cli

import (
	"fmt"
	"math"

	"ottla/internal/config"
)

// The division of the file descriptors of a process.
const (
	// keptDescriptors plus one of keptShare are reserved for the node itself:
	// listeners, the metadata log, folders and small files of flushes and
	// checkpoints, compaction, scrapes.
	keptDescriptors, keptShare = 128, 32
	// Of the rest, filesShare of allShares are for segment files.
	filesShare, allShares = 2, 5
	// There is an extra connection for extraShare regular ones, and at most config.MaxExtraConnections.
	extraShare = 8
	// The HTTP listener may borrow one of lentShare descriptors for segments. Idle segments
	// leave a quarter free, so a loan never waits for them to close.
	lentShare = 5
)

// boundDescriptors divides the file descriptors of the process, so that clients
// cannot use up those that the log needs. A broker that gets no descriptor
// during a flush must take its log dir offline.
//
//  1. Some descriptors are reserved for the node itself.
//  2. Of the rest, ottla.open.files.max are for segments and indexes; two
//     fifths if the key is 0.
//  3. The remaining ones are for connections. max.connections is reduced to
//     that number, or to half of it each for clients and controllers if
//     controllers have their own listener.
//  4. Extra connections let nodes and health checks in when those are taken.
//     They come from the node's own descriptors, and then from up to a quarter
//     of those for segments. A segment can be opened again, but a client
//     would be refused.
//  5. The HTTP listener has config.MinHTTPConnections of the node's own, and what
//     step 4 has left. It borrows more from the segments while it needs them.
//     If ottla.http.connections.max is set, step 1 reserves them instead.
//
// limit is 0 if it is unknown; then nothing is changed. Embedded nodes do not
// call this, because they do not own the process.
func boundDescriptors(cfg *config.Broker, limit int64) error {
	if limit <= 0 {
		return nil
	}
	limit = min(limit, 1<<30) // "unlimited" is reported as a large number
	rest := limit - keptDescriptors - limit/keptShare - max(int64(cfg.HTTP.Connections)-config.MinHTTPConnections, 0)
	files := int64(cfg.Ottla.OpenFilesMax)
	if files == 0 {
		files = rest * filesShare / allShares
	}
	groups := int64(1) // of listeners, each with a limit of its own
	if separateControllers(cfg) {
		groups = 2
	}
	connections := (rest - files) / groups
	if files < 1 || connections < 1 {
		return fmt.Errorf("the process may open only %d files, which leaves none for connections. "+
			"The node and ottla.http.connections.max need %d, and segments need %d (ottla.open.files.max). Raise the limit with ulimit -n", limit, limit-rest, max(files, 0))
	}
	spare := limit / keptShare / 2
	extra := max(min(connections/extraShare, config.MaxExtraConnections, (spare+files/4)/groups), 1)
	files -= max(extra*groups-spare, 0)
	boundHTTP(cfg, max(spare-extra*groups, 0), files)
	cfg.Ottla.OpenFilesMax = int32(files)
	cfg.Network.ExtraConnections = int32(extra)
	cfg.Network.PossibleConnections = int32(min(connections, math.MaxInt32))
	cfg.Network.MaxConnections = min(cfg.Network.MaxConnections, cfg.Network.PossibleConnections)
	return nil
}

// boundHTTP is step 5.
func boundHTTP(cfg *config.Broker, spare, files int64) {
	if cfg.HTTP.Connections > 0 {
		return
	}
	own := min(config.MinHTTPConnections+spare, config.DefaultHTTPConnections)
	if cfg.Ottla.OpenFilesMax == 0 {
		cfg.HTTP.BorrowedConnections = int32(min(files/lentShare, config.DefaultHTTPConnections-own))
	}
	cfg.HTTP.PossibleConnections = int32(own) + cfg.HTTP.BorrowedConnections
}

// separateControllers reports whether controllers have their own listener.
func separateControllers(cfg *config.Broker) bool {
	of := [2]bool{}
	for _, l := range cfg.Listeners {
		if l.Controller {
			of[1] = true
		} else {
			of[0] = true
		}
	}
	return of[0] && of[1]
}
