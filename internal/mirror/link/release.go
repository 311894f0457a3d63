package link

import (
	"errors"
	"regexp"
)

// ReleaseError refuses a command because a node runs a release that cannot carry it out. A reversal then deletes the topics
// that it cannot truncate. The commands of 0.5.0 to 0.7.0 do that after any error with the words
// "does not know the command" or "upgrade it first". So a ReleaseError must have those words, and no other error may.
type ReleaseError string

func (e ReleaseError) Error() string { return string(e) }

// releasedRefusals has the exact texts of the releases 0.4.0 to 0.7.0, which do not set Result.EarlierRelease.
var releasedRefusals = regexp.MustCompile(`^(broker \d+ does not know the command "(truncate|first-positions|set-back)": use the same release for both` +
	`|broker \d+ runs Ottla 0\.4\.0 or earlier, or Apache Kafka: upgrade it first` +
	`|the controller runs an earlier release, which cannot (cut off the end of|truncate) a log: upgrade it first)$`)

// Failure returns the answer to a command that has failed.
func Failure(err error) *Result {
	return &Result{Error: err.Error(), EarlierRelease: errors.As(err, new(ReleaseError))}
}

// Err is the inverse of Failure. It returns nil unless the command has failed.
func (r *Result) Err() error {
	switch {
	case r.Error == "":
		return nil
	case r.EarlierRelease || releasedRefusals.MatchString(r.Error):
		return ReleaseError(r.Error)
	}
	return errors.New(r.Error)
}
