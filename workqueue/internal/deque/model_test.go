package deque

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// The model explores every interleaving of the atomic and the plain accesses of one
// owner and two thieves. That is exact: Go's atomics are sequentially consistent,
// and all other accesses are shown to be free of races on the way. Positions in the
// word wrap at twice the size, as they wrap at 2^32 in the ring.

const (
	largest = 4 // size
	thieves = 2
)

// Ways to break the ring. Each must be found.
const (
	sound           = ""
	pushBlindly     = "push does not ask whether the slot is free"
	popBlindly      = "pop stores the word instead of swapping it"
	swapHeadOnly    = "steal compares only the head"
	readFirst       = "steal reads the slots before it claims them"
	returnFirst     = "steal gives the slots back before it reads them"
	keepReceipt     = "a receipt that was collected stays"
	shiftBlindly    = "shift frees the slots of thieves with its own"
	shiftSilently   = "shift leaves no receipt behind a thief"
	limBlindly      = "the private part reaches into slots that are not free"
	hideBeyondGrain = "reclaim leaves lim where it was"
	exposeNothing   = "expose publishes nothing"
)

var mutants = []string{pushBlindly, popBlindly, swapHeadOnly, readFirst, returnFirst, keepReceipt, shiftBlindly, shiftSilently, limBlindly, hideBeyondGrain, exposeNothing}

type thief struct {
	pc, left       uint8
	head, split, n uint8 // what it loaded, and its claim
	i, elem        uint8
}

// Where a thief stands.
const (
	load uint8 = iota
	claim
	read
	clear
	giveBack
)

type state struct {
	size        uint8
	head, split uint8 // the word
	elem        [largest]uint8
	receipts    [largest]uint8

	tail, ownSplit, lim uint8
	freed               uint8
	op, pc              uint8
	sawHead, sawSplit   uint8
	slow                bool
	next                uint8 // the next element to push
	thieves             [thieves]thief
	taken               uint16
	fault               uint8
}

const (
	tookNothing uint8 = iota + 1
	tookTwice
	hidden
	stuckFull
)

// wrap is what the word's positions are modulo.
func (s *state) wrap() uint8 { return 2 * s.size }

// program is what the owner does: u push, o pop, f shift, e expose.
type program struct {
	ops    string
	size   uint8
	grain  uint8
	mutant string
}

func (s *state) take(v uint8) {
	if v == 0 {
		s.fault = tookNothing
	} else if s.taken&(1<<v) != 0 {
		s.fault = tookTwice
	}
	s.taken |= 1 << v
}

func (s *state) done(p *program) {
	s.op++
	s.pc, s.sawHead, s.sawSplit, s.slow = 0, 0, 0, false
	if s.tail-s.ownSplit > p.grain || s.lim-s.ownSplit > p.grain {
		s.fault = hidden
	}
}

// collect takes one receipt. Its load and its store are one step here: no thief writes a receipt that
// is not 0 unless it has read a slot that was not free, which is found as well.
func (s *state) collect(p *program) bool {
	i := s.freed % s.size
	n := s.receipts[i]
	if p.mutant != keepReceipt {
		s.receipts[i] = 0
	}
	s.freed += n
	return n > 0
}

func (s state) owner(p *program) state {
	switch p.ops[s.op] {
	case 'u':
		s.push(p)
	case 'o':
		s.pop(p)
	case 'f':
		s.shift(p)
	case 'e':
		if n := s.tail - s.ownSplit; p.mutant != exposeNothing {
			s.ownSplit += n
			s.split = (s.split + n) % s.wrap()
		}
		s.done(p)
	}
	return s
}

func (s *state) push(p *program) {
	switch s.pc {
	case 0: // is there room
		s.slow = s.tail == s.lim
		if s.slow && s.tail-s.freed >= s.size && !s.collect(p) && p.mutant != pushBlindly {
			busy := false
			for _, t := range s.thieves {
				busy = busy || t.pc > claim
			}
			if !busy && (s.tail-s.head)%s.wrap() < s.size {
				s.fault = stuckFull
			}
			s.done(p)
			return
		}
		s.pc = 1
	case 1: // fill
		s.elem[s.tail%s.size] = s.next
		s.next++
		s.tail++
		if !s.slow {
			s.done(p)
			return
		}
		s.pc = 2
	case 2: // publish
		if private := s.tail - s.ownSplit; private > p.grain {
			n := private - p.grain/2
			s.ownSplit += n
			s.split = (s.split + n) % s.wrap()
		}
		if s.lim = s.ownSplit + p.grain; p.mutant != limBlindly {
			s.lim = min(s.lim, s.freed+s.size)
		}
		s.done(p)
	}
}

