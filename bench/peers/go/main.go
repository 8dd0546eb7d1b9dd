// This program takes one sample for ../go-clients.ts: closed-loop callers that
// share one client, each on its own locks. It prints the result as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"holdfast.invalid/holdfast"
)

// A caller acquires and releases a lock.
type caller func(ctx context.Context, lock string) error

func main() {
	system := flag.String("system", "Holdfast", "Holdfast or etcd")
	endpoint := flag.String("endpoint", "", "the leader's URL")
	count := flag.Int("callers", 1, "the number of callers")
	duration := flag.Duration("duration", time.Second, "how long to measure")
	flag.Parse()

	connect := connectHoldfast
	if *system == "etcd" {
		connect = connectEtcd
	}
	callers := connect(*endpoint, *count)
	settlingPairs := len(loop(callers, 300*time.Millisecond))
	began, cpuBefore := time.Now(), cpuTime()
	latenciesMs := loop(callers, *duration)
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"seconds":     time.Since(began).Seconds(),
		"cpuMicros":   (cpuTime() - cpuBefore).Microseconds(),
		"latenciesMs": latenciesMs,
		"allPairs":    settlingPairs + len(latenciesMs),
	}))
}

func connectHoldfast(endpoint string, count int) []caller {
	client, err := holdfast.New(holdfast.Config{Endpoints: []string{endpoint}})
	check(err)
	pair := func(ctx context.Context, name string) error {
		lock, err := client.Acquire(ctx, name)
		if err != nil {
			return err
		}
		return lock.Release()
	}
	return slices.Repeat([]caller{pair}, count)
}

// connectEtcd opens the sessions in advance. Each caller needs its own, because
// the mutexes of one session do not exclude each other.
func connectEtcd(endpoint string, count int) (callers []caller) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	check(err)
	for range count {
		// The lease must not expire during a later sample.
		session, err := concurrency.NewSession(client, concurrency.WithTTL(3600))
		check(err)
		callers = append(callers, func(ctx context.Context, name string) error {
			mutex := concurrency.NewMutex(session, name)
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			return mutex.Unlock(ctx)
		})
	}
	return callers
}

// loop runs pairs until the time is up, and returns their latencies in milliseconds.
func loop(callers []caller, duration time.Duration) []float64 {
	end, pid := time.Now().Add(duration), os.Getpid()
	latencies := make([][]float64, len(callers))
	var group sync.WaitGroup
	for i, pair := range callers {
		group.Go(func() {
			for turn := 0; turn == 0 || time.Now().Before(end); turn++ {
				began := time.Now()
				check(pair(context.Background(), fmt.Sprintf("go%d/client-%d-job-%d", pid, i, turn%16)))
				latencies[i] = append(latencies[i], time.Since(began).Seconds()*1000)
			}
		})
	}
	group.Wait()
	return slices.Concat(latencies...)
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
