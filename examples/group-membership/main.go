// A Go worker that joins the group, and campaigns for as long as it is a member.
// Its argument is its name.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holdfast.invalid/holdfast"
)

type status struct {
	Ready bool `json:"ready"`
}

func coordinate(ctx context.Context, lock *holdfast.Lock) error {
	fmt.Printf("{\"leading\": %d}\n", lock.Token())
	<-ctx.Done()
	fmt.Printf("{\"stopped\": %d}\n", lock.Token())
	return ctx.Err()
}

func serve(ctx context.Context, session *holdfast.Session) error {
	if err := session.Member().SetMetadata(ctx, status{Ready: true}); err != nil {
		return err
	}
	return session.Lead(ctx, "coordinator", coordinate)
}

func run(name string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	client, err := holdfast.New(holdfast.Config{Owner: name})
	if err != nil {
		return err
	}
	defer client.Close()

	return client.RunInSession(ctx, serve,
		holdfast.TTL(6*time.Second), holdfast.Member("workers/"+name), holdfast.Metadata(status{}))
}

func main() {
	if err := run(os.Args[1]); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}
