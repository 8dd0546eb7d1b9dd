package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Lead campaigns in an election, and runs the work in each leadership term. It
// campaigns again after losing leadership, and with a backoff after the work
// has failed; see [OnError].
//
// Lead returns nil when the work returns nil while leading. Otherwise it returns
// the cause of ctx, [ErrClosed], or an error that another campaign would not
// fix. That includes [ErrDenied], unless [RetryDenied] is set.
func (c *Client) Lead(ctx context.Context, name string, work Work, opts ...Option) error {
	o := options{recipe: recipeLead}
	if err := o.apply(opts); err != nil {
		return err
	}
	if o.onError == nil {
		o.onError = func(err error) { c.log.Error("holdfast: a leader or candidate failed", "lock", name, "error", err) }
	}
	campaign, cancel := c.serving.limit(ctx)
	defer cancel(nil)
	// A term ends with its session by itself, and then has a cause that names the lock.
	candidacy, leave := c.scopeOf(o.session).limit(campaign)
	defer leave(nil)

	for failures := 0; ; {
		grant, err := c.acquire(campaign, name, o)
		switch {
		case err == nil:
			electedAt := c.now()
			r := c.hold(campaign, grant, nil).run(work)
			if r.loss == nil && r.stop.err == nil && r.workErr == nil {
				return nil
			}
			if !r.hasFailed() {
				continue
			}
			err = r.workErr
			if c.now().Sub(electedAt) > time.Minute {
				failures = 0
			}
		case ctx.Err() == nil && candidacy.Err() != nil:
			return context.Cause(candidacy)
		case ctx.Err() != nil || !o.campaignsAfter(err):
			return err
		}
		o.onError(err)
		sleep(candidacy, backoff(failures, time.Second, 32*time.Second))
		failures++
	}
}

// campaignsAfter reports whether a candidate tries again after a rejection.
func (o *options) campaignsAfter(err error) bool {
	return asAPIError(err).Code == "quota_exceeded" || o.retryDenied && errors.Is(err, ErrDenied)
}

// Proclaim replaces the [Value] that a leader publishes, for the rest of its term.
// Its [Metadata] stays as it is. It applies only to the lock of [Client.Lead].
func (l *Lock) Proclaim(ctx context.Context, value any) error {
	if err := l.proclaim(ctx, value); err != nil {
		return fmt.Errorf("proclaim in election %q: %w", l.grant.name, withContextErr(ctx, err))
	}
	return nil
}

func (l *Lock) proclaim(ctx context.Context, value any) error {
	if !l.grant.isLeader {
		return errors.New("holdfast: Proclaim applies only to Lead")
	}
	metadata, err := leaderMetadata(value, l.grant.metadata)
	if err != nil {
		return fmt.Errorf("holdfast: %w", err)
	}
	if loss := l.currentLoss(); loss != nil {
		return loss
	}
	if isClosed(l.finished) {
		return ErrReleased
	}
	if l.stub != nil {
		if l.stub.OnProclaim != nil {
			l.stub.OnProclaim(value)
		}
		return nil
	}

	// The revision keeps a delayed attempt from undoing a later call.
	revision := l.revision.Add(1)
	proclaim := l.grant.requestWith("proclaim", map[string]any{"token": l.grant.token, "metadata": metadata, "revision": revision})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.client.running, func() { cancel(ErrClosed) })()
	_, err = l.client.callWithin(ctx, l.client.timeout, proclaim)
	switch rejection := asAPIError(err); {
	case ctx.Err() != nil: // The rejection may be the cause of ctx.
	case rejection.Code == "token_stale":
		return l.lose(rejection.endedBy, rejection.Detail)
	case rejection.Code == "revision_stale" && l.revision.Load() > revision:
		return nil // A later call has overtaken this one.
	}
	return err
}
