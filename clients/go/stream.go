package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// silenceMax is the longest wait for an event. An idle stream has a heartbeat every three seconds.
const silenceMax = 10 * time.Second

// errStopped ends a stream whose consumer wants no more events.
var errStopped = errors.New("the consumer has stopped")

// A stream is one attempt to read server-sent events, on a connection of its own. Its failure
// neither moves nor pauses any call, because a gateway may block only streams.
type stream struct {
	pool     *pool
	path     string
	patience time.Duration // how long to wait for a connection, and then for the first event
	// followsRotation says that a denial is final, even if there are newer credentials.
	followsRotation bool
	// isLastResort says that all endpoints have failed. Any other stream must not make the
	// router switch clusters, which would end the leases that the other nodes still renew.
	isLastResort bool
	// onEvent ends the stream by returning an error. Nothing is read until it returns.
	onEvent func(streamEvent) error
}

// readStream reads a stream until it fails or ctx ends. The report always has an error.
func (t *transport) readStream(ctx context.Context, s stream) report {
	httpReq, err := t.newHTTPRequest(ctx, http.MethodGet, s.path, "", s.patience)
	if err != nil {
		return report{err: err}
	}
	httpReq.isStream = true
	conn, err := s.pool.get(ctx, claim{isForStream: true, patience: s.patience, callBegan: time.Now()})
	if err != nil {
		return report{err: fmt.Errorf("%w: %w", errConnect, err)}
	}
	defer conn.close()
	conn.detach() // A stream continues at a node that is no longer a member.

	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(s.patience, cancel)
	defer silence.Stop()
	var failure report
	stop := context.AfterFunc(reading, conn.close)
	err = conn.roundTrip(httpReq, func(raw *http.Response) error {
		if !s.isLastResort && t.router.isForeign(raw.Header) {
			return errForeign
		}
		if _, isOurs := t.router.learn(s.pool.endpoint, raw.Header); !isOurs {
			return errForeign
		}
		if isEventStream(raw) {
			return s.passEvents(newStreamReader(raw.Body), silence)
		}
		content, err := io.ReadAll(io.LimitReader(raw.Body, eventBytesMax))
		failure = t.explainResponse(reading, httpReq, conn.prefix, raw, content)
		if s.followsRotation && errors.Is(failure.err, errKeyRotated) {
			failure.err = parseProblem(raw.StatusCode, content)
		}
		return err
	})
	wasInterrupted := !stop()
	if wasInterrupted && err != nil {
		err = errSilent
	}
	if errors.Is(err, errSilent) && ctx.Err() == nil {
		s.pool.preferNextAddress(conn.route)
	}
	failure.err = cmp.Or(failure.err, err)
	return failure
}

func isEventStream(raw *http.Response) bool {
	return raw.StatusCode == http.StatusOK && strings.HasPrefix(raw.Header.Get("Content-Type"), "text/event-stream")
}

func (s stream) passEvents(reader *streamReader, silence *time.Timer) error {
	for {
		event, err := reader.next()
		if err != nil {
			return err
		}
		silence.Stop() // The consumer may be slow.
		if err := s.onEvent(event); err != nil {
			return err
		}
		silence.Reset(silenceMax)
	}
}
