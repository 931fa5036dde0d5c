package workqueue

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
	"github.com/clatter-go/clatter/workqueue/internal/taskid"
)

// chore is a task that takes as long as it says.
type chore struct {
	Name  string
	Takes time.Duration
}

// shift is an attempt as its handler saw it.
type shift struct {
	Task[chore]
	node         string
	began, ended time.Time // when its ctx did, if that was first
	cause        error
	resumed      string
}

// workshop is nodes with one worker each at a durable queue, and what their handlers saw.
type workshop struct {
	*testing.T
	world *world
	nodes []*node
	cfg   Config
	drain time.Duration
	queue *Queue[chore] // of the last node, to which nothing happens

	mu     sync.Mutex // guards shifts
	shifts []*shift
}

const (
	forEver   = time.Hour
	testLease = 10 * time.Second
)

// inWorkshop has nodes n0 to n3, of which none works yet. One failed attempt is the end of a task.
func inWorkshop(t *testing.T, f func(s *workshop)) {
	bubble(t, 4, func(t *testing.T, w *world, nodes []*node) {
		s := &workshop{T: t, world: w, nodes: nodes, cfg: Config{MaxAttempts: 1, Lease: testLease}}
		w.set(func() { w.dirs = 1 })
		s.queue = s.open(3)
		f(s)
	})
}

func (s *workshop) open(i int) *Queue[chore] {
	q, err := Open[chore](s.nodes[i], "chores", s.cfg)
	require.NoError(s, err)
	return q
}

func (s *workshop) staff(i int) {
	q, name := s.open(i), s.nodes[i].peer.name
	s.world.work.Go(func() {
		_ = q.Handle(context.Background(), func(ctx context.Context, t *Task[chore]) error { return s.work(ctx, name, t) }, Workers{N: 1, Drain: s.drain})
	})
	pass(10 * time.Millisecond)
}

// work does a first attempt as its task says, and a further one at once.
func (s *workshop) work(ctx context.Context, node string, t *Task[chore]) error {
	this := &shift{Task: *t, node: node, began: time.Now()}
	_, _ = t.Resume(&this.resumed)
	s.mu.Lock()
	s.shifts = append(s.shifts, this)
	s.mu.Unlock()
	takes := t.Payload.Takes
	if t.Attempt > 1 {
		takes = time.Millisecond
	}
	if takes > time.Second {
		_ = t.Checkpoint("at " + node)
	}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	this.ended, this.cause = time.Now(), context.Cause(ctx)
	return errors.Join(this.cause, t.SetResult(node))
}

func (s *workshop) submit(c chore, opts ...TaskOption) TaskID {
	id, err := s.queue.Submit(s.Context(), c, opts...)
	require.NoError(s, err)
	return id
}

func (s *workshop) submitAll(chores ...chore) []TaskID {
	ids, err := s.queue.SubmitAll(s.Context(), func(yield func(chore, []TaskOption) bool) {
		for i := 0; i < len(chores) && yield(chores[i], nil); i++ {
		}
	})
	require.NoError(s, err)
	return ids
}

func (s *workshop) result(id TaskID) Result {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	r, err := s.queue.Wait(ctx, id)
	require.NoError(s, err)
	return r
}

// warm lets the nodes learn how long tasks take.
func (s *workshop) warm(takes time.Duration) {
	for _, id := range s.submitAll(slices.Repeat([]chore{{"warm", takes}}, 40)...) {
		s.result(id)
	}
	pass(wantShedAfter) // so that what comes next has all of it
}

// attempts returns those of a task so far, in the order of their starts.
func (s *workshop) attempts(id TaskID) (all []shift) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.shifts {
		if one.ID == id {
			all = append(all, *one)
		}
	}
	return all
}

// stuck leaves n0 with a task that it has claimed, behind one that takes long.
func (s *workshop) stuck(mean, first time.Duration, c chore, opts ...TaskOption) TaskID {
	s.staff(0)
	s.warm(mean)
	s.submit(chore{"first", first})
	id := s.submit(c, opts...)
	pass(10 * time.Millisecond)
	require.Empty(s, s.attempts(id))
	return id
}

