// This program runs the manual's port from etcd on two replicas. It revokes the member lock of
// the first primary, and closes the session of the second. ../guide.release.test.ts adds the
// port to its package.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast.invalid/holdfast"
)

func main() {
	ctx := context.Background()
	client := must(holdfast.New(holdfast.Config{}))
	defer client.Close()
	view := must(followReplicas(ctx, client))
	defer view.Close()
	show := func() {
		awaitView(ctx, client, view)
		fmt.Printf("replicas %v, primary %q\n", must(replicas(view)), must(primary(ctx, client)))
	}
	elected, resign, stopped := make(chan struct{}), make(chan struct{}), make(chan error)
	start := func(address string) <-chan error {
		result := make(chan error, 1)
		go func() {
			result <- serve(ctx, client, address, func(ctx context.Context, _ *holdfast.Lock) error {
				elected <- struct{}{}
				select {
				case <-resign:
				case <-ctx.Done():
					stopped <- context.Cause(ctx)
				}
				return ctx.Err()
			})
		}()
		return result
	}

	first := start("a")
	<-elected
	second := start("b")
	awaitStandby(ctx, client)
	show()

	member := must(client.Inspect(ctx, "replicas/a")).Holders[0]
	operate(http.MethodPost, "/v1/locks/"+url.PathEscape("replicas/a")+"/revoke", fmt.Sprintf(`{"token":%d}`, member.Token))
	loss, _ := errors.AsType[*holdfast.LostError](<-stopped)
	fmt.Println("a has stopped leading:", loss.Lock, "was", loss.EndedBy)
	<-elected
	leader := awaitStandby(ctx, client)
	show()

	operate(http.MethodDelete, "/v1/sessions/"+leader.Session+"?force=true", "")
	fmt.Println("b has lost its session:", errors.Is(<-stopped, holdfast.ErrSessionLost))
	<-elected
	awaitStandby(ctx, client)
	show()

	close(resign)
	fmt.Println("a has resigned:", <-first)
	<-elected
	fmt.Println("b has resigned:", <-second)
	show()
}

// awaitStandby returns the primary, once the other replica has joined and campaigns.
func awaitStandby(ctx context.Context, client *holdfast.Client) holdfast.Holder {
	for range time.Tick(10 * time.Millisecond) {
		if election := must(client.Inspect(ctx, "primary")); len(election.Waiters) > 0 {
			return election.Holders[0]
		}
	}
	panic("unreachable")
}

// awaitView waits until the view has the same holders as a listing.
func awaitView(ctx context.Context, client *holdfast.Client, view *holdfast.HolderView) {
	for range time.Tick(10 * time.Millisecond) {
		var listed, viewed []int64
		for lock, err := range client.List(ctx, "replicas/") {
			for _, holder := range must(lock, err).Holders {
				listed = append(listed, holder.Token)
			}
		}
		for holder := range view.Holders().All() {
			viewed = append(viewed, holder.Token)
		}
		if slices.Equal(listed, viewed) {
			return
		}
	}
}

func operate(method, path, body string) {
	request := must(http.NewRequest(method, os.Getenv("HOLDFAST_ENDPOINTS")+path, strings.NewReader(body)))
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	resp := must(http.DefaultClient.Do(request))
	resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		log.Fatalf("%s %s: %s", method, path, resp.Status)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
