package holdfast

import (
	"context"
	"slices"
	"sync"
)

// A scheduleRegistry detects that a client has several live schedules of one job.
// A schedule is live until its context ends, so one that drains does not count.
type scheduleRegistry struct {
	mu       sync.Mutex
	contexts map[string][]context.Context // by job
	warned   map[string]bool              // by job
}

// add registers a schedule by its own context. It reports whether this is the first
// time that the job has several live schedules.
func (r *scheduleRegistry) add(ctx context.Context, job string) (mustWarn bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.contexts == nil {
		r.contexts, r.warned = map[string][]context.Context{}, map[string]bool{}
	}
	mustWarn = !r.warned[job] && isLive(ctx) && slices.ContainsFunc(r.contexts[job], isLive)
	if mustWarn {
		r.warned[job] = true
	}
	r.contexts[job] = append(r.contexts[job], ctx)
	return mustWarn
}

func (r *scheduleRegistry) remove(ctx context.Context, job string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.contexts[job] = slices.DeleteFunc(r.contexts[job], func(other context.Context) bool { return other == ctx })
	if len(r.contexts[job]) == 0 {
		delete(r.contexts, job)
	}
}

func isLive(ctx context.Context) bool { return ctx.Err() == nil }
