package holdfast

import (
	"context"
	"errors"
	"net/http"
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

func TestObserveLeavesASilentStream(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) {
			s.fault = func(r fakeRequest) (int, object, bool) {
				if r.action == "events" {
					return 0, nil, true
				}
				return http.StatusOK, object{"lock": "lock", "holders": []object{{"token": 1, "owner": r.node}}}, true
			}
		})
		c, owners := f.client(Config{}, "a", "b"), ""
		for leader, err := range c.Observe(t.Context(), "lock") {
			if err != nil {
				wantErr(t, err, ErrClosed)
			} else if owners += leader.Owner; len(owners) == 2 {
				wantErr(t, c.Close(), nil)
			}
		}
		wantEqual(t, "owners", owners, "ab")
	})
}
