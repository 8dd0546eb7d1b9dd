package holdfast

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

// takenLocks tracks the locks that were taken from a session: revoked, broken, or released
// by another caller. They have no renewals of their own, so those of the session report them.
type takenLocks struct {
	latest atomic.Pointer[lossNotice]
	// isInDoubt says that a lock may be gone although no renewal has listed it.
	isInDoubt atomic.Bool
	isReading atomic.Bool
}

// A lossNotice comes from a renewal that reports new losses. A grant can arrive after the
// notice of its loss, so each request keeps the notice that preceded it, which leads to all
// later ones. Notices that no request needs are garbage.
type lossNotice struct {
	count      int // of all the locks that the session has lost
	listed     []takenGrant
	isComplete bool // whether the list has all new losses
	next       atomic.Pointer[lossNotice]
}

func (t *takenGrant) lose(l *Lock) {
	detail := "it was " + t.EndedBy
	if t.EndedBy == "released" {
		detail = "another client released it"
	}
	if t.Reason != "" {
		detail += " (" + t.Reason + ")"
	}
	l.loseUnlessFinished(t.EndedBy, detail)
}

func (n *lossNotice) find(token int64) *takenGrant {
	if i := slices.IndexFunc(n.listed, func(t takenGrant) bool { return t.Token == token }); i >= 0 {
		return &n.listed[i]
	}
	return nil
}

// find returns nil unless a renewal has listed a new grant since its request began.
func (t *takenLocks) find(g *grant) *takenGrant {
	for notice := g.noticeBefore.next.Load(); notice != nil; notice = notice.next.Load() {
		if taken := notice.find(g.token); taken != nil {
			return taken
		}
		if !notice.isComplete {
			t.isInDoubt.Store(true)
		}
	}
	return nil
}

// record returns the notice for a renewal, or nil if it reports no new loss.
func (t *takenLocks) record(resp *response) *lossNotice {
	previous := t.latest.Load()
	unlisted := resp.Lost - previous.count
	if unlisted <= 0 {
		return nil
	}
	for _, taken := range resp.Taken {
		if previous.find(taken.Token) == nil {
			unlisted--
		}
	}
	notice := &lossNotice{count: resp.Lost, listed: resp.Taken, isComplete: unlisted <= 0}
	previous.next.Store(notice)
	t.latest.Store(notice)
	if !notice.isComplete {
		t.isInDoubt.Store(true)
	}
	return notice
}

// noteRenewal stops the holders of taken locks. It runs before the renewal extends the
// session's deadline, which no longer applies to them.
func (s *Session) noteRenewal(resp *response) {
	if notice := s.taken.record(resp); notice != nil {
		for lock := range s.allLocks() {
			if taken := notice.find(lock.Token()); taken != nil {
				taken.lose(lock)
			}
		}
	}
	// The cluster does not count a lock as lost if a caller names the session to release it.
	if resp.Requests < s.countHeldSince(resp.sentAt) {
		s.taken.isInDoubt.Store(true)
	}
	if s.taken.isInDoubt.Load() && !s.taken.isReading.Swap(true) {
		s.taken.isInDoubt.Store(false)
		go func() {
			defer s.taken.isReading.Store(false)
			if err := s.loseMissingLocks(s.lease.renewing); err != nil && s.lease.renewing.Err() == nil {
				s.taken.isInDoubt.Store(true) // The next renewal tries again.
				s.client.log.Warn("holdfast: cannot find out which locks a session has lost", "session", s.ID(), "error", err)
			}
		}()
	}
}

// countHeldSince returns how many locks have been held without interruption since then.
func (s *Session) countHeldSince(then time.Time) (count int) {
	for lock := range s.allLocks() {
		if lock.addedAt.Before(then) && lock.renewing.Err() == nil {
			count++
		}
	}
	return count
}

// loseMissingLocks stops the holders of the locks that the session no longer has.
func (s *Session) loseMissingLocks(ctx context.Context) error {
	// A lock that is granted during the read may be missing from the response.
	known := slices.Collect(s.allLocks())
	tokens, err := s.readTokens(ctx)
	if errors.Is(err, errTooLarge) {
		// No retry would help, and further renewals would extend the locks that are gone.
		s.lease.loseUnlessFinished("", "it has lost some of its locks, and the response that says which is too large")
		return nil
	}
	if err != nil {
		return err
	}
	slices.Sort(tokens)
	for _, lock := range known {
		if _, isHeld := slices.BinarySearch(tokens, lock.Token()); !isHeld {
			lock.loseUnlessFinished("", "its session no longer holds it")
		}
	}
	return nil
}

// readTokens returns the tokens of all the session's grants.
func (s *Session) readTokens(ctx context.Context) ([]int64, error) {
	resp, err := s.read(ctx, "/tokens", func(r *response) bool { return r.Tokens != nil })
	if err == nil {
		return resp.Tokens, nil
	}
	if asAPIError(err).Code != "not_found" {
		return nil, err
	}
	// A node of release 2.0.0 lacks that route, and can only list the whole session.
	resp, err = s.read(ctx, "", func(r *response) bool { return r.Holds != nil })
	if err != nil {
		return nil, err
	}
	var tokens []int64
	for _, hold := range resp.Holds {
		tokens = append(tokens, hold.Token)
	}
	return tokens, nil
}

func (s *Session) read(ctx context.Context, subpath string, isComplete func(*response) bool) (*response, error) {
	return s.client.callWithin(ctx, s.client.timeout, &request{
		method:        http.MethodGet,
		path:          sessionPath(s.ID()) + subpath,
		cluster:       s.lease.grant.cluster,
		matches:       func(r *response) bool { return r.Session == s.ID() && isComplete(r) },
		mayBeTooLarge: true,
	})
}
