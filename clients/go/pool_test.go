package holdfast

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// delayDials makes each dial take this long, and counts them.
func (f *fakeCluster) delayDials(d time.Duration) (dials *atomic.Int32) {
	dials = new(atomic.Int32)
	f.failToConnect("dial", func(ctx context.Context) error {
		dials.Add(1)
		sleep(ctx, d)
		return ctx.Err()
	})
	return dials
}

func TestBurstSharesItsConnections(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		dials := f.delayDials(100 * time.Millisecond)
		f.fail(http.StatusLocked, "lock_held", always)
		f.startWaiters(f.client(Config{}, "a"), 200)
		time.Sleep(time.Second)
		wantEqual(t, "calls", len(f.received("acquire")), 200)
		wantEqual(t, "at most two rounds of dials", dials.Load() <= 4+8, true)
	})
}

func TestBusyNodeGetsFewHandshakesAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var inProgress atomic.Int32
		var counts list[int32]
		cpu := make(chan struct{}, 1)
		f.failToConnect("dial", func(ctx context.Context) error {
			counts.add(inProgress.Add(1))
			defer inProgress.Add(-1)
			cpu <- struct{}{}
			sleep(ctx, 50*time.Millisecond)
			<-cpu
			return ctx.Err()
		})
		f.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(time.Hour) })
		f.startWaiters(f.client(Config{}, "a", "b"), 100)
		advance(6 * time.Second)
		wantEqual(t, "most handshakes at once", slices.Max(counts.all()), 6)
		wantEqual(t, "calls that left a moving queue", strings.Count(f.nodesOf("acquire"), "b"), 0)
	})
}

func TestWhileCallsCompleteOnlyDistanceJustifiesConcurrentDials(t *testing.T) {
	for roundTrip, want := range map[time.Duration]int{time.Millisecond: 1, 100 * time.Millisecond: 14} {
		var d dialer
		for range 100 {
			d.join(claim{})
		}
		for range 10 {
			d.beginDial()
			d.serve(&conn{hasCompletedCall: true})
			d.endDial(300*time.Millisecond, &conn{tcpHandshake: roundTrip})
		}
		wantEqual(t, "limit", d.limit, want)
	}
}

func TestConnectionRecordsItsRoundTripAndWhetherItsCallIsComplete(t *testing.T) {
	for status, want := range map[int]bool{http.StatusOK: true, http.StatusAccepted: false} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.delayDials(100 * time.Millisecond)
			f.fail(status, "", always)
			c, err := f.client(Config{}, "a").transport.router.pools[0].connect(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer c.close()
			wantEqual(t, "TCP handshake", c.tcpHandshake, 100*time.Millisecond)

			req := httpRequest{method: http.MethodGet, path: "/v1/locks/a"}
			err = c.roundTrip(req, func(resp *http.Response) error { return resp.Body.Close() })
			wantEqual(t, "error", err, nil)
			wantEqual(t, "call is complete", c.hasCompletedCall, want)
		})
	}
}

func TestNodeThatDiesAfterADialFailsTheQueueAfterFewRedials(t *testing.T) {
	var d dialer
	for range 100 {
		d.join(claim{})
	}
	d.beginDial()
	d.endDial(time.Millisecond, &conn{})
	for range dialLimitMin {
		d.fail(syscall.ECONNREFUSED)
	}
	wantEqual(t, "claims after the last redial has begun", len(d.queue), 100)
	d.fail(syscall.ECONNREFUSED)
	wantEqual(t, "claims after it has failed", len(d.queue), 0)
}

func TestDeadNodeBehindALoadBalancerDelaysNoCall(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var dials atomic.Int32
		f.failToConnect("dial", func(ctx context.Context) error {
			sleep(ctx, 10*time.Millisecond)
			if n := dials.Add(1); n > 10 && n%3 == 0 {
				return syscall.ECONNRESET
			}
			return nil
		})
		f.fail(0, "", always)
		f.startWaiters(f.client(Config{}, "a"), 300)
		advance(500 * time.Millisecond)
		wantEqual(t, "waiters that have arrived", len(f.received("acquire")), 300)
		f.heal()
	})
}

func TestOverdueDialsAttractFewOthers(t *testing.T) {
	for calls, want := range map[int]int32{1: 1, 100: 8} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			dials := f.delayDials(time.Hour)
			f.startWaiters(f.client(Config{}, "a"), calls)
			advance(maxPatience - time.Millisecond)
			wantEqual(t, "dials", dials.Load(), want)
		})
	}
}

// A waiter whose connection has closed keeps its queue position for two seconds.
func TestThousandDistantWaitersLeaveADeadNodeInTime(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		c.transport.router.pools[0].network.lookup = func(ctx context.Context, _ string) ([]string, error) {
			sleep(ctx, roundTrip)
			return []string{"down"}, nil
		}
		f.delayDials(2 * roundTrip)
		f.fail(0, "", always)
		f.startWaiters(c, 1000)
		advance(2*time.Second - roundTrip/2)
		wantEqual(t, "waiters at the other node", len(f.received("acquire")), 1000)
		f.heal()
	})
}

