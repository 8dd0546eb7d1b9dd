package holdfast

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// An Option configures how a lock is acquired. If an option is invalid, or does
// not apply to the method that receives it, the method returns an error.
type Option func(*options) error

// A recipe is a use of a lock. Its value lists the methods in errors.
type recipe string

const (
	recipeLock  recipe = "WithLock, Acquire, TryAcquire"
	recipeMulti recipe = "WithLocks, AcquireAll"
	recipeOnce  recipe = "Once"
	recipeLead  recipe = "Lead"

	recipeSession      recipe = "NewSession"
	recipeRunInSession recipe = "RunInSession"
	recipeSchedule     recipe = "Schedule"
	recipePartitions   recipe = "Partitions"
)

type options struct {
	recipe      recipe
	body        acquireBody
	metadata    metadata
	member      string         // the member lock of RunInSession, or ""
	maxWait     *time.Duration // nil waits until the context ends
	onError     func(error)
	onQueued    func(QueuePosition)
	retryDenied bool
	session     *Session // nil for a lock with a lease of its own
	isByHand    bool     // whether the caller releases the lock, instead of running work under it

	schedule      nextRunBody
	drain         *time.Duration // nil has no limit
	maxPartitions int
	healthyAfter  time.Duration
}

type acquireBody struct {
	Locks       []string        `json:"locks,omitzero"` // for a multi-lock
	RequestID   string          `json:"requestId"`
	Wait        millis          `json:"waitMs,omitzero"`
	Poll        *millis         `json:"pollMs,omitzero"`
	TTL         millis          `json:"ttlMs,omitzero"`
	Session     string          `json:"session,omitzero"`
	MinHold     millis          `json:"minHoldMs,omitzero"`
	MaxHold     millis          `json:"maxHoldMs,omitzero"`
	LockDelay   millis          `json:"lockDelayMs,omitzero"`
	Mode        string          `json:"mode,omitzero"`
	Limit       int             `json:"limit,omitzero"`
	Permits     int             `json:"permits,omitzero"`
	Owner       string          `json:"owner"`
	Metadata    json.RawMessage `json:"metadata,omitzero"`
	Run         string          `json:"once,omitzero"`
	Confirm     bool            `json:"confirm,omitzero"`
	MaxAttempts int             `json:"maxAttempts,omitzero"`
	RetryDelay  millis          `json:"retryMs,omitzero"`
	Keep        bool            `json:"keep,omitzero"`
}

// apply applies the options on top of a recipe's defaults.
func (o *options) apply(opts []Option) error {
	o.body.TTL = toMillis(30 * time.Second)
	for _, opt := range opts {
		if opt == nil {
			return errors.New("holdfast: an option is nil")
		}
		if err := opt(o); err != nil {
			return fmt.Errorf("holdfast: %w", err)
		}
	}
	if err := o.encodeMetadata(); err != nil {
		return fmt.Errorf("holdfast: %w", err)
	}
	switch body := o.body; {
	case o.opensSession() && (o.maxWait != nil || body.MinHold+body.MaxHold+body.LockDelay > 0):
		return fmt.Errorf("holdfast: MaxWait, MinHold, MaxHold and LockDelay do not apply to %s: pass them with each lock", o.recipe)
	case o.recipe == recipeRunInSession && o.member == "" && body.Metadata != nil:
		return errors.New("holdfast: the Metadata of RunInSession belongs to its member lock: also pass Member")
	case body.Mode != "" && body.Limit > 0:
		return errors.New("holdfast: Shared and Semaphore cannot be combined")
	case body.Permits > body.Limit:
		return fmt.Errorf("holdfast: Permits(%d) needs a Semaphore with at least as many", body.Permits)
	case body.MaxHold > 0 && body.MinHold > body.MaxHold:
		return errors.New("holdfast: MinHold cannot exceed MaxHold")
	}
	return nil
}

func (o *options) opensSession() bool {
	return o.recipe == recipeSession || o.recipe == recipeRunInSession
}

