package holdfast

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// hintSpacing is the least time between two renewals of a lease that hints cause.
	hintSpacing = 250 * time.Millisecond
	// When a stream opens, each lease adds this much to the time over which all of them renew.
	spreadPerLease = 20 * time.Millisecond
)

// A leaseID names a lease in a notice. It has either a token or a session.
type leaseID struct {
	token   int64
	session string
}

// renewalHints tells the client's leases when to renew early.
type renewalHints struct {
	leases sync.Map // has the *renewalHint of each leaseID
}

// A renewalHint is the advice for one lease. The goroutine that renews the lease receives from
// the timer, and stops it before each renewal. A hint that arrives during a renewal therefore
// causes another, as the first may precede the revocation.
type renewalHint struct {
	*time.Timer
	// Only the monitor's goroutine uses these.
	dueAt, notBefore time.Time
}

// add returns the hint for a lease, which follows the notices until remove is called.
func (h *renewalHints) add(id leaseID) (hint *renewalHint, remove func()) {
	hint = &renewalHint{Timer: time.NewTimer(day)}
	hint.Stop()
	h.leases.Store(id, hint)
	return hint, func() {
		h.leases.CompareAndDelete(id, hint)
		hint.Stop()
	}
}

// adviseNamed makes the named leases renew now. Most names belong to other processes.
func (h *renewalHints) adviseNamed(tokens []int64, sessions []string) {
	advise := func(id leaseID) {
		if hint, isOurs := h.leases.Load(id); isOurs {
			hint.(*renewalHint).advise(0)
		}
	}
	for _, token := range tokens {
		advise(leaseID{token: token})
	}
	for _, session := range sessions {
		advise(leaseID{session: session})
	}
}

// adviseAll makes each lease renew once, at a rate that does not grow with their number.
func (h *renewalHints) adviseAll() {
	var hints []*renewalHint
	for _, hint := range h.leases.Range {
		hints = append(hints, hint.(*renewalHint))
	}
	spread := hintSpacing + time.Duration(len(hints))*spreadPerLease
	for _, hint := range hints {
		hint.advise(rand.N(spread))
	}
}

func (h *renewalHint) advise(delay time.Duration) {
	now := time.Now()
	if !h.dueAt.After(now) {
		h.notBefore = h.dueAt.Add(hintSpacing)
	}
	delay = max(delay, h.notBefore.Sub(now))
	h.dueAt = now.Add(delay)
	h.Reset(delay)
}

// wait waits for d, for the hint, or until ctx ends. It reports whether the hint is due.
func (h *renewalHint) wait(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return false
	}
	select {
	case <-h.C:
		return true
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}
