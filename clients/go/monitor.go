package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The monitor connects once a lease or a wait has lasted for monitorDelay, so short
	// programs pay nothing. It disconnects after monitorLinger without one.
	monitorDelay  = time.Second
	monitorLinger = 30 * time.Second
	// noticePatience limits the wait for the first notice, which a gateway may be buffering.
	noticePatience = 5 * time.Second
	// The delay between two streams doubles from the first to the last. It starts over after
	// a stream that has lasted for stableStream.
	noticeBackoffFirst = 4 * time.Second
	noticeBackoffLast  = 4 * time.Minute
	stableStream       = 30 * time.Second
	// A node sends a heartbeat every three seconds.
	heartbeatOverdue = 4 * time.Second
	// A renewal that has failed for makeRoomAfter, or for a quarter of its time, ends the
	// stream. Elections are shorter.
	makeRoomAfter = 3 * time.Second
)

var (
	errShed    = errors.New("the node has shed the stream")
	errDropped = errors.New("the node has ended the stream")
	errCutOff  = errors.New("the node knows no leader, although other nodes complete calls")
	errNoRoom  = errors.New("a renewal keeps failing at the stream's endpoint")
)

// A monitor reads the notices of a node, and knows whether the cluster is reachable.
//
// A notice is only advice. It brings a renewal or a hedge forward, and never ends a lease or
// fails a call. Without notices, the timeouts of the calls apply.
type monitor struct {
	transport    *transport
	running      context.Context // the client's
	hints        renewalHints
	reachability *reachability
	// healthy is nil unless a stream is open, and its node knows a leader.
	healthy atomic.Pointer[healthyStream]

	mu        sync.Mutex
	users     int       // the leases and waits that have lasted, and the listener
	idleSince time.Time // when the last of them ended
	isReading bool      // whether the goroutine runs
	leader    string    // the endpoint of the last known leader, or ""

	backoff time.Duration // only the goroutine uses it
}

// A healthyStream shows that its endpoint works, until its next heartbeat is overdue.
type healthyStream struct {
	pool  *pool
	until time.Time
	end   context.CancelCauseFunc
}

func newMonitor(running context.Context, t *transport) *monitor {
	return &monitor{transport: t, running: running, reachability: newReachability(running, t), backoff: noticeBackoffFirst}
}

// attend keeps the monitor connected during a lease or a wait, if that lasts. It has lasted
// for the elapsed time already.
func (m *monitor) attend(elapsed time.Duration) (leave func()) {
	leader := m.transport.router.leaderEndpoint() // It may fail before the monitor connects.
	timer := time.AfterFunc(monitorDelay-elapsed, func() { m.addUser(leader) })
	return func() {
		if !timer.Stop() {
			m.removeUser()
		}
	}
}

// addListener keeps the monitor connected, and reports each outage and its end.
func (m *monitor) addListener(onChange func(isReachable bool, message string)) {
	m.reachability.listen(onChange)
	m.addUser("")
}

// makeRoomAt ends a healthy stream at an endpoint where a renewal keeps failing. A gateway may
// limit the requests in progress, and an open stream occupies one of its slots.
func (m *monitor) makeRoomAt(p *pool) {
	if s := m.healthy.Load(); s != nil && s.pool == p && time.Now().Before(s.until) {
		s.end(errNoRoom)
	}
}

func (m *monitor) addUser(leader string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.users++
	if !m.isReading {
		m.isReading, m.leader = true, leader
		go m.readWhileNeeded()
	}
}

func (m *monitor) removeUser() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.users--
	m.idleSince = time.Now()
}

func (m *monitor) isIdle() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isIdleLocked()
}

func (m *monitor) isIdleLocked() bool {
	return m.running.Err() != nil || m.users <= 0 && time.Since(m.idleSince) >= monitorLinger
}

// keepsReading returns false if the goroutine must end. The next user then starts another.
func (m *monitor) keepsReading() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isReading = !m.isIdleLocked()
	return m.isReading
}

func (m *monitor) readWhileNeeded() {
	t := m.transport
	var tried []*pool
	for m.keepsReading() {
		reading, end := context.WithCancelCause(m.running)
		s := &noticeStream{monitor: m, end: end}
		s.pool, tried = t.router.pickForStream(tried, true)
		failure := t.readStream(reading, stream{pool: s.pool, path: "/v1/notices", patience: noticePatience, onEvent: s.receive})
		end(nil)
		m.healthy.Store(nil)
		m.reachability.setHasLeaderNotice(false)
		if !s.openedAt.IsZero() {
			tried = []*pool{s.pool}
		}
		isStable := !s.openedAt.IsZero() && time.Since(s.openedAt) >= stableStream
		hasRecovered := m.reachability.takeRecovery()
		if isStable || hasRecovered {
			m.backoff = noticeBackoffFirst
		}
		if isStreamRejected(failure) {
			m.backoff = noticeBackoffLast
		}
		if errors.Is(context.Cause(reading), errNoRoom) {
			t.log.Debug("holdfast: closed the notice stream", "endpoint", s.pool.endpoint, "reason", errNoRoom)
			// Unlike the backoff, this wait outlasts the end of an outage, because a full gateway looks like one.
			sleep(m.running, randomBetween(noticeBackoffLast/4, noticeBackoffLast))
		} else if m.running.Err() == nil && !errors.Is(failure.err, errStopped) {
			t.log.Debug("holdfast: cannot read notices", "endpoint", s.pool.endpoint, "error", failure.err)
			m.backOff()
		}
	}
}