// encodeMetadata puts the metadata into the request. A leader always has a value, by which the
// cluster recognizes an election.
func (o *options) encodeMetadata() (err error) {
	if o.recipe == recipeLead {
		if splitValue(o.metadata.fields).value != nil {
			return errors.New(`the Metadata of a leader cannot have the field "value": pass it as Value`)
		}
		if o.metadata.value == nil {
			o.metadata.value = json.RawMessage("null")
		}
	}
	o.body.Metadata, err = o.metadata.encode()
	return err
}

// TTL sets how long the lock or the [Session] outlives a crashed holder, from one second
// to one day. It does not limit the work. The default is 30 seconds.
func TTL(d time.Duration) Option {
	return func(o *options) error {
		if o.session != nil {
			return errors.New("TTL does not apply to a lock in a session, which has the session's: pass it to NewSession")
		}
		o.body.TTL = toMillis(d)
		return inRange("TTL", d, time.Second, day)
	}
}

// MaxWait limits the wait for a busy lock, after which the call fails with
// [ErrHeld]. Unlike a deadline of the context, it does not limit the work.
// MaxWait(0) tries once. It does not apply to [Client.Lead].
func MaxWait(d time.Duration) Option {
	return func(o *options) error {
		o.maxWait = &d
		if o.recipe == recipeLead {
			return errors.New("MaxWait does not apply to Lead, which campaigns until its context ends")
		}
		return inRange("MaxWait", d, 0, 365*day)
	}
}

// tryOnce is the last option of TryAcquire.
func tryOnce(o *options) error {
	if o.maxWait != nil && *o.maxWait > 0 {
		return errors.New("MaxWait does not apply to TryAcquire, which never waits: use Acquire")
	}
	return MaxWait(0)(o)
}

// MaxHold ends the grant after d, regardless of renewals.
func MaxHold(d time.Duration) Option {
	return func(o *options) error {
		o.body.MaxHold = toMillis(d)
		return inRange("MaxHold", d, time.Second, day)
	}
}

// MinHold keeps the lock unavailable for d after the grant, even if it is
// released earlier.
func MinHold(d time.Duration) Option {
	return func(o *options) error {
		o.body.MinHold = toMillis(d)
		return inRange("MinHold", d, 0, day)
	}
}

// LockDelay keeps the lock unavailable for d after its holder has lost it
// without releasing it.
func LockDelay(d time.Duration) Option {
	return func(o *options) error {
		o.body.LockDelay = toMillis(d)
		return inRange("LockDelay", d, 0, time.Hour)
	}
}

// Shared acquires the lock as a reader of a read-write lock.
func Shared() Option {
	return func(o *options) error {
		o.body.Mode = "shared"
		return o.require(recipeLock, "Shared")
	}
}

// Semaphore makes the lock a semaphore with limit permits. All its holders and
// waiters must use the same limit.
func Semaphore(limit int) Option {
	return func(o *options) error {
		o.body.Limit = limit
		return errors.Join(o.require(recipeLock, "Semaphore"), inRange("Semaphore", limit, 1, 1_000_000))
	}
}

// Permits sets how many permits of a [Semaphore] to acquire. The default is 1.
func Permits(n int) Option {
	return func(o *options) error {
		o.body.Permits = n
		return inRange("Permits", n, 1, 1_000_000)
	}
}

// Value makes [Client.Lead] publish the JSON encoding of v, such as the
// leader's address, as [Holder.Value]. It is limited to 4 KiB.
func Value(v any) Option {
	return func(o *options) (err error) {
		o.metadata.value, err = encodeValue(v)
		return errors.Join(err, o.require(recipeLead, "Value"))
	}
}

// Metadata attaches the JSON encoding of v to a lock or a [Session], where other clients
// can read it, as in [Holder.Metadata]. It must be a JSON object of at most 4 KiB, so pass
// a struct or a map. A leader's metadata also has its [Value], in the field "value".
// [Lock.SetMetadata] replaces it. For [Client.RunInSession], it is the metadata with which each
// session acquires its [Member] lock.
func Metadata(v any) Option {
	return func(o *options) (err error) {
		o.metadata.fields, err = encodeFields(v)
		return errors.Join(err, o.require(recipeLock, "Metadata", recipeMulti, recipeOnce, recipeLead, recipeSession, recipeRunInSession))
	}
}

