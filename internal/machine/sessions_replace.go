package machine

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// A process keeps its directory locked for as long as it lives, so a later boot on that directory proves
// that it is gone. Its sessions then end before their TTLs are over, or are suspended if they can be
// resumed. If they are too many for one entry, later entries do the rest.

// replace handles the boot that an OpenSession or Resume names. It reports false if a later one was
// here before: the sender is then a late copy of a process that is gone, and must not open anything.
func (t *sessions) replace(a *apply, from, boot uint64) bool {
	o := t.origins[from]
	if o == nil || o.boot >= boot {
		return o == nil || o.boot == boot
	}
	t.forgetFormer(o)
	o.boot, o.former = boot, table.SortedKeys(o.sessions) // in one order on all replicas (R1)
	t.restarted = append(t.restarted, o)
	for len(o.former) > 0 && !t.endedEnough(a) {
		a.Spent[table.WorkEnding]++
		t.replaceNext(a, o)
	}
	return true
}

// replaceAll continues with the sessions that replace has left.
func (t *sessions) replaceAll(a *apply) {
	for len(t.restarted) > 0 && a.Spend(table.WorkRestart) {
		t.replaceNext(a, t.restarted[0])
	}
}

func (t *sessions) replaceNext(a *apply, o *origin) {
	s := o.sessions[o.former[0]]
	o.former = o.former[1:]
	if len(o.former) == 0 {
		t.forgetFormer(o)
	}
	if s != nil {
		t.replaceOne(a, s)
	}
}

// replaceOne ends or suspends a session if its process is gone.
func (t *sessions) replaceOne(a *apply, s *session) {
	if o := t.origins[s.origin]; o == nil || o.boot == s.OpenedBy.Boot {
		return
	}
	s.BeforeWrite()
	t.detach(s)
	s.origin = 0
	if s.seal != "" {
		s.vacate(a)
	} else {
		t.close(a, s, &command.CloseSession{Lost: true})
	}
}

func (t *sessions) forgetFormer(o *origin) {
	if o.former != nil {
		o.former = nil
		t.restarted = slices.DeleteFunc(t.restarted, func(r *origin) bool { return r == o })
	}
}

// restartFields follows the sessions.
func (t *sessions) restartFields(k *codec.Coder) {
	n := k.Count(len(t.restarted))
	for i := 0; i < n && k.Err == nil; i++ {
		var stored origin
		if !k.Reading {
			stored = *t.restarted[i]
		}
		k.Uint64(&stored.id)
		k.Uint64(&stored.boot)
		codec.Uint64s(k, &stored.former)
		if !k.Reading {
			continue
		}
		o := t.origins[stored.id]
		if o == nil || o.former != nil || len(stored.former) == 0 {
			k.Fail("restart of a node without sessions")
			return
		}
		o.boot, o.former = stored.boot, stored.former
		t.restarted = append(t.restarted, o)
	}
}

// checkBoot reports whether a session is of its directory's boot, or is yet to be replaced.
func (o *origin) checkBoot(s *session) bool {
	_, listed := slices.BinarySearch(o.former, s.ID)
	return o.boot == s.OpenedBy.Boot || (o.boot > s.OpenedBy.Boot && listed)
}
