package tier

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/words"
)

// longUploadLag is the wait of a closed segment from which health warns.
const longUploadLag = 15 * time.Minute

// symptoms is what may be wrong between a node and the bucket.
type symptoms struct {
	// These have a text for each task that fails, and for each partition.
	tasks, uploads, losses []string
	shared                 error
	lags                   map[string]time.Duration // the longest of each topic
	withoutBucket          []int32
}

// Warnings implements service.Service.
func (s *Service) Warnings() []health.Finding { return s.symptoms().warnings(s.options.NodeID) }

func (s *Service) symptoms() symptoms {
	found := symptoms{lags: map[string]time.Duration{}}
	_, found.withoutBucket = controller.BucketBrokers(s.options.Image())
	s.problems.mu.Lock()
	for _, p := range s.problems.all {
		if p.until >= s.options.Elapsed() {
			found.tasks = append(found.tasks, p.text)
		}
	}
	s.problems.mu.Unlock()
	if c := s.Leading(); c != nil {
		found.shared = c.Shared()
	}
	s.mu.Lock()
	leaders := slices.Collect(maps.Values(s.leaders))
	s.mu.Unlock()
	for _, l := range leaders {
		if err := l.failure.Load(); err != nil {
			found.uploads = append(found.uploads, fmt.Sprintf("%s-%d: %v", l.topic(), keyOf(l.partition).Partition, *err))
		}
		found.lags[l.topic()] = max(found.lags[l.topic()], s.Status(l.partition).Lag)
		if loss := l.loss(); loss != "" {
			found.losses = append(found.losses, loss)
		}
	}
	return found
}

func (s symptoms) warnings(node int32) (warnings []health.Finding) {
	add := func(code health.Code, details ...string) {
		for _, detail := range details {
			message := fmt.Sprintf("broker %d has a problem with the bucket", node)
			warnings = append(warnings, health.Finding{Code: code, Node: &node, Message: message, Detail: detail})
		}
	}
	add(health.BucketFailing, slices.Sorted(slices.Values(s.tasks))...)
	if s.shared != nil {
		add(health.BucketShared, s.shared.Error())
	}
	if len(s.uploads) > 0 {
		add(health.UploadsFailing, fmt.Sprintf("uploads fail for %d of this broker's partitions, such as %s", len(s.uploads), slices.Min(s.uploads)))
	}
	losses := words.Lines(slices.Sorted(slices.Values(s.losses)), maxProblems, "further partitions that have lost records: %d")
	add(health.BucketRecordsLost, losses...)
	late := slices.DeleteFunc(slices.Sorted(maps.Keys(s.lags)), func(topic string) bool { return s.lags[topic] <= longUploadLag })
	if len(late) > 0 {
		warnings = append(warnings, health.Finding{
			Code:    health.UploadsBehind,
			Node:    &node,
			Message: fmt.Sprintf("the uploads of broker %d have been behind for more than %.0f minutes", node, longUploadLag.Minutes()),
			Topics:  late,
			Remedy:  "run 'ottla bucket check', and see remote.log.manager.copy.max.bytes.per.second",
		})
	}
	if len(s.withoutBucket) > 0 {
		warnings = append(warnings, health.Finding{
			Code:    health.BucketNotConfigured,
			Message: "ottla.bucket.url is missing on " + health.Nodes("broker", s.withoutBucket),
			Remedy:  "set it on all brokers, or tiering and backup cannot work",
		})
	}
	return warnings
}
