package holdfast

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func at(node string) func(fakeRequest) bool {
	return func(r fakeRequest) bool { return r.node == node }
}

// nodesOf lists the nodes that received the requests with this action.
func (f *fakeCluster) nodesOf(action string) (nodes string) {
	for _, r := range f.received(action) {
		nodes += r.node
	}
	return nodes
}

func TestFailover(t *testing.T) {
	faults := map[string]int{"no_leader": 503, "wrong_cluster": 421, "unauthenticated": 401, "silence": 0, "": 429}
	for code, status := range faults {
		t.Run(code, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fakeCluster) {
				f.fail(status, code, at("a"))
				wantErr(t, f.client(Config{}, "a", "b", "c").WithLock(t.Context(), "lock", succeed), nil)
				wantEqual(t, "nodes", f.nodesOf("acquire")+f.nodesOf("release"), "abb")
				attempts := f.received("acquire")
				wantEqual(t, "request ID of the retry", attempts[1].RequestID, attempts[0].RequestID)
			})
		})
	}
}

func TestShortLeaseSurvivesASilentNode(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a", "b"), TTL(time.Second))
		f.fail(0, "", at("a"))
		time.Sleep(5 * time.Second)
		wantErr(t, lock.Release(), nil)
	})
}

func TestLeaseSurvivesASlowCluster(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a", "b", "c"))
		f.fail(0, "", func(fakeRequest) bool { time.Sleep(5 * time.Second); return false })
		time.Sleep(2 * time.Minute)
		wantErr(t, lock.Release(), nil)
	})
}

func TestLeaseSurvivesSilentAttemptsInARow(t *testing.T) {
	for _, nodes := range []string{"a", "a b c d e"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			lock := acquire(t, f.client(Config{}, strings.Fields(nodes)...), TTL(10*time.Second))
			f.fail(0, "", func(fakeRequest) bool { return len(f.received("renew")) <= 4 })
			time.Sleep(time.Minute)
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestCallInAnOutageOccupiesFewConnections(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(0, "", always)
		f.startWaiters(f.client(Config{}, "a"), 1)
		time.Sleep(time.Minute + time.Millisecond)
		wantEqual(t, "open connections", f.openConnections(), openAttemptsMax)
	})
}

// startWaiters makes calls that wait for the lock until the client is closed.
func (f *fakeCluster) startWaiters(c *Client, count int) {
	for range count {
		go func() { _ = c.WithLock(context.Background(), "lock", succeed) }()
	}
	synctest.Wait()
}

func (f *fakeCluster) openConnections() (count int) {
	for _, conn := range f.state().conns {
		if conn.SetWriteDeadline(time.Time{}) == nil {
			count++
		}
	}
	return count
}

func refuse(context.Context) error { return errors.New("refused") }

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (f *fakeCluster) failToConnect(failing string, fail func(context.Context) error) {
	f.change(func(s *fakeState) {
		s.connect = func(ctx context.Context, step string) error {
			if step == failing {
				return fail(ctx)
			}
			return nil
		}
	})
}

func TestRenewalsKeepTheOnlyConnection(t *testing.T) {
	for _, fail := range []func(context.Context) error{refuse, hang} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a", "b", "c", "d", "e")
			lock := acquire(t, c, TTL(2*time.Second))
			f.failToConnect("dial", fail)
			f.startWaiters(c, 3)
			time.Sleep(10 * time.Second) // The release interrupts a renewal.
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestLateRenewalKeepsTheOnlyConnection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"), TTL(6*time.Second))
		f.failToConnect("dial", hang)
		f.fail(0, "", func(fakeRequest) bool {
			time.Sleep(time.Second) // The next attempt is waiting for a connection by then.
			return false
		})
		time.Sleep(20*time.Minute + 1200*time.Millisecond) // Each renewal is a race.
		wantErr(t, lock.Err(), nil)
		wantErr(t, lock.Release(), nil)
	})
}

