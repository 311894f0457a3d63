//go:build unix

package year

import (
	"strconv"
	"time"

	"ottla/internal/config"
)

// factor makes a week last two minutes; offsets.retention.minutes needs whole minutes. Two thirds of the year
// then take more than an hour, so what the code keeps for a constant hour has levelled off before the last third.
const factor = 5040

// The units of the scaled time.
const (
	hour = time.Hour / factor
	day  = 24 * hour
	week = 7 * day
)

// scaledKeys are the retentions, expiries and intervals of upkeep that are given in milliseconds.
// Timeouts, sessions and heartbeats keep their defaults.
var scaledKeys = []string{
	"log.initial.task.delay.ms", "log.retention.check.interval.ms", "log.segment.delete.delay.ms",
	"log.flush.offset.checkpoint.interval.ms", "log.flush.start.offset.checkpoint.interval.ms",
	"replica.high.watermark.checkpoint.interval.ms", "log.cleaner.backoff.ms", "log.cleaner.delete.retention.ms",
	"ottla.scrub.interval.ms", "ottla.balance.interval.ms", "unclean.leader.election.interval.ms",
	"metadata.log.segment.ms", "metadata.log.max.snapshot.interval.ms", "metadata.max.retention.ms",
	"producer.id.expiration.ms", "producer.id.expiration.check.interval.ms",
	"transactional.id.expiration.ms", "transaction.remove.expired.transaction.cleanup.interval.ms",
	"offsets.retention.check.interval.ms",
	"share.coordinator.cold.partition.snapshot.interval.ms", "share.coordinator.state.topic.prune.interval.ms",
	"remote.log.manager.task.interval.ms", "ottla.bucket.sweep.interval.ms", "ottla.bucket.check.interval.ms",
	"ottla.backup.interval.ms", "ottla.backup.retention.ms",
	"delegation.token.max.lifetime.ms", "delegation.token.expiry.time.ms", "delegation.token.expiry.check.interval.ms",
}

// scaledSettings divides the defaults by the factor. A default below shortest counts as shortest,
// because a year has millions of rounds of such upkeep at any factor.
func scaledSettings(shortest time.Duration) map[string]string {
	defaults := must(config.Load(config.Sources{}))
	scaled := func(key string, unit time.Duration) time.Duration {
		text, _, _ := defaults.Value(key)
		return max(time.Duration(must(strconv.Atoi(text)))*unit, shortest) / factor
	}
	whole := func(d, unit time.Duration) string { return strconv.FormatInt(int64(max(d/unit, 1)), 10) }
	settings := map[string]string{
		"log.retention.ms":                        milliseconds(scaled("log.retention.hours", time.Hour)),
		"log.roll.ms":                             milliseconds(scaled("log.roll.hours", time.Hour)),
		"offsets.retention.minutes":               whole(scaled("offsets.retention.minutes", time.Minute), time.Minute),
		"leader.imbalance.check.interval.seconds": whole(scaled("leader.imbalance.check.interval.seconds", time.Second), time.Second),
	}
	for _, key := range scaledKeys {
		settings[key] = milliseconds(scaled(key, time.Millisecond))
	}
	return settings
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(max(d.Milliseconds(), 1), 10) }

// must is for calls that fail only if the test itself is wrong.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
