package holdfast

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"
	"unicode/utf8"
)

const (
	// longPoll is short, so that a waiter notices a silent node before it loses
	// its queue position.
	longPoll = 3 * time.Second
	// firstPoll is shorter still, because a frozen node is as silent as a long poll, and
	// would stall even the caller of a free lock. Brief waits still need only one request.
	firstPoll = 250 * time.Millisecond
	// waitPerAttempt is the longest wait that an attempt asks for. Each attempt
	// extends the wait, so the total has no limit.
	waitPerAttempt = 4 * time.Minute
)

// Acquire waits in the lock's FIFO queue until the lock is granted, also during
// an outage. The caller must watch [Lock.Context] and call [Lock.Release].
// Prefer [Client.WithLock] unless the lock must outlive a function.
//
// The context limits only the wait. Once Acquire has returned, its end does not
// affect the lock.
func (c *Client) Acquire(ctx context.Context, name string, opts ...Option) (*Lock, error) {
	o := options{recipe: recipeLock}
	if err := o.apply(opts); err != nil {
		return nil, err
	}
	grant, err := c.acquire(ctx, name, o)
	if err != nil {
		return nil, err
	}
	grant.isByHand = true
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
		return nil, fmt.Errorf("acquire lock %q: %w", name, withContextErr(ctx, err))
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

// An acquisition makes requests for a lock until one yields a usable grant.
type acquisition struct {
	options
	client    *Client
	name      string    // the lock, or the first lock of a multi-lock
	waitUntil time.Time // with maxWait
	// mayExist says whether the current request may be queued, granted or in flight.
	mayExist bool
}

// run returns a grant for each lock. Close waits for the release of each.
func (a *acquisition) run(ctx context.Context) (grants []*grant, err error) {
	c := a.client
	if err := c.addPending(); err != nil {
		return nil, err
	}
	defer func() {
		if grants == nil {
			a.withdraw()
		}
		c.pending.Add(len(grants))
		c.pending.Done()
	}()
	ctx, cancel := c.open.limit(ctx)
	defer cancel(nil)
	if a.maxWait != nil {
		a.waitUntil = c.now().Add(*a.maxWait)
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, *a.maxWait+c.timeout, ErrUnavailable)
		defer stop()
	}

	a.body.Owner = c.owner
	for {
		c.lag.probe() // An outdated lag could end the lock at once.
		a.body.RequestID = rand.Text()
		grants, err := a.request(ctx)
		// A grant can end before the work starts, if its response is lost or late.
		code := asAPIError(err).Code
		hasEnded := code == "already_released" || code == "token_stale" ||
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

var errLateGrant = errors.New("holdfast: the grant arrived too late to be used")

// request makes one request, and prepares its grants for the work.
func (a *acquisition) request(ctx context.Context) (grants []*grant, err error) {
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
		if err := a.prepare(ctx, g, resp.MustConfirm); err != nil {
			return nil, err
		}
		grants = append(grants, g)
	}
	if slices.ContainsFunc(grants, func(g *grant) bool { return g.lease.remaining(a.client.now()) <= 0 }) {
		return nil, errLateGrant
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return grants, nil
}

// prepare confirms the grant of a run, and renews a grant that has arrived late.
func (a *acquisition) prepare(ctx context.Context, g *grant, mustConfirm bool) error {
	c := a.client
	if mustConfirm {
		if _, err := c.transport.do(ctx, g.call("confirm", outcome{})); err != nil {
			return err
		}
	}
	if c.now().Before(g.lease.renewAt) {
		return nil
	}
	resp, err := c.transport.do(ctx, g.call("renew", outcome{}))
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
	matches := func(r *response) bool {
		return r.RequestID == body.RequestID && (r.isQueued || len(r.Locks) == len(body.Locks))
	}
	for pollMax := firstPoll; ; pollMax = longPoll {
		acquire := &call{
			method:   http.MethodPost,
			path:     path + "/acquire",
			name:     nameInPath,
			priority: ordinary,
			body:     func(isProbe bool) (any, time.Duration) { return a.attemptBody(body, pollMax, isProbe) },
			matches:  matches,
		}
		resp, err := c.transport.do(ctx, acquire)
		a.mayExist = a.mayExist || acquire.isInDoubt() || err == nil || errors.Is(err, errWrongName)
		if err != nil || !resp.isQueued {
			return resp, err
		}
		// Cluster time stops during an outage, so the cluster may consider the wait far from over.
		if a.maxWait != nil && c.now().Sub(a.waitUntil) > time.Second {
			return nil, ErrHeld
		}
		// A node that is shutting down ends a poll at once.
		sleep(ctx, 100*time.Millisecond-c.now().Sub(resp.sentAt))
	}
}

// attemptBody returns the body of an attempt, and how long a node may hold it.
func (a *acquisition) attemptBody(body acquireBody, pollMax time.Duration, isProbe bool) (any, time.Duration) {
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
	if isProbe {
		// Otherwise a second silent node would go unnoticed for another long poll.
		poll = 100 * time.Millisecond
	}
	body.Wait, body.Poll = toMillis(wait), toMillis(poll)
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
	withdrawal := &call{
		method:   http.MethodDelete,
		path:     lockPath(a.name) + "/requests/" + a.body.RequestID,
		matches:  func(r *response) bool { return r.State != "" },
		priority: withdrawing,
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