func TestRenewalReturnsToAnOldConnection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		lock := acquire(t, f.client(Config{}, "a"))
		f.failToConnect("dial", hang)
		f.fail(http.StatusBadGateway, "", func(fakeRequest) bool { return len(f.received("renew")) == 1 })
		time.Sleep(time.Minute)
		wantErr(t, lock.Release(), nil)
	})
}

func TestAddressesOutlastADNSOutage(t *testing.T) {
	for _, fail := range []func(context.Context) error{refuse, hang} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			lock := acquire(t, f.client(Config{}, "a"), TTL(5*time.Second))
			f.failToConnect("lookup", fail)
			f.state().conns[0].Close()
			time.Sleep(time.Minute)
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestSlowHandshakeIsNotAbandoned(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.failToConnect("dial", func(ctx context.Context) error { sleep(ctx, 5*time.Second); return ctx.Err() })
		wantErr(t, f.client(Config{}, "a").WithLock(t.Context(), "lock", succeed, MaxWait(0)), nil)
	})
}

func TestOneSilentRequestReplacesOneConnection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		defer acquire(t, f.client(Config{}, "a"), TTL(time.Hour)).Release() //nolint:errcheck // The lock only makes the others wait.
		c := f.client(Config{}, "a")
		for range 20 {
			f.startWaiters(c, 1)
			time.Sleep(time.Millisecond)
		}
		before := len(f.state().conns)
		var hasHung atomic.Bool
		f.fail(0, "", func(fakeRequest) bool { return !hasHung.Swap(true) })
		time.Sleep(15 * time.Second)
		wantEqual(t, "new connections", len(f.state().conns)-before, 1)
	})
}

func TestStarvedProcessPrefersASuspectConnectionToADial(t *testing.T) {
	for lag, want := range map[time.Duration]int{0: 2, starvedLag: 1} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			lock := acquire(t, c)
			starve(c, lag)
			c.transport.router.pools[0].doubt(route{isPooled: true}, false)
			wantErr(t, lock.Release(), nil)
			wantEqual(t, "connections", len(f.state().conns), want)
		})
	}
}

func TestStarvedRenewalUsesItsSlowDialAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		const ttl = 12 * time.Second
		c := f.client(Config{}, "a", "b", "c", "d", "e")
		lock := acquire(t, c, TTL(ttl))
		starve(c, ttl/6)
		f.delayDials(2 * ttl / 6)
		f.state().conns[0].Close()
		advance(ttl)
		wantErr(t, lock.Release(), nil)
	})
}

func TestShortDeadlineSaysNothingAboutANode(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		f.fail(0, "", func(fakeRequest) bool { time.Sleep(time.Second); return false })
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
		defer cancel()
		_, err := c.Inspect(ctx, "lock")
		wantErr(t, err, context.DeadlineExceeded)
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "nodes", f.nodesOf("acquire"), "a")
	})
}

// limitRate lets five requests a second pass, and counts the others.
func (f *fakeCluster) limitRate() (rejected *atomic.Int32) {
	var mu sync.Mutex
	var next time.Time
	rejected = new(atomic.Int32)
	f.fail(http.StatusTooManyRequests, "", func(fakeRequest) bool {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().Before(next) {
			rejected.Add(1)
			return true
		}
		next = time.Now().Add(200 * time.Millisecond)
		return false
	})
	return rejected
}

func TestWaitersYieldToRenewalsAtARateLimit(t *testing.T) {
	for _, retryAfter := range []string{"", "1", "30"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			lock := acquire(t, c, TTL(5*time.Second))
			f.change(func(s *fakeState) { s.retryAfter = retryAfter })
			rejected := f.limitRate()
			f.startWaiters(c, 100)
			time.Sleep(20 * time.Second)
			wantErr(t, lock.Err(), nil)
			wantEqual(t, "fewer than three rejections per waiter", rejected.Load() < 300, true)
			f.heal()
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestRetryAfterPausesTheWholeClient(t *testing.T) {
	const inSevenSeconds = "Sat, 01 Jan 2000 00:00:07 GMT"
	tests := []struct {
		code, retryAfter string
		want             time.Duration
	}{{"", "7", 7 * time.Second}, {"", inSevenSeconds, 7 * time.Second}, {"", "9999", time.Minute}, {"disk_low", "30", time.Second}}
	for _, test := range tests {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c, began := f.client(Config{}, "a"), time.Now()
			f.change(func(s *fakeState) { s.retryAfter = test.retryAfter })
			f.fail(http.StatusServiceUnavailable, test.code, always)
			f.startWaiters(c, 1)
			f.heal()
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			_, err := c.Inspect(ctx, "lock")
			wantText(t, err.Error(), "the client is backing off")
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
			wantEqual(t, "pause", time.Since(began).Truncate(time.Second), test.want)
		})
	}
}

