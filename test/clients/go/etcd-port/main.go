// This program runs the manual's port from etcd on two replicas, and revokes the session
// of the first. ../guide.release.test.ts adds the port to its package.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"

	"holdfast.invalid/holdfast"
)

func main() {
	ctx := context.Background()
	client := must(holdfast.New(holdfast.Config{}))
	defer client.Close()
	show := func() {
		fmt.Printf("replicas %v, primary %q\n", must(replicas(ctx, client)), must(primary(ctx, client)))
	}
	elected, resign := make(chan struct{}), make(chan struct{})
	start := func(address string) <-chan error {
		result := make(chan error, 1)
		go func() {
			result <- serve(ctx, client, address, func(ctx context.Context, _ *holdfast.Lock) error {
				elected <- struct{}{}
				select {
				case <-resign:
				case <-ctx.Done():
				}
				return ctx.Err()
			})
		}()
		return result
	}

	first := start("a")
	<-elected
	second := start("b")
	var election holdfast.LockInfo
	for len(election.Waiters) == 0 {
		election = must(client.Inspect(ctx, "primary"))
	}
	show()

	revoke(election.Holders[0].Session)
	fmt.Println("a has lost its session:", errors.Is(<-first, holdfast.ErrSessionLost))
	<-elected
	show()

	close(resign)
	fmt.Println("b has resigned:", <-second)
	show()
}

func revoke(session string) {
	url := os.Getenv("HOLDFAST_ENDPOINTS") + "/v1/sessions/" + session + "?revoke=true"
	resp := must(http.DefaultClient.Do(must(http.NewRequest(http.MethodDelete, url, nil))))
	resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		log.Fatal("cannot revoke the session: ", resp.Status)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
