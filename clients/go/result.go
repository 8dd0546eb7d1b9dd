package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// A result says how work under a lock has ended.
type result struct {
	workErr    error
	stop       stopSignal
	loss       *LostError
	releaseErr error
}

// A stopSignal says why work was told to stop. It is zero if the work was not.
type stopSignal struct {
	err, cause error // of the work's context
}

func stopSignalOf(ctx context.Context) stopSignal {
	if err := ctx.Err(); err != nil {
		return stopSignal{err, context.Cause(ctx)}
	}
	return stopSignal{}
}

// isIn reports whether the work's error repeats the signal.
func (s stopSignal) isIn(err error) bool {
	return s.err != nil && (errors.Is(err, s.cause) || errors.Is(err, s.err) || errors.Is(err, context.Canceled))
}

// without returns the part of the work's error that does not merely repeat the
// signal, such as the second error of errors.Join(ctx.Err(), errRollback).
func (s stopSignal) without(err error) error {
	if !s.isIn(err) {
		return err
	}
	if errors.Is(s.cause, err) {
		return nil
	}
	switch wrapper := err.(type) { //nolint:errorlint // This function walks the tree itself.
	case interface{ Unwrap() error }:
		return s.without(wrapper.Unwrap())
	case interface{ Unwrap() []error }:
		var rest []error
		for _, part := range wrapper.Unwrap() {
			rest = append(rest, s.without(part))
		}
		return errors.Join(rest...)
	}
	return nil
}

// hasFailed reports whether the work returned an error other than its stop signal.
func (r result) hasFailed() bool { return r.stop.without(r.workErr) != nil }

// failure returns the work's error, unless it only repeats the stop signal.
func (r result) failure() error {
	if r.hasFailed() {
		return r.workErr
	}
	return nil
}

// isComplete reports whether the work has succeeded before it was told to stop.
func (r result) isComplete() bool { return r.loss == nil && r.stop.err == nil && r.workErr == nil }

// err returns the work's error together with the reason why it was stopped. After
// a loss it drops the cancellation, so that callers do not mistake it for a shutdown.
func (r result) err() error {
	failure := r.stop.without(r.workErr)
	switch {
	case r.loss != nil && failure != nil:
		return &compoundError{errors.Join(r.loss, r.workErr).Error(), []error{r.loss, failure}}
	case r.loss != nil:
		return r.loss
	case !r.stop.isIn(r.workErr) || errors.Is(r.workErr, r.stop.cause):
		return r.workErr
	case r.workErr == r.stop.err && (r.stop.cause == ErrClosed || r.stop.cause == errSessionClosed): //nolint:errorlint // The work adds nothing to the client's own signal.
		return r.stop.cause
	}
	return fmt.Errorf("%w: %w", r.stop.cause, r.workErr)
}

// outcomeOf returns the outcome of an attempt that ended with err. An orderly
// shutdown does not use up an attempt.
func outcomeOf(err error, isShutdown bool) outcome {
	if err == nil {
		return outcome{Outcome: "done"}
	}
	// A cause that the API rejects would prevent the release.
	cause := strings.ReplaceAll(fmt.Sprintf("%.256s", fmt.Sprint(err)), "\ufeff", "")
	if isShutdown {
		return outcome{Outcome: "interrupted", Cause: cause}
	}
	return outcome{Outcome: "failed", Cause: cause}
}
