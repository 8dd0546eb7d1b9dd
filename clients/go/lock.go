package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Lock is a held lock. The client renews it until it is released or lost. It
// is safe for concurrent use.
type Lock struct {
	// One goroutine makes all calls about the lock: it renews, and then
	// releases. It does not decide whether the lease has run out. Every reader
	// compares the deadline with the clock, so a stuck or starved goroutine can
	// lose the lock but cannot hide the loss. A lock in a session has no goroutine:
	// it follows the session's lease, and the goroutine that finishes it releases it.

	// A check takes no mutex, and any goroutine can complete it. In a starved process,
	// a goroutine that is preempted would hold a mutex for seconds.

	client   *Client
	stub     *stubCluster          // nil for a real lock
	events   *lockEvents           // may be nil
	grant    *grant                // only the goroutine uses its lease
	lease    atomic.Pointer[lease] // a copy of the grant's, for the checks
	state    atomic.Pointer[lockState]
	watchdog *time.Timer
	alarms   *alarmSet // nil unless the lease is watched

	ctx          context.Context // the work's, without the clock check
	stopWork     context.CancelCauseFunc
	renewing     context.Context // ends when the lock is lost, or its work has ended
	stopRenewals context.CancelFunc
	onLoss       func(error)     // may be nil, and may be called more than once
	onRenewal    func(*response) // may be nil
	finished     chan struct{}   // closed when the work has ended
	settled      chan struct{}   // closed when releaseErr is set
	releaseErr   error
	addedAt      time.Time    // to its session
	revision     atomic.Int64 // of the latest update of the metadata
	isOverdue    atomic.Bool  // for a session's lease: whether a panic has waited in vain for its Close
	lossLog      *lossLog     // nil if the loss is reported in another way

	mu       sync.Mutex
	metadata metadata   // of the latest update
	isDone   bool       // see MarkDone
	stop     stopSignal // what the work had been told when it ended
	outcome  outcome    // what the release reports

	releasedBy releaser // of a run, if its Release has ended the context
}

// A releaser says which goroutine has called Release for a run.
type releaser int

const (
	notReleased releaser = iota
	releasedByWork
	releasedByOther
)

type lockState struct {
	loss       *LostError
	isFinished bool // whether the work has ended
}

// hold keeps a grant until it is released or lost. The lock's context is a child of parent.
func (c *Client) hold(parent context.Context, g *grant, onLoss func(error)) *Lock {
	l := c.newLock(parent, g, onLoss)
	if g.session != nil {
		l.lossLog = &lossLog{lock: l}
		g.session.add(l)
	} else {
		l.startRenewing()
	}
	return l
}

func (c *Client) newLock(parent context.Context, g *grant, onLoss func(error)) *Lock {
	l := &Lock{client: c, stub: c.stub, grant: g, metadata: g.metadata, onLoss: onLoss, finished: make(chan struct{}), settled: make(chan struct{})}
	if g.session != nil {
		l.ctx, l.stopWork = context.WithCancelCause(parent) // The session checks its locks when it ends.
	} else {
		l.ctx, l.stopWork = c.open.limit(parent)
	}
	l.renewing, l.stopRenewals = context.WithCancel(c.running)
	l.state.Store(new(lockState))
	l.events = newLockEvents(l)
	return l
}

// firstOnly drops the repeated calls about one loss. Unlike a [sync.Once], it never blocks.
func firstOnly(onLoss func(error)) func(error) {
	var wasCalled atomic.Bool
	return func(loss error) {
		if !wasCalled.Swap(true) {
			onLoss(loss)
		}
	}
}

// startRenewing starts the lock's goroutine.
func (l *Lock) startRenewing() {
	c := l.client
	c.held.Add(1)
	l.lossLog = &lossLog{lock: l}
	l.startWatching()
	go func() {
		defer c.pending.Done()
		defer c.held.Add(-1)
		l.keepAlive(l.renewing)
		l.stopWatching()
		l.settle()
	}()
}

