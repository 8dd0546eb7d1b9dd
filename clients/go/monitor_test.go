package holdfast

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// simulateNotices runs a test with the nodes a, b and c, of which a leads and gets the calls.
func simulateNotices(t *testing.T, test func(*testing.T, *fakeCluster)) {
	t.Helper()
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members, s.leader = "http://a,http://b,http://c", "http://a" })
		test(t, f)
	})
}

// holdWithMonitor returns a lock with a long TTL, once the monitor has connected and caused its renewal.
func (f *fakeCluster) holdWithMonitor(c *Client) *Lock {
	lock := acquire(f.t, c, TTL(day))
	advance(monitorDelay + time.Second)
	return lock
}

func (f *fakeCluster) electLeader(node string) {
	f.change(func(s *fakeState) { s.leader = "http://" + node })
	for _, s := range f.openStreams() {
		s.send("leader", object{"leader": "http://" + node})
	}
}

func (f *fakeCluster) holdElsewhere() {
	f.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(day) })
}

func TestMonitorConnectsOnlyWhileALeaseOrAWaitLasts(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		for range 10 {
			lock := acquire(t, c)
			advance(monitorDelay - time.Millisecond)
			wantErr(t, lock.Release(), nil)
		}
		f.delayResponses(monitorDelay+time.Millisecond, always)
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		f.heal()
		wantEqual(t, "streams for short holds and slow calls", len(f.received("notices")), 0)

		lock := f.holdWithMonitor(c)
		wantEqual(t, "is at the leader", f.stream().node == "a", false)
		advance(2 * monitorLinger)
		wantErr(t, lock.Release(), nil)
		advance(monitorLinger + 3*time.Second)
		wantEqual(t, "streams", len(f.received("notices")), 1)
		wantEqual(t, "open streams of an idle client", len(f.openStreams()), 0)

		f.holdElsewhere()
		f.startWaiters(c, 3)
		advance(monitorDelay)
		f.stream()
		wantErr(t, c.Close(), nil)
		wantEqual(t, "open streams of a closed client", len(f.openStreams()), 0)
	})
}

func TestHintCausesARenewalWhoseResponseDecides(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		lock := f.holdWithMonitor(f.client(Config{}, "a"))
		wantEqual(t, "renewals after the opening", len(f.received("renew")), 1)
		f.stream().send("renew", object{"tokens": []int64{lock.Token() + 1}, "sessions": []string{"s-1"}})
		wantEqual(t, "renewals after the hint for another holder", len(f.received("renew")), 1)
		for range 100 {
			f.stream().send("renew", object{"tokens": []int64{lock.Token()}})
			advance(10 * time.Millisecond)
		}
		advance(time.Second)
		wantEqual(t, "renewals after a second of hints", len(f.received("renew")), 1+5)
		wantErr(t, lock.Err(), nil)

		f.change(func(s *fakeState) { s.revoked = true })
		f.stream().send("renew", object{"tokens": []int64{lock.Token()}})
		wantLoss(t, lock.Err(), LostError{Lock: "lock", EndedBy: "revoked"})
		wantErr(t, lock.Release(), ErrLost)
	})
}

func TestHintDuringARenewalCausesAnother(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		lock := f.holdWithMonitor(f.client(Config{}, "a"))
		f.delayResponses(time.Second, always)
		for range 2 {
			f.stream().send("renew", object{"tokens": []int64{lock.Token()}})
		}
		advance(5 * time.Second)
		wantEqual(t, "renewals", len(f.received("renew")), 1+2)
		wantErr(t, lock.Release(), nil)
	})
}

func TestHintReachesASession(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		fake := &fakeSession{holds: map[string]fakeHold{}}
		f.change(func(s *fakeState) {
			s.fault = func(r fakeRequest) (int, object, bool) {
				if r.isStream() {
					return 0, nil, false
				}
				return fake.respond(r)
			}
		})
		session, err := f.client(Config{}, "a").NewSession(t.Context(), TTL(time.Hour))
		wantErr(t, err, nil)
		lock := acquireIn(t, session, "lock")
		advance(5 * time.Second)
		fake.take("lock", "revoked")
		f.stream().send("renew", object{"sessions": []string{"s-1"}})
		wantLoss(t, lock.Err(), LostError{Lock: "lock", EndedBy: "revoked"})
		wantErr(t, session.Close(), nil)
	})
}

func TestHintReachesAPartitionWorker(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		w.change(func(s *fakeState) { s.servesStreams = true })
		w.runningPartition()
		// The heartbeats come each second after the one that the opening causes.
		advance(5*monitorDelay + 500*time.Millisecond)
		beats := len(w.received("heartbeat"))
		w.stream().send("renew", object{"sessions": []string{"s-1"}})
		wantEqual(t, "heartbeats", len(w.received("heartbeat")), beats+1)
	})
}

