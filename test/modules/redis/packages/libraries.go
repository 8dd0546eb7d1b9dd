// Uses redsync on go-redis and on redigo, with their default settings.
// MODE is `steps` or `contend`. Libraries.java prints the same kinds of lines.
package main

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	adapter "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/go-redsync/redsync/v4/redis/redigo"
	redigolib "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
)

func main() {
	for _, driver := range []struct {
		name    string
		connect func() adapter.Pool
	}{{"go-redis", connectGoRedis}, {"redigo", connectRedigo}} {
		if os.Getenv("MODE") == "steps" {
			steps(driver.name+"/redsync", driver.connect())
		} else {
			contend(driver.name+"/redsync", driver.connect(), driver.connect())
		}
	}
	if os.Getenv("MODE") == "contend" {
		fmt.Scanln()
	}
}

func connectGoRedis() adapter.Pool {
	sentinels := []string{"127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"}
	options := &redis.FailoverOptions{MasterName: "holdfast", SentinelAddrs: sentinels}
	return goredis.NewPool(redis.NewFailoverClient(options))
}

// redigo has no support for Sentinel, so this uses the first node that is up, as a load balancer does.
func connectRedigo() adapter.Pool {
	return redigo.NewPool(&redigolib.Pool{MaxIdle: 2, Dial: func() (conn redigolib.Conn, err error) {
		for _, address := range []string{"127.0.0.1:7301", "127.0.0.1:7302", "127.0.0.1:7303"} {
			if conn, err = redigolib.Dial("tcp", address); err == nil {
				break
			}
		}
		return conn, err
	}})
}

func steps(name string, pool adapter.Pool) {
	step := func(title string, err error) {
		fmt.Printf("%s %s: %s\n", name, title, strings.ReplaceAll(fmt.Sprint(err), "\n", "; "))
	}
	errorOf := func(_ bool, err error) error { return err }
	locks := redsync.New(pool)

	own, rival := locks.NewMutex(name), locks.NewMutex(name)
	step("acquire", own.TryLock())
	step("rival acquires", rival.TryLock())
	step("renew", errorOf(own.Extend()))
	step("release", errorOf(own.Unlock()))
	step("second release", errorOf(own.Unlock()))
	fmt.Println(name, "three pools acquire:", redsync.New(pool, pool, pool).NewMutex(name+"/three").TryLock() == nil)

	expiring := locks.NewMutex(name, redsync.WithExpiry(time.Second), redsync.WithTimeoutFactor(1))
	step("acquire after the release", expiring.TryLock())
	step("rival acquires after the expiry", rival.Lock())
	step("late renewal", errorOf(expiring.Extend()))
	step("late release", errorOf(expiring.Unlock()))
}

// Each pool stands for one instance of an application. The lock has a name of its own, because steps leaves locks held.
func contend(name string, instances ...adapter.Pool) {
	var holders atomic.Int32
	attempt := func(mutex *redsync.Mutex) error {
		if err := mutex.Lock(); err != nil {
			return err
		}
		if holders.Add(1) == 1 {
			fmt.Println(name, "held")
		} else {
			fmt.Println(name, "overlap")
		}
		time.Sleep(50 * time.Millisecond)
		holders.Add(-1)
		_, err := mutex.Unlock()
		return err
	}
	for _, pool := range instances {
		go func() {
			for {
				time.Sleep(50 * time.Millisecond)
				if err := attempt(redsync.New(pool).NewMutex(name + "/contended")); err != nil {
					fmt.Printf("%s error %q\n", name, err)
				}
			}
		}()
	}
}
