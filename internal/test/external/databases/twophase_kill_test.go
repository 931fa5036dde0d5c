package databases

import (
	"bufio"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	osexec "os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
)

// twoPhaseRole holds a twoPhaseJob in JSON. With it the test binary is a coordinator's process.
const twoPhaseRole = "CLATTER_TWOPHASE_JOB"

type twoPhaseJob struct {
	Name, Dir string
	Join      []string

	// With DieAt the process makes one transfer and kills itself once all of those steps have been
	// reached. Without it, the process is a voter that makes transfers until it reads a line.
	DieAt   []string
	Account int
	Refuse  bool
}

func TestMain(m *testing.M) {
	if text := os.Getenv(twoPhaseRole); text != "" {
		var job twoPhaseJob
		err := json.Unmarshal([]byte(text), &job)
		if err == nil {
			err = job.run(context.Background())
		}
		_, _ = fmt.Fprintln(os.Stderr, job.Name, "ended:", err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func (j twoPhaseJob) run(ctx context.Context) error {
	stop := make(chan struct{})
	go func() {
		in := bufio.NewReader(os.Stdin)
		_, _ = in.ReadString('\n')
		close(stop)
		_, _ = io.Copy(io.Discard, in)
		os.Exit(1) // the test has ended
	}()
	cfg := node.Config{Name: j.Name, Listen: "127.0.0.1:0", Join: j.Join, NonVoter: true, Logger: slog.New(slog.DiscardHandler)}
	if j.DieAt == nil {
		cfg.Dir, cfg.Expect, cfg.NonVoter, cfg.SessionTTL = j.Dir, 3, false, 3*time.Second
	}
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return err
	}
	fmt.Println("address", n.Addr())
	a, errA := sql.Open("pgx", pgURL(pgA, "app"))
	b, errB := sql.Open("pgx", pgURL(pgB, "app"))
	k, err := twoPhaseOpen(n, "pay", a, b, 2*time.Second)
	if err := errors.Join(errA, errB, err, n.Ready(ctx)); err != nil {
		return err
	}
	if j.DieAt != nil {
		return j.die(ctx, k)
	}
	go func() {
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { ledgerTransfers(ctx, k, stop) })
		}
		wg.Wait()
		fmt.Println("idle -")
	}()
	return k.Run(ctx)
}

func (j twoPhaseJob) die(ctx context.Context, k *twoPhaseBanks) error {
	var all sync.WaitGroup
	all.Add(len(j.DieAt))
	kill := func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) } // the test checks how the process ended
	go func() {
		all.Wait()
		kill()
	}()
	at := func(point string) error {
		if slices.Contains(j.DieAt, point) {
			all.Done()
			time.AfterFunc(10*time.Second, kill) // after a timeout there may be only one branch to roll back
			select {}
		}
		return nil
	}
	k.on(at)
	for {
		err := k.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
			tx.KV(func(*kv.Tx) error { return at("before decision") })
			if err := k.move(j.Account)(ctx, tx); err != nil || !j.Refuse {
				return err
			}
			return errors.New("insufficient funds")
		})
		if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
			err = u.Retry(ctx)
		}
		if !errors.Is(err, twophase.ErrAborted) { // a slow machine can run into the timeout
			return err
		}
	}
}

// ledgerTransfers makes transfers that each write their name to both ledgers, and prints the outcomes.
func ledgerTransfers(ctx context.Context, k *twoPhaseBanks, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		name, account := rand.Text(), mathrand.N(100)
		book := func(amount int) func(context.Context, *sql.Conn) error {
			return func(ctx context.Context, conn *sql.Conn) error {
				_, err := conn.ExecContext(ctx, "INSERT INTO ledger VALUES ($1)", name)
				return errors.Join(err, pgAdd(account, amount)(ctx, conn))
			}
		}
		switch err := k.Do(ctx, k.both(book(-1), book(1))); {
		case errors.Is(err, twophase.ErrAborted):
			fmt.Println("aborted", name)
		case err == nil || errors.Is(err, twophase.ErrPending):
			fmt.Println("committed", name)
		}
	}
}

type twoPhaseProcess struct {
	*proc.Process
	stdin io.Writer
}

func (j twoPhaseJob) start(t *testing.T) *twoPhaseProcess {
	text, err := json.Marshal(j)
	must(t, err)
	cmd := osexec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), twoPhaseRole+"="+string(text))
	stdin, err := cmd.StdinPipe()
	must(t, err)
	return &twoPhaseProcess{proc.Start(t, cmd), stdin}
}

