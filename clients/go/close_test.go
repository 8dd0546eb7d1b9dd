package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// forEachWork runs a test with each way to run work. The test starts it with a client.
func forEachWork(t *testing.T, test func(t *testing.T, w *scriptedWorker, start func(*Client, Work))) {
	t.Helper()
	for name, call := range map[string]func(context.Context, *Client, Work) error{
		"WithLock": func(ctx context.Context, c *Client, work Work) error { return c.WithLock(ctx, "lock", work) },
		"WithLocks": func(ctx context.Context, c *Client, work Work) error {
			return c.WithLocks(ctx, []string{"lock"}, func(ctx context.Context, m *MultiLock) error { return work(ctx, m.Locks()[0]) })
		},
		"Once": func(ctx context.Context, c *Client, work Work) error {
			_, err := c.Once(ctx, "lock", "run", work)
			return err
		},
		"Lead":     func(ctx context.Context, c *Client, work Work) error { return c.Lead(ctx, "lock", work) },
		"Schedule": func(ctx context.Context, c *Client, work Work) error { return c.Schedule(ctx, "lock", "@daily", work) },
		"Partitions": func(ctx context.Context, c *Client, work Work) error {
			return c.Partitions(ctx, "lock", Count(8), work)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				w.offer(firstRun, time.Minute)
				w.assign(granted(7, "run"))
				if name == "WithLocks" {
					w.change(func(s *fakeState) { s.extraFields = object{"locks": []object{{"lock": "lock", "token": 1}}} })
				}
				test(t, w, func(c *Client, work Work) {
					inBackground(func() error { return call(w.ctx, c, work) })
				})
			})
		})
	}
}

func TestCloseRenewsUntilTheWorkReturns(t *testing.T) {
	forEachWork(t, func(t *testing.T, w *scriptedWorker, start func(*Client, Work)) {
		c := w.client(Config{Timeout: 5 * time.Second}, "a")
		start(c, w.work)
		call, closed := w.starts.all()[0], inBackground(c.Close)
		notices := func() int {
			return strings.Count(string(w.state().log), "has waited 15 s for the work under lock lock")
		}
		advance(14 * time.Second)
		wantEqual(t, "early notices", notices(), 0)
		advance(time.Hour)
		wantEqual(t, "notices", notices(), 1)
		wantEqual(t, "closed", len(closed), 0)
		wantEqual(t, "lost", call.lock.currentLoss(), nil)

		call.results <- nil
		wantErr(t, <-closed, nil)
		wantEqual(t, "held", w.isHeld(), false)
	})
}

func TestCloseInsideTheWorkDoesNotWaitForIt(t *testing.T) {
	forEachWork(t, func(t *testing.T, w *scriptedWorker, start func(*Client, Work)) {
		c := w.client(Config{}, "a")
		start(c, func(ctx context.Context, lock *Lock) error { return errors.Join(c.Close(), w.work(ctx, lock)) })
		w.wantStarts(1)
		call, closed := w.starts.all()[0], inBackground(c.Close)
		advance(time.Hour)
		wantEqual(t, "closed from outside", len(closed), 0)
		wantEqual(t, "lost", call.lock.currentLoss(), nil)
		wantEqual(t, "is told to stop", call.ctx.Err() != nil, call.lock.Run() != firstRun)

		call.results <- nil
		wantErr(t, <-closed, nil)
		wantEqual(t, "held", w.isHeld(), false)
	})
}

func TestCloseInsideTheWorkOfAnotherClientWaits(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		inner, outer := w.client(Config{}, "a"), w.client(Config{}, "a")
		w.assign(granted(7, "run"))
		inBackground(func() error { return inner.Partitions(w.ctx, "group", Count(8), w.work) })
		closed := inBackground(func() error {
			return outer.WithLock(w.ctx, "lock", func(context.Context, *Lock) error { return inner.Close() })
		})
		advance(time.Minute)
		wantEqual(t, "closed", len(closed), 0)
		w.starts.all()[0].results <- nil
		wantErr(t, <-closed, nil)
	})
}

func TestCloseWithinLimitsACloseInProgress(t *testing.T) {
	forEachWork(t, func(t *testing.T, w *scriptedWorker, start func(*Client, Work)) {
		c := w.client(Config{}, "a")
		start(c, w.work)
		call, closed := w.starts.all()[0], inBackground(c.Close)
		began, want := time.Now(), time.Minute
		if call.lock.Run() == firstRun {
			want += time.Minute // The drain has a limit of its own.
		}
		wantText(t, fmt.Sprint(c.CloseWithin(time.Minute)), "leaves lock lock")
		wantEqual(t, "wait", time.Since(began), want)
		wantText(t, fmt.Sprint(<-closed), "leaves lock lock")
		wantErr(t, call.lock.Err(), ErrClosed)
		wantEqual(t, "releases", len(w.received("release")), 0)
	})
}

