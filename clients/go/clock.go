package holdfast

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// A clock is monotonic and keeps counting while the machine is suspended,
// unlike [time.Now]. Its readings can be compared only with each other.
type clock func() time.Time

// clockCheckInterval is the longest sleep between two readings of a clock,
// because timers stop during a suspension too.
const clockCheckInterval = 500 * time.Millisecond

// sleep waits for d or until ctx ends, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// backoff returns an exponential delay with jitter, so that clients that failed
// together do not retry together.
func backoff(retries int, first, longest time.Duration) time.Duration {
	d := min(first<<min(retries, 16), longest)
	return randomBetween(d/2, d)
}

func randomBetween(shortest, longest time.Duration) time.Duration {
	return shortest + rand.N(longest-shortest)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// millis is a duration in the unit of the HTTP API.
type millis int64

func toMillis(d time.Duration) millis { return millis((d + time.Millisecond - 1) / time.Millisecond) }

func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// A rateLimit allows one event a minute.
type rateLimit struct {
	last atomic.Int64 // in Unix seconds
}

func (r *rateLimit) allow() bool {
	now, last := time.Now().Unix(), r.last.Load()
	return now > last+60 && r.last.CompareAndSwap(last, now)
}
