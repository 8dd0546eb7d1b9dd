package holdfast

import (
	"context"
	"errors"
	"time"
)

// A round is one leadership term of Lead, or one session of RunInSession.
type round struct {
	isLast  bool
	failure error         // of the work, unless it only repeats the stop signal
	worked  time.Duration // how long the work ran
}

// supervise runs one round after another, and backs off after a failure. The function
// runRound returns an error if it cannot start the work. The context that it gets
// also ends when the client begins to close.
func (c *Client) supervise(ctx context.Context, o options, runRound func(context.Context) (round, error)) error {
	serving, cancel := c.serving.limit(ctx)
	defer cancel(nil)
	// A term ends with its session by itself, and then has a cause that names the lock.
	scoped, leave := c.scopeOf(o.session).limit(serving)
	defer leave(nil)

	for failures := 0; ; {
		r, err := runRound(serving)
		switch {
		case err == nil && r.isLast:
			return r.failure
		case err == nil && c.isStoppedByClose(r):
			cancel(ErrClosed)
			continue
		case err == nil && r.failure == nil:
			continue
		case err == nil:
			err = r.failure
			if r.worked > time.Minute {
				failures = 0
			}
		case ctx.Err() == nil && scoped.Err() != nil:
			return context.Cause(scoped)
		case ctx.Err() != nil || !o.retriesAfter(err):
			return err
		}
		o.onError(err)
		sleep(scoped, backoff(failures, time.Second, 32*time.Second))
		failures++
	}
}

// isStoppedByClose reports whether the client is closing, and the round has no failure beyond
// that. Close may reach a nested call first, whose error the work returns before it is told to stop.
func (c *Client) isStoppedByClose(r round) bool {
	return c.serving.Err() != nil && stopSignal{context.Canceled, ErrClosed}.without(r.failure) == nil
}

// retriesAfter reports whether a rejection is followed by another round.
func (o *options) retriesAfter(err error) bool {
	return asAPIError(err).Code == "quota_exceeded" || o.retryDenied && errors.Is(err, ErrDenied)
}
