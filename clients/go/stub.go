package holdfast

import (
	"cmp"
	"context"
)

// A Stub describes a lock for the unit test of a [Work]. All fields are optional.
type Stub struct {
	Name     string
	Token    int64 // the default is 1
	Sequence int64 // the default is 1
	// Run and Attempt imitate [Client.Once]. With a Run, the default Attempt is 1.
	Run     string
	Attempt int
	// Partition imitates [Client.Partitions].
	Partition string
	// OnProclaim receives the values that are passed to [Lock.Proclaim].
	OnProclaim func(value any)
}

// Lock returns a lock that needs no cluster, and protects nothing. Its context is a
// child of ctx. The lock is held until it is released, or until lose is called.
func (s Stub) Lock(ctx context.Context) (lock *Lock, lose func()) {
	token := cmp.Or(s.Token, 1)
	g := &grant{name: s.Name, token: token, sequence: cmp.Or(s.Sequence, 1), readingToken: token, run: s.Run, attempt: s.Attempt, partition: s.Partition, isLeader: true}
	if s.Run != "" {
		g.attempt = cmp.Or(s.Attempt, 1)
	}
	lock = &Lock{stub: &s, grant: g, stopRenewals: func() {}, finished: make(chan struct{})}
	lock.ctx, lock.stopWork = context.WithCancelCause(ctx)
	lock.state.Store(new(lockState))
	return lock, func() { _ = lock.lose("revoked", "the test has revoked it") }
}
