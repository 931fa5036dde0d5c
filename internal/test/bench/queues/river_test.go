package peers

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/require"
)

type riverQueue struct {
	client *river.Client[pgx.Tx]
	db     *pgxpool.Pool
}

type riverTask struct{ P string }

func (riverTask) Kind() string { return "task" }

func startRiver(b *testing.B, work func()) queue {
	return riverOn(b, startPostgres(b), work)
}

func riverOn(b *testing.B, db *pgxpool.Pool, work func()) riverQueue {
	quiet := slog.New(slog.DiscardHandler)
	migrator, err := rivermigrate.New(riverpgxv5.New(db), &rivermigrate.Config{Logger: quiet})
	require.NoError(b, err)
	_, err = migrator.Migrate(b.Context(), rivermigrate.DirectionUp, nil)
	require.NoError(b, err)

	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[riverTask]) error { work(); return nil }))
	client, err := river.NewClient(riverpgxv5.New(db), &river.Config{
		Workers: workers, Logger: quiet,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: *handlers}},
		// The times of River's own benchmark: by default it fetches only ten times a second.
		FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
	})
	require.NoError(b, err)
	require.NoError(b, client.Start(b.Context()))
	b.Cleanup(func() { <-client.Stopped() })
	return riverQueue{client, db}
}

func (q riverQueue) submit(ctx context.Context, _, n int) error {
	task := riverTask{string(payload)}
	if n == 1 {
		_, err := q.client.Insert(ctx, task, nil)
		return err
	}
	_, err := q.client.InsertManyFast(ctx, slices.Repeat([]river.InsertManyParams{{Args: task}}, n))
	return err
}

func (q riverQueue) finished(ctx context.Context) (done bool, err error) {
	// The states are named so that an index can answer.
	err = q.db.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM river_job
		WHERE state IN ('available', 'pending', 'retryable', 'running', 'scheduled'))`).Scan(&done)
	return done, err
}

// startPostgres returns connections to a server that syncs each commit: one for every caller, and
// some more, so that fetches do not stand in line with them.
func startPostgres(b *testing.B) *pgxpool.Pool {
	dir, err := os.MkdirTemp("", "peers") // another user cannot reach into b.TempDir
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, os.RemoveAll(dir)) })
	port := fmt.Sprint(ports(b, 1)[0])
	initdb := command(b, "initdb", "-D", dir, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale")
	server := command(b, "postgres", "-D", dir, "-h", host, "-p", port, "-k", "", "-c", "shared_buffers=512MB")
	owner := handOver(b, dir)
	initdb.Dir, initdb.SysProcAttr.Credential = dir, owner
	server.Dir, server.SysProcAttr.Credential = dir, owner
	said, err := initdb.CombinedOutput()
	require.NoError(b, err, "%s", said)
	serve(b, server)

	db, err := pgxpool.New(b.Context(), fmt.Sprintf("host=%s port=%s user=postgres sslmode=disable pool_max_conns=%d", host, port, callers+16))
	require.NoError(b, err)
	b.Cleanup(db.Close)
	await(b, db.Ping)
	return db
}

// handOver gives dir to the user postgres and returns that user, since PostgreSQL refuses to run
// as root. Anybody else keeps dir, and gets nil.
func handOver(b *testing.B, dir string) *syscall.Credential {
	if os.Geteuid() != 0 {
		return nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		b.Skipf("PostgreSQL does not run as root: %v", err)
	}
	uid, _ := strconv.Atoi(u.Uid) // always numbers on Linux
	gid, _ := strconv.Atoi(u.Gid)
	require.NoError(b, os.Chown(dir, uid, gid))
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}
