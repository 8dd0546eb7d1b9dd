package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// openAttemptsMax limits the connections that one call occupies.
const openAttemptsMax = 4

// do retries a request at different nodes. It returns a successful response, a
// rejection, or the cause of ctx.
func (t *transport) do(ctx context.Context, req *request) (*response, error) {
	c := call{transport: t, request: req, began: time.Now(), patience: maxPatience, reports: make(chan report), ended: make(chan struct{})}
	if deadline, ok := ctx.Deadline(); ok {
		// Several silent attempts in a row must leave time for another.
		c.deadline, c.patience = deadline, min(max(time.Until(deadline)/6, minPatience), maxPatience)
	}
	defer c.end()

	first := c.start(ctx, 0)
	for current := first; ctx.Err() == nil; {
		var report report
		select {
		case report = <-c.reports:
		case <-current.lateSignal:
			report = current.earlyReport()
		case <-ctx.Done():
			continue
		}
		if report.isDefinite() {
			if !errors.Is(report.err, errClusterReplaced) {
				req.unresolved.Add(-1)
				t.monitor.reachability.noteResponse(report.pool, c.began)
			}
			if report.err == nil {
				c.markSpares(report.attempt)
			}
			t.stalls.end()
			t.router.replace(first.pool, report.pool)
			return report.resp, report.err
		}
		if report.isBlockedCheck() {
			return nil, report.err
		}
		if denial := c.record(report); denial != nil {
			return nil, denial
		}
		if report.attempt == current {
			current = c.start(ctx, c.delayAfter(report))
		}
	}
	if len(c.failures) > 0 {
		return nil, fmt.Errorf("%w (%v)", context.Cause(ctx), c.failures)
	}
	if _, cause := t.throttle.remaining(); cause != nil {
		return nil, fmt.Errorf("%w (the client is backing off: %s)", context.Cause(ctx), cause.Error())
	}
	return nil, context.Cause(ctx)
}

// A call has the retries and hedges of one request. It tries the endpoints in rounds, and
// backs off after each round.
type call struct {
	*transport
	request         *request
	began, deadline time.Time // the deadline is zero if there is none
	patience        time.Duration
	reports         chan report
	ended           chan struct{} // closed when the call receives no more reports
	isSettled       atomic.Bool   // whether a definite report is on its way

	open          []*attempt // oldest first
	failures      failures   // nil before the first
	endpointCount int
	tried         []*pool       // in this round
	pause         time.Duration // the shortest that a response of this round asked for
	busy          int           // how many responses of this round asked for a pause
	rounds        int
	wasBusy       bool // whether the last response asked for a pause
}

// start makes an attempt after a delay. The attempt sends its reports to c.reports.
func (c *call) start(ctx context.Context, delay time.Duration) *attempt {
	if len(c.open) == openAttemptsMax {
		// The oldest attempt is the first to complete if everything is slow.
		c.open[1].abandon()
		c.open = slices.Delete(c.open, 1, 2)
	}
	a := &attempt{request: c.request, isProbe: len(c.failures) > 0 && !c.wasBusy, isSettled: &c.isSettled}
	a.pool, c.endpointCount = c.router.pick(c.tried)
	a.lateSignal = a.pool.lateSignal()
	a.mayHedgeEarly = len(c.failures) == 0 && c.endpointCount > 1 && !c.request.isRenewal
	// Old and new connections take turns, because either kind may be the one that fails.
	failure, hasFailed := c.failures[a.pool.endpoint]
	a.claim = claim{isUrgent: c.request.priority == urgent, acceptsSuspect: failure.wasNew, patience: c.patience, callBegan: c.began}
	if !hasFailed && c.lag.current() >= starvedLag {
		// Starvation makes attempts late on healthy connections, and a dial would cost the whole lag.
		a.claim.acceptsSuspect = true
	}
	ctx, a.cancel = context.WithCancel(ctx)
	c.open = append(c.open, a)

	go c.runAttempt(ctx, a, delay)
	return a
}

func (c *call) runAttempt(ctx context.Context, a *attempt, delay time.Duration) {
	defer a.cancel()
	sleep(ctx, delay)
	if a.request.priority == withdrawing {
		c.withdrawals.wait(ctx)
	} else if !a.claim.isUrgent {
		c.throttle.wait(ctx)
	}
	tell := func(report report) {
		var abandoned <-chan struct{}
		if report.isDefinite() {
			abandoned = c.ended // The other attempts rely on its arrival.
		} else {
			abandoned = ctx.Done()
		}
		select {
		case c.reports <- report:
		case <-abandoned:
		}
	}
	if ctx.Err() == nil {
		tell(c.send(ctx, a, tell))
	}
}

// end abandons the attempts that are still open.
func (c *call) end() {
	close(c.ended)
	for _, a := range c.open {
		a.abandon()
	}
}

