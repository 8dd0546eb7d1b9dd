package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

const renewalInterval = sessionTTL / 3

func acquireIn(t *testing.T, s *Session, name string, opts ...Option) *Lock {
	t.Helper()
	lock, err := s.Acquire(t.Context(), name, opts...)
	wantErr(t, err, nil)
	return lock
}

// startWork runs work in the session that ignores its context, until finish is called.
func startWork(t *testing.T, s *Session, name string) (lock *Lock, finish func() error) {
	t.Helper()
	started, proceed := make(chan *Lock, 1), make(chan struct{})
	result := inBackground(func() error {
		return s.WithLock(t.Context(), name, func(ctx context.Context, lock *Lock) error {
			started <- lock
			<-proceed
			return ctx.Err()
		})
	})
	return <-started, func() error {
		close(proceed)
		defer synctest.Wait()
		return <-result
	}
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func wantLoss(t *testing.T, err error, want LostError) {
	t.Helper()
	loss := new(LostError)
	wantEqual(t, fmt.Sprint(err, " is a loss"), errors.As(err, &loss), true)
	want.Detail = loss.Detail
	wantEqual(t, "loss", *loss, want)
}

func TestOneRenewalKeepsAllLocksOfASession(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		var locks []*Lock
		for i := range 100 {
			locks = append(locks, acquireIn(t, s, fmt.Sprint(i)))
		}
		pass(10 * renewalInterval)
		wantEqual(t, "renewals", f.count("renew"), 10)
		f.fail(http.StatusServiceUnavailable)
		pass(sessionTTL / 2)
		f.heal()
		pass(sessionTTL)
		for _, lock := range locks {
			wantErr(t, lock.Err(), nil)
		}

		wantErr(t, s.Close(), nil)
		wantEqual(t, "held", f.held(), 0)
		wantErr(t, locks[0].Err(), ErrClosed)
		wantErr(t, locks[0].Release(), nil)
		wantEqual(t, "other requests", f.count("release")+f.count("read"), 0)
		_, err := s.Acquire(t.Context(), "late")
		wantErr(t, err, ErrClosed)
		wantText(t, err.Error(), "the session is closed")
		wantErr(t, s.Close(), nil)
	})
}

func TestALostSessionStopsAllItsHoldersAndWaitersBeforeItsDeadline(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		byHand := acquireIn(t, s, "by hand")
		working, finish := startWork(t, s, "work")
		// A derived context does not read the clock.
		derived, cancel := context.WithCancel(working.Context())
		defer cancel()
		waiter := inBackground(func() error { return s.WithLock(t.Context(), "work", succeed) })
		leader := inBackground(func() error { return s.Lead(t.Context(), "election", untilStopped) })
		f.fail(http.StatusServiceUnavailable)
		pass(sessionTTL - 100*time.Millisecond)

		wantLoss(t, context.Cause(derived), LostError{Lock: "work", Session: "s-1"})
		wantLoss(t, byHand.Err(), LostError{Lock: "by hand", Session: "s-1"})
		wantLoss(t, s.Err(), LostError{Session: "s-1"})
		wantErr(t, <-waiter, ErrSessionLost)
		wantErr(t, <-leader, ErrSessionLost)
		f.heal()
		_, err := s.Acquire(t.Context(), "late")
		wantErr(t, err, ErrSessionLost)

		wantErr(t, finish(), ErrLost)
		pass(time.Minute)
		wantEqual(t, "closed while a holder may be working", f.state().isClosed, false)
		wantErr(t, byHand.Release(), ErrSessionLost)
		synctest.Wait()
		wantEqual(t, "closed after its last holder", f.state().isClosed, true)
		wantErr(t, s.Close(), ErrSessionLost)
	})
}

func TestALockInASessionReadsTheClock(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.serveSessions()
		s, err := f.client(Config{}, "a").NewSession(t.Context(), TTL(sessionTTL))
		wantErr(t, err, nil)
		lock := acquireIn(t, s, "lock")
		f.change(func(s *fakeState) { s.suspended = sessionTTL })
		wantErr(t, lock.Err(), ErrSessionLost)
	})
}