// Name returns the name of the lock.
func (l *Lock) Name() string { return l.grant.name }

// Token returns the fencing token, which increases with every grant. Send it
// to the protected resource with every write, and every read on which one depends.
func (l *Lock) Token() int64 { return l.grant.token }

// ReadingToken returns the token for a guarded read. It is the same for all
// concurrent holders of a [Shared] lock, and otherwise equals [Lock.Token].
func (l *Lock) ReadingToken() int64 { return l.grant.readingToken }

// Sequence returns the sequence number of the request, which the cluster assigned when it
// arrived. A lock serves its waiters in that order. It is 0 for a partition. Use
// [Lock.Token] for fencing, because a multi-lock can be overtaken by a later request.
func (l *Lock) Sequence() int64 { return l.grant.sequence }

// Run returns the name of the run of [Client.Once], which suits an idempotency
// key. It returns "" for other locks.
func (l *Lock) Run() string { return l.grant.run }

// MarkDone makes [Client.Once] or [Client.Schedule] record the run as done however the
// work ends, unless the lock is lost. Call it when the result is committed, so that a
// later error or a shutdown does not repeat the run. It has no effect on other locks.
func (l *Lock) MarkDone() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isDone = true
}

// Attempt returns the number of this attempt at a run of [Client.Once],
// starting at 1. It returns 0 for other locks.
func (l *Lock) Attempt() int { return l.grant.attempt }

// Context returns a context that ends when the work must stop. Its cause
// matches [ErrLost], [ErrClosed] or [ErrReleased], unless the context that was
// passed along with the [Work] ended first.
//
// Its methods read the clock, so they report a loss at once after a pause of the
// process. A context that is derived from it ends when one of several timers fires.
// Hundreds of computing goroutines can delay them all, if the process has many other
// timers and the TTL is short. Such work should call [Lock.Err].
func (l *Lock) Context() context.Context { return leaseContext{l.ctx, l} }

// Err returns nil while the work may continue, and afterwards the cause of
// [Lock.Context]. It reads the clock, and sends no request.
func (l *Lock) Err() error {
	l.check()
	return context.Cause(l.ctx)
}

