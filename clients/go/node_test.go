package holdfast

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"iter"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	nodeURL = flag.String("node", "", "the URL of a new, disposable node for TestRealNode")
	nodeKey = flag.String("key", "", "a key that may hold the locks below billing/")
	nodeCA  = flag.String("ca", "", "the file with the node's CA")
)

// TestRealNode covers what the conformance suite does not. `npm test -- go` starts the node.
func TestRealNode(t *testing.T) {
	if *nodeURL == "" {
		t.Skip("it needs the flag -node")
	}
	goroutines := runtime.NumGoroutine()
	c, err := New(Config{Endpoints: []string{*nodeURL}, Key: *nodeKey, CAFile: *nodeCA, Owner: "tester", Timeout: time.Minute})
	wantErr(t, err, nil)
	t.Run("modes", func(t *testing.T) { testModes(t, c) })
	t.Run("runs", func(t *testing.T) { testRuns(t, c) })
	t.Run("multi-locks", func(t *testing.T) { testMultiLocks(t, c) })
	t.Run("observer", func(t *testing.T) { testObserver(t, c) })
	t.Run("watch", func(t *testing.T) { testWatch(t, c) })
	t.Run("sessions", func(t *testing.T) { testSessions(t, c) })
	t.Run("queue", func(t *testing.T) { testQueue(t, c) })
	t.Run("schedule", func(t *testing.T) { testSchedule(t, c) })
	t.Run("partitions", func(t *testing.T) { testPartitions(t, c) })
	for deadline := time.Now().Add(time.Minute); !c.IsReachable(t.Context()); runtime.Gosched() {
		wantEqual(t, "the node is reachable", time.Now().Before(deadline), true)
	}
	_, err = c.TryAcquire(t.Context(), "payroll/lock")
	wantErr(t, err, ErrDenied)
	wantErr(t, c.Close(), nil)
	for deadline := time.Now().Add(time.Minute); runtime.NumGoroutine() > goroutines; runtime.Gosched() {
		wantEqual(t, "the goroutines end", time.Now().Before(deadline), true)
	}
}

func testModes(t *testing.T, c *Client) {
	try := func(name string, want error, opts ...Option) *Lock {
		t.Helper()
		lock, err := c.TryAcquire(t.Context(), "billing/"+name, opts...)
		wantErr(t, err, want)
		if err == nil {
			t.Cleanup(func() { wantErr(t, lock.Release(), nil) })
		}
		return lock
	}
	first, second := try("catalog", nil, Shared()), try("catalog", nil, Shared())
	wantEqual(t, "reading token", second.ReadingToken(), first.ReadingToken())
	try("catalog", ErrHeld)
	wantErr(t, c.WithLock(t.Context(), "billing/catalog", succeed, MaxWait(50*time.Millisecond)), ErrHeld)
	info, err := c.Inspect(t.Context(), "billing/catalog")
	wantErr(t, err, nil)
	wantEqual(t, "holders", len(info.Holders), 2)
	wantEqual(t, "holder", info.Holders[1].Token, second.Token())

	try("exports", nil, Semaphore(3), Permits(2))
	try("exports", ErrHeld, Semaphore(3), Permits(2))
	try("exports", nil, Semaphore(3))

	wantErr(t, try("cooldown", nil, MinHold(time.Hour), MaxHold(time.Hour), LockDelay(time.Hour)).Release(), nil)
	try("cooldown", ErrHeld)
	info, err = c.Inspect(t.Context(), "billing/cooldown")
	wantErr(t, err, nil)
	wantEqual(t, "holders in cooldown", len(info.Holders), 0)
}

func testRuns(t *testing.T, c *Client) {
	errAwkward := errors.New("\ufeff\xff\n" + strings.Repeat("😀", 300))
	once := func(run string, attempts int, wantRan bool, want error) {
		t.Helper()
		ran, err := c.Once(t.Context(), "billing/job", run, func(_ context.Context, lock *Lock) error {
			if lock.Attempt() == 1 {
				return errAwkward
			}
			return nil
		}, MaxAttempts(attempts), RetryDelay(0), KeepRun(), MaxWait(0))
		wantErr(t, err, want)
		wantEqual(t, "ran", ran, wantRan)
	}
	once("retried", 2, true, errAwkward)
	once("retried", 2, true, nil)
	once("retried", 2, false, nil)
	once("given up", 1, true, errAwkward)
	once("given up", 1, false, ErrAttemptsExhausted)
}

