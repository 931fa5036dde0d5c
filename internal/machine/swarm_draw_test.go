package machine

import (
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// swarm draws a history.
type swarm struct {
	swarmRun
	*rand.Rand
	history []swarmEntry

	// The profile of a seed.
	ops       []command.Op
	density   float64            // the share of the fields that are used at all
	odds      map[string]float64 // that a field is not zero
	names     []string
	durations []uint64
	longest   int  // of lists
	edges     bool // some numbers are at the edge of an integer type
	busy      bool // few commands are refused, many tasks run, and the cleanup lags

	tasks  []command.TaskID // all that were ever seen, including forgotten ones
	seq    uint64
	sender command.SessionID // that fits the body in hand
}

func swarmPick[T any](g *swarm, from ...T) (v T) {
	if len(from) > 0 {
		v = from[g.IntN(len(from))]
	}
	return v
}

func newSwarm(seed uint64) *swarm {
	g := &swarm{swarmRun: newSwarmRun(), Rand: rand.New(rand.NewPCG(seed, 1)), odds: map[string]float64{}}
	g.density, g.longest, g.edges = swarmPick(g, .3, .5, .7, 1), swarmPick(g, 1, 2, 3, 3, 5), g.IntN(8) == 0
	g.names = swarmNames[:swarmPick(g, 1, 1, 2, 3)]
	g.durations = []uint64{1}
	for range 1 + g.IntN(3) {
		g.durations = append(g.durations, swarmPick[uint64](g, second/10, second, second, 2*second, 5*second, 20*second, 100*second, 4000*second))
	}
	g.chooseOps()
	return g
}

// chooseOps draws the commands of a seed and their weights. Changing the weights can hide rare faults:
// check that the test still finds some planted ones.
func (g *swarm) chooseOps() {
	tasks, locks, rest := swarmPick(g, 0, .3, .5, .8), swarmPick(g, 0, 0, 0, .7), swarmPick(g, .05, .15, .4)
	if tasks == 0 {
		locks, rest = swarmPick(g, 0, .7, .7), .4
	}
	g.ops = []command.Op{command.OpTick}
	for i := range 256 {
		op, odds, weight := command.Op(i), rest, swarmPick(g, 1, 1, 3)
		if op.Ledger() {
			odds = tasks
		} else if op.Locks() {
			odds = locks
		}
		if op == command.OpVersion || op == command.OpExpire || op == command.OpCloseSession {
			odds, weight = .5, 1
		} else if slices.Contains(often, op) && !op.Sessionless() || op == command.OpSweep {
			odds, weight = odds*2.5, weight*3
		}
		if op.Known() && g.Float64() < odds {
			g.ops = append(g.ops, slices.Repeat([]command.Op{op}, weight)...)
		}
	}
	if g.busy = tasks > 0 && g.IntN(3) > 0; g.busy {
		g.ops = append(g.ops, slices.Repeat([]command.Op{command.OpSubmit, command.OpSubmit, command.OpWant, command.OpFinish}, 1+len(g.ops)/12)...)
		g.ops = append(g.ops, slices.Repeat([]command.Op{command.OpCloseSession}, g.IntN(1+len(g.ops)/10))...)
	}
}

// on decides whether a field or a feature is used this time.
func (g *swarm) on(name string) bool {
	odds, drawn := g.odds[name]
	if !drawn {
		if g.Float64() < g.density {
			odds = swarmPick(g, .1, .3, .5, .8)
		}
		g.odds[name] = odds
	}
	return g.Float64() < odds
}

func (g *swarm) mostly() bool { return g.IntN(10) > 0 }

// play draws a history that starts at a cluster version, and applies each entry before it draws the next.
func (g *swarm) play(to uint64) {
	g.do(swarmEntry{Cmds: []swarmCmd{{Cmd: command.Cmd{Op: command.OpVersion}, Body: &command.SetVersion{To: to}}}})
	g.do(swarmEntry{Cmds: []swarmCmd{g.command(command.OpOpenSession), g.command(command.OpOpenSession)}})
	g.do(swarmEntry{Cmds: []swarmCmd{g.command(command.OpBounds)}})
	reload, jump := swarmPick(g, 3, 10, 30), int64(0)
	for range swarmPick(g, 30, 60, 120) {
		e := swarmEntry{NewTerm: g.on("term"), Reload: g.IntN(reload) == 0}
		e.Save, e.Drain = slices.Contains(g.ops, command.OpRestore) && g.IntN(15) == 0, g.IntN(30) == 0
		if g.on("time") || !g.mostly() {
			e.Pass = swarmPick(g, g.durations...) / swarmPick[uint64](g, 1, 2, 10)
		}
		if g.on("wall") && g.IntN(4) == 0 {
			e.Jump = swarmPick(g, -jump, swarmPick[int64](g, 2, -2, 100, -100, 4000, 8*86400)*second)
			jump = e.Jump
		}
		if g.IntN(60) == 0 { // other fields meet the state that these have built
			clear(g.odds)
		}
		for range swarmPick(g, 1, 1, 3, 6) {
			e.Cmds = append(e.Cmds, g.command(g.nextOp()))
		}
		if g.on("copy") && !g.mostly() {
			e.Cmds = append(e.Cmds, swarmPick(g, g.history...).Cmds...)
		}
		if g.IntN(3) == 0 {
			g.fill(reflect.ValueOf(&e.Queries).Elem(), "", "")
		}
		g.do(e)
	}
	expire := swarmCmd{Cmd: command.Cmd{Op: command.OpExpire}, Body: &command.Expire{Limit: 1000}}
	g.do(swarmEntry{Pass: 30 * 86400 * second, Drain: true, Thorough: true, Cmds: []swarmCmd{expire}})
}

func (g *swarm) nextOp() command.Op {
	op := swarmPick(g, g.ops...)
	if n := len(g.m.sessions.byID); n == 0 || n < 4 && g.IntN(20) == 0 {
		op = command.OpOpenSession
	} else if n > 4 && op == command.OpOpenSession {
		op = command.OpCloseSession
	}
	if op == command.OpVersion && g.IntN(4) > 0 { // so that there is a state to migrate
		op = command.OpTick
	}
	return op
}

func (g *swarm) do(e swarmEntry) {
	e.ids, e.Thorough = g.m.IDs, e.Thorough || (len(g.history)+1)%*swarmEvery == 0
	g.history = append(g.history, e)
	g.step(&e)
	for n := max(e.ids, g.m.IDs-min(g.m.IDs, 100)) + 1; n <= g.m.IDs; n++ {
		if id := command.TaskID(g.m.WithIncarnation(n)); g.m.QueueOf(id) != "" {
			g.tasks = append(g.tasks, id)
		}
	}
}

func (g *swarm) command(op command.Op) swarmCmd {
	c := swarmCmd{Body: swarmBody(op), Denied: !g.mostly()}
	g.seq++
	g.fill(reflect.ValueOf(&c.Cmd).Elem(), "", "")
	g.sender = g.session()
	if c.Body != nil {
		g.fill(reflect.ValueOf(c.Body).Elem(), "", "")
	}
	c.Cmd.Op, c.Cmd.Session, c.Cmd.Seq, c.Cmd.Body = op, g.sender, g.seq, nil
	if s := g.m.sessions.open(g.sender); s != nil {
		c.Cmd.Seq += command.Sequences(s.Boot)
	}
	if c.Cmd.Floor != 0 || !g.mostly() {
		c.Cmd.Floor = c.Cmd.Seq - min(c.Cmd.Seq, c.Cmd.Floor)
	}
	for i, back := range c.Cmd.Done {
		c.Cmd.Done[i] = c.Cmd.Seq - min(c.Cmd.Seq, back)
	}
	if c.Cmd.OnceProblem() != "" || g.IntN(3) > 0 {
		c.Cmd.Once = command.OnceKey{}
	}
	return c
}

func (g *swarm) session() command.SessionID {
	if g.IntN(40) == 0 {
		return command.SessionID(g.m.WithIncarnation(g.Uint64N(g.m.IDs + 2)))
	}
	return swarmPick(g, table.SortedKeys(g.m.sessions.byID)...)
}

// task draws an ID that is recent, old and perhaps forgotten, or unknown.
func (g *swarm) task() command.TaskID {
	if len(g.tasks) == 0 || g.IntN(6) == 0 {
		return 1
	}
	return swarmPick(g, g.tasks[max(0, len(g.tasks)-swarmPick(g, 2, 6, 1000)):]...)
}

func (g *swarm) request() *locktable.RequestInfo {
	if s := g.m.sessions.open(g.session()); s != nil && g.mostly() {
		return swarmPick(g, s.Requests()...)
	}
	return nil
}

// swarmBody returns an empty body, or nil for a command without one. A batch has a list of bodies.
func swarmBody(op command.Op) any {
	switch op {
	case command.OpTick, command.OpAcknowledge:
		return nil
	case command.OpRunNow:
		return &command.RunNow{}
	case command.OpSubmitBatch:
		return &[]command.Submit{}
	case command.OpFinishBatch:
		return &[]command.Finish{}
	case command.OpTxnBatch:
		return &[]command.Txn{}
	}
	return reflect.New(reflect.TypeOf(bodies[op]).Elem()).Interface()
}