// Release releases the lock, and must be called only after the work has ended.
// It returns a [LostError] if the lock did not protect the work to its end.
// After [ErrUnavailable], the client keeps trying in the background. Releases that
// follow each other in one outage share one [Config.Timeout]. Further calls return
// the same result.
//
// Within [Client.Once] and [Client.Schedule], Release only ends the lock's context, and
// does not complete the run. The attempt has failed if the work then returns an error, or
// if another goroutine has stopped the work in this way. Call [Lock.MarkDone] to prevent
// that. The lock is released when the work has returned.
// Within [Client.Partitions], Release only returns an error. For a [Session.Member] lock,
// it begins to close the session, and does not wait for that.
//
// Release takes no context, because the caller's has often ended by then.
func (l *Lock) Release() error {
	if l.grant.partition != "" {
		return errors.New("holdfast: Release does not apply to a partition, which its worker releases when it moves")
	}
	if l.grant.isMember {
		l.grant.session.beginClose(errMemberReleased)
		return l.lossErr()
	}
	if l.grant.run == "" {
		return l.finish(nil)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if loss := l.currentLoss(); loss != nil {
		return loss
	}
	// The cause cannot tell, because the release of an enclosing lock has the same one.
	if l.ctx.Err() == nil {
		l.releasedBy = releasedByOther
		if l.stub != nil || l.client.work.includesCallerUnder(l) {
			l.releasedBy = releasedByWork
		}
	}
	l.stopWork(ErrReleased)
	return nil
}

// A leaseContext checks the lease whenever it is consulted. A timer alone would
// fire too late for work that resumes after a pause.
type leaseContext struct {
	context.Context
	lease interface{ check() }
}

func (c leaseContext) Done() <-chan struct{} {
	c.lease.check()
	return c.Context.Done()
}

func (c leaseContext) Err() error {
	c.lease.check()
	return c.Context.Err()
}

// check stops the work if it must not continue.
func (l *Lock) check() {
	c, session := l.client, l.grant.session
	switch state := l.state.Load(); {
	case state.loss != nil:
		l.announce(state.loss) // The goroutine that found the loss may have been preempted.
	case state.isFinished:
	case session.loss() != nil:
		l.loseWithSession(session.loss())
	case l.stub == nil && c.transport.router.hasReplaced(l.grant.cluster):
		l.loseUnlessFinished("", errClusterReplaced.Error())
	case l.stub != nil || !l.grant.hasDeadline() || l.remaining(c.now(), c.lag.current()) > 0:
		if c.open.Err() != nil {
			l.stopWork(ErrClosed)
		} else if session != nil && session.lease.ctx.Err() != nil {
			l.stopWork(context.Cause(session.lease.ctx))
		}
	case l.lease.Load().endsAtHoldLimit():
		l.loseUnlessFinished("max_hold", "it reached its maximum hold time")
	case c.lag.current() >= starvedLag:
		l.loseUnlessFinished("", "its lease was not renewed in time, while the process was starved of CPU")
	default:
		l.loseUnlessFinished("", "its lease was not renewed in time")
	}
}

func (l *Lock) currentLoss() *LostError {
	l.check()
	return l.state.Load().loss
}

// lossErr is like currentLoss, for callers that return an error.
func (l *Lock) lossErr() error {
	if loss := l.currentLoss(); loss != nil {
		return loss
	}
	return nil
}

// lose records a loss, and returns the first one.
func (l *Lock) lose(endedBy, detail string) *LostError {
	loss := l.grant.lostError(endedBy, detail)
	loss = l.update(func(s *lockState) { s.loss = cmp.Or(s.loss, loss) }).loss
	l.announce(loss)
	return loss
}

// loseUnlessFinished records a loss that matters only to work that still runs.
func (l *Lock) loseUnlessFinished(endedBy, detail string) {
	l.recordUnlessFinished(l.grant.lostError(endedBy, detail))
}

func (l *Lock) loseWithSession(cause *LostError) {
	loss := *cause
	loss.Lock = l.grant.name
	l.recordUnlessFinished(&loss)
}

func (l *Lock) recordUnlessFinished(loss *LostError) {
	state := l.update(func(s *lockState) {
		if s.loss == nil && !s.isFinished {
			s.loss = loss
		}
	})
	if state.loss != nil {
		l.announce(state.loss)
	}
}

// update changes the state atomically, and returns the new one.
func (l *Lock) update(change func(*lockState)) lockState {
	for {
		old := l.state.Load()
		next := *old
		change(&next)
		if l.state.CompareAndSwap(old, &next) {
			return next
		}
	}
}

// announce stops the work and the renewals. It may be called more than once.
func (l *Lock) announce(loss *LostError) {
	l.stopWork(loss)
	if l.onLoss != nil {
		l.onLoss(loss)
	}
	l.stopRenewals()
	l.events.noteLoss(loss)
	l.lossLog.start()
}

// finish records that the work has ended with workErr, and waits for the release.
func (l *Lock) finish(workErr error) error {
	l.mu.Lock()
	l.check()
	isFirst := !l.state.Load().isFinished
	loss := l.update(func(s *lockState) { s.isFinished = true }).loss
	if isFirst {
		if loss != nil {
			l.announce(loss) // It may have been found since the check.
		}
		if l.releasedBy != releasedByWork {
			l.stop = stopSignalOf(l.ctx)
		}
		if l.grant.run != "" {
			l.outcome = l.outcomeLocked(workErr, loss)
		}
		l.stopWork(ErrReleased)
		l.stopRenewals()
		close(l.finished)
	}
	l.mu.Unlock()
	if s := l.grant.session; s != nil && isFirst {
		s.remove(l)
		return l.releaseErr
	}
	if l.stub != nil && isFirst {
		l.settle() // A stub has no goroutine.
	}
	<-l.settled

	// Leases do not run during an outage, so a grant that the client has given up may
	// still exist. It would block the lock for another TTL.
	if isFirst && loss != nil && loss.EndedBy == "" && l.grant.isBound() {
		c := l.client
		if err := c.addPending(); err == nil {
			c.cleanups.Go(func() { _ = l.releaseInBackground() }) // The loss is the result.
			c.pending.Done()
		}
	}
	return l.releaseErr
}

func (l *Lock) outcomeLocked(workErr error, loss *LostError) outcome {
	switch {
	case loss != nil:
		return outcomeOf(loss, false)
	case l.isDone:
		return outcomeOf(nil, false)
	case l.releasedBy == releasedByOther:
		return outcomeOf(ErrReleased, false)
	}
	return outcomeOf(cmp.Or(l.stop.cause, workErr), errors.Is(l.stop.err, context.Canceled))
}

// keepAlive renews the lease until ctx ends.
func (l *Lock) keepAlive(ctx context.Context) {
	c := l.client
	renewAt, failures := l.grant.lease.renewAt, 0
	untilDue := func() time.Duration {
		if failures > 0 {
			return renewAt.Sub(c.now())
		}
		// The work of a starved process stops earlier, which must not leave less time for a renewal.
		return renewAt.Sub(c.now()) - l.grant.lease.allowance(c.lag.current())
	}
	defer c.transport.monitor.attend(0)()
	hint, stopHints := c.transport.monitor.hints.add(l.grant.id)
	defer stopHints()
	for {
		isHinted := hint.wait(ctx, min(untilDue(), clockCheckInterval))
		if ctx.Err() != nil || l.currentLoss() != nil {
			return
		}
		if !isHinted && untilDue() > 0 && !c.transport.router.claimRefresh() {
			continue
		}
		hint.Stop()
		if err := l.renew(ctx); err == nil {
			renewAt, failures = l.grant.lease.renewAt, 0
		} else if ctx.Err() == nil {
			// The lease is still valid, and a denied key may be replaced in its file.
			if failures == 0 {
				c.log.Warn("holdfast: cannot renew a "+l.grant.kind(), l.grant.kind(), l.grant.name, "error", err)
			}
			renewAt = c.now().Add(backoff(failures, 100*time.Millisecond, time.Second))
			failures++
		}
	}
}

func (l *Lock) renew(ctx context.Context) error {
	c := l.client
	resp, err := c.callWithin(ctx, l.grant.lease.deadline.Sub(c.now()), l.grant.request("renew", outcome{}))
	// This check comes first, so that a late response cannot revive the lock.
	l.check()
	if err == nil {
		if l.onRenewal != nil {
			l.onRenewal(resp)
		}
		l.grant.lease.extend(resp)
		l.publishLease()
	} else if rejection := asAPIError(err); rejection.Code == "token_stale" || rejection.endsSession() {
		l.loseUnlessFinished(rejection.endedBy, rejection.lossDetail())
	}
	return err
}

// settle ends the lock after its renewals, and reports the result to finish.
func (l *Lock) settle() {
	c := l.client
	if l.stub != nil {
		l.releaseErr = l.lossErr()
		close(l.settled)
		return
	}
	l.releaseErr = l.release()
	// An ended session reports for its locks, which may settle after the client has closed.
	if l.releaseErr != nil && !l.grant.session.hasEnded() {
		c.noteAbandoned()
	}
	if l.state.Load().loss != nil {
		l.lossLog.flush()
	} else if l.releaseErr != nil && c.running.Err() == nil && l.grant.session.loss() == nil {
		// Close reports the locks that it leaves, and a lost session is reported only once.
		c.log.Warn("holdfast: a "+l.grant.kind()+" was not released", l.grant.kind(), l.grant.name, "error", l.releaseErr)
	}
	l.events.reportEnd()
	close(l.settled)
	if s := l.grant.session; s != nil {
		if l.releaseErr != nil && s.lease.renewing.Err() == nil {
			s.cleanUp(l.backgroundRelease())
		}
	} else if errors.Is(l.releaseErr, ErrUnavailable) {
		c.cleanups.Go(func() {
			if err := l.releaseInBackground(); err != nil {
				c.noteAbandoned()
			}
		})
	}
}

// releaseInBackground retries the release until the outage ends or the client is closed.
func (l *Lock) releaseInBackground() error {
	c, release := l.client, l.backgroundRelease()
	if !l.grant.isBound() {
		// Later on, the token may belong to a holder in a rebuilt cluster.
		_, err := c.callWithin(c.running, l.grant.lease.deadline.Sub(c.now()), release)
		return err
	}
	_, err := c.transport.do(c.running, release)
	return err
}

func (l *Lock) backgroundRelease() *request {
	release := l.grant.request("release", l.outcome)
	release.priority = background
	return release
}

// deadline returns until when the grant is certain to last.
func (l *Lock) deadline() time.Time {
	if l.grant.session == nil {
		return l.lease.Load().deadline
	}
	shared := l.grant.session.lease.deadline()
	if own := l.grant.lease.deadline; l.grant.hasDeadline() && own.Before(shared) {
		return own
	}
	return shared
}

func (l *Lock) release() error {
	c, deadline, session := l.client, l.deadline(), l.grant.session
	if session.hasEnded() {
		return l.lossErr()
	}
	if c.running.Err() != nil {
		return l.lose("", "the client was closed before the work ended, so the lock is left to expire")
	}
	if loss := l.currentLoss(); loss != nil {
		// A revoked lock stays held until its deadline, but passes on earlier if the work stops.
		if loss.EndedBy == "revoked" {
			ctx, cancel := context.WithTimeout(c.running, deadline.Sub(c.now()))
			defer cancel()
			select {
			case <-l.finished:
				_, _ = c.callWithin(ctx, c.timeout, l.grant.request("release", l.outcome)) // The loss is the result.
			case <-ctx.Done():
			}
		}
		return loss
	}

	release, timeout := l.grant.request("release", l.outcome), c.timeout
	if errors.Is(l.stop.err, context.Canceled) && c.open.Err() == nil {
		timeout = c.shutdownTimeout() // Close usually follows, with a wait of its own.
	}
	// The outcome of a run is worth the whole wait, unless the run was told to stop.
	stall := c.transport.stalls.begin(c.timeout)
	if l.grant.run == "" || l.stop.err != nil {
		timeout = min(timeout, stall.remaining(c.timeout))
	}
	resp, err := c.callWithin(c.running, timeout, release)
	if errors.Is(err, ErrUnavailable) {
		c.transport.stalls.extend(stall)
	}
	switch rejection := asAPIError(err); {
	case err == nil && resp.Repeated && !release.isInDoubt():
		return l.lose("released", "another client released it")
	case err == nil:
		return nil
	case errors.Is(err, errClusterReplaced):
		return l.lose("", err.Error())
	case rejection.Code == "token_stale" && session.hasEnded():
		return nil // Session.Close has overtaken the release.
	case rejection.Code == "token_stale":
		// A lease that ran out after the work had ended has protected all of it. A run is not done, however.
		hasRunOut := !c.now().Before(deadline) && slices.Contains([]string{"expired", "max_hold", "unknown"}, rejection.endedBy)
		if hasRunOut && l.grant.run == "" {
			return nil
		}
		return l.lose(rejection.endedBy, rejection.Detail)
	}
	return fmt.Errorf("release %s %q: %w", l.grant.kind(), l.grant.name, err)
}
