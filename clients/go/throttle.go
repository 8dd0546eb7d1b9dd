package holdfast

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// A throttle pauses a client's ordinary calls after a 429 or 503, which leaves the
// remaining capacity to renewals.
type throttle struct {
	turn chan struct{} // has an element while a call is first in the queue

	mu    sync.Mutex
	until time.Time
	cause error
}

func newThrottle() *throttle { return &throttle{turn: make(chan struct{}, 1)} }

func (t *throttle) pause(d time.Duration, cause error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if until := time.Now().Add(d); until.After(t.until) {
		t.until, t.cause = until, cause
	}
}

// remaining returns the rest of the pause and its cause, or 0 and nil.
func (t *throttle) remaining() (time.Duration, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := time.Until(t.until); d > 0 {
		return d, t.cause
	}
	return 0, nil
}

// wait returns when the pause or ctx has ended. The calls resume one by one, so
// that the next rejection stops those that have not been sent yet.
func (t *throttle) wait(ctx context.Context) {
	const spacing = 2 * time.Millisecond
	if d, _ := t.remaining(); d == 0 {
		return
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
	}
	for d := spacing; d > 0 && sleep(ctx, d); {
		d, _ = t.remaining()
	}
}

// retryAfter returns how long a response asks the client to pause, or 0.
func retryAfter(resp *http.Response, isFromNode bool) time.Duration {
	const shortest = 250 * time.Millisecond
	longest := time.Minute
	if isFromNode {
		// A node speaks only for itself, and its address may lead to others too.
		longest = time.Second
	}
	if resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return 0
	}
	var d time.Duration
	value := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		d = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(value); err == nil {
		d = time.Until(date)
	}
	return min(max(d, shortest), longest)
}
