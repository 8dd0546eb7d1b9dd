package holdfast

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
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
	sessions  sync.Map     // has each *Session that is being renewed as a key
	groups    sync.Map     // has the group of each *partitioner
	alarmSets sync.Pool    // has the *alarmSet of each lock that has ended
	schedules scheduleRegistry
	work      runningWork
	listener  *listener    // may be nil
	stub      *stubCluster // nil unless the client belongs to a Stub

	// Close ends these phases in order.
	serving phase // Its end stops leaders, members, partitions and the requests of schedules.
	open    phase // Its end stops all other waits and work.
	running phase // Its end stops renewals, releases and withdrawals.
	// These end when the limit of CloseWithin has passed. A panic limits only the first.
	draining   phase
	waiting    phase
	closeLimit atomic.Int64 // a time.Duration

	closed   chan struct{} // closed when closeErr is set
	closeErr error
	// isOverdue says that a panic has waited in vain for Close.
	isOverdue atomic.Bool

	mu      sync.Mutex     // orders additions to drains and pending before the waits of Close
	drains  sync.WaitGroup // schedules, until their drain has ended
	pending sync.WaitGroup // acquires, sessions, and locks outside sessions
	// cleanups are withdrawals and releases that no caller waits for. Only something
	// that is pending may add one.
	cleanups     sync.WaitGroup
	hasAbandoned atomic.Bool // whether Close has cut a release or a withdrawal short
}

// New returns a client, or an error if the configuration is invalid. The client
// connects when it is first used, or at once if it has a [Config.Listener].
func New(config Config) (*Client, error) {
	return newClient(config, systemClock, network{net.DefaultResolver.LookupHost, new(net.Dialer).DialContext})
}

func newClient(config Config, now clock, network network) (*Client, error) {
	config = config.withDefaults()
	headers, headersErr := loadHeaders(config)
	secret := describeSecret(config, headers)
	endpoints, endpointsErr := parseEndpoints(config, secret)
	running := newPhase()
	key, keyErr := loadKey(running, config)
	tlsConfig, tlsErr := loadTLS(config, endpoints)
	if err := cmp.Or(keyErr, headersErr, endpointsErr, tlsErr, inRange("Timeout", config.Timeout, time.Millisecond, day)); err != nil {
		running.end()
		return nil, fmt.Errorf("holdfast: %w", err)
	}
	c := &Client{
		lag:     &lagMeter{log: config.Logger},
		owner:   config.Owner,
		timeout: config.Timeout,
		log:     config.Logger,
		now:     now,

		serving:  newPhase(),
		open:     newPhase(),
		running:  running,
		draining: newPhase(),
		waiting:  newPhase(),
		closed:   make(chan struct{}),
	}
	router := newRouter(endpoints, config, secret != "", now, func(endpoint string) *pool {
		return newPool(endpoint, network, tlsConfig, c.lag, func() bool { return c.held.Load() > 0 })
	})
	c.transport = &transport{
		router:       router,
		throttle:     newThrottle(),
		withdrawals:  newThrottle(),
		lag:          c.lag,
		key:          key,
		headers:      headers.lines,
		canKeyChange: config.KeyFile != "" || config.KeyFunc != nil || headers.isFromFile && !config.hasKey(),
		now:          now,
		log:          c.log,
	}
	c.transport.monitor = newMonitor(running, c.transport)
	if config.Listener != nil {
		c.listener = newListener(config.Listener, &c.work, c.log)
		c.transport.monitor.addListener(c.listener.publishReachability)
	}
	return c, nil
}

// IsReachable reports whether the cluster can serve this client, for example in a readiness
// probe. It asks the nodes for at most three seconds. It returns false at once if the client
// is closed, or knows of an outage.
func (c *Client) IsReachable(ctx context.Context) bool {
	checking, cancel := c.open.limit(ctx)
	defer cancel(nil)
	return c.transport.monitor.reachability.isReachable(checking)
}

// callWithin makes a call that fails with ErrUnavailable after the timeout.
func (c *Client) callWithin(ctx context.Context, timeout time.Duration, req *request) (*response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrUnavailable)
	defer cancel()
	return c.transport.do(ctx, req)
}
