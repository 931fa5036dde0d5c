package voters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// world is a cluster as the rules see it: nodes die, come back, lose their disks and
// lag. Whatever the pilot answers is carried out at once, later, or never.
type world struct {
	t       *testing.T
	rnd     *rand.Rand
	view    View
	pilot   *Pilot
	nextID  uint64
	removed map[uint64]bool
	memory  bool
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, rnd: rand.New(rand.NewPCG(seed, 14)), removed: map[uint64]bool{}, nextID: 1}
	w.memory = w.rnd.IntN(4) == 0
	w.view = View{Self: 1, Commit: 5000, Now: time.Second}
	voters := []int{1, 3, 3, 5}[w.rnd.IntN(4)]
	for i := range voters + w.rnd.IntN(5) {
		w.fresh(fmt.Sprint("n", i))
		if i < voters {
			n := &w.view.Nodes[i]
			n.Spoken, n.NonVoter = true, false
			w.view.Seats = append(w.view.Seats, Seat{ID: n.ID, Name: n.Name, Zone: n.Zone, Durable: n.Durable, Voter: true, Active: true, Match: 5000})
		}
	}
	w.office()
	return w
}

func (w *world) office() {
	w.pilot = New(Settings{Voters: []int{1, 3, 5}[w.rnd.IntN(3)], Standbys: w.rnd.IntN(3), ReplaceAfter: 30 * time.Second})
}

func (w *world) fresh(name string) {
	n := Node{ID: w.nextID, Name: name, Zone: []string{"", "x", "y"}[w.rnd.IntN(3)], Alive: true, NonVoter: w.rnd.IntN(8) == 0, Hidden: w.rnd.IntN(20) == 0}
	n.Durable = !w.memory && w.rnd.IntN(6) > 0
	if len(w.view.Seats) == 0 && !w.memory {
		n.Durable = true
	}
	w.nextID++
	w.view.Nodes = append(w.view.Nodes, n)
}

func (w *world) seat(id uint64) *Seat {
	i := slices.IndexFunc(w.view.Seats, func(s Seat) bool { return s.ID == id })
	if i < 0 {
		return nil
	}
	return &w.view.Seats[i]
}

// strike changes the fate of one node other than the leader.
func (w *world) strike() {
	n := &w.view.Nodes[w.rnd.IntN(len(w.view.Nodes))]
	if n.ID == w.view.Self {
		n.Leaving = w.rnd.IntN(3) == 0
		return
	}
	s := w.seat(n.ID)
	switch w.rnd.IntN(6) {
	case 0: // dies
		n.Alive = false
	case 1: // comes back
		n.Alive, n.Sick, n.Leaving = true, false, false
	case 2: // with an empty directory, or out of memory
		name := n.Name
		w.view.Nodes = slices.DeleteFunc(w.view.Nodes, func(o Node) bool { return o.Name == name })
		w.fresh(name)
		if s != nil {
			s.Active = false
		}
		return
	case 3:
		n.Sick = true
	case 4:
		n.Leaving, n.Drained, n.Permanent, n.Urgent = true, w.rnd.IntN(2) == 0, w.rnd.IntN(2) == 0, w.rnd.IntN(4) == 0
	case 5: // lags
		if s != nil {
			s.Match = w.rnd.Uint64N(w.view.Commit + 1)
		}
	}
	if s != nil {
		s.Active = n.Alive && !n.Sick && w.rnd.IntN(10) > 0
		if s.Active && w.rnd.IntN(3) > 0 {
			s.Match = w.view.Commit
		}
	}
}

