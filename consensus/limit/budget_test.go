//go:build whitebox

package limit

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// TestNoScheduleGetsMoreThanTheBudget lets greedy nodes take whatever they may, whenever
// that hurts most, by the lease that they run with and the machine that the cluster runs:
// while they pause, die and come back, commands are lost, late or doubled, answers come late
// or never, leaders change, and each clock runs at a rate of its own between 0.9 and 1.1.
//
// Seen to fail: tokens that come back while they are leased, or at the end of a lease whose
// owner was not heard; a lease that its owner counts from the answer, or without the tenth,
// and one that the cluster ends without its tenth; a late command that ends the lease of a
// later one; tokens that are kept and given back; an answer that is taken for that of the
// request before.
func TestNoScheduleGetsMoreThanTheBudget(t *testing.T) {
	testsize.Medium(t)
	taken, most := 0.0, 0.0
	for seed := range uint64(testsize.Pick(60, 400)) {
		w := newWorld(t, seed)
		for w.now < 60*time.Second {
			w.step()
		}
		taken, most = taken+w.sum, most+w.burst+w.rate*w.clock.Seconds()
	}
	t.Logf("%.0f %% of the budget was taken", 100*taken/most)
	require.Greater(t, taken, most/4, "who is given nothing never takes too much")
}

// world is a cluster and its nodes. Its time is real time.
type world struct {
	t    *testing.T
	seed uint64
	rnd  *rand.Rand
	now  time.Duration
	mail []letter
	m    *machine.Machine

	// The cluster clock: what the present leader has counted since it began, on top of the last stamp.
	pace         float64 // of the leader's clock
	since        time.Duration
	first, stamp uint64
	vacant       time.Duration // there is no leader before
	clock        time.Duration // all that leaders have counted
	limit        command.Limit
	rate, burst  float64
	debt         float64 // tokens taken that have not come back, by that clock
	sum          float64
	shops        []*shop
	sessions     uint64
	drainer      command.SessionID
	seq          uint64                   // of the drainer
	served       map[command.HoldRef]bool // commands that were carried out
}

type letter struct {
	at time.Duration
	do func()
}

// shop is a node that gives out tokens.
type shop struct {
	pace    float64 // of its clock
	session command.SessionID
	seq     uint64
	lease   tokenLease
	asks    uint64 // the request that it waits for; 0 none
	frozen  time.Duration
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 1)), m: machine.New(), served: map[command.HoldRef]bool{}}
	l := Limit{Rate: float64(1 + w.rnd.IntN(1+w.rnd.IntN(40))), Burst: 1 + w.rnd.IntN(100)}.withDefaults()
	var err error
	w.limit, err = l.terms()
	require.NoError(t, err)
	w.rate, w.burst, w.pace = l.Rate, float64(l.Burst), w.skew()
	w.drainer = w.open()
	for range 1 + w.rnd.IntN(5) {
		s := &shop{pace: w.skew()}
		w.born(s)
		w.shops = append(w.shops, s)
	}
	return w
}

func (w *world) skew() float64 { return []float64{0.9, 1, 1.1}[w.rnd.IntN(3)] }

// upTo is mostly short.
func (w *world) upTo(d time.Duration) time.Duration {
	if w.rnd.IntN(4) > 0 {
		d /= 100
	}
	return time.Duration(w.rnd.Int64N(int64(d) + 1))
}

func (w *world) born(s *shop) { s.session, s.seq, s.lease, s.asks = w.open(), 0, tokenLease{}, 0 }

func (w *world) open() command.SessionID {
	w.sessions++
	r := w.apply(&command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 1 << 60, Node: "n", Nonce: w.sessions})})
	return command.SessionID(r.N)
}

// step goes on to the next letter, or lets somebody do something before it comes.
func (w *world) step() {
	next, at := -1, w.now+w.upTo(2*time.Second)
	for i, l := range w.mail {
		if l.at <= at {
			next, at = i, l.at
		}
	}
	w.pass(at)
	if next >= 0 {
		l := w.mail[next]
		w.mail = append(w.mail[:next], w.mail[next+1:]...)
		l.do()
		return
	}
	s := w.shops[w.rnd.IntN(len(w.shops))]
	switch n := w.rnd.IntN(40); {
	case n == 0 && w.now >= w.vacant:
		w.born(s)
	case n == 1:
		s.frozen = w.now + w.upTo(10*time.Second)
	case n == 2: // the next leader begins where the log ends
		w.vacant = w.now + w.upTo(3*time.Second)
	case n < 5 && s.asks != 0: // its caller gives up
		s.asks = 0
	case n < 8:
		for _, s := range w.shops {
			w.grab(s)
		}
	case n < 12:
		w.grab(s)
	default:
		w.ask(s)
	}
}

