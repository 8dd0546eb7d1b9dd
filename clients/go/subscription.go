package holdfast

import (
	"context"
	"errors"
	"time"
)

// A subscription reads the lock events for a watch or an observer, from one stream after another.
type subscription struct {
	*transport
	subject string // names the lock or the prefix in logs

	hasStarted   bool    // whether the consumer has ever received anything
	tried        []*pool // in this round, with the latest one last
	interruption interruption
}

// An interruption describes the streams that have failed since the last event.
type interruption struct {
	failures   failures // nil until the first
	began      time.Time
	retries    int
	retryAfter time.Duration // the pause that a gateway has just asked for
	hasRotated bool
	hasWarned  bool
}

// read reads the next stream until it ends, and returns the reason. The function
// onEvent ends it by returning an error.
func (s *subscription) read(ctx context.Context, query string, onEvent func(streamEvent) error) error {
	var p *pool
	p, s.tried = s.router.pickForStream(s.tried, false)
	failure := s.readStream(ctx, stream{
		pool:            p,
		path:            "/v1/events?" + query,
		patience:        min(maxPatience<<min(s.interruption.retries, 3), silenceMax),
		followsRotation: s.interruption.hasRotated,
		isLastResort:    len(s.interruption.failures) >= s.router.endpointCount(),
		onEvent: func(event streamEvent) error {
			err := onEvent(event)
			if err == nil && event.name != "dropped" {
				s.noteEvent()
			}
			return err
		},
	})
	s.interruption.record(p.endpoint, failure)
	return failure.err
}

func (i *interruption) record(endpoint string, failure report) {
	if i.failures == nil {
		i.failures, i.began = failures{}, time.Now()
	}
	i.failures[endpoint] = failure
	i.hasRotated = i.hasRotated || errors.Is(failure.err, errKeyRotated)
	i.retryAfter = 0
	if errors.Is(failure.err, errGateway) {
		i.retryAfter = failure.retryAfter
	}
}

// noteEvent ends an interruption.
func (s *subscription) noteEvent() {
	if s.interruption.hasWarned {
		s.log.Info("holdfast: events arrive again", "watched", s.subject)
	}
	s.hasStarted = true
	s.tried = s.tried[len(s.tried)-1:]
	s.interruption = interruption{}
}

// finalDenial returns a denial once the other nodes have confirmed it.
func (s *subscription) finalDenial() error {
	return s.interruption.failures.finalDenial(s.router.endpointCount())
}

// awaitsNewKey reports whether to retry after the error, because a key that has worked has
// expired or was revoked, and may still be replaced.
func (s *subscription) awaitsNewKey(err error) bool {
	return s.hasStarted && s.canKeyChange && asAPIError(err).Code == "unauthenticated"
}

// backOff waits before the next stream, and warns once if the interruption lasts.
func (s *subscription) backOff(ctx context.Context, longest time.Duration) {
	i := &s.interruption
	if ctx.Err() == nil && !i.hasWarned && time.Since(i.began) >= outageAfter {
		i.hasWarned = true
		s.log.Warn("holdfast: cannot stream events, and the client keeps trying", "watched", s.subject, "causes", i.failures.String())
	}
	sleep(ctx, max(backoff(i.retries, 100*time.Millisecond, longest), i.retryAfter))
	i.retries++
}
