package api

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/logging"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// isRoutine reports whether healthy clients get an error and deal with it by themselves. Only metrics count those.
func isRoutine(c protocol.Code) bool {
	switch c {
	case protocol.NotLeaderOrFollower, protocol.LeaderNotAvailable, protocol.ReplicaNotAvailable, protocol.OffsetNotAvailable,
		protocol.FencedLeaderEpoch, protocol.UnknownLeaderEpoch, protocol.NotController, protocol.RequestTimedOut,
		protocol.UnknownTopicOrPartition, protocol.UnknownTopicID, protocol.InconsistentTopicID, protocol.TopicAlreadyExists,
		protocol.NotCoordinator, protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress,
		protocol.MemberIDRequired, protocol.RebalanceInProgress, protocol.StaleMemberEpoch, protocol.GroupIDNotFound,
		protocol.ConcurrentTransactions, protocol.UnstableOffsetCommit, protocol.TransactionalIDNotFound,
		protocol.ShareSessionNotFound, protocol.InvalidShareSessionEpoch, protocol.UnknownSubscriptionID,
		protocol.UnsupportedVersion, protocol.SecurityDisabled, protocol.IllegalSaslState, protocol.ResourceNotFound, protocol.ElectionNotNeeded:
		return true
	}
	return false
}

const (
	avoidFencing = "give each running producer its own transactional.id, and end transactions within transaction.timeout.ms"
	reportIt     = "correct the request if the reason names a mistake in it; otherwise look for earlier errors in the node's log, and report them as a bug"
)

// remedies say what to do about an error.
var remedies = map[protocol.Code]string{
	protocol.UnknownServerError:        reportIt,
	protocol.MessageTooLarge:           "send smaller batches, or raise the topic's max.message.bytes",
	protocol.RecordListTooLarge:        "send smaller batches, or raise the topic's segment.bytes",
	protocol.InvalidGroupID:            "use a group id of 1 to 1,024 bytes",
	protocol.InvalidRegularExpression:  "use a simpler expression in RE2 syntax, or subscribe to the topics by name",
	protocol.GroupMaxSizeReached:       "run fewer members in this group",
	protocol.OffsetMetadataTooLarge:    "commit less metadata, or raise offset.metadata.max.bytes",
	protocol.InvalidCommitOffsetSize:   "commit fewer partitions at once",
	protocol.InvalidTransactionTimeout: "lower the producer's transaction.timeout.ms, or raise transaction.max.timeout.ms",
	protocol.ProducerFenced:            avoidFencing,
	protocol.InvalidProducerEpoch:      avoidFencing,
}

// countError counts an error code of a response.
func (h *Handler) countError(key kmsg.Key, c protocol.Code) {
	if c != protocol.None && h.Metrics != nil {
		h.Metrics.API(int16(key)).CountError(int16(c))
	}
}

// errorCode returns the code of an error that goes into the response.
func (r *Request) errorCode(err error) int16 {
	r.noteCause(err)
	return int16(code(err))
}

// noteCause keeps the cause of an UNKNOWN_SERVER_ERROR for the log, because the response does not have it.
func (r *Request) noteCause(err error) {
	if code(err) == protocol.UnknownServerError {
		r.unexpected = err
	}
}

// observeErrors counts the errors of a response, and records the first that is a refusal.
func (h *Handler) observeErrors(r *Request) {
	key := kmsg.Key(r.Header.Key)
	var refused protocol.Code
	var detail string
	protocol.EachError(r.response, func(c protocol.Code, message string) {
		h.countError(key, c)
		if refused == protocol.None && !isRoutine(c) || c == protocol.UnknownServerError {
			refused, detail = c, message
		}
	})
	if refused == protocol.None || refused == protocol.UnknownServerError && r.expected && r.unexpected == nil {
		return
	}
	switch {
	case r.unexpected != nil:
		detail = detailOf(r.unexpected)
	case mayQuotePassword(key, refused):
		detail = ""
	case key == kmsg.AddPartitionsToTxn && refused == protocol.PolicyViolation:
		detail = transactionTooLarge
	}
	refusal := r.refusal(refused, detail)
	// The coordinator records why it refuses a join, which the response has no field for.
	if key != kmsg.JoinGroup || refused == protocol.InvalidGroupID {
		h.recordRefusal(r, resourceOf(r.decoded, refused), refused, refusal, remedies[refused])
	}
}

// mayQuotePassword reports whether the message of an error may have the value of a config.
func mayQuotePassword(key kmsg.Key, c protocol.Code) bool {
	return (key == kmsg.AlterConfigs || key == kmsg.IncrementalAlterConfigs) && c != protocol.UnknownServerError && c != protocol.PolicyViolation
}

