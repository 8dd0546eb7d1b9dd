// This program was written for the client of release 0.6.0, and uses all its API.
// output.txt has what it printed then. Neither file may change.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log"
	"log/slog"
	"os"
	"time"

	"holdfast.invalid/holdfast"
)

// Programs that mock the client depend on the exact signatures.
type locker interface {
	Acquire(context.Context, string, ...holdfast.Option) (*holdfast.Lock, error)
	TryAcquire(context.Context, string, ...holdfast.Option) (*holdfast.Lock, error)
	WithLock(context.Context, string, holdfast.Work, ...holdfast.Option) error
	Once(context.Context, string, string, holdfast.Work, ...holdfast.Option) (bool, error)
	Lead(context.Context, string, holdfast.Work, ...holdfast.Option) error
	Inspect(context.Context, string) (holdfast.LockInfo, error)
	Observe(context.Context, string) iter.Seq2[*holdfast.Holder, error]
	Close() error
}

var (
	ctx     = context.Background()
	errWork = errors.New("the work failed")
	long    = holdfast.TTL(time.Hour)
)

func main() {
	config := holdfast.Config{
		Endpoints: []string{os.Getenv("HOLDFAST_ENDPOINTS")}, Key: os.Getenv("HOLDFAST_KEY"), KeyFile: "", CAFile: "",
		Owner: "old", Timeout: time.Minute, IgnoreMembers: true, Logger: slog.New(slog.DiscardHandler),
	}
	must(json.Marshal(config))
	var client locker = must(holdfast.New(config))
	locks(client)
	stops(client)
	jobs(client)
	elections(client)
	show("work that the client stops", client.WithLock(ctx, "billing/closed", func(ctx context.Context, _ *holdfast.Lock) error {
		go client.Close()
		<-ctx.Done()
		return ctx.Err()
	}))
	show("close", client.Close())
	show("after close", client.WithLock(ctx, "billing/closed", succeed))
}

func locks(client locker) {
	lock := must(client.Acquire(ctx, "billing/a", long, holdfast.MaxHold(time.Hour), holdfast.LockDelay(time.Second)))
	info := must(client.Inspect(ctx, lock.Name()))
	holder := info.Holders[0]
	fmt.Println("holder:", holder.Token == lock.Token(), holder.Owner, holder.Mode, holder.Value == nil, info.QueueLength, lock.Attempt())
	_, err := client.TryAcquire(ctx, "billing/a")
	show("busy", err)
	show("busy after a wait", client.WithLock(ctx, "billing/a", succeed, holdfast.MaxWait(10*time.Millisecond)))
	short, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	show("deadline", client.WithLock(short, "billing/a", succeed))
	show("release", lock.Release())
	show("second release", lock.Release())
	show("released context", context.Cause(lock.Context()))
	show("denied", client.WithLock(ctx, "payroll/a", succeed))
	show("semaphore", client.WithLock(ctx, "billing/b", succeed, holdfast.Semaphore(3), holdfast.Permits(2), holdfast.MinHold(time.Second)))
	show("shared", client.WithLock(ctx, "billing/c", func(ctx context.Context, first *holdfast.Lock) error {
		return client.WithLock(ctx, "billing/c", func(_ context.Context, second *holdfast.Lock) error {
			fmt.Println("same reading token:", first.ReadingToken() == second.ReadingToken())
			return second.Err()
		}, holdfast.Shared())
	}, holdfast.Shared()))
}

func stops(client locker) {
	fmt.Println("own error:", client.WithLock(ctx, "billing/d", fail) == errWork)
	show("early release", client.WithLock(ctx, "billing/d", func(_ context.Context, lock *holdfast.Lock) error {
		return errors.Join(lock.Release(), client.WithLock(ctx, "billing/d", succeed, holdfast.MaxWait(0)))
	}))
	canceled, cancel := context.WithCancel(ctx)
	fmt.Println("cancellation:", context.Canceled == client.WithLock(canceled, "billing/d", func(ctx context.Context, _ *holdfast.Lock) error {
		cancel()
		return ctx.Err()
	}))
	err := client.WithLock(ctx, "billing/e", func(ctx context.Context, _ *holdfast.Lock) error {
		<-ctx.Done()
		return fmt.Errorf("query: %w", ctx.Err())
	}, holdfast.MaxHold(time.Second))
	show("loss", err)
	loss := err.(*holdfast.LostError)
	fmt.Println("lost:", loss.Lock, loss.EndedBy, loss.Detail != "")
}

func jobs(client locker) {
	once := func(run string, work holdfast.Work, attempts int) {
		ran, err := client.Once(ctx, "billing/invoices", run, work, holdfast.MaxAttempts(attempts), holdfast.RetryDelay(0), holdfast.KeepRun())
		show(fmt.Sprint(run, " ran=", ran), err)
	}
	once("retried", fail, 2)
	once("retried", func(_ context.Context, lock *holdfast.Lock) error { return lock.Release() }, 2)
	once("retried", succeed, 2)
	once("given up", fail, 1)
	once("given up", succeed, 1)
}

func elections(client locker) {
	work := holdfast.Work(fail)
	onError := holdfast.OnError(func(err error) {
		show("reported", err)
		work = func(ctx context.Context, lock *holdfast.Lock) error {
			for leader, err := range client.Observe(ctx, lock.Name()) {
				fmt.Printf("leader: %s\n", must(leader, err).Value)
				break
			}
			return nil
		}
	})
	show("lead", client.Lead(ctx, "billing/leader", func(ctx context.Context, lock *holdfast.Lock) error {
		return work(ctx, lock)
	}, holdfast.Value(8080), onError))
	show("denied campaign", client.Lead(ctx, "payroll/leader", succeed))
}

func succeed(context.Context, *holdfast.Lock) error { return nil }
func fail(context.Context, *holdfast.Lock) error    { return errWork }

// show prints everything that an error matches.
func show(what string, err error) {
	fmt.Print(what, ": ", err == nil)
	for _, target := range []error{
		holdfast.ErrHeld, holdfast.ErrLost, holdfast.ErrReleased, holdfast.ErrClosed, holdfast.ErrUnavailable, holdfast.ErrDenied,
		holdfast.ErrAttemptsExhausted, context.Canceled, context.DeadlineExceeded, errWork,
	} {
		if errors.Is(err, target) {
			fmt.Printf(" [%v]", target)
		}
	}
	if apiErr := new(holdfast.APIError); errors.As(err, &apiErr) {
		fmt.Print(" ", apiErr.Status, " ", apiErr.Code, " ", apiErr.Detail != "")
	}
	fmt.Println()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
