package holdfast

import (
	linked "container/list"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
)

// A ViewChangeType says what a [ViewChange] reports.
type ViewChangeType string

// These changes have a [ViewChange.Holder].
const (
	ViewAdded   ViewChangeType = "added"   // The holder has entered the view.
	ViewChanged ViewChangeType = "changed" // The holder has new metadata, or was revoked.
	ViewRemoved ViewChangeType = "removed" // The holder's grant has ended.
)

// These changes describe the view itself, and alternate.
const (
	ViewSynced ViewChangeType = "synced" // The view is up to date.
	ViewStale  ViewChangeType = "stale"  // The view may miss changes until the next ViewSynced.
)

// A ViewChange is a change of a [HolderView].
type ViewChange struct {
	// Type says what has happened.
	Type ViewChangeType
	// Holder is zero for [ViewSynced] and [ViewStale].
	Holder LockHolder
}

// unmergedChangesMax is how far a listener can fall behind and still get every change.
const unmergedChangesMax = 1000

// A changeQueue passes the changes of a view to its listener, one at a time. It merges them if
// the listener is far behind, so its size depends on the number of holders and not on that of
// the changes. Its methods never block, and do nothing on nil, which stands for no listener.
type changeQueue struct {
	handle func(ViewChange)
	log    *slog.Logger

	mu           sync.Mutex
	pending      linked.List                   // of pendingChange
	latest       map[holderKey]*linked.Element // the last pending change of each holder
	statuses     []*linked.Element             // the pending ViewSynced and ViewStale
	isDelivering bool
}

type pendingChange struct {
	kind     ViewChangeType
	holder   *LockHolder // nil for ViewSynced and ViewStale
	previous *LockHolder // with ViewChanged
}

func newChangeQueue(handle func(ViewChange), log *slog.Logger) *changeQueue {
	return &changeQueue{handle: handle, log: log, latest: map[holderKey]*linked.Element{}}
}

func (q *changeQueue) push(change pendingChange) {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending.Len() >= unmergedChangesMax && q.merge(change) {
		return
	}
	element := q.pending.PushBack(change)
	if change.holder == nil {
		q.statuses = append(q.statuses, element)
	} else {
		q.latest[change.holder.key()] = element
	}
	if !q.isDelivering {
		q.isDelivering = true
		go q.deliverNext()
	}
}

// merge reports whether it has combined the change with a pending one. It never moves an
// addition forward, so a removal still precedes a later addition for the same lock.
func (q *changeQueue) merge(change pendingChange) bool {
	if change.holder == nil {
		return q.cancelLastStatus()
	}
	element := q.latest[change.holder.key()]
	if element == nil {
		return false
	}
	switch earlier := element.Value.(pendingChange); {
	case earlier.kind == ViewRemoved:
		return false
	case earlier.kind == ViewAdded && change.kind == ViewRemoved:
		q.remove(element)
	case change.kind == ViewRemoved:
		element.Value = change
	case earlier.kind == ViewChanged && !change.holder.differsFrom(earlier.previous):
		q.remove(element)
	default:
		earlier.holder = change.holder
		element.Value = earlier
	}
	return true
}

// cancelLastStatus drops the pending status that a new one reverses. It keeps the first, so
// that the listener learns of the initial state and of an interruption.
func (q *changeQueue) cancelLastStatus() bool {
	last := len(q.statuses) - 1
	if last < 1 {
		return false
	}
	q.pending.Remove(q.statuses[last])
	q.statuses = q.statuses[:last]
	return true
}

// remove removes the change of a holder.
func (q *changeQueue) remove(element *linked.Element) {
	key := q.pending.Remove(element).(pendingChange).holder.key()
	if q.latest[key] == element {
		delete(q.latest, key)
	}
}

func (q *changeQueue) discard() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending.Init()
	clear(q.latest)
	q.statuses = nil
}

// pop returns the next change, or else ends the delivery.
func (q *changeQueue) pop() (ViewChange, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	element := q.pending.Front()
	if element == nil {
		q.isDelivering = false
		return ViewChange{}, false
	}
	change := element.Value.(pendingChange)
	if change.holder == nil {
		q.pending.Remove(element)
		q.statuses = q.statuses[1:]
		return ViewChange{Type: change.kind}, true
	}
	q.remove(element)
	return ViewChange{Type: change.kind, Holder: *change.holder}, true
}

// deliverNext delivers one change. The next gets a new goroutine, because the listener can end this one.
func (q *changeQueue) deliverNext() {
	change, found := q.pop()
	if !found {
		return
	}
	defer func() {
		if value := recover(); value != nil {
			q.log.Error("holdfast: the listener of a view has panicked", "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
		}
		go q.deliverNext()
	}()
	q.handle(change)
}