func TestATakenLockDoesNotEndTheOthers(t *testing.T) {
	for _, endedBy := range []string{"revoked", "broken", ""} {
		t.Run(endedBy, func(t *testing.T) {
			simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
				other := acquireIn(t, s, "other")
				taken, finish := startWork(t, s, "taken")
				f.take("taken", endedBy)
				pass(renewalInterval)
				wantLoss(t, taken.Err(), LostError{Lock: "taken", EndedBy: endedBy})
				wantEqual(t, "matches ErrSessionLost", errors.Is(taken.Err(), ErrSessionLost), false)
				wantEqual(t, "released under running work", f.count("release"), 0)
				wantErr(t, finish(), ErrLost)
				wantEqual(t, "held", f.held(), 1)

				pass(sessionTTL)
				wantErr(t, other.Err(), nil)
				wantEqual(t, "read the session", f.count("read") == 1, endedBy == "")
				wantErr(t, s.Close(), nil)
			})
		})
	}
}

func TestASessionNoticesALockThatWasReleasedInItsName(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		lock := acquireIn(t, s, "lock")
		f.change(func(s *fakeSessionState) { clear(s.holds) })
		f.fail(http.StatusUnauthorized, "read")
		pass(renewalInterval)
		f.heal()
		pass(renewalInterval)
		wantLoss(t, lock.Err(), LostError{Lock: "lock"})
		wantErr(t, s.Close(), nil)
	})
}

func TestALargeSessionFindsItsUnlistedLosses(t *testing.T) {
	for name, node := range map[string]func(*fakeSessionState){
		"by its tokens":            func(s *fakeSessionState) { s.padding = responseBytesMax },
		"without the tokens route": func(s *fakeSessionState) { s.lacksTokensRoute = true },
	} {
		t.Run(name, func(t *testing.T) {
			simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
				other, taken := acquireIn(t, s, "other"), acquireIn(t, s, "taken")
				f.change(node)
				f.take("taken", "")
				f.fail(http.StatusServiceUnavailable, "read", "read all")
				pass(5 * sessionTTL)
				wantErr(t, other.Err(), nil)
				f.heal()
				pass(2 * renewalInterval)
				wantLoss(t, taken.Err(), LostError{Lock: "taken"})
				wantErr(t, other.Err(), nil)
				wantErr(t, s.Close(), nil)
			})
		})
	}
}

func TestASessionThatIsTooLargeToReadIsLost(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		taken := acquireIn(t, s, "taken")
		working, finish := startWork(t, s, "other")
		f.change(func(s *fakeSessionState) { s.lacksTokensRoute, s.padding = true, responseBytesMax })
		f.take("taken", "")
		pass(renewalInterval)
		wantErr(t, taken.Err(), ErrSessionLost)
		wantText(t, fmt.Sprint(working.Err()), "too large")
		wantEqual(t, "reads", f.count("read all"), 1)
		wantEqual(t, "closed under running work", f.state().isClosed, false)
		wantErr(t, finish(), ErrSessionLost)
		wantErr(t, s.Close(), ErrSessionLost)
	})
}

func TestClosingALostSessionFreesItsLocksOnceItsWorkHasReturned(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		acquireIn(t, s, "by hand")
		_, finish := startWork(t, s, "work")
		f.fail(http.StatusServiceUnavailable)
		pass(sessionTTL)
		wantErr(t, s.Close(), ErrSessionLost)
		f.heal()
		pass(sessionTTL)
		wantEqual(t, "held under running work", f.held(), 2)
		wantErr(t, finish(), ErrSessionLost)
		wantEqual(t, "held", f.held(), 0)
	})
}

func TestNoWorkStartsUnderAGrantThatArrivesAfterItsRevocation(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		pass(renewalInterval - 100*time.Millisecond)
		f.change(func(state *fakeSessionState) {
			state.after = func(action string) int {
				if action == "acquire" && f.count("acquire") == 1 {
					f.take("lock", "revoked")
					time.Sleep(200 * time.Millisecond)
				}
				return http.StatusOK
			}
		})
		lock := acquireIn(t, s, "lock")
		wantEqual(t, "token", lock.Token(), 2)
		wantErr(t, lock.Err(), nil)
		wantErr(t, s.Close(), nil)
	})
}

