// This program runs callers that share one client.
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

// A caller acquires a lock. The TTL applies only to a lock without a session.
type caller func(ctx context.Context, lock string, ttl time.Duration) (release func() error, err error)

type load struct {
	Callers        int
	Prefix         string
	IsContended    bool
	Seconds        float64
	LocksPerCaller int
	StartAtMs      float64
	PairsPerSecond float64
}

// start returns the start of the load, with a reading of the monotonic clock.
func (l load) start() time.Time {
	now := time.Now()
	if l.StartAtMs == 0 {
		return now
	}
	return now.Add(time.UnixMicro(int64(l.StartAtMs * 1000)).Sub(now))
}

// dueTime returns when a turn of the caller with this index is due.
func (l load) dueTime(start time.Time, index, turn int) time.Time {
	if l.PairsPerSecond > 0 {
		return start.Add(durationOf(float64(turn*l.Callers+index) / l.PairsPerSecond))
	}
	if now := time.Now(); now.After(start) {
		return now
	}
	return start
}

// Each of these connects a client, and returns a function that creates its callers.
var libraries = map[string]func(addresses []string) func() caller{
	"holdfast":         connectHoldfast,
	"holdfast-session": connectHoldfastSession,
	"zookeeper":        connectZooKeeper,
	"etcd":             connectEtcd,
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
		start := next.start()
		cpuBefore := cpuTime()
		latenciesMs := loop(callers[:next.Callers], next, start)
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{
			"seconds":     time.Since(start).Seconds(),
			"cpuMicros":   (cpuTime() - cpuBefore).Microseconds(),
			"latenciesMs": latenciesMs,
		}))
	}
}

func connectHoldfast(addresses []string) func() caller {
	client, err := holdfast.New(holdfast.Config{Endpoints: addresses})
	check(err)
	acquire := func(ctx context.Context, name string, ttl time.Duration) (func() error, error) {
		lock, err := client.Acquire(ctx, name, holdfast.TTL(ttl))
		return lock.Release, err
	}
	return func() caller { return acquire }
}

func connectHoldfastSession(addresses []string) func() caller {
	client, err := holdfast.New(holdfast.Config{Endpoints: addresses})
	check(err)
	session, err := client.NewSession(context.Background())
	check(err)
	acquire := func(ctx context.Context, name string, _ time.Duration) (func() error, error) {
		lock, err := session.Acquire(ctx, name)
		return lock.Release, err
	}
	return func() caller { return acquire }
}

func connectZooKeeper(addresses []string) func() caller {
	conn, _, err := zk.Connect(addresses, 30*time.Second, zk.WithLogInfo(false))
	check(err)
	acquire := func(_ context.Context, name string, _ time.Duration) (func() error, error) {
		lock := zk.NewLock(conn, "/"+name, zk.WorldACL(zk.PermAll))
		return lock.Unlock, lock.Lock()
	}
	return func() caller { return acquire }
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
		return func(ctx context.Context, name string, _ time.Duration) (func() error, error) {
			mutex := concurrency.NewMutex(session, name)
			return func() error { return mutex.Unlock(ctx) }, mutex.Lock(ctx)
		}
	}
}

// loop runs pairs until the time is up, and returns their latencies in milliseconds.
func loop(callers []caller, l load, start time.Time) []float64 {
	end := start.Add(durationOf(l.Seconds))
	latencies := make([][]float64, len(callers))
	var group sync.WaitGroup
	for i, acquire := range callers {
		name := fmt.Sprintf("%s/client-%d", l.Prefix, i)
		if l.IsContended {
			name = l.Prefix + "/one"
		}
		names, ttl := []string{name}, 30*time.Second
		if l.LocksPerCaller > 0 {
			names, ttl = nil, 10*time.Minute
			for n := range l.LocksPerCaller {
				names = append(names, fmt.Sprintf("%s-%d", name, n))
			}
		}
		group.Go(func() {
			for turn := 0; ; turn++ {
				due := l.dueTime(start, i, turn)
				if turn > 0 && !due.Before(end) {
					return
				}
				time.Sleep(time.Until(due))
				holdAll(acquire, names, ttl)
				meanMs := time.Since(due).Seconds() * 1000 / float64(len(names))
				for range names {
					latencies[i] = append(latencies[i], meanMs)
				}
			}
		})
	}
	group.Wait()
	return slices.Concat(latencies...)
}

// holdAll acquires the locks one by one, and then releases them.
func holdAll(acquire caller, names []string, ttl time.Duration) {
	var releases []func() error
	for _, name := range names {
		release, err := acquire(context.Background(), name, ttl)
		check(err)
		releases = append(releases, release)
	}
	for _, release := range releases {
		check(release())
	}
}

func durationOf(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second))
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
