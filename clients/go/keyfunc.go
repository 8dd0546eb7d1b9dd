package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"
)

// A keyFetcher validates the keys of [Config.KeyFunc], and keeps the last valid one
// while that function fails or is slow. It has no mutex, because a goroutine that is
// preempted would keep renewals waiting.
type keyFetcher struct {
	fetch    func(context.Context) (string, error)
	running  context.Context // the client's, because a call can outlast the request that began it
	log      *slog.Logger
	warnings rateLimit
	latest   atomic.Pointer[keyCall] // nil after it has returned
	lastKey  atomic.Pointer[string]
}

// A keyCall is one call of the function.
type keyCall struct {
	began time.Time
	// Requests share the call until this time. It may never return, and another may succeed.
	sharedUntil time.Time
	overtaken   int // how many calls in a row had not returned when the next began

	done chan struct{} // closed when key and err are set
	key  string
	err  error
}

// key is a keySource.
func (f *keyFetcher) key(ctx context.Context, patience time.Duration) (string, error) {
	if f.lastKey.Load() == nil {
		patience = attemptTimeout
	}
	call := f.currentCall()
	var err error
	select {
	case <-call.done:
		err = call.err
		if err == nil {
			return call.key, nil
		}
	case <-time.After(patience - time.Since(call.began)):
		err = fmt.Errorf("it did not return within %v", patience)
	case <-ctx.Done():
		err = ctx.Err()
	}
	previous := f.lastKey.Load()
	if previous == nil {
		// The error is not wrapped, because it must not pass for a response.
		return "", errors.New("KeyFunc returned no valid key: " + err.Error())
	}
	if ctx.Err() == nil && f.warnings.allow() {
		f.log.Warn("holdfast: KeyFunc returned no valid key, so the previous one stays in use", "error", err)
	}
	return *previous, nil
}

// currentCall returns the call in progress, or begins one. It backs off while calls
// hang, because each of them keeps a goroutine.
func (f *keyFetcher) currentCall() *keyCall {
	for {
		latest, now := f.latest.Load(), time.Now()
		if latest != nil && now.Before(latest.sharedUntil) {
			return latest
		}
		call := &keyCall{began: now, done: make(chan struct{})}
		if latest != nil {
			call.overtaken = latest.overtaken + 1
		}
		call.sharedUntil = now.Add(backoff(call.overtaken, time.Second, attemptTimeout))
		if f.latest.CompareAndSwap(latest, call) {
			go f.run(call)
			return call
		}
	}
}

func (f *keyFetcher) run(call *keyCall) {
	ctx, cancel := context.WithTimeout(f.running, attemptTimeout)
	defer cancel()
	call.key, call.err = f.fetch(ctx)
	if call.err == nil {
		call.key, call.err = parseKey([]byte(call.key))
	}
	if call.err == nil {
		f.lastKey.Store(&call.key)
	}
	f.latest.CompareAndSwap(call, nil)
	close(call.done)
}
