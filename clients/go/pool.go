package holdfast

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// idleTimeout frees connections, which count toward the identity's quota.
	idleTimeout = 90 * time.Second
	// A node closes a connection that has had no request in its first minute. An attempt
	// on it would be in doubt.
	unusedTimeout = 20 * time.Second
	idleMax       = 256
)

// An endpoint pools the connections to one origin.
//
// The origin may be a load balancer or a name with several IP addresses, so a new
// connection can succeed where an old one failed. The reverse happens too, when
// DNS fails or a gateway is full. A failure therefore closes no other connection.
// It only makes the idle ones suspect, and calls return to those if a new
// connection fails as well. A [net/http.Transport] offers no such choice, and
// cannot reserve a connection for renewals.
type endpoint struct {
	dialer
	// holdsLocks reports whether to keep the best idle connection for urgent calls.
	holdsLocks func() bool
	open       context.Context // ends when the endpoint is closed
	markClosed context.CancelFunc

	mu               sync.Mutex
	ordinary, urgent lane
	trusted, suspect []*conn // the idle connections, with the best one last
	generation       uint32  // increases when the trusted connections become suspect
	doubtedAt        time.Time
	trustedAgainAt   time.Time
}

func newEndpoint(origin string, network network, tlsConfig func() *tls.Config, lag *lagMeter, holdsLocks func() bool) *endpoint {
	e := &endpoint{
		origin:     origin,
		network:    network,
		tlsConfig:  tlsConfig,
		lag:        lag,
		holdsLocks: holdsLocks,
	}
	e.open, e.markClosed = context.WithCancel(context.Background())
	e.first.Store(rand.Uint32N(1 << 16))
	return e
}

// A claim describes the connection that an attempt needs.
type claim struct {
	isUrgent       bool
	acceptsSuspect bool
	patience       time.Duration // how long to wait for it
	callBegan      time.Time     // lets a retry keep its position in the queue
	// onLate may be nil. Otherwise it is called after the patience, and the claim keeps waiting.
	onLate func()
}

