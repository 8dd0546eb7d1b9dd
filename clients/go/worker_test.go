package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A list collects values from several goroutines.
type list[T any] struct {
	mu    sync.Mutex
	items []T
}

func (l *list[T]) add(item T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.items = append(l.items, item)
}

func (l *list[T]) all() []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.items)
}

// A scriptedWorker runs against a fake whose responses to a worker's calls the test
// decides. The cluster's mutex guards the script.
type scriptedWorker struct {
	*fakeCluster
	next     object       // the response to a scheduler
	assigned []assignment // listed until a heartbeat has stopped them
	sessions int
	// intercept may respond instead, as fakeState.fault does.
	intercept func(fakeRequest) (status int, body object, isFaulty bool)

	ctx    context.Context
	stop   context.CancelFunc
	errs   list[error]
	starts list[*workCall]
}

// A workCall is one call of the work, which returns what it is sent.
type workCall struct {
	ctx     context.Context
	lock    *Lock
	at      time.Time
	results chan error
}

const workerTTL = 10 * time.Second

func simulateWorker(t *testing.T, test func(*testing.T, *scriptedWorker)) {
	t.Helper()
	simulate(t, func(t *testing.T, f *fakeCluster) {
		w := &scriptedWorker{fakeCluster: f, next: object{"askInMs": 10_000, "cursor": "c"}}
		w.ctx, w.stop = context.WithCancel(t.Context())
		f.change(func(s *fakeState) { s.fault = w.respond })
		defer func() {
			w.stop()
			for _, call := range w.starts.all() {
				close(call.results)
			}
		}()
		test(t, w)
	})
}

func (w *scriptedWorker) script(edit func()) { w.change(func(*fakeState) { edit() }) }

// respondWith responds to the matching requests with a problem, or hangs with the status 0.
func (w *scriptedWorker) respondWith(status int, code string, matches func(fakeRequest) bool) {
	w.script(func() {
		w.intercept = func(r fakeRequest) (int, object, bool) { return status, problem(code, ""), matches(r) }
	})
}

func (w *scriptedWorker) respondNormally() { w.script(func() { w.intercept = nil }) }

func (w *scriptedWorker) respond(r fakeRequest) (status int, body object, isScripted bool) {
	var intercept func(fakeRequest) (int, object, bool)
	w.script(func() { intercept = w.intercept })
	if intercept != nil {
		status, body, isScripted = intercept(r)
		if isScripted {
			return status, body, true
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case r.action == "next":
		return http.StatusOK, w.next, true
	case r.action == "sessions":
		w.sessions++
		return http.StatusCreated, object{"session": "s-" + strconv.Itoa(w.sessions), "validForMs": r.TTLMs, "renewInMs": r.TTLMs / 3}, true
	case r.action == "withdraw" && r.RequestID[:2] == "s-":
		return http.StatusNoContent, nil, true
	case r.action == "heartbeat":
		beat := decode[heartbeatBody](r)
		w.assigned = slices.DeleteFunc(w.assigned, func(a assignment) bool { return slices.Contains(beat.Stopped, a.Token) })
		return http.StatusOK, object{"session": beat.Session, "validForMs": toMillis(workerTTL), "askInMs": 1000, "partitions": slices.Clone(w.assigned)}, true
	}
	return 0, nil, false
}

func decode[T any](r fakeRequest) (body T) {
	_ = json.Unmarshal(r.body, &body)
	return body
}

func last[T any](items []T) T { return items[len(items)-1] }

func (w *scriptedWorker) work(ctx context.Context, lock *Lock) error {
	call := &workCall{ctx, lock, time.Now(), make(chan error)}
	w.starts.add(call)
	return <-call.results
}

func (w *scriptedWorker) wantStarts(count int) {
	w.t.Helper()
	wantEqual(w.t, "calls of the work", len(w.starts.all()), count)
}

func (w *scriptedWorker) wantErrs(want ...error) {
	w.t.Helper()
	got := w.errs.all()
	if !slices.EqualFunc(got, want, errors.Is) {
		w.t.Fatalf("got the errors %v, want %v", got, want)
	}
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func forBothWorkers(t *testing.T, test func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error)) {
	t.Helper()
	for _, action := range []string{"next", "heartbeat"} {
		t.Run(action, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				test(t, w, action, func(c *Client, opts ...Option) <-chan error {
					if action == "next" {
						return w.schedule(c, opts...)
					}
					return w.partitions(c, opts...)
				})
			})
		})
	}
}

func TestWorkerEndsIfAGatewayHasNeverServedItsPath(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error) {
		w.respondWith(http.StatusNotFound, "not_found", func(r fakeRequest) bool { return r.action == action })
		wantEqual(t, "code", asAPIError(<-start(w.client(Config{}, "a"))).Code, "not_found")
	})
}

func TestRunningWorkerOutlastsAGatewayThatChangesItsPath(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error) {
		ended := start(w.client(Config{}, "a"))
		advance(time.Minute)
		w.wantErrs()

		w.respondWith(http.StatusNotFound, "not_found", func(r fakeRequest) bool { return r.action == action })
		advance(time.Minute)
		wantEqual(t, "code", asAPIError(w.errs.all()[0]).Code, "not_found")
		w.stop()
		wantErr(t, <-ended, context.Canceled)
	})
}