// printed returns the rest of each complete line whose first word is kind.
func (p *twoPhaseProcess) printed(kind string) (values []string) {
	for line := range strings.Lines(p.Stdout.String()) {
		line, complete := strings.CutSuffix(line, "\n")
		if first, value, _ := strings.Cut(line, " "); complete && first == kind {
			values = append(values, value)
		}
	}
	return values
}

func (p *twoPhaseProcess) await(t *testing.T, kind string, count int) []string {
	t.Helper()
	waitUntil(t, "a process prints "+kind, func() bool { return len(p.printed(kind)) >= count })
	return p.printed(kind)
}

func TestTwoPhaseSurvivesACoordinatorKilledAtEachStep(t *testing.T) {
	a, b := pgBank(t, pgA), pgBank(t, pgB)
	n, err := node.Start(t.Context(), node.Config{Name: "recoverer", Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { must(t, n.Close()) })
	k := twoPhaseOver(t, n, "pay", a, b)

	steps := [][]string{
		{"before prepare a"}, {"after prepare a"}, {"after prepare b"}, {"before decision"},
		{"before rollback a", "before rollback b"}, {"after rollback a", "before rollback b"},
		{"before commit a", "before commit b"}, {"after commit a", "before commit b"},
		{"before commit a", "after commit b"}, {"after commit a", "after commit b"},
	}
	k.recover(t)
	var processes []*twoPhaseProcess
	for account, step := range steps {
		job := twoPhaseJob{Name: fmt.Sprint("p", account), Join: []string{n.Addr()}, DieAt: step, Account: account}
		job.Refuse = strings.Contains(step[0], "rollback")
		processes = append(processes, job.start(t))
	}
	for i, p := range processes {
		step := steps[i]
		select {
		case <-p.Done():
		case <-time.After(time.Minute):
			t.Fatalf("%s was not reached", step)
		}
		if p.Cmd.ProcessState.Exited() {
			t.Fatalf("%s: the process was not killed: %v", step, p.Cmd.ProcessState)
		}
	}
	waitUntil(t, "no branch and no record is left", func() bool {
		s, err := twophase.Inspect(t.Context(), n, "pay")
		must(t, err)
		return s.Open+len(s.Decided)+k.prepared(t) == 0
	})
	k.expect(t, 4)
	for account, step := range steps {
		moved := pgInt(t, b, "SELECT balance FROM accounts WHERE id = $1", account) == 1
		if moved != strings.Contains(step[0], "commit") {
			t.Errorf("killed at %s: committed is %v", step, moved)
		}
	}
}

func TestTwoPhaseConservesMoneyWhileEachVoterIsKilledUnderLoad(t *testing.T) {
	k := &twoPhaseBanks{dbA: pgBank(t, pgA), dbB: pgBank(t, pgB)}
	var all []*twoPhaseProcess
	var running [3]*twoPhaseProcess
	var addrs [3]string
	dirs := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
	start := func(i int) {
		addrs[i] = ""
		join := slices.DeleteFunc(slices.Clone(addrs[:]), func(addr string) bool { return addr == "" })
		running[i] = twoPhaseJob{Name: fmt.Sprint("n", i), Dir: dirs[i], Join: join}.start(t)
		addrs[i] = running[i].await(t, "address", 1)[0]
		all = append(all, running[i])
	}
	for i := range running {
		start(i)
	}
	for i := range running { // the Raft leader and the recoverer are among them
		running[i].await(t, "committed", 10)
		running[i].Kill()
		start(i)
		running[i].await(t, "committed", 10)
	}
	for _, p := range running {
		_, err := io.WriteString(p.stdin, "stop\n")
		must(t, err)
	}
	for _, p := range running {
		p.await(t, "idle", 1)
	}
	waitUntil(t, "nothing is prepared", func() bool { return k.prepared(t) == 0 })

	var committed, aborted []string
	for _, p := range all {
		committed, aborted = append(committed, p.printed("committed")...), append(aborted, p.printed("aborted")...)
	}
	var ledgers [2]string
	for i, db := range []*sql.DB{k.dbA, k.dbB} {
		const among = "SELECT count(*) FROM ledger WHERE transfer = ANY($1)"
		if lost, extra := len(committed)-pgInt(t, db, among, committed), pgInt(t, db, among, aborted); lost != 0 || extra != 0 {
			t.Errorf("%d committed transfers are missing and %d aborted ones are present", lost, extra)
		}
		must(t, db.QueryRow("SELECT string_agg(transfer, ' ' ORDER BY transfer) FROM ledger").Scan(&ledgers[i]))
	}
	if ledgers[0] != ledgers[1] {
		t.Error("the ledgers differ")
	}
	k.expect(t, len(strings.Fields(ledgers[0])))
	t.Logf("%d committed, %d aborted", len(committed), len(aborted))
}
