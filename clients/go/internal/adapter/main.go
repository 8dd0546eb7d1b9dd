// The adapter connects the client to Holdfast's conformance driver.
// test/clients/conformance/README.md describes the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast.invalid/holdfast"
)

type command struct {
	Cell, Command, Recipe, Endpoint, Key, KeyFile, Lock, Mode, Value, After    string
	Metadata                                                                   json.RawMessage
	Cron, TimeZone, Session                                                    string
	Endpoints, Names, Locks                                                    []string
	Token, TTLMs, MaxHoldMs, TimeoutMs, BusyMs                                 int64
	Environment, ReportQueue, Prefix, Member                                   bool
	Limit, Count                                                               int
	MaxPartitions, MaxAttempts                                                 *int
	RetryMs, HealthyAfterMs, LockDelayMs, CatchUpMs, JitterMs, StartDeadlineMs *int
	DrainMs                                                                    *int
}

type fields map[string]any

var errWorkFailed = errors.New("the work failed")

func main() {
	write(fields{
		"recipes": []string{"acquire", "withLock", "once", "lead"},
		"features": []string{
			"endpoints", "keyFile", "schedule", "partitions", "environment", "closeInside", "sessions", "sequence", "inspect",
			"notices", "tryLock", "withLocks", "observe", "watch", "listener", "runInSession", "setMetadata", "view",
		},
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
			cells[cmd.Cell].obey(cmd)
			continue
		}
		if clients[cmd.Endpoint] == nil {
			config := holdfast.Config{Endpoints: cmd.Endpoints, KeyFile: cmd.KeyFile, Timeout: time.Duration(cmd.TimeoutMs) * time.Millisecond}
			if cmd.KeyFile == "" {
				config.Key = cmd.Key
			}
			if cmd.Recipe == "listen" {
				config.Listener = func(event holdfast.ClientEvent) { reportClientEvent(cmd.Cell, event) }
			}
			client, err := holdfast.New(config)
			if err != nil {
				write(fields{"cell": cmd.Cell, "report": "settled", "code": "invalid_option", "message": err.Error()})
				continue
			}
			clients[cmd.Endpoint] = client
		}
		ctx, stop := context.WithCancel(context.Background())
		c := &cell{name: cmd.Cell, client: clients[cmd.Endpoint], isWorker: cmd.Recipe == "schedule" || cmd.Recipe == "partitions", stop: stop, results: make(chan error, 1), closings: make(chan command, 1)}
		c.usesEnvironment = cmd.Environment
		c.locker = c.client
		if cmd.Recipe == "runInSession" {
			c.shareLatestSession(cmd)
		} else if cmd.Session != "" {
			c.session = sharedSession(c.client, cmd)
		}
		cells[cmd.Cell] = c
		if cmd.Recipe == "listen" {
			c.isListener = true
			c.report("listening", fields{})
			continue
		}
		go func() { c.report("settled", describe(c.run(ctx, cmd))) }()
	}
}

// A holding is the lock or the multi-lock of a cell.
type holding struct {
	token int64
	err   func() error
	lock  *holdfast.Lock // nil for a session without a member lock
}

type cell struct {
	name          string
	isWorker      bool
	isListener    bool
	client        *holdfast.Client
	locker        locker
	session       func() (*holdfast.Session, error) // nil without one
	stop          context.CancelFunc
	held          atomic.Pointer[holding]
	view          atomic.Pointer[holdfast.HolderView]
	latestSession atomic.Pointer[holdfast.Session] // of runInSession
	results       chan error                       // what the work returns
	closings      chan command                     // makes the work close the client
	works         sync.Map                         // by token, a *cell for each running work of a schedule or of partitions

	usesEnvironment bool
	lastUpdate      chan struct{} // closed when the latest update of the metadata has ended
}

