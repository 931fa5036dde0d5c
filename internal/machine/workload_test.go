package machine

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// variedWorkload extends chance with a profile for each seed: one subject to concentrate on, and its own
// names, durations and numbers. A uniform mix seldom builds the deep states of any one table.
type variedWorkload struct {
	*chance
	ops        []command.Op
	names      []string
	durations  []uint64
	small      uint64 // numbers are below this,
	huge       bool   // or sometimes at the edge of an integer type
	wallSteps  bool
	wallOffset int64
}

var workloadSubjects = [][]command.Op{
	nil,
	{
		command.OpSubmit, command.OpSubmit, command.OpWant, command.OpFinish, command.OpFinish, command.OpFinish, command.OpQueue,
		command.OpCancelTask, command.OpSweep, command.OpRunNow, command.OpKeepAlive, command.OpCron, command.OpUpdateTask, command.OpCloseGroup,
	},
	{
		command.OpSubmit, command.OpSubmit, command.OpWant, command.OpFinish, command.OpFinish, command.OpOpenSession,
		command.OpCloseSession, command.OpExpire,
	},
	{
		command.OpAcquire, command.OpAcquire, command.OpAcquire, command.OpRelease, command.OpCancelWait, command.OpRevoke,
		command.OpResume, command.OpSuspend, command.OpOpenSession, command.OpCloseSession, command.OpKeepAlive,
		command.OpDowngrade, command.OpResize, command.OpTransfer, command.OpReserve,
	},
	{
		command.OpTxn, command.OpTxn, command.OpTxn, command.OpTake, command.OpTake, command.OpSetLimit, command.OpDelete,
		command.OpAdd, command.OpCompact, command.OpBounds, command.OpCloseSession, command.OpOpenSession,
	},
}

func drawOne[T any](c *chance, from ...T) T { return from[c.IntN(len(from))] }

func newVariedWorkload(t *testing.T, seed uint64) *variedWorkload {
	c := newChance(t, seed)
	return &variedWorkload{
		chance: c,
		ops:    slices.Concat(sortedOps(), often, slices.Repeat(workloadSubjects[seed%uint64(len(workloadSubjects))], 12)),
		names: drawOne(c, []string{"a", "a", "a", "b", "c"}, []string{"a", "b"},
			[]string{"a", "a", "a", "a", "b", "c", "d", "e", "f", "g", "a/x", "a/y", "a/"}),
		durations: drawOne(c, []uint64{0, 1, second / 2, second, 3 * second, 7 * second}, []uint64{0, 0, 0, 1, second / 20, second / 5, second},
			[]uint64{0, 0, 0, 0, 0, 0, 1, second / 10, second, 30 * second}),
		small: drawOne[uint64](c, 2, 4, 4, 9), huge: c.IntN(3) == 0, wallSteps: c.IntN(2) == 0,
	}
}

// nextEntry draws an entry. Like bulkEntry, it may first apply others that prepare it.
func (w *variedWorkload) nextEntry() []byte {
	var cmds [][]byte
	if w.IntN(8) == 0 {
		var err error
		_, cmds, err = command.DecodeEntry(drawOne(w.chance, w.bulkEntry, w.bulkEntry, w.entry)())
		require.NoError(w.t, err)
	} else {
		w.clock += drawOne(w.chance, w.durations...) / 4
		for range 1 + w.IntN(3) {
			cmds = append(cmds, command.Encode(w.nextCommand()))
		}
	}
	if w.wallSteps && w.IntN(6) == 0 {
		w.wallOffset = drawOne(w.chance, 0, 0, 1000*second, w.wallOffset+2*second)
	}
	return command.AppendEntry(nil, command.Stamp{Clock: w.clock, Wall: int64(w.clock) + w.wallOffset}, cmds)
}

func (w *variedWorkload) nextCommand() *command.Cmd {
	cmd := &command.Cmd{Session: w.session(), Op: drawOne(w.chance, w.ops...)}
	cmd.Waited = w.waited(cmd.Op)
	if slices.Contains(seldom, cmd.Op) && w.IntN(4) > 0 {
		return &command.Cmd{Op: command.OpTick}
	}
	body := reflect.New(reflect.TypeOf(bodies[cmd.Op]).Elem()).Interface().(command.Message)
	w.fill(reflect.ValueOf(body).Elem(), "")
	w.vary(reflect.ValueOf(body).Elem(), "")
	w.fit(cmd, body)
	w.adjust(body)
	cmd.Body = command.Encode(body)
	w.maybeBatch(cmd)
	if s := w.m.sessions.open(cmd.Session); s != nil {
		w.seqs[s.ID] = max(w.seqs[s.ID], command.Sequences(s.Boot)) + 1
		cmd.Seq = w.seqs[s.ID]
		cmd.Floor = cmd.Seq - min(cmd.Seq, w.Uint64N(9))
	}
	return cmd
}

