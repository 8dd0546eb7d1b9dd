// Ships an order, and checks that a nested call is rejected. The arguments are a data source name and a token.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"log"
	"os"
	"strconv"

	_ "github.com/go-sql-driver/mysql"
)

func main() {
	db, err := sql.Open("mysql", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	token, err := strconv.ParseInt(os.Args[2], 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	err = withGuard(context.Background(), db, "orders", token, func(ctx context.Context, tx *sql.Tx) error {
		nested := withGuard(ctx, db, "orders", token, func(context.Context, *sql.Tx) error { return nil })
		if fmt.Sprint(nested) != "nested transaction for orders" {
			return fmt.Errorf("the nested call returned %v", nested)
		}
		_, err := tx.ExecContext(ctx, "UPDATE orders SET state = 'shipped' WHERE id = 17")
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

// THE RECIPE