func (s *state) pop(p *program) {
	switch s.pc {
	case 0:
		if s.tail != s.ownSplit {
			s.pc = 2
			return
		}
		s.sawHead, s.sawSplit = s.head, s.split
		if s.sawHead == s.ownSplit%s.wrap() {
			s.done(p)
			return
		}
		s.pc = 1
	case 1: // take public elements back
		if (s.head != s.sawHead || s.split != s.sawSplit) && p.mutant != popBlindly {
			s.pc = 0
			return
		}
		s.head = s.sawHead
		n := max(1, min(((s.ownSplit-s.sawHead)%s.wrap()+1)/2, (p.grain+1)/2))
		s.split = (s.sawSplit + s.wrap() - n) % s.wrap()
		s.ownSplit -= n
		if p.mutant != hideBeyondGrain {
			s.lim = min(s.lim, s.ownSplit+p.grain)
		}
		s.pc = 2
	case 2:
		s.tail--
		i := s.tail % s.size
		v := s.elem[i]
		s.elem[i] = 0
		s.take(v)
		s.done(p)
	}
}

func (s *state) shift(p *program) {
	switch s.pc {
	case 0:
		s.sawHead, s.sawSplit = s.head, s.split
		if s.sawHead == s.ownSplit%s.wrap() && s.tail == s.ownSplit {
			s.done(p)
			return
		}
		s.pc = 1
	case 1:
		if s.head != s.sawHead || s.split != s.sawSplit {
			s.pc = 0
			return
		}
		s.head = (s.head + 1) % s.wrap()
		if s.sawHead == s.ownSplit%s.wrap() {
			s.ownSplit++
			s.split = s.head
		}
		s.pc = 2
	case 2:
		i := s.sawHead % s.size
		v := s.elem[i]
		s.elem[i] = 0
		s.take(v)
		s.pc = 3
	case 3: // vacate
		at := s.ownSplit - (s.ownSplit-s.sawHead)%s.wrap()
		switch {
		case s.freed < at && s.collect(p):
			return
		case s.freed == at || p.mutant == shiftBlindly:
			s.freed = at + 1
		case p.mutant != shiftSilently:
			s.receipts[at%s.size] = 1
		}
		s.done(p)
	}
}

func (s state) thief(j int, p *program) state {
	t := &s.thieves[j]
	i := (t.head + t.i) % s.wrap() % s.size
	switch t.pc {
	case load:
		t.head, t.split = s.head, s.split
		public := (t.split - t.head) % s.wrap()
		t.n = public - public/2
		switch {
		case t.n == 0:
			t.end()
		case p.mutant == readFirst:
			t.n, t.pc = 1, read
		default:
			t.pc = claim
		}
	case claim:
		if s.head != t.head || s.split != t.split && p.mutant != swapHeadOnly {
			t.end()
			return s
		}
		s.head = (t.head + t.n) % s.wrap()
		t.pc = read
		if p.mutant == returnFirst {
			t.pc = giveBack
		} else if p.mutant == readFirst {
			t.pc = clear
		}
	case read:
		t.elem, t.pc = s.elem[i], clear
		if p.mutant == readFirst {
			t.pc = claim
		}
	case clear:
		s.elem[i] = 0
		s.take(t.elem)
		t.elem, t.i, t.pc = 0, t.i+1, read
		switch {
		case t.i == t.n && p.mutant == returnFirst:
			t.end()
		case t.i == t.n:
			t.pc = giveBack
		}
	case giveBack:
		s.receipts[t.head%s.size] = t.n
		if t.pc = read; p.mutant != returnFirst {
			t.end()
		}
	}
	return s
}

func (t *thief) end() { *t = thief{left: t.left - 1} }

// thiefTouches is the slot whose plain memory the next step of a thief accesses, or -1.
func (s *state) thiefTouches(j int) int {
	if t := &s.thieves[j]; t.pc == read || t.pc == clear {
		return int((t.head + t.i) % s.size)
	}
	return -1
}

// ownerTouches is the slot that the owner's next step accesses, or -1.
func (s *state) ownerTouches(p *program) int {
	if int(s.op) == len(p.ops) {
		return -1
	}
	switch op := p.ops[s.op]; {
	case op == 'u' && s.pc == 1:
		return int(s.tail % s.size)
	case op == 'o' && s.pc == 2:
		return int((s.tail - 1) % s.size)
	case op == 'f' && s.pc == 2:
		return int(s.sawHead % s.size)
	}
	return -1
}

