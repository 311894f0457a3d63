package redrive

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ottla/internal/client"
	"ottla/internal/former"
)

// This file has the decisions of a redrive. They are pure: letter.go and doubt.go collect their facts.

// letterFacts is what is known of one letter and of the record that has failed.
type letterFacts struct {
	// transaction is the header LetterTransaction, or "aborted" if the log says so.
	transaction string
	// believed is set if no producer can have invented the letter. Otherwise groupHasRead must confirm it.
	believed, groupHasRead bool
	// hasData is set if the letter has a copy of the record.
	hasData bool
	// absent says why the record cannot be read. It is nil if the record was found, or is not needed.
	absent error
	// compactedAway is set if compaction has removed the record from the target, and perhaps a later tombstone too.
	compactedAway bool
	// amongTransactions is set if the partition of an absent record has a transactional producer.
	amongTransactions bool
	// mirrored is set if a mirror copies the letter and its record, so the source may have an absent record.
	mirrored bool
	// noTarget says why the target is none, and denied why the group's user may not write to it.
	noTarget, denied error
}

func (f *letterFacts) committed() bool {
	return f.believed && (f.transaction == "none" || f.transaction == "committed")
}

// decide returns letterToCopy, letterStops, or the outcome with which a letter is skipped.
// A plan counts the letters for which a run would need a flag.
func (f *letterFacts) decide(o *Options, from origin) (_ outcome, why error) {
	switch {
	case f.transaction == "aborted":
		return letterAborted, nil
	case f.compactedAway:
		return letterReplaced, nil
	case f.absent != nil && !f.hasData:
		return f.missing(o, fmt.Errorf("the letter has no key and value, and %w", f.absent))
	case f.absent != nil && f.transaction == "open":
		return f.missing(o, fmt.Errorf("its transaction may have been aborted, and %w", f.absent))
	case f.noTarget != nil:
		return letterStops, fmt.Errorf("%w (--to names another target)", f.noTarget)
	case !f.believed && f.absent != nil:
		return untrusted(o, f.absent.Error())
	case !f.believed && !f.groupHasRead:
		return untrusted(o, fmt.Sprintf("the offsets of group %s do not show that it has read %s", o.Group, from))
	case f.absent != nil && !f.committed() && f.amongTransactions && !o.AllowAborted:
		return f.missing(o, fmt.Errorf("its record may have been aborted (--allow-aborted copies it anyway), and %w", f.absent))
	case f.denied != nil:
		return letterStops, f.denied
	}
	return letterToCopy, nil
}

// missing gives up no letter whose record may still exist, such as one that the user may not read.
func (f *letterFacts) missing(o *Options, why error) (outcome, error) {
	switch {
	case !isMissing(why), o.Execute && f.mirrored:
		return letterStops, why
	case o.Execute && !o.SkipMissing:
		return letterStops, fmt.Errorf("%w. To give up such letters, add --skip-missing", why)
	}
	return letterMissing, why
}

func untrusted(o *Options, reason string) (outcome, error) {
	why := errors.New("any producer may have written it, and " + reason)
	if o.Execute && !o.SkipUntrusted {
		return letterStops, fmt.Errorf("%w; %s", why, UntrustedRemedy)
	}
	return letterUntrusted, why
}

// startFacts is what is known of the first letter in a partition without progress.
type startFacts struct {
	LetterID
	// topic is the dead-letter topic.
	topic *client.TopicIdentity
	// lostBelow is the result of run.lostBelow.
	lostBelow int64
	// remembered is how long the cluster keeps the trace of a redrive.
	age, remembered time.Duration
	// inherited is set if a restored copy of the topic, or its original, has progress.
	inherited, mirrored bool
	// foreignOrigin is the result of run.hasForeignOrigin.
	foreignOrigin bool
	// deletedIn is the result of run.deletedElsewhere.
	deletedIn string
}

// doubt says why the letter may have been redriven, or is empty.
func (f *startFacts) doubt(group string) string {
	where, hint := client.Partition{Topic: f.topic.Name, Number: f.Partition}, ""
	if f.topic.Unread != nil {
		hint = fmt.Sprintf(" (if %s is still mirrored, which takes DescribeConfigs to see, redrive in the source instead)", where.Topic)
	}
	switch promotion, _ := f.topic.Former.LastPromotion(); {
	case f.Offset < f.lostBelow:
		return fmt.Sprintf("these letters were redriven before, but group %s has no progress for %s. "+
			"The progress has expired, or it was deleted, perhaps together with its topic%s", ProgressGroup(group), where, hint)
	case f.deletedIn != "":
		return fmt.Sprintf("letter %s was deleted from %s, so it is unknown whether a redrive from there has copied it or skipped it (to copy only that letter, "+
			"give --from beginning --letter %[1]s)", f.LetterID, f.deletedIn)
	case f.inherited:
	case f.age >= f.remembered:
		return fmt.Sprintf("%s has letters older than %s, so the progress of an earlier redrive may have expired",
			where, client.FormatConfigValue(idExpirationKey, strconv.FormatInt(f.remembered.Milliseconds(), 10)))
	case f.mirrored, !f.progressWasCopied() && (f.foreignOrigin || f.Offset < promotion.End(f.Partition)):
		return fmt.Sprintf("the letters of %s seem to come from another cluster, but the progress of group %s has not come with them. "+
			"Either they were never redriven there, or the mirror did not copy that group%s", where, ProgressGroup(group), hint)
	}
	return ""
}

// progressWasCopied tells whether the letter was in other topics, and each has passed on the progress of its redrives.
func (f *startFacts) progressWasCopied() bool {
	had := slices.DeleteFunc(slices.Clone(f.topic.Former), func(t former.Topic) bool { return f.Offset >= t.End(f.Partition) })
	return len(had) > 0 && !slices.ContainsFunc(had, func(t former.Topic) bool { return !t.AllRedrives })
}