func testMultiLocks(t *testing.T, c *Client) {
	names := []string{"billing/from", "billing/to"}
	isHeld := func(name string) bool {
		info, err := c.Inspect(t.Context(), name)
		wantErr(t, err, nil)
		return len(info.Holders) > 0
	}
	blocker, err := c.Acquire(t.Context(), names[1])
	wantErr(t, err, nil)
	wantText(t, blocker.Proclaim(t.Context(), 1).Error(), "only to Lead")
	_, err = c.AcquireAll(t.Context(), names, MaxWait(50*time.Millisecond))
	wantErr(t, err, ErrHeld)
	wantEqual(t, "holds a part", isHeld(names[0]), false)
	wantErr(t, blocker.Release(), nil)

	multi, err := c.AcquireAll(t.Context(), names)
	wantErr(t, err, nil)
	from, to := multi.Locks()[0], multi.Locks()[1]
	wantEqual(t, "second lock", to.Name() == names[1] && to.Token() > blocker.Token() && to.Token() != from.Token(), true)
	wantErr(t, from.Release(), nil)
	wantErr(t, multi.Err(), nil)
	wantEqual(t, "holds the rest", !isHeld(names[0]) && isHeld(names[1]), true)
	wantErr(t, multi.Release(), nil)
	wantErr(t, multi.Err(), ErrReleased)

	err = c.WithLocks(t.Context(), names, func(ctx context.Context, multi *MultiLock) error {
		// Another caller releases the second lock, which its next renewal finds out.
		_, err := c.transport.do(ctx, multi.Locks()[1].grant.request("release", outcome{}))
		wantErr(t, err, nil)
		_ = multi.Locks()[1].renew(t.Context())
		wantErr(t, context.Cause(ctx), ErrLost)
		wantEqual(t, "holds the first lock while the work stops", isHeld(names[0]), true)
		return nil
	})
	wantErr(t, err, ErrLost)
	wantEqual(t, "holds the first lock", isHeld(names[0]), false)
}

func testObserver(t *testing.T, c *Client) {
	const name = "billing/a b+c&d"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	next, stop := iter.Pull2(c.Observe(ctx, name))
	defer stop()
	expect := func(want string) {
		t.Helper()
		leader, err, _ := next()
		wantErr(t, err, nil)
		got := "vacant"
		if leader != nil {
			got = leader.Owner + " at " + string(leader.Value)
		}
		wantEqual(t, "leader", got, want)
	}
	expect("vacant")
	wantErr(t, c.Lead(ctx, name, func(ctx context.Context, lock *Lock) error {
		expect("tester at 8080")
		for _, port := range []string{"8090", "8091"} {
			wantErr(t, lock.Proclaim(ctx, json.Number(port)), nil)
			expect("tester at " + port)
		}
		return nil
	}, Value(8080)), nil)
	expect("vacant")
	// By now the stream is past its initial events, so only a live event can end this wait.
	ended := make(chan error)
	go func() { ended <- c.Lead(ctx, name, untilStopped, Value(8081)) }()
	expect("tester at 8081")
	cancel()
	wantErr(t, <-ended, context.Canceled)
	_, err, _ := next()
	wantErr(t, err, context.Canceled)
}