func TestCloseWaitsForTheReleaseOfAnAcquiredLock(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c, TTL(time.Second))
		waiter := inBackground(func() error { return c.WithLock(t.Context(), "lock", succeed) })
		closed := inBackground(c.Close)
		wantErr(t, <-waiter, ErrClosed)
		time.Sleep(10 * time.Second)
		wantErr(t, lock.Err(), ErrClosed)
		wantEqual(t, "held", f.isHeld(), true)
		wantEqual(t, "closed", len(closed), 0)
		wantErr(t, lock.Release(), nil)
		wantErr(t, <-closed, nil)
		wantEqual(t, "held", f.isHeld(), false)
		wantEqual(t, "withdrawals", len(f.received("withdraw")), 1)

		_, err := c.Acquire(t.Context(), "lock")
		wantErr(t, err, ErrClosed)
		_, err = c.Inspect(t.Context(), "lock")
		wantErr(t, err, ErrClosed)
	})
}

// The teardown of a test that has forgotten a release must end.
func TestCloseLeavesAForgottenLockToExpire(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c)
		began := time.Now()
		wantText(t, fmt.Sprint(c.Close()), "leaves lock lock to expire, because Release was not called")
		wantEqual(t, "wait", time.Since(began), 15*time.Second)
		wantEqual(t, "warnings", strings.Count(string(f.state().log), "WARN"), 1)
		wantErr(t, lock.Release(), ErrLost)
		wantEqual(t, "held", f.isHeld(), true)
		time.Sleep(30 * time.Second)
		wantEqual(t, "held after the TTL", f.isHeld(), false)
	})
}

func TestAcquiredLockIsRenewedWhileAnyWorkRuns(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		lock := acquire(t, c)
		w.assign(granted(7, "run"))
		inBackground(func() error { return c.Partitions(w.ctx, "group", Count(8), w.work) })
		closed := inBackground(c.Close)
		advance(time.Hour)
		wantErr(t, lock.Release(), nil)
		w.starts.all()[0].results <- nil
		wantErr(t, <-closed, nil)
	})
}

func TestCloseStopsLeadersAndPartitionsBeforeTheDrainEnds(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		// The fake has only one lock, and the leader will not renew in time to notice.
		leader := inBackground(func() error { return c.Lead(w.ctx, "lock", untilStopped, TTL(time.Hour)) })
		w.change(func(s *fakeState) { s.holder = "" })
		w.schedule(c)
		run := w.startRun()
		w.assign(granted(7, "run"))
		partitions := inBackground(func() error { return c.Partitions(w.ctx, "group", Count(8), untilStopped) })

		closed := inBackground(c.Close)
		advance(time.Second)
		wantEqual(t, "ended workers", len(leader)+len(partitions), 2)
		wantErr(t, <-leader, ErrClosed)
		wantErr(t, <-partitions, ErrClosed)
		wantErr(t, c.Lead(w.ctx, "lock", succeed), ErrClosed)
		wantErr(t, run.ctx.Err(), nil)
		run.results <- nil
		wantErr(t, <-closed, nil)
	})
}

func TestMessagesNameOnlyAFewLocks(t *testing.T) {
	var locks []*Lock
	for name := range strings.SplitSeq("gfedcbaa", "") {
		lock, _ := Stub{Name: name}.Lock(t.Context())
		locks = append(locks, lock)
	}
	wantEqual(t, "list", listLocks(locks), "lock a, lock b, lock c, lock d, lock e and 2 more")
}

func TestCloseInACallbackDoesNotWaitForItsOwnCall(t *testing.T) {
	for name, call := range map[string]func(*scriptedWorker, *Client, func()) error{
		"OnQueued": func(w *scriptedWorker, c *Client, callback func()) error {
			w.change(func(s *fakeState) {
				s.holder, s.expiry, s.extraFields = "rival", time.Now().Add(time.Hour), object{"position": 1}
			})
			return c.WithLock(w.ctx, "lock", succeed, OnQueued(func(QueuePosition) { callback() }))
		},
		"OnError of Lead": func(w *scriptedWorker, c *Client, callback func()) error {
			return c.Lead(w.ctx, "lock", func(context.Context, *Lock) error { return errWork }, OnError(func(error) { callback() }))
		},
		"OnError of Partitions": func(w *scriptedWorker, c *Client, callback func()) error {
			w.assign(granted(7, "run"))
			return c.Partitions(w.ctx, "group", Count(8), func(context.Context, *Lock) error { return errWork }, OnError(func(error) { callback() }))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				c := w.client(Config{}, "a")
				ended := inBackground(func() error { return call(w, c, func() { w.errs.add(c.Close()) }) })
				advance(time.Second)
				wantEqual(t, "ended calls", len(ended), 1)
				wantErr(t, <-ended, ErrClosed)
				w.wantErrs(nil)
				wantErr(t, c.Close(), nil)
			})
		})
	}
}