func (s *state) race(p *program) bool {
	o := s.ownerTouches(p)
	a, b := s.thiefTouches(0), s.thiefTouches(1)
	return a >= 0 && (a == o || a == b) || b >= 0 && b == o
}

// explore returns how many states the program has, and what goes wrong in one of them.
func explore(p program, steals uint8) (states int, err error) {
	first := state{next: 1, size: p.size}
	for j := range first.thieves {
		first.thieves[j].left = steals
	}
	seen, todo := map[state]struct{}{first: {}}, []state{first}
	reach := func(n state) {
		if _, ok := seen[n]; !ok {
			seen[n] = struct{}{}
			todo = append(todo, n)
		}
	}
	for len(todo) > 0 {
		s := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if s.fault != 0 {
			return len(seen), fmt.Errorf("%+v: fault %d in %+v", p, s.fault, s)
		}
		if s.race(&p) {
			return len(seen), fmt.Errorf("%+v: race in %+v", p, s)
		}
		if s.hides(&p) {
			return len(seen), fmt.Errorf("%+v: nothing can be stolen after Expose: %+v", p, s)
		}
		over := true
		if int(s.op) < len(p.ops) {
			over = false
			reach(s.owner(&p))
		}
		for j := range s.thieves {
			if s.thieves[j].left > 0 {
				over = false
				reach(s.thief(j, &p))
			}
		}
		if over && !s.complete() {
			return len(seen), fmt.Errorf("%+v: an element is lost or there twice: %+v", p, s)
		}
	}
	return len(seen), nil
}

// hides tells whether the owner has just exposed its elements, no thief is at work, and yet one
// that comes now gets nothing.
func (s state) hides(p *program) bool {
	if s.op == 0 || s.pc != 0 || p.ops[s.op-1] != 'e' || (s.tail-s.head)%s.wrap() == 0 {
		return false
	}
	for _, t := range s.thieves {
		if t.pc != load {
			return false
		}
	}
	before := s.taken
	for s.thieves[0] = (thief{left: 1}); s.thieves[0].left > 0; {
		s = s.thief(0, p)
	}
	return s.taken == before
}

// complete tells whether every element pushed was taken or is still there (D1).
func (s *state) complete() bool {
	var left uint16
	for q := s.tail - (s.tail-s.head)%s.wrap(); q != s.tail; q++ {
		left |= 1 << s.elem[q%s.size]
	}
	return left&s.taken == 0 && left|s.taken == 1<<s.next-2
}

// programs yields every owner program of n operations that begins with a push.
func programs(n int, ops string, yield func(string) bool) bool {
	if n == 1 {
		return yield("u")
	}
	return programs(n-1, ops, func(head string) bool {
		for _, o := range ops {
			if !yield(head + string(o)) {
				return false
			}
		}
		return true
	})
}

// lapping programs fill the ring over and over, so that the word wraps.
var lapping = []string{"uuouuouou", "uuufuufuuo", "uufouuouufu", "uuuuoooouuuu", "ufufufufufuf", "ueueuofueuou"}

// rings are those that are checked. Only a grain of 2 keeps one element private when it publishes.
var rings = []struct{ size, grain uint8 }{{2, 0}, {2, 1}, {4, 2}}

func check(mutant string, ops int, steals uint8) (count, states int, err error) {
	one := func(p program, steals uint8) bool {
		n := 0
		n, err = explore(p, steals)
		states += n
		count++
		return err == nil
	}
	for _, ring := range rings {
		kinds := "uof"
		if ring.grain > 0 {
			kinds = "uofe"
		}
		if !programs(ops, kinds, func(s string) bool { return one(program{s, ring.size, ring.grain, mutant}, steals) }) {
			return count, states, err
		}
		for _, s := range lapping {
			if ring.grain == 0 {
				s = strings.ReplaceAll(s, "e", "")
			}
			if !one(program{s, ring.size, ring.grain, mutant}, steals) {
				return count, states, err
			}
		}
	}
	return count, states, nil
}

func TestEveryInterleavingTakesEveryElementOnce(t *testing.T) {
	testsize.Large(t)
	programs, states, err := check(sound, testsize.Pick(5, 6), 2)
	require.NoError(t, err)
	t.Logf("%d programs, %d states", programs, states)
}

func TestTheModelSeesEveryMutant(t *testing.T) {
	testsize.Large(t)
	for _, mutant := range mutants {
		t.Run(mutant, func(t *testing.T) {
			programs, states, err := check(mutant, 5, 2)
			require.Error(t, err, "%d programs, %d states", programs, states)
			t.Log(programs, states, err)
		})
	}
}