// tip has n1 begin to work, and hear by gossip what n0 has.
func (s *workshop) tip() {
	s.staff(1)
	s.nodes[1].peer.probe(s.nodes[0].peer)
	pass(20 * time.Millisecond)
}

// lent returns a task that n1 runs under a claim of n0.
func (s *workshop) lent(c chore, opts ...TaskOption) TaskID {
	id := s.stuck(time.Millisecond, 200*time.Millisecond, c, opts...)
	s.tip()
	began := s.attempts(id)
	require.Len(s, began, 1)
	require.True(s, began[0].Stolen && began[0].node == "n1")
	return id
}

func (s *workshop) meddle(f func(from, to, method string, answer bool) (bool, time.Duration)) {
	s.world.set(func() { s.world.meddle = f })
}

// inTurn is T1 as handlers see it: an attempt has stopped before the next begins, whose claim is larger.
func (s *workshop) inTurn(id TaskID) []shift {
	all := s.attempts(id)
	for i := 1; i < len(all); i++ {
		before, next := all[i-1], all[i]
		require.False(s, before.ended.IsZero() || before.ended.After(next.began), "%s: %s began while %s was at it", id, next.node, before.node)
		require.Greater(s, next.Claim, before.Claim)
	}
	return all
}

// Nobody tells the nodes of each other here: the idle one asks, and is told when there is something.
func TestBriefTasksBehindALongOneAreLentToAnIdleNode(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		s.staff(0)
		s.staff(1)
		s.warm(time.Millisecond)
		began, licences := time.Now(), s.world.commands(command.OpLend)
		ids := s.submitAll(append([]chore{{"long", forEver}}, slices.Repeat([]chore{{"brief", time.Millisecond}}, 40)...)...)
		stolen, claims := 0, []lock.Token{}
		for _, id := range ids[1:] {
			r, all := s.result(id), s.attempts(id)
			require.Len(s, all, 1)
			require.Equal(s, Result{State: "done", Value: r.Value, Attempts: 1, Node: all[0].node}, r)
			if claims = append(claims, all[0].Claim); all[0].Stolen {
				stolen++
			}
		}
		require.Less(s, time.Since(began), 80*time.Millisecond, "40 ms of work; to hand them back would take 250")
		require.Equal(s, 20, stolen)
		require.True(s, slices.IsSorted(claims), "they have kept their claims")
		require.LessOrEqual(s, s.world.commands(command.OpLend)-licences, 1)
		rows, err := s.queue.Steals(s.Context())
		require.NoError(s, err)
		victim := slices.IndexFunc(rows, func(r Steals) bool { return r.From == s.attempts(ids[0])[0].node })
		require.Len(s, rows[victim].By, 1)
		by := rows[victim].By[0]
		require.True(s, by.Node == s.nodes[1-victim].peer.name && by.Taken >= stolen && by.Running == 0, "%+v", by)
	})
}

func TestALongerTaskIsTransferredAndOutlivesItsFirstNode(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.stuck(2*wantBriefTask, forEver, chore{"long", time.Minute})
		s.tip()
		require.Len(s, s.attempts(id), 1, "long before it would have been handed back")
		s.nodes[0].kill()
		r := s.result(id)
		require.Equal(s, Result{State: "done", Value: r.Value, Attempts: 1, Node: "n1"}, r)
	})
}

func TestALoanLastsForAsLongAsItIsPulled(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.lent(chore{"long", time.Minute})
		pass(20 * time.Second)
		s.world.set(func() { s.world.noQuorum = true })
		pass(testLease * 4 / 10)
		s.world.set(func() { s.world.noQuorum = false })
		require.Equal(s, 1, s.result(id).Attempts)
		require.NoError(s, s.attempts(id)[0].cause)
		require.InDelta(s, 25, s.world.commands(command.OpLend), 5, "five in a lease at most")
	})
}

