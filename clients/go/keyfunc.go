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
	keyFunc  func(context.Context) (string, error)
	running  context.Context // the client's, because a fetch can outlast the request that began it
	log      *slog.Logger
	warnings rateLimit
	latest   atomic.Pointer[keyFetch] // nil after it has returned
	lastKey  atomic.Pointer[string]
}

// A keyFetch is one invocation of the function.
type keyFetch struct {
	began time.Time
	// Requests share the fetch until this time. It may never return, and another may succeed.
	sharedUntil time.Time
	overtaken   int // how many fetches in a row had not returned when the next began

	done chan struct{} // closed when key and err are set
	key  string
	err  error
}

// key is a keySource.
func (f *keyFetcher) key(ctx context.Context, patience time.Duration) (string, error) {
	if f.lastKey.Load() == nil {
		patience = attemptTimeout
	}
	fetch := f.currentFetch()
	var err error
	select {
	case <-fetch.done:
		err = fetch.err
		if err == nil {
			return fetch.key, nil
		}
	case <-time.After(patience - time.Since(fetch.began)):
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

// currentFetch returns the fetch in progress, or begins one. It backs off while fetches
// hang, because each of them keeps a goroutine.
func (f *keyFetcher) currentFetch() *keyFetch {
	for {
		latest, now := f.latest.Load(), time.Now()
		if latest != nil && now.Before(latest.sharedUntil) {
			return latest
		}
		fetch := &keyFetch{began: now, done: make(chan struct{})}
		if latest != nil {
			fetch.overtaken = latest.overtaken + 1
		}
		fetch.sharedUntil = now.Add(backoff(fetch.overtaken, time.Second, attemptTimeout))
		if f.latest.CompareAndSwap(latest, fetch) {
			go f.run(fetch)
			return fetch
		}
	}
}

func (f *keyFetcher) run(fetch *keyFetch) {
	ctx, cancel := context.WithTimeout(f.running, attemptTimeout)
	defer cancel()
	fetch.key, fetch.err = f.keyFunc(ctx)
	if fetch.err == nil {
		fetch.key, fetch.err = parseKey([]byte(fetch.key))
	}
	if fetch.err == nil {
		f.lastKey.Store(&fetch.key)
	}
	f.latest.CompareAndSwap(fetch, nil)
	close(fetch.done)
}
