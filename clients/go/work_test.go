package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

var errWork = errors.New("the work failed")

func TestOnceReportsItsOutcome(t *testing.T) {
	tests := []struct {
		name, outcome string
		work          func(ctx context.Context, cancel func()) error
		err           error
	}{
		{"success", "done", func(context.Context, func()) error { return nil }, nil},
		{"failure", "failed", func(context.Context, func()) error { return errWork }, errWork},
		{"shutdown", "interrupted", func(_ context.Context, cancel func()) error { cancel(); return nil }, context.Canceled},
		{"timeout", "failed", func(ctx context.Context, _ func()) error { <-ctx.Done(); return nil }, context.DeadlineExceeded},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				work := func(ctx context.Context, _ *Lock) error { return test.work(ctx, cancel) }
				ran, err := f.client(Config{}, "a").Once(ctx, "job", "run", work)
				wantErr(t, err, test.err)
				wantEqual(t, "ran", ran, true)
				wantEqual(t, "outcome", f.received("release")[0].Outcome, test.outcome)
			})
		})
	}
}

func TestOutcomeOfARunIsDecidedWhenTheWorkReturns(t *testing.T) {
	tests := []struct {
		name, outcome string
		work          func(lock *Lock, cancel func()) error
		err           error
	}{
		{"release and failure", "failed", func(l *Lock, _ func()) error { return errors.Join(l.Release(), errWork) }, errWork},
		{"release and success", "done", func(l *Lock, _ func()) error { defer func() { <-l.Context().Done() }(); return l.Release() }, nil},
		{"release by another goroutine", "failed", func(l *Lock, _ func()) error { return <-inBackground(l.Release) }, ErrReleased},
		{"done before such a release", "done", func(l *Lock, _ func()) error { l.MarkDone(); return <-inBackground(l.Release) }, nil},
		{"done before a shutdown", "done", func(l *Lock, cancel func()) error { l.MarkDone(); cancel(); return nil }, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				_, err := f.client(Config{}, "a").Once(ctx, "job", "run", func(_ context.Context, lock *Lock) error {
					wantEqual(t, "run", lock.Run(), "run")
					return test.work(lock, cancel)
				})
				wantErr(t, err, test.err)
				wantEqual(t, "outcome", f.received("release")[0].Outcome, test.outcome)
			})
		})
	}
}

func TestStoppedWorkKeepsItsError(t *testing.T) {
	errSignal := errors.New("terminated")
	work := func(ctx context.Context, _ *Lock) error {
		<-ctx.Done()
		return fmt.Errorf("ship: %w", errors.Join(ctx.Err(), errWork))
	}
	for _, cause := range []error{errSignal, ErrLost, ErrClosed} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			holder := inBackground(func() error { return c.WithLock(ctx, "lock", work) })
			map[error]func(){
				errSignal: func() { cancel(errSignal) },
				ErrLost:   func() { f.change(func(s *fakeState) { s.revoked = true }) },
				ErrClosed: func() { _ = c.Close() },
			}[cause]()
			err := <-holder
			wantErr(t, err, cause)
			wantErr(t, err, errWork)
			wantText(t, err.Error(), "ship: ")
			wantEqual(t, "looks like a shutdown", errors.Is(err, context.Canceled), !errors.Is(cause, ErrLost))
		})
	}
}

func TestErrorsMatchAContextAndItsCause(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errWork)
		defer cancel()
		_, onceErr := c.Once(ctx, "job", "run", func(ctx context.Context, _ *Lock) error { <-ctx.Done(); return nil })
		_, acquireErr := c.Acquire(ctx, "lock")
		_, multiErr := c.AcquireAll(ctx, []string{"a", "b"})
		_, inspectErr := c.Inspect(ctx, "lock")
		errs := []error{onceErr, acquireErr, multiErr, inspectErr, c.Lead(ctx, "lock", succeed)}
		for _, err := range c.Observe(ctx, "lock") {
			errs = append(errs, err)
		}
		for _, err := range errs {
			wantErr(t, err, errWork)
			wantErr(t, err, context.DeadlineExceeded)
		}
	})
}

func TestStandbyOutlastsADenialOnlyOnRequest(t *testing.T) {
	file := writeFile(t, filepath.Join(t.TempDir(), "key"), "hf_key")
	tests := []struct {
		config Config
		opts   []Option
		want   error
	}{
		{Config{KeyFile: file}, nil, ErrDenied},
		{Config{KeyFile: file}, []Option{RetryDenied(true)}, nil},
		{Config{Key: "hf_key"}, nil, ErrDenied},
		{Config{Key: "hf_key"}, []Option{RetryDenied(true)}, nil},
	}
	for _, test := range tests {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.fail(http.StatusUnauthorized, "unauthenticated", always)
			onError := OnError(func(err error) { wantErr(t, err, ErrDenied); f.heal() })
			wantErr(t, f.client(test.config, "a").Lead(t.Context(), "lock", succeed, append(test.opts, onError)...), test.want)
		})
	}
}

