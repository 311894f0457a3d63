package manifest

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokers has the configs of each broker that answers. It is empty if the caller lacks the right.
type brokers []resource

func readBrokers(ctx context.Context, o Options) brokers {
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, o.Client)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	all := make(brokers, len(meta.Brokers))
	var reading sync.WaitGroup
	for i, b := range meta.Brokers {
		reading.Go(func() {
			id := strconv.Itoa(int(b.NodeID))
			one, _ := readConfigs(ctx, o, kmsg.ConfigResourceTypeBroker, id)
			all[i] = one[id]
		})
	}
	reading.Wait()
	return slices.DeleteFunc(all, func(r resource) bool { return len(r.configs) == 0 })
}

func (b brokers) know(name string) bool {
	return slices.ContainsFunc(b, func(r resource) bool { return r.find(name).Name != "" })
}

func (b brokers) auditTo(topic string) bool {
	return slices.ContainsFunc(b, func(r resource) bool { return r.find("ottla.audit.topic").ValueText() == topic })
}

// loseRecords tells whether a new config for all brokers may keep less than one of them does now.
func (b brokers) loseRecords(name, to string) bool {
	return len(b) == 0 || slices.ContainsFunc(b, func(r resource) bool { return deletesRecords(name, r.effective(name), to) })
}

// effective returns a broker's value, for the retention also from its synonyms with other units.
func (r resource) effective(name string) string {
	if name == "log.retention.ms" && r.find(name).Value == nil {
		if n, err := strconv.ParseInt(r.find("log.retention.minutes").ValueText(), 10, 32); err == nil {
			return strconv.FormatInt(n*60_000, 10)
		}
		if n, err := strconv.ParseInt(r.find("log.retention.hours").ValueText(), 10, 32); err == nil {
			return strconv.FormatInt(n*3_600_000, 10)
		}
	}
	return r.find(name).ValueText()
}

// superUsers returns their principals. complete is false if they are hidden, as by Apache Kafka,
// or if there are none although the brokers log in with SCRAM.
func (b brokers) superUsers() (principals []string, complete bool) {
	complete = len(b) > 0
	for _, r := range b {
		listed := r.find("super.users")
		logins := r.find("sasl.mechanism.inter.broker.protocol").ValueText() + r.find("sasl.mechanism.controller.protocol").ValueText()
		if listed.Value == nil || *listed.Value == "" {
			complete = complete && !listed.Sensitive && !strings.Contains(logins, "SCRAM")
			continue
		}
		for principal := range strings.SplitSeq(*listed.Value, ";") {
			principals = append(principals, strings.TrimSpace(principal))
		}
	}
	return principals, complete
}
