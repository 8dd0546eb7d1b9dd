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

// A dialer queues the calls of one priority that wait for a connection to an endpoint,
// and decides how many dials they get. The pool's mutex guards it.
//
// Handshakes make a slow node slower, so few run at once. But each waiter for a lock
// needs its own connection, and at a round trip of 100 ms, four dials at a time would
// reconnect a thousand in 50 seconds. The limit therefore grows for as long as more
// dials do not make each of them slower. While completed calls keep the queue moving, only
// the network's round trip justifies more than one, because even the fastest dial may be slow.
type dialer struct {
	queue     []*queuedClaim // the oldest call is first
	servedAt  time.Time      // when a claim last got a connection
	reusedAt  time.Time      // when that connection came from a completed call
	dialedAt  time.Time      // when the last dial began
	undialed  int            // how many claims have not caused a dial yet
	dials     int            // those that count toward the limit
	redials   int            // how many failed dials may still be repeated
	limit     int
	fastest   time.Duration // the shortest dial since the dialer was last idle
	roundTrip time.Duration // the shortest TCP handshake since then
}

type queuedClaim struct {
	claim
	result chan dialResult // gets one element when the dialer removes the claim
}

type dialResult struct {
	conn *conn
	err  error
}

func (d *dialer) join(claim claim) *queuedClaim {
	if len(d.queue) == 0 && d.dials == 0 {
		d.limit, d.fastest, d.roundTrip = dialLimitMin, dialOverdue, dialOverdue
		d.redials = 0
	}
	position := len(d.queue)
	for position > 0 && d.queue[position-1].callBegan.After(claim.callBegan) {
		position--
	}
	queued := &queuedClaim{claim, make(chan dialResult, 1)}
	d.queue = slices.Insert(d.queue, position, queued)
	d.undialed = min(d.undialed+1, len(d.queue))
	return queued
}

// leave fails a claim, unless it already has its result.
func (d *dialer) leave(queued *queuedClaim) {
	if i := slices.Index(d.queue, queued); i >= 0 {
		d.queue = slices.Delete(d.queue, i, i+1)
		queued.result <- dialResult{err: errSilent}
	}
}

// serve gives the connection to the first claim, and reports whether there was one.
func (d *dialer) serve(c *conn) bool {
	if len(d.queue) == 0 {
		return false
	}
	if c.hasCompletedCall {
		d.reusedAt = time.Now()
	}
	d.queue[0].result <- dialResult{conn: c}
	d.queue = d.queue[1:]
	d.servedAt = time.Now()
	return true
}

// fail ends all claims, which would otherwise learn only a few at a time that a node is down.
// Just after a successful dial it repeats the failed one, as a load balancer has working nodes.
func (d *dialer) fail(err error) {
	if d.redials > 0 {
		d.redials--
		d.undialed++
		return
	}
	for _, queued := range d.queue {
		queued.result <- dialResult{err: err}
	}
	d.queue = nil
}

// beginDial reports whether another dial is due, and counts it until endDial.
func (d *dialer) beginDial() bool {
	if d.undialed == 0 || d.dials >= min(d.limit, len(d.queue)) {
		return false
	}
	d.countDial()
	return true
}

// beginExtraDial allows a dial beyond the limit for the claim that has just joined, if nothing
// has happened for as long as that claim can wait. The dials in progress may hang, and they
// count for longer than a call with a short deadline lasts.
func (d *dialer) beginExtraDial(patience time.Duration) bool {
	if time.Since(d.dialedAt) < patience || time.Since(d.servedAt) < patience {
		return false
	}
	d.countDial()
	return true
}

func (d *dialer) countDial() {
	d.undialed--
	d.dials++
	d.dialedAt = time.Now()
}

// endDial adjusts the limit. The connection is nil if the dial has failed or is overdue.
func (d *dialer) endDial(took time.Duration, opened *conn) {
	d.dials--
	if opened != nil {
		d.redials = d.limit
		d.fastest = min(d.fastest, took)
		d.roundTrip = min(d.roundTrip, opened.tcpHandshake)
	}
	expected, lowest := 2*d.fastest, dialLimitMin
	if time.Since(d.reusedAt) < took {
		expected, lowest = dialRoundTrips*d.roundTrip, 1
	}
	if opened != nil && took <= expected+dialJitter {
		d.limit = min(d.limit+1, dialLimitMax)
	} else {
		d.limit = max(d.limit-1, lowest)
	}
}
