package holdfast

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A viewer has a view of a prefix, and records its changes.
type viewer struct {
	*HolderView
	t       *testing.T
	changes list[string]
	seen    int
}

// sendHolder sends an event about a holder. The fields are added to the holder.
func (s *fakeStream) sendHolder(name, lock string, token int, fields ...any) {
	s.write(holderEvent(name, lock, token, fields...))
}

func holderEvent(name, lock string, token int, fields ...any) string {
	holder := object{"token": token, "mode": "exclusive", "metadata": nil}
	for pair := range slices.Chunk(fields, 2) {
		holder[pair[0].(string)] = pair[1]
	}
	event := object{"lock": lock, "holder": holder}
	if name == "released" || name == "rested" {
		event["endedBy"] = "released"
	}
	return eventText(name, event)
}

func describeHolder(h LockHolder) string {
	if h.Lock == "" {
		return ""
	}
	text := fmt.Sprintf("%s%d%s", h.Lock, h.Token, string(h.Metadata))
	if h.Revoked {
		text += "!"
	}
	return text
}

// openViewer opens a view with the holders a1 and b2. The function afterChange may be nil.
func openViewer(t *testing.T, f *fakeCluster, c *Client, afterChange func(ViewChange, *HolderView)) *viewer {
	t.Helper()
	v := &viewer{t: t}
	opened := inBackground(func() (err error) {
		v.HolderView, err = c.ViewPrefix(t.Context(), "", func(change ViewChange, view *HolderView) {
			v.changes.add(strings.TrimSpace(string(change.Type) + " " + describeHolder(change.Holder)))
			if afterChange != nil {
				afterChange(change, view)
			}
		})
		return err
	})
	stream := f.stream()
	stream.sendWithID("", "reset", nil)
	stream.sendHolder("held", "b", 2)
	stream.sendHolder("held", "a", 1)
	wantEqual(t, "opens before it is synced", len(opened), 0)
	stream.sendWithID("1", "synced", nil)
	wantErr(t, <-opened, nil)
	return v
}

// wantChanges checks the changes since the previous call.
func (v *viewer) wantChanges(want string) {
	v.t.Helper()
	synctest.Wait()
	changes := v.changes.all()[v.seen:]
	v.seen += len(changes)
	wantEqual(v.t, "changes", strings.Join(changes, ", "), want)
}

func (v *viewer) wantState(holders string, isSynced bool) {
	v.t.Helper()
	var got []string
	for holder := range v.Holders().All() {
		got = append(got, describeHolder(holder))
	}
	wantEqual(v.t, "holders", strings.Join(got, " "), holders)
	wantEqual(v.t, "synced", v.Synced(), isSynced)
}

const initialChanges = "added a1, added b2, synced"

func TestAViewReportsOnlyRealChangesOfHolders(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		v := openViewer(t, f, f.client(Config{}, "a"), nil)
		v.wantChanges(initialChanges)
		before, stream := v.Holders(), f.stream()
		wantEqual(t, "the snapshot is cached", &v.Holders().holders[0], &before.holders[0])

		stream.send("queued", object{"lock": "a", "waiter": object{"sequence": 3}})
		stream.sendHolder("changed", "a", 1, "mode", "shared")
		stream.sendHolder("granted", "a", 10)
		stream.sendHolder("changed", "a", 1, "metadata", object{"n": 1})
		stream.sendHolder("revoked", "a", 10, "revoked", true)
		stream.sendHolder("released", "b", 2)
		stream.sendHolder("resting", "b", 11, "mode", "resting")
		v.wantState(`a1{"n":1} a10!`, true)
		stream.sendHolder("rested", "b", 11, "mode", "resting")
		v.wantChanges(`added a10, changed a1{"n":1}, changed a10!, removed b2`)
		wantEqual(t, "the earlier snapshot", fmt.Sprint(before.Len(), describeHolder(before.At(0))), "2a1")
	})
}

func TestAnInterruptedViewIsStaleAndKeepsItsHolders(t *testing.T) {
	for name, interrupt := range map[string]func(*fakeStream){
		"broken":  func(s *fakeStream) { s.end() },
		"dropped": func(s *fakeStream) { s.sendWithID("1", "dropped", object{"reason": "no_leader"}) },
		"reset":   func(s *fakeStream) { s.sendWithID("", "reset", nil) },
		"silent": func(s *fakeStream) {
			s.isFrozen.Store(true)
			pass(silenceMax)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateStreams(t, func(t *testing.T, f *fakeCluster) {
				v := openViewer(t, f, f.client(Config{}, "a"), nil)
				interrupt(f.stream())
				v.wantChanges(initialChanges + ", stale")
				pass(time.Second)
				stream := f.nextStream()
				v.wantState("a1 b2", false)
				if name == "reset" {
					stream.sendWithID("", "reset", nil)
					stream.write(holderEvent("held", "a", 1) + holderEvent("held", "b", 2))
				}
				stream.sendWithID("2", "synced", nil)
				v.wantChanges("synced")
				v.wantState("a1 b2", true)
			})
		})
	}
}

