package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func (w *scriptedWorker) partitions(c *Client, opts ...Option) <-chan error {
	opts = append([]Option{TTL(workerTTL), OnError(w.errs.add)}, opts...)
	return inBackground(func() error { return c.Partitions(w.ctx, "group", Count(2), w.work, opts...) })
}

func (w *scriptedWorker) assign(assignments ...assignment) {
	w.script(func() { w.assigned = assignments })
}

func granted(token int64, action string) assignment {
	return assignment{Partition: "1", Token: token, Action: action, ValidForMs: toMillis(workerTTL)}
}

// runningPartition starts a worker, and returns its work on partition 1 with token 7.
func (w *scriptedWorker) runningPartition(opts ...Option) (*workCall, <-chan error) {
	w.assign(granted(7, "run"))
	ended := w.partitions(w.client(Config{}, "a"), opts...)
	w.wantStarts(1)
	return w.starts.all()[0], ended
}

func (w *scriptedWorker) lastBeat() heartbeatBody {
	return decode[heartbeatBody](last(w.received("heartbeat")))
}

func (w *scriptedWorker) wantTokens(want string) {
	w.t.Helper()
	beat := w.lastBeat()
	wantEqual(w.t, "tokens", fmt.Sprint("running ", beat.Running, ", stopped ", beat.Stopped), want)
}

func TestPartitionIsHandedOverOnlyAfterItsWorkHasReturned(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		call, _ := w.runningPartition()
		wantEqual(t, "lock", fmt.Sprint(call.lock.Name(), " ", call.lock.PartitionNumber()), "group/partitions/1 1")
		wantText(t, call.lock.Release().Error(), "does not apply to a partition")
		advance(time.Minute)
		wantErr(t, call.ctx.Err(), nil)

		w.assign(granted(7, "stop"))
		advance(time.Second)
		w.assign(granted(7, "run")) // A stop is final.
		advance(time.Minute)
		wantErr(t, context.Cause(call.ctx), ErrMoved)
		w.wantTokens("running [7], stopped []")
		wantEqual(t, "hung", len(w.lastBeat().Hung), 0)
		call.results <- call.ctx.Err()
		advance(50 * time.Millisecond)
		w.wantTokens("running [], stopped [7]")
		advance(time.Second)
		w.wantTokens("running [], stopped []")
		w.wantErrs()

		// A delayed copy of the heartbeat that stopped the token could release it under new work.
		w.assign(granted(7, "run"), assignment{Partition: "0", Token: 8, Action: "run", ValidForMs: 100})
		advance(2 * time.Second)
		w.wantTokens("running [], stopped [7 8]")
		w.wantStarts(1)
	})
}

func TestWorkerLeavesWhenAllWorkHasReturned(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		call, ended := w.runningPartition()
		w.stop()
		advance(50 * time.Millisecond)
		wantEqual(t, "leaving", w.lastBeat().IsLeaving, true)
		advance(time.Minute)
		wantEqual(t, "closed sessions", len(w.received("withdraw")), 0)
		w.wantTokens("running [7], stopped []")
		call.results <- errors.Join(call.ctx.Err(), errWork)
		wantErr(t, <-ended, context.Canceled)
		wantEqual(t, "closed session", w.received("withdraw")[0].RequestID, "s-1")
		w.wantErrs(errWork)
	})
}

func TestPartitionStopsBeforeItsDeadlineWithoutBeingPolled(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		call, _ := w.runningPartition()
		derived, cancel := context.WithCancel(call.ctx)
		defer cancel()
		w.respondWith(0, "", always)
		<-derived.Done()
		wantEqual(t, "work's time", time.Since(call.at), workerTTL-500*time.Millisecond)
		wantErr(t, context.Cause(derived), ErrLost)

		// The work hangs, so its session stays open, and its partition is not started again.
		w.assign(granted(9, "run"))
		w.respondNormally()
		advance(time.Minute)
		w.wantErrs(ErrLost)
		w.wantStarts(1)
		w.wantTokens("running [], stopped []")
		wantEqual(t, "session and hung work", fmt.Sprint(w.lastBeat().Session, w.lastBeat().Hung), "s-2[1]")
		wantEqual(t, "closed sessions", len(w.received("withdraw")), 0)

		call.results <- nil
		advance(2 * time.Second)
		w.wantTokens("running [9], stopped []")
		wantEqual(t, "hung", len(w.lastBeat().Hung), 0)
		wantEqual(t, "closed session", w.received("withdraw")[0].RequestID, "s-1")
	})
}

