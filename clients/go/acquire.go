package holdfast

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	// longPoll is short, so that a waiter notices a silent node before it loses
	// its queue position.
	longPoll = 3 * time.Second
	// firstPoll is shorter still, because a frozen node is as silent as a long poll, and
	// would stall even the caller of a free lock. Brief waits still need only one request.
	firstPoll = 200 * time.Millisecond
	// waitPerAttempt is the longest wait that an attempt asks for. Each attempt
	// extends the wait, so the total has no limit.
	waitPerAttempt = 4 * time.Minute
)

// Acquire waits in the lock's FIFO queue until the lock is granted, also during
// an outage. The caller must watch [Lock.Context] and call [Lock.Release].
// Prefer [Client.WithLock] unless the lock must outlive a function.
//
// The context limits only the wait. Once Acquire has returned, its end does not
// affect the lock. If its deadline ends the wait, the error also matches [ErrHeld] if
// the lock was busy, or [ErrUnavailable] if the cluster did not respond.
func (c *Client) Acquire(ctx context.Context, name string, opts ...Option) (*Lock, error) {
	o := options{recipe: recipeLock, isByHand: true}
	if err := o.apply(opts); err != nil {
		return nil, err
	}
	grant, err := c.acquire(ctx, name, o)
	if err != nil {
		return nil, err
	}
	return c.hold(context.WithoutCancel(ctx), grant, nil), nil
}

// TryAcquire is like [Client.Acquire], but fails with [ErrHeld] if the lock is busy.
func (c *Client) TryAcquire(ctx context.Context, name string, opts ...Option) (*Lock, error) {
	return c.Acquire(ctx, name, append(slices.Clip(opts), tryOnce)...)
}

// acquire waits for a grant. The caller must pass it to hold, because Close
// waits for its release.
func (c *Client) acquire(ctx context.Context, name string, o options) (*grant, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	a := acquisition{client: c, name: name, options: o}
	grants, err := a.run(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire lock %q: %w", name, a.explain(ctx, err))
	}
	return grants[0], nil
}

func checkName(name string) error {
	if name == "" || name == "." || name == ".." || len(name) > 512 || !utf8.ValidString(name) {
		return fmt.Errorf(`holdfast: invalid lock name %.80q: it must be 1 to 512 bytes of UTF-8, and not "." or ".."`, name)
	}
	return nil
}

func lockPath(name string) string { return "/v1/locks/" + url.PathEscape(name) }

// A scope is a client or a session. Its end stops the waits and the work in it, and its
// Close waits for what is pending.
type scope interface {
	// limit returns a context that also ends with the scope. The caller must cancel it.
	limit(parent context.Context) (context.Context, context.CancelCauseFunc)
	// addPending counts an acquire, unless the scope has ended.
	addPending() error
	// replacePending counts the grants of an acquire instead of the acquire.
	replacePending(grants []*grant)
}

// scopeOf returns the session, or the client if that is nil.
func (c *Client) scopeOf(session *Session) scope {
	if session != nil {
		return session
	}
	return c
}

// An acquisition makes requests for a lock until one yields a usable grant.
type acquisition struct {
	options
	client    *Client
	name      string // the lock, or the first lock of a multi-lock
	began     time.Time
	waitUntil time.Time // with maxWait
	// mayExist says whether the current request may be queued, granted or in flight.
	mayExist bool
	// obstacle is what the request last waited for: ErrHeld, ErrUnavailable or nil.
	obstacle     error
	leaveMonitor func()        // nil until a request is queued
	reported     QueuePosition // the last that onQueued has received
}