func TestARevokedSessionPassesItsLocksOnWhenTheirWorkHasReturned(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		lock, finish := startWork(t, s, "lock")
		f.change(func(s *fakeSessionState) { s.isRevoked = true })
		_, err := s.Acquire(t.Context(), "other")
		wantLoss(t, err, LostError{Session: "s-1", EndedBy: "revoked"})
		wantLoss(t, lock.Err(), LostError{Lock: "lock", Session: "s-1", EndedBy: "revoked"})
		closing := inBackground(s.Close)
		wantEqual(t, "held", f.held(), 1)
		wantErr(t, finish(), ErrLost)
		wantErr(t, <-closing, ErrSessionLost)
		wantEqual(t, "closed", f.state().isClosed, true)
	})
}

func TestMaxHoldEndsOnlyItsOwnLockInASession(t *testing.T) {
	simulateSession(t, func(t *testing.T, _ *fakeSession, s *Session) {
		limited, other := acquireIn(t, s, "limited", MaxHold(time.Minute)), acquireIn(t, s, "other")
		derived, cancel := context.WithCancel(limited.Context())
		defer cancel()
		pass(55 * time.Second)
		wantErr(t, limited.Err(), nil)
		pass(5*time.Second - 100*time.Millisecond)
		wantLoss(t, context.Cause(derived), LostError{Lock: "limited", EndedBy: "max_hold"})
		wantErr(t, other.Err(), nil)
		wantErr(t, s.Close(), nil)
	})
}

func TestASessionRetriesAReleaseUntilItSucceeds(t *testing.T) {
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusUnauthorized} {
		simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
			lock := acquireIn(t, s, "lock")
			f.fail(status, "release")
			wantEqual(t, "the release fails", lock.Release() != nil, true)
			pass(5 * time.Minute)
			f.heal()
			pass(sessionTTL)
			wantEqual(t, "held", f.held(), 0)
			wantErr(t, s.Err(), nil)
		})
	}
}

func TestASessionRetriesAWithdrawalUntilItSucceeds(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		f.fail(http.StatusUnauthorized, "withdraw")
		ctx, cancel := context.WithCancel(t.Context())
		f.change(func(s *fakeSessionState) {
			s.after = func(action string) int {
				if action == "acquire" {
					cancel()
				}
				return http.StatusOK
			}
		})
		_, err := s.Acquire(ctx, "lock")
		wantErr(t, err, context.Canceled)
		pass(5 * time.Minute)
		wantEqual(t, "held", f.held(), 1)
		f.heal()
		pass(sessionTTL)
		wantEqual(t, "held", f.held(), 0)
	})
}

func TestALeaderInASessionCampaignsAgainUntilTheSessionIsClosed(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		terms := 0
		leader := inBackground(func() error {
			return s.Lead(t.Context(), "election", func(ctx context.Context, lock *Lock) error {
				terms++
				return untilStopped(ctx, lock)
			})
		})
		f.take("election", "revoked")
		pass(renewalInterval + time.Second)
		wantErr(t, s.Close(), nil)
		wantErr(t, <-leader, ErrClosed)
		wantEqual(t, "terms", terms, 2)
	})
}

func TestClosingASessionWaitsForItsWork(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		acquireIn(t, s, "by hand")
		lock, finish := startWork(t, s, "work")
		waiter := inBackground(func() error { return s.WithLock(t.Context(), "work", succeed) })
		closing := inBackground(s.Close)
		wantErr(t, <-waiter, ErrClosed)
		wantErr(t, context.Cause(lock.ctx), ErrClosed)
		pass(time.Hour)
		wantEqual(t, "held", f.held(), 2)
		wantErr(t, finish(), ErrClosed)
		wantErr(t, <-closing, nil)
		wantEqual(t, "held", f.held(), 0)
	})
}

func TestCloseWithinLeavesASessionWithRunningWorkToExpire(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		lock, finish := startWork(t, s, "work")
		wantErr(t, s.CloseWithin(time.Minute), ErrSessionLost)
		synctest.Wait() // A renewal is due at the same instant as the limit.
		renewals := f.count("renew")
		pass(time.Minute)
		wantEqual(t, "renewals", f.count("renew"), renewals)
		wantEqual(t, "held", f.held(), 1)
		wantErr(t, lock.Err(), ErrClosed)
		wantErr(t, finish(), ErrSessionLost)
	})
}