// get returns an idle connection, or else the first that is opened or freed. The
// caller must pass it to put.
func (e *endpoint) get(ctx context.Context, claim claim) (*conn, error) {
	if ctx.Err() != nil {
		return nil, errSilent
	}
	lane := &e.ordinary
	if claim.isUrgent {
		lane = &e.urgent
	}
	first := e.first.Load()
	e.mu.Lock()
	if c := e.takeIdle(claim); c != nil {
		e.mu.Unlock()
		return c, nil
	}
	queued := lane.join(claim)
	e.startDials(lane)
	if lane.beginExtraDial(claim.patience) {
		go e.dial(lane, claim.patience)
	}
	e.mu.Unlock()

	for wait := claim.patience; wait > 0 && ctx.Err() == nil; wait = e.furtherWait(claim) {
		select {
		case result := <-queued.result:
			return result.conn, result.err
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	e.first.CompareAndSwap(first, first+1)
	if claim.onLate != nil && ctx.Err() == nil {
		claim.onLate()
		select {
		case result := <-queued.result:
			return result.conn, result.err
		case <-ctx.Done():
		}
	}
	e.mu.Lock()
	lane.leave(queued)
	e.mu.Unlock()
	result := <-queued.result
	return result.conn, result.err
}

// furtherWait extends the patience of a claim while its queue moves. An urgent call
// tries the next endpoint instead, because its lease is running out.
func (e *endpoint) furtherWait(claim claim) time.Duration {
	if claim.isUrgent {
		return 0
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return claim.patience - time.Since(e.ordinary.servedAt)
}

// startDials needs the mutex.
func (e *endpoint) startDials(lane *lane) {
	for lane.beginDial() {
		overdue := dialOverdue
		if first := lane.queue[0]; first.isUrgent {
			overdue = min(overdue, first.patience)
		}
		go e.dial(lane, overdue)
	}
}

// dial opens a connection for a lane. It continues if all calls leave, so that a slow
// handshake is not repeated forever.
func (e *endpoint) dial(lane *lane, overdue time.Duration) {
	began := time.Now()
	timer := time.AfterFunc(overdue, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		lane.endDial(overdue, nil)
		e.startDials(lane)
	})
	c, err := e.connect(e.open)

	e.mu.Lock()
	defer e.mu.Unlock()
	if timer.Stop() {
		lane.endDial(time.Since(began), c)
	}
	if err != nil {
		lane.fail(err)
		e.startDials(lane)
		return
	}
	c.generation, c.isReusable = e.generation, true
	if !lane.serve(c) {
		e.putLocked(c, true)
	}
	e.startDials(lane)
}

// takeIdle needs the mutex.
func (e *endpoint) takeIdle(claim claim) *conn {
	reserved := 0
	if !claim.isUrgent && e.holdsLocks() {
		reserved = 1
	}
	if len(e.trusted) > reserved {
		return take(&e.trusted, len(e.trusted)-1-reserved)
	}
	reserved -= len(e.trusted)
	if claim.acceptsSuspect && len(e.suspect) > reserved {
		return take(&e.suspect, len(e.suspect)-1-reserved)
	}
	return nil
}

func take(idle *[]*conn, i int) *conn {
	c := (*idle)[i]
	*idle = slices.Delete(*idle, i, i+1)
	c.idleTimer.Stop()
	return c
}

// put returns a connection to the pool. hasWorked says whether it is new, or has
// just delivered a definite response.
func (e *endpoint) put(c *conn, hasWorked bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.putLocked(c, hasWorked)
}

func (e *endpoint) putLocked(c *conn, hasWorked bool) {
	if !c.isReusable || e.open.Err() != nil {
		c.close()
		return
	}
	c.isPooled = true
	switch {
	case hasWorked:
		c.generation = e.generation
		if e.handOver(c) {
			return
		}
		e.trusted = append(e.trusted, c)
	case c.generation == e.generation:
		e.trusted = slices.Insert(e.trusted, 0, c)
	default:
		e.suspect = slices.Insert(e.suspect, 0, c)
	}
	timeout := unusedTimeout
	if c.wasUsed {
		timeout = idleTimeout
	}
	c.idleTimer = time.AfterFunc(timeout, func() { e.expire(c) })
	if len(e.trusted)+len(e.suspect) > idleMax {
		if len(e.suspect) > 0 {
			take(&e.suspect, 0).close()
		} else {
			take(&e.trusted, 0).close()
		}
	}
}

// handOver gives the connection to a waiting call, if there is one that may have it.
func (e *endpoint) handOver(c *conn) bool {
	if e.urgent.serve(c) {
		return true
	}
	isReserved := len(e.trusted) == 0 && e.holdsLocks()
	return !isReserved && e.ordinary.serve(c)
}

func (e *endpoint) expire(c *conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, idle := range []*[]*conn{&e.trusted, &e.suspect} {
		if i := slices.Index(*idle, c); i >= 0 {
			take(idle, i).close()
		}
	}
}

// doubt records that a connection has failed, so that the next attempt opens a new
// one, to the next IP address. After an error response, doubt acts at most once a
// second, so that an election does not cause a storm of connections.
func (e *endpoint) doubt(failed route, hasResponded bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.first.Store(failed.ipIndex + 1)
	// A new connection says nothing about the old ones, and those that fail together count once.
	if failed.isPooled && failed.generation == e.generation && (!hasResponded || time.Since(e.doubtedAt) > time.Second) {
		e.generation++
		e.doubtedAt = time.Now()
		e.trusted, e.suspect = nil, append(e.suspect, e.trusted...)
	}
}

// isMerelySlow reports whether late responses have just been arriving. A late attempt then
// casts no doubt, or each would cause a handshake. One still does now and then, because a new
// connection may lead to a faster node.
func (e *endpoint) isMerelySlow(patience time.Duration) bool {
	const doubtInterval = 10 * time.Second
	e.mu.Lock()
	defer e.mu.Unlock()
	return time.Since(e.trustedAgainAt) < 2*patience && time.Since(e.doubtedAt) < doubtInterval
}

// trustAgain undoes doubt after a connection has turned out to be merely slow.
func (e *endpoint) trustAgain(slow route) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.trustedAgainAt = time.Now()
	suspects := e.suspect
	e.suspect = nil
	for _, c := range suspects {
		// A new timeout could keep an unused connection beyond the node's limit.
		if c.generation == slow.generation && c.wasUsed {
			c.idleTimer.Stop()
			e.putLocked(c, true)
		} else {
			e.suspect = append(e.suspect, c)
		}
	}
}

func (e *endpoint) close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.markClosed()
	for _, c := range slices.Concat(e.trusted, e.suspect) {
		c.idleTimer.Stop()
		c.close()
	}
	e.trusted, e.suspect = nil, nil
}
