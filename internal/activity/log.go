package activity

import (
	"context"
	"log/slog"
	"slices"

	"ottla/internal/facts"
	"ottla/internal/logging"
	"ottla/internal/protocol"
)

// messages has the log line of each kind. Package audit logs the denials, and package txn the timeouts of transactions.
var messages = map[facts.Kind]string{
	facts.MemberJoined:      "a member joined a group",
	facts.MemberRejoined:    "a member joined its group again",
	facts.MemberLeft:        "a member left its group",
	facts.MemberTimedOut:    "the session of a member timed out",
	facts.MemberRemoved:     "a member was removed from its group",
	facts.GroupChanged:      "a group rebalances",
	facts.OffsetsReset:      "offsets were reset from outside their group",
	facts.OffsetsExpired:    "offsets of a group expired",
	facts.OffsetsDeleted:    "offsets of a group were deleted",
	facts.GroupDeleted:      "a group was deleted",
	facts.LocksExpired:      "locks of a share group expired",
	facts.RecordsDropped:    "a share group dropped records",
	facts.PartitionsAdded:   "partitions were added to a topic",
	facts.TopicCreated:      "a topic was created",
	facts.TopicAutoCreated:  "a topic was created automatically",
	facts.TopicDeleted:      "a topic was deleted",
	facts.ProtectionRemoved: "a client turned the protection of a topic off",
	facts.RecordsDeleted:    "a client deleted records",
	facts.RetentionByTime:   "retention deleted records because of their age",
	facts.RetentionBySize:   "retention deleted records because of their partition's size",
	facts.RecordsTruncated:  "a replica truncated records that may have been acknowledged with acks=1",
	facts.OffsetsSkipped:    "a consumer continued at another offset, because its own was out of range",
	facts.ProducerStarted:   "a producer took a transactional id",
	facts.Refused:           "a request was refused",
}

// write logs an event. An application's mistake is no fault of the node, so only an unexpected error and
// dropped or truncated records are warnings.
func (s *Store) write(of Resource, e *facts.Event) {
	level, message := slog.LevelInfo, messages[e.Kind]
	if e.Error == protocol.UnknownServerError.Name() || e.Kind == facts.RecordsDropped || e.Kind == facts.RecordsTruncated {
		level = slog.LevelWarn
	}
	if message == "" || !s.log.Enabled(context.Background(), level) {
		return
	}
	ctx := logging.CausedBy(e.Client.User+" "+e.Client.Address, logging.Clean(of.name, maxName)+" "+e.Client.ID+" "+e.Error)
	s.log.LogAttrs(ctx, level, message, attributes(of, e)...)
}

func attributes(of Resource, e *facts.Event) []slog.Attr {
	attrs := slices.DeleteFunc([]slog.Attr{
		slog.String(of.kind, of.name), slog.String("request", e.Request), slog.String("error", e.Error),
		slog.String("client", e.Client.ID), slog.String("principal", e.Client.User), slog.String("host", e.Client.Address),
		slog.String("member", e.Member), slog.String("reason", e.Detail), slog.String("client_reason", e.Reason), slog.String("remedy", e.Remedy),
	}, func(a slog.Attr) bool { return a.Value.String() == "" })
	if e.Rebalance {
		attrs = append(attrs, slog.Bool("rebalance", true))
	}
	if e.PollIntervalMs > 0 {
		attrs = append(attrs, slog.Int64("max_poll_interval_ms", e.PollIntervalMs))
	}
	if o := e.Offsets; o.Topic != "" {
		if of != Topic(o.Topic) {
			attrs = append(attrs, slog.String("topic", o.Topic))
		}
		attrs = append(attrs, slog.Int("partition", int(o.Partition)), slog.Int64("from", o.From), slog.Int64("to", o.To))
		if o.Partitions > 1 {
			attrs = append(attrs, slog.Int("partitions", o.Partitions))
		}
	}
	if e.Records > 0 {
		attrs = append(attrs, slog.Int64("records", e.Records))
	}
	if !e.Newest.IsZero() {
		attrs = append(attrs, slog.Time("timestamp", e.Newest))
	}
	return append(attrs, slog.Any("event", logging.Reason{Kind: string(e.Kind), Text: string(e.Kind)}))
}
