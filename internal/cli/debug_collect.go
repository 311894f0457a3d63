package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/dial"
	"ottla/internal/health"
)

// maxBundleFile limits one answer of an HTTP listener.
const maxBundleFile = 64 << 20

// collect returns only errors of usage.
func (b *bundle) collect(ctx context.Context) error {
	cl, _, err := b.newClient(b.skipSilentBrokers()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	settings, err := b.settings()
	if err != nil {
		return err
	}
	local, err := b.collectNodeConfig()
	if err != nil {
		return err
	}
	brokerTLS := tlsOf(cl)
	brokers := b.collectCluster(ctx, cl)
	if len(b.urls) == 0 {
		b.urls = append(b.findListeners(ctx, cl, brokers, brokerTLS != nil), local)
	}
	transport := &http.Transport{DialContext: dial.System, TLSClientConfig: brokerTLS.Clone()}
	defer transport.CloseIdleConnections()
	for _, text := range slices.Compact(slices.Sorted(slices.Values(b.urls))) {
		if u := parseListenerURL(text); u != nil {
			if user := settings["sasl.username"]; u.Scheme == "https" && u.User == nil && user != "" { // see withBrokerLogin
				u.User = url.UserPassword(user, settings["sasl.password"])
			}
			b.collectHTTP(ctx, &http.Client{Transport: transport, Timeout: b.timeout + b.cpu}, u)
		}
	}
	b.work.Wait()
	return nil
}

// collectNodeConfig adds the settings of -c, and returns the URL of that node's HTTP listener.
func (b *bundle) collectNodeConfig() (listener string, _ error) {
	const file = "config/node.json"
	if b.node.File+b.node.Defaults == "" && len(b.node.Set) == 0 {
		return "", nil
	}
	sources, err := b.node.Sources(b.app.Streams)
	if err != nil {
		return "", err
	}
	cfg, _ := config.Load(sources) // the error may quote a secret
	if cfg == nil {
		b.add(file, nil, errors.New("the configuration is invalid: 'ottla config unused' says why"))
		return "", nil
	}
	values := map[string]string{}
	for _, s := range cfg.Settings() {
		if !s.Known { // the rest of a broken line may be a secret
			s.Name = "unknown key at " + s.Where
		}
		values[s.Name] = hideInURLs(s.Value)
	}
	b.addJSON(file, values, nil)
	if host, port, err := net.SplitHostPort(cmp.Or(cfg.Ottla.HTTPListener, defaultHTTPPort)); err == nil {
		if host == "" || net.ParseIP(host).IsUnspecified() {
			host = "127.0.0.1"
		}
		if listener = "http://"; strings.EqualFold(values["ottla.http.tls"], "true") {
			listener = "https://"
		}
		listener += net.JoinHostPort(host, port)
	}
	return listener, nil
}

// query adds the result of ask in the background. Each query has its own client: on a
// shared connection a request that waits for the controller would hold up the others.
func query[T any](ctx context.Context, b *bundle, like *kgo.Client, file string, ask func(context.Context, *kgo.Client) (T, error)) {
	b.work.Go(func() {
		cl, err := kgo.NewClient(like.Opts()...)
		if err != nil {
			b.add(file, nil, err)
			return
		}
		defer cl.Close()
		ctx, cancel := context.WithTimeout(ctx, b.timeout)
		defer cancel()
		result, err := ask(ctx, cl)
		b.addJSON(file, result, err)
	})
}

// collectCluster begins to collect what Kafka's requests tell, and returns the brokers.
func (b *bundle) collectCluster(ctx context.Context, cl *kgo.Client) kadm.BrokerDetails {
	asking, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	meta, err := kadm.NewClient(cl).Metadata(asking)
	if err != nil {
		b.add("metadata, health and the configs of brokers and topics", nil, err)
		return nil
	}
	b.addJSON("metadata/partitions.json", meta, nil)
	query(ctx, b, cl, "metadata/cluster.json", client.DescribeCluster)
	query(ctx, b, cl, "metadata/quorum.json", client.DescribeQuorum)
	query(ctx, b, cl, "metadata/moves.json", func(ctx context.Context, cl *kgo.Client) (any, error) { return client.ListMoves(ctx, cl, b.timeout) })
	query(ctx, b, cl, "metadata/groups.json", func(ctx context.Context, cl *kgo.Client) (any, error) { return client.ListGroups(ctx, cl, nil, nil) })
	query(ctx, b, cl, "metadata/log-dirs.json", func(ctx context.Context, cl *kgo.Client) (any, error) {
		dirs, failures := client.ListLogDirs(ctx, cl)
		for _, f := range failures {
			b.add("log dirs of "+f.Item, nil, errors.New(f.Problem.String()))
		}
		return dirs, nil
	})
	query(ctx, b, cl, "metadata/mirrors.json", func(ctx context.Context, cl *kgo.Client) (any, error) {
		mirrors, err := sites.DescribeMirrors(ctx, cl)
		if errors.Is(err, sites.ErrNoMirrors) {
			return []any{}, nil
		}
		return mirrors, err
	})
	query(ctx, b, cl, "health.json", func(ctx context.Context, cl *kgo.Client) (any, error) {
		report, err := client.CheckHealth(ctx, cl, health.AnyNode)
		if err != nil {
			report = health.Unknown(err)
		}
		return report, nil
	})
	query(ctx, b, cl, "config/topics.json", b.publicConfigs(kmsg.ConfigResourceTypeTopic, meta.Topics.Names()...))
	ids := meta.Brokers.NodeIDs()
	for _, id := range ids {
		query(ctx, b, cl, fmt.Sprintf("config/broker-%d.json", id), b.publicConfigs(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id))))
	}
	down := errors.New("it has replicas and is not online")
	meta.Topics.EachPartition(func(p kadm.PartitionDetail) {
		for _, id := range p.Replicas {
			if !slices.Contains(ids, id) {
				b.add(fmt.Sprint("broker ", id), nil, down)
			}
		}
	})
	return meta.Brokers
}

