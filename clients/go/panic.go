package holdfast

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"
)

// A panic ends the process only after its deferred calls have returned, and no supervisor
// kills a process that it has not asked to stop. A deferred Close therefore waits for a limited
// time. The close then continues in the background, because the panic may yet be recovered.

const (
	// panicGrace is how long a panic waits for a drain, and then for work that is told to stop.
	panicGrace = 15 * time.Second
	// releaseGrace is how long it waits for releases, if blocked work keeps the client from closing.
	releaseGrace = 2 * time.Second
)

// findPanic returns the file and line at which this goroutine has begun to panic. It reads
// the stack, because recover sees a panic only in the deferred function itself.
func findPanic() (origin string, isPanicking bool) {
	callers := make([]uintptr, 64)
	for runtime.Callers(0, callers) == len(callers) {
		callers = make([]uintptr, 2*len(callers))
	}
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for hasMore := true; hasMore; {
		var frame runtime.Frame
		frame, hasMore = frames.Next()
		isRuntime := strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "internal/")
		if frame.Function == "runtime.gopanic" {
			origin, isPanicking = "", true // The first of several panics comes last.
		} else if isPanicking && origin == "" && !isRuntime {
			origin = fmt.Sprintf("%s:%d", frame.File, frame.Line)
		}
	}
	return origin, isPanicking
}

func isPanicking() bool {
	_, found := findPanic()
	return found
}

// logPanic shows a panic before Close delays it. The value is the result of recover, which is
// nil unless Close is the deferred call. The caller must defer resume, which panics again.
func logPanic(log *slog.Logger, value any) (resume func()) {
	const message = "holdfast: a panic is delayed until Close returns"
	origin, _ := findPanic()
	if value == nil {
		log.Error(message, "at", origin)
		return func() {}
	}
	log.Error(message, "panic", fmt.Sprint(value), "at", origin)
	return func() { panic(value) }
}

// delaysPanic reports whether a call of Close in this goroutine would make a panic wait.
func (c *Client) delaysPanic() bool {
	return isPanicking() && c.held.Load() > 0 && !c.isOverdue.Load() && !c.work.includesCaller()
}

func (s *Session) delaysPanic() bool {
	return isPanicking() && !isClosed(s.lease.settled) && !s.isOverdue() && !s.client.work.includesCallerIn(s)
}

// isOverdue reports whether a panic has already waited in vain for the session's work.
func (s *Session) isOverdue() bool { return s.lease.isOverdue.Load() || s.client.isOverdue.Load() }

// awaitCloseInPanic waits for the drain, and then for at most the grace period.
func (c *Client) awaitCloseInPanic(grace time.Duration) error {
	if c.closeLimit.Load() == 0 { // Otherwise CloseWithin has set the drain time.
		go c.limitDrain(panicGrace)
	}
	<-c.open.Done()
	if !c.isOverdue.Load() && c.isClosedBy(time.Now().Add(grace)) {
		return c.closeErr
	}
	c.isOverdue.Store(true)
	return c.reportOverdue(c.work.locks())
}

// isClosedBy waits for the end of Close. A deferred Session.Close usually precedes it, and the
// work that has outlasted that call gets no second grace period.
func (c *Client) isClosedBy(deadline time.Time) bool {
	hasOverdueSession := false
	for key := range c.locks.Range {
		if lock := key.(*Lock); lock.isOverdue.Load() {
			hasOverdueSession = true
		} else if lock.grant.session == nil {
			isClosedWithin(lock.renewing.Done(), time.Until(deadline))
		}
	}
	wait := time.Until(deadline)
	if hasOverdueSession {
		wait = min(wait, releaseGrace)
	}
	return isClosedWithin(c.closed, wait)
}

// awaitCloseInPanic waits for at most the grace period.
func (s *Session) awaitCloseInPanic(grace time.Duration) error {
	go s.awaitEnd()
	if s.isOverdue() {
		grace = 0
	}
	if isClosedWithin(s.lease.settled, grace) {
		return s.lease.releaseErr
	}
	s.lease.isOverdue.Store(true)
	return s.client.reportOverdue(s.client.work.locksIn(s))
}

// reportOverdue returns the error of a Close that lets a panic pass. It logs the error too,
// because a deferred Close drops it.
func (c *Client) reportOverdue(working []*Lock) error {
	err := errors.New("holdfast: the panic continues before all locks are released, so some may be left to expire")
	if len(working) > 0 {
		err = fmt.Errorf("holdfast: the panic continues while the work under %s is still running. "+
			"The client keeps renewing until that work returns or the process ends", listLocks(working))
	}
	c.log.Warn(err.Error())
	return err
}
