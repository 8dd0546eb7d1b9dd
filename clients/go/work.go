package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"
)

// Work runs under a lock. Its context is [Lock.Context], which is a child of the
// caller's. Work must return soon after that context ends, and only after the
// goroutines that it started under the lock have stopped.
//
// Pass the context only to calls that are safe to abandon. A canceled call whose
// effect has already happened, such as a payment, loses its result. Give such a
// call [context.WithoutCancel] with a timeout of its own.
//
// The lock is renewed until the work returns, even if the caller's context has
// ended or the client is closing. It is then released, also after a panic.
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
	return c.hold(ctx, grant, nil).run(work).err()
}

// Once executes one run of a job, such as the run "2026-12" of the job
// "invoices", on one of the clients that call it. The others wait as standbys.
// A nil error means that the run is done, and ran says whether this call
// executed the work.
//
// A call makes at most one attempt. If the work fails or loses its lock, Once
// returns the error, and a standby or a later call makes the next attempt. Work
// that continues after losing the lock can overlap with that attempt. Work that
// was told to stop does not complete its run, even if it returns nil, unless it
// calls [Lock.MarkDone].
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
	lock := c.hold(ctx, grant, nil)
	r := lock.run(work)
	if lock.outcome.Outcome == "done" {
		return true, cmp.Or(r.err(), r.releaseErr)
	}
	return true, cmp.Or(r.err(), withContextErr(ctx, r.stop.cause), r.releaseErr)
}

var errPanicked = errors.New("the work panicked")

// run runs the work, and releases the lock however the work ends.
func (l *Lock) run(work Work) (r result) {
	defer l.client.work.add(l)()
	r.workErr = errPanicked
	defer func() {
		r.releaseErr = l.finish(r.workErr)
		r.stop, r.loss = l.stop, l.currentLoss()
	}()
	r.workErr = work(l.Context(), l)
	return r
}
