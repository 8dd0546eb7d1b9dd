package holdfast

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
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

// A pool has the connections to one endpoint.
//
// The endpoint may be a load balancer or a name with several IP addresses, so a new
// connection can succeed where an old one failed. The reverse happens too, when
// DNS fails or a gateway is full. A failure therefore closes no other connection.
// It only makes the idle ones suspect, and calls return to those if a new
// connection fails as well. A [net/http.Transport] offers no such choice, and
// cannot reserve a connection for renewals.
type pool struct {
	connector
	// holdsLocks reports whether to keep the best idle connection for urgent calls.
	holdsLocks  func() bool
	open        context.Context // ends when the pool is closed
	markClosed  context.CancelFunc
	respondedAt atomic.Pointer[time.Time]     // nil before the first definite response
	late        atomic.Pointer[chan struct{}] // see lateSignal
	inUse       atomic.Int32                  // how many connections have a request in progress

	mu               sync.Mutex
	ordinary, urgent dialer
	trusted, suspect []*conn // the idle connections, with the best one last
	generation       uint32  // increases when the trusted connections become suspect
	doubtedAt        time.Time
	trustedAgainAt   time.Time
}

func newPool(endpoint string, network network, tlsConfig func() *tls.Config, lag *lagMeter, holdsLocks func() bool) *pool {
	p := &pool{
		endpoint:   endpoint,
		network:    network,
		tlsConfig:  tlsConfig,
		lag:        lag,
		holdsLocks: holdsLocks,
	}
	p.open, p.markClosed = context.WithCancel(context.Background())
	p.late.Store(new(make(chan struct{})))
	p.first.Store(rand.Uint32N(1 << 16))
	return p
}

// A claim describes the connection that an attempt needs.
type claim struct {
	isUrgent       bool
	acceptsSuspect bool
	// isForStream leaves the idle connections to calls, because a stream never returns its own.
	isForStream bool
	patience    time.Duration // how long to wait for it
	callBegan   time.Time     // lets a retry keep its position in the queue
	// onLate may be nil. Otherwise it is called after the patience, and the claim keeps waiting.
	onLate func()
}

