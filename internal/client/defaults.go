package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// Defaults has the configs of each broker at all levels, so it can tell what a topic inherits
// before and after a change.
type Defaults map[int32]map[configLevel]string

type configLevel struct {
	name   string
	source kmsg.ConfigSource
}

// ReadDefaults asks each broker. It returns what it has learnt also with an error.
func ReadDefaults(ctx context.Context, cl *kgo.Client) (Defaults, error) {
	admin := kadm.NewClient(cl)
	meta, err := admin.BrokerMetadata(ctx)
	if err != nil {
		return nil, err
	}
	ids := meta.Brokers.NodeIDs()
	if len(ids) == 0 {
		return nil, errors.New("the cluster lists no broker")
	}
	levels, errs := make([]map[configLevel]string, len(ids)), make([]error, len(ids))
	var requests sync.WaitGroup
	for i, id := range ids {
		requests.Go(func() { levels[i], errs[i] = readLevels(ctx, admin, id) })
	}
	requests.Wait()
	d := Defaults{}
	for i, id := range ids {
		if errs[i] == nil {
			d[id] = levels[i]
		}
	}
	return d, cmp.Or(errs...)
}

func readLevels(ctx context.Context, admin *kadm.Client, broker int32) (map[configLevel]string, error) {
	resources, err := admin.DescribeBrokerConfigs(ctx, broker)
	levels := map[configLevel]string{}
	for _, r := range resources {
		err = cmp.Or(err, r.Err)
		for _, c := range r.Configs {
			for _, s := range append(c.Synonyms, kadm.ConfigSynonym{Key: c.Key, Value: c.Value, Source: c.Source}) {
				at := configLevel{s.Key, s.Source}
				if _, seen := levels[at]; !seen && s.Value != nil {
					levels[at] = strings.TrimSpace(*s.Value)
				}
			}
		}
	}
	return levels, err
}

// With returns the defaults after a change of one broker's configs, or of the cluster's for "".
func (d Defaults) With(broker string, change ConfigChange) Defaults {
	source := kmsg.ConfigSourceDynamicBrokerConfig
	if broker == "" {
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	next := maps.Clone(d)
	for id := range d {
		if broker != "" && broker != strconv.Itoa(int(id)) {
			continue
		}
		next[id] = maps.Clone(d[id])
		for name, value := range change.Set {
			next[id][configLevel{name, source}] = value
			delete(next[id], pausedLevel(TopicConfigName(name)))
		}
		for _, name := range change.Delete {
			delete(next[id], configLevel{name, source})
			delete(next[id], pausedLevel(config.DecidedBy(name)))
		}
	}
	return next
}

func pausedLevel(name string) configLevel {
	return configLevel{config.PausedPrefix + name, kmsg.ConfigSourceDefaultConfig}
}

// Paused returns what a topic inherits instead of the described value, while a broker pauses a deletion.
func (d Defaults) Paused(name string) (value string, paused bool) {
	for _, levels := range d {
		if value, paused = levels[pausedLevel(name)]; paused {
			break
		}
	}
	return value, paused
}

// Values returns what a topic inherits for one of its configs, in the order of the brokers' ids.
func (d Defaults) Values(name string) (values []string) {
	for _, id := range slices.Sorted(maps.Keys(d)) {
		values = append(values, d.value(id, name))
	}
	return values
}

// value follows Kafka: the first synonym that is set at any level counts.
func (d Defaults) value(broker int32, name string) string {
	if value, paused := d[broker][pausedLevel(name)]; paused {
		return value
	}
	key, ofTopic := config.Lookup(config.ScopeTopic, name)
	if !ofTopic {
		key, _ = config.Lookup(config.ScopeBroker, name)
		key.BrokerSynonyms = []config.Synonym{{Name: name, Scale: 1}}
	}
	for _, synonym := range key.BrokerSynonyms {
		for source := kmsg.ConfigSourceDynamicBrokerConfig; source <= kmsg.ConfigSourceDefaultConfig; source++ {
			text, set := d[broker][configLevel{synonym.Name, source}]
			if !set {
				continue
			}
			if n, err := strconv.ParseInt(text, 10, 32); err == nil && n > 0 {
				return strconv.FormatInt(n*synonym.Scale, 10)
			}
			return text
		}
	}
	return key.Default
}

// TopicConfigName returns the topic config of which a broker config is the default, or else its own name.
func TopicConfigName(brokerConfig string) string {
	for _, key := range config.Keys(config.ScopeTopic) {
		if slices.ContainsFunc(key.BrokerSynonyms, func(s config.Synonym) bool { return s.Name == brokerConfig }) {
			return key.Name
		}
	}
	return brokerConfig
}