func TestAViewReportsOnlyTheDifferencesAfterAReset(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		v := openViewer(t, f, f.client(Config{}, "a"), nil)
		stream := f.stream()
		stream.sendWithID("", "reset", nil)
		stream.sendHolder("held", "interrupted", 3)
		stream.sendWithID("", "reset", nil)
		stream.sendHolder("held", "brief", 4)
		stream.sendHolder("released", "brief", 4)
		stream.sendHolder("released", "unknown", 5)
		stream.sendHolder("held", "a", 1, "revoked", true)
		stream.sendHolder("granted", "b", 6)
		stream.sendHolder("held", "b", 6)
		v.wantState("a1 b2", false)
		stream.sendWithID("2", "synced", nil)
		v.wantChanges(initialChanges + ", stale, removed b2, changed a1!, added b6, synced")
		v.wantState("a1! b6", true)
	})
}

func TestASlowListenerDelaysNothingAndGetsMergedChanges(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		proceed := make(chan struct{})
		v := openViewer(t, f, f.client(Config{}, "a"), func(change ViewChange, _ *HolderView) {
			if change.Type == ViewSynced {
				<-proceed
			}
		})
		v.wantChanges(initialChanges)
		var backlog strings.Builder
		for n := range unmergedChangesMax {
			backlog.WriteString(holderEvent("changed", "a", 1, "metadata", object{"n": n}))
		}
		stream := f.stream()
		stream.write(backlog.String())
		stream.sendHolder("changed", "b", 2, "metadata", object{"n": 1})
		stream.sendHolder("released", "b", 2)
		for token := 3; token < 6; token++ {
			stream.sendHolder("granted", "b", token)
			stream.sendHolder("released", "b", token)
			stream.send("dropped", nil)
			stream.send("synced", nil)
		}
		stream.sendHolder("granted", "b", 6)
		stream.sendHolder("changed", "b", 6, "metadata", object{"n": 2})
		stream.sendHolder("changed", "a", 1, "metadata", object{"n": unmergedChangesMax - 2}) // This undoes the last change.
		v.wantState(`a1{"n":998} b6{"n":2}`, true)
		v.wantChanges("")

		close(proceed)
		v.seen += unmergedChangesMax - 2
		v.wantChanges(`changed a1{"n":998}, removed b2{"n":1}, stale, synced, added b6{"n":2}`)
	})
}

func TestAListenerMayFailOrCloseItsView(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		v := openViewer(t, f, f.client(Config{}, "a"), func(change ViewChange, view *HolderView) {
			switch change.Holder.Lock {
			case "a":
				panic("cannot connect")
			case "b":
				runtime.Goexit()
			case "c":
				time.Sleep(time.Second)
				view.Close()
			}
		})
		v.wantChanges(initialChanges)
		wantText(t, string(f.state().log), "cannot connect")
		f.stream().write(holderEvent("granted", "c", 3) + holderEvent("granted", "d", 4))
		<-v.Done()
		wantErr(t, v.Err(), ErrClosed)
		v.wantChanges("added c3")
		v.wantState("a1 b2 c3 d4", false)
		wantEqual(t, "open streams", len(f.openStreams()), 0)
	})
}

func TestAViewEndsWithADenialOrItsClient(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		v := openViewer(t, f, c, nil)
		f.fail(http.StatusForbidden, "forbidden", always)
		f.stream().end()
		<-v.Done()
		wantErr(t, v.Err(), ErrDenied)
		v.wantChanges(initialChanges + ", stale")
		v.wantState("a1 b2", false)
		wantText(t, string(f.state().log), "a view has ended with an error")
		_, err := c.View(t.Context(), "a", nil)
		wantErr(t, err, ErrDenied)

		f.heal()
		v = openViewer(t, f, c, nil)
		wantErr(t, c.Close(), nil)
		wantErr(t, v.Err(), ErrClosed)
		v.wantState("a1 b2", false)
	})
}

func TestTheContextOfAViewLimitsOnlyItsOpening(t *testing.T) {
	simulateStreams(t, func(t *testing.T, f *fakeCluster) {
		c := f.client(Config{}, "a")
		f.fail(http.StatusServiceUnavailable, "no_leader", always)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := c.View(ctx, "a", nil)
		wantErr(t, err, context.DeadlineExceeded)
		f.heal()

		ctx, cancel = context.WithCancel(t.Context())
		v := &viewer{t: t}
		opened := inBackground(func() (err error) {
			v.HolderView, err = c.View(ctx, "a", nil)
			return err
		})
		f.stream().sync()
		wantErr(t, <-opened, nil)
		cancel()
		f.stream().sendHolder("granted", "a", 1)
		v.wantState("a1", true)
	})
}