func TestPartitionIsLost(t *testing.T) {
	for name, test := range map[string]struct {
		endedBy string
		cause   func(*scriptedWorker)
	}{
		"if it is not listed": {"", func(w *scriptedWorker) { w.assign() }},
		"if it is revoked": {"revoked", func(w *scriptedWorker) {
			w.assign(assignment{Partition: "1", Token: 7, Action: "stop", Reason: "revoked"})
		}},
		"at its hold limit": {"max_hold", func(w *scriptedWorker) {
			w.assign(assignment{Partition: "1", Token: 7, Action: "run"})
			advance(workerTTL)
		}},
		"with its session": {"", func(w *scriptedWorker) {
			w.respondWith(http.StatusGone, "session_ended", func(r fakeRequest) bool { return decode[heartbeatBody](r).Session == "s-1" })
		}},
		"with its cluster": {"", func(w *scriptedWorker) { w.change(func(s *fakeState) { s.id = "second" }) }},
		"in a suspension":  {"", func(w *scriptedWorker) { w.change(func(s *fakeState) { s.suspended = time.Minute }) }},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				call, _ := w.runningPartition(MaxHold(time.Hour))
				test.cause(w)
				advance(2 * time.Second)
				loss := new(LostError)
				wantEqual(t, "lost", errors.As(context.Cause(call.ctx), &loss), true)
				wantEqual(t, "ended by", loss.EndedBy, test.endedBy)
				w.wantErrs(ErrLost)
			})
		})
	}
}

func TestRevokedWorkHangsOnlyAfterItsGrantHasEnded(t *testing.T) {
	for name, test := range map[string]struct{ revoke, endGrant func(*scriptedWorker) }{
		"partition": {
			revoke: func(w *scriptedWorker) {
				revoked := granted(7, "stop")
				revoked.Reason, revoked.RevocationReason = "revoked", "bad release"
				w.assign(revoked)
			},
			endGrant: func(w *scriptedWorker) { w.assign() },
		},
		"session": {
			revoke: func(w *scriptedWorker) {
				revoked := problem("session_ended", "")
				revoked["revoked"], revoked["detail"] = true, "session s-1 was revoked (bad release)"
				w.script(func() {
					w.intercept = func(r fakeRequest) (int, object, bool) {
						return http.StatusGone, revoked, decode[heartbeatBody](r).Session == "s-1"
					}
				})
			},
			endGrant: func(*scriptedWorker) { advance(workerTTL) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				call, _ := w.runningPartition()
				test.revoke(w)
				advance(workerTTL - 2*time.Second)
				wantText(t, context.Cause(call.ctx).Error(), "was revoked (bad release)")
				wantEqual(t, "hung within its lease", len(w.lastBeat().Hung), 0)
				test.endGrant(w)
				advance(3 * time.Second)
				wantEqual(t, "hung afterwards", len(w.lastBeat().Hung), 1)
			})
		})
	}
}

func TestHeartbeatsAreRenewals(t *testing.T) {
	var silent atomic.Int32
	for name, fault := range map[string]func(fakeRequest) (int, object, bool){
		"three silent attempts in a row": func(fakeRequest) (int, object, bool) { return 0, problem("", ""), silent.Add(1)%4 != 0 },
		"responses that are all late": func(fakeRequest) (int, object, bool) {
			time.Sleep(3 * time.Second)
			return 0, problem("", ""), false
		},
		"a gateway that throttles the client's waiters": func(r fakeRequest) (int, object, bool) {
			return http.StatusTooManyRequests, problem("", ""), r.action == "acquire"
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
				call, _ := w.runningPartition()
				w.change(func(s *fakeState) { s.retryAfter, w.intercept = "60", fault })
				if strings.Contains(name, "waiters") {
					inBackground(func() error { return call.lock.client.WithLock(w.ctx, "other", succeed) })
				}
				advance(time.Minute)
				wantErr(t, call.ctx.Err(), nil)
			})
		})
	}
}

func TestHeartbeatsHaveAReservedConnection(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		call, _ := w.runningPartition()
		w.respondWith(0, "", func(r fakeRequest) bool { return r.action == "acquire" })
		w.change(func(s *fakeState) {
			s.connect = func(context.Context, string) error { return errors.New("no such host") }
		})
		inBackground(func() error { return call.lock.client.WithLock(w.ctx, "other", succeed) })
		advance(time.Minute)
		wantErr(t, call.ctx.Err(), nil)
	})
}

