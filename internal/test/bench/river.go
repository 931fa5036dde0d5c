package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// servePostgreSQL starts a server that syncs each commit, which is its default.
func servePostgreSQL(ctx context.Context, l layout, ps *processes) error {
	found, _ := filepath.Glob(postgreSQL.path) // the pattern is valid
	if len(found) == 0 {
		return checkPrograms([]program{postgreSQL}, "leave river out with -peers")
	}
	host, port, err := net.SplitHostPort(l.Clients[0])
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "peerbench-postgresql") // another user cannot enter l.Dir
	if err != nil {
		return err
	}
	ps.cleanups = append(ps.cleanups, func() error { return os.RemoveAll(dir) })
	owner, err := giveToPostgres(dir)
	if err != nil {
		return err
	}

	tool := func(name string, args ...string) *exec.Cmd {
		cmd := command(ctx, filepath.Join(filepath.Dir(found[len(found)-1]), name), append(args, "-D", dir)...)
		// After SIGQUIT the server ends its own children and frees its shared memory.
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: owner, Pdeathsig: syscall.SIGQUIT}
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
		return cmd
	}

	if out, err := tool("initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale").CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}
	return ps.launch(tool("postgres", "-h", host, "-p", port, "-k", "", "-c", "shared_buffers=512MB"), dir)
}

// giveToPostgres gives dir to the user postgres and returns that user, because PostgreSQL refuses to
// run as root. Any other user keeps dir, and gets nil.
func giveToPostgres(dir string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return nil, fmt.Errorf("PostgreSQL does not run as root: %w", err)
	}
	uid, _ := strconv.Atoi(u.Uid) // always numbers on Linux
	gid, _ := strconv.Atoi(u.Gid)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, os.Chown(dir, uid, gid)
}

type riverMember struct {
	tasksOnly
	db    *pgxpool.Pool
	river *river.Client[pgx.Tx]
}

type riverTask struct{ P string }

func (riverTask) Kind() string { return "task" }

// joinRiver has a connection for each caller, and some more so that fetches do not wait for them.
func joinRiver(ctx context.Context, l layout) (member, error) {
	db, err := pgxpool.New(ctx, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable&pool_max_conns=%d", l.Clients[0], submitters/members+7))
	if err != nil {
		return nil, err
	}
	return &riverMember{db: db}, retry(ctx, db.Ping)
}

func (m *riverMember) work(ctx context.Context, handled func()) (taskQueue, error) {
	migrator, err := rivermigrate.New(riverpgxv5.New(m.db), &rivermigrate.Config{Logger: discard})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[riverTask]) error {
		handled()
		return nil
	}))
	m.river, err = river.NewClient(riverpgxv5.New(m.db), &river.Config{
		Workers: workers, Logger: discard,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: handlers}},
		// The times of River's own benchmark: by default it fetches only ten times a second.
		FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
	})
	if err != nil {
		return nil, err
	}
	return m, m.river.Start(ctx)
}

func (m *riverMember) submit(ctx context.Context) error {
	_, err := m.river.Insert(ctx, riverTask{string(payload)}, nil)
	return err
}

func (m *riverMember) finished(ctx context.Context) (done bool, err error) {
	// The states are named so that an index can answer.
	err = m.db.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM river_job
		WHERE state IN ('available', 'pending', 'retryable', 'running', 'scheduled'))`).Scan(&done)
	return done, err
}
