package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRenewalSchedule(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		time.Sleep(61 * time.Second)
		// The fake asks for a renewal after a quarter of the TTL.
		wantEqual(t, "renewals", len(f.received("renew")), 8)
		wantErr(t, lock.Release(), nil)
		wantErr(t, lock.Release(), nil)
		wantErr(t, lock.Err(), ErrReleased)
		wantEqual(t, "releases", len(f.received("release")), 1)
	})
}

func TestWorkStopsBeforeTheLeaseEnds(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		began := time.Now()
		err := f.client(Config{}, "a").WithLock(t.Context(), "lock", func(ctx context.Context, lock *Lock) error {
			f.fail(0, "", always)
			child, cancel := context.WithCancel(ctx)
			defer cancel()
			err := untilStopped(child, lock)
			wantErr(t, context.Cause(child), ErrLost)
			return err
		}, TTL(10*time.Second))
		wantEqual(t, "time until the stop", time.Since(began), 9500*time.Millisecond)
		wantErr(t, err, ErrLost)
		wantEqual(t, "looks like a shutdown", errors.Is(err, context.Canceled), false)
	})
}

// starve makes a client measure this lag, until the returned function is called.
func starve(c *Client, lag time.Duration) (end func()) {
	// On virtual time, a real probe would find no lag. One that seems to be in progress prevents it.
	synctest.Wait()
	later := time.Now().Add(time.Hour)
	c.lag.probing.Store(&later)
	c.lag.record(lag)
	ctx, cancel := context.WithCancel(c.running)
	go func() {
		for sleep(ctx, time.Second) {
			c.lag.record(lag)
		}
		c.lag.probing.Store(nil)
	}()
	return cancel
}

func TestMarginGrowsInAStarvedProcess(t *testing.T) {
	for lag, want := range map[time.Duration]time.Duration{time.Second: 8500 * time.Millisecond, 6 * time.Second: 8250 * time.Millisecond} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c, began := f.client(Config{}, "a"), time.Now()
			lock := acquire(t, c, TTL(10*time.Second))
			child, cancel := context.WithCancel(lock.Context())
			defer cancel()
			f.fail(0, "", always)
			end := starve(c, lag)
			<-child.Done()
			wantEqual(t, "time until the stop", time.Since(began), want)
			wantText(t, lock.Err().Error(), "starved of CPU")
			log := string(f.state().log)
			wantText(t, log, "the process is starved of CPU")
			wantEqual(t, "blames the cluster", strings.Contains(log, "unavailable"), false)
			end()
			time.Sleep(15 * time.Second)
			wantEqual(t, "lag after the starvation", c.lag.current(), 0)
		})
	}
}

func TestStarvedProcessKeepsALockThatItCanRenew(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		const lag = 4 * time.Second
		c := f.client(Config{}, "a")
		lock := acquire(t, c, TTL(10*time.Second))
		starve(c, lag)
		f.change(func(s *fakeState) {
			s.fault = func(r fakeRequest) (status int, body object, isFaulty bool) {
				f.change(func(s *fakeState) { status, body = s.execute(r, 0) })
				time.Sleep(lag) // The response waits for a CPU.
				return status, body, true
			}
		})
		time.Sleep(1300 * time.Millisecond)
		wantEqual(t, "renewals, which start an eighth of the TTL early", len(f.received("renew")), 1)
		time.Sleep(time.Minute)
		wantErr(t, lock.Release(), nil)
	})
}

func TestStarvedProcessSleepsBeforeItReadsAResponse(t *testing.T) {
	for lag, want := range map[time.Duration]time.Duration{starvedLag / 2: 0, 800 * time.Millisecond: 100 * time.Millisecond, time.Minute: minPatience / 2} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c, began := f.client(Config{}, "a"), time.Now()
			starve(c, lag)
			wantErr(t, acquire(t, c).Release(), nil)
			wantEqual(t, "time for an ordinary and an urgent call", time.Since(began), want)
		})
	}
}

func TestAnyAlarmEndsTheDerivedContextsOfAllLocks(t *testing.T) {
	for punctual := range alarmCount {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			wantErr(t, acquire(t, c, TTL(time.Hour)).Release(), nil) // The next lock reuses its alarms.
			first := acquire(t, c, TTL(10*time.Second))
			second := holdUnattended(c, *first.lease.Load())
			defer second.stopWork(nil)
			child, cancel := context.WithCancel(second.Context())
			defer cancel()

			time.Sleep(3100 * time.Millisecond) // A renewal moves the alarms.
			second.lease.Store(first.lease.Load())
			f.fail(0, "", always)
			first.watchdog.Stop()
			for i, alarm := range first.alarms {
				if i != punctual {
					alarm.Stop()
				}
			}
			time.Sleep(first.lease.Load().deadline.Sub(c.now()) - time.Millisecond)
			wantErr(t, context.Cause(child), ErrLost)
		})
	}
}

