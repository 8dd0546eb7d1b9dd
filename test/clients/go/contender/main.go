// This program takes a lock in a loop from two goroutines, and records each
// critical section in the file LEDGER. ../contention.lease.release.test.ts runs it.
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
	ledger, err := os.OpenFile(os.Getenv("LEDGER"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	section := func(_ context.Context, lock *holdfast.Lock) error {
		fmt.Fprintln(ledger, "enter Go", lock.Token())
		time.Sleep(20 * time.Millisecond)
		fmt.Fprintln(ledger, "exit Go", lock.Token())
		return nil
	}
	contend := func() {
		for {
			if err := client.WithLock(context.Background(), "billing/ledger", section); err != nil {
				log.Fatal(err)
			}
		}
	}
	go contend()
	contend()
}
