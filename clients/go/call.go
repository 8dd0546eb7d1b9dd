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

const (
	// An attempt is late if it has no response after its patience, which is shorter
	// if the call has little time. The next attempt then starts, but the late one
	// stays open until attemptTimeout, because all nodes or this process may be slow.
	minPatience    = 250 * time.Millisecond
	maxPatience    = 2 * time.Second
	attemptTimeout = 20 * time.Second
	// openAttemptsMax limits the connections that one call occupies.
	openAttemptsMax = 4
)

// do retries a call at different nodes. It returns a successful response, a
// rejection, or the cause of ctx.
func (t *transport) do(ctx context.Context, c *call) (*response, error) {
	r := retrier{transport: t, call: c, began: time.Now(), patience: maxPatience, reports: make(chan report), failures: failures{}}
	if deadline, ok := ctx.Deadline(); ok {
		// Several silent attempts in a row must leave time for another.
		r.deadline, r.patience = deadline, min(max(time.Until(deadline)/6, minPatience), maxPatience)
	}
	attempts, cancel := context.WithCancel(ctx)
	defer cancel()

	first := r.start(attempts, 0)
	for current := first; ctx.Err() == nil; {
		var report report
		select {
		case report = <-r.reports:
		case <-ctx.Done():
			continue
		}
		if report.isDefinite() {
			if !errors.Is(report.err, errClusterReplaced) {
				c.unresolved.Add(-1)
				t.noteResponse()
			}
			if report.err == nil {
				r.markSpares(report.attempt)
			}
			t.stalls.end()
			t.router.replace(first.endpoint, report.endpoint)
			return report.resp, report.err
		}
		if denial := r.record(report); denial != nil {
			return nil, denial
		}
		if report.attempt == current {
			current = r.start(attempts, r.delayAfter(report))
		}
	}
	if len(r.failures) > 0 {
		return nil, fmt.Errorf("%w (%v)", context.Cause(ctx), r.failures)
	}
	if _, cause := t.throttle.remaining(); cause != nil {
		return nil, fmt.Errorf("%w (the client is backing off: %s)", context.Cause(ctx), cause.Error())
	}
	return nil, context.Cause(ctx)
}

// A retrier has the state of one call. It tries the endpoints in rounds, and backs
// off after each round.
type retrier struct {
	*transport
	call            *call
	began, deadline time.Time // the deadline is zero if there is none
	patience        time.Duration
	reports         chan report
	isSettled       atomic.Bool // whether a definite report is on its way

	open      []*attempt // oldest first
	failures  failures
	endpoints int           // how many there are
	tried     []*endpoint   // in this round
	pause     time.Duration // the shortest that a response of this round asked for
	busy      int           // how many responses of this round asked for a pause
	rounds    int
	wasBusy   bool // whether the last response asked for a pause
}

// start makes an attempt after a delay. The attempt sends its reports to r.reports.
func (r *retrier) start(ctx context.Context, delay time.Duration) *attempt {
	if len(r.open) == openAttemptsMax {
		// The oldest attempt is the first to complete if everything is slow.
		r.open[1].cancel()
		r.open = slices.Delete(r.open, 1, 2)
	}
	a := &attempt{call: r.call, isProbe: len(r.failures) > 0 && !r.wasBusy, isSettled: &r.isSettled}
	a.endpoint, r.endpoints = r.router.pick(r.tried)
	// Old and new connections take turns, because either kind may be the one that fails.
	failure, hasFailed := r.failures[a.endpoint.origin]
	a.claim = claim{isUrgent: r.call.priority == urgent, acceptsSuspect: failure.wasNew, patience: r.patience, callBegan: r.began}
	if !hasFailed && r.lag.current() >= starvedLag {
		// Starvation makes attempts late on healthy connections, and a dial would cost the whole lag.
		a.claim.acceptsSuspect = true
	}
	callEnded := ctx.Done()
	ctx, a.cancel = context.WithCancel(ctx)
	r.open = append(r.open, a)

	t, reports := r.transport, r.reports
	tell := func(report report) {
		abandoned := ctx.Done()
		if report.isDefinite() {
			abandoned = callEnded // The other attempts rely on its arrival.
		}
		select {
		case reports <- report:
		case <-abandoned:
		}
	}
	go func() {
		defer a.cancel()
		sleep(ctx, delay)
		if a.call.priority == withdrawing {
			t.withdrawals.wait(ctx)
		} else if !a.claim.isUrgent {
			t.throttle.wait(ctx)
		}
		if ctx.Err() == nil {
			tell(t.send(ctx, a, tell))
		}
	}()
	return a
}

