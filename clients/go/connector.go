package holdfast

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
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

// preferNextAddress makes new connections try the IP address of a failed one last.
func (cr *connector) preferNextAddress(failed route) { cr.first.Store(failed.ipIndex + 1) }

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
