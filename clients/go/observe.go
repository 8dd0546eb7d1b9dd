package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"reflect"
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
// closed or a node rejects the read. If a key from a file or a function stops working,
// Observe waits for a new one.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[*Holder, error] {
	return func(yield func(*Holder, error) bool) {
		observing, cancel := c.open.limit(ctx)
		defer cancel(nil)
		events := &subscription{transport: c.transport, subject: name}
		// Events only say when to read the lock again, so a broken stream has no state to resume.
		previous := Holder{Token: -1}
		for range changes(observing, events, name) {
			leader, err := c.leader(observing, name)
			if events.awaitsNewKey(err) && observing.Err() == nil {
				leader, err = c.leaderWithNewKey(observing, events, name)
			}
			if err != nil {
				yield(nil, withContextErr(ctx, err))
				return
			}
			events.hasStarted = true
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

// leaderWithNewKey repeats a read until the cluster accepts the key, or ctx ends.
func (c *Client) leaderWithNewKey(ctx context.Context, events *subscription, name string) (*Holder, error) {
	c.log.Warn("holdfast: an observer's key is denied, and the client waits for a new one", "lock", name)
	for retries := 0; sleep(ctx, backoff(retries, 100*time.Millisecond, 2*time.Second)); retries++ {
		if leader, err := c.leader(ctx, name); !events.awaitsNewKey(err) {
			return leader, err
		}
	}
	return nil, context.Cause(ctx)
}

// changes yields whenever the lock's holder may have changed, and at once after ctx ends.
// While no stream works, it yields every few seconds.
func changes(ctx context.Context, events *subscription, name string) func(yield func() bool) {
	return func(yield func() bool) {
		wantsMore := true
		onEvent := func(event streamEvent) error {
			isIrrelevant := event.name == "progress" || event.name == "queued" || event.name == "left"
			if !isIrrelevant || events.router.claimRefresh() {
				wantsMore = yield()
			}
			if !wantsMore {
				return errStopped
			}
			return nil
		}
		for yield() {
			// The error is dropped, because only a read of the lock can end the observer.
			_ = events.read(ctx, "state=false&lock="+queryEscape(name), onEvent)
			if !wantsMore {
				return
			}
			events.backOff(ctx, 5*time.Second)
		}
	}
}
