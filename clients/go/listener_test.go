package holdfast

import (
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// An eventLog is a listener that keeps all events.
type eventLog struct {
	list[ClientEvent]
}

func (l *eventLog) config() Config { return Config{Listener: l.add} }

// want checks the kinds of the events so far, each with its cause if it has one.
func (l *eventLog) want(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	var kinds []string
	for _, event := range l.all() {
		kinds = append(kinds, strings.TrimSuffix(string(event.Kind)+":"+event.EndedBy, ":"))
	}
	wantEqual(t, "events", strings.Join(kinds, " "), want)
}

func TestListenerGetsAGrantWithItsWaitAndAReleaseWithItsHoldTime(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var events eventLog
		c := f.client(events.config(), "a")
		f.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(2*time.Second) })
		_, err := c.TryAcquire(t.Context(), "lock")
		wantErr(t, err, ErrHeld)
		lock := acquire(t, c, Semaphore(2))
		advance(time.Minute)
		wantErr(t, lock.Release(), nil)
		wantErr(t, lock.Release(), nil)
		events.want(t, "grant release")
		wantEqual(t, "grant", events.all()[0], ClientEvent{Kind: EventGrant, Lock: "lock", Token: 1, Mode: "permits", Waited: 2 * time.Second})
		wantEqual(t, "release", events.all()[1], ClientEvent{Kind: EventRelease, Lock: "lock", Token: 1, Mode: "permits", Held: time.Minute})
	})
}

func TestRevokedLockIsALossOnceItsWorkHasStoppedOrItsLeaseHasRunOut(t *testing.T) {
	for _, isReleased := range []bool{true, false} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			var events eventLog
			lock := acquire(t, f.client(events.config(), "a"))
			f.change(func(s *fakeState) { s.revoked = true })
			advance(10 * time.Second)
			wantErr(t, lock.Err(), ErrLost)
			events.want(t, "grant")
			if isReleased {
				wantErr(t, lock.Release(), ErrLost)
				events.want(t, "grant loss:revoked")
			}
			advance(30 * time.Second)
			events.want(t, "grant loss:revoked")
			wantErr(t, events.all()[1].Err, lock.Err())
		})
	}
}

func TestListenerGetsOneLateRenewalUntilOneSucceeds(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var events eventLog
		acquire(t, f.client(events.config(), "a"))
		isRenewal := func(r fakeRequest) bool { return r.action == "renew" }
		f.fail(http.StatusUnauthorized, "unauthenticated", isRenewal)
		advance(20*time.Second - time.Millisecond)
		events.want(t, "grant")
		advance(5 * time.Second)
		events.want(t, "grant renewal_late")
		f.heal()
		advance(30 * time.Second)
		f.fail(http.StatusUnauthorized, "unauthenticated", isRenewal)
		advance(30 * time.Second)
		events.want(t, "grant renewal_late renewal_late loss:unknown")
	})
}

func TestMaximumHoldTimeIsNoLateRenewal(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var events eventLog
		f.change(func(s *fakeState) { s.extraFields = object{"maxValidForMs": 10_000} })
		acquire(t, f.client(events.config(), "a"), MaxHold(10*time.Second))
		advance(10 * time.Second)
		events.want(t, "grant loss:max_hold")
	})
}

func TestSessionReportsOneLateRenewalAndALossForEachLock(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var events eventLog
		fake := &fakeSession{holds: map[string]fakeHold{}}
		f.change(func(s *fakeState) { s.fault, s.extraFields = fake.respond, object{"ready": true} })
		session, err := f.client(events.config(), "a").NewSession(t.Context(), TTL(sessionTTL))
		wantErr(t, err, nil)
		acquireIn(t, session, "limited", MaxHold(2*time.Second))
		acquireIn(t, session, "revoked")
		fake.take("revoked", "revoked")
		advance(2 * sessionTTL)
		events.want(t, "grant grant loss:max_hold loss:revoked")

		acquireIn(t, session, "a")
		acquireIn(t, session, "b")
		fake.fail(http.StatusUnauthorized)
		advance(sessionTTL)
		events.want(t, "grant grant loss:max_hold loss:revoked grant grant renewal_late loss:unknown loss:unknown")
		late := events.all()[6]
		wantEqual(t, "subject of the late renewal", late.Lock+late.Session, "s-1")
	})
}

func TestListenerGetsTheGrantsOfPartitionsButNotTheWorkersSession(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		var events eventLog
		w.assign(granted(7, "run"))
		w.partitions(w.client(events.config(), "a"))
		w.assign(granted(7, "stop"))
		advance(2 * time.Second)
		w.starts.all()[0].results <- nil
		events.want(t, "grant release")
		wantEqual(t, "lock", events.all()[1].Lock, "group/partitions/1")
	})
}

