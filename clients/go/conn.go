package holdfast

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// A network is the system's, except in tests.
type network struct {
	lookup func(ctx context.Context, host string) ([]string, error)
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// A connector opens connections to one endpoint.
type connector struct {
	endpoint  string // with the path prefix of a gateway, if any
	network   network
	tlsConfig func() *tls.Config // returns a copy
	lag       *lagMeter

	ips   atomic.Pointer[[]string] // from the last successful lookup
	first atomic.Uint32            // selects the IP address to try first
}

// connect tries each IP address until one accepts a connection.
func (cr *connector) connect(ctx context.Context) (*conn, error) {
	origin, prefix := cutPrefix(cr.endpoint)
	scheme, address, _ := strings.Cut(origin, "://")
	host, port, _ := net.SplitHostPort(address) // An origin always has a port.
	ips, err := cr.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	// Some proxies do not match a host name that is followed by the default port.
	c := &conn{host: strings.TrimSuffix(address, ":"+defaultPorts[scheme]), prefix: prefix}
	first, count := cr.first.Load(), uint32(len(ips))
	for i := range count {
		c.ipIndex = (first + i) % count
		timeout := maxPatience
		if i == count-1 {
			timeout = attemptTimeout
		}
		dialing, cancel := context.WithTimeout(ctx, timeout)
		began := time.Now()
		c.socket, err = cr.network.dial(dialing, "tcp", net.JoinHostPort(ips[c.ipIndex], port))
		c.tcpHandshake = time.Since(began)
		cancel()
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	c.stream = c.socket
	if !isCleartext(cr.endpoint) {
		config := cr.tlsConfig()
		if config.ServerName == "" {
			config.ServerName = host
		}
		socket := &handshakeSocket{Conn: c.socket, readDelay: cr.lag.readDelay()}
		secure := tls.Client(socket, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			c.close()
			return nil, explainTLS(err)
		}
		c.stream, socket.readDelay = secure, 0
	}
	c.reader = bufio.NewReader(c.stream)
	return c, nil
}

// A handshakeSocket sleeps after each write of a TLS handshake, so that a starved process
// finds the reply waiting.
type handshakeSocket struct {
	net.Conn
	readDelay time.Duration // see lagMeter.readDelay
}

func (s *handshakeSocket) Write(message []byte) (int, error) {
	defer time.Sleep(s.readDelay)
	return s.Conn.Write(message)
}

// resolve returns the host's IP addresses. If the lookup fails or is slow, it
// returns the previous ones, and a late result serves the next connection.
func (cr *connector) resolve(ctx context.Context, host string) ([]string, error) {
	var slow <-chan time.Time
	if cr.ips.Load() != nil {
		slow = time.After(minPatience / 2)
	}
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		ips, err := cr.network.lookup(ctx, host)
		if err == nil {
			slices.Sort(ips)
			cr.ips.Store(&ips)
		}
		done <- err
	}()
	select {
	case err := <-done:
		if cr.ips.Load() == nil {
			return nil, err
		}
	case <-slow:
	}
	return *cr.ips.Load(), nil
}

// A conn is an HTTP/1.1 connection, which carries one request at a time.
type conn struct {
	stream net.Conn
	socket net.Conn // closing it never blocks, unlike closing a TLS stream
	reader *bufio.Reader
	host   string // the Host header
	prefix string // it precedes every path
	route
	tcpHandshake time.Duration // the kernel of a busy node completes it without delay

	isReusable bool // whether the last response was read to its end
	wasUsed    bool // whether it has carried a request
	idleTimer  *time.Timer
	// hasCompletedCall is false after a response whose caller soon needs a connection again.
	hasCompletedCall bool
}

// A route says which other connections may share the fate of one that fails.
type route struct {
	ipIndex    uint32
	generation uint32 // the pool's, when the connection last proved to work
	isPooled   bool   // whether it has been in the pool, where the peer may have closed it
}

func (c *conn) close() { c.socket.Close() }

// roundTrip sends a request, and passes the response to read. Unless read returns
// an error, it must consume the whole body. The end of ctx closes the connection.
func (c *conn) roundTrip(ctx context.Context, req httpRequest, read func(*http.Response) error) (err error) {
	c.isReusable, c.wasUsed = false, true
	stop := context.AfterFunc(ctx, c.close)
	defer func() {
		if !stop() {
			c.isReusable = false
			if err != nil {
				err = errSilent
			}
		}
	}()

	_, err = c.stream.Write(req.encode(c.host, c.prefix))
	if err == nil {
		sleep(ctx, req.readDelay)
		_, err = c.reader.Peek(1)
	}
	if err != nil && c.isPooled {
		return errStale
	} else if err != nil {
		// With TLS 1.3, a server rejects the client's certificate only after the handshake.
		return explainTLS(err)
	}
	for {
		resp, err := http.ReadResponse(c.reader, nil) //nolint:bodyclose // Closing the body would wait for the end of a stream.
		if err != nil {
			return err
		}
		if c.isPooled && mayBeIdleTimeout(resp) {
			return errStale
		}
		// A proxy may send informational responses first.
		if resp.StatusCode >= http.StatusOK {
			err = read(resp)
			c.isReusable = err == nil && !resp.Close && c.reader.Buffered() == 0
			c.hasCompletedCall = resp.StatusCode == http.StatusOK
			return err
		}
	}
}

// mayBeIdleTimeout reports whether the server may have written the response before the
// request, as it closed an idle connection. No timer can rule that out, because the
// process may be stopped at any moment.
func mayBeIdleTimeout(resp *http.Response) bool {
	return resp.StatusCode == http.StatusRequestTimeout || (resp.StatusCode == http.StatusBadRequest && resp.Close)
}

// An httpRequest is what one attempt sends.
type httpRequest struct {
	method, path string
	cluster, key string // may be ""
	headers      string // the lines that all requests have
	body         []byte
	readDelay    time.Duration // see lagMeter.readDelay
}

// encode needs no escaping, because all its parts are already escaped or validated.
func (r httpRequest) encode(host, prefix string) []byte {
	b := make([]byte, 0, 256+len(r.path)+len(r.key)+len(r.headers)+len(r.body))
	b = fmt.Appendf(b, "%s %s%s HTTP/1.1\r\nHost: %s\r\nHoldfast-Api: 7\r\n%s", r.method, prefix, r.path, host, r.headers)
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
