// The adapter connects the client to Holdfast's conformance driver.
// test/conformance/external/README.md describes the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"holdfast.invalid/holdfast"
)

type command struct {
	Cell, Command, Recipe, Endpoint, Key, KeyFile, Lock, Mode, Value string
	Endpoints                                                        []string
	TTLMs, MaxHoldMs                                                 int64
	Limit                                                            int
}

type fields map[string]any

var errWorkFailed = errors.New("the work failed")

func main() {
	write(fields{
		"recipes":  []string{"acquire", "withLock", "once", "lead"},
		"features": []string{"endpoints", "keyFile"},
	})
	clients, cells := map[string]*holdfast.Client{}, map[string]*cell{}
	for input := json.NewDecoder(os.Stdin); ; {
		var cmd command
		if err := input.Decode(&cmd); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if cmd.Command != "start" {
			cells[cmd.Cell].obey(cmd.Command)
			continue
		}
		if clients[cmd.Endpoint] == nil {
			config := holdfast.Config{Endpoints: cmd.Endpoints, KeyFile: cmd.KeyFile}
			if cmd.KeyFile == "" {
				config.Key = cmd.Key
			}
			client, err := holdfast.New(config)
			if err != nil {
				log.Fatal(err)
			}
			clients[cmd.Endpoint] = client
		}
		c := &cell{name: cmd.Cell, client: clients[cmd.Endpoint], results: make(chan error, 1)}
		cells[cmd.Cell] = c
		go func() { c.report("settled", fields{"code": codeOf(c.run(context.Background(), cmd))}) }()
	}
}

type cell struct {
	name    string
	client  *holdfast.Client
	lock    atomic.Pointer[holdfast.Lock]
	results chan error // what the work returns
}

func (c *cell) obey(command string) {
	switch command {
	case "check":
		c.report("checked", fields{"held": c.lock.Load().Err() == nil})
	case "return":
		c.results <- nil
	case "throw":
		c.results <- errWorkFailed
	case "close":
		go func() {
			if err := c.client.Close(); err != nil {
				log.Print(err)
			}
			c.report("closed", fields{})
		}()
	}
}

func (c *cell) run(ctx context.Context, start command) error {
	opts := []holdfast.Option{holdfast.TTL(time.Duration(start.TTLMs) * time.Millisecond)}
	if start.MaxHoldMs > 0 {
		opts = append(opts, holdfast.MaxHold(time.Duration(start.MaxHoldMs)*time.Millisecond))
	}
	switch start.Mode {
	case "shared":
		opts = append(opts, holdfast.Shared())
	case "permits":
		opts = append(opts, holdfast.Semaphore(start.Limit))
	}
	switch start.Recipe {
	case "acquire":
		lock, err := c.client.Acquire(ctx, start.Lock, opts...)
		if err != nil {
			return err
		}
		return errors.Join(c.work(lock.Context(), lock), lock.Release())
	case "withLock":
		return c.client.WithLock(ctx, start.Lock, c.work, opts...)
	case "once":
		_, err := c.client.Once(ctx, start.Lock, "only", c.work, opts...)
		return err
	default:
		onError := holdfast.OnError(func(err error) { c.report("error", fields{"code": codeOf(err)}) })
		return c.client.Lead(ctx, start.Lock, c.work, append(opts, holdfast.Value(start.Value), onError)...)
	}
}

func (c *cell) work(ctx context.Context, lock *holdfast.Lock) error {
	c.lock.Store(lock)
	c.report("started", fields{"token": lock.Token()})
	select {
	case err := <-c.results:
		return err
	case <-ctx.Done():
	}
	stopped := fields{"code": codeOf(context.Cause(ctx)), "endedBy": nil}
	if loss := new(holdfast.LostError); errors.As(context.Cause(ctx), &loss) && loss.EndedBy != "" {
		stopped["endedBy"] = loss.EndedBy
	}
	c.report("stopped", stopped)
	return <-c.results
}

func (c *cell) report(report string, f fields) {
	f["cell"], f["report"] = c.name, report
	write(f)
}

func codeOf(err error) any {
	var apiErr *holdfast.APIError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, holdfast.ErrLost):
		return "lock_lost"
	case errors.Is(err, holdfast.ErrClosed):
		return "closed"
	case errors.Is(err, errWorkFailed):
		return "work_failed"
	case errors.As(err, &apiErr):
		return apiErr.Code
	}
	return err.Error()
}

var output sync.Mutex

func write(f fields) {
	output.Lock()
	err := json.NewEncoder(os.Stdout).Encode(f)
	output.Unlock()
	if err != nil {
		log.Fatal(err)
	}
}
