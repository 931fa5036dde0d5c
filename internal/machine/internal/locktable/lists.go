package locktable

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// What people and their graphs ask for. Nothing can be applied while a question is being
// answered, so an answer looks at little more than it tells, however large the state is.

const (
	// listBytes bounds a LockList, about, as table.MaxPage does: what is beyond goes to the
	// next page. It takes a millisecond or so, in which this replica applies nothing.
	listBytes = 1 << 20

	// A Summary may be asked for every second, by each page and collector that somebody has
	// open.
	someOwners = 8         // holders, and waiters, of each name
	someBytes  = 512 << 10 // of each space, about
)

// List returns a page of the names that are held or waited for, and of all elections that
// are remembered: one without a leader is what somebody may be looking for. It goes on by
// name and not by number, because names come and go between two pages. With live it leaves out
// what ended sessions still have in the backlog (rule 37).
func (l *Table) List(q *command.Query, now uint64, live bool) command.Result {
	n := l.of(q.Space)
	if n == nil {
		return table.Invalid("list: unknown space")
	}
	most := table.MaxPage
	if q.Limit > 0 && q.Limit < table.MaxPage {
		most = int(q.Limit)
	}
	page := command.LockList{Locks: make([]command.LockInfo, 0, min(most, n.len()))}
	size := 0
	for k := range n.from(max(q.Name, q.After)) {
		if !strings.HasPrefix(k.name, q.Name) {
			break
		}
		if k.name == q.After || k.listed && q.Space != command.SpaceElection {
			continue
		}
		if page.More = len(page.Locks) == most || size > listBytes; page.More {
			break
		}
		info := k.info(now, everybody)
		if live && k.dropEnded(&info) && q.Space != command.SpaceElection {
			continue
		}
		size += lockInfoSize(&info)
		page.Locks = append(page.Locks, info)
	}
	return command.Result{Body: command.Append(make([]byte, 0, size), &page)}
}

// dropEnded removes the holders and waiters of ended sessions from the lock's info. It reports
// whether they were the only ones.
func (k *lock) dropEnded(info *command.LockInfo) (emptied bool) {
	open := func(r *request, listed []command.Owner, count *uint64) []command.Owner {
		kept := listed[:0]
		for _, owner := range listed {
			if r.session.Ended {
				*count--
			} else {
				kept = append(kept, owner)
			}
			r = r.next
		}
		return kept
	}
	info.Holders, info.Waiters = open(k.holder, info.Holders, &info.Held), open(k.first, info.Waiters, &info.Waiting)
	return k.held+k.waiting > 0 && info.Held+info.Waiting+info.Delay == 0
}

// Vacancies returns a page of the elections without a leader at a cluster time.
func (l *Table) Vacancies(after string, now uint64) command.Result {
	var page command.LockList
	seen := 0
	for k := range l.of(command.SpaceElection).from(after + "\x00") {
		seen++
		page.More = seen == 20*table.MaxPage || len(page.Locks) == table.MaxPage-1
		if k.holder == nil || page.More {
			page.Locks = append(page.Locks, command.LockInfo{Name: k.name, Free: k.info(now, 0).Free})
		}
		if page.More {
			break
		}
	}
	return command.Result{Body: command.Encode(&page)}
}

// ownerSize is about what an Owner takes in a message.
func ownerSize(o *command.Owner) int { return len(o.Node) + len(o.Label) + len(o.Value) + 32 }

func lockInfoSize(i *command.LockInfo) int {
	n := len(i.Name) + 32
	for _, some := range [][]command.Owner{i.Holders, i.Waiters} {
		for j := range some {
			n += ownerSize(&some[j])
		}
	}
	return n
}

// Summary describes up to most names of each space at a cluster time.
func (l *Table) Summary(now uint64, most int) (all []command.NameSummary) {
	for i := range l.names {
		all = append(all, l.names[i].summary(now, most))
	}
	return all
}

// summary describes the names of a space. Values of leaders may have 64 KiB each, so they
// are left out.
func (n *names) summary(now uint64, most int) command.NameSummary {
	s := command.NameSummary{Used: uint64(n.len()) - n.idle.n, Idle: n.idle.n}
	size := 0
	for _, k := range n.notable(most) {
		info := k.info(now, someOwners)
		for i := range info.Holders {
			info.Holders[i].Value = nil
		}
		if size += lockInfoSize(&info); size > someBytes {
			break
		}
		s.First = append(s.First, info)
	}
	return s
}

// notable returns the names that are worth a look: those with the longest lines, those
// that were waited for the most, others in use, and then those used last. It looks at few
// more than it returns: each of the four is sorted already.
func (n *names) notable(most int) (some []*lock) {
	// The ranked are in this order as they are; among them are names that nobody ever
	// waited for, which have their places further down.
	for _, k := range n.ranked.Smallest(most) {
		if k.contended() {
			some = append(some, k)
		}
	}
	used := uint64(n.len()) - n.idle.n
	for k := range n.from("") {
		// All names in use were seen: there may be very many behind them that are idle.
		if len(some) == most || used == 0 {
			break
		}
		if k.listed {
			continue
		}
		if used--; !k.contended() {
			some = append(some, k)
		}
	}
	for k := n.idle.Last; k != nil && len(some) < most; k = k.use.idle.Prev {
		if !k.contended() {
			some = append(some, k)
		}
	}
	return some
}

// contended reports whether a name was ever waited for.
func (k *lock) contended() bool { return k.use != nil && (k.use.line > 0 || k.use.Waited > 0) }
