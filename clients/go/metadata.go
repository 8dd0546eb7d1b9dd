package holdfast

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// metadataBytesMax is the limit of the nodes.
const metadataBytesMax = 4096

// metadata is what a holder publishes with its lock.
type metadata struct {
	value  json.RawMessage // nil unless the holder is a leader
	fields json.RawMessage // a JSON object without that value, or nil
}

// encodeFields returns the JSON object for the argument of Metadata or SetMetadata.
func encodeFields(v any) (json.RawMessage, error) {
	fields, err := encodeJSON(v)
	if err != nil {
		return nil, fmt.Errorf("invalid Metadata: %w", err)
	}
	if fields[0] != '{' {
		return nil, errors.New("invalid Metadata: it must be encoded as a JSON object, so pass a struct or a map")
	}
	return fields, inRange("size of Metadata", len(fields), 0, metadataBytesMax)
}

func encodeValue(v any) (json.RawMessage, error) {
	value, err := encodeJSON(v)
	if err != nil {
		return nil, fmt.Errorf("invalid Value: %w", err)
	}
	return value, nil
}

// splitValue separates the field "value" from the other fields of a JSON object, which may be nil.
func splitValue(object json.RawMessage) metadata {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(object, &fields) // Without an object, there are no fields.
	value, hasValue := fields["value"]
	if !hasValue {
		return metadata{fields: object}
	}
	delete(fields, "value")
	others, _ := encodeJSON(fields) // The fields are valid JSON.
	return metadata{value: value, fields: others}
}

// withFields returns the metadata with other fields. A leader keeps its value, unless they have one.
func (m metadata) withFields(fields json.RawMessage) metadata {
	if m.value == nil {
		return metadata{fields: fields}
	}
	next := splitValue(fields)
	if next.value == nil {
		next.value = m.value
	}
	return next
}

// encode returns the JSON object that the cluster stores. A leader's value is its first field.
func (m metadata) encode() (json.RawMessage, error) {
	if m.value == nil {
		return m.fields, nil
	}
	if len(m.fields) <= len("{}") {
		object := fmt.Appendf(nil, `{"value":%s}`, m.value)
		return object, inRange("size of Value", len(object), 0, metadataBytesMax)
	}
	object := fmt.Appendf(nil, `{"value":%s,%s`, m.value, m.fields[1:])
	return object, inRange("size of Value and Metadata", len(object), 0, metadataBytesMax)
}

// SetMetadata replaces the lock's [Metadata] with the JSON encoding of v, which must be an
// object of at most 4 KiB. Watches and views report the change. A leader keeps its [Value],
// unless v has the field "value".
//
// It works for as long as the lock is held, also after a revocation or another signal to stop.
// Pass [context.WithoutCancel] to announce then that the holder is draining. Calls take effect
// in the order in which they begin, and fail with [ErrUnavailable] after [Config.Timeout].
func (l *Lock) SetMetadata(ctx context.Context, v any) error {
	if err := l.setMetadata(ctx, v); err != nil {
		return fmt.Errorf("set the metadata of lock %q: %w", l.grant.name, withContextErr(ctx, err))
	}
	if l.stub != nil && l.stub.OnSetMetadata != nil {
		l.stub.OnSetMetadata(v)
	}
	return nil
}

func (l *Lock) setMetadata(ctx context.Context, v any) error {
	fields, err := encodeFields(v)
	if err != nil {
		return fmt.Errorf("holdfast: %w", err)
	}
	if loss := l.currentLoss(); loss != nil && !l.mayOutlast(loss) {
		return loss
	}
	return l.updateMetadata(ctx, func(current metadata) (metadata, error) { return current.withFields(fields), nil })
}

// mayOutlast reports whether the lock may be held despite the loss. A revoked grant lasts until
// its deadline, which a stub does not have.
func (l *Lock) mayOutlast(loss *LostError) bool {
	return loss.EndedBy == "revoked" && l.stub == nil && l.client.now().Before(l.deadline())
}

