package holdfast

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"sync"
	"time"
)

var errSessionClosed = &compoundError{"holdfast: the session is closed", []error{ErrClosed}}

var errMemberReleased = &compoundError{"holdfast: the member lock is released, which closes its session", []error{ErrReleased, ErrClosed}}

// A Session keeps any number of locks alive with one lease, like a session of ZooKeeper
// or etcd. Its locks share one deadline, and end together if the process crashes or the
// session is lost. A lock that is revoked or reaches its [MaxHold] does not end the others.
//
// Its methods take the same options as those of [Client], except for [TTL]. Every acquire
// is a separate holder, so the goroutines of one session exclude each other too.
//
// A Session is safe for concurrent use.
type Session struct {
	// The session's lease is a Lock, which is renewed, watched and released like any other.
	// The locks in the session have no goroutine, and consult that lease in each check.

	client *Client
	lease  *Lock
	member *Lock    // nil without one; set before the application gets the session
	locks  sync.Map // has each *Lock as a key until its holder has finished, even if it is lost
	taken  takenLocks

	mu      sync.Mutex
	state   sessionState
	pending int // acquires, locks, and the work of RunInSession
	byHand  int // the locks among them that the caller releases
}

type sessionState int

const (
	sessionOpen    sessionState = iota
	sessionClosing              // Close is waiting for acquires and work.
	sessionEnded                // No holder relies on the lease any longer.
)

// NewSession opens a session, which the client renews until it is closed or lost. The
// options [TTL] and [Metadata] apply. It fails with [ErrUnavailable] after [Config.Timeout].
//
// The context limits only the opening. The caller must call [Session.Close]. A process that
// needs a new session after each loss should use [Client.RunInSession] instead.
func (c *Client) NewSession(ctx context.Context, opts ...Option) (*Session, error) {
	o := options{recipe: recipeSession}
	if err := o.apply(opts); err != nil {
		return nil, err
	}
	opening, cancel := c.open.limit(ctx)
	defer cancel(nil)
	s, err := c.startSession(context.WithoutCancel(ctx), func() (*grant, error) { return c.openSession(opening, o.body.TTL, o.body.Metadata) })
	return s, withContextErr(ctx, err)
}

// startSession opens a session with open, and renews it. Its context is a child of parent.
func (c *Client) startSession(parent context.Context, open func() (*grant, error)) (*Session, error) {
	if err := c.addPending(); err != nil {
		return nil, err
	}
	g, err := open()
	if err != nil {
		c.pending.Done()
		return nil, fmt.Errorf("open a session: %w", err)
	}
	s := c.newSession(parent, g)
	c.sessions.Store(s, nil)
	s.lease.startRenewing()
	context.AfterFunc(s.lease.renewing, func() { c.sessions.Delete(s) })
	s.followLease()
	return s, nil
}

func (c *Client) newSession(parent context.Context, g *grant) *Session {
	s := &Session{client: c}
	s.taken.latest.Store(new(lossNotice))
	s.lease = c.newLock(parent, g, firstOnly(func(error) { s.checkLocks() }))
	s.lease.onRenewal = s.noteRenewal
	return s
}

// followLease makes the end of the session's context stop its holders.
func (s *Session) followLease() {
	context.AfterFunc(s.lease.ctx, func() {
		s.checkLocks()
		s.endIfIdle()
	})
}

type sessionBody struct {
	RequestID      string          `json:"requestId"`
	TTL            millis          `json:"ttlMs"`
	Name           string          `json:"name"`
	Metadata       json.RawMessage `json:"metadata,omitzero"`
	SupportsRevoke bool            `json:"supportsRevoke"`
}

// openSession returns the lease of a new session. It leaves a session whose response is
// lost or late to expire, because that session has no locks.
func (c *Client) openSession(ctx context.Context, ttl millis, metadata json.RawMessage) (*grant, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, ErrUnavailable)
	defer cancel()
	return c.awaitSession(ctx, ttl, metadata)
}

// awaitSession is like openSession, but waits through an outage.
func (c *Client) awaitSession(ctx context.Context, ttl millis, metadata json.RawMessage) (*grant, error) {
	for {
		c.lag.probe() // An outdated lag could end the session at once.
		body := sessionBody{RequestID: rand.Text(), TTL: ttl, Name: c.owner, Metadata: metadata, SupportsRevoke: true}
		resp, err := c.transport.do(ctx, &request{
			method:  http.MethodPost,
			path:    "/v1/sessions",
			body:    func(float64) (any, time.Duration) { return body, 0 },
			matches: func(r *response) bool { return r.Session != "" },
		})
		if err == nil {
			g := newSessionGrant(ttl, resp)
			err = c.renewIfDue(ctx, g)
			if err == nil && g.lease.remaining(c.now()) > 0 {
				return g, nil
			}
		}
		if err != nil && (ctx.Err() != nil || !asAPIError(err).endsSession()) {
			return nil, err
		}
	}
}

