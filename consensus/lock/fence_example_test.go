package lock_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/clatter-go/clatter/consensus/lock"
)

// The token is compared in the transaction that changes the stock. A holder that was paused
// and wakes up late changes nothing.
func ExampleNewSQLFence() {
	ctx := context.Background()
	db, err := sql.Open("sqlite3", ":memory:") // import a driver, such as github.com/ncruces/go-sqlite3/driver
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1) // each connection would have a memory of its own

	const schema = `
		CREATE TABLE fences (name VARCHAR(768) NOT NULL PRIMARY KEY, token BIGINT NOT NULL, uses BIGINT NOT NULL);
		CREATE TABLE stock (article VARCHAR(64) NOT NULL PRIMARY KEY, left_over BIGINT NOT NULL);
		INSERT INTO stock VALUES ('mugs', 10);`
	if _, err := db.ExecContext(ctx, schema); err != nil {
		log.Fatal(err)
	}

	sell := func(t lock.Token) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() // does nothing after Commit
		if err := lock.NewSQLFence(tx, "fences").Admit(ctx, "stock", t); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "UPDATE stock SET left_over = left_over - 1 WHERE article = 'mugs'"); err != nil {
			return err
		}
		return tx.Commit()
	}
	fmt.Println(sell(7), sell(8), sell(8))
	fmt.Println(sell(7))
	var left int
	fmt.Println(db.QueryRowContext(ctx, "SELECT left_over FROM stock").Scan(&left), left, "of 10 are left")
	// It prints:
	// <nil> <nil> <nil>
	// fence "stock": token 7 after 8: the fencing token is stale: a later holder was admitted
	// <nil> 7 of 10 are left
}

// A service refuses requests of holders that were overtaken.
func ExampleFenceHandler() {
	orders := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "order %s is shipped", r.PathValue("id"))
	})
	mux := http.NewServeMux()
	mux.Handle("PUT /orders/{id}", lock.FenceHandler(lock.NewMemoryFence(),
		lock.ByResource(orders, func(r *http.Request) string { return "order/" + r.PathValue("id") })))

	put := func(path string, t lock.Token) {
		r := httptest.NewRequest(http.MethodPut, path, nil)
		r.Header.Set(lock.TokenHeader, fmt.Sprint(t)) // t is Hold.Token()
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		fmt.Println(w.Code, w.Body)
	}
	put("/orders/42", 8)
	put("/orders/42", 7)
	put("/orders/43", 1)
	// Output:
	// 200 order 42 is shipped
	// 412 fence "order/42": token 7 after 8: the fencing token is stale: a later holder was admitted
	//
	// 200 order 43 is shipped
}

// However many articles there are, they share 64 locks.
func ExamplePartition() {
	fmt.Println("stock/" + lock.Partition("mug, blue", 64))
	fmt.Println("stock/" + lock.Partition("mug, red", 64))
	// Output:
	// stock/partition-22-of-64
	// stock/partition-57-of-64
}
