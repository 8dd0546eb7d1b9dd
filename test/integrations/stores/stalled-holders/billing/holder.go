// Runs the recipe's bill for each line of input.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast.invalid/holdfast"
)

var (
	database *sql.DB
	lock     *holdfast.Lock
)

func fetchPrice(ctx context.Context, invoice string) (amount int, err error) {
	if nested := bill(ctx, database, lock, "nested"); fmt.Sprint(nested) != "nested transaction for "+lock.Name() {
		return 0, fmt.Errorf("the nested call returned %v", nested)
	}
	err = database.QueryRowContext(ctx, `SELECT price($1)`, invoice).Scan(&amount)
	return amount, err
}

func main() {
	var err error
	if database, err = sql.Open("pgx", os.Getenv("DATABASE_URL")); err != nil {
		panic(err)
	}
	var stub holdfast.Stub
	var amount string
	for {
		if _, err := fmt.Scan(&stub.Name, &stub.Token, &amount); err != nil {
			return
		}
		lock, _ = stub.Lock(context.Background())
		err := bill(context.Background(), database, lock, stub.Name+" "+amount)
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
