package holdfast

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"
)

func (f *fakeCluster) addToResponses(fields object) {
	f.change(func(s *fakeState) { s.extraFields = fields })
}

func TestRequestForAnotherLockIsWithdrawn(t *testing.T) {
	for _, holder := range []string{"", "another"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.change(func(s *fakeState) { s.holder, s.expiry = holder, time.Now().Add(time.Minute) })
			f.addToResponses(object{"lock": "a%2Fb"})
			c, ctx := f.client(Config{}, "a"), t.Context()
			work := func(context.Context, *Lock) error {
				t.Error("the work has started")
				return nil
			}
			_, onceErr := c.Once(ctx, "a/b", "run", work)
			for _, err := range []error{onceErr, c.WithLock(ctx, "a/b", work), c.Lead(ctx, "a/b", work)} {
				wantErr(t, err, ErrUnavailable)
				wantText(t, err.Error(), `about "a%2Fb" instead of "a/b", so a gateway`)
			}
			wantErr(t, c.Close(), nil)
			wantEqual(t, "acquires", len(f.received("acquire")), 3)
			wantEqual(t, "withdrawals", len(f.received("withdraw")), 3)
			wantEqual(t, "holder", f.state().holder, holder)
		})
	}
}

func TestReadOfAnotherLockNamesTheCause(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(http.StatusOK, "", always)
		f.addToResponses(object{"lock": "a%2Fb"})
		_, err := f.client(Config{}, "a").Inspect(t.Context(), "a/b")
		wantErr(t, err, ErrUnavailable)
		wantText(t, err.Error(), `about "a%2Fb" instead of "a/b"`)
	})
}

func TestRenewalOfAnotherLockExtendsNoLease(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.addToResponses(object{"lock": "other"})
		advance(time.Minute)
		wantErr(t, lock.Release(), ErrLost)
		wantText(t, string(f.state().log), "changed the encoding")
	})
}

var otherNameByAction = map[string]object{"next": {"job": "other"}, "heartbeat": {"group": "other"}}

func TestWorkerDoesNotStartUnderAnotherName(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error) {
		w.offer(firstRun, time.Minute)
		w.assign(granted(7, "run"))
		w.addToResponses(otherNameByAction[action])
		ended := start(w.client(Config{}, "a"))
		w.wantStarts(0)
		wantText(t, fmt.Sprint(<-ended), `about "other" instead of`)
		wantEqual(t, "closed sessions", len(w.received("withdraw")), len(w.received("sessions")))
	})
}

func TestRunningWorkerOutlastsAGatewayThatChangesItsName(t *testing.T) {
	forBothWorkers(t, func(t *testing.T, w *scriptedWorker, action string, start func(*Client, ...Option) <-chan error) {
		start(w.client(Config{}, "a"))
		w.offer(firstRun, time.Minute)
		w.assign(granted(7, "run"))
		w.addToResponses(otherNameByAction[action])
		advance(time.Minute)
		w.wantStarts(0)
		wantText(t, fmt.Sprint(w.errs.all()), `about "other" instead of`)

		w.addToResponses(nil)
		advance(time.Minute)
		w.wantStarts(1)
	})
}