// judge holds a step against the rules, with none of the pilot's own code.
func (w *world) judge(step Step, twice map[uint64]int) {
	v := &w.view
	count := func(ids map[uint64]bool) (live, all int) {
		for id := range ids {
			all++
			if w.seat(id).Active {
				live++
			}
		}
		return live, all
	}
	voters := map[uint64]bool{}
	disks := true
	for _, s := range v.Seats {
		if s.Voter {
			voters[s.ID] = true
			disks = disks && s.Durable
		}
	}
	before, n := count(voters)
	switch step.Kind {
	case Promote, Swap:
		names := map[string]bool{}
		for _, id := range step.In {
			s := w.seat(id)
			require.False(w.t, voters[id])
			require.GreaterOrEqual(w.t, s.Match+1000, v.Commit, "learner first, and caught up")
			require.GreaterOrEqual(w.t, twice[id], 2, "seen twice with the log")
			require.True(w.t, s.Durable || !disks, "protocol 30")
			voters[id] = true
		}
		if step.Kind == Swap {
			require.NotEqual(w.t, v.Self, step.Out, "the leader moves first")
			require.True(w.t, voters[step.Out])
			delete(voters, step.Out)
			if len(step.In) == 0 {
				node, _ := v.node(step.Out)
				out := w.seat(step.Out)
				forGood := node.Leaving && (node.Permanent || !out.Durable)
				require.True(w.t, n > w.pilot.set.Voters || n%2 == 0 || forGood || !out.Active, "a running voter that is expected back keeps its vote")
			} else {
				require.Len(w.t, voters, n)
			}
		} else if n > 1 || len(voters) > 2 { // a sole voter is replaced by way of two
			require.Equal(w.t, 1, len(voters)%2, "an odd number of voters")
		}
		after, m := count(voters)
		require.Greater(w.t, before, n/2, "V1: the old quorum")
		require.Greater(w.t, after, m/2, "V1: the new quorum")
		for id := range voters {
			require.False(w.t, names[w.seat(id).Name], "a name votes once")
			names[w.seat(id).Name] = true
		}
	case Add:
		require.False(w.t, w.removed[step.Node.ID], "an id is used once")
		require.Nil(w.t, w.seat(step.Node.ID))
		require.False(w.t, step.Node.NonVoter || step.Node.Spoken || step.Node.Hidden || !step.Node.Alive)
		require.True(w.t, step.Node.Durable || !disks, "protocol 30")
	case Remove:
		require.False(w.t, voters[step.Out], "demote, then remove")
		w.removed[step.Out] = true
	case Transfer:
		require.True(w.t, voters[step.In[0]] && w.seat(step.In[0]).Active)
	}
}

// step asks the pilot, now and then for what an operator wants.
func (w *world) step() Step {
	if w.rnd.IntN(4) > 0 {
		return w.pilot.Next(&w.view)
	}
	name := fmt.Sprint("n", w.rnd.IntN(8))
	o := Order(1 + w.rnd.IntN(4))
	step := w.pilot.Obey(&w.view, o, name)
	if step.Kind == Remove {
		require.Equal(w.t, LoseSeat, o)
		require.False(w.t, w.seat(step.Out).Active, "who lives keeps its seat")
	}
	return step
}

func TestNoStepBreaksTheRulesWhateverHappens(t *testing.T) {
	testsize.Large(t)
	kinds, seeds := map[Kind]int{}, testsize.Pick(100, 400)
	for seed := range uint64(seeds) {
		w := newWorld(t, seed)
		twice := map[uint64]int{}
		for range 400 {
			w.view.Now += time.Duration(w.rnd.IntN(4000)) * time.Millisecond
			if w.rnd.IntN(5) == 0 {
				w.strike()
			}
			if w.rnd.IntN(100) == 0 {
				w.office()
				twice = map[uint64]int{}
			}
			for _, s := range w.view.Seats {
				if s.Active && s.Match+1000 >= w.view.Commit {
					twice[s.ID]++
				} else {
					delete(twice, s.ID)
				}
			}
			step := w.step()
			w.judge(step, twice)
			kinds[step.Kind]++
			if w.rnd.IntN(3) > 0 { // else the change got lost
				carryOut(&w.view, step)
			}
		}
	}
	for k := Wait; k <= Transfer; k++ {
		require.Greater(t, kinds[k], seeds/4, "%v", k) // a run that decides nothing breaks nothing
	}
}

// Four nodes of seven die one after the other, and each time the group is whole again
// before the next one: nobody has to help.
func TestFourDeathsInSequenceAreMended(t *testing.T) {
	testsize.Large(t)
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 4))
		v := View{Self: 1, Commit: 10, Now: time.Second}
		for id := uint64(1); id <= 7; id++ {
			v.Nodes = append(v.Nodes, Node{ID: id, Name: fmt.Sprint("n", id), Durable: true, Alive: true, Spoken: id <= 3})
			if id <= 3 {
				v.Seats = append(v.Seats, Seat{ID: id, Name: fmt.Sprint("n", id), Durable: true, Voter: true, Active: true, Match: 10})
			}
		}
		set := Settings{Voters: 3, Standbys: 2, ReplaceAfter: 30 * time.Second}
		pilot := New(set)
		run := func(d time.Duration) {
			for until := v.Now + d; v.Now < until; v.Now += time.Second {
				carryOut(&v, pilot.Next(&v))
			}
		}
		run(20 * time.Second)
		dead := map[uint64]bool{}
		for range 4 {
			victim := v.voters()[rnd.IntN(3)].ID
			dead[victim] = true
			for i := range v.Nodes {
				v.Nodes[i].Alive = !dead[v.Nodes[i].ID]
			}
			for i := range v.Seats {
				v.Seats[i].Active = !dead[v.Seats[i].ID]
			}
			if victim == v.Self {
				v.Self = v.where(func(s *Seat) bool { return s.Voter && s.Active })[0].ID
				pilot = New(set)
			}
			run(time.Minute)
			require.Len(t, v.voters(), 3)
			for _, s := range v.voters() {
				require.False(t, dead[s.ID], "seed %d", seed)
			}
		}
	}
}