// holdUnattended returns a lock whose own goroutine and timers never get to run.
func holdUnattended(c *Client, lease lease) *Lock {
	l := &Lock{client: c, grant: &grant{lease: lease}, stopRenewals: func() {}}
	l.ctx, l.stopWork = context.WithCancelCause(context.Background())
	l.lease.Store(&lease)
	l.state.Store(new(lockState))
	c.locks.Store(l, nil)
	return l
}

// The test deadlocks if a check needs a mutex, which a preempted goroutine would hold for the whole lag.
func TestChecksTakeNoMutex(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c)
		synctest.Wait()
		lock.mu.Lock()
		c.transport.router.mu.Lock()
		before := lock.Err()
		f.change(func(s *fakeState) { s.suspended = time.Minute })
		c.checkLeases()
		after := context.Cause(lock.ctx)
		c.transport.router.mu.Unlock()
		lock.mu.Unlock()
		wantErr(t, before, nil)
		wantErr(t, after, ErrLost)
		wantErr(t, lock.Release(), ErrLost)
		for range c.locks.Range {
			t.Error("the client still watches a released lock")
		}
	})
}

// This test runs on real time, because the scheduler is its subject.
func TestLagMeterSeesBusyGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const goroutines, slice = 8, 5 * time.Millisecond // Go preempts after 10 ms.
	meter := lagMeter{log: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var busy sync.WaitGroup
	defer busy.Wait()
	defer cancel()
	for range goroutines {
		busy.Go(func() {
			for ctx.Err() == nil {
				meter.probe()
			}
		})
	}
	for meter.current() < goroutines*slice {
		wantEqual(t, "measures in time", sleep(ctx, slice), true)
	}
}

func TestCheckCompletesALossThatAPreemptedGoroutineFound(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		lock.state.Store(&lockState{loss: &LostError{Lock: "lock"}})
		wantErr(t, lock.Err(), ErrLost)
	})
}

func TestSuspensionCounts(t *testing.T) {
	observers := map[string]func(ctx context.Context, done <-chan struct{}) bool{
		"Err":  func(ctx context.Context, _ <-chan struct{}) bool { return ctx.Err() != nil },
		"Done": func(ctx context.Context, _ <-chan struct{}) bool { return isClosed(ctx.Done()) },
		"waiting work": func(_ context.Context, done <-chan struct{}) bool {
			time.Sleep(clockCheckInterval + time.Millisecond)
			return isClosed(done)
		},
	}
	for name, hasStopped := range observers {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			lock := acquire(t, f.client(Config{}, "a"))
			done := lock.Context().Done()
			synctest.Wait()
			f.change(func(s *fakeState) { s.suspended = time.Minute })
			wantEqual(t, name+" notices the loss", hasStopped(lock.Context(), done), true)
			wantErr(t, lock.Release(), ErrLost)
		})
	}
}

func TestFirstCheckAfterASuspensionReportsTheLoss(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		synctest.Wait()
		f.change(func(s *fakeState) { s.suspended = time.Minute })
		wantErr(t, lock.Err(), ErrLost)
	})
}

func TestLateRenewalDoesNotReviveTheLock(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.fail(0, "", func(fakeRequest) bool {
			// The old lease has run out, but the renewed one has not.
			f.change(func(s *fakeState) { s.suspended = 25 * time.Second })
			return false
		})
		time.Sleep(8 * time.Second)
		wantErr(t, lock.Err(), ErrLost)
	})
}

func TestGrantThatExpiredOnItsWayIsNotUsed(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(0, "", func(r fakeRequest) bool {
			f.change(func(s *fakeState) {
				s.suspended = time.Minute
				if r.action == "renew" {
					s.holder = ""
				}
			})
			return false
		})
		lock := acquire(t, f.client(Config{}, "a"))
		wantEqual(t, "token", lock.Token(), 2)
		wantErr(t, lock.Release(), nil)
	})
}

