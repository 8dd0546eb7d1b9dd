package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A member calls RunInSession with work that ignores its context, and does what the test says.
type member struct {
	*fakeSession
	t       *testing.T
	cluster *fakeCluster
	client  *Client

	sessions list[*Session]
	errs     list[error]
	steps    chan func(*Session) error // the work returns the result of the next one
	cancel   context.CancelFunc
	ended    <-chan error
}

var errFlush = errors.New("cannot flush")

func simulateMember(t *testing.T, test func(*testing.T, *member)) {
	t.Helper()
	simulate(t, func(t *testing.T, f *fakeCluster) {
		test(t, &member{fakeSession: f.serveSessions(), t: t, cluster: f, client: f.client(Config{}, "a"), steps: make(chan func(*Session) error)})
	})
}

func (m *member) start(opts ...Option) {
	ctx, cancel := context.WithCancel(m.t.Context())
	work := func(_ context.Context, s *Session) error {
		m.sessions.add(s)
		select {
		case step := <-m.steps:
			return step(s)
		case <-m.t.Context().Done():
			return nil
		}
	}
	m.cancel = cancel
	m.ended = inBackground(func() error {
		return m.client.RunInSession(ctx, work, append(opts, TTL(sessionTTL), OnError(m.errs.add))...)
	})
}

func (m *member) join(opts ...Option) *Session {
	m.start(append(opts, Member("member"))...)
	return m.session(1)
}

// session returns the session of the work, which must have started this many times.
func (m *member) session(starts int) *Session {
	m.t.Helper()
	wantEqual(m.t, "starts", len(m.sessions.all()), starts)
	return last(m.sessions.all())
}

func (m *member) returns(err error) {
	m.steps <- func(*Session) error { return err }
	synctest.Wait()
}

func (m *member) revoke() {
	m.take("member", "revoked")
	pass(renewalInterval)
}

func (m *member) logged(text string) int { return strings.Count(string(m.cluster.state().log), text) }

func TestRunInSessionEndsWhenItsWorkReturns(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.start()
		s := m.session(1)
		acquireIn(t, s, "by hand")
		m.returns(nil)
		wantErr(t, <-m.ended, nil)
		wantEqual(t, "held", m.held(), 0)
		wantEqual(t, "log", string(m.cluster.state().log), "")
		defer func() { wantText(t, fmt.Sprint(recover()), "pass the option Member") }()
		s.Member()
	})
}

func TestTheLossOfTheMemberLockStopsAllHoldersAndKeepsTheirLocks(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		s := m.join(Metadata(object{"state": "starting"}))
		wantErr(t, s.Member().SetMetadata(t.Context(), object{"state": "ready"}), nil)
		byHand := acquireIn(t, s, "by hand")
		working, finish := startWork(t, s, "work")
		waiter := inBackground(func() error { return s.Lead(t.Context(), "work", succeed) })
		m.revoke()
		for _, err := range []error{s.Err(), byHand.Err(), context.Cause(working.ctx), <-waiter, s.WithLock(t.Context(), "late", succeed)} {
			wantLoss(t, err, LostError{Lock: "member", EndedBy: "revoked"})
		}
		wantEqual(t, "warnings", m.logged("WARN"), 1)
		wantEqual(t, "causes", m.logged("it was revoked (maintenance)"), 1)

		pass(5 * sessionTTL)
		m.returns(nil)
		pass(5 * sessionTTL)
		wantErr(t, working.lossErr(), nil)
		wantEqual(t, "held", m.held(), 3)
		m.session(1)
		wantErr(t, finish(), ErrLost)
		pass(reopenBackoffFirst)
		wantEqual(t, "session", m.session(2).ID(), "s-2")
		wantEqual(t, "held", m.held(), 1)
		wantText(t, string(last(m.cluster.received("acquire")).body), `"metadata":{"state":"starting"}`)
		wantEqual(t, "errors", len(m.errs.all()), 0)
	})
}

