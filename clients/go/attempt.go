package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

var (
	// errConnect marks the failure of an attempt that was never sent.
	errConnect         = errors.New("cannot connect")
	errForeign         = errors.New("the node belongs to another cluster")
	errKeyRotated      = errors.New("the key was rotated during the call")
	errKeyUnread       = errors.New("the key was denied, and a newer one was not read in time")
	errRequestLate     = errors.New("the node gave up waiting for the request")
	errClusterReplaced = errors.New("the endpoints now belong to another cluster")
	errTooLarge        = errors.New("the response is too large")
)

// responseBytesMax limits the memory that one response can take.
const responseBytesMax = 16 << 20

// An attempt sends a request once, to one endpoint.
type attempt struct {
	request *request
	pool    *pool
	claim   claim
	isProbe bool // it follows a failure, so a node should respond soon
	cancel  context.CancelFunc
	// mayHedgeEarly says that it is the first of its call, which has another endpoint to try.
	mayHedgeEarly bool
	// lateSignal is closed when the leader at its endpoint is replaced.
	lateSignal <-chan struct{}
	// followsRotation says that it carries the credentials that have replaced denied ones.
	followsRotation bool
	// isSpare says that an earlier attempt has succeeded. This one only saves its connection.
	isSpare atomic.Bool
	// conn is nil unless a request is in progress. A goroutine that swaps it out owns the connection.
	conn atomic.Pointer[conn]

	isSettled *atomic.Bool // the call's
}

// A report says how an attempt has ended, or that it is late.
type report struct {
	*attempt
	resp       *response
	err        error
	isOpen     bool          // the attempt is late, and will report again
	isEarly    bool          // it is open, and its patience has not run out yet
	wasNew     bool          // it had a new connection, or failed to get one
	status     int           // of an unexpected response, or 0
	retryAfter time.Duration // the pause that the response asks for
	// misconfiguration is the latest such error of the call at this endpoint, or nil.
	misconfiguration error
}

// earlyReport makes the call hedge before the attempt's patience has run out.
func (a *attempt) earlyReport() report {
	return report{attempt: a, err: errSilent, isOpen: true, isEarly: true}
}

// pollShare returns the share of a long poll for which the attempt may occupy its connection.
func (a *attempt) pollShare() float64 {
	if a.isProbe {
		return 0 // Otherwise a second silent node would go unnoticed for another long poll.
	}
	return a.pool.pollShare()
}

// abandon ends the attempt. A request in progress loses its connection, unless the attempt is a spare.
func (a *attempt) abandon() {
	a.cancel()
	if a.conn.Load() == nil || a.isSpare.Load() {
		return
	}
	var delay time.Duration
	if a.claim.isUrgent {
		delay = a.claim.patience // The connection may be the only one that renewals have.
	}
	time.AfterFunc(delay, a.interrupt)
}

// interrupt closes the connection, unless the request has ended.
func (a *attempt) interrupt() {
	if conn := a.conn.Swap(nil); conn != nil {
		conn.close()
	}
}

// roundTrip is like conn.roundTrip, but fails with errSilent if the attempt is interrupted or its
// pool closes. Afterwards, interrupt leaves the connection alone.
func (a *attempt) roundTrip(conn *conn, httpReq httpRequest, read func(*http.Response) error) error {
	err := conn.roundTrip(httpReq, read)
	wasInterrupted := a.conn.Swap(nil) == nil
	if wasInterrupted || a.pool.open.Err() != nil {
		conn.isReusable = false
		if err != nil {
			err = errSilent
		}
	}
	return err
}

// readBody reads a whole response. A small one that declares its length takes a single allocation.
func readBody(r *http.Response) ([]byte, error) {
	const smallBodyMax = 4 << 10
	if r.ContentLength <= 0 || r.ContentLength > smallBodyMax {
		return io.ReadAll(http.MaxBytesReader(nil, r.Body, responseBytesMax))
	}
	content := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, content)
	return content, err
}

// isDefinite reports whether another attempt would end in the same way.
func (r report) isDefinite() bool {
	return r.err == nil || isRejection(r.err) || errors.Is(r.err, errClusterReplaced) || errors.Is(r.err, errWrongName) ||
		errors.Is(r.err, errTooLarge)
}