// ID returns the name by which the cluster knows the session, such as "s-17".
func (s *Session) ID() string { return s.lease.grant.name }

// Member returns the member lock of a session of [Client.RunInSession]. It panics without the
// option [Member]. The lock is held until the session is closed, so its [Lock.Release] only
// stops the work, as [Session.Close] does.
func (s *Session) Member() *Lock {
	if s.member == nil {
		panic("holdfast: the session has no member lock: pass the option Member to RunInSession")
	}
	return s.member
}

// memberOptions returns the options of the member lock, which only the session's end releases.
func (s *Session) memberOptions(m metadata) options {
	body := acquireBody{Session: s.ID(), Metadata: m.fields}
	return options{recipe: recipeRunInSession, body: body, metadata: m, session: s, isByHand: true}
}

// holdMember keeps the member lock. Its loss stops all holders, but not the session's renewals.
func (s *Session) holdMember(g *grant) {
	s.member = s.client.hold(context.WithoutCancel(s.lease.ctx), g, s.lease.stopWork)
}

// Context returns a context that ends when the session is lost or is being closed. Its
// cause matches [ErrSessionLost] or [ErrClosed]. Its methods read the clock, like those of
// [Lock.Context].
//
// Within [Client.RunInSession], it also ends with that call's context, and at the loss of the
// member lock. The cause is then the [LostError] of that lock.
func (s *Session) Context() context.Context { return s.lease.Context() }

// Err returns nil while the session is open, and afterwards the cause of [Session.Context].
// It reads the clock, and sends no request.
func (s *Session) Err() error { return s.lease.Err() }

// Close ends the session, and never hands over a lock under running work:
//
//  1. The session's waits and the contexts of its locks end with the cause [ErrClosed].
//  2. Close waits without a limit until the session's [Work] has returned, and renews the
//     session meanwhile. Work that has lost its lock gets only [Config.Timeout], or as
//     long as other work runs. The session is then left to expire.
//  3. One request releases all remaining locks, including those from [Session.Acquire].
//     Stop using them before you call Close.
//
// If the session is lost, Close returns a [LostError], and does not wait for work beyond the
// session's deadline. After [ErrUnavailable], the client keeps trying in the background.
//
// In the goroutine of the session's own work, Close returns at once, and the session ends
// when all its work has returned. Close may be called more than once.
//
// During a panic, Close logs the panic at once, and waits for at most 15 seconds. It then
// returns an error, and the steps continue in the background.
func (s *Session) Close() error {
	if s.delaysPanic() {
		resume := logPanic(s.client.log, recover())
		defer resume()
	}
	return s.close(panicGrace)
}

// close begins to close the session, and waits for the end. The grace period applies to a panic.
func (s *Session) close(grace time.Duration) error {
	s.beginClose(errSessionClosed)
	if s.client.work.includesCallerIn(s) {
		return nil
	}
	if isPanicking() {
		return s.awaitCloseInPanic(grace)
	}
	s.awaitEnd()
	return s.lease.releaseErr
}

// beginClose tells the holders to stop. The last of them to finish ends the session.
func (s *Session) beginClose(cause error) {
	s.mu.Lock()
	s.state = max(s.state, sessionClosing)
	s.mu.Unlock()
	// A loss that came first must remain the cause, or RunInSession would not join again.
	s.lease.check()
	if s.member != nil {
		s.member.check()
	}
	s.lease.stopWork(cause)
	s.endIfIdle()
}

// awaitEnd waits until a closing session is closed in the cluster, or is left to expire.
func (s *Session) awaitEnd() {
	notice := time.AfterFunc(slowClose, func() { s.client.warnOfSlowWork(renewedAmong(s.client.work.locksIn(s))) })
	defer notice.Stop()
	for !isClosedWithin(s.lease.settled, s.client.timeout) {
		s.abandonLostWork()
	}
}

// abandonLostWork leaves the session to expire if all its remaining work has lost its locks.
// Closing it in the cluster would hand a revoked lock over before its deadline.
func (s *Session) abandonLostWork() {
	locks := s.client.work.locksIn(s)
	if len(locks) > 0 && len(renewedAmong(locks)) == 0 {
		s.lease.loseUnlessFinished("", "it is left to expire, because work that has lost its lock has not returned")
	}
}

