package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"sync/atomic"
	"time"
)

// A Stub describes a lock for the unit test of a [Work], or the session for the work of
// [Client.RunInSession]. All fields are optional. A stub rejects the calls that a real lock
// rejects, such as invalid metadata, or an update after a loss.
type Stub struct {
	Name     string
	Token    int64 // the default is 1
	Sequence int64 // the default is 1
	// Run and Attempt imitate [Client.Once]. With a Run, the default Attempt is 1.
	Run     string
	Attempt int
	// Partition imitates [Client.Partitions].
	Partition string
	// OnProclaim receives the values that are passed to [Lock.Proclaim]. With it, [Stub.Lock]
	// imitates [Client.Lead]. Without it, that lock rejects Proclaim.
	OnProclaim func(value any)
	// OnSetMetadata receives the values that are passed to [Lock.SetMetadata].
	OnSetMetadata func(metadata any)
}

// Lock returns a lock that needs no cluster, and protects nothing. Its context is a
// child of ctx. The lock is held until it is released, or until lose is called.
func (s Stub) Lock(ctx context.Context) (lock *Lock, lose func()) {
	token := cmp.Or(s.Token, 1)
	g := &grant{name: s.Name, token: token, sequence: cmp.Or(s.Sequence, 1), readingToken: token, run: s.Run, attempt: s.Attempt, partition: s.Partition}
	if s.Run != "" {
		g.attempt = cmp.Or(s.Attempt, 1)
	}
	if s.OnProclaim != nil && s.Run == "" && s.Partition == "" {
		g.metadata.value = json.RawMessage("null")
	}
	lock = s.newClient().newLock(ctx, g, nil)
	return lock, func() { _ = lock.lose("revoked", "the test has revoked it") }
}

// Session returns a session that needs no cluster. Its context is a child of ctx. It lasts
// until it is closed, or until lose is called, which tells all its holders to stop.
//
// With a Name, the session has that [Session.Member] lock. It grants every acquire and
// campaign at once, so its holders do not exclude each other. Their tokens and sequence numbers
// count up from Token and Sequence, and they all call OnProclaim and OnSetMetadata.
func (s Stub) Session(ctx context.Context) (session *Session, lose func()) {
	session = s.newClient().newSession(ctx, newSessionGrant(0, &response{Session: "s-1"}))
	session.lease.lease.Store(new(lease))
	if s.Name != "" {
		a := acquisition{name: s.Name, options: session.memberOptions(metadata{})}
		grants := session.client.stub.grant(&a)
		session.pending, session.byHand = 1, 1
		session.holdMember(grants[0])
	}
	session.followLease()
	return session, func() { session.lease.loseUnlessFinished("revoked", "the test has revoked it") }
}

// A stubCluster stands in for the cluster of a client that has no transport.
type stubCluster struct {
	Stub
	grants atomic.Int64
}

func (s Stub) newClient() *Client {
	return &Client{
		stub:    &stubCluster{Stub: s},
		timeout: defaultTimeout,
		log:     slog.Default(),
		now:     time.Now,
		serving: newPhase(),
		open:    newPhase(),
		running: newPhase(),
	}
}

// grant grants the locks of an acquisition in a session.
func (s *stubCluster) grant(a *acquisition) []*grant {
	names := a.body.Locks
	if a.recipe != recipeMulti {
		names = []string{a.name}
	}
	count := int64(len(names))
	earlier := s.grants.Add(count) - count
	token := cmp.Or(s.Token, 1) + earlier
	resp := &response{Sequence: cmp.Or(s.Sequence, 1) + earlier, Fence: token - 1}
	var grants []*grant
	for i, name := range names {
		g := newGrant(grantedLock{name, token + int64(i)}, a.options, resp)
		g.noticeBefore = a.session.taken.latest.Load()
		grants = append(grants, g)
	}
	return grants
}
