// This program calls the functions of docs/guides/go.md, which
// ../guide.release.test.ts adds to its package. It prints what they did.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast.invalid/holdfast"
)

func main() {
	client := must(holdfast.New(holdfast.Config{}))
	fence(client)
	fmt.Println("runs with Once:", onThreeReplicas(client, addOnce))
	fmt.Println("runs with the locker:", onThreeReplicas(client, addLocked))
	check(client.Close())
}

// fence ships an order as each of two holders, and another as the former one.
func fence(client *holdfast.Client) {
	ctx, db := context.Background(), must(sql.Open("pgx", os.Getenv("DATABASE_URL")))
	defer db.Close()
	var former *holdfast.Lock
	check(client.WithLock(ctx, "orders", func(ctx context.Context, lock *holdfast.Lock) error {
		former = lock
		return ship(ctx, db, lock, 1)
	}))
	check(client.WithLock(ctx, "orders", func(ctx context.Context, lock *holdfast.Lock) error {
		return ship(ctx, db, lock, 2)
	}))
	rejection := new(pgconn.PgError)
	errors.As(ship(ctx, db, former, 3), &rejection)
	fmt.Println("former holder:", rejection.Code)
}

// An adder adds a job that calls work if it executes. It calls done in either case.
type adder func(s gocron.Scheduler, client *holdfast.Client, work, done func()) gocron.Job

// onThreeReplicas triggers a short job on one replica after the other, and counts its executions.
func onThreeReplicas(client *holdfast.Client, add adder) int32 {
	var runs atomic.Int32
	for range 3 {
		var finished sync.WaitGroup
		finished.Add(1)
		s := must(gocron.NewScheduler())
		job := add(s, client, func() { runs.Add(1) }, finished.Done)
		s.Start()
		check(job.RunNow())
		finished.Wait()
		check(s.Shutdown())
	}
	return runs.Load()
}

// The test triggers the jobs itself, and their periods do not end while it runs.
const (
	leapDay = "0 0 29 2 *"
	century = 100 * 365 * 24 * time.Hour
)

func addOnce(s gocron.Scheduler, client *holdfast.Client, work, done func()) gocron.Job {
	report := func(context.Context, *holdfast.Lock) error { work(); return nil }
	return must(schedule(listened{s, done}, client, "report", leapDay, century, report))
}

func addLocked(s gocron.Scheduler, client *holdfast.Client, work, done func()) gocron.Job {
	options := []gocron.JobOption{gocron.WithName("cleanup"), gocron.WithDistributedJobLocker(locker{client})}
	return must(listened{s, done}.NewJob(gocron.CronJob(leapDay, false), gocron.NewTask(work), options...))
}

// A listened scheduler calls done when a job has run, or has found its lock held.
type listened struct {
	gocron.Scheduler
	done func()
}

func (l listened) NewJob(when gocron.JobDefinition, task gocron.Task, options ...gocron.JobOption) (gocron.Job, error) {
	return l.Scheduler.NewJob(when, task, append(options, gocron.WithEventListeners(
		gocron.AfterJobRuns(func(uuid.UUID, string) { l.done() }),
		gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) {
			if !errors.Is(err, holdfast.ErrHeld) {
				log.Fatal(err)
			}
			l.done()
		}),
	))...)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