// refusal notes and returns the last refusal of the sender.
func (r *Request) refusal(c protocol.Code, detail string) facts.Refusal {
	refusal := facts.Refusal{Request: protocol.APIName(r.Header.Key), Error: c.Name(), Detail: cmp.Or(detail, c.Message())}
	r.Session.activity.Refused(refusal)
	return refusal
}

func isDenial(c protocol.Code) bool { return slices.Contains(denials[:], c) }

// recordRefusal leaves out denials. They are events of their user, so that nobody can add events to a resource without a right on it.
func (h *Handler) recordRefusal(r *Request, of activity.Resource, c protocol.Code, refusal facts.Refusal, remedy string) {
	if isDenial(c) {
		return
	}
	e := facts.Event{Kind: facts.Refused, Request: refusal.Request, Error: refusal.Error, Detail: refusal.Detail, Remedy: remedy}
	if commit, ok := r.decoded.(*kmsg.OffsetCommitRequest); ok && c == protocol.UnknownMemberID && commit.MemberID == "" {
		e.NotAMember, e.Detail = true, "the group has members, and the client is not one of them"
	}
	h.record(r, of, e)
}

// resourceOf returns the transactional id or the group that a refused request is about, if there is one.
func resourceOf(req kmsg.Request, c protocol.Code) (none activity.Resource) {
	if req == nil || c == protocol.InvalidGroupID {
		return none
	}
	if id := textOf(fieldsOf(req), "TransactionalID"); id != "" {
		return activity.Transaction(id)
	}
	if id := groupOf(fieldsOf(req)); id != "" {
		return activity.Group(id)
	}
	return none
}

// maxRefusals limits the refusals, and the denials, that are recorded for one request.
const maxRefusals = 16

// refusedRecords records why a partition of a Produce or Fetch request has failed.
func (h *Handler) refusedRecords(r *Request, topic string, err error) {
	c := code(err)
	if isRoutine(c) || r.refusals == maxRefusals {
		return
	}
	r.refusals++
	refusal := r.refusal(c, detailOf(err))
	reads, op := kmsg.Key(r.Header.Key) == kmsg.Fetch, acl.Write
	if reads {
		op = acl.Read
	}
	var of activity.Resource
	if h.Controller.Image().TopicByName(topic) != nil && h.probes(r, op, acl.Topic, topic) {
		of = activity.Topic(topic)
		r.Session.activity.RefusedIn(topic, reads, r.Header.Version, refusal)
	}
	h.recordRefusal(r, of, c, refusal, remedyOf(err))
}

// remedyOf prefers the remedy of a batch to that of its error code.
func remedyOf(err error) string {
	if invalid, ok := errors.AsType[*record.InvalidError](err); ok && invalid.Remedy != "" {
		return invalid.Remedy
	}
	return remedies[code(err)]
}

// detailOf returns the most exact text of an error.
func detailOf(err error) string {
	var invalid *record.InvalidError
	switch {
	case errors.As(err, &invalid) && len(invalid.Records) > 0:
		return cmp.Or(invalid.Records[0].Summary, invalid.Records[0].Message)
	case invalid != nil, errors.As(err, new(*protocol.Error)), code(err) == protocol.KafkaStorageError: // the last names the node's files
		return *message(err)
	}
	return strings.TrimPrefix(err.Error(), code(err).Name()+": ")
}

// forwardedFailed logs why the controller cannot answer a forwarded request. The broker learns only a code, and its
// client gets UNKNOWN_SERVER_ERROR.
func (h *Handler) forwardedFailed(r *Request, cause error) {
	h.Log.WarnContext(logging.CausedBy(r.Principal, ""), "a forwarded request has failed",
		"request", protocol.APIName(r.Header.Key), "client", r.Header.ClientID, "principal", r.Principal, "reason", cause, "remedy", reportIt)
}

// LoggedCoordinatorCode returns CoordinatorCode for the coordinator of an internal topic. The result also logs the cause
// of each UNKNOWN_SERVER_ERROR.
func LoggedCoordinatorCode(log *slog.Logger, topic string) func(error) protocol.Code {
	return func(err error) protocol.Code {
		c := CoordinatorCode(err)
		if c == protocol.UnknownServerError {
			remedy := reportIt
			if code(err) != c {
				remedy = "raise max.message.bytes and segment.bytes of this topic, or use fewer members, partitions or metadata in one group or transaction"
			}
			log.Warn("a coordinator answers with UNKNOWN_SERVER_ERROR", "topic", topic, "reason", err, "remedy", remedy)
		}
		return c
	}
}
