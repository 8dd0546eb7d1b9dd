package holdfast

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
)

var errViewClosed = &compoundError{"holdfast: the view is closed", []error{ErrClosed}}

// A LockHolder is a holder in a [HolderView].
type LockHolder struct {
	// Lock is the full name of the lock.
	Lock string
	// Revoked says that the holder must stop. It is removed when its grant ends.
	Revoked bool
	Holder
}

// A holderKey identifies a holder in a view.
type holderKey struct {
	lock  string
	token int64
}

func (h *LockHolder) key() holderKey { return holderKey{h.Lock, h.Token} }

// differsFrom reports whether a listener must be told of the difference.
func (h *LockHolder) differsFrom(other *LockHolder) bool {
	return h.Revoked != other.Revoked || !bytes.Equal(h.Metadata, other.Metadata)
}

func compareHolders(a, b *LockHolder) int {
	return cmp.Or(strings.Compare(a.Lock, b.Lock), cmp.Compare(a.Token, b.Token))
}

// A HolderList is an immutable snapshot of a [HolderView], ordered by lock and then by token.
// All callers share it, so do not modify the bytes of a holder's metadata or value.
type HolderList struct {
	holders []*LockHolder
}

// Len returns the number of holders.
func (l HolderList) Len() int { return len(l.holders) }

// At returns the holder with the index i, which must be less than [HolderList.Len].
func (l HolderList) At(i int) LockHolder { return *l.holders[i] }

// All yields the holders in order. Use [slices.Collect] to get a slice of your own.
func (l HolderList) All() iter.Seq[LockHolder] {
	return func(yield func(LockHolder) bool) {
		for _, holder := range l.holders {
			if !yield(*holder) {
				return
			}
		}
	}
}

// A HolderView is a live copy of the holders of a lock or a prefix, such as the members of a
// group. It lists no waiters and no cooldowns. It can list a holder that has already stopped,
// so it gives no permission to work.
//
// While the view is not up to date, as during an outage, it keeps its last holders, and
// [HolderView.Synced] returns false. It is safe for concurrent use.
type HolderView struct {
	ctx     context.Context // ends with the view
	end     context.CancelCauseFunc
	opened  chan struct{} // closed at the first WatchSynced
	changes *changeQueue

	mu       sync.Mutex
	holders  holderSet
	incoming holderSet     // the new state from a reset until WatchSynced, and otherwise nil
	sorted   []*LockHolder // nil after a change
	isSynced bool
}

// A holderSet never modifies a holder, which snapshots and pending changes share.
type holderSet map[holderKey]*LockHolder

func (s holderSet) sorted() []*LockHolder { return slices.SortedFunc(maps.Values(s), compareHolders) }

// View returns a live view of the holders of a lock, once it has their current state. It
// waits through an outage, and fails if the cluster rejects the watch. The context limits
// only the opening. The caller must call [HolderView.Close].
//
// The function onChange may be nil. It gets [ViewAdded] for each initial holder, [ViewSynced],
// and then each change. Its calls may begin before View returns, and never overlap. They do not
// delay the view, which may therefore be ahead of them. Once a thousand changes are pending,
// those of one holder are merged. A panic of onChange is logged.
func (c *Client) View(ctx context.Context, name string, onChange func(ViewChange, *HolderView)) (*HolderView, error) {
	return c.openView(ctx, c.Watch, name, onChange)
}

// ViewPrefix is like [Client.View], for all locks whose names start with the prefix.
func (c *Client) ViewPrefix(ctx context.Context, prefix string, onChange func(ViewChange, *HolderView)) (*HolderView, error) {
	return c.openView(ctx, c.WatchPrefix, prefix, onChange)
}

type watchFunc func(context.Context, string, ...WatchOption) iter.Seq2[WatchEvent, error]

func (c *Client) openView(ctx context.Context, watch watchFunc, subject string, onChange func(ViewChange, *HolderView)) (*HolderView, error) {
	v := &HolderView{opened: make(chan struct{}), holders: holderSet{}}
	v.ctx, v.end = context.WithCancelCause(c.open)
	log := c.log.With("watched", subject)
	if onChange != nil {
		v.changes = newChangeQueue(func(change ViewChange) { onChange(change, v) }, log)
	}
	go v.follow(watch(v.ctx, subject, onInterruption(v.interrupt)), log)
	select {
	case <-v.opened:
		return v, nil
	case <-v.Done():
		return nil, v.Err()
	case <-ctx.Done():
		v.Close()
		return nil, withContextErr(ctx, context.Cause(ctx))
	}
}

