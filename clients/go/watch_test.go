package holdfast

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A watcher consumes a watch in the background.
type watcher struct {
	events list[WatchEvent]
	ended  <-chan error
}

func startWatcher(events iter.Seq2[WatchEvent, error]) *watcher {
	w := new(watcher)
	w.ended = inBackground(func() error {
		for event, err := range events {
			if err != nil {
				return err
			}
			w.events.add(event)
		}
		return nil
	})
	return w
}

func (w *watcher) summary() string {
	var events []string
	for _, event := range w.events.all() {
		events = append(events, string(event.Type)+":"+event.ID)
	}
	return strings.Join(events, " ")
}

var heldLock = object{"lock": "lock", "holder": object{"token": 7, "metadata": nil}}

func (s *fakeStream) sync() {
	s.sendWithID("", "reset", nil)
	s.sendWithID("1", "synced", nil)
}

// nextStream ends the open stream, and returns its successor.
func (f *fakeCluster) nextStream() *fakeStream {
	f.t.Helper()
	f.stream().end()
	advance(time.Second)
	return f.stream()
}

func TestWatchYieldsEventsAndHidesTheProtocol(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		w := startWatcher(c.WatchPrefix(t.Context(), "a b/", WithoutState(), After("0")))
		s := f.stream()
		wantEqual(t, "query", s.url.RawQuery, "prefix=a%20b%2F&state=false&after=0")
		s.sendWithID("1", "queued", object{"lock": "a b/c", "queueLength": 1, "waiter": object{"sequence": 3}})
		s.sendWithID("2", "progress", nil)
		s.sendWithID("3", "invented_later", object{"holder": 1})
		s.sendWithID("4", "broken", object{"lock": "a b/c", "endedBy": "broken", "reason": "stuck", "holder": object{"metadata": object{"value": 1}}})
		wantEqual(t, "events", w.summary(), "queued:1 broken:4")
		queued, broken := w.events.all()[0], w.events.all()[1]
		wantEqual(t, "waiter", fmt.Sprintf("%s %d %d", queued.Lock, queued.QueueLength, queued.Waiter.Sequence), "a b/c 1 3")
		wantEqual(t, "holder", fmt.Sprintf("%s %s %s", broken.EndedBy, broken.Reason, broken.Holder.Value), "broken stuck 1")
		wantErr(t, c.Close(), nil)
		wantErr(t, <-w.ended, ErrClosed)
	})
}

func TestWatchResumesAfterItsLastCompleteEvent(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		w := startWatcher(f.client(Config{}, "a").Watch(t.Context(), "lock"))
		after := func(s *fakeStream) string { return s.url.Query().Get("after") }
		f.stream().sync()
		f.stream().sendWithID("2", "progress", nil)
		f.stream().write("id: 3\nevent: granted\ndata: {")
		wantEqual(t, "cursor after a cut-off event", after(f.nextStream()), "2")

		f.stream().sendWithID("3", "granted", object{"lock": "lock"})
		advance(time.Second)
		wantEqual(t, "cursor after a malformed event", after(f.stream()), "2")

		f.stream().sendWithID("", "reset", nil)
		f.stream().sendWithID("", "held", heldLock)
		wantEqual(t, "cursor within a reset", after(f.nextStream()), "")
		wantEqual(t, "events", w.summary(), "reset: synced:1 reset: held:")
	})
}

func TestWatchLeavesAFrozenNodeWithoutMovingCalls(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a", "b")
		startWatcher(c.Watch(t.Context(), "lock"))
		for _, node := range []string{"b", "a", "b"} {
			wantEqual(t, "node", f.stream().node, node)
			f.stream().sync()
			advance(time.Minute)
			f.stream().isFrozen.Store(true)
			advance(silenceMax + time.Second)
			wantErr(t, c.WithLock(t.Context(), "lock", succeed), nil)
		}
		wantEqual(t, "nodes", f.nodesOf("acquire"), "aaa")
	})
}

func TestWatchOutlastsAnOutage(t *testing.T) {
	for code, status := range map[string]int{"no_leader": 503, "silence": 0, "": 403} {
		simulateStreams(t, func(t *testing.T, f *fakeCluster) {
			w := startWatcher(f.client(Config{}, "a", "b").Watch(t.Context(), "lock"))
			f.stream().sync()
			f.fail(status, code, always)
			f.stream().end()
			advance(2 * time.Minute)
			wantEqual(t, "warnings", strings.Count(string(f.state().log), "cannot stream events"), 1)
			f.heal()
			advance(silenceMax + 2*time.Second)
			f.stream().sendWithID("2", "granted", heldLock)
			wantEqual(t, "events", w.summary(), "reset: synced:1 granted:2")
			wantText(t, string(f.state().log), "events arrive again")
		})
	}
}

