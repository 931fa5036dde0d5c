package twophase_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

const (
	timeout    = 2 * time.Second
	sessionTTL = 6 * time.Second
)

var errDown = errors.New("the bank is unreachable")

// bank is a participant with one balance.
type bank struct {
	mu       sync.Mutex
	balance  int
	prepared map[twophase.ID]int
	down     bool
}

func (b *bank) do(fn func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.down {
		return errDown
	}
	if b.prepared == nil {
		b.prepared = map[twophase.ID]int{}
	}
	fn()
	return nil
}

func (b *bank) prepare(id twophase.ID, amount int) error {
	return b.do(func() { b.prepared[id] = amount })
}

func (b *bank) Commit(_ context.Context, id twophase.ID) error {
	return b.do(func() {
		b.balance += b.prepared[id]
		delete(b.prepared, id)
	})
}

func (b *bank) Rollback(_ context.Context, id twophase.ID) error {
	return b.do(func() { delete(b.prepared, id) })
}

func (b *bank) Prepared(context.Context) (ids []twophase.ID, err error) {
	err = b.do(func() { ids = slices.Sorted(maps.Keys(b.prepared)) })
	return ids, err
}

func (b *bank) setDown(down bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.down = down
}

func (b *bank) state() (balance, prepared int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.balance, len(b.prepared)
}

// process is a coordinator on one node. Its hook sees each step, and can block it or make it fail.
type process struct {
	*twophase.Coordinator
	banks map[string]*bank
	dead  atomic.Bool
	hook  atomic.Pointer[func(ctx context.Context, point string) error]
}

func (p *process) on(hook func(ctx context.Context, point string) error) { p.hook.Store(&hook) }

func (p *process) at(ctx context.Context, point string) (err error) {
	if hook := p.hook.Load(); hook != nil && *hook != nil {
		err = (*hook)(ctx, point)
	}
	if p.dead.Load() {
		return errors.New("the process is dead")
	}
	return err
}

func (p *process) call(ctx context.Context, what string, fn func() error) error {
	if err := p.at(ctx, "before "+what); err != nil {
		return err
	}
	return errors.Join(fn(), p.at(ctx, "after "+what))
}

// link is a process's connection to a bank.
type link struct {
	p    *process
	name string
}

func (l link) Commit(ctx context.Context, id twophase.ID) error {
	return l.p.call(ctx, "commit "+l.name, func() error { return l.p.banks[l.name].Commit(ctx, id) })
}

func (l link) Rollback(ctx context.Context, id twophase.ID) error {
	return l.p.call(ctx, "rollback "+l.name, func() error { return l.p.banks[l.name].Rollback(ctx, id) })
}

func (l link) Prepared(ctx context.Context) (ids []twophase.ID, err error) {
	err = l.p.call(ctx, "list "+l.name, func() (err error) {
		ids, err = l.p.banks[l.name].Prepared(ctx)
		return err
	})
	return ids, err
}

func newProcess(t *testing.T, n *node.Node, name string, banks map[string]*bank) *process {
	p := &process{banks: banks}
	parts := map[string]twophase.Participant{}
	for name := range banks {
		parts[name] = link{p, name}
	}
	var err error
	p.Coordinator, err = twophase.Open(n, name, parts, twophase.Config{Timeout: timeout})
	require.NoError(t, err)
	return p
}