func TestAMemberClosesItsLostSessionAndRejoinsAfterALongOutage(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		s := m.join()
		m.fail(http.StatusServiceUnavailable)
		pass(sessionTTL)
		wantLoss(t, s.Err(), LostError{Session: "s-1"})
		wantLoss(t, s.Member().Err(), LostError{Lock: "member", Session: "s-1"})
		m.returns(s.Member().Err())
		pass(3 * time.Minute)
		m.fail(http.StatusServiceUnavailable, "close")
		pass(time.Minute)
		wantEqual(t, "sessions while the old one is open", m.count("sessions"), 1)
		m.fail(http.StatusServiceUnavailable, "sessions")
		pass(time.Minute)
		m.heal()
		pass(time.Second)
		wantErr(t, m.session(2).Err(), nil)
		wantEqual(t, "losses", m.logged("was lost"), 1)
		wantEqual(t, "errors", len(m.errs.all()), 0)
	})
}

func TestAnOutageDelaysNeitherTheEndOfRunInSessionNorTheWorksError(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.join()
		m.fail(http.StatusServiceUnavailable)
		m.returns(errFlush)
		pass(2 * defaultTimeout)
		wantEqual(t, "errors", len(m.errs.all()), 1)
		m.fail(http.StatusServiceUnavailable, "close")
		pass(time.Minute)
		wantEqual(t, "sessions while the old one is open", m.count("sessions"), 1)
		m.heal()
		pass(time.Second)
		m.session(2)

		m.fail(http.StatusServiceUnavailable)
		m.returns(nil)
		pass(2 * defaultTimeout)
		wantEqual(t, "has returned", len(m.ended), 1)
		wantErr(t, <-m.ended, nil)
		m.heal()
		pass(5 * time.Second)
		wantEqual(t, "held", m.held(), 0)
	})
}

func TestWorkThatReturnsBeforeItsLossIsReportedIsRepeated(t *testing.T) {
	for name, lose := range map[string]func(*member){
		"member lock": func(m *member) { m.take("member", "broken") },
		"session":     func(m *member) { m.change(func(s *fakeSessionState) { s.isClosed = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			simulateMember(t, func(t *testing.T, m *member) {
				m.join()
				lose(m)
				m.returns(nil)
				pass(reopenBackoffFirst)
				m.session(2)
				wantEqual(t, "losses", m.logged("was lost"), 1)
			})
		})
	}
}

func TestWorkThatClosesItsSessionWhileALossIsAnnouncedIsRepeated(t *testing.T) {
	simulateMember(t, func(_ *testing.T, m *member) {
		lock := m.join().Member()
		// The goroutine that has found the loss is preempted before it tells the session.
		loss := lock.grant.lostError("broken", "as scripted")
		lock.update(func(s *lockState) { s.loss = loss })
		lock.stopWork(loss)
		m.steps <- (*Session).Close
		pass(reopenBackoffFirst)
		m.session(2)
	})
}

func TestLossesInQuickSuccessionBackOff(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.join()
		delayOfLoss := func() time.Duration {
			starts, lostAt := len(m.sessions.all()), time.Now()
			m.session(starts).lease.loseUnlessFinished("", "as scripted")
			m.returns(nil)
			for len(m.sessions.all()) == starts {
				pass(10 * time.Millisecond)
			}
			return time.Since(lostAt)
		}
		var delays []time.Duration
		for range 7 {
			delays = append(delays, delayOfLoss())
		}
		wantEqual(t, "the first delay is short", delays[0] >= reopenBackoffFirst/2 && delays[0] <= reopenBackoffFirst, true)
		wantEqual(t, "the last delay is long", delays[6] >= reopenBackoffLast/2 && delays[6] <= reopenBackoffLast, true)
		pass(stableSession)
		wantEqual(t, "the backoff starts over", delayOfLoss() <= reopenBackoffFirst, true)
	})
}

