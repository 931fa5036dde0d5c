package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/tasktable"
)

// taskEnv returns what the task table reads of m.
func (m *Machine) taskEnv() tasktable.Env {
	return tasktable.Env{Bounds: &m.limit, Shared: &m.Shared, MemoryShort: m.memoryShort, Sessions: taskSessions{&m.sessions}}
}

// taskPart gives the task table its place in Machine.parts.
type taskPart struct{ tasks *tasktable.Table }

func (p taskPart) due(a *apply) { p.tasks.Due(&a.Step) }

func (p taskPart) next() (clock uint64, some bool) { return p.tasks.Next() }

func (p taskPart) ended(a *apply, id command.SessionID, crashed bool) {
	p.tasks.SessionEnded(&a.Step, &a.m.sessions.byID[id].Session, crashed)
}

func (p taskPart) Fields(k *codec.Coder) { p.tasks.Fields(k) }

// skipOutage tells the tasks of a leap in real time. Small ones are left out, because skew causes them constantly.
func skipOutage(tasks *tasktable.Table, from, to uint64) {
	if to > table.Later(from, wallSlack) {
		tasks.SkipOutage(to - from)
	}
}

// taskSessions shows the sessions to the task table.
type taskSessions struct{ all *sessions }

func (t taskSessions) Open(id command.SessionID) *table.Session { return t.all.open(id).core() }

func (t taskSessions) Known(id command.SessionID) *table.Session { return t.all.known(id).core() }

func (t taskSessions) BeforeWrite(id command.SessionID) { t.all.byID[id].changing() }

// core returns the part of s that tasks use. s may be nil.
func (s *session) core() *table.Session {
	if s == nil {
		return nil
	}
	return &s.Session
}

// separateDeadLetters is the migration to version 2 that moves dead tasks to their own pool.
func separateDeadLetters(m *Machine, _ uint64, _ int64) { m.tasks.SeparateDeadLetters() }

func migrateTasksToThird(m *Machine, _ uint64, _ int64) { m.tasks.MigrateToThird() }