func between(a, b string) func(from, to, _ string, _ bool) (bool, time.Duration) {
	return func(from, to, _ string, _ bool) (bool, time.Duration) {
		return from == a && to == b || from == b && to == a, 0
	}
}

// late delays the answers of a method.
func late(slow string, by time.Duration) func(_, _, method string, answer bool) (bool, time.Duration) {
	return func(_, _, method string, answer bool) (bool, time.Duration) {
		if method == slow && answer {
			return false, by
		}
		return false, 0
	}
}

// mishaps befall a loan of n0 to n1.
var mishaps = map[string]func(s *workshop){
	"the two are cut apart": func(s *workshop) { s.meddle(between("n0", "n1")) },
	"answers come late, and then none": func(s *workshop) {
		until := time.Now().Add(time.Second)
		s.meddle(func(_, _, method string, answer bool) (bool, time.Duration) {
			if method != peermsg.MethodRenew || !answer {
				return method == peermsg.MethodRenew && time.Now().After(until), 0
			}
			return false, 2200 * time.Millisecond
		})
	},
	"the thief dies":  func(s *workshop) { s.nodes[1].kill() },
	"the lender dies": func(s *workshop) { s.nodes[0].kill() },
	"the lender restarts unseen": func(s *workshop) {
		s.meddle(between("n0", "n1"))
		s.nodes[0].kill()
		s.nodes[0] = s.world.node("n0", 2)
	},
	"the lender closes its session unseen": func(s *workshop) {
		s.meddle(between("n0", "n1"))
		require.NoError(s, s.nodes[0].claimSession().Close(s.Context()))
	},
	"the lender loses its session while it leaves, unseen": func(s *workshop) {
		s.meddle(between("n0", "n1"))
		lender := s.nodes[0]
		c := lender.claimSession()
		s.world.work.Go(func() { _ = lender.Drain(s.Context()) })
		pass(300 * time.Millisecond)
		c.cancel(consensus.ErrSessionExpired)
	},
	"the lender is cut from the ledger": func(s *workshop) {
		c := s.nodes[0].claimSession()
		s.world.set(func() { c.cut = true })
	},
}

// Protocol 5. Seen to fail: a lease counted from the answer, a term that is not that of the licence, a loan
// that lapses with its term, a ledger that frees at a close or a restart, a lapse reported as a failure.
func TestABorrowedTaskHasStoppedBeforeItStartsAgain(t *testing.T) {
	testsize.Large(t)
	for name, befall := range mishaps {
		for _, rates := range [][2]int64{{0, 0}, {0, -9}, {9, 0}} { // of the lender's clock and the thief's
			for _, after := range []time.Duration{0, 4300 * time.Millisecond} {
				t.Run(fmt.Sprint(name, rates, after), func(t *testing.T) {
					inWorkshop(t, func(s *workshop) {
						s.nodes[0].peer.rate.Store(rates[0])
						s.nodes[1].peer.rate.Store(rates[1])
						id := s.lent(chore{"long", forEver})
						s.staff(2)
						pass(after)
						befall(s)
						befallen := time.Now()
						r, all := s.result(id), s.inTurn(id)
						require.Len(s, all, 2)
						require.Equal(s, Result{State: "done", Value: r.Value, Attempts: 2, Node: all[1].node}, r, "a loss is no failure")
						require.GreaterOrEqual(s, all[1].began.Sub(all[0].ended), 100*time.Millisecond, "time to stop")
						require.LessOrEqual(s, all[1].began.Sub(befallen), testLease*11/10+time.Second)
						require.Equal(s, "at n1", all[1].resumed)
					})
				})
			}
		}
	}
}

// Protocol 3.
func TestAThiefThatWakesFromASuspendStops(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.lent(chore{"long", forEver})
		pass(time.Second)
		s.meddle(between("n0", "n1"))
		s.nodes[1].peer.slept.Store(int64(time.Hour))
		pass(wantWakeUp + time.Millisecond)
		require.ErrorContains(s, s.attempts(id)[0].cause, "borrowed from n0")
	})
}