// markSpares lets the attempts that began after the successful one run to their end, because
// abandoning them would close working connections to a slow cluster. An earlier attempt was
// overtaken, so its connection may lead to a worse node, and is not worth keeping.
func (r *retrier) markSpares(successful *attempt) {
	for _, a := range r.open[slices.Index(r.open, successful)+1:] {
		a.isSpare.Store(true)
	}
}

// record notes that an attempt is late or has failed. It returns a denial, or the lack of
// the route at all nodes, if that ends the call.
func (r *retrier) record(report report) (denial error) {
	if !report.isOpen {
		r.open = slices.DeleteFunc(r.open, func(a *attempt) bool { return a == report.attempt })
	}
	if errors.Is(report.err, errStale) {
		return nil
	}
	report.misconfiguration = r.failures[report.endpoint.origin].misconfiguration
	if isMisconfiguration(report.err) {
		report.misconfiguration = report.err
	}
	r.failures[report.endpoint.origin] = report
	r.warnOfOutage(r.began, r.failures)
	return r.failures.finalDenial(r.endpoints)
}

// delayAfter returns how long the next attempt waits. If the endpoints are busy,
// it also pauses the client's other calls.
func (r *retrier) delayAfter(report report) time.Duration {
	if errors.Is(report.err, errStale) {
		return 0
	}
	r.wasBusy = report.retryAfter > 0
	if r.wasBusy {
		r.pause = min(cmp.Or(r.pause, report.retryAfter), report.retryAfter)
		r.busy++
	}
	r.tried = append(r.tried, report.endpoint)
	if len(r.tried) < r.endpoints {
		return 0
	}
	// The delay stays short, because a disconnected waiter keeps its queue position for only 2 s.
	longest := 400 * time.Millisecond
	if r.call.priority == background {
		longest = 2 * time.Second
	}
	delay, pause := backoff(r.rounds, 25*time.Millisecond, longest), r.pause
	if r.busy < len(r.tried) {
		// The other endpoints have not asked for a pause, and may work again at any moment.
		pause = min(pause, time.Second)
	}
	r.tried, r.pause, r.busy = nil, 0, 0
	r.rounds++

	switch {
	case pause > 0 && r.call.priority == urgent:
		// A lease does not wait, so the call retries in time, and before all ordinary ones.
		if r.deadline.IsZero() {
			delay = max(delay, min(pause, maxPatience))
		} else {
			delay = max(delay, min(pause, time.Until(r.deadline)/4))
		}
		r.throttle.pause(max(pause, delay+500*time.Millisecond), report.err)
		r.withdrawals.pause(min(delay, maxPatience)+500*time.Millisecond, report.err)
	case pause > 0:
		if r.call.priority == withdrawing {
			r.withdrawals.pause(min(pause, maxPatience), report.err)
		}
		r.throttle.pause(pause, report.err)
	case errors.Is(report.err, errSilent):
		return 0 // The call has waited already.
	}
	return delay
}

// failures has the latest failure at each origin in one call.
type failures map[string]report

// finalDenial returns a denial once it ends the call. A node with an old access
// file denies a key that the others accept, so the call first asks them. It stops
// when most have denied it, and so does not search for one that accepts a revoked key.
func (f failures) finalDenial(endpoints int) (denial error) {
	denied, unreachable := 0, 0
	for _, failure := range f {
		if isDenial(failure.err) {
			denial = failure.err
			denied++
		} else if errors.Is(failure.err, errConnect) {
			unreachable++
		}
	}
	if denied*2 > endpoints || denied+unreachable >= endpoints {
		return denial
	}
	return nil
}

func (f failures) String() string {
	var causes []string
	for _, origin := range slices.Sorted(maps.Keys(f)) {
		failure := f[origin]
		cause := failure.err.Error()
		if failure.misconfiguration != nil && !isMisconfiguration(failure.err) {
			cause = fmt.Sprintf("%v, then %s", failure.misconfiguration, cause)
		}
		causes = append(causes, origin+": "+cause)
	}
	return strings.Join(causes, "; ")
}
