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
	"reflect"
	"strings"
	"time"
)

// leader returns the first holder of a lock, or nil. It waits through an outage.
func (c *Client) leader(ctx context.Context, name string) (*Holder, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	var page lockPage
	resp, err := c.transport.do(ctx, lockPageRequest(name, ""))
	if err == nil {
		err = json.Unmarshal(resp.content, &page)
	}
	if err != nil {
		return nil, fmt.Errorf("read lock %q: %w", name, err)
	}
	if holders := page.holders(); len(holders) > 0 {
		return &holders[0], nil
	}
	return nil, nil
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
			leader, err := c.leader(observing, name)
			if err != nil {
				yield(nil, withContextErr(ctx, err))
				return
			}
			var current Holder
			if leader != nil {
				current = *leader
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
	path := "/v1/events?state=false&lock=" + queryEscape(name)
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

		req, err := t.newHTTPRequest(streaming, http.MethodGet, path, "", maxPatience)
		if err != nil {
			return
		}
		p, _ := t.router.pick(nil)
		conn, err := p.get(streaming, claim{patience: maxPatience, callBegan: time.Now()})
		if err != nil {
			return
		}
		defer conn.close()
		wantsMore := true
		err = conn.roundTrip(streaming, req, func(resp *http.Response) error {
			if resp.StatusCode != http.StatusOK {
				t.log.Warn("holdfast: cannot stream events", "endpoint", p.endpoint, "status", resp.StatusCode)
			}
			_, isOurs := t.router.learn(p.endpoint, resp.Header)
			for lines := bufio.NewScanner(resp.Body); isOurs && wantsMore && lines.Scan(); silence.Reset(silenceMax) {
				silence.Stop() // The consumer may be slow.
				if event, ok := strings.CutPrefix(lines.Text(), "event:"); ok {
					wantsMore = yield(strings.TrimSpace(event))
				}
			}
			return io.ErrUnexpectedEOF
		})
		if wantsMore && ctx.Err() == nil && !errors.Is(err, errStale) {
			p.doubt(conn.route, streaming.Err() == nil)
			t.router.failOver(p)
		}
	}
}
