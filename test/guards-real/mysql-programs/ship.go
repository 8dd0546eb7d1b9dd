// Ships an order. The arguments are a data source name and a token.
package main

import (
	"context"
	"database/sql"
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
	err = withGuard(context.Background(), db, "orders", token, func(tx *sql.Tx) error {
		_, err := tx.Exec("UPDATE orders SET state = 'shipped' WHERE id = 17")
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

// THE RECIPE
