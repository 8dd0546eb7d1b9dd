package holdfast

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

func TestStub(t *testing.T) {
	var proclaimed any
	lock, lose := Stub{Name: "job", Token: 7, OnProclaim: func(v any) { proclaimed = v }}.Lock(t.Context())
	wantErr(t, lock.Proclaim(t.Context(), 8080), nil)
	wantEqual(t, "lock", fmt.Sprint(lock.Name(), lock.Token(), lock.Attempt(), proclaimed, lock.Err()), "job7 0 8080 <nil>")
	lose()
	wantErr(t, context.Cause(lock.Context()), ErrLost)
	wantErr(t, lock.Proclaim(t.Context(), 8081), ErrLost)
	wantErr(t, lock.SetMetadata(t.Context(), object{}), ErrLost)
	wantErr(t, lock.Release(), ErrLost)

	lock, _ = Stub{}.Lock(t.Context())
	wantErr(t, lock.Release(), nil)
	wantErr(t, lock.Err(), ErrReleased)
	wantErr(t, lock.Proclaim(t.Context(), 8081), ErrReleased)
	wantErr(t, lock.SetMetadata(t.Context(), object{}), ErrReleased)
}

func TestAStubRejectsWhatARealLockRejects(t *testing.T) {
	var updates []any
	ctx, cancel := context.WithCancel(t.Context())
	lock, _ := Stub{OnSetMetadata: func(v any) { updates = append(updates, v) }}.Lock(ctx)
	wantText(t, fmt.Sprint(lock.Proclaim(ctx, 1)), "set Stub.OnProclaim")
	wantText(t, fmt.Sprint(lock.SetMetadata(ctx, "ready")), "JSON object")
	wantText(t, fmt.Sprint(lock.SetMetadata(ctx, object{"text": strings.Repeat("x", metadataBytesMax)})), "size of Metadata")
	cancel()
	wantErr(t, lock.SetMetadata(ctx, object{"state": "canceled"}), context.Canceled)
	wantErr(t, lock.SetMetadata(context.WithoutCancel(ctx), object{"state": "draining"}), nil)
	wantEqual(t, "updates", fmt.Sprint(updates), "[map[state:draining]]")
}

func TestLosingAStubSessionStopsAllItsHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var proclaimed any
		s, lose := Stub{Name: "workers/a", Token: 7, OnProclaim: func(v any) { proclaimed = v }}.Session(t.Context())
		wantText(t, fmt.Sprint(s.Member().Proclaim(t.Context(), 1)), "call SetMetadata")
		multi, err := s.AcquireAll(t.Context(), []string{"a", "b"})
		wantErr(t, err, nil)
		wantEqual(t, "tokens", fmt.Sprint(s.Member().Token(), multi.Locks()[0].Token(), multi.Locks()[1].Token()), "7 8 9")
		wantErr(t, s.WithLock(t.Context(), "brief", succeed), nil)
		leader := inBackground(func() error {
			return s.Lead(t.Context(), "primary", func(ctx context.Context, lock *Lock) error {
				wantErr(t, lock.Proclaim(ctx, 8080), nil)
				return untilStopped(ctx, lock)
			})
		})

		lose()
		wantLoss(t, s.Err(), LostError{Session: "s-1", EndedBy: "revoked"})
		wantErr(t, <-leader, ErrSessionLost)
		wantEqual(t, "proclaimed", proclaimed, 8080)
		wantErr(t, multi.Release(), ErrSessionLost)
		wantErr(t, s.Member().SetMetadata(t.Context(), object{}), ErrSessionLost)
		wantErr(t, s.WithLock(t.Context(), "late", succeed), ErrSessionLost)
		wantErr(t, s.Close(), ErrSessionLost)
	})
}

func TestAStubSessionStopsWithItsContextAndCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s, _ := Stub{Name: "workers/a"}.Session(ctx)
		lock := acquireIn(t, s, "lock")
		cancel()
		wantErr(t, lock.Err(), context.Canceled)
		wantErr(t, s.Member().SetMetadata(t.Context(), object{}), nil)
		wantErr(t, s.Close(), nil)
		wantErr(t, s.Member().SetMetadata(t.Context(), object{}), ErrReleased)
	})
}
