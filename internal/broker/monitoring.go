package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/group"
	"ottla/internal/health"
	"ottla/internal/httpserver"
	"ottla/internal/metrics"
	"ottla/internal/monitoring"
	"ottla/internal/server"
	"ottla/internal/share"
)

// The default address of ottla.http.listener, and the value that disables it.
const (
	defaultHTTP = "127.0.0.1:9644"
	noHTTP      = "none"
)

// openMonitoring opens the HTTP listener before the slow startup steps, so callers can
// poll for readiness. Startup fails if a configured address is in use. If the default
// address is in use, it only logs a warning, because another node often has it.
func (n *Node) openMonitoring(context.Context) error {
	address := n.static.Ottla.HTTPListener
	chosen := address != ""
	switch {
	case address == noHTTP:
		return nil
	case !chosen:
		address = defaultHTTP
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("ottla.http.listener: %w", err)
	}
	l, err := n.env.Listen("tcp", address)
	if err != nil {
		if !chosen {
			n.env.Log.Warn("metrics and health are not served, because the default address is in use. Set ottla.http.listener to another address, or to none", "address", address, "error", err)
			return nil
		}
		return fmt.Errorf("ottla.http.listener: %w", err)
	}
	scrapes, err := monitoring.MetricsHandler(n.monitored.Load, n.env.Log)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	n.monitoring = httpserver.Serve(l, httpserver.Options{
		Ready: n.ready, Synced: n.synced, MayStop: n.stopReport, Require: n.requireOnCluster, Metrics: scrapes, Profiles: monitoring.ProfilesHandler(), Hosts: n.httpHosts(host), Log: n.env.Log,
		Config: n.static.HTTP, Borrowed: &n.lentFiles, MemoryMax: n.static.Ottla.MemoryMax, Now: n.env.Now,
		TLS: n.security.HTTPS(), LoginFailed: n.security.HTTPLoginFailed,
	})
	return nil
}

// httpHosts returns the host names that the HTTP listener accepts: its listen host,
// the machine's name and ottla.http.hosts.
func (n *Node) httpHosts(listener string) []string {
	names := append([]string{listener}, n.static.Ottla.HTTPHosts...)
	if machine, err := n.env.Hostname(); err == nil { // the name is optional
		names = append(names, machine)
	}
	return names
}

// MonitoringAddr returns the address for metrics and health, or nil if they are not
// served.
func (n *Node) MonitoringAddr() net.Addr {
	if n.monitoring == nil {
		return nil
	}
	return n.monitoring.Addr()
}

// Mount serves handler on the HTTP listener, which must exist (MonitoringAddr).
// pattern is http.ServeMux's. stop is called when the node begins to shut down,
// while its clients are still served.
func (n *Node) Mount(pattern string, handler http.Handler, stop func()) {
	n.monitoring.Mount(pattern, handler, stop)
}

// MountLimited is Mount for a handler that itself refuses more than so many requests at once.
func (n *Node) MountLimited(patterns []string, handler http.Handler, requests int, stop func()) {
	n.monitoring.MountLimited(patterns, handler, requests, stop)
}

// Metrics returns the counters of the node.
func (n *Node) Metrics() *metrics.Metrics { return &n.metrics }

// Clients counts the open connections by who has opened them.
func (n *Node) Clients() map[server.Client]int { return n.server.Clients() }

func (n *Node) unmount() {
	if n.monitoring != nil {
		n.monitoring.Unmount()
	}
}

