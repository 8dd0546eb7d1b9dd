package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A fakeStream is a response with server-sent events. It has heartbeats, and the test sends the rest.
type fakeStream struct {
	fakeRequest
	text     chan string
	ctx      context.Context
	end      context.CancelFunc
	isFrozen atomic.Bool
}

func (r fakeRequest) isStream() bool { return r.header.Get("Accept") == "text/event-stream" }

// simulateStreams is like simulate, with nodes that serve streams.
func simulateStreams(t *testing.T, test func(*testing.T, *fakeCluster)) {
	t.Helper()
	simulate(t, func(t *testing.T, f *fakeCluster) {
		f.change(func(s *fakeState) { s.servesStreams = true })
		test(t, f)
	})
}

func (f *fakeCluster) serveStream(w http.ResponseWriter, req *http.Request, r fakeRequest) {
	stream := &fakeStream{fakeRequest: r, text: make(chan string)}
	stream.ctx, stream.end = context.WithCancel(req.Context())
	defer stream.end()
	f.change(func(s *fakeState) { s.streams = append(s.streams, stream) })
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Connection", "close")
	text, heartbeat := "retry: 1000\n\n", eventText("progress", nil)
	if r.action == "notices" {
		text, heartbeat = eventText("leader", object{"leader": f.state().leader}), eventText("heartbeat", nil)
	}
	for stream.ctx.Err() == nil {
		if !stream.isFrozen.Load() {
			_, _ = io.WriteString(w, text)
			w.(http.Flusher).Flush()
		}
		select {
		case text = <-stream.text:
		case <-time.After(3 * time.Second):
			text = heartbeat
		case <-stream.ctx.Done():
		}
	}
}

func eventText(name string, fields object) string {
	data := object{"type": name}
	maps.Copy(data, fields)
	encoded, _ := json.Marshal(data)
	return fmt.Sprintf("event: %s\ndata: %s\n\n", name, encoded)
}

// write sends any text, and waits until the client has reacted.
func (s *fakeStream) write(text string) {
	select {
	case s.text <- text:
	case <-s.ctx.Done():
	}
	synctest.Wait()
}

func (s *fakeStream) send(name string, fields object) { s.write(eventText(name, fields)) }

func (s *fakeStream) sendWithID(id, name string, fields object) {
	s.write("id: " + id + "\n" + eventText(name, fields))
}

func (f *fakeCluster) openStreams() []*fakeStream {
	synctest.Wait()
	return slices.DeleteFunc(slices.Clone(f.state().streams), func(s *fakeStream) bool { return s.ctx.Err() != nil })
}

// stream returns the only open stream.
func (f *fakeCluster) stream() *fakeStream {
	f.t.Helper()
	open := f.openStreams()
	wantEqual(f.t, "open streams", len(open), 1)
	return open[0]
}