// publicConfigs returns a query of the configs that are set and not sensitive.
func (b *bundle) publicConfigs(kind kmsg.ConfigResourceType, names ...string) func(context.Context, *kgo.Client) (any, error) {
	const perRequest = 500
	return func(ctx context.Context, cl *kgo.Client) (any, error) {
		all := []client.ResourceConfigs{}
		for some := range slices.Chunk(names, perRequest) {
			described, err := client.DescribeConfigs(ctx, cl, kind, some, client.ConfigQuery{})
			if err != nil {
				return nil, err
			}
			for _, r := range described {
				if r.Error != nil {
					b.add("configs of "+r.Name, nil, errors.New(r.Error.String()))
				}
				r.Configs = slices.DeleteFunc(r.Configs, func(c client.Config) bool { return c.Sensitive || c.Value == nil })
				for _, c := range r.Configs {
					*c.Value = hideInURLs(*c.Value)
				}
				all = append(all, r)
			}
		}
		return all, nil
	}
}

var urlLogin, urlQuery = regexp.MustCompile(`://\S*@`), regexp.MustCompile(`(://[^\s?]*)\?[^\s"]*`)

// hideInURLs removes logins and queries. Kafka does not count a URL as sensitive.
func hideInURLs(text string) string {
	return urlLogin.ReplaceAllString(urlQuery.ReplaceAllString(text, "$1?[hidden]"), "://[hidden]@")
}

func (b *bundle) findListeners(ctx context.Context, cl *kgo.Client, brokers kadm.BrokerDetails, useTLS bool) []string {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	urls := make([]string, len(brokers))
	var all sync.WaitGroup
	for i, broker := range brokers {
		all.Go(func() {
			if urls[i] = httpListenerOf(ctx, kadm.NewClient(cl), broker, useTLS, ""); urls[i] == "" {
				b.add(fmt.Sprint("metrics and profiles of broker ", broker.NodeID), nil, errors.New("it does not answer, or names no HTTP listener: see --http"))
			}
		})
	}
	all.Wait()
	return urls
}

func parseListenerURL(text string) *url.URL {
	if u, err := url.Parse(text); err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https") {
		return u
	}
	return nil
}

// collectHTTP begins to collect from one node. Its profiles hold stacks and counts. The
// goroutines with debug=2 would also show the values of arguments.
func (b *bundle) collectHTTP(ctx context.Context, web *http.Client, node *url.URL) {
	paths := map[string]string{
		"metrics.txt": "/metrics", "ready.txt": "/readyz?verbose", "safe.txt": "/readyz?safe",
		"heap.pprof": "/debug/pprof/heap", "goroutines.txt": "/debug/pprof/goroutine?debug=1",
	}
	if b.cpu > 0 {
		paths["cpu.pprof"] = fmt.Sprint("/debug/pprof/profile?seconds=", int(b.cpu.Seconds()))
	}
	base := url.URL{Scheme: node.Scheme, User: node.User, Host: node.Host}
	for file, path := range paths {
		b.work.Go(func() {
			content, err := download(ctx, web, base.String()+path)
			b.add("nodes/"+strings.ReplaceAll(node.Host, ":", "_")+"/"+file, content, err)
		})
	}
}

func download(ctx context.Context, web *http.Client, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	resp, err := web.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	content, err := io.ReadAll(io.LimitReader(resp.Body, maxBundleFile+1))
	notReady := req.URL.Path == "/readyz" && resp.StatusCode == http.StatusServiceUnavailable
	switch {
	case len(content) > maxBundleFile:
		return nil, fmt.Errorf("larger than %v", byteCount(maxBundleFile))
	case resp.StatusCode != http.StatusOK && !notReady:
		return nil, fmt.Errorf("%s: %.200q", resp.Status, strings.TrimSpace(string(content)))
	}
	return content, err
}
