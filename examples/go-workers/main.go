// Two replicas share six partitions and a job that is due every two seconds. One of
// them shuts down, and the other takes over. Each would normally be its own process.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
	"time"

	"holdfast.invalid/holdfast"
)

const partitions = 6

var (
	inUse [partitions]atomic.Bool
	runs  sync.Map // the names of the runs that were executed
)

type replica struct {
	name           string
	held, executed atomic.Int32
}

// serve works until ctx ends, which a service would tie to SIGTERM.
func (r *replica) serve(ctx context.Context) {
	client, err := holdfast.New(holdfast.Config{Owner: r.name})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	var workers sync.WaitGroup
	workers.Go(func() { check(client.Partitions(ctx, "orders", holdfast.Count(partitions), r.consume)) })
	workers.Go(func() { check(client.Schedule(ctx, "report", "*/2 * * * * *", r.report)) })
	workers.Wait()
}

func (r *replica) consume(ctx context.Context, lock *holdfast.Lock) error {
	partition := lock.PartitionNumber()
	if inUse[partition].Swap(true) {
		log.Fatalf("partition %d has two workers", partition)
	}
	defer inUse[partition].Store(false)
	r.held.Add(1)
	defer r.held.Add(-1)

	fmt.Printf("%s consumes partition %d with fencing token %d\n", r.name, partition, lock.Token())
	<-ctx.Done() // A real consumer processes batches until then.
	return ctx.Err()
}

func (r *replica) report(_ context.Context, lock *holdfast.Lock) error {
	if _, isRepeated := runs.LoadOrStore(lock.Run(), true); isRepeated {
		log.Fatalf("run %s was executed twice", lock.Run())
	}
	fmt.Printf("%s writes the report for %s\n", r.name, lock.PlannedAt().Format(time.TimeOnly))
	r.executed.Add(1)
	return nil
}

func main() {
	anna, berta := &replica{name: "anna"}, &replica{name: "berta"}
	stopAnna, stopBerta := start(anna), start(berta)
	until(func() bool { return anna.held.Load() == partitions/2 && berta.held.Load() == partitions/2 })
	until(func() bool { return anna.executed.Load()+berta.executed.Load() > 0 })

	fmt.Println("stopping anna")
	stopAnna()
	before := berta.executed.Load()
	until(func() bool { return berta.held.Load() == partitions && berta.executed.Load() > before })
	stopBerta()
	fmt.Println("berta took over all partitions and the job; no partition had two workers, and no run was repeated")
}

func start(r *replica) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { r.serve(ctx) })
	return func() {
		cancel()
		serving.Wait()
	}
}

func until(condition func() bool) {
	for !condition() {
		time.Sleep(50 * time.Millisecond)
	}
}

func check(err error) {
	if !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}