// A waiter keeps its queue position for ten seconds between two polls.
func TestWaitersKeepTheirPositionsDuringSlowHandshakes(t *testing.T) {
	const waiters = 300
	simulate(t, func(t *testing.T, f *fakeCluster) {
		acquire(t, f.client(Config{}, "a"), TTL(time.Hour))
		handshakes := time.Tick(250 * time.Millisecond)
		f.failToConnect("dial", func(ctx context.Context) error {
			select {
			case <-handshakes:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
		f.startWaiters(f.client(Config{}, "a"), waiters)
		advance(8 * time.Second)

		before := len(f.received("acquire"))
		advance(9 * time.Second)
		polls := f.received("acquire")[before:]
		polling := map[string]bool{}
		for _, poll := range polls {
			polling[poll.RequestID] = true
		}
		wantEqual(t, "waiters that have polled", len(polling), waiters)
		wantEqual(t, "whether they poll at about their usual rate", len(polls) <= 4*waiters, true)
	})
}

func TestAllCallsLeaveANodeWhoseDialsHang(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		c.transport.router.pools[0].network.lookup = func(ctx context.Context, _ string) ([]string, error) { return nil, hang(ctx) }
		f.fail(http.StatusLocked, "lock_held", always)
		f.startWaiters(c, 100)
		advance(maxPatience)
		wantEqual(t, "calls at the other node", len(f.received("acquire")), 100)
	})
}

func TestHungDialsDelayNeitherARenewalNorACancellation(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c, TTL(time.Second))
		f.delayDials(time.Hour)
		f.startWaiters(c, 100)
		ctx, cancel := context.WithCancel(t.Context())
		ended := inBackground(func() error { return c.WithLock(ctx, "lock", succeed) })
		cancel()
		advance(0)
		wantEqual(t, "canceled calls that have ended", len(ended), 1)

		f.delayDials(0)
		f.state().conns[0].Close()
		advance(250 * time.Millisecond)
		wantEqual(t, "renewals", len(f.received("renew")), 1)
		wantErr(t, lock.Release(), nil)
	})
}

func (f *fakeCluster) delayResponses(d time.Duration, matches func(fakeRequest) bool) {
	f.fail(0, "", func(r fakeRequest) bool {
		if matches(r) {
			time.Sleep(d)
		}
		return false
	})
}

func TestSlowResponsesCostNoConnection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		f.delayResponses(3*time.Second, always)
		for range 10 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		}
		advance(10 * time.Second)
		opened := len(f.state().conns)
		wantEqual(t, "open connections", f.openConnections(), opened)
		wantEqual(t, "fewer than 10 connections for 20 calls", opened < 10, true)

		f.fail(0, "", always)
		f.startWaiters(c, opened)
		wantEqual(t, "connections after a call for each", len(f.state().conns), opened)
	})
}

func TestOvertakenConnectionIsNotUsedAgain(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a-b")
		c.transport.router.pools[0].first.Store(0)
		f.delayResponses(3*time.Second, at("a"))
		for range 3 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed, TTL(time.Second)), nil)
			advance(5 * time.Second)
		}
		wantEqual(t, "nodes", f.nodesOf("acquire"), "abbb")
	})
}

func TestLeaseSurvivesANodeThatIsSlowAndThenFreezes(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"), TTL(10*time.Second))
		f.delayResponses(2*time.Second, always)
		advance(time.Minute)
		frozen := map[*nodeAddr]bool{}
		for _, r := range f.state().requests {
			frozen[r.conn] = true
		}
		f.fail(0, "", func(r fakeRequest) bool { return frozen[r.conn] })
		advance(time.Minute)
		wantErr(t, lock.Release(), nil)
	})
}

func TestHungDialsDoNotHoldBackAShortCall(t *testing.T) {
	for _, scenario := range []struct{ hungDials, abandonedCalls int }{{1, 0}, {3, 0}, {dialLimitMin, dialLimitMin}} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			var dials atomic.Int32
			f.failToConnect("dial", func(ctx context.Context) error {
				if int(dials.Add(1)) <= scenario.hungDials {
					return hang(ctx)
				}
				return nil
			})
			c := f.client(Config{}, "a")
			patient, abandon := context.WithCancel(t.Context())
			for range scenario.abandonedCalls {
				inBackground(func() error { return c.WithLock(patient, "lock", succeed) })
			}
			abandon()
			ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
			defer cancel()
			wantErr(t, c.WithLock(ctx, "lock", succeed), nil)
		})
	}
}

func TestBurstOfShortCallsGetsOneExtraDialForEachRetry(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		dials := f.delayDials(time.Hour)
		c := f.client(Config{}, "a")
		ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
		defer cancel()
		for range 100 {
			inBackground(func() error { return c.WithLock(ctx, "lock", succeed) })
		}
		advance(2 * minPatience)
		wantEqual(t, "dials", dials.Load(), dialLimitMin+2)
	})
}