func TestALoanThatComesTooLateOrNeverIsNotStartedAndSoonGivenUp(t *testing.T) {
	for _, lost := range []bool{true, false} {
		inWorkshop(t, func(s *workshop) {
			id := s.stuck(time.Millisecond, 200*time.Millisecond, chore{"brief", time.Millisecond})
			s.meddle(func(_, _, method string, answer bool) (bool, time.Duration) {
				if method == peermsg.MethodBorrow && answer {
					return lost, steal.RequestTimeout * 19 / 20
				}
				return false, 0
			})
			began := time.Now()
			s.tip()
			require.Equal(s, "done", s.result(id).State)
			require.Less(s, time.Since(began), steal.RequestTimeout*12/10)
			require.Len(s, s.attempts(id), 1)
			require.False(s, s.attempts(id)[0].Stolen)
		})
	}
}

func TestNothingIsLentBeforeTheLedgerKnows(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.stuck(time.Millisecond, forEver, chore{"brief", time.Millisecond})
		s.staff(1)
		s.world.set(func() { s.world.noQuorum = true })
		s.nodes[1].peer.probe(s.nodes[0].peer)
		pass(time.Second)
		require.Empty(s, s.attempts(id))
		s.world.set(func() { s.world.noQuorum = false })
		require.Equal(s, 1, s.result(id).Attempts)
	})
}

func TestACancellationReachesTheThiefAndTheNextOfTheKeyWaitsForIt(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, delay := range []time.Duration{0, time.Second} {
		inWorkshop(t, func(s *workshop) {
			id := s.lent(chore{"long", forEver}, OrderKey("k"))
			next := s.submit(chore{"next", time.Millisecond}, OrderKey("k"))
			pass(3 * time.Second)
			s.meddle(late(peermsg.MethodRenew, delay))
			require.NoError(s, s.queue.Cancel(s.Context(), id, "enough"))
			cancelled := time.Now()
			s.result(next)
			first := s.attempts(id)[0]
			require.ErrorIs(s, first.cause, ErrCancelled)
			require.Less(s, first.ended.Sub(cancelled), delay+5*time.Millisecond)
			require.True(s, s.attempts(next)[0].began.After(first.ended))
		})
	}
}

func TestWhoLeavesWaitsForALoanAsForItsOwnHandlers(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, leaver := range []int{0, 1} {
		for _, takes := range []time.Duration{3 * time.Second, forEver} {
			t.Run(fmt.Sprint("n", leaver, " ", takes), func(t *testing.T) {
				inWorkshop(t, func(s *workshop) {
					s.drain = 5 * time.Second
					id := s.lent(chore{"long", takes})
					s.staff(2)
					s.meddle(late(peermsg.MethodRepay, 50*time.Millisecond))
					began := time.Now()
					require.NoError(s, s.nodes[leaver].Drain(s.Context()))
					require.InDelta(s, min(takes, s.drain), time.Since(began), float64(time.Second))
					require.Zero(s, held(s.nodes[leaver], "chores", "Thief", "unsent"))
					require.NoError(s, s.nodes[leaver].Close())
					pass(100 * time.Millisecond)
					all := s.inTurn(id)
					if takes < s.drain {
						require.Len(s, all, 1)
						require.Equal(s, "n1", s.result(id).Node)
						return
					}
					require.ErrorIs(s, all[0].cause, ErrDraining)
					require.Len(s, all, 2)
					require.Equal(s, 1, all[1].Attempt, "leaving costs nothing")
				})
			})
		}
	}
}

func TestAThiefKeepsToWhatATaskHasOfItsOwn(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.lent(chore{"long", forEver}, Timeout(2*time.Second), MaxAttempts(2), OrderKey("k"))
		r, all := s.result(id), s.inTurn(id)
		require.Equal(s, "done", r.State)
		require.ErrorIs(s, all[0].cause, ErrTimeout)
		require.Equal(s, "k", all[0].OrderKey)
		require.Equal(s, all[0].Submitted, all[1].Submitted)
		require.Equal(s, "at n1", all[1].resumed)
	})
}

