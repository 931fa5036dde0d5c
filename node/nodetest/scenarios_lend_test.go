package nodetest_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// spell is an attempt, until its handler returned.
type spell struct {
	node         int
	claim        lock.Token
	stolen       bool
	began, ended time.Time
}

// mill is nodes with one worker each, whose tasks take as long as they say. Only a borrowed one that
// has to takes very long: so there is a loan when harm is done.
type mill struct {
	*nodetest.Cluster
	t        *testing.T
	borrowed chan int // the thief

	mu     sync.Mutex // guards what follows
	spells map[workqueue.TaskID][]*spell
	armed  bool
}

var milled = workqueue.Config{Lease: 3 * time.Second, MaxAttempts: 1}

func (m *mill) staff(i int) {
	handle(m.t, m.Node(i), milled, workqueue.Workers{N: 1, Drain: time.Second}, func(ctx context.Context, task *workqueue.Task[time.Duration]) error {
		this, takes := &spell{node: i, claim: task.Claim, stolen: task.Stolen, began: time.Now()}, task.Payload
		m.mu.Lock()
		m.spells[task.ID] = append(m.spells[task.ID], this)
		if task.Stolen && m.armed {
			m.armed, takes = false, 20*time.Second
			m.borrowed <- i
		}
		m.mu.Unlock()
		select {
		case <-time.After(takes):
		case <-ctx.Done():
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		this.ended = time.Now()
		return cmp.Or(context.Cause(ctx), task.SetResult(task.Claim))
	})
}

// loan submits bursts until a task is borrowed, and returns the two nodes.
func (m *mill) loan(q *workqueue.Queue[time.Duration]) (ids []workqueue.TaskID, lender, thief int) {
	m.mu.Lock()
	m.armed = true
	m.mu.Unlock()
	for range 20 {
		burst, err := q.SubmitAll(m.t.Context(), func(yield func(time.Duration, []workqueue.TaskOption) bool) {
			for i, takes := 0, 100*time.Millisecond; i < 90 && yield(takes, nil); i, takes = i+1, time.Millisecond {
			}
		})
		require.NoError(m.t, err)
		ids = append(ids, burst...)
		select {
		case thief = <-m.borrowed:
		case <-time.After(time.Second):
			continue
		}
		time.Sleep(500 * time.Millisecond) // others have repaid theirs
		rows, err := q.Steals(m.t.Context())
		require.NoError(m.t, err)
		i := slices.IndexFunc(rows, func(r workqueue.Steals) bool {
			return slices.ContainsFunc(r.By, func(l workqueue.NodeLoad) bool { return l.Running > 0 })
		})
		return ids, m.Index(rows[i].From), thief
	}
	require.Fail(m.t, "nothing is ever borrowed")
	return nil, 0, 0
}

// harms are done to a loan, and mended.
var harms = map[string]func(m *mill, lender, thief int){
	"the lender restarts at once": func(m *mill, lender, thief int) {
		m.Crash(lender)
		m.Isolate(thief) // or it would hear of that
		m.Restart(lender)
		m.staff(lender)
	},
	"the thief restarts":     func(m *mill, _, thief int) { m.Crash(thief); m.Restart(thief); m.staff(thief) },
	"the lender is cut off":  func(m *mill, lender, _ int) { m.Isolate(lender) },
	"the thief is cut off":   func(m *mill, _, thief int) { m.Isolate(thief) },
	"the thief is not heard": func(m *mill, lender, thief int) { m.OneWay(thief, lender) },
	"the lender pauses":      func(m *mill, lender, _ int) { m.Pause(lender, 2*milled.Lease) },
	"the leader is cut off":  func(m *mill, _, _ int) { m.Isolate(m.Index(m.WaitLeader(m.t.Context()))) },
	"the lender leaves": func(m *mill, lender, _ int) {
		require.NoError(m.t, m.Node(lender).Leave(m.t.Context()))
		m.Restart(lender)
		m.staff(lender)
	},
	"an operator ends the lender's sessions": func(m *mill, lender, thief int) {
		m.Isolate(thief)
		admin := m.Node(3).Admin()
		for s, err := range admin.Sessions(m.t.Context()) {
			if require.NoError(m.t, err); s.Node == m.Node(lender).Name() {
				require.NoError(m.t, admin.CloseSession(m.t.Context(), s.ID, "a test"))
			}
		}
	},
}

// Protocol 5 on whole nodes: none is lost, one end counts, and no two attempts overlap.
func TestBorrowedTasksCountOnceWhateverBefallsTheirTwoNodes(t *testing.T) {
	testsize.Large(t)
	for name, harm := range harms {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				seed := rand.Uint64()
				t.Log("seed", seed)
				m := &mill{Cluster: nodetest.New(t, 4, nodetest.Seed(seed)), t: t, borrowed: make(chan int, 1), spells: map[workqueue.TaskID][]*spell{}}
				for i := range 3 {
					m.staff(i)
				}
				q, err := workqueue.Open[time.Duration](m.Node(3), "jobs", milled)
				require.NoError(t, err)
				ids, lender, thief := m.loan(q)
				harm(m, lender, thief)
				time.Sleep(3 * milled.Lease)
				m.Heal()
				for _, id := range ids {
					r, err := q.Wait(t.Context(), id)
					require.NoError(t, err)
					var counted lock.Token
					require.NoError(t, r.Into(&counted))
					m.inTurn(id, counted)
				}
			})
		})
	}
}

func (m *mill) inTurn(id workqueue.TaskID, counted lock.Token) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.spells[id]
	for i, next := range all[1:] {
		what := fmt.Sprintf("%s: %+v, then %+v", id, *all[i], *next)
		require.False(m.t, all[i].ended.IsZero() || all[i].ended.After(next.began), what)
		require.Greater(m.t, next.claim, all[i].claim, what)
	}
	require.Equal(m.t, all[len(all)-1].claim, counted, "somebody began after it was done")
}
