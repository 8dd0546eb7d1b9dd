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
	"sync/atomic"
	"time"
	_ "time/tzdata"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/jonboulle/clockwork"
	"holdfast.invalid/holdfast"
)

func main() {
	client := must(holdfast.New(holdfast.Config{}))
	fence(client)
	fmt.Println("runs with Once:", onThreeReplicas(client, addOnce))
	fmt.Println("runs with the locker:", onThreeReplicas(client, addLocked))
	for _, cron := range []string{"CRON_TZ=America/New_York 0 7 * * *", "CRON_TZ=Europe/Berlin 30 13 * * *", "CRON_TZ=UTC 0 9,17 * * *"} {
		due, skipped := skippedInAYear(client, cron)
		fmt.Printf("%s: skipped %d of %d\n", cron, skipped, due)
	}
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

// An adder adds a job that calls work if it executes.
type adder func(s gocron.Scheduler, client *holdfast.Client, name, cron string, work func()) gocron.Job

func addOnce(s gocron.Scheduler, client *holdfast.Client, name, cron string, work func()) gocron.Job {
	return must(schedule(s, client, "once/"+name, cron, time.Hour, func(context.Context, *holdfast.Lock) error { work(); return nil }))
}

func addLocked(s gocron.Scheduler, client *holdfast.Client, name, cron string, work func()) gocron.Job {
	options := []gocron.JobOption{gocron.WithName(name), gocron.WithDistributedJobLocker(locker{client})}
	return must(s.NewJob(gocron.CronJob(cron, false), gocron.NewTask(work), options...))
}

// The program triggers the jobs itself, and the clock of its schedulers stands still.
var (
	start = time.Date(2027, 1, 1, 0, 0, 30, 0, time.UTC)
	clock atomic.Pointer[time.Time]
)

// now replaces time.Now in the guide's functions.
func now() time.Time { return *clock.Load() }

func newScheduler() listened {
	s := must(gocron.NewScheduler(gocron.WithClock(clockwork.NewFakeClockAt(start))))
	s.Start()
	return listened{s, make(chan struct{})}
}

func (l listened) trigger(job gocron.Job, at time.Time) {
	clock.Store(&at)
	check(job.RunNow())
	<-l.done
}

// onThreeReplicas triggers three short jobs with the same function on one replica
// after the other, and counts the executions.
func onThreeReplicas(client *holdfast.Client, add adder) int32 {
	var runs atomic.Int32
	for replica := range 3 {
		s := newScheduler()
		for _, tenant := range []string{"a", "b", "c"} {
			job := add(s, client, tenant, "0 * * * *", func() { runs.Add(1) })
			s.trigger(job, must(job.NextRun()).Add(time.Duration(replica)*time.Second))
		}
		check(s.Shutdown())
	}
	return runs.Load()
}

// skippedInAYear triggers a job at all its times in one year, and counts the runs that did not execute.
func skippedInAYear(client *holdfast.Client, cron string) (due, skipped int) {
	var runs atomic.Int32
	s := newScheduler()
	job := addOnce(s, client, cron, cron, func() { runs.Add(1) })
	for _, at := range must(job.NextRuns(800)) {
		if at.Before(start.AddDate(1, 0, 0)) {
			s.trigger(job, at)
			due++
		}
	}
	check(s.Shutdown())
	return due, due - int(runs.Load())
}

// A listened scheduler signals when a job has run, or has found its lock held.
type listened struct {
	gocron.Scheduler
	done chan struct{}
}

func (l listened) NewJob(when gocron.JobDefinition, task gocron.Task, options ...gocron.JobOption) (gocron.Job, error) {
	return l.Scheduler.NewJob(when, task, append(options, gocron.WithEventListeners(
		gocron.AfterJobRuns(func(uuid.UUID, string) { l.done <- struct{}{} }),
		gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) {
			if !errors.Is(err, holdfast.ErrHeld) {
				log.Fatal(err)
			}
			l.done <- struct{}{}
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
