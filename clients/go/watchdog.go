package holdfast

import "time"

// A derived context does not read the clock, so a timer must end it. While goroutines
// compute, Go's scheduler looks at its timers once per time slice of about 20 ms. The
// goroutine of the last timer that is due then runs at once. Those of the others join a run
// queue, where they can wait for seconds. So does a goroutine that is preempted. Any single
// timer can therefore be late, and one that sets the next passes its delay on.
//
// Each lease sets this many alarms in advance, which are spread over its margin. One of
// them is enough, and it acts for all locks, whose alarms displace each other.
const alarmCount = 16

// An alarmSet belongs to no particular lock, so the next lock reuses it. That saves each lock
// 32 allocations.
type alarmSet [alarmCount]*time.Timer

func (l *Lock) startWatching() {
	alarms, isReused := l.client.alarmSets.Get().(*alarmSet)
	if !isReused {
		alarms = new(alarmSet)
	}
	l.alarms = alarms
	l.publishLease()
	l.client.locks.Store(l, nil)
	l.watchdog = time.AfterFunc(day, l.watch) // The next line sets the time.
	l.watch()
}

func (l *Lock) stopWatching() {
	l.client.locks.Delete(l)
	l.watchdog.Stop()
	for _, alarm := range l.alarms {
		alarm.Stop()
	}
	l.client.alarmSets.Put(l.alarms)
	l.alarms = nil
}

// remaining returns how long the work may continue without a renewal.
func (l *Lock) remaining(now time.Time, lag time.Duration) time.Duration {
	lease := l.lease.Load()
	return lease.remaining(now) - lease.allowance(lag)
}

// publishLease makes the checks and the alarms follow the grant's lease.
func (l *Lock) publishLease() {
	c, lease := l.client, l.grant.lease
	l.lease.Store(&lease)
	l.events.noteLease(&lease)
	now := c.now()
	first := l.remaining(now, c.lag.current())
	step := (lease.deadline.Sub(now) - first) / alarmCount
	for i, alarm := range l.alarms {
		if d := first + time.Duration(i)*step; alarm == nil {
			l.alarms[i] = time.AfterFunc(d, c.checkLeases)
		} else {
			alarm.Reset(d)
		}
	}
}

// checkLeases stops the work of each lock whose lease is running out.
func (c *Client) checkLeases() {
	now, lag := c.now(), c.lag.current()
	for key := range c.locks.Range {
		if l := key.(*Lock); l.remaining(now, lag) <= 0 {
			l.check()
		}
	}
}

// watch checks the lease now and again later. It notices what the alarms cannot foresee:
// a suspension of the machine, and a growing lag.
func (l *Lock) watch() {
	if c := l.client; l.currentLoss() == nil && !l.state.Load().isFinished {
		l.watchdog.Reset(min(l.remaining(c.now(), c.lag.current()), clockCheckInterval))
		c.lag.probe()
	}
}
