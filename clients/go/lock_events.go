package holdfast

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// lockEvents tells the listener about one lock or session. Its methods do nothing on nil,
// which stands for a client without a listener.
type lockEvents struct {
	lock      *Lock
	subject   ClientEvent // the fields that all its events have
	grantedAt time.Time

	mu       sync.Mutex // orders the end after all other events
	hasEnded bool
	late     *time.Timer // fires when the renewal is late
	expiry   *time.Timer // fires when a revoked grant ends
}

// newLockEvents reports the grant of a lock, before anything can end it.
func newLockEvents(l *Lock) *lockEvents {
	c, g := l.client, l.grant
	if c.listener == nil || g.isUnused {
		return nil
	}
	e := &lockEvents{lock: l, grantedAt: c.now(), subject: ClientEvent{Session: g.id.session}}
	if g.id.session != "" {
		return e // The lease of a session can only be late.
	}
	e.subject = ClientEvent{Lock: g.name, Token: g.token, Mode: cmp.Or(g.mode, "exclusive")}
	if g.session != nil {
		e.subject.Session = g.session.ID()
	}
	granted := e.subject
	granted.Kind, granted.Waited = EventGrant, g.waited
	c.listener.publish(granted)
	return e
}

// noteLease sets the time at which the next renewal is late.
func (e *lockEvents) noteLease(lease *lease) {
	// A lock in a session and a partition share a lease, which has its own events.
	if e == nil || e.lock.grant.session != nil || e.lock.grant.partition != "" {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	stopTimer(e.late)
	if !e.hasEnded && !lease.endsAtHoldLimit() {
		e.late = time.AfterFunc(lease.deadline.Sub(e.lock.client.now())-lease.ttl/3, e.reportLate)
	}
}

func (e *lockEvents) reportLate() {
	l := e.lock
	if l.currentLoss() != nil || l.renewing.Err() != nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hasEnded {
		late := e.subject
		late.Kind = EventRenewalLate
		late.Message = fmt.Sprintf("%s %q has not been renewed, and less than a third of its TTL is left", l.grant.kind(), l.grant.name)
		l.client.listener.publish(late)
	}
}

// noteLoss reports a loss at once, unless the grant was revoked. That one lasts until its work
// has stopped, or until its deadline.
func (e *lockEvents) noteLoss(loss *LostError) {
	if e == nil {
		return
	}
	if loss.EndedBy != "revoked" {
		e.reportEnd()
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hasEnded && e.expiry == nil {
		e.expiry = time.AfterFunc(e.lock.deadline().Sub(e.lock.client.now()), e.reportEnd)
	}
}

// reportEnd reports the release or the loss. Further calls do nothing.
func (e *lockEvents) reportEnd() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	stopTimer(e.late)
	stopTimer(e.expiry)
	isFirst := !e.hasEnded
	e.hasEnded = true
	if !isFirst || e.subject.Lock == "" {
		return
	}
	c, ended := e.lock.client, e.subject
	ended.Kind, ended.Held = EventRelease, c.now().Sub(e.grantedAt)
	if loss := e.lock.state.Load().loss; loss != nil {
		ended.Kind, ended.Err, ended.EndedBy = EventLoss, loss, cmp.Or(loss.EndedBy, "unknown")
	}
	c.listener.publish(ended)
}

func stopTimer(timer *time.Timer) {
	if timer != nil {
		timer.Stop()
	}
}

// A lossLog logs the loss of one lock or session, once.
type lossLog struct {
	lock      *Lock
	isStarted atomic.Bool
	once      sync.Once
}

// start logs the loss on another goroutine, because a blocked logger must not delay the check
// or the renewal of other locks. It does nothing on nil.
func (g *lossLog) start() {
	if g != nil && !g.isStarted.Swap(true) {
		go g.flush()
	}
}

// flush returns when the loss is logged, so that the process cannot exit before that.
func (g *lossLog) flush() {
	g.once.Do(func() {
		l := g.lock
		loss := l.state.Load().loss
		// Close reports the locks that it leaves, and a lost session is reported only once.
		isLostWithSession := loss.Session != "" && !l.grant.isSession
		if l.client.running.Err() == nil && !isLostWithSession && l.stub == nil {
			l.client.log.Warn("holdfast: a "+l.grant.kind()+" was lost", l.grant.kind(), l.grant.name, "error", loss)
		}
	})
}
