package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

var (
	errForeign         = errors.New("the node belongs to another cluster")
	errKeyRotated      = errors.New("the key was rotated during the call")
	errClusterReplaced = errors.New("the endpoints now belong to another cluster")
)

// A call is idempotent, so an attempt without a response can always be retried.
type call struct {
	method, path string
	// body returns the body of an attempt, and how long a node may hold it. It may be nil.
	body func(isRetry bool) (body any, poll time.Duration)
	// matches recognizes a successful response. Any other comes from a different server.
	matches func(*response) bool
	// cluster is the only cluster in which the call may take effect, or "".
	cluster string
	// isInDoubt is set if an attempt may have taken effect without a response that says so.
	isInDoubt bool
}

// A response has the fields of all successful responses that the client reads.
type response struct {
	Lock        string  `json:"lock"`
	RequestID   string  `json:"requestId"`
	Token       int64   `json:"token"`
	Fence       int64   `json:"fence"`
	Attempt     int     `json:"attempt"`
	MustConfirm bool    `json:"mustConfirm"`
	ValidFor    millis  `json:"validForMs"`
	MaxValidFor *millis `json:"maxValidForMs"`
	RenewIn     *millis `json:"renewInMs"`
	Repeated    bool    `json:"repeated"`
	State       string  `json:"state"`
	QueueLength int     `json:"queueLength"`
	Holders     []struct {
		Token    int64                      `json:"token"`
		Owner    string                     `json:"owner"`
		Mode     string                     `json:"mode"`
		Metadata map[string]json.RawMessage `json:"metadata"`
	} `json:"holders"`

	isQueued bool
	cluster  string
	sentAt   time.Time // just before the attempt was sent
}

// A transport retries calls at different nodes until one gives a definite response.
type transport struct {
	router   *router
	key      func() string
	now      clock
	log      *slog.Logger
	warnedAt atomic.Int64 // in Unix seconds
}

// An attempt fails after patienceMin without a response. The limit triples after
// each silence, in case all nodes are slow.
const (
	patienceMin = 2 * time.Second
	patienceMax = 18 * time.Second
)

// do returns a successful response, a rejection, or the cause of ctx.
func (t *transport) do(ctx context.Context, c *call) (*response, error) {
	began, patience, failures := time.Now(), patienceMin, failures{}
	if deadline, ok := ctx.Deadline(); ok {
		// One silent node must not use up all the time.
		patience = min(patience, max(time.Until(deadline)/4, 250*time.Millisecond))
	}
	for attempts := 1; ctx.Err() == nil; attempts++ {
		if t.router.hasReplaced(c.cluster) {
			return nil, errClusterReplaced
		}
		e, cluster, endpoints := t.router.pick()
		generation := e.generation.Load()
		resp, err := t.attempt(ctx, e, cmp.Or(c.cluster, cluster), c, attempts > 1, patience)
		if err == nil || isRejection(err) {
			return resp, err
		}
		c.isInDoubt = c.isInDoubt || !hadNoEffect(err)
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, errStale) {
			e.reconnect(generation, true)
			continue
		}
		wasSilent := errors.Is(err, errSilent)
		if wasSilent {
			patience = min(3*patience, patienceMax)
		}
		e.reconnect(generation, wasSilent)
		t.router.failOver(e)
		failures[e.origin] = err
		if denial := failures.finalDenial(endpoints); denial != nil {
			return nil, denial
		}
		t.warnOfOutage(began, failures)
		if rounds := attempts / endpoints; rounds > 0 {
			// The delay stays short, because a disconnected waiter keeps its queue position for only 2 s.
			sleep(ctx, backoff(rounds-1, 25*time.Millisecond, 400*time.Millisecond))
		}
	}
	if len(failures) == 0 {
		return nil, context.Cause(ctx)
	}
	return nil, fmt.Errorf("%w (%v)", context.Cause(ctx), failures)
}

func (t *transport) warnOfOutage(since time.Time, causes failures) {
	now, last := time.Now(), t.warnedAt.Load()
	// A leader election takes about a second, and is not worth a warning.
	if now.Sub(since) > 3*time.Second && now.Unix() > last+60 && t.warnedAt.CompareAndSwap(last, now.Unix()) {
		t.log.Warn("holdfast: the cluster is unavailable, and the client keeps trying", "causes", causes.String())
	}
}

// attempt sends the call once, to a node that must belong to the cluster unless that is "".
func (t *transport) attempt(ctx context.Context, e *endpoint, cluster string, c *call, isRetry bool, patience time.Duration) (*response, error) {
	req := request{method: c.method, path: c.path, cluster: cluster, key: t.key()}
	if c.body != nil {
		body, poll := c.body(isRetry)
		req.body, _ = json.Marshal(body) // All bodies are plain structs.
		patience += poll
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	resp := &response{sentAt: t.now()}
	var raw *http.Response
	var content []byte
	err := e.roundTrip(ctx, req, func(r *http.Response) (err error) {
		raw = r
		content, err = io.ReadAll(http.MaxBytesReader(nil, r.Body, 16<<20))
		return err
	})
	if err != nil {
		return nil, err
	}

	// Nodes before 0.6.0 ignore the cluster in the request.
	cluster, ok := t.router.learn(e.origin, raw.Header)
	if !ok || (c.cluster != "" && c.cluster != cluster) {
		return nil, errForeign
	}
	resp.cluster, resp.isQueued = cluster, raw.StatusCode == http.StatusAccepted
	if (raw.StatusCode == http.StatusOK || resp.isQueued) && json.Unmarshal(content, resp) == nil && c.matches(resp) {
		return resp, nil
	}
	switch problem := parseProblem(raw.StatusCode, content); {
	case problem == nil:
		// A gateway's 4xx says nothing about the lock.
		return nil, fmt.Errorf("the response with status %d is not from a Holdfast node", raw.StatusCode)
	case problem.Code == "wrong_cluster":
		return nil, errForeign
	case problem.Code == "unauthenticated" && req.key != t.key():
		return nil, errKeyRotated
	default:
		return nil, problem
	}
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
	return isDenial(err) || errors.Is(err, errConnect) || errors.Is(err, errForeign) || errors.Is(err, errKeyRotated)
}

// failures has the latest error of each endpoint in one call.
type failures map[string]error

// finalDenial returns a denial once it ends the call. A node with an old access
// file denies a key that the others accept, so the call first asks them. It stops
// when most have denied it, and so does not search for one that accepts a revoked key.
func (f failures) finalDenial(endpoints int) (denial error) {
	denied, unreachable := 0, 0
	for _, err := range f {
		if isDenial(err) {
			denial = err
			denied++
		} else if errors.Is(err, errConnect) {
			unreachable++
		}
	}
	if denied*2 > endpoints || denied+unreachable >= endpoints {
		return denial
	}
	return nil
}

func (f failures) String() string {
	var causes []string
	for _, origin := range slices.Sorted(maps.Keys(f)) {
		causes = append(causes, fmt.Sprintf("%s: %v", origin, f[origin]))
	}
	return strings.Join(causes, "; ")
}

// parseProblem returns nil unless the response is an error response of a node.
func parseProblem(status int, content []byte) *APIError {
	var problem struct{ Type, Code, Detail, EndedBy, ActualEndedBy string }
	if status < http.StatusBadRequest || json.Unmarshal(content, &problem) != nil || !strings.HasPrefix(problem.Type, "urn:holdfast:error:") {
		return nil
	}
	return &APIError{Status: status, Code: problem.Code, Detail: problem.Detail, endedBy: cmp.Or(problem.ActualEndedBy, problem.EndedBy)}
}
