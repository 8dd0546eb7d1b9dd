package holdfast

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"
	"unicode/utf8"
)

// eventIDBytesMax keeps a request within the limits of nodes and gateways. Real IDs are far shorter.
const eventIDBytesMax = 256

// A WatchOption configures [Client.Watch] and [Client.WatchPrefix].
type WatchOption func(*watch)

// After resumes an earlier watch after the event with this [WatchEvent.ID]. With an empty
// ID, or if the node no longer has all later events, the watch starts with [WatchReset].
func After(id string) WatchOption {
	return func(w *watch) { w.cursor = id }
}

// WithoutState omits the current state after each [WatchReset].
func WithoutState() WatchOption {
	return func(w *watch) { w.omitsState = true }
}

// onInterruption calls f whenever a stream has ended, or a node has announced its end.
func onInterruption(f func()) WatchOption {
	return func(w *watch) { w.onInterruption = f }
}

// Watch yields the events of a lock in the order in which they happened. It starts with
// [WatchReset], the current state and [WatchSynced].
//
// The watch continues through failovers and outages of any length, without gaps or duplicates.
// If the nodes no longer have the events that it has missed, it yields another WatchReset. It
// reads an event only when the loop asks for one, so a slow consumer delays nothing else, and
// gets a reset if it falls too far behind.
//
// The sequence ends with one error when ctx ends, the client is closed or the cluster rejects
// the watch. If a key from a file or a function stops working, the watch waits for a new one.
func (c *Client) Watch(ctx context.Context, name string, opts ...WatchOption) iter.Seq2[WatchEvent, error] {
	if err := checkName(name); err != nil {
		return failWatch(err)
	}
	return c.watch(ctx, "lock", name, opts)
}

// WatchPrefix is like [Client.Watch], for all locks whose names start with the prefix. Each
// watch has its own connection, so watch one prefix rather than many names.
func (c *Client) WatchPrefix(ctx context.Context, prefix string, opts ...WatchOption) iter.Seq2[WatchEvent, error] {
	if len(prefix) > 512 || !utf8.ValidString(prefix) {
		return failWatch(fmt.Errorf("holdfast: invalid prefix %.80q: it must be at most 512 bytes of UTF-8", prefix))
	}
	return c.watch(ctx, "prefix", prefix, opts)
}

func failWatch(err error) iter.Seq2[WatchEvent, error] {
	return func(yield func(WatchEvent, error) bool) { yield(WatchEvent{}, err) }
}

// watch watches a lock or a prefix, as the query parameter says.
func (c *Client) watch(ctx context.Context, parameter, value string, opts []WatchOption) iter.Seq2[WatchEvent, error] {
	initial := watch{transport: c.transport, subject: value, selection: parameter + "=" + queryEscape(value), onInterruption: func() {}}
	for _, opt := range opts {
		if opt == nil {
			return failWatch(errors.New("holdfast: an option is nil"))
		}
		opt(&initial)
	}
	if len(initial.cursor) > eventIDBytesMax {
		return failWatch(fmt.Errorf("holdfast: invalid After %.80q: it must be the ID of an event", initial.cursor))
	}
	return func(yield func(WatchEvent, error) bool) {
		watching, cancel := c.open.limit(ctx)
		defer cancel(nil)
		w := initial
		if err := w.run(watching, func(event WatchEvent) bool { return yield(event, nil) }); err != nil {
			yield(WatchEvent{}, fmt.Errorf("watch %s %q: %w", parameter, value, withContextErr(ctx, err)))
		}
	}
}

// A watch resumes each stream where the previous one has ended.
type watch struct {
	subscription
	selection  string // the query parameter that names the lock or the prefix
	omitsState bool
	cursor     string // "" starts with a reset

	onInterruption func()
}

// run returns nil once yield has returned false.
func (w *watch) run(ctx context.Context, yield func(WatchEvent) bool) error {
	wantsMore := true
	onEvent := func(raw streamEvent) error {
		if w.router.claimRefresh() {
			// A client that only watches makes no other call from which it could learn new members.
			go w.monitor.reachability.checkHealth(ctx, background, healthCheckTimeout)
		}
		if raw.name == "dropped" {
			w.onInterruption()
		}
		event, err := w.receive(raw)
		if event != nil && ctx.Err() == nil {
			wantsMore = yield(*event)
		}
		if !wantsMore || ctx.Err() != nil {
			return errStopped
		}
		return err
	}
	for ctx.Err() == nil {
		err := w.read(ctx, w.query(), onEvent)
		w.onInterruption()
		switch denial := w.finalDenial(); {
		case !wantsMore:
			return nil
		case w.hasStarted && asAPIError(err).field == "after":
			w.cursor = "" // A node has issued that ID, so the cluster was restored or replaced.
		case isRejection(err):
			return err
		case denial != nil && !w.awaitsNewKey(denial):
			return denial
		}
		w.backOff(ctx, 2*time.Second)
	}
	return context.Cause(ctx)
}

func (w *watch) query() string {
	query := fmt.Sprintf("%s&state=%t", w.selection, !w.omitsState)
	if w.cursor != "" {
		query += "&after=" + queryEscape(w.cursor)
	}
	return query
}

// receive advances the cursor, also for the events that consumers do not get.
func (w *watch) receive(raw streamEvent) (*WatchEvent, error) {
	event, err := decodeWatchEvent(raw)
	if err != nil {
		return nil, err
	}
	if raw.hasID {
		w.cursor = raw.id
	}
	if event != nil {
		event.ID = w.cursor
	}
	return event, nil
}