func TestRunInSessionReportsTheWorksOwnErrorsAndBacksOff(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.join()
		m.returns(errFlush)
		wantEqual(t, "held", m.held(), 0)
		pass(time.Second/2 - time.Millisecond)
		m.session(1)
		pass(time.Second)
		m.revoke()
		m.returns(errors.Join(m.session(2).Err(), errFlush))
		pass(3 * time.Second)
		m.session(3)
		wantEqual(t, "errors", len(m.errs.all()), 2)
		wantErr(t, last(m.errs.all()), errFlush)
	})
}

func TestADenialEndsRunInSessionUnlessItIsRetried(t *testing.T) {
	for _, action := range []string{"sessions", "acquire"} {
		simulateMember(t, func(t *testing.T, m *member) {
			m.fail(http.StatusUnauthorized, action)
			m.start(Member("member"))
			wantErr(t, <-m.ended, ErrDenied)
			wantEqual(t, "closed sessions", m.count("close"), m.count("sessions"))

			m.start(Member("member"), RetryDenied(true))
			pass(5 * time.Second)
			m.heal()
			pass(20 * time.Second)
			m.session(1)
			wantErr(t, m.errs.all()[0], ErrDenied)
		})
	}
}

func TestAMemberThatIsStoppedKeepsItsLocksUntilItsWorkHasReturned(t *testing.T) {
	for name, stop := range map[string]struct {
		act           func(*member, *Session)
		cause, result error
	}{
		"context":        {func(m *member, _ *Session) { m.cancel() }, context.Canceled, context.Canceled},
		"client":         {func(m *member, _ *Session) { go m.client.Close() }, ErrClosed, ErrClosed},
		"session":        {func(_ *member, s *Session) { go s.Close() }, ErrClosed, nil},
		"member release": {func(m *member, s *Session) { wantErr(m.t, s.Member().Release(), nil) }, ErrReleased, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simulateMember(t, func(t *testing.T, m *member) {
				s := m.join()
				byHand := acquireIn(t, s, "by hand")
				stop.act(m, s)
				pass(5 * sessionTTL)
				wantErr(t, s.Err(), stop.cause)
				wantErr(t, byHand.Err(), stop.cause)
				wantErr(t, s.Member().SetMetadata(t.Context(), object{"state": "draining"}), nil)
				wantEqual(t, "held", m.held(), 2)
				m.returns(s.Context().Err())
				wantErr(t, <-m.ended, stop.result)
				wantEqual(t, "held", m.held(), 0)
				wantEqual(t, "errors", len(m.errs.all()), 0)
				wantErr(t, m.client.Close(), nil)
			})
		})
	}
}

func TestWorkThatClosesItsSessionEndsTheCallUnlessALossCameFirst(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.join()
		m.revoke()
		m.steps <- (*Session).Close
		pass(reopenBackoffFirst)
		m.session(2)
		m.steps <- func(s *Session) error { return errors.Join(s.Close(), errFlush) }
		wantErr(t, <-m.ended, errFlush)
		wantEqual(t, "held", m.held(), 0)
	})
}

func TestClosingTheClientWaitsForTheWorkOfAFormerMember(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		acquireIn(t, m.join(), "by hand")
		m.revoke()
		closing := inBackground(m.client.Close)
		pass(5 * sessionTTL)
		wantEqual(t, "has returned", len(closing), 0)
		m.returns(nil)
		wantErr(t, <-closing, nil)
		wantErr(t, <-m.ended, ErrClosed)
		wantEqual(t, "held", m.held(), 0)
	})
}

func TestCloseSucceedsIfARevokedMemberLockEndsAfterItsSession(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		// Close waits for the listener after its last request, and only then chooses its result.
		resumeListener := make(chan struct{})
		config := Config{Listener: func(ClientEvent) { <-resumeListener }}
		m := &member{fakeSession: f.serveSessions(), t: t, cluster: f, client: f.client(config, "a"), steps: make(chan func(*Session) error)}
		lock := m.join().Member()
		m.revoke()
		closing := inBackground(m.client.Close)

		// The goroutine that has closed the session is preempted before it ends the member lock.
		lock.mu.Lock()
		m.steps <- func(*Session) error { return nil }
		<-m.client.running.Done()
		lock.mu.Unlock()
		<-lock.settled
		close(resumeListener)
		wantErr(t, <-closing, nil)
		wantEqual(t, "held", m.held(), 0)
	})
}

