package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// Drain limits how long a run of [Client.Schedule] may continue after the schedule's
// context has ended, or the client is closed. The work is then told to stop, and
// another client repeats its run. Drain(0) tells it to stop at once.
//
// By default there is no limit, except that a panic waits only 15 seconds. Set one below
// the grace period of your supervisor if a run can outlast that, because a run that is
// killed uses up an attempt.
func Drain(d time.Duration) Option {
	return func(o *options) error {
		o.drain = &d
		return errors.Join(o.require(recipeSchedule, "Drain"), inRange("Drain", d, 0, 3650*day))
	}
}

// serve stops in two steps: first the requests for runs, and then the work. It returns
// the reason why it has stopped.
func (s *scheduler) serve(ctx context.Context) error {
	c := s.client
	requesting, stopRequests := context.WithCancelCause(ctx)
	defer stopRequests(nil)
	if err := c.schedules.add(requesting, s.name); err != nil {
		return err
	}
	defer c.schedules.remove(requesting, s.name)
	if err := c.addDrain(); err != nil {
		return err
	}
	parent := context.WithoutCancel(requesting)
	if s.drain != nil && *s.drain == 0 {
		parent = requesting
	}
	working, stopWork := context.WithCancelCause(parent)
	s.working = working

	failure := s.requestRuns(requesting)
	cause := cmp.Or(failure, context.Cause(requesting))
	stopRequests(cause)
	// A schedule under another lock, such as a leader's, must not outlast that lock.
	isUnprotected := errors.Is(cause, ErrLost) || errors.Is(cause, ErrReleased)
	if working.Err() == nil && !isUnprotected {
		s.awaitRun()
	}
	stopWork(cause)
	c.drains.Done()
	if failure == nil {
		s.reportStop()
	}
	return cause
}

// awaitRun waits until the latest request has ended, for at most the drain time. The
// work of earlier requests has returned, or has lost its lock.
func (s *scheduler) awaitRun() {
	c, r := s.client, s.latest
	if r == nil {
		return
	}
	run := fmt.Sprintf("run %s of job %s", r.run, printable(s.name))
	var limit context.Context = c.draining
	notice := fmt.Sprintf("holdfast: waiting for %s to finish before stopping. Set Drain to limit this wait", run)
	if s.drain != nil {
		var cancel context.CancelFunc
		limit, cancel = context.WithTimeout(context.Background(), *s.drain)
		defer cancel()
		notice = fmt.Sprintf("holdfast: waiting up to %v (Drain) for %s to finish before stopping", *s.drain, run)
	}
	if r.isWorking.Load() && r.active.Err() == nil {
		c.log.Warn(notice)
	}
	select {
	case <-r.active.Done():
	case <-limit.Done():
		if r.isWorking.Load() {
			c.log.Warn(fmt.Sprintf("holdfast: %s did not finish within the drain time, and is interrupted", run))
		}
	}
}