func TestTheAckOfABorrowedReservationIsTheLedgersWord(t *testing.T) {
	for _, cancelled := range []bool{false, true} {
		inWorkshop(t, func(s *workshop) {
			id := s.stuck(time.Millisecond, forEver, chore{Name: "reserved"})
			time.AfterFunc(20*time.Millisecond, func() { s.nodes[1].peer.probe(s.nodes[0].peer) })
			r, err := s.open(1).Reserve(s.Context(), time.Minute)
			require.NoError(s, err)
			require.True(s, r.Stolen)
			if cancelled {
				s.world.set(func() { s.world.deaf = true })
				require.NoError(s, s.queue.Cancel(s.Context(), id, ""))
				require.ErrorIs(s, r.Ack(s.Context()), ErrCancelled)
				return
			}
			require.NoError(s, r.Ack(s.Context()))
			stats, err := s.queue.Stats(s.Context())
			require.NoError(s, err)
			require.Equal(s, 1, stats.Running, "only the one that n0 is stuck in")
		})
	}
}

func TestWhatMayNotBeStolenStays(t *testing.T) {
	for name, c := range map[string]struct {
		steal Steal
		opts  []TaskOption
	}{
		"it asks for labels":     {opts: []TaskOption{Affinity(map[string]string{"gpu": "yes"}, false)}},
		"the other never steals": {steal: Steal{Off: true}},
		"it is of another zone":  {steal: Steal{SameZone: true}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(s *workshop) {
				s.world.set(func() { s.nodes[0].peer.zone = "far" })
				s.cfg.Steal = c.steal
				id := s.stuck(time.Millisecond, 200*time.Millisecond, chore{"brief", time.Millisecond}, c.opts...)
				s.tip()
				require.Equal(s, "n0", s.result(id).Node)
				require.Zero(s, s.world.commands(command.OpLend))
			})
		})
	}
}

func TestWhatAsksForLabelsStaysBesideWhatIsLent(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		picky := s.stuck(time.Millisecond, 200*time.Millisecond, chore{"picky", time.Millisecond}, Affinity(map[string]string{"gpu": "yes"}, false))
		plain := s.submit(chore{"plain", time.Millisecond})
		s.tip()
		require.Equal(s, "n1", s.result(plain).Node)
		require.Equal(s, "n0", s.result(picky).Node)
	})
}

// The ledger would give a task to the one, or the other, while a third node is idle.
func TestNeitherAThiefThatIsBusyNorALenderThatIsStuckWantsMore(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		s.stuck(time.Millisecond, forEver, chore{"long", forEver})
		s.submit(chore{"long", forEver})
		s.tip()
		pass(100 * time.Millisecond)
		stats, err := s.queue.Stats(s.Context())
		require.NoError(s, err)
		require.Equal(s, []NodeLoad{{Node: "n0", Running: 3}}, stats.Nodes)
	})
}

// One end that the ledger finds wrong has it refuse all that come with it, again and again.
func TestAThiefCannotSpoilTheLendersReports(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.lent(chore{"long", time.Second})
		claim := command.Token(s.attempts(id)[0].Claim)
		number, _ := taskid.ParseDurable(id)
		loan := s.nodes[1].env.Instance + uint64(held(s.nodes[1], "chores", "debts"))
		for _, e := range []command.End{
			{ID: number, Claim: claim, How: 99},
			{ID: number, Claim: claim, How: command.EndTransfer, To: 1},
			{ID: number, Claim: claim, How: command.EndDone, Result: make([]byte, 2<<20)},
			{ID: number - 1, Claim: claim - 1, How: command.EndDead}, // is the lender's, and not lent
		} {
			ctx, cancel := context.WithTimeout(s.Context(), 10*time.Millisecond)
			_, _ = s.nodes[0].peer.serve(ctx, peermsg.MethodRepay, "n1", 1, peermsg.Encode(&peermsg.RepayRequest{Queue: "chores", Loan: loan, Ends: command.Encode(&command.Finish{Ends: []command.End{e}})}))
			cancel()
		}
		require.Equal(s, "done", s.result(taskid.Durable(number-1)).State)
		require.Equal(s, "done", s.result(id).State)
		require.Len(s, s.attempts(id), 1)
	})
}

