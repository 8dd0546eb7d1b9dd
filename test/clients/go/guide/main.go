// This program calls the Go functions of the manual, which
// ../guide.release.test.ts adds to its package. It prints what they did.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	_ "github.com/jackc/pgx/v5/stdlib" // The drill builds its application in this module.
	"github.com/jonboulle/clockwork"
	_ "github.com/prometheus/client_golang/prometheus/promhttp" // The guide's functions need this module.
	"holdfast.invalid/holdfast"
)

func main() {
	client := must(holdfast.New(holdfast.Config{}))
	fmt.Println("jobs:", untilLogged(client, jobs, "writing the report for 2"))
	fmt.Println("partitions:", untilLogged(client, partitions, "processing a batch of shard 11"))
	fmt.Println("runs with the locker:", onThreeReplicas(client))
	fmt.Println("session:", untilLogged(client, func(ctx context.Context, client *holdfast.Client) error {
		return index(ctx, client, "10.0.0.7")
	}, "indexing with fencing token"))
	fmt.Println("view of a member:", viewMember(client))
	lock := must(client.Acquire(context.Background(), "indexers/10.0.0.8", holdfast.Metadata(map[string]string{"zone": "b"})))
	fmt.Println("watch:", errors.Unwrap(untilLogged(client, followIndexers, "indexers: [indexers/10.0.0.8]")))
	log.SetOutput(os.Stdout)
	log.SetFlags(0)
	check(logIndexers(context.Background(), client))
	check(lock.Release())
	check(client.Close())
	printMetrics()
}

// viewMember runs a member until a view shows that it is ready.
func viewMember(client *holdfast.Client) error {
	ctx, cancel := context.WithCancel(context.Background())
	left := make(chan error)
	go func() { left <- join(ctx, client, "10.0.0.7") }()
	err := untilLogged(client, logWorkers, `workers/10.0.0.7 {"state":"ready"}`)
	cancel()
	if err := <-left; !errors.Is(err, context.Canceled) {
		log.Fatal("the member has ended with ", err)
	}
	return err
}

// printMetrics releases one lock and loses another, and prints what the client's server reports.
func printMetrics() {
	mux := http.NewServeMux()
	get := func(path string) *httptest.ResponseRecorder {
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		return response
	}
	log.SetOutput(os.Stderr)
	client := must(newMonitoredClient(mux))
	fmt.Println("ready while open:", get("/readyz").Code)
	check(must(client.Acquire(context.Background(), "orders/1")).Release())
	lost := must(client.Acquire(context.Background(), "orders/2", holdfast.MaxHold(time.Second)))
	<-lost.Context().Done()
	check(client.Close())
	fmt.Println("ready after Close:", get("/readyz").Code)

	// The loss is the last event, and the listener may not have received it yet.
	metrics := ""
	for !strings.Contains(metrics, "holdfast_lock_losses_total{") {
		metrics = get("/metrics").Body.String()
	}
	for line := range strings.Lines(get("/metrics").Body.String()) {
		if strings.HasPrefix(line, "holdfast_") && (strings.Contains(line, "_count{") || strings.Contains(line, "_total{")) {
			fmt.Print(line)
		}
	}
}

// untilLogged runs a worker until its work has logged the text.
func untilLogged(client *holdfast.Client, worker func(context.Context, *holdfast.Client) error, text string) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	log.SetOutput(logWatcher{text, cancel})
	return worker(ctx, client)
}

type logWatcher struct {
	text    string
	onMatch func()
}

func (w logWatcher) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.onMatch()
	}
	return os.Stderr.Write(line)
}

// newScheduler returns a scheduler whose clock stands still, because the program triggers the jobs itself.
func newScheduler() listened {
	s := must(gocron.NewScheduler(gocron.WithClock(clockwork.NewFakeClock())))
	s.Start()
	return listened{s, make(chan struct{})}
}

// onThreeReplicas triggers three short jobs with the same function on one replica
// after the other, and counts the executions.
func onThreeReplicas(client *holdfast.Client) int32 {
	var runs atomic.Int32
	for range 3 {
		s := newScheduler()
		for _, tenant := range []string{"a", "b", "c"} {
			options := []gocron.JobOption{gocron.WithName(tenant), gocron.WithDistributedJobLocker(locker{client})}
			job := must(s.NewJob(gocron.CronJob("0 * * * *", false), gocron.NewTask(func() { runs.Add(1) }), options...))
			check(job.RunNow())
			<-s.done
		}
		check(s.Shutdown())
	}
	return runs.Load()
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