func TestRevokedLockIsHeldUntilTheWorkReturns(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.change(func(s *fakeState) { s.revoked = true })
		time.Sleep(15 * time.Second)
		var loss *LostError
		wantEqual(t, "revoked", errors.As(lock.Err(), &loss) && loss.EndedBy == "revoked", true)
		wantEqual(t, "held while the work stops", f.isHeld(), true)
		wantErr(t, lock.Release(), ErrLost)
		wantEqual(t, "held after the release", f.isHeld(), false)
	})
}

func TestGoroutinesExcludeEachOther(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, began := f.client(Config{}, "a"), time.Now()
		var group sync.WaitGroup
		for range 5 {
			group.Go(func() {
				work := func(context.Context, *Lock) error { time.Sleep(time.Second); return nil }
				if err := c.WithLock(t.Context(), "lock", work); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		wantEqual(t, "seconds for five sections", time.Since(began).Truncate(time.Second), 5*time.Second)
	})
}

func TestWaitLimits(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		lock, err := c.Acquire(ctx, "lock")
		wantErr(t, err, nil)

		_, err = c.TryAcquire(t.Context(), "lock")
		wantErr(t, err, ErrHeld)
		synctest.Wait()
		wantEqual(t, "withdrawals after a rejection", len(f.received("withdraw")), 0)

		_, err = c.Acquire(ctx, "lock")
		wantErr(t, err, context.DeadlineExceeded)
		synctest.Wait()
		wantEqual(t, "withdrawals after a canceled wait", len(f.received("withdraw")), 1)

		began := time.Now()
		wantErr(t, c.WithLock(t.Context(), "lock", succeed, MaxWait(10*time.Second)), ErrHeld)
		wantEqual(t, "wait", time.Since(began), 10*time.Second)
		wantErr(t, lock.Err(), nil) // The deadline limited only the wait.
		wantErr(t, lock.Release(), nil)
	})
}

func TestCanceledWorkKeepsItsLockUntilItReturns(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		ctx, cancel := context.WithCancel(t.Context())
		err := f.client(Config{}, "a").WithLock(ctx, "lock", func(ctx context.Context, _ *Lock) error {
			cancel()
			time.Sleep(time.Minute)
			wantEqual(t, "held", f.isHeld(), true)
			return ctx.Err()
		})
		wantErr(t, err, context.Canceled)
		wantEqual(t, "held", f.isHeld(), false)
	})
}

func TestReleaseOutlastsAnOutage(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"), TTL(time.Hour))
		f.fail(http.StatusServiceUnavailable, "no_leader", always)
		wantErr(t, lock.Release(), ErrUnavailable)
		f.heal()
		time.Sleep(time.Second)
		wantEqual(t, "held", f.isHeld(), false)
	})
}

func TestLostLockIsReleasedAfterItsWork(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.fail(http.StatusServiceUnavailable, "no_leader", always)
		f.change(func(s *fakeState) { s.expiry = time.Now().Add(time.Hour) }) // Leases do not run during an outage.
		time.Sleep(time.Minute)
		wantEqual(t, "releases while the work may run", len(f.received("release")), 0)
		began := time.Now()
		wantErr(t, lock.Release(), ErrLost)
		wantEqual(t, "wait", time.Since(began), 0)
		time.Sleep(time.Minute)
		f.heal()
		time.Sleep(2 * time.Second)
		wantEqual(t, "held", f.isHeld(), false)
	})
}

func TestShutdownDuringAnOutage(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		ctx, cancel := context.WithCancel(t.Context())
		holder := inBackground(func() error { return c.WithLock(ctx, "lock", untilStopped) })
		f.startWaiters(c, 1)
		f.fail(0, "", always)
		began := time.Now()
		cancel()
		wantErr(t, <-holder, context.Canceled)
		wantText(t, fmt.Sprint(c.Close()), "left to expire")
		wantEqual(t, "time to exit", time.Since(began), 10*time.Second)
		wantErr(t, c.Close(), nil)
	})
}

