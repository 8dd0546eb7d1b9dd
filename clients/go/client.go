package holdfast

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A Client takes locks on one cluster. It is safe for concurrent use.
type Client struct {
	transport *transport
	lag       *lagMeter
	owner     string
	timeout   time.Duration
	log       *slog.Logger
	now       clock
	held      atomic.Int64 // the number of locks and sessions
	locks     sync.Map     // has each *Lock as a key
	groups    sync.Map     // has the group of each *partitioner
	schedules scheduleRegistry

	// Close has three phases. The end of scheduling stops only the schedules that drain.
	// The end of open stops all waits and all work. The end of running also stops
	// renewals, releases and withdrawals.
	scheduling, open, running context.Context

	beginDrain context.CancelFunc
	beginClose context.CancelCauseFunc
	endClose   context.CancelCauseFunc

	mu      sync.Mutex     // orders additions to drains and pending before the waits of Close
	drains  sync.WaitGroup // schedules with the option Drain
	pending sync.WaitGroup // acquires and locks
	// cleanups are withdrawals and releases that no caller waits for. Only something
	// that is pending may add one.
	cleanups     sync.WaitGroup
	hasAbandoned atomic.Bool // whether Close has cut a cleanup short
}

// New returns a client, or an error if the configuration is invalid. The client
// connects when it is first used.
func New(config Config) (*Client, error) {
	return newClient(config, systemClock, network{net.DefaultResolver.LookupHost, new(net.Dialer).DialContext})
}

func newClient(config Config, now clock, network network) (*Client, error) {
	config = config.withDefaults()
	origins, endpointsErr := parseEndpoints(strings.Join(config.Endpoints, ","), config.TLS != nil)
	running, endClose := context.WithCancelCause(context.Background())
	key, keyErr := loadKey(running, config)
	tlsConfig, tlsErr := loadTLS(config, origins)
	headers, headersErr := loadHeaders(config)
	if err := cmp.Or(endpointsErr, keyErr, tlsErr, headersErr, inRange("Timeout", config.Timeout, time.Millisecond, day)); err != nil {
		endClose(nil)
		return nil, fmt.Errorf("holdfast: %w", err)
	}
	c := &Client{
		lag:     &lagMeter{log: config.Logger},
		owner:   config.Owner,
		timeout: config.Timeout,
		log:     config.Logger,
		now:     now,
	}
	router := newRouter(origins, config, config.hasKey() || headers.hasSecret, now, func(origin string) *endpoint {
		return newEndpoint(origin, network, tlsConfig, c.lag, func() bool { return c.held.Load() > 0 })
	})
	c.transport = &transport{router: router, throttle: newThrottle(), withdrawals: newThrottle(), lag: c.lag, key: key, headers: headers.lines, now: now, log: c.log}
	c.scheduling, c.beginDrain = context.WithCancel(context.Background())
	c.open, c.beginClose = context.WithCancelCause(context.Background())
	c.running, c.endClose = running, endClose
	return c, nil
}

// Close cancels all waits and the contexts of all locks with the cause
// [ErrClosed]. It then waits until each lock's work has returned, or its holder
// has called [Lock.Release], and the lock is released. It may return before the
// work of a lost lock has ended.
//
// Close never releases a lock whose work may still run. After [Config.Timeout]
// it leaves the remaining locks to expire, and returns an error. Work must
// therefore not call Close itself. Calls that the client is still retrying in the
// background get at most a third of that time. Close stops all goroutines of the
// client, and may be called more than once.
//
// Before all of this, Close stops the schedules that have the option [Drain], and
// waits for their runs in progress. The rest of the client keeps working meanwhile.
func (c *Client) Close() error {
	c.drainSchedules()

	c.mu.Lock()
	c.beginClose(ErrClosed)
	c.mu.Unlock()

	began, end := time.Now(), func() { c.endClose(ErrClosed) }
	timer := time.AfterFunc(c.timeout, end)
	c.pending.Wait()
	isInTime := timer.Stop()
	// If releases have used up the timeout, there is time for one more round of retries.
	grace := max(c.transport.stalls.begin(c.timeout).remaining(c.timeout), patienceMax)
	timer.Reset(min(c.shutdownTimeout(), c.timeout-time.Since(began), grace))
	c.cleanups.Wait()
	timer.Stop()
	end()
	c.transport.router.close()
	hasAbandoned := c.hasAbandoned.Swap(false)
	if hasAbandoned || !isInTime {
		waited := time.Since(began).Round(time.Millisecond)
		return fmt.Errorf("holdfast: some locks or requests were not released within %v, and are left to expire", waited)
	}
	return nil
}

// shutdownTimeout limits each step of a shutdown that waits only for the cluster.
// A process that is told to stop during an outage then exits before it is killed.
func (c *Client) shutdownTimeout() time.Duration { return c.timeout / 3 }

// noteAbandoned makes Close fail if it is the reason why a cleanup has ended.
func (c *Client) noteAbandoned() {
	if c.running.Err() != nil {
		c.hasAbandoned.Store(true)
	}
}

// addPending makes Close wait for a call of c.pending.Done.
func (c *Client) addPending() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open.Err() != nil {
		return ErrClosed
	}
	c.pending.Add(1)
	return nil
}

// untilClosed returns a context that Close also cancels. The caller must cancel it.
func (c *Client) untilClosed(parent context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	if c.open.Err() != nil {
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(c.open, func() { cancel(ErrClosed) })
	return ctx, func(cause error) {
		cancel(cause) // This comes first, because stop needs a mutex that all locks share.
		stop()
	}
}

// callWithin makes a call that fails with ErrUnavailable after the timeout.
func (c *Client) callWithin(ctx context.Context, timeout time.Duration, call *call) (*response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrUnavailable)
	defer cancel()
	return c.transport.do(ctx, call)
}