func TestWorkerEndsOnlyAfterAnErrorThatNoRetryFixes(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error) {
		c, isCall := w.client(Config{}, "a"), func(r fakeRequest) bool { return r.action == action }
		w.respondWith(http.StatusForbidden, "forbidden", isCall)
		wantErr(t, <-start(c, RetryDenied(false)), ErrDenied)
		w.respondWith(http.StatusRequestEntityTooLarge, "too_large", isCall)
		tooLarge := start(c)
		advance(time.Minute)
		w.wantErrs()
		wantEqual(t, "code", asAPIError(<-tooLarge).Code, "too_large")
		w.respondWith(http.StatusForbidden, "forbidden", isCall)

		ended := start(c)
		advance(time.Minute)
		for _, err := range w.errs.all() {
			wantErr(t, err, ErrDenied)
		}
		wantEqual(t, "reports, with a backoff", len(w.errs.all()) > 10 && len(w.errs.all()) < 40, true)
		w.respondWith(http.StatusBadRequest, "invalid_request", isCall)
		wantEqual(t, "code", asAPIError(<-ended).Code, "invalid_request")
	})
}

func TestWorkerLogsWhyItEndsUnlessItWasToldTo(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error) {
		c := w.client(Config{}, "a")
		start(c, TTL(0))
		wantText(t, string(w.state().log), "invalid TTL")
		w.respondWith(http.StatusBadRequest, "invalid_request", func(r fakeRequest) bool { return r.action == action })
		wantEqual(t, "code", asAPIError(<-start(c)).Code, "invalid_request")
		failures := string(w.state().log)
		wantText(t, failures, "invalid_request")

		w.respondNormally()
		closed := start(c)
		wantErr(t, c.Close(), nil)
		wantErr(t, <-closed, ErrClosed)
		canceled := start(w.client(Config{}, "a"))
		w.stop()
		wantErr(t, <-canceled, context.Canceled)
		wantEqual(t, "log", string(w.state().log), failures)
	})
}

func TestWorkerStopsSoonDuringAnOutage(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, _ string, start func(*Client, ...Option) <-chan error) {
		c := w.client(Config{}, "a")
		ended := start(c)
		w.respondWith(0, "", always)
		advance(2 * time.Second)
		began := time.Now()
		wantErr(t, c.Close(), nil)
		wantErr(t, <-ended, ErrClosed)
		wantEqual(t, "within a third of the timeout", time.Since(began) <= 5*time.Second, true)
		wantErr(t, <-start(c), ErrClosed)
	})
}

func TestWorkersRejectInvalidArguments(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, ctx := f.client(Config{}, "a"), t.Context()
		for want, err := range map[string]error{
			"invalid lock name":                        c.Schedule(ctx, "", "@daily", succeed),
			"the work is nil":                          c.Schedule(ctx, "job", "@daily", nil),
			"MaxWait does not apply to Schedule":       c.Schedule(ctx, "job", "@daily", succeed, MaxWait(0)),
			"TimeZone is empty":                        c.Schedule(ctx, "job", "@daily", succeed, TimeZone("")),
			"invalid Drain":                            c.Schedule(ctx, "job", "@daily", succeed, Drain(-time.Second)),
			"Drain applies only to Schedule":           c.Partitions(ctx, "group", Count(1), succeed, Drain(time.Second)),
			"invalid StartDeadline":                    c.Schedule(ctx, "job", "@daily", succeed, StartDeadline(time.Millisecond)),
			"MaxPartitions applies only to Partitions": c.Schedule(ctx, "job", "@daily", succeed, MaxPartitions(1)),
			"invalid number of partitions 0":           c.Partitions(ctx, "group", Names(), succeed),
			"invalid number of partitions 1001":        c.Partitions(ctx, "group", Count(1001), succeed),
			"not valid UTF-8":                          c.Partitions(ctx, "group", Names("\xff"), succeed),
			"invalid RetryDelay":                       c.Partitions(ctx, "group", Count(1), succeed, RetryDelay(0)),
			"MinHold does not apply":                   c.Partitions(ctx, "group", Count(1), succeed, MinHold(time.Second)),
			"only to Once and Schedule":                c.Partitions(ctx, "group", Count(1), succeed, MaxAttempts(1)),
			"Jitter applies only to Schedule":          c.WithLock(ctx, "lock", succeed, Jitter(time.Second)),
		} {
			wantText(t, err.Error(), want)
		}
		wantEqual(t, "requests", len(f.state().requests), 0)
	})
}

func TestCloseWithinThatGivesUpReleasesNoRunningWork(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, _ string, start func(*Client, ...Option) <-chan error) {
		w.offer(firstRun, time.Minute)
		w.assign(granted(7, "run"))
		c := w.client(Config{}, "a")
		start(c)
		w.wantStarts(1)
		wantText(t, c.CloseWithin(time.Minute).Error(), "to expire, because the work was still running")
		wantText(t, string(w.state().log), "to expire, because the work was still running")

		advance(time.Second)
		requests := w.state().requests
		for _, r := range requests {
			isRelease := r.action == "release" || r.action == "withdraw" || len(decode[heartbeatBody](r).Stopped) > 0
			wantEqual(t, r.action+" releases the lock", isRelease, false)
		}
		advance(time.Minute)
		wantEqual(t, "later requests", len(w.state().requests)-len(requests), 0)
	})
}
