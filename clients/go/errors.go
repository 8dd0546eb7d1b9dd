package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// The errors of this package wrap these values. Test for them with [errors.Is].
var (
	// ErrHeld means that the lock was not free within [MaxWait], or before the
	// deadline of the context.
	ErrHeld = errors.New("holdfast: the lock is held")
	// ErrLost means that the lock is lost, or may be. [LostError] has the details.
	ErrLost = errors.New("holdfast: the lock is lost")
	// ErrSessionLost means that a [Session] is lost with all its locks, and accepts no
	// further calls. Such an error also matches [ErrLost]. Open a new session to continue.
	ErrSessionLost = errors.New("holdfast: the session is lost")
	// ErrReleased is the cause of a lock's context after [Lock.Release].
	ErrReleased = errors.New("holdfast: the lock is released")
	// ErrClosed means that [Client.Close], [Session.Close] or [HolderView.Close] was called.
	ErrClosed = errors.New("holdfast: the client is closed")
	// ErrUnavailable means that no node completed a call within
	// [Config.Timeout] or before the deadline of an acquire, or that a gateway
	// changed the name in it. The call may have taken effect.
	ErrUnavailable = errors.New("holdfast: the cluster is unavailable")
	// ErrDenied means that the key is missing or invalid, or that its identity
	// lacks a permission.
	ErrDenied = errors.New("holdfast: access is denied")
	// ErrAttemptsExhausted means that a run was given up, because all its
	// attempts failed.
	ErrAttemptsExhausted = errors.New("holdfast: the run has no attempts left")
)

// A LostError reports that a lock no longer protects its work, or that a session is lost.
// It matches [ErrLost].
type LostError struct {
	// Lock is the name of the lock. It is empty if the error is about a session itself.
	Lock string
	// Session is the ID of the session that is lost. It is empty if only the lock is.
	Session string
	// EndedBy says how the grant ended, such as "revoked", "broken" or
	// "max_hold". It is empty if the client could not find out.
	EndedBy string
	// Detail is an explanation for people. It can contain an operator's reason, whose
	// control characters are escaped only in the error's message.
	Detail string
}

func (e *LostError) Error() string {
	detail := printable(e.Detail)
	switch {
	case e.Session == "":
		return fmt.Sprintf("holdfast: lock %q is lost: %s", e.Lock, detail)
	case e.Lock == "":
		return fmt.Sprintf("holdfast: session %s is lost: %s", e.Session, detail)
	}
	return fmt.Sprintf("holdfast: lock %q is lost with session %s: %s", e.Lock, e.Session, detail)
}

// Is reports whether target is [ErrLost], or [ErrSessionLost] for the loss of a session.
func (e *LostError) Is(target error) bool {
	return target == ErrLost || target == ErrSessionLost && e.Session != ""
}

// An APIError is an error response of a node.
type APIError struct {
	// Status is the HTTP status code.
	Status int
	// Code identifies the error, such as "quota_exceeded". Later releases may add codes.
	Code string
	// Detail is an explanation for people.
	Detail string

	endedBy string // with the codes "token_stale" and "session_ended"
	field   string // with the code "invalid_request"
}

func (e *APIError) Error() string { return "holdfast: " + e.Code + ": " + printable(e.Detail) }

// Is reports whether target is the error value for e's code.
func (e *APIError) Is(target error) bool {
	switch e.Code {
	case "lock_held", "wait_timeout":
		return target == ErrHeld
	case "unauthenticated", "forbidden", "not_owner":
		return target == ErrDenied
	case "attempts_exhausted":
		return target == ErrAttemptsExhausted
	}
	return false
}

func (e *APIError) endsSession() bool {
	return e.Code == "session_ended" || e.Code == "session_unknown"
}

// lossDetail explains the loss that a rejection reports. A node does not remember how a session has ended.
func (e *APIError) lossDetail() string {
	if e.endsSession() && e.endedBy == "" {
		return "it was closed by another caller, such as an operator, or it has expired"
	}
	return e.Detail
}

// asAPIError returns the [APIError] in err, or else an empty one.
func asAPIError(err error) *APIError {
	if apiErr, ok := errors.AsType[*APIError](err); ok {
		return apiErr
	}
	return new(APIError)
}

// printable escapes line breaks, terminal controls and direction marks, so that text
// from a user cannot add lines to a log, or change how it is shown.
func printable(text string) string {
	var result strings.Builder
	for _, r := range text {
		if strconv.IsGraphic(r) {
			result.WriteRune(r)
		} else {
			result.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return result.String()
}

// withContextErr makes an error that matches the cause of ctx match ctx.Err() too.
func withContextErr(ctx context.Context, err error) error {
	if ctx.Err() == nil || !errors.Is(err, context.Cause(ctx)) || errors.Is(err, ctx.Err()) {
		return err
	}
	return &compoundError{err.Error(), []error{err, ctx.Err()}}
}

// A compoundError matches several errors, and has a message of its own.
type compoundError struct {
	message string
	parts   []error
}

func (e *compoundError) Error() string   { return e.message }
func (e *compoundError) Unwrap() []error { return e.parts }
