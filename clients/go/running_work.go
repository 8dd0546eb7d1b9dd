package holdfast

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// runningWork has the invocations of a client's work that have not returned.
type runningWork struct {
	invocations sync.Map // has each *invocation as a key
}

type invocation struct {
	goroutine goroutineID
	session   *Session // of the locks, or nil
	locks     []*Lock
}

// add records that this goroutine runs work under the locks, until it calls remove.
func (w *runningWork) add(locks ...*Lock) (remove func()) {
	return w.addIn(locks[0].grant.session, locks...)
}

// addIn is like add, and also accepts a callback that has no lock yet.
func (w *runningWork) addIn(session *Session, locks ...*Lock) (remove func()) {
	inv := &invocation{currentGoroutine(), session, locks}
	w.invocations.Store(inv, nil)
	return func() { w.invocations.Delete(inv) }
}

// locks returns the locks that are still renewed for their work.
func (w *runningWork) locks() (held []*Lock) {
	for inv := range w.invocations.Range {
		held = append(held, renewedAmong(inv.(*invocation).locks)...)
	}
	return held
}

func renewedAmong(locks []*Lock) (renewed []*Lock) {
	for _, lock := range locks {
		if lock.renewing.Err() == nil {
			renewed = append(renewed, lock)
		}
	}
	return renewed
}

// locksIn returns the locks, even lost ones, under which the work of a session is running.
func (w *runningWork) locksIn(s *Session) (locks []*Lock) {
	for key := range w.invocations.Range {
		if inv := key.(*invocation); inv.session == s {
			locks = append(locks, inv.locks...)
		}
	}
	return locks
}

// await waits until the current work has returned or has lost its locks, or until ctx ends.
func (w *runningWork) await(ctx context.Context) {
	for _, lock := range w.locks() {
		select {
		case <-lock.renewing.Done():
		case <-ctx.Done():
		}
	}
}

// includesCaller reports whether this goroutine is running work.
func (w *runningWork) includesCaller() bool { return len(w.invocationsOfCaller()) > 0 }

// includesCallerIn reports whether this goroutine is running work of the session.
func (w *runningWork) includesCallerIn(s *Session) bool {
	return slices.ContainsFunc(w.invocationsOfCaller(), func(inv *invocation) bool { return inv.session == s })
}

// includesCallerUnder reports whether this goroutine is running work under the lock.
func (w *runningWork) includesCallerUnder(l *Lock) bool {
	return slices.ContainsFunc(w.invocationsOfCaller(), func(inv *invocation) bool { return slices.Contains(inv.locks, l) })
}

func (w *runningWork) invocationsOfCaller() (invocations []*invocation) {
	caller := currentGoroutine()
	for key := range w.invocations.Range {
		if inv := key.(*invocation); inv.goroutine == caller {
			invocations = append(invocations, inv)
		}
	}
	return invocations
}

// A goroutineID tells a call from within work apart from any other. Close and Release
// have no context that could say so.
type goroutineID string

// currentGoroutine reads the first line of a stack trace, "goroutine 7 [running]:",
// which is the only place where the runtime shows the ID. That takes a few microseconds.
func currentGoroutine() goroutineID {
	var trace [32]byte
	length := runtime.Stack(trace[:], false)
	id, _, _ := strings.Cut(strings.TrimPrefix(string(trace[:length]), "goroutine "), " ")
	return goroutineID(id)
}