// get returns an idle connection, or else the first that is opened or freed. The
// caller must pass it to put.
func (p *pool) get(ctx context.Context, claim claim) (*conn, error) {
	if ctx.Err() != nil {
		return nil, errSilent
	}
	d := &p.ordinary
	if claim.isUrgent {
		d = &p.urgent
	}
	first := p.first.Load()
	p.mu.Lock()
	if c := p.takeIdle(claim); c != nil {
		p.mu.Unlock()
		return c, nil
	}
	queued := d.join(claim)
	p.startDials(d)
	if d.beginExtraDial(claim.patience) {
		go p.dial(d, claim.patience)
	}
	p.mu.Unlock()

	for wait := claim.patience; wait > 0 && ctx.Err() == nil; wait = p.furtherWait(claim) {
		select {
		case result := <-queued.result:
			return result.conn, result.err
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	p.first.CompareAndSwap(first, first+1)
	if claim.onLate != nil && ctx.Err() == nil {
		claim.onLate()
		select {
		case result := <-queued.result:
			return result.conn, result.err
		case <-ctx.Done():
		}
	}
	p.mu.Lock()
	d.leave(queued)
	p.mu.Unlock()
	result := <-queued.result
	return result.conn, result.err
}

// furtherWait extends the patience of a claim while its queue moves. An urgent call
// tries the next endpoint instead, because its lease is running out.
func (p *pool) furtherWait(claim claim) time.Duration {
	if claim.isUrgent {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return claim.patience - time.Since(p.ordinary.servedAt)
}

// pollShare is below 1 while there are fewer connections than waiters, so that each waiter
// still polls at its usual rate. With whole polls, the last ones would get their turn only
// after losing their queue positions. The caller's own connection must count as in use.
func (p *pool) pollShare() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	inUse := float64(p.inUse.Load())
	return inUse / (inUse + float64(len(p.ordinary.queue)))
}

// startDials needs the mutex.
func (p *pool) startDials(d *dialer) {
	for d.beginDial() {
		overdue := dialOverdue
		if first := d.queue[0]; first.isUrgent {
			overdue = min(overdue, first.patience)
		}
		go p.dial(d, overdue)
	}
}

// dial opens a connection for a dialer. It continues if all calls leave, so that a slow
// handshake is not repeated forever.
func (p *pool) dial(d *dialer, overdue time.Duration) {
	began := time.Now()
	timer := time.AfterFunc(overdue, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		d.endDial(overdue, nil)
		p.startDials(d)
	})
	c, err := p.connect(p.open)

	p.mu.Lock()
	defer p.mu.Unlock()
	if timer.Stop() {
		d.endDial(time.Since(began), c)
	}
	if err != nil {
		d.fail(err)
		p.startDials(d)
		return
	}
	c.generation, c.isReusable = p.generation, true
	c.detach = context.AfterFunc(p.open, func() { c.socket.Close() })
	if !d.serve(c) {
		p.putLocked(c, true)
	}
	p.startDials(d)
}

// takeIdle needs the mutex.
func (p *pool) takeIdle(claim claim) *conn {
	if claim.isForStream {
		return nil
	}
	reserved := 0
	if !claim.isUrgent && p.holdsLocks() {
		reserved = 1
	}
	if len(p.trusted) > reserved {
		return take(&p.trusted, len(p.trusted)-1-reserved)
	}
	reserved -= len(p.trusted)
	if claim.acceptsSuspect && len(p.suspect) > reserved {
		return take(&p.suspect, len(p.suspect)-1-reserved)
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
func (p *pool) put(c *conn, hasWorked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.putLocked(c, hasWorked)
}

func (p *pool) putLocked(c *conn, hasWorked bool) {
	if !c.isReusable || p.open.Err() != nil {
		c.close()
		return
	}
	c.isPooled = true
	switch {
	case hasWorked:
		c.generation = p.generation
		if p.handOver(c) {
			return
		}
		p.trusted = append(p.trusted, c)
	case c.generation == p.generation:
		p.trusted = slices.Insert(p.trusted, 0, c)
	default:
		p.suspect = slices.Insert(p.suspect, 0, c)
	}
	timeout := unusedTimeout
	if c.wasUsed {
		timeout = idleTimeout
	}
	if c.idleTimer == nil {
		c.idleTimer = time.AfterFunc(timeout, func() { p.expire(c) })
	} else {
		c.idleTimer.Reset(timeout)
	}
	if len(p.trusted)+len(p.suspect) > idleMax {
		if len(p.suspect) > 0 {
			take(&p.suspect, 0).close()
		} else {
			take(&p.trusted, 0).close()
		}
	}
}

// handOver gives the connection to a waiting call, if there is one that may have it.
func (p *pool) handOver(c *conn) bool {
	if p.urgent.serve(c) {
		return true
	}
	isReserved := len(p.trusted) == 0 && p.holdsLocks()
	return !isReserved && p.ordinary.serve(c)
}

func (p *pool) expire(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, idle := range []*[]*conn{&p.trusted, &p.suspect} {
		if i := slices.Index(*idle, c); i >= 0 {
			take(idle, i).close()
		}
	}
}

// doubt records that a connection has failed, so that the next attempt opens a new
// one, to the next IP address. After an error response, doubt acts at most once a
// second, so that an election does not cause a storm of connections.
func (p *pool) doubt(failed route, hasResponded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.preferNextAddress(failed)
	// A new connection says nothing about the old ones, and those that fail together count once.
	if failed.isPooled && failed.generation == p.generation && (!hasResponded || time.Since(p.doubtedAt) > time.Second) {
		p.generation++
		p.doubtedAt = time.Now()
		p.trusted, p.suspect = nil, append(p.suspect, p.trusted...)
	}
}

// lateSignal returns a channel that the next call of markAttemptsLate closes.
func (p *pool) lateSignal() <-chan struct{} { return *p.late.Load() }

// markAttemptsLate makes all calls that wait for this endpoint hedge now.
func (p *pool) markAttemptsLate() { close(*p.late.Swap(new(make(chan struct{})))) }

func (p *pool) noteResponse() { p.respondedAt.Store(new(time.Now())) }

func (p *pool) hasRespondedWithin(d time.Duration) bool {
	at := p.respondedAt.Load()
	return at != nil && time.Since(*at) < d
}

// isMerelySlow reports whether late responses have just been arriving. A late attempt then
// casts no doubt, or each would cause a handshake. One still does now and then, because a new
// connection may lead to a faster node.
func (p *pool) isMerelySlow(patience time.Duration) bool {
	const doubtInterval = 10 * time.Second
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.trustedAgainAt) < 2*patience && time.Since(p.doubtedAt) < doubtInterval
}

// trustAgain undoes doubt after a connection has turned out to be merely slow.
func (p *pool) trustAgain(slow route) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trustedAgainAt = time.Now()
	suspects := p.suspect
	p.suspect = nil
	for _, c := range suspects {
		// A new timeout could keep an unused connection beyond the node's limit.
		if c.generation == slow.generation && c.wasUsed {
			c.idleTimer.Stop()
			p.putLocked(c, true)
		} else {
			p.suspect = append(p.suspect, c)
		}
	}
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.markClosed()
	for _, c := range slices.Concat(p.trusted, p.suspect) {
		c.idleTimer.Stop()
		c.close()
	}
	p.trusted, p.suspect = nil, nil
}
