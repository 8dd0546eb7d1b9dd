package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	_ "github.com/go-sql-driver/mysql"
	"holdfast.invalid/holdfast"
)

const (
	driverName = "mysql"
	query      = "DO ?"
)

func transaction(ctx context.Context, db *sql.DB, lock *holdfast.Lock, work func(context.Context, *sql.Tx) error) error {
	return withGuard(ctx, db, lock.Name(), lock.Token(), work)
}

// THE RECIPE
