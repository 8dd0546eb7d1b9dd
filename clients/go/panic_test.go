package holdfast

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
)

var errCrash = errors.New("the program has crashed")

// crash runs a program that panics, and yields the value that leaves it. The process lives on.
func crash(program func()) <-chan error {
	return inBackground(func() (err error) {
		defer func() { err, _ = recover().(error) }()
		program()
		return nil
	})
}

func crashAndClose(c *Client) <-chan error {
	return crash(func() {
		defer c.Close()
		panic(errCrash)
	})
}

// wantCrashAfter expects the panic to pass after exactly this much virtual time.
func wantCrashAfter(t *testing.T, crashed <-chan error, d time.Duration) {
	t.Helper()
	advance(d - time.Millisecond)
	wantEqual(t, "panics that have passed early", len(crashed), 0)
	advance(time.Millisecond)
	wantEqual(t, "panics that have passed", len(crashed), 1)
	wantErr(t, <-crashed, errCrash)
}

func TestAPanicPassesBlockedWorkWhichKeepsItsLock(t *testing.T) {
	forEachWork(t, func(t *testing.T, w *scriptedWorker, start func(*Client, Work)) {
		c := w.client(Config{}, "a")
		start(c, w.work)
		call, crashed := w.starts.all()[0], crashAndClose(c)
		wantText(t, string(w.state().log), errCrash.Error())
		wantText(t, string(w.state().log), "panic_test.go:")
		wait := 15 * time.Second
		if call.lock.Run() == firstRun {
			wait += 15 * time.Second
		}
		wantCrashAfter(t, crashed, wait)
		wantErr(t, call.lock.Err(), ErrClosed)
		wantText(t, string(w.state().log), "the panic continues while the work under lock lock")

		closed := inBackground(c.Close)
		advance(2 * time.Minute)
		wantEqual(t, "lost", call.lock.currentLoss(), nil)
		wantEqual(t, "releases", len(w.received("release")), 0)
		wantEqual(t, "closed", len(closed), 0)
		call.results <- nil
		wantErr(t, <-closed, nil)
		wantEqual(t, "held", w.isHeld(), false)
	})
}

func TestAPanicWaitsForWorkThatStopsInTime(t *testing.T) {
	forEachWork(t, func(t *testing.T, w *scriptedWorker, start func(*Client, Work)) {
		c := w.client(Config{}, "a")
		start(c, w.work)
		crashed := crashAndClose(c)
		advance(14 * time.Second)
		wantEqual(t, "panics that have passed", len(crashed), 0)
		w.starts.all()[0].results <- nil
		wantErr(t, <-crashed, errCrash)
		wantEqual(t, "held", w.isHeld(), false)
		wantEqual(t, "gives up", strings.Contains(string(w.state().log), "the panic continues"), false)
	})
}

func TestAPanicLimitsOnlyADrainWithoutAnExplicitTime(t *testing.T) {
	closeWithin := func(c *Client) <-chan error {
		return crash(func() {
			defer c.CloseWithin(time.Minute) //nolint:errcheck // The panic is the result.
			panic(errCrash)
		})
	}
	joinClose := func(c *Client) <-chan error {
		inBackground(c.Close)
		return crashAndClose(c)
	}
	joinCloseWithin := func(c *Client) <-chan error {
		inBackground(func() error { return c.CloseWithin(time.Minute) })
		return crashAndClose(c)
	}
	for name, test := range map[string]struct {
		options []Option
		crash   func(*Client) <-chan error
		drain   time.Duration
	}{
		"default":                 {nil, crashAndClose, 15 * time.Second},
		"long Drain":              {[]Option{Drain(time.Minute)}, crashAndClose, time.Minute},
		"short Drain":             {[]Option{Drain(time.Second)}, crashAndClose, time.Second},
		"CloseWithin":             {nil, closeWithin, time.Minute},
		"Close in progress":       {nil, joinClose, 15 * time.Second},
		"CloseWithin in progress": {nil, joinCloseWithin, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				c := w.client(Config{}, "a")
				w.schedule(c, test.options...)
				run := w.startRun()
				crashed := test.crash(c)
				advance(test.drain - time.Millisecond)
				wantErr(t, run.ctx.Err(), nil)
				advance(time.Millisecond)
				wantErr(t, run.lock.Err(), ErrClosed)
				wantCrashAfter(t, crashed, 15*time.Second)
			})
		})
	}
}

