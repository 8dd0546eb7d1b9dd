package holdfast

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func readiness(priority priority) *request {
	return &request{method: http.MethodGet, path: "/readyz", priority: priority, matches: func(r *response) bool { return r.Ready }}
}

// startCall makes a call in the background.
func startCall(ctx context.Context, c *Client, req *request) <-chan error {
	return inBackground(func() error {
		_, err := c.transport.do(ctx, req)
		return err
	})
}

func TestCanceledCallClosesItsConnection(t *testing.T) {
	for priority, wait := range map[priority]time.Duration{ordinary: 0, urgent: maxPatience} {
		simulate(t, func(t *testing.T, f *fakeCluster) {
			f.fail(0, "", always)
			ctx, cancel := context.WithCancel(t.Context())
			result := startCall(ctx, f.client(Config{}, "a"), readiness(priority))
			cancel()
			wantErr(t, <-result, context.Canceled)
			if wait > 0 {
				advance(wait - time.Millisecond)
				wantEqual(t, "open connections while an urgent attempt has patience", f.openConnections(), 1)
			}
			advance(time.Millisecond)
			wantEqual(t, "open connections", f.openConnections(), 0)
		})
	}
}

func TestAbandonedAttemptDoesNotInterruptTheNextUserOfItsConnection(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(0, "", func(fakeRequest) bool {
			time.Sleep(maxPatience * 3 / 4)
			return false
		})
		c := f.client(Config{}, "a")
		ctx, cancel := context.WithCancel(t.Context())
		result := startCall(ctx, c, readiness(urgent))
		cancel()
		wantErr(t, <-result, context.Canceled)
		advance(maxPatience * 3 / 4)
		wantErr(t, <-startCall(t.Context(), c, readiness(urgent)), nil)
		wantEqual(t, "connections", len(f.state().conns), 1)
	})
}

func TestSilentAttemptEndsAtItsTimeout(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(0, "", always)
		startCall(t.Context(), f.client(Config{}, "a"), readiness(ordinary))
		first := f.state().conns[0]
		advance(attemptTimeout - time.Millisecond)
		wantErr(t, first.SetWriteDeadline(time.Time{}), nil)
		advance(time.Millisecond)
		wantEqual(t, "is closed", first.SetWriteDeadline(time.Time{}) != nil, true)
	})
}

func TestCallLeavesAClosedPoolAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.fail(0, "", at("a"))
		c, began := f.client(Config{}, "a", "b"), time.Now()
		result := startCall(t.Context(), c, readiness(ordinary))
		c.transport.router.pools[0].close()
		wantErr(t, <-result, nil)
		wantEqual(t, "nodes", f.nodesOf("readyz"), "ab")
		wantEqual(t, "time", time.Since(began), 0)
	})
}

func TestStreamOutlivesItsPool(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{Listener: func(ClientEvent) {}}, "a")
		stream := f.stream()
		c.transport.router.pools[0].close()
		synctest.Wait()
		wantEqual(t, "open stream", f.stream(), stream)
	})
}

func TestOneConnectionCarriesSmallAndLargeMessages(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		for _, size := range []int{1000, 0, 10_000, 0} {
			padding := strings.Repeat("x", size)
			f.change(func(s *fakeState) { s.extraFields = object{"state": padding} })
			req := readiness(ordinary)
			req.body = func(float64) (any, time.Duration) { return padding, 0 }
			resp, err := c.transport.do(t.Context(), req)
			wantErr(t, err, nil)
			wantEqual(t, "response", resp.State, padding)
			requests := f.received("readyz")
			wantEqual(t, "request", string(requests[len(requests)-1].body), `"`+padding+`"`)
		}
		wantEqual(t, "connections", len(f.state().conns), 1)
	})
}
