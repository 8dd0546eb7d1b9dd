package holdfast

import "context"

// WithLock is like [Client.WithLock], for a lock in the session.
func (s *Session) WithLock(ctx context.Context, name string, work Work, opts ...Option) error {
	return s.client.WithLock(ctx, name, work, s.options(opts)...)
}

// Acquire is like [Client.Acquire], for a lock in the session. The lock is held until
// [Lock.Release] or [Session.Close].
func (s *Session) Acquire(ctx context.Context, name string, opts ...Option) (*Lock, error) {
	return s.client.Acquire(ctx, name, s.options(opts)...)
}

// TryAcquire is like [Session.Acquire], but fails with [ErrHeld] if the lock is busy.
func (s *Session) TryAcquire(ctx context.Context, name string, opts ...Option) (*Lock, error) {
	return s.client.TryAcquire(ctx, name, s.options(opts)...)
}

// WithLocks is like [Client.WithLocks], for locks in the session.
func (s *Session) WithLocks(ctx context.Context, names []string, work func(context.Context, *MultiLock) error, opts ...Option) error {
	return s.client.WithLocks(ctx, names, work, s.options(opts)...)
}

// AcquireAll is like [Client.AcquireAll], for locks in the session.
func (s *Session) AcquireAll(ctx context.Context, names []string, opts ...Option) (*MultiLock, error) {
	return s.client.AcquireAll(ctx, names, s.options(opts)...)
}

// Lead is like [Client.Lead], but campaigns only as long as the session lasts. When the
// session is lost, it returns an error that matches [ErrSessionLost].
func (s *Session) Lead(ctx context.Context, name string, work Work, opts ...Option) error {
	return s.client.Lead(ctx, name, work, s.options(opts)...)
}

func (s *Session) options(opts []Option) []Option {
	inSession := func(o *options) error {
		o.session = s
		o.body.Session, o.body.TTL = s.ID(), 0
		return nil
	}
	return append([]Option{inSession}, opts...)
}
