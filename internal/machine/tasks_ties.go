package machine

import (
	"cmp"
	"fmt"
	"slices"
)

// ties is what connects a task with others, and with workers, and what it asks of these.
type ties struct {
	line  *line      // of those who ask for the same labels; nil if it asks for none
	after []TaskID   // tasks that it waits for, or did when it died
	next  []*task    // those that wait for it, in the order of their submits
	own   *Allowance // nil if it has none

	fairKey    string
	untilStart bool // its unique key is free once it is assigned
}

func (x *task) tie() *ties {
	more := x.extra()
	if more.ties == nil {
		more.ties = &ties{}
	}
	return more.ties
}

// own returns what the task has of its own.
func (x *task) own() Allowance {
	if x.more == nil || x.more.ties == nil || x.more.ties.own == nil {
		return Allowance{}
	}
	return *x.more.ties.own
}

// allow keeps it. Tasks that have nothing of their own take no room for it.
func (x *task) allow(own Allowance) {
	if own != (Allowance{}) {
		x.tie().own = new(own)
	}
}

// group keeps a task's FairKey and UntilStart. Tasks that have neither take no room for them.
func (x *task) group(fairKey string, untilStart bool) {
	if fairKey != "" || untilStart {
		x.tie().fairKey, x.more.ties.untilStart = fairKey, untilStart
	}
}

// maxAfter is how many tasks one may wait for.
const maxAfter = 100

// follow makes a task wait for others. One of them that is dead already makes it dead,
// too, as if that had happened a moment later.
func (t *tasks) follow(x *task, after []TaskID) (broken *task) {
	for _, id := range after {
		y := t.byID.at(id)
		switch {
		case y.place == done || y.place == discarded || slices.Contains(x.tie().after, id):
			continue
		case y.place >= stopping:
			broken = cmp.Or(broken, y)
		default:
			y.tie().lead(x)
		}
		x.more.ties.after = append(x.more.ties.after, id)
	}
	return broken
}

// lead files a task that waits, in the order of the submits: a snapshot brings them back
// in that order. It may be there already, if it has died of something else and was redriven.
func (s *ties) lead(x *task) {
	i, found := slices.BinarySearchFunc(s.next, x.id, func(y *task, id TaskID) int { return cmp.Compare(y.id, id) })
	if !found {
		s.next = slices.Insert(s.next, i, x)
	}
}

// wait makes a redriven task wait again for those that are not finished: if they were
// redriven with it, its turn is after theirs once more.
func (t *tasks) wait(x *task) {
	if !x.held() {
		return
	}
	after := x.more.ties.after
	x.more.ties.after = nil
	t.follow(x, slices.DeleteFunc(after, func(id TaskID) bool { return t.byID.at(id) == nil || t.byID.at(id).place >= stopping }))
}

// held reports whether the task waits for others, or did when it died.
func (x *task) held() bool { return x.more != nil && x.more.ties != nil && len(x.more.ties.after) > 0 }

// outcome is how a task has ended that others wait for.
type outcome struct {
	task *task
	how  place
}

// followed lets those go that waited for a finished task, or ends them with it.
func (t *tasks) followed(a *apply, x *task, how place) {
	next := x.more.ties.next
	x.more.ties.next = nil
	for _, y := range next {
		// It has ended meanwhile, or was redriven since and waits for others alone.
		if y.place != waiting && y.place != blocked || !slices.Contains(y.more.ties.after, x.id) {
			continue
		}
		if how != done && how != discarded {
			t.orphan(a, y, x, how)
			continue
		}
		y.changing()
		y.more.ties.after = slices.DeleteFunc(y.more.ties.after, func(id TaskID) bool { return id == x.id })
		if !y.held() && y.place == waiting {
			t.enter(a, y, scheduled)
		}
	}
}

// orphan ends a task that waited for one that has not succeeded.
func (t *tasks) orphan(a *apply, x, broken *task, how place) {
	// With the d that package workqueue puts before an id, so that people can look for it.
	t.conclude(a, x, dead, fmt.Sprintf("it was to run after task d%x, which is %s", uint64(broken.id), placeNames[how]), nil)
}