func TestOpeningSpreadsTheRenewalsOfManyLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hints renewalHints
		var renewals atomic.Int32
		for token := range int64(1000) {
			hint, _ := hints.add(leaseID{token: token})
			go func() {
				<-hint.C
				renewals.Add(1)
			}()
		}
		hints.adviseAll()
		advance(time.Second)
		wantEqual(t, "fewer than 150 renewals in the first second", renewals.Load() < 150, true)
		advance(20 * time.Second)
		wantEqual(t, "renewals", renewals.Load(), 1000)
	})
}

func TestNewLeaderMovesAQueuedWaiter(t *testing.T) {
	// With the shorter wait, the leader fails before the monitor connects.
	for _, waited := range []time.Duration{monitorDelay / 2, 2 * monitorDelay} {
		simulateNotices(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
			f.holdElsewhere()
			f.startWaiters(c, 1)
			advance(waited)
			f.electLeader("b")
			advance(max(monitorDelay-waited, 0))
			wantEqual(t, "nodes", f.nodesOf("acquire"), "aaab")
			attempts := f.received("acquire")
			wantEqual(t, "request ID", attempts[3].RequestID, attempts[1].RequestID)
		})
	}
}

func TestLeaderNoticesCauseNoRenewalAndOnlyANewLeaderMovesCalls(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := f.holdWithMonitor(c)
		f.startWaiters(c, 1)
		advance(time.Second)
		f.stream().send("leader", object{"leader": nil})
		f.electLeader("a")
		wantEqual(t, "nodes", f.nodesOf("acquire"), "aaa")
		f.electLeader("c")
		wantEqual(t, "nodes with a new leader", f.nodesOf("acquire"), "aaac")
		advance(time.Second)
		wantEqual(t, "renewals", f.nodesOf("renew"), "a")
		wantErr(t, lock.Release(), nil)
	})
}

func TestNewLeaderBehindGatewaysMovesTheCallsUnlessThereIsOnlyOne(t *testing.T) {
	for nodes, want := range map[string]string{"x y": "xxy", "x": "xx"} {
		simulateNotices(t, func(t *testing.T, f *fakeCluster) {
			f.holdElsewhere()
			f.startWaiters(f.client(Config{}, strings.Fields(nodes)...), 1)
			advance(2 * monitorDelay)
			f.electLeader("b")
			wantEqual(t, "nodes", f.nodesOf("acquire"), want)
		})
	}
}

func TestLateNoticeBehindGatewaysMovesNoCallThatKnowsTheNewLeader(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		f.holdElsewhere()
		f.startWaiters(f.client(Config{}, "x", "y"), 1)
		advance(2 * monitorDelay)
		f.change(func(s *fakeState) { s.leader = "http://b" })
		advance(2 * longPoll)
		before := f.nodesOf("acquire")
		f.electLeader("b")
		wantEqual(t, "nodes", f.nodesOf("acquire"), before)
	})
}

func TestMonitorLeavesTheNodeThatGetsTheCalls(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		lock := f.holdWithMonitor(f.client(Config{}, "a"))
		node := f.stream().node
		f.electLeader(node)
		advance(4 * time.Second)
		wantEqual(t, "node at first", f.stream().node, node)
		advance(30 * time.Second)
		wantEqual(t, "has stayed", f.stream().node == node, false)
		wantErr(t, lock.Release(), nil)
	})
}

func TestMonitorLeavesALeaderlessNodeOnlyIfAnotherWorks(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{IgnoreMembers: true}, "a", "b", "c")
		lock := f.holdWithMonitor(c)
		first := f.stream()
		first.send("leader", object{"leader": nil})
		advance(time.Minute)
		wantEqual(t, "stream without calls", f.stream(), first)
		_, err := c.TryAcquire(t.Context(), "lock")
		wantErr(t, err, ErrHeld)
		advance(3*time.Second + noticeBackoffFirst)
		wantEqual(t, "has stayed", f.stream().node == first.node, false)
		wantErr(t, lock.Release(), nil)
	})
}

func TestMonitorAvoidsTheNodeOfTheCallsAfterAllOthersHaveFailed(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		f.fail(http.StatusBadGateway, "", func(r fakeRequest) bool { return r.node != "a" })
		lock := f.holdWithMonitor(f.client(Config{}, "a"))
		advance(30 * time.Second)
		f.heal()
		advance(noticeBackoffLast)
		wantEqual(t, "is at the leader", f.stream().node == "a", false)
		wantErr(t, lock.Release(), nil)
	})
}

