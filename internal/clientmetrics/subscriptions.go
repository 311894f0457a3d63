package clientmetrics

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"ottla/internal/metadata"
	"ottla/internal/pattern"
)

const (
	defaultInterval = 5 * time.Minute
	allMetrics      = "*"
)

// selectors are the properties of a client that a subscription can match.
var selectors = map[string]func(*Client) string{
	"client_instance_id":      func(c *Client) string { return c.Instance },
	"client_id":               func(c *Client) string { return c.ID },
	"client_software_name":    func(c *Client) string { return c.Software },
	"client_software_version": func(c *Client) string { return c.Version },
	"client_source_address":   func(c *Client) string { return c.Address.Addr().String() },
	"client_source_port":      func(c *Client) string { return strconv.Itoa(int(c.Address.Port())) },
}

// IsSelector tells whether the config match may use a name.
func IsSelector(name string) bool { return selectors[name] != nil }

type subscriptions []subscription

type subscription struct {
	metrics  []string // prefixes
	interval time.Duration
	match    map[string]*pattern.Pattern // by selector; nil matches nothing
}

// Follow takes a change of the committed metadata. One goroutine calls it.
func (r *Receiver) Follow(image *metadata.Image, delta *metadata.Delta) {
	if !slices.ContainsFunc(delta.Configs, func(c metadata.ConfigResource) bool { return c.Type == metadata.ResourceClientMetrics }) {
		return
	}
	var all subscriptions
	for resource, configs := range image.AllConfigs() {
		if resource.Type == metadata.ResourceClientMetrics {
			all = append(all, newSubscription(configs))
		}
	}
	if all == nil {
		r.subscriptions.Store(nil)
		return
	}
	r.subscriptions.Store(&all)
}

func newSubscription(configs map[string]string) subscription {
	s := subscription{metrics: items(configs["metrics"]), interval: defaultInterval, match: map[string]*pattern.Pattern{}}
	if ms, err := strconv.Atoi(strings.TrimSpace(configs["interval.ms"])); err == nil {
		s.interval = time.Duration(ms) * time.Millisecond
	}
	for _, item := range items(configs["match"]) {
		name, expr, _ := strings.Cut(item, "=")
		s.match[strings.TrimSpace(name)], _ = pattern.Compile(strings.TrimSpace(expr)) // Kafka may have accepted what RE2 does not
	}
	return s
}

func items(list string) (all []string) {
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			all = append(all, item)
		}
	}
	return all
}

func (s *subscription) matches(c *Client) bool {
	for name, p := range s.match {
		if p == nil || !IsSelector(name) || !p.Match(selectors[name](c)) {
			return false
		}
	}
	return true
}

// plan is what one client shall push: the metrics of all its subscriptions, at the
// shortest of their intervals. Every broker computes the same id.
type plan struct {
	id       int32
	metrics  []string
	interval time.Duration
}

func (all *subscriptions) planFor(c *Client) plan {
	p := plan{interval: defaultInterval}
	if all != nil {
		for _, s := range *all {
			if s.matches(c) {
				p.metrics, p.interval = append(p.metrics, s.metrics...), min(p.interval, s.interval)
			}
		}
	}
	slices.Sort(p.metrics)
	if p.metrics = slices.Compact(p.metrics); slices.Contains(p.metrics, allMetrics) {
		p.metrics = []string{allMetrics}
		if c.Software == "kgo" { // franz-go follows the KIP, in which the empty prefix means all
			p.metrics = []string{""}
		}
	}
	p.id = int32(xxh3.HashString(fmt.Sprint(c.Instance, p.metrics, p.interval)))
	return p
}

func (p plan) wants(metric string) bool {
	return slices.ContainsFunc(p.metrics, func(prefix string) bool { return prefix == allMetrics || strings.HasPrefix(metric, prefix) })
}
