package holdfast

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"time"
)

// LockInfo is a snapshot of a lock. It may be outdated as soon as it is read, so
// it gives no permission to work.
type LockInfo struct {
	// Holders are the first holders in token order. A lock in cooldown has none.
	Holders []Holder
	// QueueLength is the number of waiters.
	QueueLength int
}

// A Holder holds a lock, or leads an election.
type Holder struct {
	// Token is the holder's fencing token.
	Token int64
	// Owner is the holder's [Config.Owner].
	Owner string
	// Mode is "exclusive", "shared" or "permits".
	Mode string
	// Value is the JSON encoding of a leader's [Value]. It is nil for other holders.
	Value json.RawMessage
}

// Inspect reads the current state of a lock.
func (c *Client) Inspect(ctx context.Context, name string) (LockInfo, error) {
	reading, stop := context.WithTimeoutCause(ctx, c.timeout, ErrUnavailable)
	defer stop()
	reading, cancel := c.open.limit(reading)
	defer cancel(nil)
	info, err := c.inspect(reading, name)
	return info, withContextErr(ctx, err)
}

func (c *Client) inspect(ctx context.Context, name string) (LockInfo, error) {
	if err := checkName(name); err != nil {
		return LockInfo{}, err
	}
	read := &call{method: http.MethodGet, path: lockPath(name), name: name, matches: func(r *response) bool { return r.Lock != "" }}
	resp, err := c.transport.do(ctx, read)
	if err != nil {
		return LockInfo{}, fmt.Errorf("read lock %q: %w", name, err)
	}
	info := LockInfo{QueueLength: resp.QueueLength}
	for _, h := range resp.Holders {
		if h.Mode != "resting" {
			info.Holders = append(info.Holders, Holder{Token: h.Token, Owner: h.Owner, Mode: h.Mode, Value: h.Metadata["value"]})
		}
	}
	return info, nil
}

// Observe yields the leader of an election, or nil while it has none, and then
// each change. A slow consumer skips to the current leader. The sequence
// continues through outages. It ends with one error when ctx ends, the client is
// closed or a node rejects the read.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[*Holder, error] {
	return func(yield func(*Holder, error) bool) {
		observing, cancel := c.open.limit(ctx)
		defer cancel(nil)
		// Events only say when to read the lock again, so a broken stream has no state to resume.
		previous := Holder{Token: -1}
		for range c.changes(observing, name) {
			info, err := c.inspect(observing, name)
			if err != nil {
				yield(nil, withContextErr(ctx, err))
				return
			}
			var leader *Holder
			var current Holder
			if len(info.Holders) > 0 {
				leader, current = &info.Holders[0], info.Holders[0]
			}
			if !reflect.DeepEqual(current, previous) && !yield(leader, nil) {
				return
			}
			previous = current
		}
	}
}

// changes yields whenever the lock's holder may have changed, and at once after ctx ends.
func (c *Client) changes(ctx context.Context, name string) func(yield func() bool) {
	path := "/v1/events?state=false&lock=" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
	return func(yield func() bool) {
		for failures := 0; yield(); failures++ {
			for event := range c.transport.events(ctx, path) {
				isIrrelevant := event == "progress" || event == "queued" || event == "left"
				if event == "progress" {
					failures = 0
				}
				if (!isIrrelevant || c.transport.router.claimRefresh()) && !yield() {
					return
				}
			}
			sleep(ctx, backoff(failures, 100*time.Millisecond, 5*time.Second))
		}
	}
}

// events yields the type of each server-sent event, until the stream fails.
func (t *transport) events(ctx context.Context, path string) iter.Seq[string] {
	// An idle stream has a heartbeat every three seconds.
	const silenceMax = 10 * time.Second
	return func(yield func(string) bool) {
		streaming, cancel := context.WithCancel(ctx)
		defer cancel()
		silence := time.AfterFunc(silenceMax, cancel)
		defer silence.Stop()

		req, err := t.newRequest(streaming, http.MethodGet, path, "", patienceMax)
		if err != nil {
			return
		}
		e, _ := t.router.pick(nil)
		conn, err := e.get(streaming, claim{patience: patienceMax, callBegan: time.Now()})
		if err != nil {
			return
		}
		defer conn.close()
		wantsMore := true
		err = conn.roundTrip(streaming, req, func(resp *http.Response) error {
			if resp.StatusCode != http.StatusOK {
				t.log.Warn("holdfast: cannot stream events", "endpoint", e.origin, "status", resp.StatusCode)
			}
			_, isOurs := t.router.learn(e.origin, resp.Header)
			for lines := bufio.NewScanner(resp.Body); isOurs && wantsMore && lines.Scan(); silence.Reset(silenceMax) {
				silence.Stop() // The consumer may be slow.
				if event, ok := strings.CutPrefix(lines.Text(), "event:"); ok {
					wantsMore = yield(strings.TrimSpace(event))
				}
			}
			return io.ErrUnexpectedEOF
		})
		if wantsMore && ctx.Err() == nil && !errors.Is(err, errStale) {
			e.doubt(conn.route, streaming.Err() == nil)
			t.router.failOver(e)
		}
	}
}
