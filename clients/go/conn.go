package holdfast

import (
	"bufio"
	"errors"
	"net"
	"net/http"
	"strconv"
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
	buffer []byte // for the next request
	host   string // the Host header
	prefix string // it precedes every path
	route
	tcpHandshake time.Duration // the kernel of a busy node completes it without delay

	isReusable bool // whether the last response was read to its end
	wasUsed    bool // whether it has carried a request
	idleTimer  *time.Timer
	// detach keeps the connection open when its pool closes. It is nil until the pool has the connection.
	detach func() bool
	// hasCompletedCall is false after a response whose caller soon needs a connection again.
	hasCompletedCall bool
}

// A route says which other connections may share the fate of one that fails.
type route struct {
	ipIndex    uint32
	generation uint32 // the pool's, when the connection last proved to work
	isPooled   bool   // whether it has been in the pool, where the peer may have closed it
}

func (c *conn) close() {
	if c.detach != nil {
		c.detach()
	}
	c.socket.Close()
}

// roundTrip sends a request, and passes the response to read. Unless read returns
// an error, it must consume the whole body. Closing the connection interrupts it.
func (c *conn) roundTrip(req httpRequest, read func(*http.Response) error) error {
	c.isReusable, c.wasUsed = false, true
	err := c.write(req)
	if err == nil {
		time.Sleep(req.readDelay)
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

// write sends a request in one piece.
func (c *conn) write(req httpRequest) error {
	const bufferBytesMax = 4 << 10 // A rare large request must not stay in memory.
	encoded := req.appendTo(c.buffer[:0], c.host, c.prefix)
	if cap(encoded) <= bufferBytesMax {
		c.buffer = encoded
	}
	_, err := c.stream.Write(encoded)
	return err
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

// appendTo needs no escaping, because all its parts are already escaped or validated.
func (r httpRequest) appendTo(b []byte, host, prefix string) []byte {
	b = appendLine(b, r.method, " ", prefix, r.path, " HTTP/1.1")
	b = appendLine(b, "Host: ", host)
	b = appendLine(b, "Holdfast-Api: 7")
	b = append(b, r.headers...)
	if r.cluster != "" {
		b = appendLine(b, "Holdfast-Cluster: ", r.cluster)
	}
	if r.key != "" {
		b = appendLine(b, "Authorization: Bearer ", r.key)
	}
	if r.isStream {
		b = appendLine(b, "Accept: text/event-stream")
	}
	if r.body != nil {
		b = appendLine(b, "Content-Type: application/json")
		b = appendLine(b, "Content-Length: ", strconv.Itoa(len(r.body)))
	}
	b = appendLine(b)
	return append(b, r.body...)
}

func appendLine(b []byte, parts ...string) []byte {
	for _, part := range parts {
		b = append(b, part...)
	}
	return append(b, "\r\n"...)
}
