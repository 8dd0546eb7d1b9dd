package holdfast

import (
	"sync/atomic"
	"time"
)

// A stallMeter lets releases that follow each other in one outage share one timeout. A
// program that defers several releases then still exits before it is killed.
type stallMeter struct {
	current atomic.Pointer[stall] // nil unless a release has timed out since the last response
}

// A stall is a series of releases that have timed out.
type stall struct {
	began, ended time.Time
	releases     int
}

// begin returns the stall that a wait continues, or a new one.
func (m *stallMeter) begin(timeout time.Duration) stall {
	if s := m.current.Load(); s != nil && time.Since(s.ended) < timeout {
		return *s
	}
	return stall{began: time.Now()}
}

// extend records that a release has timed out. Concurrent releases count once.
func (m *stallMeter) extend(s stall) { m.current.Store(&stall{s.began, time.Now(), s.releases + 1}) }

func (m *stallMeter) end() { m.current.Store(nil) }

// remaining returns how long the next release may wait. After the timeout it still gets
// a try, in case the outage has just ended. Tries in a row take less than a second in
// total, so each also gets the time that has passed since the previous one, up to a second.
func (s stall) remaining(timeout time.Duration) time.Duration {
	return max(timeout-time.Since(s.began), time.Second>>s.releases, min(time.Since(s.ended), time.Second))
}
