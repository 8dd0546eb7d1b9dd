// Holds the lock that its argument names, with default settings, until it is lost.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"holdfast.invalid/holdfast"
)

func main() {
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.WithLock(context.Background(), os.Args[1], func(ctx context.Context, _ *holdfast.Lock) error {
		fmt.Println("held")
		<-ctx.Done()
		fmt.Println("stopped")
		return nil
	})
	if !errors.Is(err, holdfast.ErrLost) {
		log.Fatal(err)
	}
	fmt.Println("lost")
}
