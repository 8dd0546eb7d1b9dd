package holdfast

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"
)

var (
	// errStale says nothing about a node's health, because nodes and proxies close idle connections.
	errStale = errors.New("an idle connection was closed")
	// errSilent replaces the cause of an attempt's context. That cause can be any
	// error, even the rejection of another call, and must not pass for a response.
	errSilent = errors.New("no response in time")
)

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
	isStream     bool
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
	if r.isStream {
		b = append(b, "Accept: text/event-stream\r\n"...)
	}
	if r.body != nil {
		b = fmt.Appendf(b, "Content-Type: application/json\r\nContent-Length: %d\r\n", len(r.body))
	}
	return append(append(b, "\r\n"...), r.body...)
}
