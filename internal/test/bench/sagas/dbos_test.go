package peers

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	"github.com/jackc/pgx/v5/pgxpool"
)

// connections is above the 20 that DBOS uses by default, so that PostgreSQL can sync more commits at once.
const connections = 64

func orderWorkflow(ctx dbos.Context, o Order) (_ Order, err error) {
	for _, name := range stepNames {
		o, err = dbos.RunAsStep(ctx, func(context.Context) (Order, error) {
			return Order{Note: o.Note, Steps: o.Steps + 1}, nil
		}, dbos.WithStepName(name))
		if err != nil {
			break
		}
	}
	return o, err
}

func startDBOS(b *testing.B) system {
	dsn := os.Getenv("CLATTER_SQL_A")
	if dsn == "" {
		b.Skip("CLATTER_SQL_A names no database; .ci/with-postgresql starts one")
	}
	// DBOS connects only to its database, unless these variables name a hosted service.
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "DBOS") {
			b.Setenv(name, "")
		}
	}
	cfg, err := pgxpool.ParseConfig(dsn)
	must(b, err)
	cfg.MaxConns = connections
	pool, err := pgxpool.NewWithConfig(b.Context(), cfg)
	must(b, err)
	b.Cleanup(pool.Close)
	var synced bool
	must(b, pool.QueryRow(b.Context(), "SELECT current_setting('fsync') = 'on' AND current_setting('synchronous_commit') = 'on'").Scan(&synced))
	if !synced {
		b.Fatal("the server must have fsync and synchronous_commit on")
	}

	app, err := dbos.NewContext(context.Background(), dbos.Config{AppName: "orders", SystemDBPool: pool, Logger: slog.New(slog.DiscardHandler)})
	must(b, err)
	dbos.RegisterWorkflow(app, orderWorkflow)
	must(b, dbos.Launch(app))
	b.Cleanup(func() { must(b, dbos.Shutdown(app, time.Minute)) })
	return func(_ context.Context, _ int, id string) (Order, error) {
		run, err := dbos.RunWorkflow(app, orderWorkflow, input, dbos.WithWorkflowID(id))
		if err != nil {
			return Order{}, err
		}
		return run.GetResult()
	}
}