func TestWatchStartsOverInARestoredClusterButRejectsTheCallersCursor(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.extraFields = object{"field": "after"} })
		f.fail(http.StatusBadRequest, "invalid_request", func(r fakeRequest) bool { return r.url.Query().Has("after") })
		c := f.client(Config{}, "a")
		wantEqual(t, "code", asAPIError(<-startWatcher(c.Watch(t.Context(), "lock", After("1"))).ended).Code, "invalid_request")
		startWatcher(c.Watch(t.Context(), "lock"))
		f.stream().sync()
		wantEqual(t, "query", f.nextStream().url.RawQuery, "lock=lock&state=true")
	})
}

func TestDenialEndsAWatchOrAnObserverUnlessItsKeyCanChange(t *testing.T) {
	configs := map[string]Config{
		"fixed":    {Key: "hf_key"},
		"file":     {KeyFile: writeFile(t, filepath.Join(t.TempDir(), "key"), "hf_key")},
		"function": {KeyFunc: func(context.Context) (string, error) { return "hf_key", nil }},
	}
	for name, config := range configs {
		for code, status := range map[string]int{"unauthenticated": 401, "forbidden": 403} {
			simulateStreams(t, func(t *testing.T, f *fakeCluster) {
				accept := func(r fakeRequest) (int, object, bool) { return http.StatusOK, object{"lock": "lock"}, !r.isStream() }
				c := f.client(config, "a", "b", "c")
				observe := func() error {
					for _, err := range c.Observe(t.Context(), "lock") {
						if err != nil {
							return err
						}
					}
					return nil
				}
				f.fail(status, code, always)
				wantErr(t, <-startWatcher(c.Watch(t.Context(), "lock")).ended, ErrDenied)
				wantEqual(t, "nodes that confirm the denial", len(f.received("events")), 2)
				wantErr(t, observe(), ErrDenied)

				f.change(func(s *fakeState) { s.fault = accept })
				watched, observed := startWatcher(c.Watch(t.Context(), "lock")).ended, inBackground(observe)
				for _, s := range f.openStreams() {
					s.sync()
				}
				f.fail(status, code, always)
				for _, s := range f.openStreams() {
					s.end()
				}
				advance(20 * time.Second)
				if name == "fixed" || code == "forbidden" {
					wantEqual(t, "sequences that have ended", len(watched)+len(observed), 2)
					wantErr(t, <-watched, ErrDenied)
					wantErr(t, <-observed, ErrDenied)
					return
				}
				f.change(func(s *fakeState) { s.fault = accept })
				advance(5 * time.Second)
				wantEqual(t, "open streams", len(f.openStreams()), 2)
			})
		}
	}
}

func TestKeyFuncThatSignsAKeyEachTimeDoesNotHideTheDenialOfAWatch(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		var signed atomic.Int32
		f.fail(http.StatusForbidden, "forbidden", always)
		c := f.client(Config{KeyFunc: func(context.Context) (string, error) { return fmt.Sprint("hf_", signed.Add(1)), nil }}, "a")
		w := startWatcher(c.Watch(t.Context(), "lock"))
		advance(time.Minute)
		wantEqual(t, "requests", len(f.received("events")), 2)
		wantErr(t, <-w.ended, ErrDenied)
	})
}

func TestSlowConsumerKeepsItsStreamAndDelaysNoRenewal(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		lock := acquire(t, c, TTL(5*time.Second))
		ended := inBackground(func() error {
			for event, err := range c.Watch(t.Context(), "lock") {
				if err != nil || event.Type == WatchSynced {
					return err
				}
				time.Sleep(2 * silenceMax)
			}
			return errWork
		})
		stream := f.stream()
		stream.sendWithID("", "reset", nil)
		advance(3 * silenceMax)
		stream.sendWithID("1", "synced", nil)
		wantErr(t, stream.ctx.Err(), context.Canceled)
		wantEqual(t, "streams", len(f.received("events")), 1)
		wantErr(t, <-ended, nil)
		wantErr(t, lock.Release(), nil)
	})
}

func TestInvalidWatchSendsNothing(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c, long := f.client(Config{}, "a"), strings.Repeat("x", 513)
		for want, events := range map[string]iter.Seq2[WatchEvent, error]{
			"invalid lock name": c.Watch(t.Context(), ""),
			"invalid prefix":    c.WatchPrefix(t.Context(), long),
			"invalid After":     c.WatchPrefix(t.Context(), "", After(long)),
			"an option is nil":  c.Watch(t.Context(), "lock", nil),
		} {
			wantText(t, (<-startWatcher(events).ended).Error(), want)
		}
		wantEqual(t, "requests", len(f.state().requests), 0)
	})
}