// isBlockedCheck reports whether a gateway lacks the route of a health check. That says nothing
// about the cluster or the connection.
func (r report) isBlockedCheck() bool {
	return r.request.isHealthCheck && errors.Is(r.err, errGateway) && r.status < http.StatusInternalServerError
}

// send makes an attempt. If that is late, it calls onLate and keeps waiting.
func (t *transport) send(ctx context.Context, a *attempt, onLate func(report)) report {
	req, p := a.request, a.pool
	if t.router.hasReplaced(req.cluster) {
		return report{attempt: a, err: errClusterReplaced}
	}
	a.followsRotation = req.hasRotated.Load()
	httpReq, err := t.newHTTPRequest(ctx, req.method, req.path, req.cluster, a.claim.patience)
	if err != nil {
		return report{attempt: a, err: err}
	}
	claim := a.claim
	if claim.isUrgent && t.lag.current() >= starvedLag {
		// A dial costs at least the lag. The lease cannot also wait for this endpoint's next turn.
		claim.onLate = func() {
			onLate(report{attempt: a, err: fmt.Errorf("%w: %w", errConnect, errSilent), isOpen: true, wasNew: true})
		}
	}
	conn, err := p.get(ctx, claim)
	if err != nil {
		return report{attempt: a, err: fmt.Errorf("%w: %w", errConnect, err), wasNew: true}
	}
	// The connection may come from the attempt that is ending the call. An abandoned request would close it.
	if a.isSettled.Load() {
		p.put(conn, true)
		<-ctx.Done()
		return report{attempt: a, err: errSilent}
	}
	req.unresolved.Add(1)
	// If the call ends after this check, it sees the count. Otherwise nothing is sent.
	if ctx.Err() != nil {
		p.put(conn, true)
		return report{attempt: a, err: errSilent}
	}
	p.inUse.Add(1)
	defer p.inUse.Add(-1)
	var poll time.Duration
	if req.body != nil {
		var body any
		body, poll = req.body(a.pollShare())
		httpReq.body, _ = encodeJSON(body) // All bodies are plain structs.
	}
	if a.claim.isUrgent {
		httpReq.readDelay = t.lag.readDelay()
	}

	a.conn.Store(conn)
	if ctx.Err() != nil {
		a.abandon() // The call may have found no connection to close.
	}
	route, sentAt := conn.route, time.Now()
	stopHedge := t.hedgeEarly(a, poll, func() { onLate(a.earlyReport()) })
	late := time.AfterFunc(poll+a.claim.patience, func() {
		time.AfterFunc(poll+attemptTimeout-time.Since(sentAt), a.interrupt) // A punctual attempt needs no such timer.
		if a.isSpare.Load() {
			return
		}
		if !p.isMerelySlow(a.claim.patience) {
			p.doubt(route, false)
		}
		onLate(report{attempt: a, err: errSilent, isOpen: true, wasNew: !route.isPooled})
	})
	r := t.exchange(ctx, a, conn, httpReq)
	stopHedge()
	wasLate := !late.Stop()
	r.attempt, r.wasNew = a, !route.isPooled

	// A gateway that limits its clients would reject a new connection too. Only a
	// lease is worth the try, in case one of several gateways is down.
	isLimited := r.retryAfter > 0 && errors.Is(r.err, errGateway) && !a.claim.isUrgent
	if !r.isDefinite() && !isLimited && !r.isBlockedCheck() && !errors.Is(r.err, errSilent) {
		p.doubt(route, !errors.Is(r.err, errStale))
	}
	if r.isDefinite() && !req.isHealthCheck {
		t.responseTimes.record(max(time.Since(sentAt)-poll, 0))
		p.noteResponse()
	}
	if r.isDefinite() {
		wasOvertaken := a.isSettled.Swap(true)
		if wasLate && !wasOvertaken {
			p.trustAgain(route)
		}
	}
	p.put(conn, r.isDefinite())
	if errors.Is(r.err, errKeyRotated) {
		req.hasRotated.Store(true)
	}
	if hadNoEffect(r.err) {
		req.unresolved.Add(-1)
	}
	return r
}

