// Increments a counter for each line of input.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"

	"github.com/go-sql-driver/mysql"
)

func increment(ctx context.Context, db *sql.DB, resource string, token int64, amount int) error {
	return withGuard(ctx, db, resource, token, func(ctx context.Context, tx *sql.Tx) error {
		var value int
		err := tx.QueryRowContext(ctx, "SELECT value FROM counters WHERE name = ?", resource).Scan(&value)
		if err != nil || amount == 0 {
			return err
		}
		_, err = tx.ExecContext(ctx, "UPDATE counters SET value = ? WHERE name = ?", value+amount, resource)
		if err == nil && amount < 0 {
			return errors.New("the work failed")
		}
		return err
	})
}

func main() {
	db, err := sql.Open("mysql", "holder@tcp(127.0.0.1:"+os.Getenv("MYSQL_PORT")+")/shop")
	if err != nil {
		panic(err)
	}
	db.SetMaxOpenConns(1)
	for {
		var resource string
		var token int64
		var amount int
		if _, err := fmt.Scan(&resource, &token, &amount); err != nil {
			return
		}
		err := increment(context.Background(), db, resource, token, amount)
		var rejection *mysql.MySQLError
		switch {
		case err == nil:
			fmt.Println("acknowledged")
		case errors.As(err, &rejection) && string(rejection.SQLState[:]) == "LK412":
			fmt.Println("stale")
		default:
			fmt.Printf("%q\n", err)
		}
	}
}

// THE RECIPE
