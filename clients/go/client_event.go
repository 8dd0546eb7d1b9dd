package holdfast

import "time"

// A ClientEventKind says what a [ClientEvent] reports. Later releases may add kinds.
type ClientEventKind string

const (
	// EventGrant reports that the application has got a lock. Exactly one [EventRelease] or
	// [EventLoss] with the same token follows.
	EventGrant ClientEventKind = "grant"
	// EventRelease reports that a lock has protected its work to the end.
	EventRelease ClientEventKind = "release"
	// EventLoss reports a lost lock. For a revoked lock, it comes when the work has stopped or
	// the lease has run out.
	EventLoss ClientEventKind = "loss"
	// EventRenewalLate reports that less than a third of the TTL of a lock or a session is left.
	// It comes once until a renewal succeeds.
	EventRenewalLate ClientEventKind = "renewal_late"
	// EventUnreachable reports that no node has been usable for three seconds.
	EventUnreachable ClientEventKind = "unreachable"
	// EventRecovered reports the end of that outage, even if the application makes no call.
	EventRecovered ClientEventKind = "recovered"
)

// A ClientEvent is passed to [Config.Listener]. Fields that do not apply to its kind are zero.
type ClientEvent struct {
	// Kind says what has happened.
	Kind ClientEventKind
	// Lock is the name of the lock.
	Lock string
	// Token is the fencing token of the grant.
	Token int64
	// Mode is "exclusive", "shared" or "permits".
	Mode string
	// Session is the ID of the lock's [Session], or of the session whose renewal is late.
	Session string
	// Waited is the time from the start of the acquire until the grant.
	Waited time.Duration
	// Held is the time from the grant until its release or loss.
	Held time.Duration
	// Err is the [LostError] that the holder gets.
	Err error
	// EndedBy is the cause of a loss, such as "revoked" or "broken". It is "unknown" if no
	// node has reported one, as at the deadline.
	EndedBy string
	// Message describes a late renewal, an outage or its end for people.
	Message string
}
