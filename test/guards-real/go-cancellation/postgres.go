package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast.invalid/holdfast"
)

const (
	driverName = "pgx"
	query      = "SELECT $1::integer"
)

func transaction(ctx context.Context, db *sql.DB, work func(context.Context, *sql.Tx) error) error {
	lock, _ := holdfast.Stub{Name: "orders"}.Lock(context.Background())
	return withGuard(ctx, db, lock, work)
}

// THE RECIPE