func (c *cell) obey(cmd command) {
	if work, ok := c.works.Load(cmd.Token); ok {
		c = work.(*cell)
	} else if cmd.Token != 0 {
		return
	}
	switch cmd.Command {
	case "check":
		c.check()
	case "return":
		c.results <- nil
	case "throw":
		c.results <- errWorkFailed
	case "stop":
		c.stop()
	case "close":
		go c.close(cmd)
	case "closeSession":
		go c.closeSession()
	case "closeInside":
		c.closings <- cmd
	case "setMetadata", "proclaim":
		c.update(cmd)
	}
}

func (c *cell) check() {
	if c.isListener {
		go func() { c.report("checked", fields{"reachable": c.client.IsReachable(context.Background())}) }()
		return
	}
	if view := c.view.Load(); view != nil {
		c.reportView(view)
		return
	}
	held := c.held.Load()
	c.report("checked", fields{"token": held.token, "held": held.err() == nil})
}

func (c *cell) close(cmd command) {
	var err error
	if cmd.TimeoutMs > 0 {
		err = c.client.CloseWithin(time.Duration(cmd.TimeoutMs) * time.Millisecond)
	} else {
		err = c.client.Close()
	}
	if err != nil {
		log.Print(err)
	}
	c.report("closed", fields{})
}

func (c *cell) run(ctx context.Context, start command) error {
	switch start.Recipe {
	case "inspect":
		return c.inspect(ctx, start.Lock)
	case "list":
		return c.list(ctx, start.Lock)
	case "observe":
		return c.observe(ctx, start.Lock)
	case "watch":
		return c.watch(ctx, start)
	case "view":
		return c.followView(ctx, start)
	case "runInSession":
		return c.runInSession(ctx, start)
	}
	opts := []holdfast.Option{holdfast.TTL(time.Duration(start.TTLMs) * time.Millisecond)}
	if c.session != nil {
		session, err := c.session()
		if err != nil {
			return err
		}
		c.locker, opts = session, nil
	}
	if start.Metadata != nil {
		opts = append(opts, holdfast.Metadata(start.Metadata))
	}
	if start.ReportQueue {
		opts = append(opts, holdfast.OnQueued(func(queued holdfast.QueuePosition) {
			c.report("queued", fields{"sequence": queued.Sequence, "position": queued.Position})
		}))
	}
	if start.MaxHoldMs > 0 {
		opts = append(opts, holdfast.MaxHold(time.Duration(start.MaxHoldMs)*time.Millisecond))
	}
	if start.TimeoutMs > 0 && start.Recipe != "tryLock" {
		opts = append(opts, holdfast.MaxWait(time.Second))
	}
	onError := holdfast.OnError(func(err error) { c.report("error", describe(err)) })
	if c.isWorker {
		return c.runWorker(ctx, start, append(opts, onError))
	}
	if start.Recipe == "withLocks" {
		return c.locker.WithLocks(ctx, start.Locks, c.workUnderAll, opts...)
	}
	switch start.Mode {
	case "shared":
		opts = append(opts, holdfast.Shared())
	case "permits":
		opts = append(opts, holdfast.Semaphore(start.Limit))
	}
	switch start.Recipe {
	case "acquire", "tryLock":
		acquire := c.locker.Acquire
		if start.Recipe == "tryLock" {
			acquire = c.locker.TryAcquire
		}
		lock, err := acquire(ctx, start.Lock, opts...)
		if err != nil {
			return err
		}
		return errors.Join(c.work(lock.Context(), lock), lock.Release())
	case "withLock":
		return c.locker.WithLock(ctx, start.Lock, func(ctx context.Context, lock *holdfast.Lock) error {
			if start.BusyMs > 0 {
				starve(time.Duration(start.BusyMs)*time.Millisecond, time.Duration(start.TTLMs)*time.Millisecond/6)
			}
			return c.work(ctx, lock)
		}, opts...)
	case "once":
		_, err := c.client.Once(ctx, start.Lock, "only", c.work, opts...)
		return err
	default:
		return c.locker.Lead(ctx, start.Lock, c.work, append(opts, holdfast.Value(start.Value), holdfast.RetryDenied(start.KeyFile != ""), onError)...)
	}
}

