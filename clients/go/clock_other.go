//go:build !linux

package holdfast

import (
	"sync"
	"time"
)

var suspensions struct {
	sync.Mutex
	checkedAt time.Time
	total     time.Duration
}

// systemClock adds each forward jump of the wall clock to the monotonic clock,
// because the standard library shows a suspension in no other way. Setting the
// wall clock can therefore end a lease early, but never extend it.
func systemClock() time.Time {
	const jitter = 10 * time.Millisecond
	suspensions.Lock()
	defer suspensions.Unlock()
	now := time.Now()
	// Round(0) strips the monotonic reading.
	if jump := now.Round(0).Sub(suspensions.checkedAt) - now.Sub(suspensions.checkedAt); jump > jitter {
		suspensions.total += jump
	}
	suspensions.checkedAt = now
	return now.Add(suspensions.total)
}

// cpuTime returns 0, because the standard library has no portable way to read it.
func cpuTime() time.Duration { return 0 }
