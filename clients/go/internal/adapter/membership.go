package main

import (
	"context"
	"errors"
	"time"

	"holdfast.invalid/holdfast"
)

// shareLatestSession lets other cells use the session of the work's latest call.
func (c *cell) shareLatestSession(start command) {
	c.session = func() (*holdfast.Session, error) { return c.latestSession.Load(), nil }
	if start.Session != "" {
		sessions[sessionKey{c.client, start.Session}] = c.session
	}
}

func (c *cell) runInSession(ctx context.Context, start command) error {
	opts := []holdfast.Option{
		holdfast.TTL(time.Duration(start.TTLMs) * time.Millisecond),
		holdfast.RetryDenied(start.KeyFile != ""),
		holdfast.OnError(func(err error) { c.report("error", describe(err)) }),
	}
	if start.Member {
		opts = append(opts, holdfast.Member(start.Lock))
	}
	if start.Metadata != nil {
		opts = append(opts, holdfast.Metadata(start.Metadata))
	}
	err := c.client.RunInSession(ctx, func(ctx context.Context, session *holdfast.Session) error {
		held := &holding{err: session.Err}
		if start.Member {
			member := session.Member()
			held = &holding{member.Token(), member.Err, member}
		}
		c.held.Store(held)
		c.latestSession.Store(session)
		c.report("started", fields{"token": held.token, "session": session.ID()})
		return c.awaitResult(ctx)
	}, opts...)
	return unlessStopped(ctx, err)
}

// update starts after the previous update, because goroutines would not keep the commands' order.
func (c *cell) update(cmd command) {
	lock, previous, done := c.held.Load().lock, c.lastUpdate, make(chan struct{})
	c.lastUpdate = done
	go func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		if cmd.Command == "proclaim" {
			c.report("updated", describe(lock.Proclaim(context.Background(), cmd.Value)))
		} else {
			c.report("updated", describe(lock.SetMetadata(context.Background(), cmd.Metadata)))
		}
	}()
}

func (c *cell) followView(ctx context.Context, start command) error {
	open := c.client.View
	if start.Prefix {
		open = c.client.ViewPrefix
	}
	statuses := make(chan struct{}, 1) // has an element while the latest status is stale
	view, err := open(ctx, start.Lock, func(change holdfast.ViewChange, _ *holdfast.HolderView) {
		c.reportChange(change)
		switch change.Type {
		case holdfast.ViewStale:
			statuses <- struct{}{}
		case holdfast.ViewSynced:
			select {
			case <-statuses:
			default:
			}
		}
	})
	if err != nil {
		return unlessStopped(ctx, err)
	}
	defer view.Close()
	c.view.Store(view)
	c.report("viewing", fields{})
	select {
	case <-ctx.Done():
		return nil
	case <-view.Done():
	}
	if !errors.Is(view.Err(), holdfast.ErrClosed) {
		<-statuses // The listener may get its last change after the view has ended.
	}
	return view.Err()
}

func (c *cell) reportChange(change holdfast.ViewChange) {
	report := fields{}
	if change.Holder.Lock != "" {
		report = describeLockHolder(change.Holder)
	}
	report["cell"], report["report"], report["type"] = c.name, "change", change.Type
	write(report)
}

func (c *cell) reportView(view *holdfast.HolderView) {
	isSynced, holders := view.Synced(), []fields{}
	for holder := range view.Holders().All() {
		holders = append(holders, describeLockHolder(holder))
	}
	c.report("viewed", fields{"synced": isSynced, "holders": holders})
}

func describeLockHolder(holder holdfast.LockHolder) fields {
	return fields{"lock": holder.Lock, "token": holder.Token, "metadata": holder.Metadata, "revoked": holder.Revoked}
}
