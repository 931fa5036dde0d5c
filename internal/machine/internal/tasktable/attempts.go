package tasktable

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Unlike the other settings, MaxAttempts and Timeout are in force only while a declaration sets them. A worker that
// sets neither has no opinion, so nothing else could end the values of a program that no longer has them.

// leftAttempt is what the last submitter that has gone had set. It still applies to the tasks that were there then.
type leftAttempt struct {
	command.Allowance
	upTo command.TaskID
}

func (l *leftAttempt) Fields(k *codec.Coder) {
	l.Allowance.Fields(k)
	k.Uint64((*uint64)(&l.upTo))
}

// noteDeparture is called for a declaration that ends. A worker's values were for its own attempts, and go with it.
func (q *queue) noteDeparture(d *declaration) {
	if last := q.all.Last; last != 0 && !d.Worker && d.Attempt != (command.Allowance{}) {
		q.left = &leftAttempt{d.Attempt, q.table.tasks.ID(last)}
	}
}

// declaredAttempt returns what applies to a task if neither it nor its worker sets anything.
func (x *task) declaredAttempt() command.Allowance {
	inForce, left := x.queue.settings.Attempt, x.queue.left
	if left == nil || x.id > left.upTo {
		return inForce
	}
	return command.Allowance{Attempts: cmp.Or(inForce.Attempts, left.Attempts), Timeout: cmp.Or(inForce.Timeout, left.Timeout)}
}

// AskForAttempts has the sessions declare again whose MaxAttempts or Timeout an earlier cluster version has ignored.
func (t *Table) AskForAttempts(a *table.Step) {
	for _, name := range table.SortedKeys(t.queues) {
		for _, d := range t.queues[name].declared {
			if d.Set&command.SetAttempt != 0 {
				a.Emit(command.Event{Kind: command.EventSettings, Session: d.session, Name: name})
			}
		}
	}
}
