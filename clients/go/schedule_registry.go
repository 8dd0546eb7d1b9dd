package holdfast

import (
	"context"
	"fmt"
	"sync"
)

// A scheduleRegistry allows a client one live schedule of each job, because two would
// take each other's runs. A schedule is live until its context ends, so its replacement
// can start while it drains.
type scheduleRegistry struct {
	mu       sync.Mutex
	contexts map[string]context.Context // by job, that of the latest schedule
}

// add registers a schedule by its own context.
func (r *scheduleRegistry) add(ctx context.Context, job string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return nil
	}
	if other := r.contexts[job]; other != nil && other.Err() == nil {
		return fmt.Errorf("holdfast: this client already has a schedule of job %s. "+
			"Give each task its own job name, or stop the other schedule first", job)
	}
	if r.contexts == nil {
		r.contexts = map[string]context.Context{}
	}
	r.contexts[job] = ctx
	return nil
}

func (r *scheduleRegistry) remove(ctx context.Context, job string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.contexts[job] == ctx {
		delete(r.contexts, job)
	}
}
