package holdfast

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A fakeCluster serves one exclusive lock over in-memory connections, so that
// tests run on virtual time. Its nodes are the host names that a client dials.
// The conformance suite and TestRealNode test the client against real nodes.
type fakeCluster struct {
	t        *testing.T
	listener pipeListener

	mu sync.Mutex
	fakeState
}

type fakeState struct {
	id, members, leader string
	foreignNode         string // belongs to another cluster
	sendsHints          bool   // precedes each response with an informational one
	tls                 *tls.Config
	suspended           time.Duration
	// fault may respond instead of a node. Without a response, the node hangs.
	fault func(fakeRequest) (status int, body object, isFaulty bool)

	// connect may delay or fail a lookup or a dial.
	connect     func(ctx context.Context, step string) error
	retryAfter  string
	extraFields object // are added to every response

	servesStreams bool
	streams       []*fakeStream

	log      []byte
	requests []fakeRequest
	conns    []net.Conn
	token    int64
	holder   string // a request ID
	ttl      time.Duration
	expiry   time.Time
	revoked  bool
}

type object = map[string]any

type fakeRequest struct {
	node, action, key string
	host, apiVersion  string
	method            string
	url               *url.URL
	header            http.Header
	conn              *nodeAddr
	body              []byte
	RequestID         string
	Token             int64
	TTLMs, PollMs     millis
	WaitMs            millis
	Once, Outcome     string
}

// simulate runs a test in a bubble, which fails if a goroutine or a connection
// outlives the clients.
func simulate(t *testing.T, test func(*testing.T, *fakeCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{t: t, listener: make(pipeListener), id: "first"}
		server := http.Server{Handler: f, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
		go func() { _ = server.Serve(f.listener) }()
		t.Cleanup(func() {
			time.Sleep(time.Minute) // A slow node may still be working on an abandoned attempt.
			f.listener <- nil
		})
		test(t, f)
	})
}

// client returns a client of the nodes, which starts at the first.
func (f *fakeCluster) client(config Config, nodes ...string) *Client {
	for _, node := range nodes {
		config.Endpoints = append(config.Endpoints, "http://"+node)
	}
	config.Logger = slog.New(slog.NewTextHandler(f, nil))
	now := func() time.Time { return time.Now().Add(f.state().suspended) }
	c, err := newClient(config, now, network{f.lookup, f.dial})
	if err != nil {
		f.t.Fatal(err)
	}
	router := c.transport.router
	router.mu.Lock() // A client with a listener is already connecting.
	slices.SortFunc(router.pools, func(a, b *pool) int { return strings.Compare(a.endpoint, b.endpoint) })
	router.mu.Unlock()
	f.t.Cleanup(func() { _ = c.Close() })
	return c
}

// Write collects the clients' logs.
func (f *fakeCluster) Write(line []byte) (int, error) {
	f.change(func(s *fakeState) { s.log = append(s.log, line...) })
	return len(line), nil
}

func (f *fakeCluster) change(edit func(*fakeState)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	edit(&f.fakeState)
}

func (f *fakeCluster) state() (s fakeState) {
	f.change(func(current *fakeState) { s = *current })
	return s
}

// fail responds to the matching requests with a problem. The status 0 hangs, and
// the code "" imitates a gateway.
func (f *fakeCluster) fail(status int, code string, matches func(fakeRequest) bool) {
	f.change(func(s *fakeState) {
		s.fault = func(r fakeRequest) (int, object, bool) { return status, problem(code, ""), matches(r) }
	})
}

func always(fakeRequest) bool { return true }

func (f *fakeCluster) heal() { f.change(func(s *fakeState) { s.fault = nil }) }

func (f *fakeCluster) isHeld() bool {
	s := f.state()
	return s.isHeld()
}

func (s *fakeState) isHeld() bool { return s.holder != "" && time.Now().Before(s.expiry) }

func (s *fakeState) clusterOf(node string) string {
	if node == s.foreignNode {
		return "foreign"
	}
	return s.id
}

// received returns the requests with this action.
func (f *fakeCluster) received(action string) []fakeRequest {
	return slices.DeleteFunc(slices.Clone(f.state().requests), func(r fakeRequest) bool { return r.action != action })
}

func problem(code, endedBy string) object {
	if code == "" {
		return object{"message": "blocked"}
	}
	return object{"type": "urn:holdfast:error:" + code, "code": code, "detail": "as scripted", "endedBy": endedBy}
}

func (f *fakeCluster) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	conn := req.Context().Value(http.LocalAddrContextKey).(*nodeAddr)
	r := fakeRequest{node: conn.node, action: path.Base(req.URL.Path), key: req.Header.Get("Authorization"), host: req.Host}
	r.apiVersion, r.header, r.conn = req.Header.Get("Holdfast-Api"), req.Header, conn
	body, _ := io.ReadAll(req.Body)
	_ = json.Unmarshal(body, &r)
	r.body, r.method, r.url = body, req.Method, req.URL
	if req.Method == http.MethodDelete {
		r.action, r.RequestID = "withdraw", r.action
	}
	f.change(func(s *fakeState) { s.requests = append(s.requests, r) })
	status, response := f.respond(req, r)
	if status == 0 {
		<-req.Context().Done()
		return
	}
	s := f.state()
	if s.sendsHints {
		w.WriteHeader(http.StatusEarlyHints)
	}
	w.Header().Set("Holdfast-Cluster", s.clusterOf(r.node))
	w.Header().Set("Holdfast-Members", s.members)
	w.Header().Set("Holdfast-Leader", s.leader)
	w.Header().Set("Retry-After", s.retryAfter)
	if status == http.StatusOK && response == nil {
		f.serveStream(w, req, r)
		return
	}
	w.WriteHeader(status)
	fields := object{}
	maps.Copy(fields, response)
	maps.Copy(fields, s.extraFields)
	_ = json.NewEncoder(w).Encode(fields)
}

