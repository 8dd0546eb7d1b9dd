// This program runs closed-loop callers that share one client.
// ../driver-process.ts describes the input and the output.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"holdfast.invalid/holdfast"
)

// A caller acquires and releases a lock.
type caller func(ctx context.Context, lock string) error

type load struct {
	Callers     int
	Prefix      string
	IsContended bool
	Seconds     float64
}

// Each of these connects a client, and returns a function that creates its callers.
var libraries = map[string]func(addresses []string) func() caller{
	"holdfast":  connectHoldfast,
	"zookeeper": connectZooKeeper,
	"etcd":      connectEtcd,
}

func main() {
	newCaller := libraries[os.Args[1]](os.Args[2:])
	var callers []caller
	input := json.NewDecoder(os.Stdin)
	for input.More() {
		var next load
		check(input.Decode(&next))
		for len(callers) < next.Callers {
			callers = append(callers, newCaller())
		}
		began := time.Now()
		cpuBefore := cpuTime()
		latenciesMs := loop(callers[:next.Callers], next)
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{
			"seconds":     time.Since(began).Seconds(),
			"cpuMicros":   (cpuTime() - cpuBefore).Microseconds(),
			"latenciesMs": latenciesMs,
		}))
	}
}

func connectHoldfast(addresses []string) func() caller {
	client, err := holdfast.New(holdfast.Config{Endpoints: addresses})
	check(err)
	pair := func(ctx context.Context, name string) error {
		lock, err := client.Acquire(ctx, name)
		if err != nil {
			return err
		}
		return lock.Release()
	}
	return func() caller { return pair }
}

func connectZooKeeper(addresses []string) func() caller {
	conn, _, err := zk.Connect(addresses, 30*time.Second, zk.WithLogInfo(false))
	check(err)
	pair := func(_ context.Context, name string) error {
		lock := zk.NewLock(conn, "/"+name, zk.WorldACL(zk.PermAll))
		if err := lock.Lock(); err != nil {
			return err
		}
		return lock.Unlock()
	}
	return func() caller { return pair }
}

// connectEtcd gives each caller its own session, because the mutexes of one session
// do not exclude each other.
func connectEtcd(addresses []string) func() caller {
	client, err := clientv3.New(clientv3.Config{Endpoints: addresses})
	check(err)
	return func() caller {
		// The lease must not expire during a later sample.
		session, err := concurrency.NewSession(client, concurrency.WithTTL(3600))
		check(err)
		return func(ctx context.Context, name string) error {
			mutex := concurrency.NewMutex(session, name)
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			return mutex.Unlock(ctx)
		}
	}
}

// loop runs pairs until the time is up, and returns their latencies in milliseconds.
func loop(callers []caller, l load) []float64 {
	end := time.Now().Add(time.Duration(l.Seconds * float64(time.Second)))
	latencies := make([][]float64, len(callers))
	var group sync.WaitGroup
	for i, pair := range callers {
		name := fmt.Sprintf("%s/client-%d", l.Prefix, i)
		if l.IsContended {
			name = l.Prefix + "/one"
		}
		group.Go(func() {
			for turn := 0; turn == 0 || time.Now().Before(end); turn++ {
				began := time.Now()
				check(pair(context.Background(), name))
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