func TestWithdrawalDoesNotWaitForAPause(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		f.change(func(s *fakeState) { s.retryAfter = "60" })
		f.fail(http.StatusTooManyRequests, "", func(fakeRequest) bool { return len(f.received("withdraw")) < 2 })
		f.startWaiters(c, 1)
		wantErr(t, c.Close(), nil)
		wantEqual(t, "withdrawals, of which the first is rejected", len(f.received("withdraw")), 2)
	})
}

func TestWithdrawalWaitsBrieflyAfterARejectedRenewal(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		acquire(t, c, TTL(time.Hour))
		f.change(func(s *fakeState) { s.retryAfter = "60" })
		f.fail(http.StatusTooManyRequests, "", func(r fakeRequest) bool { return r.action == "renew" })
		time.Sleep(15*time.Minute - time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := c.Acquire(ctx, "lock")
		wantErr(t, err, context.DeadlineExceeded)
		time.Sleep(time.Second)
		wantEqual(t, "withdrawals right after the rejection", len(f.received("withdraw")), 0)
		time.Sleep(2 * time.Second)
		wantEqual(t, "withdrawals", len(f.received("withdraw")), 1)
	})
}

func TestWithdrawalsYieldToRenewalsAtARateLimit(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c, TTL(2*time.Second))
		ctx, cancel := context.WithCancel(t.Context())
		for range 100 {
			inBackground(func() error { return c.WithLock(ctx, "lock", succeed) })
		}
		rejected := f.limitRate()
		cancel()
		time.Sleep(20 * time.Second)
		wantErr(t, lock.Err(), nil)
		wantEqual(t, "fewer than three rejections per withdrawal", rejected.Load() < 300, true)
		f.heal()
		wantErr(t, lock.Release(), nil)
	})
}

func TestErrorNamesAProxyThatChangesSlashes(t *testing.T) {
	for code, want := range map[string]string{"not_found": "a proxy in front of the node has decoded the %2F", "": "a proxy may have rejected the %2F"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			c := f.client(Config{}, "a")
			f.fail(http.StatusNotFound, code, always)
			_, err := c.Inspect(t.Context(), "orders/17")
			wantText(t, err.Error(), want)
			_, err = c.Inspect(t.Context(), "orders%2F17")
			wantEqual(t, "blames a proxy without a slash", strings.Contains(err.Error(), "proxy"), false)
		})
	}
}

func TestHeaders(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		config := Config{Headers: Headers{"authorization": "Basic secret", "User-Agent": "billing"}}
		wantErr(t, f.client(config, "a").WithLock(t.Context(), "lock", succeed), nil)
		for _, r := range f.state().requests {
			wantEqual(t, "headers", fmt.Sprint(r.header["Authorization"], r.header["User-Agent"]), "[Basic secret] [billing]")
		}
		encoded, err := json.Marshal(config)
		wantErr(t, err, nil)
		printed := fmt.Sprintf("%v %+v %#v %s", config, &config, config, encoded)
		wantText(t, printed, "authorization")
		wantEqual(t, "prints a value", strings.Contains(printed, "secret"), false)
	})
}

