package holdfast

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// warmUp returns a client of a and b that knows the cluster's response time.
func (f *fakeCluster) warmUp(t *testing.T) *Client {
	t.Helper()
	c := f.client(Config{}, "a", "b")
	wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
	advance(time.Second)
	f.change(func(s *fakeState) { s.requests = nil })
	return c
}

func TestNewCallLeavesASilentNodeEarly(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.warmUp(t)
		f.fail(0, "", at("a"))
		began := time.Now()
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "time", time.Since(began), firstPoll+firstHedgeFloor)
	})
}

func TestReleaseLeavesASilentNodeEarly(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.warmUp(t))
		f.fail(0, "", at("a"))
		began := time.Now()
		wantErr(t, lock.Release(), nil)
		wantEqual(t, "time", time.Since(began), firstHedgeFloor)
	})
}

func TestRenewalKeepsItsWholePatience(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.warmUp(t))
		f.delayResponses(time.Second, func(r fakeRequest) bool { return r.action == "renew" })
		advance(10 * time.Second)
		wantEqual(t, "nodes", f.nodesOf("renew"), "a")
		wantErr(t, lock.Release(), nil)
	})
}

func TestSlowClusterGetsNoEarlyHedge(t *testing.T) {
	for _, delay := range []time.Duration{300 * time.Millisecond, 700 * time.Millisecond, 1900 * time.Millisecond} {
		for _, pause := range []time.Duration{0, time.Minute} {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				f.delayResponses(delay, always)
				c := f.client(Config{}, "a", "b")
				for range 10 {
					wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
					advance(pause)
				}
				wantEqual(t, "nodes", f.nodesOf("acquire")+f.nodesOf("release"), strings.Repeat("a", 20))
			})
		}
	}
}

func TestFirstHedgeFollowsAClusterThatTurnsSlowAndRecovers(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.warmUp(t)
		f.delayResponses(time.Second, always)
		for range 3 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		}
		wantEqual(t, "nodes", f.nodesOf("acquire")+" "+f.nodesOf("release"), "abaa aaa")
		f.heal()
		for range 2 {
			advance(responseTimeWindow)
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		}
		wantEqual(t, "first hedge", c.transport.responseTimes.firstHedge(), firstHedgeFloor)
	})
}

func TestNodeThatServesOtherCallsIsNotLeftEarly(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.warmUp(t)
		lock := acquire(t, c)
		f.delayResponses(time.Second, func(r fakeRequest) bool { return r.action == "release" })
		released := inBackground(lock.Release)
		advance(400 * time.Millisecond)
		_, err := c.TryAcquire(t.Context(), "lock")
		wantErr(t, err, ErrHeld)
		wantErr(t, <-released, nil)
		wantEqual(t, "nodes", f.nodesOf("release"), "a")
	})
}

func TestCallWaitsForAnElectionAwayFromTheSilentLeader(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, began := f.warmUp(t), time.Now()
		f.change(func(s *fakeState) {
			s.fault = func(r fakeRequest) (int, object, bool) {
				if r.node == "a" {
					return 0, nil, true
				}
				return http.StatusBadGateway, problem("", ""), time.Since(began) < time.Second
			}
		})
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "attempts at the silent node", strings.Count(f.nodesOf("acquire"), "a"), 1)
	})
}

func TestCallReturnsToANodeThatClosesTheConnectionAfterAnEarlyHedge(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "down")
		lock := acquire(t, c)
		f.fail(0, "", always)
		released := inBackground(lock.Release)
		advance(2 * firstHedgeFloor)
		f.heal()
		for _, conn := range f.state().conns {
			conn.Close()
		}
		wantErr(t, <-released, nil)
	})
}