// A locker is a client or a session.
type locker interface {
	Acquire(context.Context, string, ...holdfast.Option) (*holdfast.Lock, error)
	TryAcquire(context.Context, string, ...holdfast.Option) (*holdfast.Lock, error)
	WithLocks(context.Context, []string, func(context.Context, *holdfast.MultiLock) error, ...holdfast.Option) error
	WithLock(context.Context, string, holdfast.Work, ...holdfast.Option) error
	Lead(context.Context, string, holdfast.Work, ...holdfast.Option) error
}

type sessionKey struct {
	client *holdfast.Client
	name   string
}

var sessions = map[sessionKey]func() (*holdfast.Session, error){}

// sharedSession returns a function that opens the cell's session once, for all cells that name it.
func sharedSession(client *holdfast.Client, start command) func() (*holdfast.Session, error) {
	key := sessionKey{client, start.Session}
	if sessions[key] == nil {
		sessions[key] = sync.OnceValues(func() (*holdfast.Session, error) {
			return client.NewSession(context.Background(), holdfast.TTL(time.Duration(start.TTLMs)*time.Millisecond))
		})
	}
	return sessions[key]
}

func (c *cell) closeSession() {
	session, err := c.session()
	if err == nil {
		err = session.Close()
	}
	if err != nil {
		log.Print(err)
	}
	c.report("closed", fields{})
}

func (c *cell) inspect(ctx context.Context, name string) error {
	info, err := c.client.Inspect(ctx, name)
	if err != nil {
		return err
	}
	waiters := []int64{}
	for _, waiter := range info.Waiters {
		waiters = append(waiters, waiter.Sequence)
	}
	c.report("listed", fields{"locks": []fields{{"lock": name, "holders": describeHolders(info.Holders), "waiters": waiters}}})
	return nil
}

func (c *cell) list(ctx context.Context, prefix string) error {
	locks := []fields{}
	for lock, err := range c.client.List(ctx, prefix) {
		if err != nil {
			return err
		}
		locks = append(locks, fields{"lock": lock.Name, "holders": describeHolders(lock.Holders)})
	}
	c.report("listed", fields{"locks": locks})
	return nil
}

func describeHolders(holders []holdfast.Holder) []fields {
	described := []fields{}
	for _, holder := range holders {
		described = append(described, fields{"token": holder.Token, "sequence": holder.Sequence, "metadata": holder.Metadata})
	}
	return described
}

// starve delays every runnable goroutine by up to lag. It occupies only one CPU.
func starve(duration, lag time.Duration) {
	const timeSlice = 25 * time.Millisecond // It is 20 ms on an idle machine.
	runtime.GOMAXPROCS(1)
	// The work reports its start first.
	begin := time.Now().Add(100 * time.Millisecond)
	for range lag / timeSlice {
		time.AfterFunc(time.Until(begin), func() {
			for time.Since(begin) < duration { //nolint:revive // The loop is the load.
			}
		})
	}
}

func (c *cell) runWorker(ctx context.Context, start command, opts []holdfast.Option) error {
	for ms, option := range map[*int]func(time.Duration) holdfast.Option{
		start.RetryMs: holdfast.RetryDelay, start.HealthyAfterMs: holdfast.HealthyAfter, start.LockDelayMs: holdfast.LockDelay,
		start.CatchUpMs: holdfast.CatchUp, start.JitterMs: holdfast.Jitter, start.StartDeadlineMs: holdfast.StartDeadline,
		start.DrainMs: holdfast.Drain,
	} {
		if ms != nil {
			opts = append(opts, option(time.Duration(*ms)*time.Millisecond))
		}
	}
	if start.MaxPartitions != nil {
		opts = append(opts, holdfast.MaxPartitions(*start.MaxPartitions))
	}
	if start.MaxAttempts != nil {
		opts = append(opts, holdfast.MaxAttempts(*start.MaxAttempts))
	}
	if start.TimeZone != "" {
		opts = append(opts, holdfast.TimeZone(start.TimeZone))
	}
	work := func(ctx context.Context, lock *holdfast.Lock) error {
		own := &cell{name: c.name, client: c.client, isWorker: true, results: make(chan error, 1), closings: make(chan command, 1)}
		c.works.Store(lock.Token(), own)
		defer c.works.Delete(lock.Token())
		return own.work(ctx, lock)
	}
	switch {
	case start.Recipe == "schedule":
		return c.client.Schedule(ctx, start.Lock, start.Cron, work, opts...)
	case start.Names != nil:
		return c.client.Partitions(ctx, start.Lock, holdfast.Names(start.Names...), work, opts...)
	default:
		return c.client.Partitions(ctx, start.Lock, holdfast.Count(start.Count), work, opts...)
	}
}

