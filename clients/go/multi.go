package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// A MultiLock is a set of exclusive locks that were granted together. It is safe
// for concurrent use.
type MultiLock struct {
	locks    []*Lock
	ctx      context.Context // the work's, without the clock check
	stopWork context.CancelCauseFunc
}

// AcquireAll is like [Client.Acquire], but acquires up to 64 exclusive locks
// atomically: it gets all of them or none. A waiting call reserves nothing, so it
// cannot deadlock with another, but it can starve if the locks are always busy.
func (c *Client) AcquireAll(ctx context.Context, names []string, opts ...Option) (*MultiLock, error) {
	grants, err := c.acquireAll(ctx, names, options{isByHand: true}, opts)
	if err != nil {
		return nil, err
	}
	return c.holdAll(context.WithoutCancel(ctx), grants), nil
}

// WithLocks is like [Client.WithLock], but holds several locks, which it acquires
// as [Client.AcquireAll] does. The work's context ends if any of them is lost.
func (c *Client) WithLocks(ctx context.Context, names []string, work func(context.Context, *MultiLock) error, opts ...Option) error {
	grants, err := c.acquireAll(ctx, names, options{}, opts)
	if err != nil {
		return err
	}
	return c.holdAll(ctx, grants).run(work).err()
}

func (c *Client) acquireAll(ctx context.Context, names []string, o options, opts []Option) ([]*grant, error) {
	o.recipe, o.body.Locks = recipeMulti, slices.Clone(names)
	if err := o.apply(opts); err != nil {
		return nil, err
	}
	if err := inRange("number of locks", len(names), 1, 64); err != nil {
		return nil, fmt.Errorf("holdfast: %w", err)
	}
	for i, name := range names {
		if err := checkName(name); err != nil {
			return nil, err
		}
		if slices.Contains(names[:i], name) {
			return nil, fmt.Errorf("holdfast: lock %q is listed twice", name)
		}
	}
	a := acquisition{client: c, name: names[0], options: o}
	grants, err := a.run(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire locks %q: %w", names, a.explain(ctx, err))
	}
	return grants, nil
}

func (c *Client) holdAll(parent context.Context, grants []*grant) *MultiLock {
	m := new(MultiLock)
	m.ctx, m.stopWork = c.scopeOf(grants[0].session).limit(parent)
	for _, g := range grants {
		m.locks = append(m.locks, c.hold(parent, g, m.stopWork))
	}
	return m
}

// Locks returns the locks in the order of their names in the call. Each has its
// own fencing token, and can be released early.
func (m *MultiLock) Locks() []*Lock { return slices.Clone(m.locks) }

// Sequence is like [Lock.Sequence]. All locks of the request have the same number.
func (m *MultiLock) Sequence() int64 { return m.locks[0].Sequence() }

// Context is like [Lock.Context], and ends when any of the locks is lost.
func (m *MultiLock) Context() context.Context { return leaseContext{m.ctx, m} }

// Err returns nil while the work may continue, and afterwards the cause of
// [MultiLock.Context]. It reads the clock, and sends no request.
func (m *MultiLock) Err() error {
	m.check()
	return context.Cause(m.ctx)
}

// Release calls [Lock.Release] for all locks, and joins their errors.
func (m *MultiLock) Release() error {
	m.check()
	m.stopWork(ErrReleased)
	errs := make([]error, len(m.locks))
	var releases sync.WaitGroup
	for i, lock := range m.locks {
		releases.Go(func() { errs[i] = lock.Release() })
	}
	releases.Wait()
	return errors.Join(errs...)
}

func (m *MultiLock) check() {
	for _, lock := range m.locks {
		lock.check()
	}
	if s := m.locks[0].grant.session; s != nil && s.lease.ctx.Err() != nil {
		m.stopWork(context.Cause(s.lease.ctx))
	}
}

// run runs the work, and releases the locks however the work ends.
func (m *MultiLock) run(work func(context.Context, *MultiLock) error) (r result) {
	defer m.locks[0].client.work.add(m.locks...)()
	defer func() {
		m.check()
		r.stop = stopSignalOf(m.ctx)
		r.releaseErr = m.Release()
		for _, lock := range m.locks {
			r.loss = cmp.Or(r.loss, lock.currentLoss())
		}
	}()
	r.workErr = work(m.Context(), m)
	return r
}