// run returns a grant for each lock. Close waits for the release of each.
func (a *acquisition) run(ctx context.Context) (grants []*grant, err error) {
	c := a.client
	scope := c.scopeOf(a.session)
	if err := scope.addPending(); err != nil {
		return nil, err
	}
	defer func() {
		if a.leaveMonitor != nil {
			a.leaveMonitor()
		}
		if grants == nil {
			a.withdraw()
		}
		scope.replacePending(grants)
	}()
	ctx, cancel := scope.limit(ctx)
	defer cancel(nil)
	if c.stub != nil {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		return c.stub.grant(a), nil
	}
	a.began = c.now()
	if a.maxWait != nil {
		a.waitUntil = a.began.Add(*a.maxWait)
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, *a.maxWait+c.timeout, ErrUnavailable)
		defer stop()
	}

	a.body.Owner = c.owner
	for {
		c.lag.probe() // An outdated lag could end the lock at once.
		a.body.RequestID = rand.Text()
		grants, err := a.requestGrants(ctx)
		rejection := asAPIError(err)
		if a.session != nil && ctx.Err() == nil && rejection.endsSession() {
			a.session.lease.loseUnlessFinished(rejection.endedBy, rejection.lossDetail())
		}
		if err != nil && a.session.loss() != nil {
			return nil, a.session.loss()
		}
		// A grant can end before the work starts, if its response is lost or late.
		hasEnded := rejection.Code == "already_released" || rejection.Code == "token_stale" ||
			errors.Is(err, errLateGrant) || errors.Is(err, errClusterReplaced)
		if !hasEnded || ctx.Err() != nil {
			return grants, err
		}
		select {
		case <-a.withdraw():
		case <-ctx.Done():
		}
	}
}

// explain completes the error of run. At the caller's deadline, it adds why the wait lasted so long.
func (a *acquisition) explain(ctx context.Context, err error) error {
	isDeadline := errors.Is(ctx.Err(), context.DeadlineExceeded) && errors.Is(err, context.Cause(ctx))
	err = withContextErr(ctx, err)
	if isDeadline && a.obstacle != nil {
		return &deadlineError{err, a.obstacle}
	}
	return err
}

// A deadlineError also matches the obstacle. It does not wrap that, so work which returns it
// still only repeats its stop signal.
type deadlineError struct {
	err, obstacle error
}

func (e *deadlineError) Error() string {
	return e.err.Error() + ": " + strings.TrimPrefix(e.obstacle.Error(), "holdfast: ")
}

func (e *deadlineError) Unwrap() error        { return e.err }
func (e *deadlineError) Is(target error) bool { return target == e.obstacle }

var errLateGrant = errors.New("holdfast: the grant arrived too late to be used")