func TestCloseFailsIfTheSessionOfARevokedMemberIsLeftToExpire(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.join()
		m.revoke()
		m.fail(http.StatusServiceUnavailable, "close")
		closing := inBackground(m.client.Close)
		m.returns(nil)
		wantErr(t, <-closing, errUnconfirmed)
		wantEqual(t, "held", m.held(), 1)
	})
}

// A lateContext reports its end at once, but passes it on only when done is closed.
type lateContext struct {
	context.Context
	done <-chan struct{}
}

func (c lateContext) Done() <-chan struct{} { return c.done }

func TestErrClosedIsNoFailureIfCloseReachesANestedCallFirst(t *testing.T) {
	for _, own := range []error{nil, errFlush} {
		simulateMember(t, func(t *testing.T, m *member) {
			m.client.serving.Context = lateContext{m.client.serving.Context, t.Context().Done()}
			m.join()
			wantErr(t, m.client.addDrain(), nil) // The end of the drain would stop the work too.
			closing := inBackground(m.client.Close)
			m.steps <- func(s *Session) error { return errors.Join(s.Lead(s.Context(), "primary", untilStopped), own) }
			synctest.Wait()
			m.client.drains.Done()
			wantErr(t, <-m.ended, ErrClosed)
			wantErr(t, <-closing, nil)
			wantErr(t, errors.Join(m.errs.all()...), own)
			m.session(1)
		})
	}
}

func TestErrClosedIsAFailureWhileTheClientIsOpen(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.join()
		m.returns(ErrClosed) // The work has used another client.
		wantErr(t, errors.Join(m.errs.all()...), ErrClosed)
	})
}

func TestAPanicOfTheWorkClosesItsSession(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		defer func() {
			wantEqual[any](t, "panic", recover(), errFlush)
			wantEqual(t, "closed", m.state().isClosed, true)
		}()
		_ = m.client.RunInSession(t.Context(), func(context.Context, *Session) error { panic(errFlush) }, Member("member"))
	})
}

func TestASecondMemberWithOneNameSaysWhyItWaits(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		m.change(func(s *fakeSessionState) { s.holds["member"] = fakeHold{"namesake", 99} })
		m.start(Member("member"))
		pass(slowJoin - time.Millisecond)
		wantEqual(t, "warnings", m.logged("WARN"), 0)
		pass(5 * time.Second)
		wantEqual(t, "warnings", m.logged("waiting to join as member, which host-7 holds"), 1)
		wantEqual(t, "starts", len(m.sessions.all()), 0)

		m.change(func(s *fakeSessionState) { s.isRevoked = true })
		pass(time.Second)
		wantEqual(t, "session", m.session(1).ID(), "s-2")
		wantEqual(t, "errors", len(m.errs.all()), 0)
	})
}

func TestRunInSessionRejectsInvalidOptionsAtOnce(t *testing.T) {
	simulateMember(t, func(t *testing.T, m *member) {
		for want, option := range map[string]Option{
			"also pass Member":             Metadata(object{}),
			"invalid lock name":            Member(""),
			"do not apply to RunInSession": MaxHold(time.Minute),
			"Shared applies only to":       Shared(),
		} {
			m.start(option)
			wantText(t, fmt.Sprint(<-m.ended), want)
		}
		wantText(t, fmt.Sprint(m.client.Lead(t.Context(), "lock", succeed, Member("a"))), "Member applies only to RunInSession")
		wantEqual(t, "requests", len(m.cluster.state().requests), 0)
	})
}
