package config

import (
	"fmt"
	"strconv"
	"time"
)

// RemoteEnable is the topic config that turns tiering on.
const RemoteEnable = "remote.storage.enable"

// Remote is a broker's configuration of tiered storage.
type Remote struct {
	TaskInterval       time.Duration // remote.log.manager.task.interval.ms
	RetryBackoff       time.Duration // remote.log.manager.task.retry.backoff.ms
	RetryBackoffMax    time.Duration // remote.log.manager.task.retry.backoff.max.ms
	FetchMaxWait       time.Duration // remote.fetch.max.wait.ms
	ListOffsetsTimeout time.Duration // remote.list.offsets.request.timeout.ms
	Copiers            int           // remote.log.manager.copier.thread.pool.size
	Readers            int           // remote.log.reader.threads
	CopyRate           int64         // remote.log.manager.copy.max.bytes.per.second
	FetchRate          int64         // remote.log.manager.fetch.max.bytes.per.second
	FollowFromEnd      bool          // follower.fetch.last.tiered.offset.enable
}

func (v *values) remote() Remote {
	return Remote{
		TaskInterval:       v.ms("remote.log.manager.task.interval.ms"),
		RetryBackoff:       v.ms("remote.log.manager.task.retry.backoff.ms"),
		RetryBackoffMax:    v.ms("remote.log.manager.task.retry.backoff.max.ms"),
		FetchMaxWait:       v.ms("remote.fetch.max.wait.ms"),
		ListOffsetsTimeout: v.ms("remote.list.offsets.request.timeout.ms"),
		Copiers:            int(v.int32("remote.log.manager.copier.thread.pool.size")),
		Readers:            int(v.int32("remote.log.reader.threads")),
		CopyRate:           v.int64("remote.log.manager.copy.max.bytes.per.second"),
		FetchRate:          v.int64("remote.log.manager.fetch.max.bytes.per.second"),
		FollowFromEnd:      v.bool("follower.fetch.last.tiered.offset.enable"),
	}
}

// TopicRemote is a topic's configuration of tiered storage.
type TopicRemote struct {
	Enable          bool // remote.storage.enable
	CopyDisable     bool // remote.log.copy.disable
	DeleteOnDisable bool // remote.log.delete.on.disable
	// These are local.retention.ms and .bytes, with retention.* in place of -2; -1: no limit.
	LocalRetentionMs, LocalRetentionBytes int64

	localMs, localBytes int64 // as configured
}

// inherited is the value of local.retention.* that stands for retention.*.
const inherited = -2

func localRetention(local, total int64) int64 {
	if local == inherited {
		return total
	}
	return local
}

// checkRemote refuses the configs that contradict tiering (KIP-405, KIP-950).
func (t *Topic) checkRemote() error {
	r := &t.Remote
	if !r.Enable {
		return nil
	}
	for _, limit := range []struct {
		name         string
		local, total int64
	}{{"retention.bytes", r.LocalRetentionBytes, t.RetentionBytes}, {"retention.ms", r.LocalRetentionMs, t.RetentionMs}} {
		name, value := "local."+limit.name, strconv.FormatInt(limit.local, 10)
		switch {
		case limit.total < 0 || limit.local == limit.total:
		case limit.local == -1:
			return refusal(name, invalid(name, value, fmt.Sprintf("Value must not be -1 as %s value is set as %d.", limit.name, limit.total)))
		case limit.local > limit.total:
			return refusal(name, invalid(name, value, fmt.Sprintf("Value must not be more than %s property value: %d", limit.name, limit.total)))
		}
		if r.CopyDisable && limit.local != limit.total {
			return refusal(name, fmt.Sprintf("When `remote.log.copy.disable` is set to true, the `%s` and `%s` must be set to the identical "+
				"value because there will be no more logs copied to the remote storage.", name, limit.name))
		}
	}
	switch {
	case t.Compact && r.CopyDisable:
		return refusal("remote.log.copy.disable", "A compacted topic cannot have remote.log.copy.disable=true, because it is compacted in the bucket.")
	case t.Compact && r.DeleteOnDisable:
		return errCompactedStaysTiered
	}
	return nil
}

var errCompactedStaysTiered = refusal("remote.log.delete.on.disable", "Remote storage of a compacted topic cannot be disabled, "+
	"because keys that are only in the bucket would be lost. Copy the records to another topic, or set cleanup.policy=delete first.")

// CheckChange refuses to turn tiering off unless the loss of the evicted records is accepted.
// The error is an *Error.
func (t *Topic) CheckChange(next *Topic) error {
	switch {
	case !t.Remote.Enable || next.Remote.Enable:
	case t.Compact || next.Compact:
		return errCompactedStaysTiered
	case !next.Remote.DeleteOnDisable:
		return refusal(RemoteEnable, "It is invalid to disable remote storage without deleting remote data. "+
			"If you want to keep the remote data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. "+
			"If you want to disable remote storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`.")
	}
	return nil
}
