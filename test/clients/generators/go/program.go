// The scenario of ../scenario.ts in Go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"generated/holdfast"
)

var (
	ctx       = context.Background()
	client    = must(holdfast.NewClientWithResponses(os.Args[1]))
	lock      = os.Args[2]
	requestID = os.Args[3]
)

func main() {
	long, short := int64(600_000), int64(100)
	wait := holdfast.AcquireLockRequest{RequestId: &requestID, TtlMs: &long, WaitMs: &long, PollMs: &short}
	first := acquire(holdfast.AcquireLockRequest{TtlMs: &long})
	acquire(wait)
	renew(first)
	release(first)
	second := acquire(wait)
	release(second)
	renew(second)
}

// acquire returns the token, or 0 while the request is queued.
func acquire(body holdfast.AcquireLockRequest) int64 {
	result := must(client.AcquireLockWithResponse(ctx, lock, nil, body))
	if grant := result.JSON200; grant != nil {
		fmt.Println("granted", grant.Token, grant.Lock)
		return grant.Token
	}
	fmt.Println("queued", result.JSON202.Position)
	return 0
}

func renew(token int64) {
	result := must(client.RenewLockWithResponse(ctx, lock, nil, holdfast.RenewLockRequest{Token: token}))
	if problem := result.ApplicationproblemJSON412; problem != nil {
		fmt.Println("rejected", problem.Status, problem.Code)
		return
	}
	fmt.Println("renewed", result.JSON200.Token)
}

func release(token int64) {
	result := must(client.ReleaseLockWithResponse(ctx, lock, nil, holdfast.ReleaseLockRequest{Token: token}))
	fmt.Println("released", result.JSON200.Released)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
