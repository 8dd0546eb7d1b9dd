package holdfast

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	// errConnect marks the failure of an attempt that was never sent.
	errConnect = errors.New("cannot connect")
	// errStale says nothing about a node's health, because nodes and proxies close idle connections.
	errStale = errors.New("an idle connection was closed")
	// errSilent replaces the cause of an attempt's context. That cause can be any
	// error, even the rejection of another call, and must not pass for a response.
	errSilent = errors.New("no response in time")
)

// idleTimeout frees connections, which count toward the identity's quota.
const idleTimeout = 90 * time.Second

// A network is the system's, except in tests.
type network struct {
	lookup func(ctx context.Context, host string) ([]string, error)
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// An endpoint has the connections to one address. The address may be a load
// balancer or a name with several IP addresses, so a new connection can succeed
// where an old one failed.
//
// A request runs in its caller's goroutine. An [http.Transport] hands it through
// two others, and an acquire with its release then takes 55% more CPU time.
type endpoint struct {
	origin  string
	address string // host:port
	host    string // the Host header
	network network
	rootCAs func() *x509.CertPool
	// generation increases when the endpoint drops its connections, and selects
	// the first IP address to dial.
	generation atomic.Uint32

	mu            sync.Mutex
	idle          []*conn
	reconnectedAt time.Time
	isClosed      bool
}

type conn struct {
	net.Conn
	socket     net.Conn // closing it never blocks, unlike closing a TLS connection
	reader     *bufio.Reader
	generation uint32
	idleTimer  *time.Timer // closes the socket, and runs only while it is idle
}

type request struct {
	method, path string
	cluster, key string // may be ""
	body         []byte
}

func newEndpoint(origin string, network network, rootCAs func() *x509.CertPool) *endpoint {
	e := &endpoint{origin: origin, network: network, rootCAs: rootCAs}
	scheme, address, _ := strings.Cut(origin, "://")
	// Some proxies do not match a host name that is followed by the default port.
	e.address, e.host = address, strings.TrimSuffix(address, ":"+defaultPorts[scheme])
	e.generation.Store(rand.Uint32())
	return e
}

// roundTrip sends a request, and passes the response to read. Unless read returns
// an error, it must consume the whole body.
func (e *endpoint) roundTrip(ctx context.Context, req request, read func(*http.Response) error) (err error) {
	c := e.takeIdle()
	wasIdle := c != nil
	if !wasIdle {
		if c, err = e.connect(ctx); err != nil {
			return fmt.Errorf("%w: %w", errConnect, orSilence(ctx, err))
		}
	}
	stop := context.AfterFunc(ctx, func() { c.socket.Close() })
	isReusable := false
	defer func() {
		if !stop() || !isReusable || !e.putIdle(c) {
			c.socket.Close()
		}
		err = orSilence(ctx, err)
	}()

	if _, err = c.Write(req.encode(e.host)); err == nil {
		_, err = c.reader.Peek(1)
	}
	if err != nil && wasIdle {
		return errStale
	} else if err != nil {
		return err
	}
	for {
		resp, err := http.ReadResponse(c.reader, nil) //nolint:bodyclose // Closing the body would wait for the end of a stream.
		if err != nil {
			return err
		}
		// A proxy may send informational responses first.
		if resp.StatusCode >= http.StatusOK {
			err = read(resp)
			isReusable = err == nil && !resp.Close && c.reader.Buffered() == 0
			return err
		}
	}
}

// orSilence returns errSilent if the end of ctx explains err.
func orSilence(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errSilent
	}
	return err
}

// encode needs no escaping, because all its parts are already escaped or validated.
func (r request) encode(host string) []byte {
	b := make([]byte, 0, 256+len(r.path)+len(r.key)+len(r.body))
	b = fmt.Appendf(b, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: holdfast-go\r\nHoldfast-Api: 7\r\n", r.method, r.path, host)
	if r.cluster != "" {
		b = fmt.Appendf(b, "Holdfast-Cluster: %s\r\n", r.cluster)
	}
	if r.key != "" {
		b = fmt.Appendf(b, "Authorization: Bearer %s\r\n", r.key)
	}
	if r.body != nil {
		b = fmt.Appendf(b, "Content-Type: application/json\r\nContent-Length: %d\r\n", len(r.body))
	}
	return append(append(b, "\r\n"...), r.body...)
}

func (e *endpoint) connect(ctx context.Context) (*conn, error) {
	host, port, _ := net.SplitHostPort(e.address) // An origin always has a port.
	ips, err := e.network.lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	slices.Sort(ips)
	c := &conn{generation: e.generation.Load()}
	first := c.generation % uint32(len(ips))
	for _, ip := range slices.Concat(ips[first:], ips[:first]) {
		if c.socket, err = e.network.dial(ctx, "tcp", net.JoinHostPort(ip, port)); err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	c.Conn = c.socket
	if !isCleartext(e.origin) {
		secure := tls.Client(c.socket, &tls.Config{ServerName: host, RootCAs: e.rootCAs()})
		if err := secure.HandshakeContext(ctx); err != nil {
			c.socket.Close()
			return nil, err
		}
		c.Conn = secure
	}
	c.reader = bufio.NewReader(c.Conn)
	c.idleTimer = time.AfterFunc(idleTimeout, func() { c.socket.Close() })
	c.idleTimer.Stop()
	return c, nil
}

// takeIdle returns the connection that was used last, or nil.
func (e *endpoint) takeIdle() *conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, c := range slices.Backward(e.idle) {
		if e.idle = e.idle[:i]; c.idleTimer.Stop() {
			return c
		}
	}
	return nil
}

func (e *endpoint) putIdle(c *conn) (isKept bool) {
	const idleMax = 256
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isClosed || c.generation != e.generation.Load() || len(e.idle) == idleMax {
		return false
	}
	c.idleTimer.Reset(idleTimeout)
	e.idle = append(e.idle, c)
	return true
}

// reconnect makes later attempts use new connections. Attempts that fail
// together count once. Unless it is urgent, it acts at most once a second, so that
// the error responses during an election do not cause a storm of connections.
func (e *endpoint) reconnect(failed uint32, isUrgent bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if (isUrgent || time.Since(e.reconnectedAt) > time.Second) && e.generation.CompareAndSwap(failed, failed+1) {
		e.reconnectedAt = time.Now()
		e.dropIdleLocked()
	}
}

func (e *endpoint) close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.isClosed = true
	e.dropIdleLocked()
}

func (e *endpoint) dropIdleLocked() {
	for _, c := range e.idle {
		c.idleTimer.Stop()
		c.socket.Close()
	}
	e.idle = nil
}