// exchange sends a request, and interprets its response.
func (t *transport) exchange(ctx context.Context, a *attempt, conn *conn, httpReq httpRequest) report {
	resp := &response{sentAt: t.now()}
	var raw *http.Response
	var content []byte
	err := a.roundTrip(conn, httpReq, func(r *http.Response) (err error) {
		raw = r
		content, err = readBody(r)
		return err
	})
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge && a.request.mayBeTooLarge && raw.StatusCode == http.StatusOK {
		return report{err: errTooLarge}
	}
	if err != nil {
		return report{err: err}
	}

	cluster, ok := t.router.learn(a.pool.endpoint, raw.Header)
	if !ok || (a.request.cluster != "" && a.request.cluster != cluster) {
		return report{err: errForeign}
	}
	resp.cluster, resp.isQueued = cluster, raw.StatusCode == http.StatusAccepted
	resp.content = content
	if a.request.accepts(raw.StatusCode, resp) {
		if err := checkResponseName(resp, a.request.name); err != nil {
			return report{err: err}
		}
		return report{resp: resp}
	}
	// A KeyFunc that signs a token for each request always has a newer one, with the same permissions.
	if problem := parseProblem(raw.StatusCode, content); a.followsRotation && problem != nil && problem.Code == "forbidden" {
		return report{err: problem, status: raw.StatusCode}
	}
	return t.explainResponse(ctx, httpReq, conn.prefix, raw, content)
}

// explainResponse returns the report for a response that is not the expected one.
func (t *transport) explainResponse(ctx context.Context, httpReq httpRequest, prefix string, raw *http.Response, content []byte) report {
	problem := parseProblem(raw.StatusCode, content)
	r := report{status: raw.StatusCode, retryAfter: retryAfter(raw, problem != nil)}
	if problem == nil {
		// A gateway's 4xx says nothing about the lock.
		r.err = explainGateway(raw.StatusCode, content, prefix, httpReq.path)
	} else {
		r.err = t.explain(ctx, httpReq, prefix, problem)
	}
	return r
}

// explain returns the error for an error response of a node.
func (t *transport) explain(ctx context.Context, httpReq httpRequest, prefix string, problem *APIError) error {
	switch problem.Code {
	case "not_found":
		problem.Detail = cmp.Or(suspectPath(prefix, httpReq.path, "a proxy in front of the node has decoded"), problem.Detail)
	case "wrong_cluster":
		return errForeign
	case "invalid_request":
		// The process was stopped before it sent the request, even if the connection is new.
		if problem.Detail == "the request took too long to arrive" {
			return errRequestLate
		}
	case "unauthenticated", "forbidden":
		// The previous credentials are of no use now, so slow ones are worth the rest of the call's time.
		if t.headers(ctx, day) != httpReq.headers {
			return errKeyRotated
		}
		if key, err := t.key(ctx, day); err == nil && key != httpReq.key {
			return errKeyRotated
		}
		if ctx.Err() != nil {
			return errKeyUnread
		}
	}
	return problem
}

// isRejection reports whether every node would give the same error response.
func isRejection(err error) bool {
	status := asAPIError(err).Status
	return status != 0 && status < http.StatusInternalServerError && !isDenial(err)
}

func isDenial(err error) bool {
	code := asAPIError(err).Code
	return code == "unauthenticated" || code == "forbidden"
}

func hadNoEffect(err error) bool {
	return isDenial(err) || errors.Is(err, errForeign) || errors.Is(err, errKeyRotated) || errors.Is(err, errKeyUnread)
}

// parseProblem returns nil unless the response is an error response of a node.
func parseProblem(status int, content []byte) *APIError {
	var problem struct {
		Type, Code, Detail, EndedBy, Field string
		Revoked                            bool
	}
	if status < http.StatusBadRequest || json.Unmarshal(content, &problem) != nil || !strings.HasPrefix(problem.Type, "urn:holdfast:error:") {
		return nil
	}
	if problem.Code == "session_ended" && problem.Revoked {
		problem.EndedBy = "revoked"
	}
	return &APIError{Status: status, Code: problem.Code, Detail: problem.Detail, endedBy: problem.EndedBy, field: problem.Field}
}

// checkResponseName rejects a response about another lock, job or group than the
// requested one.
func checkResponseName(resp *response, requested string) error {
	name := cmp.Or(resp.Lock, resp.Job, resp.Group)
	if requested == "" || name == "" || name == requested {
		return nil
	}
	message := fmt.Sprintf("holdfast: the response is about %q instead of %q, so %v", name, requested, errWrongName)
	return &compoundError{message, []error{errWrongName, ErrUnavailable}}
}
