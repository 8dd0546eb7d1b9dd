//go:build !linux

package holdfast

import (
	"sync/atomic"
	"time"
)

type suspensionCount struct {
	checkedAt time.Time
	total     time.Duration
}

// suspensions has no mutex, because a goroutine that is preempted would block all checks with it.
var suspensions atomic.Pointer[suspensionCount]

// systemClock adds each forward jump of the wall clock to the monotonic clock,
// because the standard library shows a suspension in no other way. Setting the
// wall clock can therefore end a lease early, but never extend it.
func systemClock() time.Time {
	const jitter = 10 * time.Millisecond
	for {
		last, now := suspensions.Load(), time.Now()
		var total time.Duration
		if last != nil {
			// Round(0) strips the monotonic reading.
			elapsed := now.Sub(last.checkedAt)
			jump := now.Round(0).Sub(last.checkedAt) - elapsed
			total = last.total
			if jump > jitter {
				total += jump
			} else if jump > -jitter && elapsed < jitter {
				return now.Add(total) // Work that checks its context in a loop need not allocate.
			}
		}
		if suspensions.CompareAndSwap(last, &suspensionCount{now, total}) {
			return now.Add(total)
		}
	}
}

// cpuTime returns 0, because the standard library has no portable way to read it.
func cpuTime() time.Duration { return 0 }
