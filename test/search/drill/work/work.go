// The work of the Go recipe. ../ledger.ts describes the records and the states of the price service.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast.invalid/holdfast"
)

type workKey struct{}

var db = must(sql.Open("pgx", os.Getenv("DATABASE_URL")))

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func setting(name string) int { return must(strconv.Atoi(os.Getenv(name))) }

func record(ctx context.Context, event string) {
	ledger := must(os.OpenFile("ledger", os.O_APPEND|os.O_WRONLY, 0))
	defer ledger.Close()
	must(fmt.Fprintln(ledger, os.Getenv("REPLICA"), event, ctx.Value(workKey{}), time.Now().UnixMilli()))
}

func isSet(state string) bool {
	_, err := os.Stat(state)
	return err == nil
}

func mustStall() bool { return isSet("stall-" + os.Getenv("REPLICA")) }

func isRejection(err error) bool {
	failure, ok := errors.AsType[*pgconn.PgError](err)
	return ok && failure.Code == "LK412"
}

func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err()
}

func fetchPrice(ctx context.Context, _ string) (int, error) {
	for {
		record(ctx, "waiting")
		if isSet("stuck") {
			time.Sleep(300 * time.Millisecond)
			continue
		}
		if err := sleep(ctx, 300*time.Millisecond); err != nil {
			return 0, err
		}
		if isSet("failing") {
			return 0, errors.New("the price service has failed")
		}
		if !isSet("slow") {
			return 10, nil
		}
	}
}

func report(ctx context.Context, lock *holdfast.Lock) error {
	invoice := cmp.Or(lock.Run(), rand.Text())
	ctx = context.WithValue(ctx, workKey{}, fmt.Sprintf("%s %s %d", invoice, lock.Name(), lock.Token()))
	record(ctx, "started")
	for lock.Run() != "" && isSet("hold") {
		if sleep(ctx, 100*time.Millisecond) != nil {
			record(ctx, "interrupted")
			return nil
		}
	}
	if mustStall() {
		ctx = context.WithoutCancel(ctx)
		record(ctx, "stalled")
		for mustStall() {
			time.Sleep(100 * time.Millisecond)
		}
	}
	if err := bill(ctx, db, lock, invoice); err != nil {
		if isRejection(err) {
			record(ctx, "rejected")
		}
		record(ctx, "failed")
		return err
	}
	record(ctx, "finished")
	return nil
}

func consume(ctx context.Context, lock *holdfast.Lock) error {
	for {
		if err := report(ctx, lock); err != nil {
			return err
		}
		if err := sleep(ctx, 700*time.Millisecond); err != nil {
			return err
		}
	}
}

func serveRequests(client *holdfast.Client) {
	for {
		err := client.WithLock(context.Background(), os.Getenv("APP")+"/section", report)
		if errors.Is(err, holdfast.ErrClosed) {
			return
		}
		if err != nil {
			log.Print(err)
		}
		time.Sleep(700 * time.Millisecond)
	}
}

func startOtherWork(client *holdfast.Client) {
	if os.Getenv("YEARLY") == "" {
		return
	}
	ctx, app := context.Background(), os.Getenv("APP")
	go client.Schedule(ctx, app+"/yearly", os.Getenv("YEARLY"), report, holdfast.CatchUp(time.Hour))
	go client.Lead(ctx, app+"/leader", consume)
	go serveRequests(client)
}