// recover starts Run, and returns a function that stops it.
func (p *process) recover(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = p.Run(ctx) }) // fails when a test crashes the node
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// prepareBoth prepares the move of one unit from bank a to bank b.
func (p *process) prepareBoth(ctx context.Context, tx *twophase.Tx) error {
	for i, name := range []string{"a", "b"} {
		err := tx.Prepare(ctx, name, func(ctx context.Context, id twophase.ID) error {
			return p.call(ctx, "prepare "+name, func() error { return p.banks[name].prepare(id, 2*i-1) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// transfer moves one unit, or prepares that and returns refuse. A commit also writes the key "moved".
func (p *process) transfer(ctx context.Context, refuse error) error {
	_ = p.at(ctx, "before open") // only the calls of participants can be made to fail
	return p.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
		_ = p.at(ctx, "after open")
		tx.KV(func(tx *kv.Tx) error {
			_ = p.at(ctx, "before decision")
			tx.Put("moved", nil)
			return nil
		})
		return errors.Join(p.prepareBoth(ctx, tx), refuse)
	})
}

// failAt returns a hook that fails the given steps.
func failAt(points ...string) func(context.Context, string) error {
	return func(_ context.Context, point string) error {
		if slices.Contains(points, point) {
			return errDown
		}
		return nil
	}
}

// rig is a cluster whose nodes each have the coordinator "pay" over the banks a and b.
type rig struct {
	*nodetest.Cluster
	t     *testing.T
	a, b  *bank
	procs []*process
}

func inBubble(t *testing.T, nodes int, fn func(t *testing.T, r *rig), opts ...nodetest.Option) {
	synctest.Test(t, func(t *testing.T) {
		opts = append(opts, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = sessionTTL }))
		r := &rig{Cluster: nodetest.New(t, nodes, opts...), t: t, a: &bank{}, b: &bank{}}
		for i := range nodes {
			r.procs = append(r.procs, newProcess(t, r.Node(i), "pay", r.banks()))
		}
		fn(t, r)
	})
}

func (r *rig) banks() map[string]*bank { return map[string]*bank{"a": r.a, "b": r.b} }

func (r *rig) kill(i int) {
	r.procs[i].dead.Store(true)
	r.Crash(i)
}

func (r *rig) revive(i int) {
	r.Restart(i)
	r.procs[i] = newProcess(r.t, r.Node(i), "pay", r.banks())
}

// roles returns the Raft leader and the two other nodes of three.
func (r *rig) roles() (leader, follower, other int) {
	leader = r.Index(r.WaitLeader(r.t.Context()))
	return leader, (leader + 1) % 3, (leader + 2) % 3
}

func (r *rig) prepared() int {
	_, a := r.a.state()
	_, b := r.b.state()
	return a + b
}

// moved checks that nothing is prepared and that money is conserved, and returns how much has moved.
func (r *rig) moved() int {
	r.t.Helper()
	require.Zero(r.t, r.prepared(), "prepared branches")
	a, _ := r.a.state()
	b, _ := r.b.state()
	require.Zero(r.t, a+b, "the total of the balances %d and %d", a, b)
	return b
}

func (r *rig) status(i int) twophase.Status {
	r.t.Helper()
	s, err := twophase.Inspect(r.t.Context(), r.Node(i), "pay")
	require.NoError(r.t, err)
	return s
}

func (r *rig) records(i int) int {
	s := r.status(i)
	return s.Open + len(s.Decided)
}

// within fails the test unless cond holds within d of fake time.
func within(t *testing.T, d time.Duration, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(d); !cond(); time.Sleep(50 * time.Millisecond) {
		require.False(t, time.Now().After(deadline), "not within %v: %s", d, what)
	}
}

// stall runs a transfer in the background and stops it at the given steps. It returns once the first
// is reached. The returned function lets the transfer go on and returns its result.
func (p *process) stall(t *testing.T, points ...string) (resume func() error) {
	reached, release, result := make(chan struct{}, 8), make(chan struct{}), make(chan error, 1)
	type key struct{}
	p.on(func(ctx context.Context, point string) error {
		if ctx.Value(key{}) != nil && slices.Contains(points, point) {
			reached <- struct{}{}
			<-release
		}
		return nil
	})
	go func() { result <- p.transfer(context.WithValue(t.Context(), key{}, true), nil) }()
	<-reached
	resume = sync.OnceValue(func() error {
		close(release)
		return <-result
	})
	t.Cleanup(func() { _ = resume() }) // tests that care have checked it
	return resume
}
