package twophase_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
)

// An order and its stock change commit in two PostgreSQL databases, or in neither.
func ExamplePostgres() {
	var ordersDB, stockDB *sql.DB // open these with pgx or lib/pq
	orders, stock := twophase.Postgres(ordersDB), twophase.Postgres(stockDB)
	exec := func(statement string) func(context.Context, twophase.Querier) error {
		return func(ctx context.Context, q twophase.Querier) error {
			_, err := q.ExecContext(ctx, statement)
			return err
		}
	}

	cfg := node.Config{Dir: "/var/lib/shop/clatter"} // decisions must survive a restart
	err := node.Run(context.Background(), cfg, func(ctx context.Context, n *node.Node) error {
		c, err := twophase.Open(n, "shop", map[string]twophase.Participant{"orders": orders, "stock": stock}, twophase.Config{})
		if err != nil {
			return err
		}
		go func() { log.Println("recovery stopped:", c.Run(ctx)) }()

		return c.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
			if err := orders.Branch(ctx, tx, exec("INSERT INTO orders (id) VALUES (17)")); err != nil {
				return err
			}
			return stock.Branch(ctx, tx, exec("UPDATE stock SET units = units - 1 WHERE item = 7"))
		})
	})
	if err != nil {
		log.Fatal(err)
	}
}