// ready runs the node's readiness checks.
func (n *Node) ready() []httpserver.Check {
	checks := []httpserver.Check{
		{Name: "logs are recovered and the broker is registered"}, {Name: "log dirs are online"}, {Name: "log dirs take records"}, {Name: "the node is not shutting down"},
		{Name: "the node votes if it should"}, {Name: "the node follows the metadata"},
	}
	if n.retiring.Load() {
		checks[3].Err = errors.New("shutting down")
	}
	if full := n.fullDirs(); len(full) > 0 {
		checks[2].Err = fmt.Errorf("log dirs are full, records are refused: %s: %s", strings.Join(full, ", "), n.fullRemedy(full))
	}
	node := n.monitored.Load()
	if node == nil {
		checks[0].Err = cmp.Or(n.metadataInDoubt(), errors.New("starting"))
		return checks
	}
	if b := node.Image().Broker(node.ID); n.static.BrokerRole && (b == nil || b.Fenced) && !n.retiring.Load() {
		checks[0].Err = errors.New("the controller has fenced or unregistered this broker")
	}
	for _, stalled := range n.stalledDiskWarnings() {
		checks[2].Err = errors.New(stalled.String())
	}
	checks[4].Err = n.notVoting()
	for _, stale := range n.staleWarnings() {
		checks[5].Err = errors.New(stale.String())
	}
	if offline := n.offlinePaths(); len(offline) > 0 {
		checks[1].Err = fmt.Errorf("log dirs are offline: %s", strings.Join(offline, ", "))
	}
	return checks
}

// offlinePaths returns the configured log dirs that are not online.
func (n *Node) offlinePaths() []string {
	online := map[string]bool{}
	for _, d := range n.storage.Dirs() {
		online[filepath.Clean(d.Path)] = true
	}
	var offline []string
	for _, path := range n.static.LogDirs {
		if !online[filepath.Clean(path)] {
			offline = append(offline, path)
		}
	}
	return offline
}

// exposeMetrics exposes the components to /metrics once all of them exist.
func (n *Node) exposeMetrics() {
	n.watchBudgets()
	monitoring.Logs{Host: &n.host}.ServeFirstRecords()
	monitoring.Logs{Host: &n.host}.ServeLeaderFacts(n.shares.KeyOrders)
	n.monitoredFrom = n.controller.Image().Offset
	n.monitored.Store(&monitoring.Node{
		Broker: n.static.BrokerRole, Controller: n.static.ControllerRole, Quotas: n.quotas, Telemetry: n.handler.Telemetry,
		Tier: n.tier, Bucket: func() *health.Bucket { return n.describeBucket(nil) },
		Security: n.security, Audit: n.audit.Counts, Findings: n.findings, Budgets: n.budgets.Read, ConnectionsUsed: n.connectionsUsed,
		ID: n.static.NodeID, Version: n.env.Version, Metrics: &n.metrics, Started: n.env.Now(), LogDirs: len(n.static.LogDirs),
		Replicas: n.replicas, Storage: n.storage, Image: n.controller.Image, Quorum: n.quorum.Metrics, Connections: n.server.Connections,
		DiskIO: n.diskIO, Groups: n.groupMetrics, Shares: n.shareMetrics, FirstRecords: monitoring.Logs{Host: &n.host}.FirstRecords,
		Now: n.env.Now, PartitionsMax: int(n.static.Ottla.MetricsPartitionsMax),
		MemoryMax: n.static.Ottla.MemoryMax, SuppressedLines: n.logs.Suppressed, Transactions: n.transactions.Metrics,
		Balance: n.balancing.balancer.Status, Delays: n.delays, Mirrors: n.mirrors, GroupFacts: n.groupFacts, Rebalances: n.groups.Rebalances(),
		Repairs: n.repairs, Overdue: n.overdue.Late, LeaderFacts: monitoring.Logs{Host: &n.host}.LeaderFacts,
	})
}

// Inspect returns the parts of a started node that monitoring reads.
func (n *Node) Inspect() *monitoring.Node { return n.monitored.Load() }

// diskIO returns the process's disk reads and writes as counted by Linux. known is
// false if the counters are unavailable.
func (n *Node) diskIO() (read, written int64, known bool) {
	f, err := n.env.FS.OpenFile("/proc/self/io", os.O_RDONLY, 0)
	if err != nil {
		return 0, 0, false
	}
	var text [1024]byte
	size, err := f.ReadAt(text[:], 0)
	_ = f.Close() // read-only
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, 0, false
	}
	return parseIO(string(text[:size]))
}

