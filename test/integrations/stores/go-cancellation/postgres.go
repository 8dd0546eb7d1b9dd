package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast.invalid/holdfast"
)

const (
	driverName = "pgx"
	query      = "SELECT $1::integer"
)

func transaction(ctx context.Context, db *sql.DB, lock *holdfast.Lock, work func(context.Context, *sql.Tx) error) error {
	return withGuard(ctx, db, lock, work)
}

// THE RECIPE
