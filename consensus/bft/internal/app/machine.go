package app

import (
	"errors"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// run executes a command of the application itself.
func (a *App) run(op command.Op, body command.Message) command.Result {
	return a.execute(&command.Cmd{Op: op, Body: command.Encode(body)}, nil)
}

// execute applies one command as an entry of its own, so that the checks of the next command see
// its effects. The keys that it writes are charged to payer.
func (a *App) execute(cmd *command.Cmd, payer *account) (res command.Result) {
	defer a.survive(&res)
	clock := a.step * stepNanos
	raw := cmd.Encode()
	// No wall clock is trusted, so cluster time stands in for it.
	stamp := command.Stamp{Clock: clock, Wall: int64(clock), Version: uint8(a.machine.Version())}
	out, err := a.machine.Apply(a.machine.Applied()+1, 1, command.AppendEntry(make([]byte, 0, 40+len(raw)), stamp, [][]byte{raw}))
	if err != nil {
		a.machine.AcceptPartialEntry() // every replica has the same part
		return a.failed(err)
	}
	for i := range out.Events {
		a.event(&out.Events[i], payer)
	}
	return out.Answers[0].Result
}

func (a *App) read(q *command.Query) (res command.Result) {
	defer a.survive(&res)
	return a.machine.Query(q)
}

func (a *App) readWait(id command.SessionID, seq uint64, space command.Space, name string) command.Result {
	return a.read(&command.Query{Kind: command.QueryWait, Session: id, Seq: seq, Space: space, Name: name, Limit: 1})
}

func (a *App) survive(res *command.Result) {
	if p := recover(); p != nil {
		*res = a.failed(machine.NewPanicError("a request", p))
	}
}

// failed keeps the cause out of the answer, because its text may differ between builds.
func (a *App) failed(err error) command.Result {
	cause := err.Error()
	if bug, ok := errors.AsType[*machine.PanicError](err); ok {
		cause += "\n" + bug.Stack
	}
	if len(a.block.Panics) < 8 {
		a.block.Panics = append(a.block.Panics, cause)
	}
	return command.Result{Code: command.Invalid, Body: []byte("the state machine failed on this request")}
}

func (a *App) event(e *command.Event, payer *account) {
	if e.Session == 0 {
		a.block.Changes = append(a.block.Changes, *e)
		a.ledger.follow(e, payer)
		return
	}
	s := a.sessions[e.Session]
	if s == nil {
		return
	}
	if stream := s.owner.streams[s.client]; stream != nil {
		a.mailTo(s.owner, stream).add(e)
	}
	if e.Kind == command.EventClosed {
		a.ended(e.Session)
	}
}

func (m *Mail) add(e *command.Event) {
	m.eventBytes += eventOverhead + len(e.Name) + len(e.Body)
	if m.eventBytes > maxEventBytes || len(m.Letter.Events) == wire.MaxAnswers {
		m.Letter.Lost = true
		return
	}
	m.Letter.Events = append(m.Letter.Events, *e)
}
