package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// slowClose is how long Close waits for work before it says so.
const slowClose = 15 * time.Second

// Close shuts the client down, and never hands over a lock under running work:
//
//  1. Leaders, partitions and the work of [Client.RunInSession] are told to stop, and
//     schedules start no new run.
//  2. Scheduled runs in progress finish, within any [Drain] time. The rest of the
//     client keeps working meanwhile, because they may need it.
//  3. All waits and the contexts of all other locks end with the cause [ErrClosed].
//  4. Close waits without a limit until the work has returned, and renews its locks
//     meanwhile. It does not wait for work that has lost its lock.
//  5. Close waits up to [Config.Timeout] for the releases, including that of each lock
//     from [Client.Acquire], which only its holder can release. It leaves the remaining
//     locks to expire, and returns an error. Calls that the client is still retrying
//     in the background get at most a third of that time.
//
// A [Session] is closed once its last lock is released. If a lock from [Session.Acquire]
// remains, the whole session is left to expire. Call [Session.Close] first to release it.
//
// In the goroutine of the client's own [Work] or listener, Close returns at once, and these steps
// continue in the background. Any other goroutine that the work waits for must write
// "go client.Close()".
//
// During a panic, Close logs the panic at once, and limits its waits so that the process
// can end. Runs without a [Drain] time get 15 seconds, and work that is told to stop gets
// another 15. Close then returns an error, and the steps continue in the background.
//
// Close stops all goroutines of the client, and may be called more than once.
func (c *Client) Close() error {
	if c.delaysPanic() {
		resume := logPanic(c.log, recover())
		defer resume()
	}
	return c.close(panicGrace)
}

// close begins to close the client, and waits for the end. The grace period applies to a panic.
func (c *Client) close(grace time.Duration) error {
	if isClosed(c.closed) {
		return nil
	}
	c.mu.Lock()
	if c.serving.Err() == nil {
		c.serving.end()
		go c.shutDown()
	}
	c.mu.Unlock()
	if c.work.includesCaller() {
		return nil
	}
	if isPanicking() {
		return c.awaitCloseInPanic(grace)
	}
	<-c.closed
	return c.closeErr
}

// CloseWithin is like [Client.Close], but limits its waits. The limit is the drain time
// of the schedules that have no [Drain], and then limits the wait for work and releases.
// It also applies to a Close in progress.
//
// The lock of work that still runs is then no longer renewed, so another holder can get
// it while that work continues. End the process when CloseWithin returns an error.
//
// During a panic, work that is told to stop gets at most 15 seconds, and its lock stays renewed.
func (c *Client) CloseWithin(limit time.Duration) error {
	if c.delaysPanic() {
		resume := logPanic(c.log, recover())
		defer resume()
	}
	c.closeLimit.Store(int64(limit))
	abandonsWork := !isPanicking()
	go func() {
		c.limitDrain(limit)
		if abandonsWork && !isClosedWithin(c.closed, limit) {
			c.waiting.end()
		}
	}()
	return c.close(min(limit, panicGrace))
}

// limitDrain sets the drain time of the schedules that have no Drain, and waits for all drains.
func (c *Client) limitDrain(limit time.Duration) {
	if !isClosedWithin(c.open.Done(), limit) {
		c.draining.end()
		<-c.open.Done()
	}
}

// shutDown takes the steps of Close after the first.
func (c *Client) shutDown() {
	defer close(c.closed)
	notice := time.AfterFunc(slowClose, func() { c.warnOfSlowWork(c.work.locks()) })
	defer notice.Stop()

	c.drains.Wait()
	c.mu.Lock()
	c.open.end()
	c.mu.Unlock()

	idle := make(chan struct{})
	go func() {
		c.pending.Wait()
		close(idle)
	}()
	deadline, isIdle := c.awaitHolders(idle)
	if !isIdle {
		c.closeErr = c.reportUnreleased()
		c.running.end()
		<-idle
	}

	// If releases have used up the timeout, there is time for one more round of retries.
	grace := max(c.transport.stalls.begin(c.timeout).remaining(c.timeout), maxPatience)
	timer := time.AfterFunc(min(c.shutdownTimeout(), time.Until(deadline), grace), c.running.end)
	defer timer.Stop()
	defer context.AfterFunc(c.waiting, c.running.end)()
	c.cleanups.Wait()
	c.running.end()
	c.transport.router.close()
	c.listener.flush()
	if c.closeErr == nil && c.hasAbandoned.Load() {
		c.closeErr = errUnconfirmed
		c.log.Warn(errUnconfirmed.Error())
	}
}