func (f *fakeCluster) respond(req *http.Request, r fakeRequest) (status int, body object) {
	s, arrival := f.state(), time.Now()
	if r.action == "notices" && !s.servesStreams {
		// Tests of calls run against nodes without that route, and count only the connections of calls.
		f.change(func(s *fakeState) {
			s.conns = slices.DeleteFunc(slices.Clone(s.conns), func(conn net.Conn) bool { return conn == r.conn.pipe })
		})
		return http.StatusNotFound, problem("not_found", "")
	}
	if s.fault != nil {
		if status, body, isFaulty := s.fault(r); isFaulty {
			return status, body
		}
	}
	if cluster := req.Header.Get("Holdfast-Cluster"); cluster != "" && cluster != s.clusterOf(r.node) {
		return http.StatusMisdirectedRequest, problem("wrong_cluster", "")
	}
	if r.isStream() && s.servesStreams {
		return http.StatusOK, nil
	}
	for req.Context().Err() == nil {
		f.change(func(s *fakeState) { status, body = s.execute(r, time.Since(arrival)) })
		if status != http.StatusAccepted || time.Since(arrival) >= r.PollMs.duration() {
			break
		}
		sleep(req.Context(), 50*time.Millisecond)
	}
	return status, body
}

func (s *fakeState) execute(r fakeRequest, waited time.Duration) (int, object) {
	body := object{"requestId": r.RequestID, "token": r.Token, "state": "none"}
	switch {
	case r.action == "readyz":
		return http.StatusOK, object{"ready": true}
	case r.action == "withdraw":
		if s.holder == r.RequestID {
			s.holder = ""
		}
		return http.StatusOK, body
	case r.action == "acquire" && s.isHeld() && s.holder != r.RequestID:
		if waited >= r.WaitMs.duration() {
			return http.StatusLocked, problem("lock_held", "")
		}
		return http.StatusAccepted, body
	case r.action == "acquire":
		if !s.isHeld() {
			s.token, s.holder, s.ttl, s.revoked = s.token+1, r.RequestID, r.TTLMs.duration(), false
		}
		body["token"] = s.token
		if r.Once != "" {
			body["attempt"] = 1
		}
	case !s.isHeld() || r.Token != s.token:
		return http.StatusPreconditionFailed, problem("token_stale", "expired")
	case r.action == "release":
		s.holder = ""
		return http.StatusOK, body
	case s.revoked:
		return http.StatusPreconditionFailed, problem("token_stale", "revoked")
	}
	s.expiry = time.Now().Add(s.ttl)
	body["validForMs"] = toMillis(waited + s.ttl)
	if r.apiVersion == "7" {
		body["renewInMs"] = toMillis(waited + s.ttl/4)
	}
	return http.StatusOK, body
}

// lookup gives the name a-b the addresses a and b.
func (f *fakeCluster) lookup(ctx context.Context, host string) ([]string, error) {
	return strings.Split(host, "-"), f.before(ctx, "lookup")
}

func (f *fakeCluster) before(ctx context.Context, step string) error {
	if connect := f.state().connect; connect != nil {
		return connect(ctx, step)
	}
	return nil
}

// dial connects to a node, unless its name is "down".
func (f *fakeCluster) dial(ctx context.Context, _, address string) (net.Conn, error) {
	node, port, _ := net.SplitHostPort(address)
	if node == "down" {
		return nil, errors.New("connection refused")
	}
	if err := f.before(ctx, "dial"); err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	var conn net.Conn = nodeConn{far, &nodeAddr{node: node, pipe: far}}
	if port == "443" {
		conn = tls.Server(conn, f.state().tls)
	}
	f.change(func(s *fakeState) { s.conns = append(s.conns, far) })
	f.listener <- conn
	return buffered(near), nil
}

// buffered lets writes return before they are read, as on a socket. A failed TLS
// handshake would otherwise deadlock.
func buffered(conn net.Conn) net.Conn {
	near, far := net.Pipe()
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go forward(far, conn)
	go forward(conn, far)
	return near
}

type nodeAddr struct {
	net.TCPAddr
	node string
	pipe net.Conn
}

type nodeConn struct {
	net.Conn
	addr *nodeAddr
}

func (c nodeConn) LocalAddr() net.Addr { return c.addr }

// A pipeListener accepts the connections that are sent to it, until it gets nil.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn := <-l; conn != nil {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (pipeListener) Close() error   { return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func acquire(t *testing.T, c *Client, opts ...Option) *Lock {
	t.Helper()
	lock, err := c.Acquire(t.Context(), "lock", opts...)
	wantErr(t, err, nil)
	return lock
}

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Fatalf("got %q, want it to contain %q", got, want)
	}
}

// inBackground runs f until it blocks, and returns a channel with its result.
func inBackground(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	synctest.Wait()
	return result
}

func untilStopped(ctx context.Context, _ *Lock) error {
	<-ctx.Done()
	return ctx.Err()
}

func succeed(context.Context, *Lock) error { return nil }
