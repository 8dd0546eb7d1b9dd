package holdfast

import (
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"
)

// starvedLag is the lag from which the process, and not the cluster, explains a delay.
const starvedLag = 500 * time.Millisecond

// throttlingMax is the most by which a CPU limit or other processes are assumed to slow
// the process down.
const throttlingMax = 4

// A lagMeter measures how long a runnable goroutine waits for a CPU. Responses are that
// late, and timers can be, which is seconds if hundreds of goroutines compute.
// It has no mutex, because a goroutine that is preempted would hold it as long.
type lagMeter struct {
	log      *slog.Logger
	warnings rateLimit
	probing  atomic.Pointer[time.Time] // when the current probe began
	cpuThen  atomic.Int64              // the process's CPU time at that moment
	peak     atomic.Pointer[lagPeak]
}

type lagPeak struct {
	lag     time.Duration
	expires time.Time
}

// probe starts a measurement, unless one is in progress.
func (m *lagMeter) probe() {
	began := time.Now()
	if !m.probing.CompareAndSwap(nil, &began) {
		return
	}
	m.cpuThen.Store(int64(cpuTime()))
	go func() {
		// A new goroutine runs next, so it must yield to wait behind all others.
		runtime.Gosched()
		m.record(m.lagSince(began))
		m.probing.Store(nil)
	}()
}

// lagSince returns the lag of the current probe. A process that was stopped meanwhile used
// no CPU time, and its pause says nothing about how late its next timers will be.
func (m *lagMeter) lagSince(began time.Time) time.Duration {
	lag := time.Since(began)
	if lag < starvedLag {
		return lag
	}
	if used := cpuTime(); used > 0 {
		return min(lag, throttlingMax*(used-time.Duration(m.cpuThen.Load())))
	}
	return lag
}

func (m *lagMeter) record(lag time.Duration) {
	now := time.Now()
	// A similar lag renews the peak, which would otherwise expire while the starvation lasts.
	// A far shorter one ends it, because a single stall of the process also looks like a lag.
	if peak := m.peak.Load(); peak == nil || lag >= peak.lag*3/4 || lag < peak.lag/8 || !now.Before(peak.expires) {
		m.peak.Store(&lagPeak{lag, now.Add(2 * (lag + clockCheckInterval))})
	}
	if lag >= starvedLag && m.warnings.allow() {
		m.log.Warn("holdfast: the process is starved of CPU, which can cost it its locks: run fewer goroutines at a time, or raise the TTL",
			"lag", lag.Round(time.Millisecond))
	}
}

// current returns the highest recent lag.
func (m *lagMeter) current() (lag time.Duration) {
	now := time.Now()
	if began := m.probing.Load(); began != nil {
		lag = m.lagSince(*began)
	}
	if peak := m.peak.Load(); peak != nil && now.Before(peak.expires) {
		lag = max(lag, peak.lag)
	}
	return lag
}

// readDelay returns how long an urgent call sleeps before it reads its response. A
// goroutine that blocks on a socket resumes after all runnable ones, which costs the whole
// lag. One that a timer wakes usually runs at once, and then finds the response waiting.
func (m *lagMeter) readDelay() time.Duration {
	if lag := m.current(); lag >= starvedLag {
		return min(lag/8, minPatience/2)
	}
	return 0
}