func TestReleasesInAnOutageShareOneTimeout(t *testing.T) {
	// holdMany ends each grant in the fake, which has only one lock.
	holdMany := func(t *testing.T, f *fakeCluster, c *Client, count int) (locks []*Lock) {
		for range count {
			f.change(func(s *fakeState) { s.holder = "" })
			locks = append(locks, acquire(t, c, TTL(time.Hour)))
		}
		f.fail(0, "", always)
		return locks
	}
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, began := f.client(Config{}, "a"), time.Now()
		for _, lock := range holdMany(t, f, c, 70) {
			wantErr(t, lock.Release(), ErrUnavailable)
		}
		wantText(t, fmt.Sprint(c.Close()), "left to expire")
		wantEqual(t, "time to exit", time.Since(began).Round(time.Second), 18*time.Second)
	})
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		locks := holdMany(t, f, c, 2)
		wantErr(t, locks[0].Release(), ErrUnavailable)
		f.heal()
		wantErr(t, locks[1].Release(), nil)

		// The next outage has a timeout of its own.
		lock := holdMany(t, f, c, 1)[0]
		time.AfterFunc(10*time.Second, f.heal)
		wantErr(t, lock.Release(), nil)
	})
	// A release after a pause gets a real try, however many have failed before.
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		locks := holdMany(t, f, c, 13)
		for _, lock := range locks[:12] {
			wantErr(t, lock.Release(), ErrUnavailable)
		}
		time.Sleep(500 * time.Millisecond)
		f.fail(0, "", func(fakeRequest) bool { time.Sleep(50 * time.Millisecond); return false })
		wantErr(t, locks[12].Release(), nil)
	})
}

func TestOutcomeOfARunGetsTheWholeTimeout(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		_, err := c.Once(t.Context(), "job", "run", func(context.Context, *Lock) error {
			f.fail(0, "", always)
			c.transport.stalls.extend(stall{began: time.Now().Add(-c.timeout)})
			time.AfterFunc(10*time.Second, f.heal)
			return nil
		})
		wantErr(t, err, nil)
	})
}

func TestPastStallDoesNotCostNewLocks(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		c.lag.record(time.Minute) // The process was stopped during a probe.
		f.change(func(s *fakeState) {
			s.connect = func(context.Context, string) error { time.Sleep(time.Millisecond); return nil }
		})
		lock := acquire(t, c)
		wantErr(t, lock.Err(), nil)
		wantErr(t, lock.Release(), nil)
	})
}

func TestDeadlineTellsABusyLockFromAnUnavailableCluster(t *testing.T) {
	fail := func(status int, code string) func(*fakeCluster) {
		return func(f *fakeCluster) { f.fail(status, code, always) }
	}
	tests := map[string]struct {
		timeout, faultAfter time.Duration
		fault               func(*fakeCluster)
		want                error
	}{
		"busy":                          {10 * time.Second, 0, (*fakeCluster).heal, ErrHeld},
		"busy, within the first poll":   {200 * time.Millisecond, 0, (*fakeCluster).heal, ErrHeld},
		"no quorum":                     {time.Second, 0, fail(http.StatusServiceUnavailable, "no_leader"), ErrUnavailable},
		"silent":                        {200 * time.Millisecond, 0, fail(0, ""), ErrUnavailable},
		"outage while the caller waits": {20 * time.Second, time.Second, fail(0, ""), ErrUnavailable},
		"busy after a failover":         {5 * time.Second, 0, func(f *fakeCluster) { f.fail(0, "", at("a")) }, ErrHeld},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				f.holdElsewhere()
				time.AfterFunc(test.faultAfter, func() { test.fault(f) })
				synctest.Wait()
				ctx, cancel := context.WithTimeoutCause(t.Context(), test.timeout, errWork)
				defer cancel()
				err := f.client(Config{}, "a", "b").WithLock(ctx, "lock", succeed)
				wantErr(t, err, context.DeadlineExceeded)
				wantErr(t, err, errWork)
				wantErr(t, err, test.want)
				wantEqual(t, "matches both", errors.Is(err, ErrHeld) && errors.Is(err, ErrUnavailable), false)
				wantEqual(t, "is a failure of enclosing work", result{workErr: err, stop: stopSignalOf(ctx)}.hasFailed(), false)
			})
		})
	}
}

func TestCanceledWaitBlamesNeitherTheLockNorTheCluster(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.holdElsewhere()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		err := f.client(Config{}, "a").WithLock(ctx, "lock", succeed)
		wantErr(t, err, context.Canceled)
		wantEqual(t, "has a further cause", errors.Is(err, ErrHeld) || errors.Is(err, ErrUnavailable), false)
	})
}

func TestALossIsLoggedOnceWhenItHappens(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"), TTL(12*time.Second))
		f.change(func(s *fakeState) { s.revoked = true })
		pass(4 * time.Second)
		wantText(t, string(f.state().log), "a lock was lost")
		wantErr(t, lock.Release(), ErrLost)
		wantEqual(t, "warnings", strings.Count(string(f.state().log), "WARN"), 1)
	})
}