func TestIdleNodesOfADurableQueueCallNobody(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inWorkshop(t, func(s *workshop) {
		calls := func() (n int) {
			s.world.set(func() { n = s.world.calls })
			return n
		}
		for i := range 3 {
			s.staff(i)
		}
		pass(time.Minute)
		require.Zero(s, calls())
		s.warm(time.Millisecond)
		pass(2 * steal.LifelineTTL)
		before := calls()
		pass(time.Hour)
		require.Equal(s, before, calls())
	})
}

func TestLoansOverABadNetworkLoseNothingAndNeverOverlap(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	stolen, again := 0, 0
	for seed := range uint64(8) {
		inWorkshop(t, func(s *workshop) {
			dice := rand.New(rand.NewPCG(seed, 0))
			for i := range 3 {
				s.staff(i)
			}
			s.warm(time.Millisecond)
			s.world.set(func() {
				s.world.random, s.world.lossy, s.world.doubled, s.world.jitter = rand.New(rand.NewPCG(seed, 1)), 0.15, 0.15, 3*time.Millisecond
			})
			var ids []TaskID
			for range 30 {
				burst := slices.Repeat([]chore{{"brief", time.Millisecond}}, 60)
				burst[dice.IntN(6)].Takes = time.Duration(dice.IntN(150)) * time.Millisecond
				ids = append(ids, s.submitAll(burst...)...)
				pass(time.Duration(dice.IntN(600)) * time.Millisecond)
				s.nodes[dice.IntN(3)].peer.probe(s.nodes[dice.IntN(3)].peer)
			}
			for _, id := range ids {
				r, all := s.result(id), s.inTurn(id)
				last := all[len(all)-1]
				require.Equal(s, Result{State: "done", Value: r.Value, Attempts: last.Attempt, Node: last.node}, r)
				if last.Stolen {
					stolen++
				}
				again += last.Attempt - 1
			}
			pass(2 * testLease)
			for i := range 3 {
				for _, path := range [][]string{
					{"hand", "loans"}, {"hand", "claims"}, {"hand", "heard"}, {"hand", "spare"}, {"hand", "open"},
					{"borrowed"}, {"Thief", "unsent"}, {"engine", "loans"},
				} {
					require.Zero(s, held(s.nodes[i], "chores", path...), "n%d %v", i, path)
				}
			}
		})
	}
	require.True(t, stolen > 100 && again > 10, "vacuous: %d were stolen, %d attempts lost", stolen, again)
}

// Without a loan a restart frees a node's claims at once, and a leave waits for nobody who is dead.
func TestALongLeaseIsNotThatOfItsLoans(t *testing.T) {
	testsize.Medium(t)
	for name, befall := range map[string]func(s *workshop){
		"the thief restarts":  func(s *workshop) { s.nodes[1].kill(); s.nodes[1] = s.world.node("n1", 2) },
		"the lender restarts": mishaps["the lender restarts unseen"],
		"the thief dies, and the lender leaves": func(s *workshop) {
			s.nodes[1].kill()
			require.NoError(s, s.nodes[0].Drain(s.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(s *workshop) {
				s.cfg.Lease = 100 * time.Second
				id := s.lent(chore{"long", forEver})
				s.staff(2)
				pass(30 * time.Second)
				befallen := time.Now()
				befall(s)
				require.Equal(s, 2, s.result(id).Attempts)
				require.Len(s, s.inTurn(id), 2)
				require.Less(s, time.Since(befallen), 18*time.Second)
			})
		})
	}
}

