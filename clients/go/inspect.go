package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"slices"
)

// pageMax is the most entries that a node returns for one request.
const pageMax = "1000"

// LockInfo is a snapshot of a lock. It may be outdated as soon as it is read, so
// it gives no permission to work.
type LockInfo struct {
	// Holders are all holders in token order. A lock in cooldown has none.
	Holders []Holder
	// Waiters are all queued requests, in the order in which they will be served.
	Waiters []Waiter
	// MultiLockWaiters wait for this lock as part of a multi-lock, outside its queue.
	MultiLockWaiters []Waiter
	// QueueLength is the length of the queue.
	QueueLength int
}

// A LockSummary describes a lock in the result of [Client.List].
type LockSummary struct {
	// Name is the full name of the lock.
	Name string
	// Holders are all holders in token order. A lock in cooldown has none.
	Holders []Holder
	// QueueLength is the number of waiters, which [Client.Inspect] lists.
	QueueLength int
}

// A Holder holds a lock, or leads an election.
type Holder struct {
	// Token is the holder's fencing token.
	Token int64
	// Sequence is the holder's [Lock.Sequence].
	Sequence int64
	// Session is the holder's [Session.ID], or "" if the lock has a lease of its own.
	Session string
	// Owner is the holder's [Config.Owner].
	Owner string
	// Mode is "exclusive", "shared" or "permits".
	Mode string
	// Metadata is the JSON encoding of the holder's [Metadata], or nil.
	Metadata json.RawMessage
	// Value is the JSON encoding of a leader's [Value], so a string has quotes. Decode it
	// with [json.Unmarshal]. It is nil for other holders.
	Value json.RawMessage
}

// extractValue completes a holder that was decoded from JSON.
func (h *Holder) extractValue() {
	if string(h.Metadata) == "null" {
		h.Metadata = nil
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(h.Metadata, &fields) // Without metadata, there is no value.
	h.Value = fields["value"]
}

// A Waiter is a request that waits for a lock.
type Waiter struct {
	// Sequence is the request's sequence number. The lowest is served first.
	Sequence int64
	// Session is the waiter's [Session.ID], or "".
	Session string
	// Owner is the waiter's [Config.Owner].
	Owner string
	// Mode is "exclusive", "shared" or "permits".
	Mode string
}

// A lockPage has the first or the next holders and waiters of a lock.
type lockPage struct {
	Lock              string
	Holders           []Holder
	HolderCount       int // 0 unless the holders share the lock
	Queue             []Waiter
	QueueLength       int
	WaitingForSeveral []Waiter
	Cursor            string // "" on the last page
}

// holders leaves out a cooldown, which the API lists as a holder.
func (p *lockPage) holders() (holders []Holder) {
	for _, holder := range p.Holders {
		if holder.Mode == "resting" {
			continue
		}
		holder.extractValue()
		holders = append(holders, holder)
	}
	return holders
}

// Inspect returns all holders and waiters of a lock. It reads long lists in pages, between
// which the lock can change.
func (c *Client) Inspect(ctx context.Context, name string) (LockInfo, error) {
	if err := checkName(name); err != nil {
		return LockInfo{}, err
	}
	reading, cancel := c.open.limit(ctx)
	defer cancel(nil)
	info, err := c.inspect(reading, name)
	if err != nil {
		return LockInfo{}, fmt.Errorf("read lock %q: %w", name, withContextErr(ctx, err))
	}
	return info, nil
}

func (c *Client) inspect(ctx context.Context, name string) (info LockInfo, err error) {
	wasShared := false
	const first = "?limit=" + pageMax
	for query := first; ; {
		page, err := read[lockPage](ctx, c, lockPageRequest(name, query))
		if err != nil {
			return info, err
		}
		if len(page.Holders) > 0 && (!wasShared || page.HolderCount == 0) {
			info.Holders = nil // The lock has changed hands since the previous page.
		}
		wasShared = page.HolderCount > 0
		info.Holders = append(info.Holders, page.holders()...)
		info.Waiters = append(info.Waiters, page.Queue...)
		info.MultiLockWaiters = append(info.MultiLockWaiters, page.WaitingForSeveral...)
		info.QueueLength = page.QueueLength
		if page.Cursor == "" {
			info.dropGrantedWaiters()
			return info, nil
		}
		query = first + "&cursor=" + queryEscape(page.Cursor)
	}
}

// dropGrantedWaiters removes the waiters of one page that a later one lists as holders.
func (info *LockInfo) dropGrantedWaiters() {
	holds := make(map[int64]bool, len(info.Holders))
	for _, holder := range info.Holders {
		holds[holder.Sequence] = true
	}
	isGranted := func(w Waiter) bool { return holds[w.Sequence] }
	info.Waiters = slices.DeleteFunc(info.Waiters, isGranted)
	info.MultiLockWaiters = slices.DeleteFunc(info.MultiLockWaiters, isGranted)
}

func lockPageRequest(name, query string) *request {
	return &request{method: http.MethodGet, path: lockPath(name) + query, name: name, matches: func(r *response) bool { return r.Lock != "" }}
}

// List yields the locks whose names start with the prefix, in byte order of their names.
// A lock exists while it is held, waited for or in cooldown. List reads one page at a time,
// so the result is not one snapshot. If a read fails, the sequence ends with its error.
func (c *Client) List(ctx context.Context, prefix string) iter.Seq2[LockSummary, error] {
	return func(yield func(LockSummary, error) bool) {
		listing, cancel := c.open.limit(ctx)
		defer cancel(nil)
		if err := c.list(listing, prefix, func(lock LockSummary) bool { return yield(lock, nil) }); err != nil {
			yield(LockSummary{}, fmt.Errorf("list the locks with the prefix %q: %w", prefix, withContextErr(ctx, err)))
		}
	}
}

// A listPage has the first or the next locks of a listing.
type listPage struct {
	Locks  []lockPage
	Cursor string // "" on the last page
}

func listRequest(path string) *request {
	return &request{method: http.MethodGet, path: path, matches: func(r *response) bool { return r.Locks != nil }}
}

func (c *Client) list(ctx context.Context, prefix string, yield func(LockSummary) bool) error {
	first := "/v1/locks?limit=" + pageMax + "&prefix=" + queryEscape(prefix)
	for path := first; ; {
		page, err := read[listPage](ctx, c, listRequest(path+"&allHolders=true"))
		if asAPIError(err).Code == "invalid_request" {
			// A node of release 2.0.0 does not know the parameter.
			page, err = read[listPage](ctx, c, listRequest(path))
		}
		if err != nil {
			return err
		}
		for _, row := range page.Locks {
			lock := LockSummary{Name: row.Lock, Holders: row.holders(), QueueLength: row.QueueLength}
			if row.HolderCount > len(row.Holders) {
				info, err := c.inspect(ctx, row.Lock)
				if err != nil {
					return err
				}
				lock.Holders, lock.QueueLength = info.Holders, info.QueueLength
			}
			if !yield(lock) {
				return nil
			}
		}
		if page.Cursor == "" {
			return nil
		}
		path = first + "&cursor=" + queryEscape(page.Cursor)
	}
}

// read makes a call within the client's timeout, and decodes its response.
func read[T any](ctx context.Context, c *Client, req *request) (result T, err error) {
	resp, err := c.callWithin(ctx, c.timeout, req)
	if err == nil {
		err = json.Unmarshal(resp.content, &result)
	}
	return result, err
}