func TestStreamGivesItsSlotAtAFullGatewayToARenewal(t *testing.T) {
	for name, status := range map[string]int{"rejecting": http.StatusServiceUnavailable, "queuing": 0} {
		for _, ttl := range []time.Duration{3 * time.Second, day} {
			t.Run(fmt.Sprint(name, " ", ttl), func(t *testing.T) {
				simulateNotices(t, func(t *testing.T, f *fakeCluster) {
					f.fail(status, "", func(fakeRequest) bool {
						return slices.ContainsFunc(f.state().streams, func(s *fakeStream) bool { return s.ctx.Err() == nil })
					})
					lock := acquire(t, f.client(Config{}, "gateway"), TTL(ttl))
					advance(6 * time.Second)
					wantErr(t, lock.Err(), nil)
					wantEqual(t, "open streams", len(f.openStreams()), 0)
					// The full gateway may have looked like an outage, whose end must not bring the stream back.
					advance(54 * time.Second)
					wantEqual(t, "streams in the first minute", len(f.received("notices")), 1)
					f.heal()
					advance(3*time.Minute + 6*time.Second)
					f.stream()
					wantErr(t, lock.Release(), nil)
				})
			})
		}
	}
}

func TestStreamStaysIfItCannotBeWhyARenewalFails(t *testing.T) {
	isCall := func(r fakeRequest) bool { return !r.isStream() }
	renewFor := func(duration time.Duration, s *fakeStream) {
		s.send("renew", object{"tokens": []int64{1}})
		advance(duration)
	}
	tests := map[string]func(*fakeCluster, *Client, *fakeStream){
		"an ordinary election": func(f *fakeCluster, _ *Client, s *fakeStream) {
			f.fail(http.StatusServiceUnavailable, "no_leader", isCall)
			renewFor(2900*time.Millisecond, s)
		},
		"a long election": func(f *fakeCluster, _ *Client, s *fakeStream) {
			f.fail(http.StatusServiceUnavailable, "no_leader", isCall)
			s.send("leader", object{"leader": nil})
			renewFor(10*time.Second, s)
		},
		"a frozen leader": func(f *fakeCluster, _ *Client, s *fakeStream) {
			f.fail(0, "", isCall) // The followers forward calls to it.
			renewFor(time.Second, s)
			s.send("leader", object{"leader": nil})
			f.change(func(state *fakeState) {
				state.fault = func(r fakeRequest) (int, object, bool) {
					if r.node == "a" {
						return 0, nil, true
					}
					return http.StatusServiceUnavailable, problem("no_leader", ""), f.state().leader == "http://a"
				}
			})
			advance(1500 * time.Millisecond)
			f.electLeader(s.node)
			advance(2 * time.Second)
		},
		"other endpoints": func(f *fakeCluster, _ *Client, s *fakeStream) {
			// The stream's node can fail only the second attempt, which comes after two seconds.
			f.change(func(state *fakeState) {
				state.fault = func(r fakeRequest) (int, object, bool) {
					if r.node == s.node {
						return http.StatusBadGateway, problem("", ""), len(f.received("renew")) <= 3
					}
					return 0, nil, true
				}
			})
			renewFor(4500*time.Millisecond, s)
		},
		"a silent node": func(f *fakeCluster, c *Client, s *fakeStream) {
			s.send("heartbeat", nil)
			s.isFrozen.Store(true)
			advance(2 * time.Second)
			f.fail(http.StatusBadGateway, "", isCall)
			c.transport.monitor.hints.adviseAll()
			advance(5 * time.Second)
		},
		"another kind of call": func(f *fakeCluster, c *Client, _ *fakeStream) {
			f.fail(http.StatusBadGateway, "", isCall)
			_, err := c.Inspect(f.t.Context(), "lock")
			wantErr(f.t, err, ErrUnavailable)
		},
	}
	for name, disturb := range tests {
		t.Run(name, func(t *testing.T) {
			simulateNotices(t, func(t *testing.T, f *fakeCluster) {
				c := f.client(Config{}, "a")
				lock := f.holdWithMonitor(c)
				stream := f.stream()
				disturb(f, c, stream)
				f.heal()
				advance(500 * time.Millisecond)
				wantEqual(t, "stream", f.stream(), stream)
				wantErr(t, lock.Release(), nil)
			})
		})
	}
}