func TestKeyFunc(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var key atomic.Value
		key.Store("hf_a\r\nInjected: line")
		c := f.client(Config{KeyFunc: func(context.Context) (string, error) { return key.Load().(string), nil }}, "a")
		_, err := c.TryAcquire(t.Context(), "lock")
		wantText(t, err.Error(), "KeyFunc returned no valid key")
		wantEqual(t, "requests", len(f.state().requests), 0)

		key.Store("hf_first")
		lock := acquire(t, c)
		key.Store("")
		time.Sleep(time.Minute)
		wantEqual(t, "key while the function fails", f.received("renew")[0].key, "Bearer hf_first")
		wantText(t, string(f.state().log), "the previous one stays in use")
		key.Store("hf_second")
		wantErr(t, lock.Release(), nil)
		wantEqual(t, "key", f.received("release")[0].key, "Bearer hf_second")
	})
}

func TestBlockedKeyFuncDoesNotStallRenewals(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var hasReturned atomic.Bool
		c := f.client(Config{KeyFunc: func(context.Context) (string, error) {
			if hasReturned.Swap(true) {
				<-t.Context().Done()
			}
			return "hf_key", nil
		}}, "a")
		lock := acquire(t, c, TTL(time.Second))
		time.Sleep(time.Minute)
		wantErr(t, lock.Release(), nil)
		wantText(t, string(f.state().log), "it did not return within")
	})
}

func TestRequestsShareAHungCallOfKeyFunc(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var key atomic.Value
		var hung atomic.Int32
		c := f.client(Config{KeyFunc: func(context.Context) (string, error) {
			current := key.Load().(string)
			if current == "" {
				hung.Add(1)
				<-t.Context().Done()
			}
			return current, nil
		}}, "a")
		key.Store("hf_first")
		lock := acquire(t, c, TTL(time.Second))
		key.Store("")
		time.Sleep(5 * time.Minute)
		wantEqual(t, "fewer than 40 hung calls for 1,200 renewals", hung.Load() < 40, true)

		key.Store("hf_second")
		time.Sleep(attemptTimeout)
		wantErr(t, lock.Release(), nil)
		wantEqual(t, "key", f.received("release")[0].key, "Bearer hf_second")
	})
}

func TestOneHungCallOfKeyFuncDoesNotHideANewKey(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var calls atomic.Int32
		lock := acquire(t, f.client(Config{KeyFunc: func(ctx context.Context) (string, error) {
			switch calls.Add(1) {
			case 1:
				return "hf_first", nil
			case 2:
				return "", hang(ctx)
			}
			return "hf_second", nil
		}}, "a"), TTL(5*time.Second))
		f.fail(http.StatusUnauthorized, "unauthenticated", func(r fakeRequest) bool { return r.key != "Bearer hf_second" })
		time.Sleep(time.Minute)
		wantErr(t, lock.Release(), nil)
	})
}

func TestSlowKeyFuncFinishesAfterItsRequest(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var key atomic.Value
		key.Store("hf_first")
		lock := acquire(t, f.client(Config{KeyFunc: func(ctx context.Context) (string, error) {
			sleep(ctx, 3*time.Second)
			return key.Load().(string), ctx.Err()
		}}, "a"))
		key.Store("hf_second")
		time.Sleep(time.Minute)
		wantErr(t, lock.Release(), nil)
		wantEqual(t, "key", f.received("release")[0].key, "Bearer hf_second")
	})
}

func TestSlowKeyFuncReplacesADeniedKey(t *testing.T) {
	for code, status := range map[string]int{"unauthenticated": http.StatusUnauthorized, "forbidden": http.StatusForbidden} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			var key atomic.Value
			c := f.client(Config{KeyFunc: func(ctx context.Context) (string, error) {
				sleep(ctx, 3*time.Second)
				return key.Load().(string), ctx.Err()
			}}, "a")
			f.fail(status, code, func(r fakeRequest) bool { return r.key != "Bearer "+key.Load().(string) })
			for _, current := range []string{"hf_first", "hf_second"} {
				key.Store(current)
				wantErr(t, acquire(t, c).Release(), nil)
			}
		})
	}
}

