package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// taskEnv returns what the task table reads of m.
func (m *Machine) taskEnv() taskEnv {
	return taskEnv{limit: &m.limit, shared: &m.shared, memoryShort: m.memoryShort, sessions: taskSessions{&m.sessions}}
}

// taskPart gives the task table its place in Machine.parts.
type taskPart struct{ tasks *tasks }

func (p taskPart) due(a *apply) { p.tasks.due(&a.applyStep) }

func (p taskPart) next() (clock uint64, some bool) { return p.tasks.next() }

func (p taskPart) ended(a *apply, id command.SessionID, crashed bool) {
	p.tasks.ended(&a.applyStep, &a.m.sessions.byID[id].sessionCore, crashed)
}

func (p taskPart) Fields(k *codec.Coder) { p.tasks.Fields(k) }

// taskSessions shows the sessions to the task table.
type taskSessions struct{ all *sessions }

func (t taskSessions) open(id command.SessionID) *sessionCore { return t.all.open(id).core() }

func (t taskSessions) known(id command.SessionID) *sessionCore { return t.all.known(id).core() }

func (t taskSessions) changing(id command.SessionID) { t.all.byID[id].changing() }

// core returns the part of s that tasks use. s may be nil.
func (s *session) core() *sessionCore {
	if s == nil {
		return nil
	}
	return &s.sessionCore
}

// separateDeadLetters is the migration to version 2 that moves dead tasks to their own pool.
func separateDeadLetters(m *Machine, _ uint64, _ int64) { m.tasks.separateDeadLetters() }
