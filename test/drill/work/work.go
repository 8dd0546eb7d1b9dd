// The work of the Go recipe. ../ledger.ts describes what it records.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"holdfast.invalid/holdfast"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func setting(name string) int { return must(strconv.Atoi(os.Getenv(name))) }

func record(event, subject string) {
	ledger := must(os.OpenFile("ledger", os.O_APPEND|os.O_WRONLY, 0))
	defer ledger.Close()
	must(fmt.Fprintln(ledger, os.Getenv("REPLICA"), event, subject))
}

func isOnHold() bool {
	_, err := os.Stat("hold")
	return err == nil
}

func report(ctx context.Context, lock *holdfast.Lock) error {
	record("started", lock.Run())
	for isOnHold() && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	if ctx.Err() != nil {
		record("interrupted", lock.Run())
	} else {
		record("finished", lock.Run())
	}
	return nil
}

func consume(ctx context.Context, lock *holdfast.Lock) error {
	record("took", lock.Partition())
	<-ctx.Done()
	time.Sleep(200 * time.Millisecond)
	record("left", lock.Partition())
	return ctx.Err()
}