var errUnconfirmed = errors.New("holdfast: the cluster has not confirmed all releases, so some locks or requests are left to expire")

// awaitHolders waits for the work, and then until the deadline for all that is pending.
func (c *Client) awaitHolders(idle <-chan struct{}) (deadline time.Time, isIdle bool) {
	for {
		c.work.await(c.waiting)
		timeout := cmp.Or(time.Duration(c.closeLimit.Load()), c.timeout)
		deadline = time.Now().Add(timeout)
		select {
		case <-idle:
			return deadline, true
		case <-c.waiting.Done():
			return deadline, false
		case <-time.After(timeout):
		}
		// Work can start after the wait for it, if its grant has just preceded Close.
		if len(c.work.locks()) == 0 {
			return deadline, false
		}
	}
}

func (c *Client) warnOfSlowWork(locks []*Lock) {
	if len(locks) > 0 {
		c.log.Warn(fmt.Sprintf("holdfast: Close has waited 15 s for the work under %s, and keeps renewing until that work returns. "+
			"Make the work stop when its context ends, or call CloseWithin", listLocks(locks)))
	}
}

// reportUnreleased returns an error for the locks that are still held. It logs the error
// too, because a deferred Close drops it.
func (c *Client) reportUnreleased() error {
	var errs []error
	if locks := c.work.locks(); len(locks) > 0 {
		errs = append(errs, fmt.Errorf("holdfast: the client leaves %s to expire, because the work was still running when "+
			"CloseWithin stopped waiting. Call Close, or pass a longer limit", listLocks(locks)))
	}
	var byHand []*Lock
	for key := range c.locks.Range {
		if lock := key.(*Lock); lock.grant.isByHand && lock.renewing.Err() == nil {
			byHand = append(byHand, lock)
		}
	}
	for key := range c.sessions.Range {
		for lock := range key.(*Session).allLocks() {
			if lock.grant.isByHand && !lock.grant.isMember {
				byHand = append(byHand, lock)
			}
		}
	}
	if len(byHand) > 0 {
		errs = append(errs, fmt.Errorf("holdfast: Close leaves %s to expire, because Release was not called. "+
			"Release each lock before or while the client closes", listLocks(byHand)))
	}
	for _, err := range errs {
		c.log.Warn(err.Error())
	}
	return errors.Join(errs...)
}

// listLocks names the first few locks.
func listLocks(locks []*Lock) string {
	const namesMax = 5
	var names []string
	for _, lock := range locks {
		names = append(names, lock.grant.kind()+" "+printable(lock.Name()))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) <= namesMax {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:namesMax], ", "), len(names)-namesMax)
}

// shutdownTimeout limits each step of a shutdown that waits only for the cluster.
// A process that is told to stop during an outage then exits before it is killed.
func (c *Client) shutdownTimeout() time.Duration { return c.timeout / 3 }

// noteAbandoned makes Close fail if it is the reason why a release or a withdrawal has ended.
func (c *Client) noteAbandoned() {
	if c.running.Err() != nil {
		c.hasAbandoned.Store(true)
	}
}

// addPending makes Close wait for a call of c.pending.Done.
func (c *Client) addPending() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open.Err() != nil {
		return ErrClosed
	}
	c.pending.Add(1)
	return nil
}

func (c *Client) replacePending(grants []*grant) {
	c.pending.Add(len(grants))
	c.pending.Done()
}

func (c *Client) limit(parent context.Context) (context.Context, context.CancelCauseFunc) {
	return c.open.limit(parent)
}

// addDrain makes Close wait for a call of c.drains.Done before it stops all other work.
func (c *Client) addDrain() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.serving.Err() != nil {
		return ErrClosed
	}
	c.drains.Add(1)
	return nil
}