func testWatch(t *testing.T, c *Client) {
	const prefix = "billing/w b+c&/"
	lock, err := c.Acquire(t.Context(), prefix+"a", Metadata(map[string]int{"port": 80}))
	wantErr(t, err, nil)
	var seen []string
	var id string
	for event, err := range c.WatchPrefix(t.Context(), prefix) {
		wantErr(t, err, nil)
		seen, id = append(seen, string(event.Type)), event.ID
		if event.Type == WatchHeld {
			wantEqual(t, "metadata", string(event.Holder.Metadata), `{"port":80}`)
		}
		if event.Type == WatchSynced {
			break
		}
	}
	wantErr(t, c.WithLock(t.Context(), lock.Name(), succeed, MaxWait(time.Millisecond)), ErrHeld)
	wantErr(t, lock.Release(), nil)
	for event, err := range c.Watch(t.Context(), lock.Name(), After(id)) {
		wantErr(t, err, nil)
		// A stall of the machine can make the waiter queue again.
		if !slices.Contains(seen, string(event.Type)) {
			seen = append(seen, string(event.Type))
		}
		if event.Type == WatchReleased {
			break
		}
	}
	wantEqual(t, "events", strings.Join(seen, " "), "reset held synced queued left released")
	for _, err := range c.Watch(t.Context(), lock.Name(), After("never issued")) {
		wantEqual(t, "rejected field", asAPIError(err).field, "after")
	}
}

func testSessions(t *testing.T, c *Client) {
	ctx := t.Context()
	s, err := c.NewSession(ctx, TTL(time.Hour), Metadata(map[string]string{"zone": "a"}))
	wantErr(t, err, nil)
	member := acquireIn(t, s, "billing/s/members", Shared(), Metadata(map[string]int{"port": 80}))
	acquireIn(t, s, "billing/s/permits", Semaphore(3), Permits(2), MaxHold(time.Hour))
	multi, err := s.AcquireAll(ctx, []string{"billing/s/from", "billing/s/to"})
	wantErr(t, err, nil)
	_, err = s.TryAcquire(ctx, "billing/s/from")
	wantErr(t, err, ErrHeld)
	wantErr(t, s.Lead(ctx, "billing/s/leader", func(ctx context.Context, lock *Lock) error { return lock.Proclaim(ctx, 1) }), nil)

	var names []string
	for lock, err := range c.List(ctx, "billing/s/") {
		wantErr(t, err, nil)
		wantEqual(t, "session", lock.Holders[0].Session, s.ID())
		names = append(names, strings.TrimPrefix(lock.Name, "billing/s/")+string(lock.Holders[0].Metadata))
	}
	wantEqual(t, "locks", strings.Join(names, " "), `from members{"port":80} permits to`)

	// Another caller releases one lock, which the next renewal finds out.
	taken := multi.Locks()[1]
	_, err = c.transport.do(ctx, taken.grant.requestWith("release", map[string]int64{"token": taken.Token()}))
	wantErr(t, err, nil)
	resp, err := c.transport.do(ctx, s.lease.grant.request("renew", outcome{}))
	wantErr(t, err, nil)
	s.noteRenewal(resp)
	wantLoss(t, multi.Err(), LostError{Lock: "billing/s/to", EndedBy: "released"})
	wantEqual(t, "losses, without the session's own releases", resp.Lost, 1)
	wantErr(t, s.loseMissingLocks(ctx), nil)
	wantErr(t, member.Err(), nil)

	wantErr(t, s.Close(), nil)
	for lock, err := range c.List(ctx, "billing/s/") {
		t.Errorf("%v remains, or the list failed with %v", lock, err)
	}
}

func testQueue(t *testing.T, c *Client) {
	const name = "billing/queue"
	s, err := c.NewSession(t.Context(), TTL(time.Hour))
	wantErr(t, err, nil)
	holder := acquireIn(t, s, name, OnQueued(func(QueuePosition) { t.Error("a free lock has no queue") }))
	var queued QueuePosition
	lock := acquireIn(t, s, name, OnQueued(func(position QueuePosition) {
		queued = position
		info, err := c.Inspect(t.Context(), name)
		wantErr(t, err, nil)
		wantEqual(t, "holder", info.Holders[0].Sequence, holder.Sequence())
		wantEqual(t, "waiter", info.Waiters[0], Waiter{Sequence: position.Sequence, Session: s.ID(), Owner: "tester", Mode: "exclusive"})
		wantErr(t, holder.Release(), nil)
	}))
	wantEqual(t, "position", queued, QueuePosition{Sequence: lock.Sequence(), Position: 1})
	wantEqual(t, "has a later sequence number", lock.Sequence() > holder.Sequence(), true)
	wantErr(t, s.Close(), nil)
}