func TestKeyFuncThatSignsAKeyEachTimeDoesNotHideADenial(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		var signed atomic.Int32
		c := f.client(Config{KeyFunc: func(context.Context) (string, error) {
			return fmt.Sprint("hf_", signed.Add(1)), nil
		}}, "a")
		f.fail(http.StatusForbidden, "forbidden", func(fakeRequest) bool { return true })
		_, err := c.TryAcquire(t.Context(), "lock")
		wantEqual(t, "code", asAPIError(err).Code, "forbidden")
		wantEqual(t, "requests", len(f.received("acquire")), 2)
	})
}

func TestDenialWaitsForANewKeyUntilTheDeadline(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{Timeout: time.Minute}, "a")
		readAt := time.Now().Add(2 * attemptTimeout)
		c.transport.key = func(ctx context.Context, patience time.Duration) (string, error) {
			sleep(ctx, min(patience, time.Until(readAt)))
			if time.Now().Before(readAt) {
				return "hf_old", nil
			}
			return "hf_new", nil
		}
		f.fail(http.StatusUnauthorized, "unauthenticated", func(r fakeRequest) bool { return r.key != "Bearer hf_new" })
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
	})
}

func TestTLSConfig(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(f.newCertificate("gateway")))
		server := f.state().tls
		server.ClientAuth, server.NextProtos = tls.RequireAnyClientCert, []string{"h2"}
		config := Config{Endpoints: []string{"a:443"}, Timeout: time.Second, TLS: &tls.Config{RootCAs: roots, ServerName: "gateway", NextProtos: []string{"h2"}}}
		wantErr(t, f.client(config).WithLock(t.Context(), "lock", succeed, MaxWait(0)), ErrUnavailable)
		config.TLS.Certificates = server.Certificates
		t.Setenv("HOLDFAST_PRESENT_CLIENT_CERT", "true")
		t.Setenv("HOLDFAST_CLIENT_CERT_FILE", "overridden")
		wantErr(t, f.client(config).WithLock(t.Context(), "lock", succeed, MaxWait(0)), nil)
	})
}

func TestStarvedProcessSleepsDuringATLSHandshakeButNotAfterIt(t *testing.T) {
	for lag, want := range map[time.Duration]time.Duration{starvedLag / 2: 0, 800 * time.Millisecond: 200 * time.Millisecond} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM([]byte(f.newCertificate("a")))
			c, began := f.client(Config{Endpoints: []string{"a:443"}, TLS: &tls.Config{RootCAs: roots}}), time.Now()
			starve(c, lag)
			acquire(t, c)
			wantEqual(t, "time for a handshake and an ordinary call", time.Since(began), want)
		})
	}
}

func TestOneNameWithSeveralAddresses(t *testing.T) {
	for code, status := range map[string]int{"silence": 0, "no_leader": 503} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			lock := acquire(t, f.client(Config{}, "a-b-down"))
			f.fail(status, code, at(f.nodesOf("acquire")))
			time.Sleep(time.Minute)
			wantErr(t, lock.Release(), nil)
		})
	}
}

func TestConnectionsAreReusedUntilTheNodeClosesThem(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "connections", len(f.state().conns), 1)
		f.state().conns[0].Close()
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "nodes", f.nodesOf("acquire"), "aa")
	})
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		for range 3 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
			time.Sleep(time.Minute)
		}
		wantEqual(t, "connections for a call each minute", len(f.state().conns), 1)
		time.Sleep(time.Minute)
		wantErr(t, f.state().conns[0].SetDeadline(time.Time{}), io.ErrClosedPipe)

		// An attempt on the closed connection would be in doubt, and need a withdrawal.
		f.fail(http.StatusLocked, "lock_held", always)
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), ErrHeld)
		wantErr(t, c.Close(), nil)
		wantEqual(t, "withdrawals", len(f.received("withdraw")), 0)
	})
}