// Member makes [Client.RunInSession] join a group: it acquires this exclusive lock in each
// session, and runs the work only while it holds it. Give each process a name of its own below
// a common prefix, such as "workers/a". A second process with the same name waits.
func Member(name string) Option {
	return func(o *options) error {
		o.member = name
		if err := checkName(name); err != nil {
			return errors.New(strings.TrimPrefix(err.Error(), "holdfast: "))
		}
		return o.require(recipeRunInSession, "Member")
	}
}

// A QueuePosition describes a request that waits for a lock.
type QueuePosition struct {
	// Sequence is the request's sequence number, which its grant has as [Lock.Sequence].
	Sequence int64
	// Position is 1 for the next request to be served. It is 0 for a multi-lock, which is in no queue.
	Position int
}

// OnQueued calls f as soon as the request is queued, and then at most every three seconds if
// its position has changed. It is not called if the lock is free. The caller's goroutine runs
// f, which must return quickly, because the request is not polled meanwhile.
func OnQueued(f func(QueuePosition)) Option {
	return func(o *options) error {
		o.onQueued = f
		return o.require(recipeLock, "OnQueued", recipeMulti, recipeOnce, recipeLead)
	}
}

// RetryDenied says whether [Client.Lead] reports a denial to [OnError] and campaigns
// again, instead of returning [ErrDenied]. Set it if a valid key may still arrive
// through [Config.KeyFile] or [Config.KeyFunc]. The default is false for Lead and
// [Client.RunInSession], and true for [Client.Schedule] and [Client.Partitions].
func RetryDenied(retry bool) Option {
	return func(o *options) error {
		o.retryDenied = retry
		return o.require(recipeLead, "RetryDenied", recipeRunInSession, recipeSchedule, recipePartitions)
	}
}

// OnError makes [Client.Lead] pass the errors after which it campaigns again to
// f, instead of logging them. The campaign waits until f returns. [Client.RunInSession]
// does the same before it opens a new session.
//
// [Client.Schedule] and [Client.Partitions] pass failed work, lost locks, missed runs
// and outages to f. They call it with one error at a time, and continue meanwhile.
func OnError(f func(error)) Option {
	return func(o *options) error {
		o.onError = f
		return o.require(recipeLead, "OnError", recipeRunInSession, recipeSchedule, recipePartitions)
	}
}

// MaxAttempts gives up a run of [Client.Once] or [Client.Schedule] after n failed
// attempts by all clients together. The default is 3.
func MaxAttempts(n int) Option {
	return func(o *options) error {
		o.body.MaxAttempts = n
		return errors.Join(o.require(recipeOnce, "MaxAttempts", recipeSchedule), inRange("MaxAttempts", n, 1, 1000))
	}
}

// RetryDelay sets the backoff after the first failed attempt at a run of
// [Client.Once] or [Client.Schedule]. It doubles with each further one. The default
// is 15 seconds.
//
// For [Client.Partitions], it is the delay before work is restarted, which doubles
// with each failure in a row, up to 32 times. The default is one second.
func RetryDelay(d time.Duration) Option {
	return func(o *options) error {
		o.body.RetryDelay = toMillis(d)
		return errors.Join(o.require(recipeOnce, "RetryDelay", recipeSchedule, recipePartitions), inRange("RetryDelay", d, 0, day))
	}
}

// KeepRun never evicts a run of [Client.Once] from its job's history. Use it
// for a run that is requested at every start.
func KeepRun() Option {
	return func(o *options) error {
		o.body.Keep = true
		return o.require(recipeOnce, "KeepRun")
	}
}

func (o *options) require(r recipe, option string, others ...recipe) error {
	if o.recipe == r || slices.Contains(others, o.recipe) {
		return nil
	}
	methods := string(r)
	for _, other := range others {
		methods += ", " + string(other)
	}
	if most, last, hasSeveral := strings.CutLast(methods, ", "); hasSeveral {
		methods = most + " and " + last
	}
	return fmt.Errorf("%s applies only to %s", option, methods)
}
