package holdfast

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// Drain lets a run of [Client.Schedule] finish at shutdown. When the schedule's context
// ends or the client is closed, no new run starts. The run in progress keeps its lock,
// and its context stays active for up to d. After that, a warning is logged, and the
// work is told to stop. A lost lock stops the work at any time.
//
// The default is 0, which tells the work to stop at once. To end the schedule from
// within its work, cancel its context, because [Client.Close] would wait for that work.
func Drain(d time.Duration) Option {
	return func(o *options) error {
		o.drain = d
		return errors.Join(o.require(recipeSchedule, "Drain"), inRange("Drain", d, 0, 3650*day))
	}
}

// drainSchedules stops the schedules that drain, and waits until they have ended.
func (c *Client) drainSchedules() {
	c.mu.Lock()
	c.beginDrain()
	c.mu.Unlock()
	c.drains.Wait()
}

// addDrain makes Close wait for a call of c.drains.Done before it stops anything else.
func (c *Client) addDrain() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.scheduling.Err() != nil {
		return ErrClosed
	}
	c.drains.Add(1)
	return nil
}

// serveAndDrain stops in two steps: first the requests for runs, and then the work.
// It returns the reason why it has stopped.
func (s *scheduler) serveAndDrain(ctx context.Context) error {
	c := s.client
	if err := c.addDrain(); err != nil {
		return err
	}
	defer c.drains.Done()

	requesting, stopRequests := context.WithCancelCause(ctx)
	defer context.AfterFunc(c.scheduling, func() { stopRequests(ErrClosed) })()
	working, stopWork := context.WithCancelCause(context.WithoutCancel(ctx))
	s.working = working

	failure := s.requestRuns(requesting)
	cause := cmp.Or(failure, context.Cause(requesting))
	stopRequests(cause)
	s.awaitRun()
	stopWork(cause)
	if failure == nil {
		s.reportStop()
	}
	return cause
}

// awaitRun waits until the latest request has ended, for at most the drain time. The
// work of earlier requests has returned, or has lost its lock.
func (s *scheduler) awaitRun() {
	r := s.request
	if r == nil {
		return
	}
	select {
	case <-r.active.Done():
	case <-time.After(s.drain):
		if r.isWorking.Load() {
			s.client.log.Warn("holdfast: a run did not finish within the drain time, so its work is told to stop",
				"name", s.name, "run", r.run, "drain", s.drain)
		}
	}
}

// warnOfRepeat explains why a run is not done although its work has returned nil.
func (s *scheduler) warnOfRepeat(run string) {
	s.client.log.Warn("holdfast: the work returned nil after it was told to stop, so its run is not done and "+
		"may be executed again: set Drain to a time in which the work finishes, or call Lock.MarkDone",
		"name", s.name, "run", run)
}
