package holdfast

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// A priority decides which calls go first when connections or requests are scarce.
type priority int

const (
	ordinary priority = iota
	// An urgent call is about a held lock. It has a reserved connection, and is not throttled.
	urgent
	// A withdrawal keeps an abandoned request from blocking a lock. It yields only to urgent calls.
	withdrawing
	// A background call has no caller that waits for it, so it retries less often.
	background
)

// A request describes a call. It is idempotent, so its attempts can be repeated and can overlap.
type request struct {
	method, path string
	// name is the lock, job or group in the path, or "".
	name string
	// body returns the body of an attempt, and how long a node may hold it. It may be nil.
	// The attempt may take this share of its usual long poll. At 0, the node should respond soon.
	body func(pollShare float64) (body any, poll time.Duration)
	// matches recognizes a successful response. Any other comes from a different server.
	// It is nil if that response has no content.
	matches func(*response) bool
	// cluster is the only cluster in which the call may take effect, or "".
	cluster  string
	priority priority
	// isRenewal says that no caller waits for the response. Many renewals would hedge
	// together, so they keep their whole patience.
	isRenewal bool
	// isHealthCheck says that a node responds without the leader's help, and that a gateway may lack the route.
	isHealthCheck bool
	// mayBeTooLarge says that the response has no pages, so its size is no fault of the endpoint.
	mayBeTooLarge bool

	hasFailed  bool         // whether an attempt has failed or was late; only the caller's goroutine uses it
	unresolved atomic.Int32 // attempts that were sent, and whose effect is unknown
	hasRotated atomic.Bool  // an attempt was denied, and there were newer credentials
}

// isInDoubt reports whether an attempt may have taken effect, apart from the one
// whose response ended the call.
func (r *request) isInDoubt() bool { return r.unresolved.Load() > 0 }

// accepts decodes a response, and reports whether it is the call's success.
func (r *request) accepts(status int, resp *response) bool {
	if r.matches == nil {
		return status == http.StatusNoContent
	}
	return status >= http.StatusOK && status <= http.StatusAccepted && json.Unmarshal(resp.content, resp) == nil && r.matches(resp)
}

// A response has the fields of all successful responses that the client reads.
type response struct {
	Lock        string        `json:"lock"`
	Job         string        `json:"job"`
	Group       string        `json:"group"`
	RequestID   string        `json:"requestId"`
	Token       int64         `json:"token"`
	Fence       int64         `json:"fence"`
	Attempt     int           `json:"attempt"`
	MustConfirm bool          `json:"mustConfirm"`
	ValidFor    millis        `json:"validForMs"`
	MaxValidFor *millis       `json:"maxValidForMs"`
	RenewIn     millis        `json:"renewInMs"`
	Repeated    bool          `json:"repeated"`
	State       string        `json:"state"`
	Locks       []grantedLock `json:"locks"`
	Sequence    int64         `json:"sequence"`
	Position    int           `json:"position"`
	Session     string        `json:"session"`
	Requests    int           `json:"requests"`
	Lost        int           `json:"lost"`
	Taken       []takenGrant  `json:"taken"`
	Tokens      []int64       `json:"tokens"`
	Holds       []grantedLock `json:"holds"`
	Ready       bool          `json:"ready"`

	content  []byte
	isQueued bool
	cluster  string
	sentAt   time.Time // just before the attempt was sent
}

type grantedLock struct {
	Name  string `json:"lock"`
	Token int64  `json:"token"`
}

type takenGrant struct {
	Token           int64
	EndedBy, Reason string
}

// encodeJSON is like [json.Marshal], but escapes only the characters that JSON requires.
// A node measures the size of metadata in that form.
func encodeJSON(v any) ([]byte, error) {
	return jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false), jsontext.PreserveRawStrings(false))
}

// queryEscape avoids "+", which not every server takes for a space.
func queryEscape(value string) string { return strings.ReplaceAll(url.QueryEscape(value), "+", "%20") }
