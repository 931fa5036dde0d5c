package databases

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/clatter-go/clatter/node"
)

// BenchmarkTwoPhase compares transfers between two servers with and without a coordinator. The
// cluster has three voters on loopback, with fsync on like the servers. One iteration is 20 transfers
// by each client in each mode, so both modes see the same machine load.
func BenchmarkTwoPhase(b *testing.B) {
	dbA, dbB := pgBank(b, pgA), pgBank(b, pgB)
	var nodes []*node.Node
	var join []string
	for i := range 3 {
		n, err := node.Start(b.Context(), node.Config{
			Name: fmt.Sprint("n", i), Dir: b.TempDir(), Listen: "127.0.0.1:0", Join: join, Expect: 3, Logger: slog.New(slog.DiscardHandler),
		})
		pgOK(b, err)
		b.Cleanup(func() { pgOK(b, n.Close()) })
		nodes, join = append(nodes, n), append(join, n.Addr())
	}
	var coordinators []*twoPhaseBanks
	for _, n := range nodes {
		pgOK(b, n.Ready(b.Context()))
		k := twoPhaseOver(b, n, "pay", dbA, dbB)
		k.recover(b)
		coordinators = append(coordinators, k)
	}
	plain := func(ctx context.Context, account, _ int) error { return benchPlain(ctx, dbA, dbB, account) }
	coordinated := func(ctx context.Context, account, i int) error {
		k := coordinators[(account+i)%len(coordinators)]
		return k.Do(ctx, k.move(account))
	}
	moved := 0
	for _, clients := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) {
			var warmUp, without, with benchTimes
			warmUp.run(b, clients, coordinated)
			for b.Loop() {
				without.run(b, clients, plain)
				with.run(b, clients, coordinated)
			}
			moved += len(warmUp.each) + len(without.each) + len(with.each)
			coordinators[0].expect(b, moved)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(without.rate(), "plain-tx/s")
			b.ReportMetric(with.rate(), "tx/s")
			b.ReportMetric(100*with.rate()/without.rate(), "%-of-plain")
			b.ReportMetric(without.median(), "plain-p50-ms")
			b.ReportMetric(with.median(), "p50-ms")
		})
	}
}

type benchTimes struct {
	total time.Duration
	each  []time.Duration
}

func (m *benchTimes) run(b *testing.B, clients int, transfer func(ctx context.Context, account, i int) error) {
	const batch = 20
	each, errs := make([]time.Duration, clients*batch), make([]error, clients)
	began := time.Now()
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for i := 0; i < batch && errs[client] == nil; i++ {
				began := time.Now()
				errs[client] = transfer(b.Context(), client, i)
				each[client*batch+i] = time.Since(began)
			}
		})
	}
	wg.Wait()
	m.total, m.each = m.total+time.Since(began), append(m.each, each...)
	pgOK(b, errors.Join(errs...))
}

func (m *benchTimes) rate() float64 { return float64(len(m.each)) / m.total.Seconds() }

func (m *benchTimes) median() float64 {
	slices.Sort(m.each)
	return m.each[len(m.each)/2].Seconds() * 1000
}

// benchPlain sends the statements of a coordinated transfer, in the same order.
func benchPlain(ctx context.Context, dbA, dbB *sql.DB, account int) (err error) {
	gid := rand.Text()
	var conns [2]*sql.Conn
	for i, db := range []*sql.DB{dbA, dbB} {
		if conns[i], err = db.Conn(ctx); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, conns[i].Close()) }()
		var prepared bool
		if err := errors.Join(
			pgRun("BEGIN")(ctx, conns[i]),
			pgAdd(account, 2*i-1)(ctx, conns[i]),
			pgRun("PREPARE TRANSACTION '"+gid+"'")(ctx, conns[i]),
			conns[i].QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_prepared_xacts WHERE gid = $1)", gid).Scan(&prepared),
		); err != nil {
			return err
		}
	}
	commit, inB := pgRun("COMMIT PREPARED '"+gid+"'"), make(chan error)
	go func() { inB <- commit(ctx, conns[1]) }()
	return errors.Join(commit(ctx, conns[0]), <-inB)
}
