package outbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// A task is submitted if and only if the SQL transaction commits.
func Example() {
	db, err := sql.Open("sqlite3", ":memory:") // import a driver, such as github.com/ncruces/go-sqlite3/driver
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	db.SetMaxOpenConns(1) // each connection would have its own in-memory database

	err = node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		emails, err := workqueue.Open[string](n, "emails", workqueue.Config{})
		if err != nil {
			return err
		}
		box, err := outbox.Open(ctx, n, db, "shop", outbox.Config{})
		if err != nil {
			return err
		}
		defer box.Close()
		go func() { log.Println("relay stopped:", box.Run(ctx)) }()

		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer func() { _ = tx.Rollback() }() // does nothing after Commit
		// Write your own rows in tx here.
		if err := outbox.Submit(ctx, box, tx, emails, "ada@example.com"); err != nil {
			return err
		}
		if err := tx.Commit(); err != nil {
			return err
		}
		box.Wake()

		task, err := emails.Reserve(ctx, time.Minute)
		if err != nil {
			return err
		}
		fmt.Println("welcome,", task.Payload)
		return task.Ack(ctx)
	})
	if err != nil {
		log.Fatal(err)
	}
	// It prints: welcome, ada@example.com
}
