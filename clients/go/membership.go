package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// A fleet loses its sessions together, so even the first reopening has jitter. The delay
	// doubles while each loss follows the previous one within stableSession.
	reopenBackoffFirst = 250 * time.Millisecond
	reopenBackoffLast  = 4 * time.Second
	stableSession      = 10 * time.Second
	// slowJoin is how long a process waits for its member lock before it says so.
	slowJoin = time.Second
	// lossCheckTimeout is how long an outage may delay the check for an unreported loss.
	lossCheckTimeout = time.Second
)

// ownStops are the causes with which the application itself stops the work of a session.
var ownStops = []error{errSessionClosed, errMemberReleased}

// RunInSession opens a [Session], acquires its [Member] lock if there is one, and runs the
// work. After a loss of the session or the member lock, it runs the work again in a new
// session. It waits through outages of any length. The options [TTL], Member, [Metadata],
// [OnError] and [RetryDenied] apply, and the metadata is that of the member lock.
//
// The work's context is [Session.Context]. It ends at a loss, with ctx, and when the client
// closes. All holders in the session are then told to stop, and it accepts no further
// acquire. The client renews the session until the work and those holders have returned, and
// then closes it, which also releases the locks from [Session.Acquire]. Only then can the
// work start again.
//
// After a loss, the work is repeated whatever it returns. Other errors of the work go to
// OnError, and it is repeated with a backoff.
//
// RunInSession returns nil when the work returns nil before it is told to stop. It returns the
// work's own error, or nil, if the work has closed its session or released its member lock.
// Otherwise it returns the cause of ctx, [ErrClosed], or an error that another session would
// not fix. That includes [ErrDenied], unless RetryDenied is set.
func (c *Client) RunInSession(ctx context.Context, work func(context.Context, *Session) error, opts ...Option) error {
	o := options{recipe: recipeRunInSession}
	if err := o.apply(opts); err != nil {
		return err
	}
	if work == nil {
		return errors.New("holdfast: the work is nil")
	}
	if o.onError == nil {
		o.onError = func(err error) {
			c.log.Error("holdfast: RunInSession will open a new session after an error", "member", o.member, "error", err)
		}
	}
	r := reopener{options: o, client: c, work: work}
	return withContextErr(ctx, c.supervise(ctx, o, r.runRound))
}

// A reopener has the state of RunInSession that outlasts a session.
type reopener struct {
	options
	client   *Client
	work     func(context.Context, *Session) error
	previous *Session // of the latest round, or nil
	losses   int      // in quick succession, up to the latest round
}

// runRound opens a session, runs the work in it, and closes it.
func (r *reopener) runRound(ctx context.Context) (round, error) {
	c := r.client
	if r.previous != nil {
		r.previous.closeThroughOutage(ctx)
		r.previous = nil
	}
	if r.losses > 0 {
		sleep(ctx, backoff(r.losses-1, reopenBackoffFirst, reopenBackoffLast))
	}
	s, err := r.open(ctx)
	if err != nil {
		return round{}, err
	}
	r.previous = s
	defer s.closeAfterHolders()

	openedAt := c.now()
	if err := r.join(ctx, s); err != nil {
		if s.membershipLoss() == nil {
			return round{}, err
		}
		r.countLoss(c.now().Sub(openedAt))
		return round{}, nil
	}
	startedAt := c.now()
	ended := s.run(r.work)
	result := round{failure: ended.failure(), worked: c.now().Sub(startedAt)}
	isStoppedByWork := ctx.Err() == nil && slices.Contains(ownStops, ended.stop.cause)
	switch {
	case isStoppedByWork || ended.isComplete():
		result.isLast = true
	case ended.loss != nil:
		// Each holder in the session has a loss of its own to return.
		result.failure = stopSignal{context.Canceled, ErrLost}.without(ended.workErr)
		r.countLoss(result.worked)
	default:
		r.losses = 0
	}
	return result, nil
}

func (r *reopener) countLoss(after time.Duration) {
	if after >= stableSession {
		r.losses = 0
	}
	r.losses++
}

