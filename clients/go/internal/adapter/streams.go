package main

import (
	"context"
	"maps"

	"holdfast.invalid/holdfast"
)

func (c *cell) observe(ctx context.Context, name string) error {
	for leader, err := range c.client.Observe(ctx, name) {
		if err != nil {
			return unlessStopped(ctx, err)
		}
		report := fields{"cell": c.name, "report": "leader", "token": nil, "value": nil}
		if leader != nil {
			report["token"], report["value"] = leader.Token, leader.Value
		}
		write(report)
	}
	return nil
}

func (c *cell) watch(ctx context.Context, start command) error {
	watch := c.client.Watch
	if start.Prefix {
		watch = c.client.WatchPrefix
	}
	for event, err := range watch(ctx, start.Lock, holdfast.After(start.After)) {
		if err != nil {
			return unlessStopped(ctx, err)
		}
		report := fields{"cell": c.name, "report": "event", "type": event.Type, "id": event.ID, "lock": event.Lock, "endedBy": event.EndedBy}
		if event.Holder != nil {
			report["token"] = event.Holder.Token
		}
		write(withoutEmpty(report))
	}
	return nil
}

// unlessStopped drops the error with which a sequence ends after the command stop.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func reportClientEvent(cell string, event holdfast.ClientEvent) {
	report := fields{"cell": cell, "report": "heard", "event": event.Kind, "lock": event.Lock, "endedBy": event.EndedBy}
	switch event.Kind {
	case holdfast.EventGrant:
		report["token"], report["waitedMs"] = event.Token, event.Waited.Milliseconds()
	case holdfast.EventRelease, holdfast.EventLoss:
		report["token"], report["heldMs"] = event.Token, event.Held.Milliseconds()
	}
	write(withoutEmpty(report))
}

func withoutEmpty(f fields) fields {
	maps.DeleteFunc(f, func(_ string, value any) bool { return value == "" })
	return f
}
