package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"holdfast.invalid/holdfast"
)

// The examples of the methods use the client and the context of the first.
var (
	client *holdfast.Client
	ctx    context.Context
)

// write stands for a write to a resource that checks the fencing token.
func write(ctx context.Context, token int64) error {
	fmt.Println("writing with token", token)
	return ctx.Err()
}

func Example() {
	client, err := holdfast.New(holdfast.Config{}) // reads HOLDFAST_ENDPOINTS
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.WithLock(context.Background(), "report", func(ctx context.Context, lock *holdfast.Lock) error {
		return write(ctx, lock.Token())
	}, holdfast.MaxWait(10*time.Second))
	switch {
	case errors.Is(err, holdfast.ErrHeld):
		log.Print("another process is writing the report")
	case errors.Is(err, holdfast.ErrLost):
		log.Print("the lock was lost, so the report may be incomplete")
	case err != nil:
		log.Print(err)
	}
}

func ExampleClient_TryAcquire() {
	lock, err := client.TryAcquire(ctx, "cleanup")
	if err != nil {
		log.Print(err) // ErrHeld if another holder is cleaning up
		return
	}
	// The work uses the lock's context, which ends if the lock is lost.
	err = write(lock.Context(), lock.Token())
	if err := errors.Join(err, lock.Release()); err != nil {
		log.Print(err)
	}
}

func ExampleSession() {
	session, err := client.NewSession(ctx, holdfast.TTL(10*time.Second))
	if err != nil {
		log.Print(err)
		return
	}
	defer session.Close() // releases all its locks

	if _, err := session.Acquire(ctx, "members/10.0.0.7", holdfast.Metadata(map[string]int{"port": 8080})); err != nil {
		log.Print(err)
		return
	}
	err = session.WithLock(ctx, "report", func(ctx context.Context, lock *holdfast.Lock) error {
		return write(ctx, lock.Token())
	})
	if errors.Is(err, holdfast.ErrSessionLost) {
		log.Print("all locks of the session are lost, so the process must register again")
	}
}

func ExampleClient_List() {
	for lock, err := range client.List(ctx, "members/") {
		if err != nil {
			log.Print(err)
			return
		}
		for _, holder := range lock.Holders {
			fmt.Printf("%s: %s\n", lock.Name, holder.Metadata)
		}
	}
}

func ExampleClient_Once() {
	month := time.Now().UTC().Format("2006-01")
	ran, err := client.Once(ctx, "invoices", month, func(ctx context.Context, lock *holdfast.Lock) error {
		return write(ctx, lock.Token())
	})
	if err != nil {
		log.Print(err)
	} else if !ran {
		log.Print("another process has sent the invoices")
	}
}

func ExampleClient_Lead() {
	err := client.Lead(ctx, "scheduler", func(ctx context.Context, lock *holdfast.Lock) error {
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Second):
				if err := write(ctx, lock.Token()); err != nil {
					return err
				}
			}
		}
	}, holdfast.TTL(10*time.Second), holdfast.Value("10.0.0.7:8080"))
	log.Print("the campaign has ended: ", err)
}

func ExampleClient_Schedule() {
	report := func(ctx context.Context, lock *holdfast.Lock) error {
		fmt.Println("report for", lock.PlannedAt())
		return write(ctx, lock.Token())
	}
	err := client.Schedule(ctx, "nightly-report", "30 2 * * *", report, holdfast.MaxAttempts(8), holdfast.Drain(10*time.Minute),
		holdfast.TimeZone("Europe/Berlin"), holdfast.MaxHold(time.Hour), holdfast.CatchUp(time.Hour),
		holdfast.OnError(func(err error) {
			if missed, ok := errors.AsType[*holdfast.MissedError](err); ok {
				log.Print("there is no report for ", missed.Runs)
			}
			log.Print(err)
		}))
	log.Print("the scheduler has ended: ", err)
}

func ExampleClient_Partitions() {
	err := client.Partitions(ctx, "orders", holdfast.Count(12), func(ctx context.Context, lock *holdfast.Lock) error {
		for {
			fmt.Println("processing a batch of shard", lock.PartitionNumber())
			if err := write(ctx, lock.Token()); err != nil {
				return err
			}
		}
	}, holdfast.TTL(10*time.Second))
	log.Print("the worker has ended: ", err)
}

func ExampleClient_WatchPrefix() {
	for event, err := range client.WatchPrefix(ctx, "members/") {
		if err != nil {
			log.Print(err)
			break
		}
		if event.Holder != nil {
			fmt.Println(event.Type, event.Lock, event.Holder.Owner)
		}
	}
}

func ExampleClient_Observe() {
	for leader, err := range client.Observe(ctx, "scheduler") {
		switch {
		case err != nil:
			log.Print(err)
		case leader == nil:
			fmt.Println("no leader")
		default:
			fmt.Printf("%s leads at %s\n", leader.Owner, leader.Value)
		}
	}
}

func ExampleClient_WithLocks() {
	err := client.WithLocks(ctx, []string{"accounts/17", "accounts/42"}, func(ctx context.Context, multi *holdfast.MultiLock) error {
		from, to := multi.Locks()[0], multi.Locks()[1]
		return errors.Join(write(ctx, from.Token()), write(ctx, to.Token()))
	})
	if err != nil {
		log.Print(err)
	}
}

func ExampleStub() {
	work := func(ctx context.Context, lock *holdfast.Lock) error { return write(ctx, lock.Token()) }

	lock, lose := holdfast.Stub{Token: 7}.Lock(context.Background())
	fmt.Println(work(lock.Context(), lock))
	lose()
	fmt.Println(work(lock.Context(), lock))
	// Output:
	// writing with token 7
	// <nil>
	// writing with token 7
	// context canceled
}

func ExampleStub_Session() {
	work := func(ctx context.Context, session *holdfast.Session) error {
		return session.Member().SetMetadata(ctx, map[string]string{"state": "ready"})
	}

	stub := holdfast.Stub{Name: "workers/a", OnSetMetadata: func(metadata any) { fmt.Println(metadata) }}
	session, lose := stub.Session(context.Background())
	fmt.Println(work(session.Context(), session))
	lose()
	fmt.Println(errors.Is(work(session.Context(), session), holdfast.ErrSessionLost))
	// Output:
	// map[state:ready]
	// <nil>
	// true
}

func ExampleClient_RunInSession() {
	// This process joins a group, and campaigns for as long as it is a member.
	err := client.RunInSession(ctx, func(ctx context.Context, session *holdfast.Session) error {
		return session.Lead(ctx, "primary", func(ctx context.Context, lock *holdfast.Lock) error {
			return write(ctx, lock.Token())
		})
	}, holdfast.Member("workers/a"), holdfast.Metadata(map[string]string{"address": "10.0.0.7:8080"}))
	if err != nil {
		log.Print(err)
	}
}

func ExampleClient_ViewPrefix() {
	view, err := client.ViewPrefix(ctx, "workers/", func(change holdfast.ViewChange, _ *holdfast.HolderView) {
		log.Print(change.Type, " ", change.Holder.Lock)
	})
	if err != nil {
		log.Print(err)
		return
	}
	defer view.Close()
	for holder := range view.Holders().All() {
		log.Printf("%s has the metadata %s", holder.Lock, holder.Metadata)
	}
}

func ExampleSemaphore() {
	export := func(ctx context.Context, lock *holdfast.Lock) error { return write(ctx, lock.Token()) }
	// At most three exports run at a time.
	if err := client.WithLock(ctx, "exports", export, holdfast.Semaphore(3)); err != nil {
		log.Print(err)
	}
}