func TestCloseWithinKeepsRenewingAfterAPanic(t *testing.T) {
	for name, closer := range map[string]func(*Session) func(time.Duration) error{
		"client":  func(s *Session) func(time.Duration) error { return s.client.CloseWithin },
		"session": func(s *Session) func(time.Duration) error { return s.CloseWithin },
	} {
		t.Run(name, func(t *testing.T) {
			simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
				lock, finish := startWork(t, s, "work")
				wantCrashAfter(t, crash(func() {
					defer closer(s)(time.Second) //nolint:errcheck // The panic is the result.
					panic(errCrash)
				}), time.Second)
				advance(2 * time.Minute)
				wantEqual(t, "lost", lock.currentLoss(), nil)
				wantErr(t, finish(), ErrClosed)
				advance(time.Second)
				wantEqual(t, "closed", f.state().isClosed, true)
			})
		})
	}
}

func TestAPanicPassesTheBlockedWorkOfASession(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		lock, finish := startWork(t, s, "work")
		var closeErr error
		wantCrashAfter(t, crash(func() {
			defer func() { closeErr = s.Close() }()
			panic(errCrash)
		}), 15*time.Second)
		wantText(t, fmt.Sprint(closeErr), "the work under lock work is still running")
		advance(2 * time.Minute)
		wantEqual(t, "lost", lock.currentLoss(), nil)
		wantEqual(t, "held", f.held(), 1)
		wantErr(t, finish(), ErrClosed)
		wantErr(t, s.Close(), nil)
		wantEqual(t, "closed", f.state().isClosed, true)
	})
}

func TestAPanicWaitsOnlyOnceForTheSameWork(t *testing.T) {
	for name, test := range map[string]struct {
		program func(*Session)
		wait    time.Duration
	}{
		"session, then client": {func(s *Session) { defer s.client.Close(); defer s.Close(); panic(errCrash) }, 15*time.Second + releaseGrace},
		"client, then session": {func(s *Session) { defer s.Close(); defer s.client.Close(); panic(errCrash) }, 15 * time.Second},
		"session twice":        {func(s *Session) { defer s.Close(); defer s.Close(); panic(errCrash) }, 15 * time.Second},
		"client twice":         {func(s *Session) { defer s.client.Close(); defer s.client.Close(); panic(errCrash) }, 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulateSession(t, func(t *testing.T, _ *fakeSession, s *Session) {
				_, finish := startWork(t, s, "work")
				wantCrashAfter(t, crash(func() { test.program(s) }), test.wait)
				wantErr(t, finish(), ErrClosed)
			})
		})
	}
}

func TestOtherWorkGetsItsTimeAfterAPanicHasPassedASession(t *testing.T) {
	simulateSession(t, func(t *testing.T, _ *fakeSession, s *Session) {
		other, err := s.client.NewSession(t.Context(), TTL(sessionTTL))
		wantErr(t, err, nil)
		_, finish := startWork(t, s, "work")
		_, finishOther := startWork(t, other, "other work")
		wantCrashAfter(t, crash(func() {
			defer s.client.Close()
			defer s.Close()
			panic(errCrash)
		}), 30*time.Second)
		wantErr(t, finish(), ErrClosed)
		wantErr(t, finishOther(), ErrClosed)
	})
}

func TestCloseInsidePanickingWorkDoesNotWait(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		crashed := crash(func() {
			_ = c.WithLock(t.Context(), "lock", func(context.Context, *Lock) error {
				defer c.Close()
				panic(errCrash)
			})
		})
		wantEqual(t, "panics that have passed", len(crashed), 1)
		wantErr(t, <-crashed, errCrash)
		wantEqual(t, "held", f.isHeld(), false)
	})
}

func TestOnlyAPanicInProgressLimitsClose(t *testing.T) {
	for name, program := range map[string]func(*Client){
		"earlier panic": func(c *Client) {
			defer c.Close()
			func() {
				defer func() { _ = recover() }()
				panic(errCrash)
			}()
		},
		"Goexit": func(c *Client) {
			defer c.Close()
			runtime.Goexit()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				c := w.client(Config{}, "a")
				w.schedule(c)
				run := w.startRun()
				go program(c)
				advance(2 * time.Minute)
				wantErr(t, run.ctx.Err(), nil)
			})
		})
	}
}

func TestCloseFindsARuntimeErrorFarDownTheStack(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		inBackground(func() error { return c.WithLock(w.ctx, "lock", w.work) })
		var closeAtDepth func(int)
		closeAtDepth = func(depth int) {
			if depth == 0 {
				c.Close()
				return
			}
			closeAtDepth(depth - 1)
		}
		crashed := crash(func() {
			defer closeAtDepth(500)
			var missing *Config
			missing.Owner = "crash"
		})
		wantText(t, string(w.state().log), "panic_test.go:")
		advance(15 * time.Second)
		wantEqual(t, "panics that have passed", len(crashed), 1)
		wantText(t, fmt.Sprint(<-crashed), "nil pointer dereference")
	})
}