// pass lets time go by, for the clock of a leader only while there is one.
func (w *world) pass(at time.Duration) {
	if led := at - max(w.now, w.vacant); led >= 0 {
		if w.vacant > w.since {
			w.pace, w.since, w.first = w.skew(), w.vacant, w.stamp
		}
		d := time.Duration(float64(led) * w.pace)
		w.clock += d
		w.debt = max(0, w.debt-w.rate*d.Seconds())
	}
	w.now = at
}

// take counts tokens that are gone at this moment.
func (w *world) take(n float64) {
	w.debt += n
	w.sum += n
	require.LessOrEqual(w.t, w.debt, w.burst+1e-3, "seed %d: %v tokens too many after %v", w.seed, w.debt-w.burst, w.now)
}

func (w *world) apply(c *command.Cmd) command.Result {
	w.stamp = max(w.stamp, w.first+uint64(float64(w.now-w.since)*w.pace))
	out, err := w.m.Apply(w.m.Applied()+1, 1, command.AppendEntry(nil, command.Stamp{Clock: w.stamp}, [][]byte{command.Encode(c)}))
	require.NoError(w.t, err)
	require.NoError(w.t, w.m.Check())
	return out.Answers[0].Result
}

func (w *world) time(s *shop) time.Time {
	return time.Unix(0, int64(float64(w.now)*s.pace))
}

// grab takes all that there is.
func (w *world) grab(s *shop) {
	for w.now >= s.frozen {
		r, _ := s.lease.take(&w.limit, 1, w.time(s))
		if !r.OK {
			return
		}
		w.take(1)
	}
}

// drain takes by commands whatever is free.
func (w *world) drain() {
	for n := uint64(w.burst); n > 0 && w.now >= w.vacant; n /= 2 {
		w.seq++
		res := w.apply(&command.Cmd{Session: w.drainer, Seq: w.seq, Floor: w.seq, Op: command.OpTake, Body: command.Encode(&command.Take{Name: "l", Key: "k", Limit: w.limit, N: n})})
		if res.Code == command.OK {
			w.take(float64(n))
		}
	}
}

// ask asks for more, whatever there is still.
func (w *world) ask(s *shop) {
	if s.asks != 0 || w.now < s.frozen {
		return
	}
	s.lease.crowd = uint64(w.rnd.IntN(100))
	c := s.lease.request(uint64(w.rnd.IntN(min(int(w.burst), 9)+1)), w.time(s))
	c.Name, c.Key, c.Limit = "l", "k", w.limit
	s.seq++
	s.asks = s.seq
	cmd := &command.Cmd{Session: s.session, Seq: s.seq, Floor: max(s.seq, 30) - 29, Op: command.OpTake, Body: command.Encode(&c)}
	for range 1 + w.rnd.IntN(2) {
		w.send(s, cmd, c)
	}
}

// send brings a command to the leader, and its answer back.
func (w *world) send(s *shop, cmd *command.Cmd, c command.Take) {
	if w.rnd.IntN(10) == 0 {
		return
	}
	w.mail = append(w.mail, letter{w.now + w.upTo(12*time.Second), func() {
		if w.now < w.vacant {
			w.send(s, cmd, c)
			return
		}
		res := w.apply(cmd)
		// Its caller has the tokens from now on, whatever becomes of the answer.
		if me := (command.HoldRef{Session: cmd.Session, Seq: cmd.Seq}); res.Code == command.OK && !w.served[me] {
			w.served[me] = true
			w.take(float64(c.N))
			// Most may be taken twice where owners wait for their last moment, and others for the next one.
			end := time.Duration(1.1 * float64(life) / w.pace)
			w.mail = append(w.mail, letter{w.now + end + time.Microsecond, w.drain})
		}
		if res.Code != command.OK && res.Code != command.Limited || w.rnd.IntN(10) == 0 {
			return
		}
		w.mail = append(w.mail, letter{w.now + w.upTo(12*time.Second), func() { w.answer(s, cmd, c, res) }})
	}})
}

func (w *world) answer(s *shop, cmd *command.Cmd, c command.Take, res command.Result) {
	if w.now < s.frozen {
		w.mail = append(w.mail, letter{s.frozen, func() { w.answer(s, cmd, c, res) }})
		return
	}
	if s.session != cmd.Session || s.asks != cmd.Seq {
		return
	}
	s.asks = 0
	l := &Limiter{name: fmt.Sprint(w.seed), terms: w.limit}
	d, err := l.judge(&c, res)
	require.NoError(w.t, err)
	s.lease.answered(&c, d, w.time(s))
	if last := time.Duration(float64(s.lease.until.UnixNano()-1) / s.pace); w.rnd.IntN(2) == 0 && last > w.now {
		s.frozen = last
		w.mail = append(w.mail, letter{last, func() { w.grab(s) }})
		if w.rnd.IntN(2) == 0 {
			w.mail = append(w.mail, letter{last + time.Microsecond, w.drain})
		}
	}
}