// maybeBatch turns some commands into a batch that has them twice, around a part that fails.
func (w *variedWorkload) maybeBatch(cmd *command.Cmd) {
	for _, op := range []command.Op{command.OpSubmitBatch, command.OpFinishBatch, command.OpTxnBatch} {
		if op.Single() == cmd.Op && w.m.Version() >= op.Since() && w.IntN(4) == 0 {
			parts := []command.Part{{Body: cmd.Body}, {Body: []byte{200}, Denied: w.IntN(2) == 0}, {Body: cmd.Body}}
			cmd.Op, cmd.Body = op, command.Encode(&command.Batch{Parts: parts})
		}
	}
}

// vary redraws the names, durations and plain numbers of a filled message from the profile.
func (w *variedWorkload) vary(v reflect.Value, field string) {
	switch {
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			w.vary(value, f.Name)
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			w.vary(v.Index(i), field)
		}
	case v.Kind() == reflect.String && v.Len() > 0:
		v.SetString(drawOne(w.chance, w.names...))
	case v.Type() == reflect.TypeFor[uint64]():
		v.SetUint(w.number(field, v.Uint()))
	}
}

func (w *variedWorkload) number(field string, filled uint64) uint64 {
	switch field {
	case "TTL", "Delay", "Deadline", "Window", "Every", "Retention", "Grace", "LockDelay", "MaxHold", "Lease", "Span", "Timeout":
		return drawOne(w.chance, w.durations...)
	case "Reader", "Set", "MaxReady":
		return filled
	}
	if w.huge && w.IntN(30) == 0 {
		return drawOne[uint64](w.chance, 70, 255, 1<<31, 1<<31+1, 1<<32, 1<<32+1, 1<<32+3, 1<<63, 1<<64-1)
	}
	return w.Uint64N(w.small)
}

// adjust makes more commands succeed, and makes limits tight enough to be reached.
func (w *variedWorkload) adjust(body command.Message) {
	switch b := body.(type) {
	case *command.Bounds:
		*b = w.tightBounds()
	case *command.Finish:
		for i := range b.Ends {
			b.Ends[i].How = 1 + command.TaskEnd(w.IntN(int(command.EndReceived)))
		}
	case *command.Submit:
		for i := range b.Tasks {
			w.simplify(&b.Tasks[i])
		}
	case *command.OpenSession:
		b.TTL = drawOne[uint64](w.chance, 10, 100, 1000) * second
	case *command.Take:
		b.Name = drawOne(w.chance, "a", "b")
	case *command.RunNow:
		b.Queue = w.m.QueueOf(b.ID)
	case *command.CancelTask:
		b.Queue = w.m.QueueOf(b.ID)
	}
}

func (w *variedWorkload) tightBounds() (b command.Bounds) {
	switch w.IntN(4) {
	case 0:
		*drawOne(w.chance, boundFields(&b)...) = 1 + w.Uint64N(6)
	case 1:
		b.Memory = 20_000 + w.Uint64N(200_000)
	case 2:
		b = defaultBounds
		b.Slice = 0
	default:
		b.Idle, b.Finished, b.Dead, b.Events, b.Blames = w.Uint64N(4), w.Uint64N(4), w.Uint64N(4), w.Uint64N(30), w.Uint64N(3)
	}
	b.Sessions = 0 // unchanged, because nearly every command needs a session
	return b
}

// simplify removes most of the options that keep a task from running.
func (w *variedWorkload) simplify(s *command.TaskSpec) {
	w.fitSpec(s)
	if w.IntN(3) > 0 {
		s.After = nil
	}
	if w.IntN(3) > 0 {
		s.Needs, s.Soft = nil, false
	}
	s.Deadline, s.Delay = drawOne(w.chance, 0, s.Deadline), drawOne(w.chance, 0, s.Delay)
	if s.Unique == "" {
		s.Window, s.UntilStart = 0, false
	} else if s.UntilStart && w.IntN(2) == 0 {
		s.Window = 0
	}
}