// CloseWithin is like [Session.Close], but waits for work only until the limit. The session
// is then no longer renewed, so other holders can get its locks while that work continues.
// End the process when CloseWithin returns a [LostError].
//
// During a panic, the work gets at most 15 seconds, and the session stays renewed.
func (s *Session) CloseWithin(limit time.Duration) error {
	if s.delaysPanic() {
		resume := logPanic(s.client.log, recover())
		defer resume()
	}
	if !isPanicking() {
		go s.abandonWorkAfter(limit)
	}
	return s.close(min(limit, panicGrace))
}

func (s *Session) abandonWorkAfter(limit time.Duration) {
	if !isClosedWithin(s.lease.renewing.Done(), limit) && len(s.client.work.locksIn(s)) > 0 {
		s.lease.loseUnlessFinished("", "it is left to expire, because its work was still running when CloseWithin stopped waiting")
	}
}

// allLocks yields the locks whose holders have not finished.
func (s *Session) allLocks() iter.Seq[*Lock] {
	return func(yield func(*Lock) bool) {
		s.locks.Range(func(key, _ any) bool { return yield(key.(*Lock)) })
	}
}

// checkLocks passes the loss or the closing of the session on to its locks.
func (s *Session) checkLocks() {
	for lock := range s.allLocks() {
		lock.check()
	}
}

// loss returns nil unless the session is lost. A nil session, that of a lock with a
// lease of its own, is never lost.
func (s *Session) loss() *LostError {
	if s == nil {
		return nil
	}
	return s.lease.currentLoss()
}

// hasEnded reports whether the session is being closed in the cluster, with all its locks.
func (s *Session) hasEnded() bool { return s != nil && s.lease.state.Load().isFinished }

func (s *Session) limit(parent context.Context) (context.Context, context.CancelCauseFunc) {
	return limit(parent, s.lease.ctx)
}

func (s *Session) addPending() error {
	if err := s.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The session may have ended since the check, which cannot be made under the mutex.
	if err := context.Cause(s.lease.ctx); err != nil {
		return err
	}
	s.pending++
	return nil
}

func (s *Session) replacePending(grants []*grant) {
	s.mu.Lock()
	s.pending += len(grants) - 1
	s.byHand += countByHand(grants...)
	s.mu.Unlock()
	if s.lease.ctx.Err() != nil {
		go s.endIfIdle() // A canceled acquire must not wait for the cluster.
	}
}

func countByHand(grants ...*grant) (count int) {
	for _, g := range grants {
		if g.isByHand {
			count++
		}
	}
	return count
}

// add makes a new lock follow the session.
func (s *Session) add(l *Lock) {
	if l.grant.hasDeadline() {
		l.startWatching()
	}
	l.addedAt = s.client.now()
	s.locks.Store(l, nil)
	// From here on the session finds the lock. It may have missed it until now.
	if taken := s.taken.find(l.grant); taken != nil {
		taken.lose(l)
	}
	l.grant.noticeBefore = nil
	l.check()
	if s.hasEnded() {
		_ = l.finish(nil) // Close has released the lock, as if it had been granted a moment earlier.
	}
}

// remove releases a lock whose holder has finished.
func (s *Session) remove(l *Lock) {
	if l.grant.hasDeadline() {
		l.stopWatching()
	}
	l.settle()
	s.locks.Delete(l)
	s.mu.Lock()
	s.pending--
	s.byHand -= countByHand(l.grant)
	s.mu.Unlock()
	s.endIfIdle()
}

// endIfIdle closes the session in the cluster once it is no longer open, and its holders
// have finished. Only Session.Close may release the locks that were acquired by hand: after a
// loss, or when the client is closed, their holders may still be working.
func (s *Session) endIfIdle() {
	if s.lease.ctx.Err() == nil {
		return
	}
	s.mu.Lock()
	isDue := s.state == sessionOpen && s.pending == 0 || s.state == sessionClosing && s.pending == s.byHand
	if isDue {
		s.state = sessionEnded
	}
	s.mu.Unlock()
	if !isDue {
		return
	}
	// The holders must know before the cluster hands their locks over.
	s.checkLocks()
	_ = s.lease.finish(nil) // Close returns the result, and a failure is logged.
	for lock := range s.allLocks() {
		_ = lock.finish(nil) // This sends no request.
	}
}

// cleanUp retries a release or a withdrawal in the background for as long as the session is
// renewed, which would otherwise keep the lock held. It closes the channel when that is done.
func (s *Session) cleanUp(req *request) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx := s.lease.renewing
		for failures := 0; ctx.Err() == nil; failures++ {
			_, err := s.client.transport.do(ctx, req)
			rejection := asAPIError(err)
			if err == nil || rejection.Code == "token_stale" || rejection.endsSession() || errors.Is(err, errWrongName) {
				return
			}
			sleep(ctx, backoff(failures, 100*time.Millisecond, 5*time.Second))
		}
	}()
	return done
}
