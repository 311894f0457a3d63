package client

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Problem is the error of one item of a result, in a form that JSON can hold.
type Problem struct {
	// Code is the Kafka error name. It is empty for other errors.
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`

	cause error
}

// NewProblem describes err. message is the broker's error message, if any.
func NewProblem(err error, message string) *Problem {
	if err == nil {
		return nil
	}
	p := &Problem{Message: message, cause: err}
	var k *kerr.Error
	if errors.As(err, &k) {
		p.Code = k.Message
		if p.Message == "" {
			p.Message = k.Description
		}
	}
	if p.Message == "" {
		p.Message = Explain(err)
	}
	return p
}

func (p *Problem) String() string {
	if p.Code == "" {
		return p.Message
	}
	return p.Code + ": " + p.Message
}

// Err returns the problem as an error that wraps its cause, or nil for no problem.
func (p *Problem) Err() error {
	if p == nil {
		return nil
	}
	return problemError{p}
}

type problemError struct{ *Problem }

func (e problemError) Error() string { return e.String() }

func (e problemError) Unwrap() error { return e.cause }

// InputError is an error in what the caller asked for. Nothing was changed.
type InputError struct{ Err error }

func (e *InputError) Error() string { return e.Err.Error() }

func (e *InputError) Unwrap() error { return e.Err }

// isPartial reports whether some brokers responded and others did not.
func isPartial(err error) bool {
	var shards *kadm.ShardErrors
	return errors.As(err, &shards) && !shards.AllFailed
}

// FirstError returns the first error of a sharded request, with Kafka's name for it.
func FirstError(err error) error {
	var shards *kadm.ShardErrors
	if errors.As(err, &shards) && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	return NewProblem(err, "").Err()
}

// ErrorForCode returns the error of a code, with the broker's message if there is one.
func ErrorForCode(code int16, message *string) error {
	known := kerr.TypedErrorForCode(code)
	if known == nil {
		return nil
	}
	worded := *known
	if message != nil && *message != "" {
		worded.Description = *message
	}
	return &worded
}

// Failure is the problem of an item that a result leaves out.
type Failure struct {
	Item    string // such as "broker 2"
	Problem *Problem
}

func appendFailure(all []Failure, item string, p *Problem) []Failure {
	if p == nil {
		return all
	}
	return append(all, Failure{item, p})
}

// IsCode tells whether an error is one of some Kafka errors.
func IsCode(err error, codes ...*kerr.Error) bool {
	refusal, ok := errors.AsType[*kerr.Error](err)
	return ok && slices.ContainsFunc(codes, func(c *kerr.Error) bool { return c.Code == refusal.Code })
}