// isStreamRejected reports whether an early retry is pointless, or would add to an overload.
// The route may be blocked, or the node may be too old to have it.
func isStreamRejected(r report) bool {
	isPermanent := r.status != 0 && r.status < http.StatusInternalServerError && r.status != http.StatusMisdirectedRequest
	return isPermanent || asAPIError(r.err).Code == "overloaded" || errors.Is(r.err, errShed)
}

// backOff waits before the next stream. The end of an outage shortens the wait.
func (m *monitor) backOff() {
	until := time.Now().Add(randomBetween(m.backoff/4, m.backoff))
	m.backoff = min(2*m.backoff, noticeBackoffLast)
	select {
	case <-time.After(time.Until(until)):
	case <-m.running.Done():
	case <-m.reachability.recoveries:
		m.backoff = noticeBackoffFirst
		sleep(m.running, min(time.Until(until), randomBetween(m.backoff/4, m.backoff)))
	}
}

// swapLeader records the leader that a notice names, and returns the previous one.
func (m *monitor) swapLeader(leader string) (former string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	former, m.leader = m.leader, leader
	return former
}

// A noticeStream has the monitor's state for one stream. Heartbeats drive its timeouts.
type noticeStream struct {
	*monitor
	pool            *pool
	end             context.CancelCauseFunc
	openedAt        time.Time // zero until the first notice about the leader
	leaderlessSince time.Time // zero while the node knows a leader
	moveAt          time.Time // zero unless calls go to the same node
}

type notice struct {
	Leader   string
	Tokens   []int64
	Sessions []string
	Reason   string
}

func (s *noticeStream) receive(event streamEvent) error {
	var n notice
	isKnown := event.name == "leader" || event.name == "renew" || event.name == "dropped"
	if isKnown && json.Unmarshal(event.data, &n) != nil {
		return fmt.Errorf("a notice of the type %s is malformed", event.name)
	}
	switch event.name {
	case "leader":
		s.receiveLeader(n.Leader)
	case "renew":
		s.hints.adviseNamed(n.Tokens, n.Sessions)
	case "dropped":
		if n.Reason == "overloaded" {
			return errShed
		}
		return errDropped
	}
	if s.isIdle() || s.mustMove() {
		return errStopped
	}
	if s.isCutOff() {
		return errCutOff
	}
	if s.leaderlessSince.IsZero() {
		s.healthy.Store(&healthyStream{pool: s.pool, until: time.Now().Add(heartbeatOverdue), end: s.end})
	} else {
		s.healthy.Store(nil)
	}
	return nil
}

func (s *noticeStream) receiveLeader(address string) {
	if s.openedAt.IsZero() {
		s.openedAt = time.Now()
		s.hints.adviseAll() // Nodes do not replay the hints that the client has missed.
	}
	s.reachability.setHasLeaderNotice(address != "")
	if address == "" {
		// This node alone may be cut off, so no call moves.
		s.leaderlessSince = cmp.Or(s.leaderlessSince, time.Now())
		return
	}
	s.leaderlessSince = time.Time{}
	leader := parseOrigin(address, "http")
	if former := s.swapLeader(leader); former != "" && former != leader {
		s.transport.router.changeLeader(former, address, s.pool)
	}
}

// mustMove reports whether calls have been going to the stream's node for a while. That node
// cannot report its own failure. The random delay spreads the handshakes of a fleet.
func (s *noticeStream) mustMove() bool {
	if called, count := s.transport.router.pick(nil); called != s.pool || count == 1 {
		s.moveAt = time.Time{}
		return false
	}
	s.moveAt = cmp.Or(s.moveAt, time.Now().Add(randomBetween(5*time.Second, 30*time.Second)))
	return time.Now().After(s.moveAt)
}

// isCutOff reports whether the node has lost contact with a cluster that works.
func (s *noticeStream) isCutOff() bool {
	last := s.reachability.lastResponse.Load()
	return !s.leaderlessSince.IsZero() && last != nil && last.pool != s.pool && last.callBegan.Sub(s.leaderlessSince) >= outageAfter
}