func TestClosingASessionGivesUpOnWorkThatHasLostItsLock(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		_, finishTaken := startWork(t, s, "taken")
		other, finishOther := startWork(t, s, "other")
		f.take("taken", "revoked")
		pass(renewalInterval)
		closing := inBackground(s.Close)
		pass(10 * s.client.timeout)
		wantEqual(t, "the other work keeps its lock", other.currentLoss() == nil, true)
		wantErr(t, finishOther(), ErrClosed)
		pass(s.client.timeout)
		wantEqual(t, "has returned", len(closing), 1)
		wantEqual(t, "closed under running work", f.state().isClosed, false)
		wantErr(t, finishTaken(), ErrLost)
		wantErr(t, <-closing, ErrSessionLost)
	})
}

func TestClosingASessionGivesWorkThatHasLostItsLockTimeToStop(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		_, finish := startWork(t, s, "taken")
		f.take("taken", "revoked")
		pass(renewalInterval)
		closing := inBackground(s.Close)
		pass(s.client.timeout - time.Second)
		wantErr(t, finish(), ErrLost)
		wantErr(t, <-closing, nil)
		wantEqual(t, "closed", f.state().isClosed, true)
	})
}

func TestCloseWithinAlsoLimitsTheWaitForWorkThatHasLostItsLock(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		acquireIn(t, s, "other")
		_, finish := startWork(t, s, "taken")
		f.take("taken", "revoked")
		pass(renewalInterval)
		closing := inBackground(func() error { return s.CloseWithin(time.Second) })
		pass(time.Second)
		wantErr(t, s.Err(), ErrClosed)
		renewals := f.count("renew")
		pass(time.Minute)
		wantEqual(t, "renewals", f.count("renew"), renewals)
		wantEqual(t, "closed under running work", f.state().isClosed, false)
		wantErr(t, finish(), ErrLost)
		wantErr(t, <-closing, ErrSessionLost)
	})
}

func TestClosingASessionFromItsWorkOrACallbackDoesNotWait(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		wantErr(t, s.WithLock(t.Context(), "lock", func(context.Context, *Lock) error {
			wantErr(t, s.Close(), nil)
			pass(time.Minute)
			wantEqual(t, "held", f.held(), 1)
			return nil
		}), nil)
		wantErr(t, s.Close(), nil)
		wantEqual(t, "closed", f.state().isClosed, true)
	})
	simulateSession(t, func(t *testing.T, _ *fakeSession, s *Session) {
		acquireIn(t, s, "lock")
		_, err := s.Acquire(t.Context(), "lock", OnQueued(func(QueuePosition) { wantErr(t, s.Close(), nil) }))
		wantErr(t, err, ErrClosed)
	})
}

func TestClosingTheClientClosesASessionAfterItsLastHolder(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		byHand := acquireIn(t, s, "by hand")
		_, finish := startWork(t, s, "work")
		closing := inBackground(s.client.Close)
		pass(time.Hour)
		wantErr(t, finish(), ErrClosed)
		wantErr(t, byHand.Err(), ErrClosed)
		wantEqual(t, "held", f.held(), 1)
		wantErr(t, byHand.Release(), nil)
		wantErr(t, <-closing, nil)
		wantEqual(t, "closed", f.state().isClosed, true)
	})
}

func TestClosingTheClientLeavesASessionWithAForgottenLockToExpire(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		lock := acquireIn(t, s, "forgotten")
		wantText(t, s.client.Close().Error(), "leaves lock forgotten to expire")
		wantErr(t, s.Close(), ErrSessionLost)
		wantErr(t, lock.Release(), ErrLost)
		wantEqual(t, "held", f.held(), 1)
	})
}

func TestASessionRejectsOptionsThatItWouldIgnore(t *testing.T) {
	simulateSession(t, func(t *testing.T, _ *fakeSession, s *Session) {
		_, err := s.Acquire(t.Context(), "lock", TTL(time.Minute))
		wantText(t, err.Error(), "pass it to NewSession")
		for _, option := range []Option{MaxWait(0), MinHold(time.Second), MaxHold(time.Second), LockDelay(time.Second), Shared(), Permits(1), OnQueued(nil), Metadata("text")} {
			_, err := s.client.NewSession(t.Context(), option)
			wantEqual(t, "rejected", err != nil, true)
		}
	})
}

func TestSessionThatAnotherCallerHasClosedSaysSo(t *testing.T) {
	simulateSession(t, func(t *testing.T, f *fakeSession, s *Session) {
		f.change(func(s *fakeSessionState) { s.isClosed = true })
		advance(sessionTTL / 2)
		wantText(t, s.Err().Error(), "session s-1 is lost: it was closed by another caller")
	})
}