func TestBlockedStreamCausesFewRequestsAndNoHarm(t *testing.T) {
	tests := []struct {
		status      int
		code        string
		requestsMax int
	}{{404, "not_found", 5}, {403, "", 5}, {200, "", 5}, {503, "overloaded", 5}, {502, "", 11}, {0, "buffered", 11}}
	for _, test := range tests {
		simulateNotices(t, func(t *testing.T, f *fakeCluster) {
			f.fail(test.status, test.code, fakeRequest.isStream)
			lock := acquire(t, f.client(Config{}, "a"))
			advance(time.Minute)
			wantEqual(t, "has retried within a minute", len(f.received("notices")) > 1, test.requestsMax > 5)
			advance(noticeBackoffLast)
			requests := len(f.received("notices"))
			wantEqual(t, fmt.Sprint(requests, " requests are few"), requests >= 2 && requests <= test.requestsMax, true)
			wantErr(t, lock.Release(), nil)
			wantEqual(t, "other nodes with calls", strings.Trim(f.nodesOf("renew"), "a"), "")
			wantEqual(t, "log", string(f.state().log), "")
		})
	}
}

func TestMonitorReconnectsUnlessItWasShed(t *testing.T) {
	for reason, want := range map[string]int{"stopping": 1, "overloaded": 0} {
		simulateStreams(t, func(t *testing.T, f *fakeCluster) {
			lock := f.holdWithMonitor(f.client(Config{}, "a"))
			f.stream().send("dropped", object{"reason": reason})
			advance(noticeBackoffFirst + time.Second)
			wantEqual(t, "open streams", len(f.openStreams()), want)
			wantEqual(t, "renewals", len(f.received("renew")), 1+want)
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestEndOfAnOutageIsLoggedWithoutAFurtherCall(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b", "c")
		for outages := 1; outages <= 2; outages++ {
			f.fail(http.StatusServiceUnavailable, "no_leader", always)
			_, err := c.Inspect(t.Context(), "lock")
			wantErr(t, err, ErrUnavailable)
			f.heal()
			advance(outageAfter)
			wantEqual(t, "starts", strings.Count(string(f.state().log), "the cluster is unavailable"), outages)
			wantEqual(t, "ends", strings.Count(string(f.state().log), "the cluster is available again"), outages)
		}
		advance(time.Hour)
		wantEqual(t, "health checks", len(f.received("readyz")), 2)
	})
}

func TestFrozenMinorityAndSeparateFailuresAreNoOutage(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.holdElsewhere()
		f.startWaiters(f.client(Config{}, "a", "b", "c", "d", "e"), 1)
		advance(time.Second)
		f.fail(0, "", func(r fakeRequest) bool { return r.node < "c" })
		f.startWaiters(f.client(Config{}, "a", "b", "c", "d", "e"), 1) // This one hedges later.
		advance(20 * time.Second)

		c := f.client(Config{Timeout: time.Second}, "down")
		for range 2 {
			_, err := c.Inspect(t.Context(), "lock")
			wantErr(t, err, ErrUnavailable)
			advance(10 * time.Second)
		}
		wantEqual(t, "log", string(f.state().log), "")
	})
}

func TestClientThatOnlyWatchesLearnsNewMembers(t *testing.T) {
	simulateNotices(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		startWatcher(c.Watch(t.Context(), "lock"))
		f.stream().sync()
		f.change(func(s *fakeState) { s.members += ",http://d" })
		advance(time.Minute)
		wantEqual(t, "endpoints", c.transport.router.endpointCount(), 4)
	})
}

func TestStreamAtANodeOfAnotherClusterCostsNoLock(t *testing.T) {
	for _, action := range []string{"notices", "events"} {
		simulateStreams(t, func(t *testing.T, f *fakeCluster) {
			f.change(func(s *fakeState) { s.members, s.leader = "http://a,http://b", "http://b" })
			c := f.client(Config{}, "a")
			lock := acquire(t, c)
			f.change(func(s *fakeState) { s.foreignNode, s.servesStreams = "a", action == "notices" })
			if action == "events" {
				advance(2 * monitorDelay) // The monitor gives up.
				f.change(func(s *fakeState) { s.servesStreams = true })
				startWatcher(c.Watch(t.Context(), "lock"))
			}
			advance(30 * time.Second)
			wantText(t, f.nodesOf(action), "a")
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestClientThatOnlyReadsStreamsFollowsAReplacedCluster(t *testing.T) {
	for _, hasListener := range []bool{true, false} {
		simulateNotices(t, func(t *testing.T, f *fakeCluster) {
			if hasListener {
				f.client(new(eventLog).config(), "a")
			} else {
				startWatcher(f.client(Config{}, "a").Watch(t.Context(), "lock"))
			}
			stream := f.stream()
			f.change(func(s *fakeState) { s.id = "second" })
			stream.end()
			advance(time.Minute)
			wantEqual(t, "cluster", f.stream().header.Get("Holdfast-Cluster"), "second")
		})
	}
}
