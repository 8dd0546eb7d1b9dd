package holdfast

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A client whose calls and notices say nothing about the cluster checks its health this often.
	healthCheckInterval = 5 * time.Second
	// healthCheckTimeout lets one check tell an outage from a few silent nodes.
	healthCheckTimeout = 15 * time.Second
)

// reachability is the part of the monitor that reports outages and their ends. Only calls show
// an outage, because a gateway may block streams. If there are no calls, it makes its own.
type reachability struct {
	transport  *transport
	running    context.Context // the client's
	recoveries chan struct{}   // has an element after the end of an outage

	// A successful call takes no mutex.
	lastResponse atomic.Pointer[callResponse]
	isFailing    atomic.Bool // whether an attempt has failed since the last success

	mu           sync.Mutex
	failingSince time.Time
	failedAt     time.Time
	isInOutage   bool
	warnedAt     time.Time
	isChecking   bool // whether the goroutine of the health checks runs
	checkedAt    time.Time
	// onChange is nil without a listener. It must not block.
	onChange        func(isReachable bool, message string)
	leaderlessSince time.Time // zero while an open stream names a leader
}

type callResponse struct {
	pool          *pool
	callBegan, at time.Time
}

func newReachability(running context.Context, t *transport) *reachability {
	return &reachability{transport: t, running: running, recoveries: make(chan struct{}, 1), leaderlessSince: time.Now()}
}

func (r *reachability) listen(onChange func(isReachable bool, message string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onChange = onChange
	r.startChecking()
}

// isReachable asks the cluster, because an idle client may know nothing about it.
func (r *reachability) isReachable(ctx context.Context) bool {
	r.mu.Lock()
	isInOutage := r.isInOutage
	r.mu.Unlock()
	return !isInOutage && r.checkHealth(ctx, ordinary, outageAfter)
}

// noteResponse records that a node has completed, rejected or denied a call.
func (r *reachability) noteResponse(p *pool, callBegan time.Time) {
	r.lastResponse.Store(&callResponse{p, callBegan, time.Now()})
	r.noteSuccess()
}

func (r *reachability) respondedAt() time.Time {
	if last := r.lastResponse.Load(); last != nil {
		return last.at
	}
	return time.Time{}
}

func (r *reachability) noteSuccess() {
	if !r.isFailing.Load() {
		return
	}
	const message = "the cluster is available again"
	r.mu.Lock()
	r.isFailing.Store(false)
	hasRecovered := r.isInOutage
	r.isInOutage = false
	if hasRecovered && r.onChange != nil {
		r.onChange(true, message)
	}
	r.mu.Unlock()
	if hasRecovered {
		r.transport.log.Info("holdfast: " + message)
		select {
		case r.recoveries <- struct{}{}:
		default:
		}
	}
}

// takeRecovery reports whether an outage has ended since its last call.
func (r *reachability) takeRecovery() bool {
	select {
	case <-r.recoveries:
		return true
	default:
		return false
	}
}

// noteFailure records that an attempt of the call has failed, or has been silent for a while.
func (r *reachability) noteFailure(c *call, silentFor time.Duration) {
	const message = "the cluster is unavailable, and the client keeps trying"
	now := time.Now()
	r.mu.Lock()
	// The failures of calls that were given up long ago say nothing about the time since.
	if !r.isFailing.Swap(true) || !r.isInOutage && c.began.Sub(r.failedAt) > outageAfter {
		r.failingSince = latest(now.Add(-silentFor), r.respondedAt())
	}
	r.failedAt = now
	// A minority of the nodes may fail without an outage. Starvation has a warning of its own.
	isOutage := now.Sub(r.failingSince) >= outageAfter && 2*len(c.failures) > c.endpointCount && c.lag.current() < starvedLag
	mustWarn := isOutage && (!r.isInOutage || now.Sub(r.warnedAt) > time.Minute)
	if mustWarn {
		r.warnedAt = now
	}
	if isOutage && !r.isInOutage {
		r.isInOutage = true
		if r.onChange != nil {
			r.onChange(false, message+": "+c.failures.String())
		}
		r.startChecking()
	}
	r.mu.Unlock()
	if mustWarn {
		r.transport.log.Warn("holdfast: "+message, "causes", c.failures.String())
	}
}

// setHasLeaderNotice records whether an open stream names a leader.
func (r *reachability) setHasLeaderNotice(hasLeader bool) {
	if hasLeader {
		r.noteSuccess()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if hasLeader {
		r.leaderlessSince = time.Time{}
	} else {
		r.leaderlessSince = cmp.Or(r.leaderlessSince, time.Now())
		r.startChecking()
	}
}

// startChecking needs the mutex.
func (r *reachability) startChecking() {
	if _, isNeeded := r.nextCheck(); isNeeded && !r.isChecking {
		r.isChecking = true
		go r.checkWhileNeeded()
	}
}

// nextCheck needs the mutex. Checks find the end of an outage, and for a listener also its start.
func (r *reachability) nextCheck() (at time.Time, isNeeded bool) {
	lastNews := latest(r.failedAt, r.respondedAt(), r.checkedAt)
	switch {
	case r.running.Err() != nil:
		return at, false
	case r.isInOutage:
		return lastNews.Add(outageAfter), true
	case r.onChange == nil || r.leaderlessSince.IsZero():
		return at, false
	case lastNews.Before(r.leaderlessSince):
		return r.leaderlessSince.Add(time.Second), true
	}
	return lastNews.Add(healthCheckInterval), true
}

func (r *reachability) checkWhileNeeded() {
	for {
		r.mu.Lock()
		at, isNeeded := r.nextCheck()
		r.isChecking = isNeeded
		r.mu.Unlock()
		if !isNeeded {
			return
		}
		if wait := time.Until(at); wait > 0 {
			sleep(r.running, min(wait, time.Second)) // The check can become due earlier.
			continue
		}
		r.checkHealth(r.running, background, healthCheckTimeout)
		r.mu.Lock()
		r.checkedAt = time.Now()
		r.mu.Unlock()
	}
}

// checkHealth reports whether a node is ready, which needs a quorum. Like any call, it reports
// its attempts to noteResponse and noteFailure.
func (r *reachability) checkHealth(ctx context.Context, priority priority, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := r.transport.do(ctx, &request{
		method:        http.MethodGet,
		path:          "/readyz",
		matches:       func(resp *response) bool { return resp.Ready },
		priority:      priority,
		isHealthCheck: true,
	})
	return err == nil
}