// markSpares lets the attempts that began after the successful one run to their end, because
// abandoning them would close working connections to a slow cluster. An earlier attempt was
// overtaken, so its connection may lead to a worse node, and is not worth keeping.
func (c *call) markSpares(successful *attempt) {
	for _, a := range c.open[slices.Index(c.open, successful)+1:] {
		a.isSpare.Store(true)
	}
}

// record notes that an attempt is late or has failed. It returns a denial, or the lack of
// the route at all nodes, if that ends the call.
func (c *call) record(report report) (denial error) {
	if !report.isOpen {
		c.open = slices.DeleteFunc(c.open, func(a *attempt) bool { return a == report.attempt })
	}
	if errors.Is(report.err, errStale) {
		return nil
	}
	report.misconfiguration = c.failures[report.pool.endpoint].misconfiguration
	if isMisconfiguration(report.err) {
		report.misconfiguration = report.err
	}
	if c.failures == nil {
		c.failures = failures{}
	}
	c.failures[report.pool.endpoint] = report
	c.request.hasFailed = c.request.hasFailed || !report.isEarly
	switch {
	case report.isEarly:
	case isDenial(report.err) || errors.Is(report.err, errKeyRotated):
		c.monitor.reachability.noteResponse(report.pool, c.began)
	case errors.Is(report.err, errSilent):
		c.noteFailure(report.pool, c.patience)
	default:
		c.noteFailure(report.pool, 0)
	}
	return c.failures.finalDenial(c.endpointCount)
}

// noteFailure tells the monitor that an attempt has failed, or has been silent for a while.
func (c *call) noteFailure(p *pool, silentFor time.Duration) {
	c.monitor.reachability.noteFailure(c, silentFor)
	if c.request.isRenewal && time.Since(c.began) >= min(makeRoomAfter, c.deadline.Sub(c.began)/4) {
		c.monitor.makeRoomAt(p)
	}
}

// delayAfter returns how long the next attempt waits. If the endpoints are busy,
// it also pauses the client's other calls.
func (c *call) delayAfter(report report) time.Duration {
	if errors.Is(report.err, errStale) {
		return 0
	}
	c.wasBusy = report.retryAfter > 0
	if c.wasBusy {
		c.pause = min(cmp.Or(c.pause, report.retryAfter), report.retryAfter)
		c.busy++
	}
	c.tried = append(c.tried, report.pool)
	if len(c.tried) < c.endpointCount {
		return 0
	}
	// The delay stays short, because a disconnected waiter keeps its queue position for only 2 s.
	longest := 400 * time.Millisecond
	if c.request.priority == background {
		longest = 2 * time.Second
	}
	delay, pause := backoff(c.rounds, 25*time.Millisecond, longest), c.pause
	if c.busy < len(c.tried) {
		// The other endpoints have not asked for a pause, and may work again at any moment.
		pause = min(pause, time.Second)
	}
	// The next round skips an endpoint that was left early, while its attempt may still succeed.
	c.tried = slices.DeleteFunc(c.tried, func(p *pool) bool {
		failure := c.failures[p.endpoint]
		return !failure.isEarly || !slices.Contains(c.open, failure.attempt)
	})
	c.pause, c.busy = 0, 0
	c.rounds++

	switch {
	case pause > 0 && c.request.priority == urgent:
		// A lease does not wait, so the call retries in time, and before all ordinary ones.
		if c.deadline.IsZero() {
			delay = max(delay, min(pause, maxPatience))
		} else {
			delay = max(delay, min(pause, time.Until(c.deadline)/4))
		}
		c.throttle.pause(max(pause, delay+500*time.Millisecond), report.err)
		c.withdrawals.pause(min(delay, maxPatience)+500*time.Millisecond, report.err)
	case pause > 0:
		if c.request.priority == withdrawing {
			c.withdrawals.pause(min(pause, maxPatience), report.err)
		}
		c.throttle.pause(pause, report.err)
	case errors.Is(report.err, errSilent):
		return 0 // The call has waited already.
	}
	return delay
}

// failures has the latest failure at each endpoint in one call.
type failures map[string]report

// finalDenial returns a denial once it ends the call. A node with an old access
// file denies a key that the others accept, so the call first asks them. It stops
// when most have denied it, and so does not search for one that accepts a revoked key.
func (f failures) finalDenial(endpointCount int) (denial error) {
	denied, unreachable := 0, 0
	for _, failure := range f {
		if isDenial(failure.err) {
			denial = failure.err
			denied++
		} else if errors.Is(failure.err, errConnect) {
			unreachable++
		}
	}
	if denied*2 > endpointCount || denied+unreachable >= endpointCount {
		return denial
	}
	return nil
}

func (f failures) String() string {
	var causes []string
	for _, endpoint := range slices.Sorted(maps.Keys(f)) {
		failure := f[endpoint]
		cause := failure.err.Error()
		if failure.misconfiguration != nil && !isMisconfiguration(failure.err) {
			cause = fmt.Sprintf("%v, then %s", failure.misconfiguration, cause)
		}
		causes = append(causes, endpoint+": "+cause)
	}
	return strings.Join(causes, "; ")
}