func TestPanicReleasesTheLock(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		defer func() {
			wantEqual[any](t, "panic", recover(), "boom")
			wantEqual(t, "outcome", f.received("release")[0].Outcome, "failed")
		}()
		_, _ = f.client(Config{}, "a").Once(t.Context(), "job", "run", func(context.Context, *Lock) error { panic("boom") })
	})
}

func TestFailedReleaseFailsOnlyARun(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		f.fail(http.StatusServiceUnavailable, "no_leader", func(r fakeRequest) bool { return r.action == "release" })
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		_, err := c.Once(t.Context(), "lock", "run", succeed)
		wantErr(t, err, ErrUnavailable)
	})
}

func TestLossDoesNotHideTheErrorOfTheWork(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		err := f.client(Config{}, "a").WithLock(t.Context(), "lock", func(context.Context, *Lock) error {
			f.change(func(s *fakeState) { s.holder = "" })
			return errWork
		})
		wantErr(t, err, ErrLost)
		wantErr(t, err, errWork)
	})
}

func TestLeadCampaignsUntilTheWorkSucceeds(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var reported []error
		var failedAt time.Time
		err := f.client(Config{}, "a").Lead(t.Context(), "lock", func(ctx context.Context, lock *Lock) error {
			switch lock.Token() {
			case 1:
				f.change(func(s *fakeState) { s.revoked = true })
				return untilStopped(ctx, lock)
			case 2:
				failedAt = time.Now()
				return errWork
			}
			return nil
		}, OnError(func(err error) { reported = append(reported, err) }))
		wantErr(t, err, nil)
		wantEqual(t, "terms", f.state().token, 3)
		wantEqual(t, "reported errors", len(reported), 1)
		wantErr(t, reported[0], errWork)
		wantEqual(t, "backed off", time.Since(failedAt) >= 500*time.Millisecond, true)
	})
}

func TestLeadEnds(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		onError := OnError(func(err error) { t.Errorf("an orderly end was reported: %v", err) })
		wantErr(t, c.Lead(ctx, "lock", untilStopped, onError), context.DeadlineExceeded)

		f.fail(http.StatusForbidden, "forbidden", always)
		wantErr(t, c.Lead(t.Context(), "lock", untilStopped, onError), ErrDenied)
		f.heal()

		leader := inBackground(func() error { return c.Lead(t.Context(), "lock", untilStopped, onError) })
		wantErr(t, c.Close(), nil)
		wantErr(t, <-leader, ErrClosed)
	})
}

// An errgroup cancels its context with the first error, which can be a rejection of another call.
func TestCauseOfAContextIsNotARejection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, cause := f.client(Config{}, "a"), &APIError{Status: http.StatusTooManyRequests, Code: "quota_exceeded"}
		defer acquire(t, c).Release() //nolint:errcheck // The lock only makes the candidate wait.
		ctx, cancel := context.WithCancelCause(t.Context())
		candidate := inBackground(func() error {
			return c.Lead(ctx, "lock", succeed, OnError(func(err error) { t.Fatalf("Lead campaigns again after %v", err) }))
		})
		cancel(cause)
		synctest.Wait()
		wantEqual(t, "withdrawals", len(f.received("withdraw")), 1)
		wantEqual(t, "Lead has returned", len(candidate), 1)
		wantErr(t, <-candidate, cause)
	})
}

func TestObserveLeavesASilentStreamWithoutMovingCalls(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) {
			s.fault = func(r fakeRequest) (int, object, bool) {
				if r.action == "events" {
					return 0, nil, true
				}
				return http.StatusOK, object{"lock": "lock", "holders": []object{{"token": len(f.received("lock")), "owner": r.node}}}, true
			}
		})
		c, owners := f.client(Config{}, "a", "b"), ""
		for leader, err := range c.Observe(t.Context(), "lock") {
			if err != nil {
				wantErr(t, err, ErrClosed)
				continue
			}
			owners += leader.Owner
			if len(owners) == 3 {
				wantErr(t, c.Close(), nil)
			}
		}
		wantEqual(t, "nodes of the reads", owners, "aaa")
		wantEqual(t, "nodes of the streams", f.nodesOf("events"), "ba")
	})
}

func TestRunIsNotDoneIfAnEnclosingLockIsReleased(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		outer, _ := Stub{}.Lock(t.Context())
		_, err := f.client(Config{}, "a").Once(outer.Context(), "lock", "run", func(ctx context.Context, lock *Lock) error {
			defer func() { _ = lock.Release() }()
			wantErr(t, outer.Release(), nil)
			<-ctx.Done()
			return nil
		})
		wantEqual(t, "outcome", f.received("release")[0].Outcome, "interrupted")
		wantErr(t, err, ErrReleased)
	})
}
