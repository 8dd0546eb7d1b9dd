package holdfast

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"
)

const drainTime = 4 * workerTTL

// A drainingSchedule has the option Drain.
type drainingSchedule struct {
	*scriptedWorker
	ended    <-chan error
	shutDown func()
	cause    error // of the shutdown
}

// forEachShutdown runs a test with each way to end a schedule.
func forEachShutdown(t *testing.T, test func(*testing.T, drainingSchedule)) {
	t.Helper()
	for cause, shutDown := range map[error]func(*scriptedWorker, *Client){
		context.Canceled: func(w *scriptedWorker, _ *Client) { w.stop() },
		ErrClosed:        func(_ *scriptedWorker, c *Client) { inBackground(c.Close) },
		ErrDenied: func(w *scriptedWorker, _ *Client) {
			w.respondWith(http.StatusForbidden, "forbidden", func(r fakeRequest) bool { return r.action == "next" })
			w.awaitNextCall()
		},
	} {
		t.Run(cause.Error(), func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				c := w.client(Config{}, "a")
				ended := w.schedule(c, Drain(drainTime), RetryDenied(false))
				test(t, drainingSchedule{w, ended, func() { shutDown(w, c) }, cause})
			})
		})
	}
}

func (w *scriptedWorker) awaitNextCall() {
	for calls := len(w.received("next")); len(w.received("next")) == calls; {
		advance(100 * time.Millisecond)
	}
}

// startRun returns the work of the first run.
func (w *scriptedWorker) startRun() *workCall {
	w.offer(firstRun, time.Hour)
	w.awaitNextCall()
	w.wantStarts(1)
	return w.starts.all()[0]
}

func TestDrainLetsTheRunFinishAndStartsNoOther(t *testing.T) {
	forEachShutdown(t, func(t *testing.T, s drainingSchedule) {
		call := s.startRun()
		s.shutDown()
		s.offer(secondRun, time.Hour)
		advance(drainTime / 2)
		wantErr(t, call.ctx.Err(), nil)
		wantEqual(t, "held after its TTL", s.isHeld(), true)

		call.results <- nil
		advance(time.Second)
		wantEqual(t, "has ended", len(s.ended), 1)
		wantErr(t, <-s.ended, s.cause)
		wantEqual(t, "outcome", last(s.received("release")).Outcome, "done")
		wantEqual(t, "is interrupted", strings.Contains(string(s.state().log), "interrupted"), false)
		wantText(t, string(s.state().log), "waiting up to "+drainTime.String()+" (Drain) for run "+firstRun+" of job job")
		s.wantStarts(1)
		s.wantErrs()
	})
}

func TestDrainStopsTheWorkAtItsLimit(t *testing.T) {
	forEachShutdown(t, func(t *testing.T, s drainingSchedule) {
		call := s.startRun()
		advance(drainTime) // The limit counts from the shutdown.
		s.shutDown()
		advance(drainTime - time.Second)
		wantErr(t, call.ctx.Err(), nil)
		advance(2 * time.Second)
		wantErr(t, context.Cause(call.ctx), s.cause)
		wantText(t, string(s.state().log), "did not finish within the drain time")

		call.results <- call.ctx.Err()
		wantErr(t, <-s.ended, s.cause)
		wantEqual(t, "outcome", last(s.received("release")).Outcome, "interrupted")
		s.wantErrs()
	})
}

func TestDrainWithdrawsAWaitingRequest(t *testing.T) {
	forEachShutdown(t, func(t *testing.T, s drainingSchedule) {
		s.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(time.Hour) })
		s.offer(firstRun, time.Hour)
		s.awaitNextCall()
		s.shutDown()
		advance(time.Second)
		wantEqual(t, "has ended", len(s.ended), 1)
		wantEqual(t, "withdrawals", len(s.received("withdraw")), 1)
		s.wantStarts(0)
	})
}

func TestDrainEndsWhenTheLockIsLost(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		w.schedule(c, Drain(drainTime))
		call := w.startRun()
		closed := inBackground(c.Close)
		w.change(func(s *fakeState) { s.holder = "" })
		advance(workerTTL)
		wantErr(t, context.Cause(call.ctx), ErrLost)
		wantEqual(t, "closed beside the hung work", len(closed), 1)
		w.wantErrs(ErrLost)
	})
}

func TestDrainReportsTheRunsThatItHasDisplaced(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		ended := w.schedule(w.client(Config{}, "a"), Drain(drainTime))
		call := w.startRun()
		w.stop()
		advance(drainTime / 2)
		w.offer("", 0, object{"reason": "late", "runs": []string{secondRun}})
		call.results <- nil
		wantErr(t, <-ended, context.Canceled)
		wantEqual(t, "reported", errors.As(errors.Join(w.errs.all()...), new(*MissedError)), true)
	})
}

func TestClientKeepsWorkingWhileCloseDrains(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		w.schedule(c, Drain(drainTime))
		call := w.startRun()
		closed := inBackground(c.Close)
		advance(drainTime / 2)
		_, err := c.TryAcquire(call.ctx, "lock")
		wantErr(t, err, ErrHeld) // The fake has only one lock.
		wantErr(t, <-w.schedule(c, Drain(drainTime)), ErrClosed)
		wantEqual(t, "closed", len(closed), 0)
		call.results <- nil
		wantErr(t, <-closed, nil)
	})
}

func TestDrainOfZeroStopsTheWorkAtOnce(t *testing.T) {
	for name, test := range map[string]struct {
		marksDone bool
		outcome   string
		result    error
	}{
		"nil":                {outcome: "interrupted"},
		"nil after MarkDone": {marksDone: true, outcome: "done"},
		"the stop signal":    {result: context.Canceled, outcome: "interrupted"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				ended := w.schedule(w.client(Config{}, "a"), Drain(0))
				call := w.startRun()
				w.stop()
				wantErr(t, call.ctx.Err(), context.Canceled)
				if test.marksDone {
					call.lock.MarkDone()
				}
				call.results <- test.result
				wantErr(t, <-ended, context.Canceled)
				wantEqual(t, "outcome", last(w.received("release")).Outcome, test.outcome)
				wantEqual(t, "log", string(w.state().log), "")
				w.wantErrs()
			})
		})
	}
}

func TestDrainHasNoLimitByDefault(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		ended := w.schedule(w.client(Config{}, "a"))
		call := w.startRun()
		w.stop()
		advance(time.Millisecond)
		wantText(t, string(w.state().log), "waiting for run "+firstRun+" of job job to finish before stopping. Set Drain")
		advance(time.Hour)
		wantErr(t, call.ctx.Err(), nil)
		call.results <- nil
		wantErr(t, <-ended, context.Canceled)
		wantEqual(t, "outcome", last(w.received("release")).Outcome, "done")
	})
}

func TestRunDoesNotOutlastTheLockAroundItsSchedule(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		leadership, lose := Stub{}.Lock(w.ctx)
		inBackground(func() error { return c.Schedule(leadership.Context(), "job", "@daily", w.work) })
		call := w.startRun()
		lose()
		advance(time.Millisecond)
		wantErr(t, context.Cause(call.ctx), ErrLost)
	})
}