func TestUnusedConnectionIsClosedBeforeTheNodeRejectsIt(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.failToConnect("dial", func(ctx context.Context) error { sleep(ctx, time.Second); return ctx.Err() })
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		wantErr(t, f.client(Config{}, "a").WithLock(ctx, "lock", succeed), context.DeadlineExceeded)
		time.Sleep(10 * time.Second)
		wantErr(t, f.state().conns[0].SetDeadline(time.Time{}), nil)
		time.Sleep(40 * time.Second)
		wantErr(t, f.state().conns[0].SetDeadline(time.Time{}), io.ErrClosedPipe)
	})
}

func TestInformationalResponsesAreSkipped(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.sendsHints = true })
		wantErr(t, f.client(Config{}, "a").WithLock(t.Context(), "lock", succeed, MaxWait(0)), nil)
		wantEqual(t, "connections", len(f.state().conns), 1)
	})
}

func TestHostHasNoDefaultPort(t *testing.T) {
	for endpoint, want := range map[string]string{"http://a": "a", "https://a": "a", "http://a:8080": "a:8080", "http://[::1]": "[::1]"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			file := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), f.newCertificate("a"))
			c := f.client(Config{Endpoints: []string{endpoint}, CAFile: file})
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
			wantEqual(t, "host of "+endpoint, f.received("acquire")[0].host, want)
		})
	}
}

func TestOutageNamesItsCauses(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		_, err := f.client(Config{}, "down").TryAcquire(t.Context(), "lock")
		wantErr(t, err, ErrUnavailable)
		wantEqual(t, err.Error(), strings.Contains(err.Error(), "http://down:80: cannot connect: connection refused"), true)
	})
}

func TestTheEndOfAnOutageIsLoggedWhileTheOnlyCallStillWaits(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(time.Hour) })
		c := f.client(Config{}, "a")
		inBackground(func() error { return c.Lead(t.Context(), "lock", succeed) })
		recoveries := func() int { return strings.Count(string(f.state().log), "the cluster is available again") }
		advance(10 * time.Second)
		f.fail(http.StatusServiceUnavailable, "no_leader", always)
		advance(10 * time.Second)
		wantText(t, string(f.state().log), "the cluster is unavailable")
		wantEqual(t, "recoveries during the outage", recoveries(), 0)
		f.heal()
		advance(10 * time.Second)
		wantEqual(t, "recoveries", recoveries(), 1)
	})
}

func TestDenialEndsACall(t *testing.T) {
	for nodes, want := range map[string]string{"a b c": "ab", "a down": "a"} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.fail(http.StatusUnauthorized, "unauthenticated", always)
			wantErr(t, f.client(Config{}, strings.Fields(nodes)...).WithLock(t.Context(), "lock", succeed), ErrDenied)
			wantEqual(t, "nodes", f.nodesOf("acquire"), want)
		})
	}
}

func TestMembers(t *testing.T) {
	tests := []struct {
		name, members string
		config        Config
		want          string
	}{
		{"prefers the leader", "http://a,http://b", Config{}, "b"},
		{"behind a proxy", "http://b,http://c", Config{}, "a"},
		{"ignored", "http://a,http://b", Config{IgnoreMembers: true}, "a"},
		{"no headers in clear text", "http://a,http://b", Config{Headers: Headers{"X-Token": "secret"}}, "a"},
		{"no key in clear text", "http://a,http://b", Config{Key: "hf_key"}, "a"},
	}
	for _, test := range tests {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.change(func(s *fakeState) { s.members, s.leader = test.members, "http://b" })
			wantErr(t, f.client(test.config, "a").WithLock(t.Context(), "lock", succeed), nil)
			wantEqual(t, test.name, f.nodesOf("release"), test.want)
		})
	}
}

func TestFailedLeaderIsNotTriedForEveryCall(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members, s.leader = "http://a,http://b", "http://b" })
		f.fail(0, "", at("b"))
		c := f.client(Config{}, "a")
		for range 3 {
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		}
		wantEqual(t, "nodes", f.nodesOf("release"), "baaa")
	})
}

func TestFrozenLeaderDelaysAFreeLockOnlyBriefly(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members, s.leader = "http://a,http://b", "http://b" })
		c := f.client(Config{}, "a")
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		f.fail(0, "", at("b"))
		ended := inBackground(func() error { return c.WithLock(t.Context(), "lock", succeed) })
		advance(800 * time.Millisecond)
		wantEqual(t, "nodes", f.nodesOf("acquire"), "aba")
		wantErr(t, <-ended, nil)
	})
}