// Proclaim replaces the [Value] that a leader publishes, for the rest of its term.
// Its [Metadata] stays as it is. It applies only to the lock of [Client.Lead]; other
// holders call [Lock.SetMetadata].
func (l *Lock) Proclaim(ctx context.Context, value any) error {
	if err := l.proclaim(ctx, value); err != nil {
		return fmt.Errorf("proclaim in election %q: %w", l.grant.name, withContextErr(ctx, err))
	}
	if l.stub != nil && l.stub.OnProclaim != nil {
		l.stub.OnProclaim(value)
	}
	return nil
}

func (l *Lock) proclaim(ctx context.Context, v any) error {
	value, err := encodeValue(v)
	if err != nil {
		return fmt.Errorf("holdfast: %w", err)
	}
	if loss := l.currentLoss(); loss != nil {
		return loss
	}
	return l.updateMetadata(ctx, func(current metadata) (metadata, error) {
		if current.value == nil {
			return current, l.explainNoLeader()
		}
		return metadata{value: value, fields: current.fields}, nil
	})
}

func (l *Lock) explainNoLeader() error {
	if l.stub != nil && l.grant.session == nil {
		return errors.New("this Stub is no leader, and Proclaim applies only to Lead: set Stub.OnProclaim to imitate a leader")
	}
	return errors.New("this holder is no leader, and Proclaim applies only to Lead: call SetMetadata")
}

// A metadataUpdate is one call of SetMetadata or Proclaim. Its revision keeps a delayed
// attempt from undoing a later call.
type metadataUpdate struct {
	Token    int64           `json:"token"`
	Metadata json.RawMessage `json:"metadata"`
	Revision int64           `json:"revision"`

	previous metadata
}

// updateMetadata derives new metadata from that of the latest call, and publishes it. The
// function change runs under the lock's mutex.
func (l *Lock) updateMetadata(ctx context.Context, change func(metadata) (metadata, error)) error {
	if isClosed(l.finished) {
		return cmp.Or(l.lossErr(), ErrReleased)
	}
	update, err := l.beginUpdate(change)
	if err != nil {
		return fmt.Errorf("holdfast: %w", err)
	}
	if l.stub != nil {
		return context.Cause(ctx)
	}

	ctx, cancel := l.client.running.limit(ctx)
	defer cancel(nil)
	proclaim := l.grant.requestWith("proclaim", update)
	_, err = l.client.callWithin(ctx, l.client.timeout, proclaim)
	switch rejection := asAPIError(err); {
	case err == nil:
	case ctx.Err() != nil: // The rejection may be the cause of ctx.
	case rejection.Code == "token_stale" && l.state.Load().isFinished:
		return cmp.Or(l.lossErr(), ErrReleased) // The release has overtaken this call.
	case rejection.Code == "token_stale":
		return l.lose(rejection.endedBy, rejection.Detail)
	case rejection.Code == "revision_stale" && l.revision.Load() > update.Revision:
		return nil // A later call has overtaken this one.
	case rejection.Code != "" && !proclaim.isInDoubt():
		l.undoUpdate(update)
	}
	return err
}

func (l *Lock) beginUpdate(change func(metadata) (metadata, error)) (metadataUpdate, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next, err := change(l.metadata)
	if err != nil {
		return metadataUpdate{}, err
	}
	object, err := next.encode()
	if err != nil {
		return metadataUpdate{}, err
	}
	update := metadataUpdate{Token: l.grant.token, Metadata: object, Revision: l.revision.Add(1), previous: l.metadata}
	l.metadata = next
	return update, nil
}

// undoUpdate keeps a later call from publishing a part of a rejected one.
func (l *Lock) undoUpdate(update metadataUpdate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.revision.Load() == update.Revision {
		l.metadata = update.previous
	}
}
