// Stops the work of a guarded transaction in several ways, and prints what the transaction returns. The argument is a
// data source name. The other file of the program defines driverName, query and transaction.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json/v2"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"sync/atomic"
)

// A countdown is a context that is canceled when Done has been called a number of times.
type countdown struct {
	context.Context
	cancel context.CancelFunc
	left   atomic.Int32
}

func (c *countdown) Done() <-chan struct{} {
	if c.left.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context.Done()
}

// describe names a cancellation in one way, however a driver has wrapped it.
func describe(err error) string {
	if errors.Is(err, context.Canceled) {
		return "canceled"
	}
	return fmt.Sprint(err)
}

// cancelAtEachStep cancels one transaction after another, each a step later, until one has ended before its turn.
func cancelAtEachStep(db *sql.DB) []string {
	errs := map[string]bool{}
	for step := int32(1); ; step++ {
		ctx, cancel := context.WithCancel(context.Background())
		counted := &countdown{Context: ctx, cancel: cancel}
		counted.left.Store(step)
		err := transaction(counted, db, func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, query, step)
			return err
		})
		if err != nil {
			errs[describe(err)] = true
		}
		if ctx.Err() == nil {
			cancel()
			return slices.Sorted(maps.Keys(errs))
		}
	}
}

// cancelWork cancels a transaction, whose work returns workErr after database/sql has rolled it back.
func cancelWork(db *sql.DB, workErr error) string {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	return describe(transaction(ctx, db, func(_ context.Context, tx *sql.Tx) error {
		cancel()
		for {
			if _, err := tx.Exec(query, 0); errors.Is(err, sql.ErrTxDone) {
				return workErr
			}
		}
	}))
}

func failWork(db *sql.DB, workErr error) string {
	return describe(transaction(context.Background(), db, func(context.Context, *sql.Tx) error { return workErr }))
}

func main() {
	db, err := sql.Open(driverName, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	results := map[string]any{
		"atEachStep":       cancelAtEachStep(db),
		"beforeCommit":     cancelWork(db, nil),
		"withOwnError":     cancelWork(db, errors.New("no price")),
		"brokenConnection": failWork(db, driver.ErrBadConn),
		"endedTransaction": failWork(db, sql.ErrTxDone),
	}
	if err := json.MarshalWrite(os.Stdout, results); err != nil {
		log.Fatal(err)
	}
}