func TestClientThatIgnoresTheLeaderStillFailsOverToAMember(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members, s.leader = "http://a,http://b", "http://b" })
		c := f.client(Config{IgnoreLeader: true}, "a")
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		f.fail(0, "", at("a"))
		wantErr(t, c.WithLock(t.Context(), "lock", succeed, MaxWait(time.Second)), nil)
		wantEqual(t, "nodes", f.nodesOf("release"), "ab")
	})
}

func TestOnlyTheFirstPollIsShort(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.holder, s.expiry = "another", time.Now().Add(2*longPoll) })
		wantErr(t, f.client(Config{}, "a").WithLock(t.Context(), "lock", succeed), nil)
		wantEqual(t, "requests", len(f.received("acquire")), 3)
	})
}

func TestHolderOutlivesItsConfiguredNode(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.members = "http://a" })
		lock := acquire(t, f.client(Config{}, "a"), TTL(time.Hour))
		for _, members := range []string{"http://a,http://b", "http://b,http://c", "http://c"} {
			f.change(func(s *fakeState) { s.members = members })
			time.Sleep(time.Minute)
		}
		f.fail(0, "", func(r fakeRequest) bool { return r.node != "c" })
		wantErr(t, lock.Release(), nil)
		wantEqual(t, "nodes", f.nodesOf("release"), "c")
	})
}

func TestReplacedCluster(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c)
		// The same token holds the lock in the new cluster.
		f.change(func(s *fakeState) { s.id = "second" })
		wantErr(t, lock.Release(), ErrLost)
		wantEqual(t, "the other holder keeps its lock", f.isHeld(), true)
		wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
	})
}

func TestKeyRotation(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		file := writeFile(t, filepath.Join(t.TempDir(), "key"), "hf_old\n")
		lock := acquire(t, f.client(Config{KeyFile: file}, "a"))
		writeFile(t, file, "")
		time.Sleep(8 * time.Second)
		wantEqual(t, "key while the file is empty", f.received("renew")[0].key, "Bearer hf_old")

		f.fail(http.StatusUnauthorized, "unauthenticated", func(r fakeRequest) bool { return r.key != "Bearer hf_new" })
		time.Sleep(15 * time.Second)
		writeFile(t, file, "hf_new")
		time.Sleep(time.Minute)

		f.fail(http.StatusUnauthorized, "unauthenticated", func(r fakeRequest) bool {
			writeFile(t, file, "hf_newest")
			return r.key != "Bearer hf_newest"
		})
		wantErr(t, lock.Release(), nil)
	})
}

// newCertificate gives the nodes a self-signed certificate, and returns it as PEM.
func (f *fakeCluster) newCertificate(host string) string {
	public, private, err := ed25519.GenerateKey(nil)
	wantErr(f.t, err, nil)
	template := &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	wantErr(f.t, err, nil)
	f.change(func(s *fakeState) {
		s.tls = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	})
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	wantErr(t, os.WriteFile(path, []byte(content), 0o600), nil)
	return path
}

func TestOneEndpointCannotPauseCallsToAnother(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c, began := f.client(Config{}, "a", "b"), time.Now()
		f.change(func(s *fakeState) {
			s.retryAfter = "60"
			s.fault = func(r fakeRequest) (int, object, bool) {
				if r.node == "b" {
					time.Sleep(time.Until(began.Add(maxPatience + time.Millisecond)))
				}
				return http.StatusServiceUnavailable, problem("", ""), r.node == "a"
			}
		})
		for range 2 {
			lock, err := c.TryAcquire(t.Context(), "lock")
			wantErr(t, err, nil)
			wantErr(t, lock.Release(), nil)
		}
		wantEqual(t, "whole seconds for both locks", time.Since(began).Truncate(time.Second), maxPatience+time.Second)
	})
}
