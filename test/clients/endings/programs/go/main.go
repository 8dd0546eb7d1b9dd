// The Go program of the table of endings. ../../README.md describes its arguments, files and events.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holdfast.invalid/holdfast"
)

// A locker is a client or a session.
type locker interface {
	WithLock(ctx context.Context, name string, work holdfast.Work, opts ...holdfast.Option) error
	Close() error
}

var (
	ending, holder, kindOfWork, name = os.Args[1], os.Args[2], os.Args[3], os.Args[4]

	errFailure = errors.New(os.Getenv("FAILURE"))
	ttl        = holdfast.TTL(10 * time.Second)
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func record(event string) {
	events := must(os.OpenFile("events", os.O_APPEND|os.O_WRONLY, 0))
	defer events.Close()
	must(fmt.Fprintln(events, event))
}

func recordClose(err error) {
	if err != nil {
		record("incomplete")
		return
	}
	record("closed")
}

func waitFor(ctx context.Context, file string) {
	for ctx.Err() == nil {
		if _, err := os.Stat(file); err == nil {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func installHandler(innermost locker) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		<-signals
		recordClose(innermost.Close())
		os.Exit(0)
	}()
}

func newWork(innermost locker, stop func()) holdfast.Work {
	return func(ctx context.Context, _ *holdfast.Lock) error {
		if ending == "installed-handler" {
			installHandler(innermost)
		}
		record("started")
		waitFor(context.Background(), "end")
		switch ending {
		case "exit":
			os.Exit(3)
		case "triggered-handler":
			go func() { panic(errFailure) }()
		case "close":
			_ = innermost.Close()
			stop()
		}
		if kindOfWork == "obeys" {
			waitFor(ctx, "unblock")
			if ctx.Err() != nil {
				record("stopping")
			}
		}
		waitFor(context.Background(), "unblock")
		record("returned")
		return nil
	}
}

func hold(ctx context.Context, client *holdfast.Client, innermost locker, work holdfast.Work) error {
	switch holder {
	case "leader":
		return client.Lead(ctx, name, work, ttl)
	case "member":
		return client.RunInSession(ctx, func(ctx context.Context, session *holdfast.Session) error {
			return work(ctx, session.Member())
		}, ttl, holdfast.Member(name))
	case "schedule":
		return client.Schedule(ctx, name, "@every 1h", work, ttl, holdfast.CatchUp(time.Hour))
	case "partitions":
		return client.Partitions(ctx, name, holdfast.Count(1), work, ttl)
	case "session":
		return innermost.WithLock(ctx, name, work)
	default:
		return client.WithLock(ctx, name, work, ttl)
	}
}

func main() {
	ctx := context.Background()
	if ending == "signal" {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
	}
	client := must(holdfast.New(holdfast.Config{}))
	defer func() { recordClose(client.Close()) }()
	var innermost locker = client
	if holder == "session" {
		innermost = must(client.NewSession(ctx, ttl))
		defer func() { recordClose(innermost.Close()) }()
	}

	serving, stopServing := context.WithCancel(ctx)
	defer stopServing()
	go func() {
		log.Print("the holder has ended: ", hold(ctx, client, innermost, newWork(innermost, stopServing)))
	}()
	waitFor(context.Background(), "end")
	switch ending {
	case "return":
		return
	case "error":
		defer innermost.Close() // Go shows the value of a panic only to the deferred function itself.
		panic(errFailure)
	case "handled-error":
		log.Print(errFailure)
		recordClose(client.CloseWithin(15 * time.Second))
		os.Exit(1)
	case "other-exit":
		log.Print(client.WithLock(ctx, fmt.Sprint("other-", os.Getpid()), func(context.Context, *holdfast.Lock) error {
			os.Exit(3)
			return nil
		}))
	}
	<-serving.Done()
}
