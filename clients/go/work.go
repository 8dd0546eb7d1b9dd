package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Work runs under a lock. Its context is [Lock.Context], which is a child of the
// caller's. Work must return soon after that context ends, and only after the
// goroutines that it started under the lock have stopped.
//
// The lock is renewed until the work returns, even if the caller's context has
// ended. It is then released, also after a panic.
type Work func(ctx context.Context, lock *Lock) error

// WithLock waits for the lock as [Client.Acquire] does, runs the work, and
// returns its error. If the lock was lost before the work returned, the error
// matches [ErrLost] even if the work succeeded. A release that fails for another
// reason is only logged, because the work was protected.
func (c *Client) WithLock(ctx context.Context, name string, work Work, opts ...Option) error {
	o := options{recipe: recipeLock}
	if err := o.apply(opts); err != nil {
		return err
	}
	grant, err := c.acquire(ctx, name, o)
	if err != nil {
		return err
	}
	return c.hold(ctx, grant).run(work).err()
}

// Once executes one run of a job, such as the run "2026-12" of the job
// "invoices", on one of the clients that call it. The others wait as standbys.
// A nil error means that the run is done, and ran says whether this call
// executed the work.
//
// If the work fails or loses its lock, Once returns the error, and a standby or
// a later call makes the next attempt. Work that was told to stop does not
// complete its run, even if it returns nil.
//
// Execution is at least once: if a process crashes after the work and before
// reporting it, the work runs again.
func (c *Client) Once(ctx context.Context, job, run string, work Work, opts ...Option) (ran bool, err error) {
	if run == "" || len(run) > 128 || !utf8.ValidString(run) {
		return false, fmt.Errorf("holdfast: invalid run name %.80q: it must be 1 to 128 bytes of UTF-8", run)
	}
	o := options{recipe: recipeOnce, body: acquireBody{Run: run, Confirm: true, RetryDelay: toMillis(15 * time.Second)}}
	if err := o.apply(opts); err != nil {
		return false, err
	}
	grant, err := c.acquire(ctx, job, o)
	if err != nil {
		if asAPIError(err).Code == "already_done" {
			return false, nil
		}
		return false, err
	}
	r := c.hold(ctx, grant).run(work)
	return true, cmp.Or(r.err(), r.stopCause, r.releaseErr)
}

// Lead campaigns in an election, and runs the work in each leadership term. It
// campaigns again after losing leadership, and with a backoff after the work
// has failed; see [OnError].
//
// Lead returns nil when the work returns nil while leading. Otherwise it returns
// the cause of ctx, [ErrClosed], or an error that another campaign would not
// fix, such as [ErrDenied].
func (c *Client) Lead(ctx context.Context, name string, work Work, opts ...Option) error {
	o := options{recipe: recipeLead}
	// The cluster recognizes an election by its value.
	if err := o.apply(append([]Option{Value(nil)}, opts...)); err != nil {
		return err
	}
	if o.onError == nil {
		o.onError = func(err error) { c.log.Error("holdfast: a leader or candidate failed", "lock", name, "error", err) }
	}
	ctx, cancel := c.untilClosed(ctx)
	defer cancel(nil)

	for failures := 0; ; {
		grant, err := c.acquire(ctx, name, o)
		if err == nil {
			electedAt := c.now()
			r := c.hold(ctx, grant).run(work)
			if r.loss == nil && r.stopCause == nil && r.workErr == nil {
				return nil
			}
			if !r.hasFailed() {
				continue
			}
			err = r.workErr
			if c.now().Sub(electedAt) > time.Minute {
				failures = 0
			}
		} else if ctx.Err() != nil || asAPIError(err).Code != "quota_exceeded" {
			return err
		}
		o.onError(err)
		sleep(ctx, backoff(failures, time.Second, 32*time.Second))
		failures++
	}
}

// A result says how work under a lock has ended.
type result struct {
	workErr    error
	stopCause  error // why the work was told to stop, if it was
	loss       *LostError
	releaseErr error
}

var errPanicked = errors.New("the work panicked")

// run runs the work, and releases the lock however the work ends.
func (l *Lock) run(work Work) (r result) {
	r.workErr = errPanicked
	defer func() {
		r.releaseErr = l.finish(r.workErr)
		r.stopCause, r.loss = l.stopCause, l.currentLoss()
	}()
	r.workErr = work(l.Context(), l)
	return r
}

// hasFailed reports whether the work returned an error other than its stop signal.
func (r result) hasFailed() bool {
	isSignal := r.stopCause != nil && (errors.Is(r.workErr, context.Canceled) || errors.Is(r.workErr, r.stopCause))
	return r.workErr != nil && !isSignal
}

// err replaces a bare cancellation by its cause, so that callers do not mistake
// a lost lock for a shutdown.
func (r result) err() error {
	switch {
	case r.loss != nil && r.hasFailed():
		return errors.Join(r.loss, r.workErr)
	case r.loss != nil:
		return r.loss
	case r.workErr == nil || r.hasFailed() || errors.Is(r.workErr, r.stopCause):
		return r.workErr
	}
	return r.stopCause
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