// requestGrants makes one request, and prepares its grants for the work.
func (a *acquisition) requestGrants(ctx context.Context) (grants []*grant, err error) {
	var noticeBefore *lossNotice
	if a.session != nil {
		noticeBefore = a.session.taken.latest.Load()
	}
	resp, err := a.poll(ctx)
	if err != nil {
		return nil, err
	}
	locks := resp.Locks
	if a.recipe != recipeMulti {
		locks = []grantedLock{{a.name, resp.Token}}
	}
	for _, lock := range locks {
		g := newGrant(lock, a.options, resp)
		g.noticeBefore = noticeBefore
		if err := a.prepare(ctx, g, resp.MustConfirm); err != nil {
			return nil, err
		}
		g.waited = a.client.now().Sub(a.began)
		grants = append(grants, g)
	}
	if slices.ContainsFunc(grants, a.isLate) {
		return nil, errLateGrant
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return grants, nil
}

// isLate reports whether a grant has ended before its work could start.
func (a *acquisition) isLate(g *grant) bool {
	if s := a.session; s != nil && (s.loss() != nil || s.taken.find(g) != nil) {
		return true
	}
	return g.hasDeadline() && g.lease.remaining(a.client.now()) <= 0
}

// prepare confirms the grant of a run, and renews a grant that has arrived late.
func (a *acquisition) prepare(ctx context.Context, g *grant, mustConfirm bool) error {
	c := a.client
	if mustConfirm {
		if _, err := c.transport.do(ctx, g.request("confirm", outcome{})); err != nil {
			return err
		}
	}
	if g.session != nil {
		return nil
	}
	return c.renewIfDue(ctx, g)
}

func (c *Client) renewIfDue(ctx context.Context, g *grant) error {
	if c.now().Before(g.lease.renewAt) {
		return nil
	}
	resp, err := c.transport.do(ctx, g.request("renew", outcome{}))
	if err == nil {
		g.lease.extend(resp)
	}
	return err
}

// poll repeats the acquire until it is granted. The request ID keeps its queue
// position, at any node.
func (a *acquisition) poll(ctx context.Context) (*response, error) {
	c, body := a.client, a.body
	path, nameInPath := lockPath(a.name), a.name
	if a.recipe == recipeMulti {
		path, nameInPath = "/v1/locks", ""
	}
	cluster := "" // A request without a session may follow the client to a new cluster.
	if a.session != nil {
		cluster = a.session.lease.grant.cluster
	}
	matches := func(r *response) bool {
		return r.RequestID == body.RequestID && (r.isQueued || len(r.Locks) == len(body.Locks))
	}
	if a.obstacle == nil && ctx.Err() == nil {
		a.obstacle = ErrUnavailable // A node has yet to respond.
	}
	for pollMax := a.firstPoll(ctx); ; pollMax = longPoll {
		acquire := &request{
			method:   http.MethodPost,
			path:     path + "/acquire",
			name:     nameInPath,
			cluster:  cluster,
			priority: ordinary,
			body:     func(share float64) (any, time.Duration) { return a.attemptBody(body, pollMax, share) },
			matches:  matches,
		}
		resp, err := c.transport.do(ctx, acquire)
		a.mayExist = a.mayExist || acquire.isInDoubt() || err == nil || errors.Is(err, errWrongName)
		if err != nil && acquire.hasFailed {
			a.obstacle = ErrUnavailable
		}
		if err != nil || !resp.isQueued {
			return resp, err
		}
		a.obstacle = ErrHeld
		if a.leaveMonitor == nil {
			// A slow call is no wait, so the monitor adds no handshake to a slow cluster.
			a.leaveMonitor = c.transport.monitor.attend(c.now().Sub(a.began))
		}
		a.reportPosition(QueuePosition{resp.Sequence, resp.Position})
		// Cluster time stops during an outage, so the cluster may consider the wait far from over.
		if a.maxWait != nil && c.now().Sub(a.waitUntil) > time.Second {
			return nil, ErrHeld
		}
		// A node that is shutting down ends a poll at once.
		sleep(ctx, min(pollMax, 100*time.Millisecond)-c.now().Sub(resp.sentAt))
	}
}

// firstPoll is 0 for a caller that asks for its position, which costs a waiter one more request.
// It ends well before the caller's deadline, because only a response shows that the lock is busy.
func (a *acquisition) firstPoll(ctx context.Context) time.Duration {
	if a.onQueued != nil {
		return 0
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 4*firstPoll {
		return max(time.Until(deadline)/4, 0)
	}
	return firstPoll
}

func (a *acquisition) reportPosition(position QueuePosition) {
	if a.onQueued == nil || position == a.reported {
		return
	}
	a.reported = position
	// The callback counts as work, so that a Close in it does not wait for this acquire.
	defer a.client.work.addIn(a.session)()
	a.onQueued(position)
}

// attemptBody returns the body of an attempt, and how long a node may hold it.
func (a *acquisition) attemptBody(body acquireBody, pollMax time.Duration, pollShare float64) (any, time.Duration) {
	wait := waitPerAttempt
	if a.maxWait != nil {
		if *a.maxWait == 0 {
			return body, 0
		}
		// A wait of 0 would turn the retry into a try-lock.
		wait = min(wait, max(time.Millisecond, a.waitUntil.Sub(a.client.now())))
	}
	// The poll outlasts a short wait, so that the node ends it with a rejection.
	poll := min(pollMax, wait+250*time.Millisecond)
	poll = min(poll, max(time.Duration(float64(poll)*pollShare), 100*time.Millisecond))
	pollMillis := toMillis(poll)
	body.Wait, body.Poll = toMillis(wait), &pollMillis
	return body, poll
}

// withdraw cancels the current request in the background, because it could
// otherwise block the lock. It closes the channel when that is done.
func (a *acquisition) withdraw() <-chan struct{} {
	done := make(chan struct{})
	if !a.mayExist {
		close(done)
		return done
	}
	a.mayExist = false
	c := a.client
	withdrawal := &request{
		method:   http.MethodDelete,
		path:     lockPath(a.name) + "/requests/" + a.body.RequestID,
		matches:  func(r *response) bool { return r.State != "" },
		priority: withdrawing,
	}
	if s := a.session; s != nil {
		withdrawal.path += "?session=" + queryEscape(s.ID())
		withdrawal.cluster = s.lease.grant.cluster
		return s.cleanUp(withdrawal)
	}
	c.cleanups.Go(func() {
		defer close(done)
		if _, err := c.callWithin(c.running, c.timeout, withdrawal); err != nil {
			c.noteAbandoned()
			c.log.Warn("holdfast: cannot withdraw a request, so it is left to expire", "lock", a.name, "error", err)
		}
	})
	return done
}
