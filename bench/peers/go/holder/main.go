// This program takes many locks and keeps them.
// ../../holder-burst.ts describes the argument and the output.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"holdfast.invalid/holdfast"
)

type load struct {
	Prefix           string
	Locks            int
	IntervalMs       int
	TTLMs            int
	HasClientPerLock bool
}

func main() {
	var l load
	check(json.Unmarshal([]byte(os.Args[1]), &l))
	var client *holdfast.Client
	for position := range l.Locks {
		if client == nil || l.HasClientPerLock {
			client = newClient()
		}
		go hold(client, l, position)
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
}

func newClient() *holdfast.Client {
	client, err := holdfast.New(holdfast.Config{})
	check(err)
	return client
}

func hold(client *holdfast.Client, l load, position int) {
	time.Sleep(time.Duration(position*l.IntervalMs) * time.Millisecond)
	calledAt := time.Now()
	keep := func(ctx context.Context, _ *holdfast.Lock) error {
		fmt.Println("granted", time.Since(calledAt).Milliseconds())
		<-ctx.Done()
		fmt.Println("lost")
		return nil
	}
	name := fmt.Sprintf("%s/%d", l.Prefix, position)
	ttl := holdfast.TTL(time.Duration(l.TTLMs) * time.Millisecond)
	if err := client.WithLock(context.Background(), name, keep, ttl); err != nil {
		log.Print(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