// Holders returns the current holders. The snapshot is cached until the next change, so a
// router can call Holders for each request.
func (v *HolderView) Holders() HolderList {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.sorted == nil {
		v.sorted = v.holders.sorted()
	}
	return HolderList{v.sorted}
}

// Synced reports whether the view is up to date. It is false while the view's watch is
// interrupted, and after the view has ended. A silent node is noticed after ten seconds.
func (v *HolderView) Synced() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.isSynced && v.ctx.Err() == nil
}

// Close ends the view, which keeps its last holders. It discards the changes that the listener
// has yet to get, and does not wait for a call in progress. It may be called more than once.
func (v *HolderView) Close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.end(errViewClosed)
	v.changes.discard()
}

// Done returns a channel that is closed when the view has ended.
func (v *HolderView) Done() <-chan struct{} { return v.ctx.Done() }

// Err returns nil while the view is open. Afterwards, the error matches [ErrClosed] if the view
// or the client was closed, or is the cluster's rejection of the watch, such as [ErrDenied].
func (v *HolderView) Err() error { return context.Cause(v.ctx) }

// follow applies the events until the watch ends with its error.
func (v *HolderView) follow(events iter.Seq2[WatchEvent, error], log *slog.Logger) {
	for event, err := range events {
		switch {
		case err == nil:
			v.apply(event)
		case errors.Is(err, ErrClosed):
			v.Close()
		default:
			if isClosed(v.opened) {
				log.Error("holdfast: a view has ended with an error, and keeps its last holders", "error", err)
			}
			v.end(err)
		}
	}
}

func (v *HolderView) interrupt() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.ctx.Err() == nil {
		v.setSynced(false)
	}
}

func (v *HolderView) apply(event WatchEvent) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.ctx.Err() != nil:
	case event.Type == WatchReset:
		v.setSynced(false)
		v.incoming = holderSet{}
	case event.Type == WatchSynced:
		v.adoptIncoming()
		v.setSynced(true)
		if !isClosed(v.opened) {
			close(v.opened)
		}
	case event.Holder != nil && event.Holder.Mode != "resting":
		v.applyToHolder(event)
	}
}

func (v *HolderView) applyToHolder(event WatchEvent) {
	holder := &LockHolder{Lock: event.Lock, Revoked: event.isRevoked, Holder: *event.Holder}
	hasEnded := event.EndedBy != ""
	switch {
	case v.incoming != nil && hasEnded:
		delete(v.incoming, holder.key())
	case v.incoming != nil:
		v.incoming[holder.key()] = holder
	case hasEnded:
		v.remove(holder.key())
	default:
		v.put(holder)
	}
}

// adoptIncoming ends a reset. Removals come first, so that a listener which keeps the holders
// by their lock does not remove a successor.
func (v *HolderView) adoptIncoming() {
	if v.incoming == nil {
		return
	}
	for _, holder := range v.holders.sorted() {
		if v.incoming[holder.key()] == nil {
			v.remove(holder.key())
		}
	}
	for _, holder := range v.incoming.sorted() {
		v.put(holder)
	}
	v.incoming = nil
}

func (v *HolderView) put(holder *LockHolder) {
	previous := v.holders[holder.key()]
	v.holders[holder.key()] = holder
	v.sorted = nil
	if previous == nil {
		v.changes.push(pendingChange{kind: ViewAdded, holder: holder})
	} else if holder.differsFrom(previous) {
		v.changes.push(pendingChange{kind: ViewChanged, holder: holder, previous: previous})
	}
}

func (v *HolderView) remove(key holderKey) {
	if holder := v.holders[key]; holder != nil {
		delete(v.holders, key)
		v.sorted = nil
		v.changes.push(pendingChange{kind: ViewRemoved, holder: holder})
	}
}

func (v *HolderView) setSynced(isSynced bool) {
	if v.isSynced == isSynced {
		return
	}
	v.isSynced = isSynced
	if isSynced {
		v.changes.push(pendingChange{kind: ViewSynced})
	} else {
		v.changes.push(pendingChange{kind: ViewStale})
	}
}