// The ledger gives it a task in the moment of its leave, before it has heard that no more are wanted.
func TestWhoHasLentLeavesNoClaimBehind(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		s.result(s.lent(chore{"brief", time.Millisecond}))
		require.NoError(s, s.nodes[1].Drain(s.Context()))
		pass(time.Second)
		s.world.set(func() { s.world.deaf = true })
		id := s.submit(chore{"unheard of", time.Millisecond})
		require.NoError(s, s.nodes[0].Drain(s.Context()))
		s.world.set(func() { s.world.deaf = false })
		left := time.Now()
		s.staff(2)
		require.Equal(s, 1, s.result(id).Attempts, "leaving costs nothing")
		require.Less(s, time.Since(left), time.Second)
	})
}

// The lender has forgotten the loan by then, and can only say so.
func TestAThiefDoesNotWaitForALastAnswerThatGotLost(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.lent(chore{"long", time.Second})
		s.meddle(func(_, _, method string, answer bool) (bool, time.Duration) {
			return method == peermsg.MethodRepay && answer, 0
		})
		s.result(id)
		began := time.Now()
		require.NoError(s, s.nodes[1].Drain(s.Context()))
		require.LessOrEqual(s, time.Since(began), steal.RequestTimeout+wantWakeUp)
	})
}

// Each has a call on its way for as long as it lasts, and a node has 256 to another one, for all that it does.
func TestBeyondSoManyLoansTasksAreTransferred(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inWorkshop(t, func(s *workshop) {
		work := func(ctx context.Context, t *Task[chore]) error { return s.work(ctx, "", t) }
		staff := func(i int, queue string) *Queue[chore] {
			q, err := Open[chore](s.nodes[i], queue, s.cfg)
			require.NoError(s, err)
			s.world.work.Go(func() { _ = q.Handle(context.Background(), work, Workers{N: 1}) })
			pass(10 * time.Millisecond)
			return q
		}
		lend := func(queue string) (TaskID, shift) {
			s.queue = staff(0, queue)
			s.result(s.submit(chore{"warm", time.Millisecond}))
			id := s.submitAll(chore{"first", forEver}, chore{"long", forEver})[1]
			staff(1, queue)
			s.nodes[1].peer.probe(s.nodes[0].peer)
			pass(20 * time.Millisecond)
			require.Len(s, s.attempts(id), 1, queue)
			return id, s.attempts(id)[0]
		}
		for i := range wantMaxLoans {
			_, began := lend(fmt.Sprint("q", i))
			require.True(s, began.Stolen)
		}
		lent := s.queue
		_, began := lend("one more")
		require.False(s, began.Stolen, "it has a claim of the thief's own")
		require.NoError(s, lent.Cancel(s.Context(), s.shifts[len(s.shifts)-4].ID, ""))
		pass(100 * time.Millisecond)
		_, began = lend("after one was repaid")
		require.True(s, began.Stolen)
	})
}

func TestALoanOverASlowLinkIsRenewed(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.stuck(time.Millisecond, 200*time.Millisecond, chore{"long", 5 * time.Second})
		s.meddle(func(_, _, _ string, answer bool) (bool, time.Duration) {
			if answer {
				return false, 600 * time.Millisecond
			}
			return false, 0
		})
		s.tip()
		r := s.result(id)
		require.Equal(s, Result{State: "done", Value: r.Value, Attempts: 1, Node: "n1"}, r)
	})
}

// As at a lender that has stood still: the tasks would wait for the loan to run out, and count as lost.
func TestNothingIsLentToAThiefThatHasStoppedWaiting(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		id := s.stuck(time.Millisecond, 200*time.Millisecond, chore{"brief", time.Millisecond})
		_, err := s.nodes[0].peer.serve(s.Context(), peermsg.MethodBorrow, "n1", 1, peermsg.Encode(&peermsg.BorrowRequest{Queue: "chores"}))
		require.NoError(s, err)
		require.Equal(s, 1, s.world.commands(command.OpLend), "a request for no task has got it the right to lend")
		ctx, cancel := context.WithCancel(s.Context())
		cancel()
		_, _ = s.nodes[0].peer.serve(ctx, peermsg.MethodBorrow, "n1", 1, peermsg.Encode(&peermsg.BorrowRequest{Queue: "chores", Loan: 1, Want: 1}))
		require.Equal(s, 1, s.result(id).Attempts)
	})
}