// parseIO parses the I/O counters of proc(5): one name and number per line.
func parseIO(text string) (read, written int64, known bool) {
	counts := map[string]int64{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		count, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return 0, 0, false
		}
		counts[name] = count
	}
	read, known = counts["read_bytes"]
	return read, counts["write_bytes"], known
}

// Limits on a scrape's query to the group coordinator.
const (
	groupMetricsTimeout = time.Second
	maxGroupMetrics     = 100_000 // offsets
)

// groupMetrics returns the groups that the node coordinates, and the number omitted.
func (n *Node) groupMetrics() ([]monitoring.Group, int) {
	groups, omitted := n.groupLags(context.Background(), maxGroupMetrics)
	monitoring.Logs{Host: &n.host}.AddPolicies(groups)
	return groups, omitted
}

func (n *Node) groupFacts(id string) facts.Group {
	return facts.Group{Events: n.activity.Events(activity.Group(id)), Lag: n.lags.Of(id, func(string) bool { return true })}
}

// groupTroubles returns nothing while the node starts.
func (n *Node) groupTroubles() map[string][]string {
	if node := n.monitored.Load(); node != nil {
		return n.troubles.Of(node)
	}
	return nil
}

// sampleLags keeps the history of the groups until ctx is done.
func (n *Node) sampleLags(ctx context.Context) {
	// An offset takes up to 400 bytes of history, so all of them take at most 1.4 % of the memory.
	const memoryPerOffset = 32 << 10
	limit := maxGroupMetrics
	if memory := n.static.Ottla.MemoryMax; memory > 0 {
		limit = min(limit, int(memory/memoryPerOffset))
	}
	n.lags.Run(ctx, n.env.Now, func() ([]monitoring.Group, int) { return n.groupLags(ctx, limit) })
}

// groupLags lists consumer groups with at most limit offsets, and counts the other consumer groups.
// It adds share groups with at most a tenth as many offsets.
func (n *Node) groupLags(ctx context.Context, limit int) ([]monitoring.Group, int) {
	ctx, cancel := context.WithTimeout(ctx, groupMetricsTimeout)
	defer cancel()
	figures, omitted := n.groups.Metrics(ctx, limit)
	groups := monitoredGroups(figures, false)
	if n.controller.Image().TopicByName(share.Topic) != nil {
		groups = append(groups, monitoredGroups(n.groups.ShareMetrics(ctx, limit/10), true)...)
	}
	monitoring.Logs{Host: &n.host}.Describe(groups)
	return groups, omitted
}

func monitoredGroups(figures []group.Metrics, shares bool) []monitoring.Group {
	groups := make([]monitoring.Group, len(figures))
	for i, f := range figures {
		groups[i] = monitoring.Group{ID: f.Group, Members: f.Members, Share: shares, Topics: f.Topics, Omitted: f.Omitted, State: f.State}
		for _, o := range f.Offsets {
			lag := monitoring.GroupLag{Topic: o.Topic, Partition: o.Partition, Committed: o.Offset, Done: o.Done, End: -1, Subscribed: o.Subscribed}
			groups[i].Partitions = append(groups[i].Partitions, lag)
		}
	}
	return groups
}

// maxShareMetrics is how many share partitions a scrape asks for.
const maxShareMetrics = 20_000

func (n *Node) shareMetrics() share.Metrics {
	ctx, cancel := context.WithTimeout(context.Background(), groupMetricsTimeout)
	defer cancel()
	return n.shares.Metrics(ctx, maxShareMetrics)
}

// monitoringTimeout limits the wait for in-flight requests at shutdown.
const monitoringTimeout = time.Second

func (n *Node) closeMonitoring() error {
	if n.monitoring == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), monitoringTimeout)
	defer cancel()
	return n.monitoring.Close(ctx)
}

// connectionsUsed returns the highest ratio of any listener.
func (n *Node) connectionsUsed() (ratio float64) {
	for _, u := range n.server.Usage() {
		if u.Max > 0 {
			ratio = max(ratio, u.Ratio())
		}
	}
	return ratio
}
