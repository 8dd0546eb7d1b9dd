// Increments a counter for each line of input, under a multi-lock whose last name is the counter's.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast.invalid/holdfast"
)

func increment(ctx context.Context, db *sql.DB, locks *holdfast.MultiLock, counter string, amount int) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := guardAll(ctx, tx, locks); err != nil {
		return err
	}
	var value int
	if err := tx.QueryRowContext(ctx, `SELECT value FROM counters WHERE name = $1`, counter).Scan(&value); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, `UPDATE counters SET value = $2 WHERE name = $1`, counter, value+amount); err != nil {
		return err
	}
	return tx.Commit()
}

func main() {
	ctx := context.Background()
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		panic(err)
	}
	client, err := holdfast.New(holdfast.Config{})
	if err != nil {
		panic(err)
	}
	for {
		var resource, token string
		var amount int
		if _, err := fmt.Scan(&resource, &token, &amount); err != nil {
			return
		}
		names := strings.Split(resource, ",")
		locks, err := client.AcquireAll(ctx, names, holdfast.TTL(10*time.Minute))
		if err != nil {
			panic(err)
		}
		err = increment(ctx, db, locks, names[len(names)-1], amount)
		if err := locks.Release(); err != nil && !errors.Is(err, holdfast.ErrLost) {
			panic(err)
		}
		var rejection *pgconn.PgError
		switch {
		case err == nil:
			fmt.Println("acknowledged")
		case errors.As(err, &rejection) && rejection.Code == "LK412":
			fmt.Println("stale")
		default:
			fmt.Printf("%q\n", err)
		}
	}
}

// THE RECIPE