func TestIdleClientReportsAnOutageAndItsEnd(t *testing.T) {
	for _, servesStreams := range []bool{true, false} {
		for code, status := range map[string]int{"no_leader": 503, "silence": 0} {
			simulateNotices(t, func(t *testing.T, f *fakeCluster) {
				var events eventLog
				f.change(func(s *fakeState) { s.servesStreams = servesStreams })
				c := f.client(events.config(), "a", "b", "c")
				advance(time.Minute)
				wantEqual(t, "checks the health", len(f.received("readyz")) > 0, !servesStreams)
				wantEqual(t, "is reachable at first", c.IsReachable(t.Context()), true)

				f.fail(status, code, always)
				for _, s := range f.openStreams() {
					s.isFrozen.Store(status == 0)
					s.send("leader", object{"leader": nil})
				}
				advance(25 * time.Second)
				events.want(t, "unreachable")
				began := time.Now()
				wantEqual(t, "is reachable in the outage", c.IsReachable(t.Context()), false)
				wantEqual(t, "time of that probe", time.Since(began), 0)

				advance(2 * time.Minute)
				f.heal()
				advance(15 * time.Second)
				events.want(t, "unreachable recovered")
				wantEqual(t, "is reachable afterward", c.IsReachable(t.Context()), true)
				advance(10 * time.Second)
				wantEqual(t, "has a stream", len(f.openStreams()) == 1, servesStreams)
			})
		}
	}
}

func TestElectionAndAGatewayThatBlocksHealthChecksAreNoOutage(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		var events eventLog
		f.client(events.config(), "a", "b", "c")
		advance(time.Minute)
		f.fail(http.StatusServiceUnavailable, "no_leader", always)
		f.stream().send("leader", object{"leader": nil})
		advance(2 * time.Second)
		f.heal()
		f.electLeader("b")
		advance(time.Minute)

		f.fail(http.StatusNotFound, "", always)
		f.stream().end()
		before := len(f.received("readyz"))
		advance(time.Minute)
		wantEqual(t, "health checks in a minute", len(f.received("readyz"))-before, 12)
		events.want(t, "")
	})
}

func TestBlockedHealthChecksLeaveRenewalsTheirConnection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(http.StatusForbidden, "", func(r fakeRequest) bool { return r.action == "readyz" })
		lock := acquire(t, f.client(new(eventLog).config(), "a"))
		advance(time.Minute)
		opened := len(f.state().conns)
		advance(5 * time.Minute)
		wantEqual(t, "further connections", len(f.state().conns)-opened, 0)
		wantErr(t, lock.Release(), nil)
	})
}

func TestIsReachableAsksTheCluster(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		f.fail(0, "", at("a"))
		wantEqual(t, "with a frozen node", c.IsReachable(t.Context()), true)
		f.fail(http.StatusServiceUnavailable, "no_leader", always)
		wantEqual(t, "without a quorum", c.IsReachable(t.Context()), false)
		f.heal()
		advance(outageAfter + time.Second)
		wantEqual(t, "after the outage", c.IsReachable(t.Context()), true)
		wantErr(t, c.Close(), nil)
		wantEqual(t, "after Close", c.IsReachable(t.Context()), false)
		wantEqual(t, "streams", len(f.received("notices")), 0)
	})
}

func TestBlockedListenerHarmsNoLeaseAndTakesBoundedMemory(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var delivered atomic.Int32
		proceed := make(chan struct{})
		c := f.client(Config{Listener: func(ClientEvent) {
			<-proceed
			delivered.Add(1)
		}}, "a")
		lock := acquire(t, c, TTL(time.Second))
		advance(3 * time.Second)
		for range queuedEventsMax + 5 {
			c.listener.publish(ClientEvent{})
		}
		wantErr(t, lock.Release(), nil)
		began := time.Now()
		wantErr(t, c.Close(), nil)
		wantEqual(t, "time of Close", time.Since(began), listenerGrace)
		close(proceed)
		synctest.Wait()
		wantEqual(t, "events", delivered.Load(), 1+queuedEventsMax)
		wantEqual(t, "warnings", strings.Count(string(f.state().log), "the listener is too slow"), 1)
	})
}

func TestListenerMayPanicExitOrCloseTheClient(t *testing.T) {
	for name, act := range map[string]func(*Client){
		"panic":  func(*Client) { panic("as scripted") },
		"Goexit": func(*Client) { runtime.Goexit() },
		"Close":  func(c *Client) { _ = c.Close() },
	} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			var events eventLog
			var c *Client
			c = f.client(Config{Listener: func(event ClientEvent) {
				time.Sleep(time.Millisecond)
				events.add(event)
				act(c)
			}}, "a")
			began := time.Now()
			wantErr(t, acquire(t, c).Release(), nil)
			wantErr(t, c.Close(), nil)
			events.want(t, "grant release")
			wantEqual(t, "time until Close returns", time.Since(began), 2*time.Millisecond)
			wantEqual(t, "logs a panic", strings.Contains(string(f.state().log), "the listener has panicked"), name == "panic")
		})
	}
}
