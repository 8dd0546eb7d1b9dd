package holdfast

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"
)

const (
	// queuedEventsMax limits the memory that a slow listener can take.
	queuedEventsMax = 10_000
	// listenerGrace is how long Close waits for the listener to receive the last events.
	listenerGrace = time.Second
)

// A listener passes events to the application's function, in order and on goroutines that do
// nothing else. Publishing never blocks.
type listener struct {
	handle func(ClientEvent)
	work   *runningWork
	log    *slog.Logger

	queue         chan *ClientEvent
	undelivered   atomic.Int64  // A goroutine runs while this is positive.
	idle          chan struct{} // gets an element whenever all events are delivered
	isOverflowing atomic.Bool
}

func newListener(handle func(ClientEvent), work *runningWork, log *slog.Logger) *listener {
	return &listener{handle: handle, work: work, log: log, queue: make(chan *ClientEvent, queuedEventsMax), idle: make(chan struct{}, 1)}
}

func (l *listener) publish(event ClientEvent) {
	select {
	case l.queue <- &event:
		if l.undelivered.Add(1) == 1 {
			go l.deliverNext()
		}
	default:
		if !l.isOverflowing.Swap(true) {
			go l.log.Warn("holdfast: the listener is too slow, so the client drops events", "queued", queuedEventsMax)
		}
	}
}

func (l *listener) publishReachability(isReachable bool, message string) {
	kind := EventUnreachable
	if isReachable {
		kind = EventRecovered
	}
	l.publish(ClientEvent{Kind: kind, Message: message})
}

// deliverNext delivers one event. The next gets a new goroutine, because the function can end this one.
func (l *listener) deliverNext() {
	defer l.continueDelivery()
	defer func() {
		if value := recover(); value != nil {
			l.log.Error("holdfast: the listener has panicked", "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
		}
	}()
	// The function counts as work, so that a Close in it does not wait for itself.
	defer l.work.addIn(nil)()
	l.handle(*<-l.queue)
}

func (l *listener) continueDelivery() {
	if l.undelivered.Add(-1) > 0 {
		go l.deliverNext()
		return
	}
	l.isOverflowing.Store(false)
	select {
	case l.idle <- struct{}{}:
	default:
	}
}

// flush waits briefly until the function has received all events. The listener may be nil.
func (l *listener) flush() {
	timeout := time.After(listenerGrace)
	for l != nil && l.undelivered.Load() > 0 {
		select {
		case <-l.idle:
		case <-timeout:
			return
		}
	}
}
