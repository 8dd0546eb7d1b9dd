package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// lastUpdate returns the revision and the metadata of the latest update.
func (f *fakeCluster) lastUpdate() string {
	var update metadataUpdate
	wantErr(f.t, json.Unmarshal(last(f.received("proclaim")).body, &update), nil)
	return fmt.Sprintf("%d %s", update.Revision, update.Metadata)
}

func isUpdate(r fakeRequest) bool { return r.action == "proclaim" }

func TestSetMetadataReplacesAllFieldsWhileTheLockIsHeld(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c, Metadata(object{"value": 1, "zone": "a"}))
		wantErr(t, lock.SetMetadata(t.Context(), object{"state": "ready"}), nil)
		wantEqual(t, "update", f.lastUpdate(), `1 {"state":"ready"}`)
		closing := inBackground(c.Close)
		wantErr(t, lock.Err(), ErrClosed)
		wantErr(t, lock.SetMetadata(t.Context(), object{"state": "draining"}), nil)
		wantEqual(t, "update", f.lastUpdate(), `2 {"state":"draining"}`)
		wantErr(t, lock.Release(), nil)
		wantErr(t, lock.SetMetadata(t.Context(), object{}), ErrReleased)
		wantErr(t, <-closing, nil)
	})
}

func TestRestartedWorkOfAPartitionContinuesItsRevisions(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		w.script(func() {
			w.intercept = func(r fakeRequest) (int, object, bool) { return http.StatusOK, object{"token": r.Token}, isUpdate(r) }
		})
		call, _ := w.runningPartition()
		wantErr(t, call.lock.SetMetadata(call.ctx, object{"call": 1}), nil)
		call.results <- nil
		advance(2 * time.Second)
		call = last(w.starts.all())
		wantErr(t, call.lock.SetMetadata(call.ctx, object{"call": 2}), nil)
		wantEqual(t, "update", w.lastUpdate(), `2 {"call":2}`)
	})
}

func TestALeaderKeepsItsValueAndItsOtherFieldsApart(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		wantErr(t, f.client(Config{}, "a").Lead(t.Context(), "lock", func(ctx context.Context, lock *Lock) error {
			wantErr(t, lock.SetMetadata(ctx, object{"state": "ready"}), nil)
			wantEqual(t, "update", f.lastUpdate(), `1 {"value":"a","state":"ready"}`)
			wantErr(t, lock.Proclaim(ctx, "b"), nil)
			wantEqual(t, "update", f.lastUpdate(), `2 {"value":"b","state":"ready"}`)
			wantErr(t, lock.SetMetadata(ctx, object{"area": "eu", "value": nil}), nil)
			wantEqual(t, "update", f.lastUpdate(), `3 {"value":null,"area":"eu"}`)

			wantText(t, fmt.Sprint(lock.Proclaim(ctx, strings.Repeat("x", metadataBytesMax-15))), "size of Value and Metadata")
			f.fail(http.StatusTooManyRequests, "quota_exceeded", isUpdate)
			wantText(t, fmt.Sprint(lock.SetMetadata(ctx, object{"state": "rejected"})), "quota_exceeded")
			f.heal()
			wantErr(t, lock.Proclaim(ctx, "c"), nil)
			wantEqual(t, "update", f.lastUpdate(), `5 {"value":"c","area":"eu"}`)
			return nil
		}, Value("a"), Metadata(object{"zone": "a"})), nil)
	})
}

func TestARevokedHolderCanSetMetadataUntilItsDeadline(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"), TTL(12*time.Second))
		f.change(func(s *fakeState) {
			s.revoked = true
			s.fault = func(r fakeRequest) (int, object, bool) { return http.StatusOK, object{"token": r.Token}, isUpdate(r) }
		})
		pass(4 * time.Second)
		wantErr(t, lock.Err(), ErrLost)
		wantErr(t, lock.SetMetadata(t.Context(), object{"state": "draining"}), nil)
		pass(8 * time.Second)
		wantErr(t, lock.SetMetadata(t.Context(), object{}), ErrLost)
		wantEqual(t, "updates", len(f.received("proclaim")), 1)
	})
}

func TestSetMetadataStopsTheWorkOfALockThatIsGone(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.change(func(s *fakeState) { s.holder = "" })
		wantErr(t, lock.SetMetadata(t.Context(), object{}), ErrLost)
		wantErr(t, lock.Err(), ErrLost)
	})
}

func TestAnUpdateThatTheReleaseOvertakesIsNoLoss(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.fail(http.StatusServiceUnavailable, "no_leader", isUpdate)
		update := inBackground(func() error { return lock.SetMetadata(t.Context(), object{}) })
		wantErr(t, lock.Release(), nil)
		f.heal()
		wantErr(t, <-update, ErrReleased)
		wantEqual(t, "log", string(f.state().log), "")
	})
}