func TestBlockedOnErrorCostsNoPartition(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		call, _ := w.runningPartition(OnError(func(error) { <-w.ctx.Done() }))
		call.results <- errWork
		w.respondWith(http.StatusForbidden, "forbidden", always)
		advance(3 * time.Second)
		w.respondNormally()
		advance(time.Minute)
		wantErr(t, last(w.starts.all()).ctx.Err(), nil)
		w.wantStarts(2)
	})
}

func TestFailuresAreCountedAndRestartedWithABackoff(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		w.runningPartition()
		for i, step := range []struct {
			lasts time.Duration
			err   error
			count int
			delay time.Duration
		}{
			{0, errWork, 1, time.Second},
			{0, errWork, 2, 2 * time.Second},
			{35 * time.Second, errWork, 3, time.Second}, // A slow failure counts, but needs no backoff.
			{0, errWork, 4, 8 * time.Second},
			{0, errWork, 5, 16 * time.Second},
			{0, errWork, 6, 32 * time.Second},
			{0, errWork, 7, 32 * time.Second},
			{4 * time.Minute, errors.New(""), 1, time.Second},
			{0, nil, 0, time.Second},
		} {
			advance(step.lasts)
			call := w.starts.all()[i]
			call.results <- step.err
			advance(step.delay - time.Millisecond)
			wantErr(t, call.ctx.Err(), context.Canceled)
			w.wantStarts(i + 1)
			advance(time.Millisecond)
			wantEqual(t, "token", w.starts.all()[i+1].lock.Token(), 7)
			if step.err == nil {
				advance(time.Second)
				wantEqual(t, "failures", len(w.lastBeat().Failures), 0)
			} else {
				got := w.lastBeat().Failures[0]
				wantEqual(t, "failure", fmt.Sprint(got.Count, got.Lasted.duration(), got.Cause != ""), fmt.Sprint(step.count, step.lasts, true))
			}
		}
		wantEqual(t, "reports", len(w.errs.all()), 8)
	})
}

func TestHeartbeatListsOnlyTheLatestFailures(t *testing.T) {
	simulateWorker(t, func(t *testing.T, w *scriptedWorker) {
		var beats atomic.Int32
		w.intercept = func(r fakeRequest) (int, object, bool) {
			rejection := object{"partition": fmt.Sprint(beats.Add(1)), "code": "quota_exceeded", "detail": "too many locks"}
			return http.StatusOK, object{
				"session": "s-1", "validForMs": 10_000, "askInMs": 1000, "errors": []object{rejection}, "warnings": []string{"the lists differ"},
			}, r.action == "heartbeat"
		}
		w.partitions(w.client(Config{}, "a"))
		advance(2 * time.Minute)
		failures := w.lastBeat().Failures
		wantEqual(t, "failures", len(failures), failuresMax)
		wantEqual(t, "latest", failures[0], failure{Partition: fmt.Sprint(beats.Load() - 1), Cause: "too many locks", Count: 1, Ago: 1000})
		wantEqual(t, "code", asAPIError(w.errs.all()[0]).Code, "quota_exceeded")
		wantEqual(t, "warnings", strings.Count(string(w.state().log), "the lists differ"), 1)
	})
}

// testPartitions lets the work of one worker fail until the other has all partitions.
func testPartitions(t *testing.T, c *Client) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	names := Names("eu", "us/east")
	failures, started, ended := make(chan error, 1000), make(chan string, 1000), make(chan error, 2)
	go func() {
		ended <- c.Partitions(ctx, "billing/regions", names, func(context.Context, *Lock) error {
			return errors.New("\ufeff\xff\n" + strings.Repeat("😀", 300))
		}, RetryDelay(300*time.Millisecond), OnError(func(err error) { failures <- err }))
	}()
	wantText(t, (<-failures).Error(), "😀")
	go func() {
		ended <- c.Partitions(ctx, "billing/regions", names, func(ctx context.Context, lock *Lock) error {
			started <- lock.Partition()
			return untilStopped(ctx, lock)
		}, MaxPartitions(2), MaxHold(time.Hour), LockDelay(time.Hour), HealthyAfter(time.Hour))
	}()
	for seen := map[string]bool{}; !seen["eu"] || !seen["us/east"]; {
		select {
		case partition := <-started:
			seen[partition] = true
		case err := <-ended:
			t.Fatal(err)
		}
	}
	cancel()
	wantErr(t, <-ended, context.Canceled)
	wantErr(t, <-ended, context.Canceled)
	info, err := c.Inspect(t.Context(), "billing/regions/partitions/eu")
	wantErr(t, err, nil)
	wantEqual(t, "holders", len(info.Holders), 0)
	wantText(t, c.Partitions(t.Context(), "billing/regions", Names("eu", "eu"), succeed).Error(), "invalid_request")
}
