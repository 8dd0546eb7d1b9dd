package holdfast

import (
	"bufio"
	"cmp"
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
)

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
}

type request struct {
	method, path string
	cluster, key string // may be ""
	body         []byte
}

func newEndpoint(origin string, network network, rootCAs func() *x509.CertPool) *endpoint {
	e := &endpoint{origin: origin, network: network, rootCAs: rootCAs}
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
			return fmt.Errorf("%w: %w", errConnect, cmp.Or(context.Cause(ctx), err))
		}
	}
	stop := context.AfterFunc(ctx, func() { c.socket.Close() })
	isReusable := false
	defer func() {
		if !stop() || !isReusable || !e.putIdle(c) {
			c.socket.Close()
		}
		if err != nil {
			err = cmp.Or(context.Cause(ctx), err)
		}
	}()

	if _, err = c.Write(req.encode(e.address())); err == nil {
		_, err = c.reader.Peek(1)
	}
	if err != nil && wasIdle {
		return errStale
	} else if err != nil {
		return err
	}
	resp, err := http.ReadResponse(c.reader, nil) //nolint:bodyclose // Closing the body would wait for the end of a stream.
	if err == nil {
		err = read(resp)
	}
	isReusable = err == nil && !resp.Close && resp.StatusCode >= http.StatusOK && c.reader.Buffered() == 0
	return err
}

// encode needs no escaping, because all its parts are already escaped or validated.
func (r request) encode(host string) []byte {
	b := make([]byte, 0, 256+len(r.path)+len(r.key)+len(r.body))
	b = fmt.Appendf(b, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: holdfast-go\r\nHoldfast-Api: 6\r\n", r.method, r.path, host)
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

func (e *endpoint) address() string {
	_, address, _ := strings.Cut(e.origin, "://")
	return address
}

func (e *endpoint) connect(ctx context.Context) (*conn, error) {
	host, port, _ := net.SplitHostPort(e.address()) // An origin always has a port.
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
	return c, nil
}

func (e *endpoint) takeIdle() (c *conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if last := len(e.idle) - 1; last >= 0 {
		c, e.idle = e.idle[last], e.idle[:last]
	}
	return c
}

func (e *endpoint) putIdle(c *conn) (isKept bool) {
	const idleMax = 256
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isClosed || c.generation != e.generation.Load() || len(e.idle) == idleMax {
		return false
	}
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
		c.socket.Close()
	}
	e.idle = nil
}
