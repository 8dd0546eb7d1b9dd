package holdfast

import (
	"context"
	"time"
)

// A phase of a client's life is a context that ends with the cause [ErrClosed].
type phase struct {
	context.Context
	cancel context.CancelCauseFunc
}

func newPhase() phase {
	ctx, cancel := context.WithCancelCause(context.Background())
	return phase{ctx, cancel}
}

func (p phase) end() { p.cancel(ErrClosed) }

// limit returns a context that also ends with the phase. The caller must cancel it.
func (p phase) limit(parent context.Context) (context.Context, context.CancelCauseFunc) {
	return limit(parent, p.Context)
}

// limit returns a context that also ends with bound, and then has its cause.
func limit(parent, bound context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	if bound.Err() != nil {
		cancel(context.Cause(bound))
	}
	stop := context.AfterFunc(bound, func() { cancel(context.Cause(bound)) })
	return ctx, func(cause error) {
		cancel(cause) // This comes first, because stop needs a mutex that all locks share.
		stop()
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func isClosedWithin(c <-chan struct{}, d time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(d):
		return isClosed(c) // A select chooses at random if both are ready.
	}
}
