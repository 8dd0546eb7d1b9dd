package holdfast

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"
)

const firstRun, secondRun = "2026-12-24T02:30:00Z", "2026-12-24T02:31:07.250Z"

func (w *scriptedWorker) schedule(c *Client, opts ...Option) <-chan error {
	opts = append([]Option{TTL(workerTTL), OnError(w.errs.add)}, opts...)
	return inBackground(func() error { return c.Schedule(w.ctx, "job", "30 2 * * *", w.work, opts...) })
}

func (w *scriptedWorker) offer(run string, wait time.Duration, missed ...object) {
	w.script(func() {
		w.next = object{"run": run, "waitMs": toMillis(wait), "askInMs": 10_000, "cursor": "after " + run, "missed": missed}
	})
}

func TestScheduleExecutesTheRunThatTheNodeNames(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		w.offer(firstRun, time.Minute)
		ended := w.schedule(w.client(Config{}, "a"), TimeZone("Europe/Berlin"), CatchUp(0), Jitter(time.Second), StartDeadline(time.Minute), Drain(0))
		wantEqual(t, "body", string(w.received("next")[0].body),
			`{"cron":"30 2 * * *","timeZone":"Europe/Berlin","catchUpMs":0,"jitterMs":1000,"startDeadlineMs":60000,"now":946684800000}`)
		advance(time.Minute)
		w.wantStarts(1)
		first := w.starts.all()[0]
		wantEqual(t, "planned time", first.lock.PlannedAt(), time.Date(2026, 12, 24, 2, 30, 0, 0, time.UTC))
		wantErr(t, first.ctx.Err(), nil)

		w.offer(secondRun, time.Minute)
		first.results <- nil
		advance(100 * time.Millisecond)
		second := w.starts.all()[1]
		wantEqual(t, "time of an extra run", second.lock.PlannedAt().Nanosecond(), 250_000_000)

		w.offer("", 0, object{"reason": "stopped", "runs": []string{"a run"}, "message": "job may have missed a run"})
		w.stop()
		advance(time.Minute)
		wantEqual(t, "waits for the work", len(ended), 0)
		second.results <- second.ctx.Err()
		wantErr(t, <-ended, context.Canceled)
		wantEqual(t, "outcomes", w.received("release")[0].Outcome+" "+w.received("release")[1].Outcome, "done interrupted")
		final := decode[nextRunBody](last(w.received("next")))
		wantEqual(t, "last call", final.IsStopping && final.Cursor == "after "+secondRun, true)
		missed := new(MissedError)
		wantEqual(t, "reports", len(w.errs.all()) == 1 && errors.As(w.errs.all()[0], &missed), true)
		wantEqual(t, "missed", missed.Job+": "+missed.Runs[0], "job: a run")
	})
}

func TestSecondLiveScheduleOfAJobIsRejected(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		c := w.client(Config{}, "a")
		first, stop := context.WithCancel(w.ctx)
		replaced := inBackground(func() error { return c.Schedule(first, "job", "@daily", w.work) })
		wantEqual(t, "a second schedule has ended", len(w.schedule(c)), 1)
		wantText(t, string(w.state().log), "already has a schedule of job job")
		draining := w.startRun()
		w.offer("", 0)

		stop()
		accepted := []<-chan error{
			w.schedule(c),
			w.schedule(w.client(Config{}, "a")),
			inBackground(func() error { return c.Schedule(w.ctx, "another job", "@daily", w.work) }),
		}
		draining.results <- nil
		wantErr(t, <-replaced, context.Canceled)
		for _, ended := range accepted {
			wantEqual(t, "has ended", len(ended), 0)
		}
		wantText(t, (<-w.schedule(c)).Error(), "Give each task its own job name")
	})
}

func TestScheduleReportsAFailureAndWaitsBeforeTheNextAttempt(t *testing.T) {
	simulateWorker(t, func(_ *testing.T, w *scriptedWorker) {
		w.offer(firstRun, time.Minute)
		w.schedule(w.client(Config{}, "a"))
		w.starts.all()[0].results <- errWork
		advance(900 * time.Millisecond)
		w.wantStarts(1)
		advance(300 * time.Millisecond)
		w.wantStarts(2)
		w.offer("", 0, object{"reason": "given_up", "runs": []string{firstRun}})
		w.starts.all()[1].results <- errWork
		advance(time.Second)
		w.wantErrs(errWork, errWork, ErrAttemptsExhausted)
	})
}

func TestScheduleContinuesBesideWorkThatHasLostItsLock(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		w.offer(firstRun, time.Minute)
		c := w.client(Config{}, "a")
		ended := w.schedule(c)
		w.offer(secondRun, time.Minute)
		w.change(func(s *fakeState) { s.holder = "" })
		advance(workerTTL)
		w.wantErrs(ErrLost)
		w.wantStarts(2)

		w.offer("", 0)
		w.starts.all()[1].results <- nil
		wantErr(t, c.Close(), nil)
		w.starts.all()[0].results <- errors.Join(context.Canceled, errWork)
		wantErr(t, <-ended, ErrClosed)
		w.wantErrs(ErrLost, errWork)
	})
}

func TestSupersededRunNeverStarts(t *testing.T) {
	for name, supersede := range map[string]func(*scriptedWorker){
		"by its own clock": func(w *scriptedWorker) {
			w.respondWith(0, "", always)
			advance(21 * time.Second)
		},
		"by a later response": func(*scriptedWorker) { advance(11 * time.Second) },
		"during a suspension": func(w *scriptedWorker) {
			w.change(func(s *fakeState) { s.suspended = time.Minute })
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				w.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(time.Hour) })
				w.offer(firstRun, 20*time.Second)
				w.schedule(w.client(Config{}, "a"), TTL(time.Hour))
				w.offer("", 0)
				supersede(w)
				w.change(func(s *fakeState) { s.holder = "" })
				// Only the acquire recovers, so no response can end the wait.
				w.respondWith(http.StatusServiceUnavailable, "no_leader", func(r fakeRequest) bool { return r.action == "next" })
				advance(time.Minute)
				w.wantStarts(0)
				wantEqual(t, "held", w.isHeld(), false)
				wantEqual(t, "granted", len(w.received("release")) > 0, name == "during a suspension")
			})
		})
	}
}

func TestShutdownThatUsesTheOnlyAttemptIsReported(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		w.offer(firstRun, time.Minute)
		ended := w.schedule(w.client(Config{}, "a"), MaxAttempts(1), Drain(0))
		w.stop()
		w.starts.all()[0].results <- nil
		wantErr(t, <-ended, context.Canceled)
		w.wantErrs(context.Canceled)
	})
}

func testSchedule(t *testing.T, c *Client) {
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	var planned time.Time
	err := c.Schedule(ctx, "billing/yearly", "0 0 1 1 *", func(_ context.Context, lock *Lock) error {
		planned = lock.PlannedAt()
		lock.MarkDone()
		cancel(nil)
		return nil
	}, TimeZone("Asia/Tokyo"), CatchUp(400*day), Jitter(time.Millisecond), OnError(cancel))
	wantErr(t, err, context.Canceled)
	wantEqual(t, "planned time", planned.Format("01-02 15:04 MST"), "12-31 15:00 UTC")
	wantText(t, c.Schedule(t.Context(), "billing/yearly", "0 0 30 2 *", succeed).Error(), "invalid_request")
}
