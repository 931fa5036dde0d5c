package tasktable

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on, a worker that cannot decode a payload hands the task back with its reader. The
// task moves to a line that excludes that reader, so it is ready at once for all other workers and
// costs nothing while there are none.
//
// A reader describes only the payload's type, and a deploy may change the code that decodes it. From version
// 5 on, a refusal therefore does not bind the sessions that were opened after the one that made it. A task
// still needs only one exclusion for any number of equal workers.

const (
	maxExcluded       = 16  // readers of one task
	maxExcludingLines = 256 // of one queue: each start looks at all
)

// exclusion keeps a task from the workers that have one reader.
type exclusion struct {
	reader uint64
	upTo   command.SessionID // the newest session that it applies to; 0 is all, as before version 5
}

func compareExclusions(a, b exclusion) int {
	return cmp.Or(cmp.Compare(a.reader, b.reader), cmp.Compare(a.upTo, b.upTo))
}

func exclusionFields(k *codec.Coder, all *[]exclusion) {
	var readers []uint64
	for _, c := range *all {
		readers = append(readers, c.reader)
	}
	codec.Uint64s(k, &readers)
	for i, reader := range readers {
		if k.Reading {
			*all = append(*all, exclusion{reader: reader})
		}
		if k.Has(version.Fifth) {
			k.Uint64((*uint64)(&(*all)[i].upTo))
		}
	}
}

// exclusionFor returns the exclusion for a refusal that a session has reported.
func (t *Table) exclusionFor(e *command.End, from *owner) exclusion {
	switch {
	case !t.fifth():
		return exclusion{reader: e.Reader}
	case e.Node != "": // the thief's session is unknown, so it has to decline the task again under its own claim
		return exclusion{e.Reader, 1}
	}
	return exclusion{e.Reader, from.id}
}

// decline returns the end that puts a declined task back. It keeps its delay only if the same reader
// might get the task again.
func (q *queue) decline(x *task, e command.End, by exclusion) *command.End {
	l := x.line()
	e.Delay = max(e.Delay, second/10)
	if l.covers(by) {
		return &e
	}
	excluded := slices.DeleteFunc(slices.Clone(l.excluded), func(c exclusion) bool { return c.reader^by.reader <= command.ReaderGeneration })
	overflow := len(excluded) == maxExcluded
	if overflow {
		excluded = nil
	}
	excluded = append(excluded, by)
	slices.SortFunc(excluded, compareExclusions)
	to := &line{needs: l.needs, soft: l.soft, excluded: excluded}
	if _, found := q.find(to); !found && q.excludingLines() >= maxExcludingLines {
		return &e
	}
	q.unchoose(x)
	q.join(x, to)
	if !overflow {
		e.Delay = 0
	}
	return &e
}

// readmit lets every reader have a task again. The task must not be ready.
func (q *queue) readmit(x *task) {
	if l := x.line(); len(l.excluded) > 0 {
		q.unchoose(x)
		q.choose(x, l.needs, l.soft)
	}
}

func (q *queue) excludingLines() (n int) {
	for _, l := range q.choosy {
		if len(l.excluded) > 0 {
			n++
		}
	}
	return n
}

// undecodable counts the ready tasks that some reader has declined.
func (q *queue) undecodable() (n uint64) {
	for _, l := range q.choosy {
		if len(l.excluded) > 0 {
			n += l.standing
		}
	}
	return n
}

func (l *line) excludes(w *worker) bool { return l.covers(exclusion{w.reader, w.owner.id}) }

// covers reports whether the line already excludes all workers that c does.
func (l *line) covers(c exclusion) bool {
	return slices.ContainsFunc(l.excluded, func(o exclusion) bool { return o.reader == c.reader && (o.upTo == 0 || c.upTo <= o.upTo) })
}

// admits reports whether a worker may be given the tasks of the line.
func (l *line) admits(w *worker) bool { return !l.excludes(w) && (l.soft || w.has(l.needs)) }
