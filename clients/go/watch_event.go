package holdfast

import (
	"encoding/json"
	"fmt"
)

// A WatchEventType says what a [WatchEvent] reports. Later releases may add types.
type WatchEventType string

// These events describe the watch itself, and are about no lock.
const (
	WatchReset  WatchEventType = "reset"  // The consumer must discard its state. The current state follows.
	WatchSynced WatchEventType = "synced" // The current state is complete.
)

// These events have a [WatchEvent.Holder].
const (
	WatchHeld     WatchEventType = "held"     // The holder is part of the current state.
	WatchGranted  WatchEventType = "granted"  // A request got the lock.
	WatchChanged  WatchEventType = "changed"  // The holder has new metadata or a new mode.
	WatchRevoked  WatchEventType = "revoked"  // The holder must stop. A later event reports the end of its grant.
	WatchReleased WatchEventType = "released" // The holder released the lock, or closed its session.
	WatchExpired  WatchEventType = "expired"  // The grant reached a time limit.
	WatchBroken   WatchEventType = "broken"   // Another caller ended the grant.
	WatchResting  WatchEventType = "resting"  // A cooldown started.
	WatchRested   WatchEventType = "rested"   // A cooldown ended.
)

// These events have a [WatchEvent.Waiter].
const (
	WatchWaiting WatchEventType = "waiting" // The waiter is part of the current state.
	WatchQueued  WatchEventType = "queued"  // A request joined the queue.
	WatchLeft    WatchEventType = "left"    // A request left the queue without getting the lock.
)

// A WatchEvent is a change of a lock, or a part of its state. It may be outdated as soon as
// it arrives, so it gives no permission to work.
type WatchEvent struct {
	// ID lets a later watch resume [After] this event. It is empty from [WatchReset]
	// until [WatchSynced].
	ID string
	// Type says what has happened.
	Type WatchEventType
	// Lock is the full name of the lock.
	Lock string
	// QueueLength is the number of waiters after the event.
	QueueLength int
	// Holder is nil unless the event is about a holder. A cooldown has the mode "resting".
	Holder *Holder
	// Waiter is nil unless the event is about a waiter.
	Waiter *Waiter
	// EndedBy says how the holder's grant or cooldown ended. It is empty unless this event ends it.
	EndedBy string
	// Reason is the operator's reason for revoking or breaking the lock.
	Reason string

	isRevoked bool // of the holder
}

// decodeWatchEvent returns nil for an event that consumers do not get, such as a heartbeat or
// a type of a later release.
func decodeWatchEvent(raw streamEvent) (*WatchEvent, error) {
	var decoded struct {
		WatchEvent
		Holder *LockHolder
	}
	isComplete := json.Unmarshal(raw.data, &decoded) == nil && string(decoded.Type) == raw.name
	event := &decoded.WatchEvent
	if holder := decoded.Holder; holder != nil {
		event.Holder, event.isRevoked = &holder.Holder, holder.Revoked
	}
	switch WatchEventType(raw.name) {
	case WatchReset, WatchSynced:
	case WatchHeld, WatchGranted, WatchChanged, WatchRevoked, WatchResting:
		isComplete = isComplete && event.Lock != "" && event.Holder != nil
	case WatchReleased, WatchExpired, WatchBroken, WatchRested:
		isComplete = isComplete && event.Lock != "" && event.Holder != nil && event.EndedBy != ""
	case WatchWaiting, WatchQueued, WatchLeft:
		isComplete = isComplete && event.Lock != "" && event.Waiter != nil
	default:
		return nil, nil
	}
	if !isComplete {
		return nil, fmt.Errorf("an event of the type %s is malformed", raw.name)
	}
	if event.Holder != nil {
		event.Holder.extractValue()
	}
	return event, nil
}