func (c *cell) work(ctx context.Context, lock *holdfast.Lock) error {
	c.held.Store(&holding{lock.Token(), lock.Err, lock})
	c.report("started", fields{
		"token": lock.Token(), "sequence": lock.Sequence(), "partition": lock.Partition(),
		"run": lock.Run(), "attempt": lock.Attempt(), "plannedAt": lock.PlannedAt().UnixMilli(),
	})
	return c.awaitResult(ctx)
}

func (c *cell) workUnderAll(ctx context.Context, multi *holdfast.MultiLock) error {
	var tokens []int64
	for _, lock := range multi.Locks() {
		tokens = append(tokens, lock.Token())
	}
	c.held.Store(&holding{tokens[0], multi.Err, multi.Locks()[0]})
	c.report("started", fields{"token": tokens[0], "tokens": tokens, "sequence": multi.Sequence()})
	return c.awaitResult(ctx)
}

// awaitResult obeys the driver's commands to the work.
func (c *cell) awaitResult(ctx context.Context) error {
	for stop := ctx.Done(); ; {
		select {
		case err := <-c.results:
			return err
		case cmd := <-c.closings:
			c.close(cmd)
		case <-stop:
			c.reportStop(context.Cause(ctx))
			stop = nil
		}
	}
}

func (c *cell) reportStop(cause error) {
	stopped := fields{"token": c.held.Load().token, "code": codeOf(cause), "endedBy": nil}
	if loss, ok := errors.AsType[*holdfast.LostError](cause); ok {
		stopped["code"] = "lock_lost" // The loss of a session has another code only for a waiter.
		if loss.EndedBy != "" {
			stopped["endedBy"] = loss.EndedBy
		}
	}
	c.report("stopped", stopped)
}

func (c *cell) report(report string, f fields) {
	// Only the reports of a worker or a connection case have these fields.
	if !c.isWorker && !c.usesEnvironment && report != "started" {
		delete(f, "token")
		delete(f, "message")
	}
	f["cell"], f["report"] = c.name, report
	write(f)
}

func describe(err error) fields {
	f := fields{"code": codeOf(err)}
	if err != nil {
		f["message"] = err.Error()
	}
	if missed, ok := errors.AsType[*holdfast.MissedError](err); ok {
		f["runs"] = missed.Runs
	}
	return f
}

func codeOf(err error) any {
	var apiErr *holdfast.APIError
	var loss *holdfast.LostError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &loss) && loss.Lock == "":
		return "session_ended"
	case errors.Is(err, holdfast.ErrLost):
		return "lock_lost"
	case errors.Is(err, holdfast.ErrClosed):
		return "closed"
	case errors.Is(err, errWorkFailed):
		return "work_failed"
	case errors.Is(err, holdfast.ErrAttemptsExhausted):
		return "attempts_exhausted"
	case errors.As(err, new(*holdfast.MissedError)):
		return "run_missed"
	case errors.As(err, &apiErr):
		return apiErr.Code
	case strings.Contains(err.Error(), "already has a schedule"), strings.Contains(err.Error(), "invalid size of"):
		return "invalid_option"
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
