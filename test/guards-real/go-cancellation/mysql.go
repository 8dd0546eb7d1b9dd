package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	_ "github.com/go-sql-driver/mysql"
)

const (
	driverName = "mysql"
	query      = "DO ?"
)

func transaction(ctx context.Context, db *sql.DB, work func(context.Context, *sql.Tx) error) error {
	return withGuard(ctx, db, "orders", 1, work)
}

// THE RECIPE
