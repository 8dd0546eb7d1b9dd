package holdfast

import (
	"slices"
	"time"
)

const (
	dialLimitMin = 4
	dialLimitMax = 256
	// dialJitter is a delay that does not yet show that handshakes queue up at a node.
	dialJitter = 20 * time.Millisecond
	// After dialOverdue, a dial continues outside the limit, so that hung ones block no others.
	dialOverdue = time.Second
	// dialRoundTrips covers a lookup, TCP and TLS 1.2.
	dialRoundTrips = 4
)

// A lane queues the calls of one priority that wait for a connection to an endpoint,
// and decides how many dials they get. The endpoint's mutex guards it.
//
// Handshakes make a slow node slower, so few run at once. But each waiter for a lock
// needs its own connection, and at a round trip of 100 ms, four dials at a time would
// reconnect a thousand in 50 seconds. The limit therefore grows for as long as more
// dials do not make each of them slower. While completed calls keep the queue moving, only
// the network's round trip justifies more than one, because even the fastest dial may be slow.
type lane struct {
	queue     []*queuedClaim // the oldest call is first
	servedAt  time.Time      // when a claim last got a connection
	reusedAt  time.Time      // when that connection came from a completed call
	dialedAt  time.Time      // when the last dial began
	undialed  int            // how many claims have not caused a dial yet
	dials     int            // those that count toward the limit
	redials   int            // how many failed dials may still be repeated
	limit     int
	fastest   time.Duration // the shortest dial since the lane was last idle
	roundTrip time.Duration // the shortest TCP handshake since then
}

type queuedClaim struct {
	claim
	result chan dialResult // gets one element when the lane removes the claim
}

type dialResult struct {
	conn *conn
	err  error
}

func (l *lane) join(claim claim) *queuedClaim {
	if len(l.queue) == 0 && l.dials == 0 {
		l.limit, l.fastest, l.roundTrip = dialLimitMin, dialOverdue, dialOverdue
		l.redials = 0
	}
	position := len(l.queue)
	for position > 0 && l.queue[position-1].callBegan.After(claim.callBegan) {
		position--
	}
	queued := &queuedClaim{claim, make(chan dialResult, 1)}
	l.queue = slices.Insert(l.queue, position, queued)
	l.undialed = min(l.undialed+1, len(l.queue))
	return queued
}

// leave fails a claim, unless it already has its result.
func (l *lane) leave(queued *queuedClaim) {
	if i := slices.Index(l.queue, queued); i >= 0 {
		l.queue = slices.Delete(l.queue, i, i+1)
		queued.result <- dialResult{err: errSilent}
	}
}

// serve gives the connection to the first claim, and reports whether there was one.
func (l *lane) serve(c *conn) bool {
	if len(l.queue) == 0 {
		return false
	}
	if c.hasCompletedCall {
		l.reusedAt = time.Now()
	}
	l.queue[0].result <- dialResult{conn: c}
	l.queue = l.queue[1:]
	l.servedAt = time.Now()
	return true
}

// fail ends all claims, which would otherwise learn only a few at a time that a node is down.
// Just after a successful dial it repeats the failed one, as a load balancer has working nodes.
func (l *lane) fail(err error) {
	if l.redials > 0 {
		l.redials--
		l.undialed++
		return
	}
	for _, queued := range l.queue {
		queued.result <- dialResult{err: err}
	}
	l.queue = nil
}

// beginDial reports whether another dial is due, and counts it until endDial.
func (l *lane) beginDial() bool {
	if l.undialed == 0 || l.dials >= min(l.limit, len(l.queue)) {
		return false
	}
	l.countDial()
	return true
}

// beginExtraDial allows a dial beyond the limit for the claim that has just joined, if nothing
// has happened for as long as that claim can wait. The dials in progress may hang, and they
// count for longer than a call with a short deadline lasts.
func (l *lane) beginExtraDial(patience time.Duration) bool {
	if time.Since(l.dialedAt) < patience || time.Since(l.servedAt) < patience {
		return false
	}
	l.countDial()
	return true
}

func (l *lane) countDial() {
	l.undialed--
	l.dials++
	l.dialedAt = time.Now()
}

// endDial adjusts the limit. The connection is nil if the dial has failed or is overdue.
func (l *lane) endDial(took time.Duration, opened *conn) {
	l.dials--
	if opened != nil {
		l.redials = l.limit
		l.fastest = min(l.fastest, took)
		l.roundTrip = min(l.roundTrip, opened.tcpHandshake)
	}
	expected, lowest := 2*l.fastest, dialLimitMin
	if time.Since(l.reusedAt) < took {
		expected, lowest = dialRoundTrips*l.roundTrip, 1
	}
	if opened != nil && took <= expected+dialJitter {
		l.limit = min(l.limit+1, dialLimitMax)
	} else {
		l.limit = max(l.limit-1, lowest)
	}
}
