// Stops a leader's guarded transaction in several ways, and prints the failures that the client reports. The argument is a
// data source name. The other file of the program defines driverName, query and transaction.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json/v2"
	"errors"
	"log"
	"os"
	"sync/atomic"

	"holdfast.invalid/holdfast"
)

// A countdown is a context that calls stop when Done has been called a number of times.
type countdown struct {
	context.Context
	stop func()
	left atomic.Int32
}

func (c *countdown) Done() <-chan struct{} {
	if c.left.Add(-1) == 0 {
		c.stop()
	}
	return c.Context.Done()
}

type application struct {
	client *holdfast.Client
	db     *sql.DB
}

// lead runs one term, which stop ends, and returns the failures that the client has reported.
func (a application) lead(work func(ctx context.Context, lock *holdfast.Lock, stop func()) error) (reports []string) {
	campaign, cancel := context.WithCancel(context.Background())
	defer cancel()
	report := func(err error) {
		reports = append(reports, err.Error())
		cancel()
	}
	err := a.client.Lead(campaign, "orders", func(ctx context.Context, lock *holdfast.Lock) error {
		return work(ctx, lock, func() {
			cancel()
			<-ctx.Done()
		})
	}, holdfast.OnError(report))
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
	return reports
}

// cancelAtEachStep cancels one transaction after another, each a step later, until one has ended before its turn.
func (a application) cancelAtEachStep() (reports []string) {
	for step, wasCanceled := int32(1), true; wasCanceled; step++ {
		reports = append(reports, a.lead(func(ctx context.Context, lock *holdfast.Lock, stop func()) error {
			counted := &countdown{Context: ctx, stop: stop}
			counted.left.Store(step)
			err := transaction(counted, a.db, lock, func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, query, step)
				return err
			})
			wasCanceled = ctx.Err() != nil
			if step == 1 && !wasCanceled {
				log.Fatal("no transaction was canceled")
			}
			return err
		})...)
	}
	return reports
}

// cancelWork cancels a transaction, whose work returns workErr after database/sql has rolled it back.
func (a application) cancelWork(workErr error) []string {
	return a.lead(func(ctx context.Context, lock *holdfast.Lock, stop func()) error {
		return transaction(ctx, a.db, lock, func(_ context.Context, tx *sql.Tx) error {
			stop()
			for {
				if _, err := tx.Exec(query, 0); errors.Is(err, sql.ErrTxDone) {
					return workErr
				}
			}
		})
	})
}

func (a application) failWork(workErr error) []string {
	return a.lead(func(ctx context.Context, lock *holdfast.Lock, _ func()) error {
		return transaction(ctx, a.db, lock, func(context.Context, *sql.Tx) error { return workErr })
	})
}

// failAfterStop fails a transaction that the stop does not cancel.
func (a application) failAfterStop(workErr error) []string {
	return a.lead(func(ctx context.Context, lock *holdfast.Lock, stop func()) error {
		stop()
		return transaction(context.WithoutCancel(ctx), a.db, lock, func(context.Context, *sql.Tx) error { return workErr })
	})
}

func main() {
	db, err := sql.Open(driverName, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxIdleConns(0) // The steps of each transaction then include those of connecting.
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	app, errOwn := application{client, db}, errors.New("no price")
	reports := map[string][]string{
		"atEachStep":          app.cancelAtEachStep(),
		"beforeCommit":        app.cancelWork(nil),
		"withOwnError":        app.cancelWork(errOwn),
		"withJoinedError":     app.cancelWork(errors.Join(errOwn, sql.ErrTxDone)),
		"withoutCancellation": app.failWork(driver.ErrBadConn),
		"afterStop":           app.failAfterStop(driver.ErrBadConn),
	}
	if err := errors.Join(json.MarshalWrite(os.Stdout, reports), client.Close()); err != nil {
		log.Fatal(err)
	}
}
