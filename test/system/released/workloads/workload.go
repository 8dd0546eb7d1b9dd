// The workload of all-clients.release.test.ts in Go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"holdfast.invalid/holdfast"
)

func main() {
	name := os.Args[1]
	ttl, err := time.ParseDuration(os.Args[2] + "s")
	check(err)
	ledger, err := os.OpenFile("ledger", os.O_APPEND|os.O_WRONLY, 0)
	check(err)
	record := func(event string, token int64) {
		_, err := fmt.Fprintln(ledger, name, event, token)
		check(err)
	}
	takeTurn := func(_ context.Context, turn *holdfast.Lock) error {
		record("enters", turn.Token())
		time.Sleep(100 * time.Millisecond)
		record("leaves", turn.Token())
		return nil
	}

	client, err := holdfast.New(holdfast.Config{})
	check(err)
	check(client.WithLock(context.Background(), name, func(ctx context.Context, _ *holdfast.Lock) error {
		for !exists("stop") {
			check(client.WithLock(ctx, "turn", takeTurn, holdfast.TTL(ttl)))
		}
		return nil
	}, holdfast.TTL(ttl)))
	check(client.Close())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