// open returns a session whose context ends with ctx. It waits through an outage.
func (r *reopener) open(ctx context.Context) (*Session, error) {
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	c := r.client
	return c.startSession(ctx, func() (*grant, error) { return c.awaitSession(ctx, r.body.TTL, nil) })
}

// join acquires the member lock, if there is one, and makes the session wait for the work.
func (r *reopener) join(ctx context.Context, s *Session) error {
	if r.member == "" {
		return s.addPending()
	}
	joining, cancel := context.WithCancel(ctx)
	defer cancel()
	explain := sync.OnceFunc(func() { go r.explainWait(joining) })
	o := s.memberOptions(r.metadata)
	o.onQueued = func(QueuePosition) { explain() }
	grant, err := r.client.acquire(ctx, r.member, o)
	if err != nil {
		return err
	}
	s.holdMember(grant)
	return s.addPending()
}

// explainWait logs a wait for the member lock that lasts, which usually means that two
// processes have the same name. The context ends with the wait.
func (r *reopener) explainWait(ctx context.Context) {
	if !sleep(ctx, slowJoin) {
		return
	}
	reading, cancel := context.WithTimeout(ctx, maxPatience)
	defer cancel()
	message := "holdfast: waiting to join as " + r.member
	// The identity may lack the permission to read the lock.
	if holder, err := r.client.leader(reading, r.member); err == nil && holder != nil && holder.Owner != "" {
		message += fmt.Sprintf(", which %s holds", holder.Owner)
	}
	if ctx.Err() == nil {
		r.client.log.Warn(printable(message), "lock", r.member)
	}
}

// run runs the work for which the session has been made to wait. The work counts as running
// under the session's lease, which is still renewed after the loss of the member lock.
func (s *Session) run(work func(context.Context, *Session) error) (r result) {
	locks := []*Lock{s.lease}
	if s.member != nil {
		locks = append(locks, s.member)
	}
	defer s.replacePending(nil)
	defer s.client.work.addIn(s, locks...)()
	r.workErr = work(s.Context(), s)
	r.loss = s.membershipLoss()
	r.stop = stopSignalOf(s.lease.ctx)
	if r.stop.err == nil {
		r.loss = cmp.Or(r.loss, s.findUnreportedLoss())
	}
	return r
}

// findUnreportedLoss asks the cluster whether the session and its member lock still exist. Work
// can learn of a loss in another way, such as a rejected write, and return before the next renewal.
func (s *Session) findUnreportedLoss() *LostError {
	ctx, cancel := context.WithTimeout(s.lease.ctx, lossCheckTimeout)
	defer cancel()
	tokens, err := s.readTokens(ctx)
	switch rejection := asAPIError(err); {
	case rejection.endsSession():
		return s.lease.lose(rejection.endedBy, rejection.lossDetail())
	case err == nil && s.member != nil && !slices.Contains(tokens, s.member.Token()):
		return s.member.lose("", "its session no longer holds it")
	}
	return nil
}

// membershipLoss returns nil unless the session or its member lock is lost.
func (s *Session) membershipLoss() *LostError {
	if s.member != nil {
		return s.member.currentLoss()
	}
	return s.loss()
}

// closeAfterHolders closes the session once all its holders have returned, however long that
// takes. It waits only briefly for the cluster, so that an outage does not hide the work's result.
func (s *Session) closeAfterHolders() {
	if isPanicking() {
		_ = s.Close() // It limits its wait, and logs a failure.
		return
	}
	c := s.client
	s.beginClose(errSessionClosed)
	if !isClosedWithin(s.lease.finished, slowClose) {
		c.warnOfSlowWork(c.work.locksIn(s))
		<-s.lease.finished
	}
	<-s.lease.settled
}

// closeThroughOutage waits until the cluster has closed an ended session, or until ctx ends.
// Leases do not run during an outage, so that session would block its replacement for a TTL.
func (s *Session) closeThroughOutage(ctx context.Context) {
	g := s.lease.grant
	// Without a cluster ID, the request could close a session of a rebuilt cluster.
	if s.lease.releaseErr != nil && g.isBound() && ctx.Err() == nil {
		_, _ = s.client.transport.do(ctx, g.request("release", outcome{})) // After a rejection, the session expires.
	}
}
