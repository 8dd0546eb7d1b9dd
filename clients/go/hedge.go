package holdfast

import (
	"sync/atomic"
	"time"
)

const (
	// firstHedgeFloor is about as long as the election that replaces a silent leader.
	firstHedgeFloor = 500 * time.Millisecond
	// firstHedgeFactor is how many times slower than any recent response an attempt must be.
	firstHedgeFactor   = 4
	responseTimeWindow = 5 * time.Second
)

// responseTimes remembers the slowest recent response. Only newer responses displace it,
// so a client that makes few calls does not forget that its cluster is slow.
type responseTimes struct {
	windows atomic.Pointer[responseWindows] // nil before the first response
}

// responseWindows has the slowest response of the current window, and of the one before.
type responseWindows struct {
	began             time.Time
	current, previous time.Duration
}

func (r *responseTimes) record(took time.Duration) {
	for {
		old := r.windows.Load()
		next := responseWindows{began: time.Now(), current: took}
		switch {
		case old == nil:
		case next.began.Sub(old.began) >= responseTimeWindow:
			next.previous = old.current
		case took > old.current:
			next.began, next.previous = old.began, old.previous
		default:
			return
		}
		if r.windows.CompareAndSwap(old, new(next)) {
			return
		}
	}
}

// firstHedge returns how long the first attempt of a call may be silent before the second starts.
func (r *responseTimes) firstHedge() time.Duration {
	windows := r.windows.Load()
	if windows == nil {
		return maxPatience
	}
	return max(firstHedgeFactor*max(windows.current, windows.previous), firstHedgeFloor)
}

// hedgeEarly calls hedge before the attempt is late, if its node has fallen silent. A node that
// responds to other calls is merely slow, and so is a starved process.
func (t *transport) hedgeEarly(a *attempt, poll time.Duration, hedge func()) (stop func() bool) {
	delay := t.responseTimes.firstHedge()
	if !a.mayHedgeEarly || delay >= a.claim.patience {
		return func() bool { return false }
	}
	return time.AfterFunc(poll+delay, func() {
		if !a.pool.hasRespondedWithin(delay/2) && t.lag.current() < starvedLag {
			hedge()
		}
	}).Stop
}
