package soak

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// script is a history in which, by default, each event succeeds in n0.1 and ends before the next starts.
type script []event.Event

// at is the default start of event i of a script.
func at(i int) time.Duration { return time.Duration(i+1) * time.Millisecond }

func (s script) history() *History {
	var h History
	for i, e := range s {
		e.Proc, e.Seq, e.Result = cmp.Or(e.Proc, "n0.1"), uint64(i), cmp.Or(e.Result, event.OK)
		e.Start = cmp.Or(e.Start, at(i))
		e.End = cmp.Or(e.End, e.Start+1)
		h.add(e)
	}
	return &h
}

// remove hides event i without moving the others.
func (s script) remove(i int) { s[i].Kind = "removed" }

// violation is a change to a valid script, and a part of the report that it must cause.
type violation struct {
	want  string
	plant func(script)
}

type checkerCase struct {
	valid      script
	violations []violation
}

func bankCase(kind event.Kind, more ...violation) checkerCase {
	return checkerCase{script{
		0: {Kind: event.Transfer, Key: event.Home, N: 1},
		1: {Kind: event.Transfer, Key: event.Home, Result: event.Unknown},
		2: {Kind: kind, Key: event.Home, N: 2},
		3: {Kind: kind, Key: event.Home, N: 2},
		4: {Kind: kind, Key: event.Far, Proc: "far.1"},
	}, append([]violation{
		{"part of a transaction", func(s script) { s[2].Sum = 7 }},
		{"went back", func(s script) { s[3].N = 1 }},
		{"exceeds the number of transfers", func(s script) { s[1].Result = event.NoEffect }},
	}, more...)}
}

var checkerCases = map[string]checkerCase{
	"registers": {script{
		0: {Kind: event.Put, Key: "k", Value: "a"},
		1: {Kind: event.Put, Key: "k", Value: "b", Result: event.Unknown},
		2: {Kind: event.Get, Key: "k", Value: "a"},
		3: {Kind: event.CAS, Key: "k", Old: "b", Value: "c"},
		4: {Kind: event.CAS, Key: "k", Old: "b", Value: "d", Result: event.Refused},
		5: {Kind: event.FinalGet, Key: "k", Value: "c"},
	}, []violation{
		{"not linearizable", func(s script) { s[2].Value = "" }},
		{"not linearizable", func(s script) { s[1].Result = event.NoEffect }},
		{"not linearizable", func(s script) { s[4].Result = event.OK }},
		{"not linearizable", func(s script) { s[4].Old = "c" }},
		{"not linearizable", func(s script) { s[5].Value = "b" }},
		{"a key is lost", func(s script) { s.remove(5) }},
	}},
	"watches": {script{
		0: {Kind: event.Put, Value: "before", N: 1},
		1: {Kind: event.Synced, N: 1},
		2: {Kind: event.Put, Value: "a", N: 3},
		3: {Kind: event.Put, Value: "b", Result: event.Unknown},
		4: {Kind: event.Synced, N: 2},
		5: {Kind: event.Change, Value: "a", N: 3},
		6: {Kind: event.Change, Value: "b", N: 5},
	}, []violation{
		{"a gap or a repeat", func(s script) { s.remove(5) }},
		{"a gap or a repeat", func(s script) { s[6] = s[5] }},
		{"a gap or a repeat", func(s script) { s[4].N = 3 }},
		{"has no write", func(s script) { s[3].Result = event.Refused }},
		{"two writes", func(s script) { s[5].Value = "b" }},
		{"two revisions", func(s script) { s[6].Value = "a" }},
	}},
	"ephemeral keys": {script{{Kind: event.Ephemeral}, {Kind: event.Ephemeral, Result: event.NoEffect}}, []violation{
		{"is missing", func(s script) { s[0].Result = event.Refused }},
	}},
	"transactions": bankCase(event.Scan,
		violation{"a version is repeated", func(s script) { s[1] = s[0] }},
		violation{"went back", func(s script) { s[2].N = 0 }}),
	"views":   bankCase(event.View),
	"mirrors": bankCase(event.Mirror, violation{"went back", func(s script) { s[3].Proc, s[3].N = "n1.1", 1 }}),
	"counters": {script{
		0: {Kind: event.Add, N: 2, End: at(2)},
		1: {Kind: event.Add, N: 1},
		2: {Kind: event.Add, Result: event.Unknown},
		3: {Kind: event.FinalSum, N: 3},
		4: {Kind: event.NextID, N: 1001},
		5: {Kind: event.NextID, N: 1},
	}, []violation{
		{"a sum is repeated", func(s script) { s[0].N = 1 }},
		{"went back", func(s script) { s[0].End = at(0) }},
		{"went back", func(s script) { s[3].N = 1 }},
		{"exceeds the number of additions", func(s script) { s[3].N = 4 }},
		{"an ID is repeated", func(s script) { s[4].N = 1 }},
	}},
	"crowds": {script{
		0: {Kind: event.Crowd, Sum: 5, N: 6},
		1: {Kind: event.Crowd, N: 4, Result: event.Unknown},
		2: {Kind: event.FinalCrowd, N: 7},
	}, []violation{
		{"are refused", func(s script) { s[2].Kind = event.Overloaded }},
		{"additions are lost", func(s script) { s[2].N = 4 }},
		{"exceeds the number of additions", func(s script) { s[1].N = 0 }},
	}},
	"locks": {script{
		0: {Kind: event.Lock, Token: 1},
		1: {Kind: event.Fenced, Token: 1, N: 1},
		2: {Kind: event.Held, Token: 1, End: at(9)},
		3: {Kind: event.Lock, Token: 2, Start: at(1), End: at(3)},
		4: {Kind: event.Fenced, Token: 1, Result: event.Refused},
		5: {Kind: event.Fenced, Token: 2, N: 2},
	}, []violation{
		{"a token is repeated", func(s script) { s[3].Token = 1 }},
		{"went back", func(s script) { s[2].Start = at(4) }},
		{"went back", func(s script) { s[4].Result = event.OK }},
		{"update is lost", func(s script) { s[5].N = 1 }},
	}},
	"retained locks": {script{
		0: {Kind: event.Retained, Token: 1},
		1: {Kind: event.Retained, Token: 1, End: at(9)},
		2: {Kind: event.Retained, Token: 2, Proc: "n1.1"},
	}, []violation{
		{"two owners", func(s script) { s[2].Token = 1 }},
		{"went back", func(s script) { s[1].Start = at(3) }},
	}},
	"shards": {script{
		0: {Kind: event.Resume},
		1: {Kind: event.Checkpoint, Token: 1},
		2: {Kind: event.Resume, Token: 1, Proc: "n1.1"},
		3: {Kind: event.Checkpoint, Token: 2, Proc: "n1.1"},
		4: {Kind: event.Checkpoint, Token: 1, Result: event.Refused},
	}, []violation{
		{"two owners", func(s script) { s[3].Token = 1 }},
		{"went back", func(s script) { s[2].Token = 0 }},
		{"went back", func(s script) { s[4].Result = event.OK }},
	}},
	"limiters": {slices.Concat(script{
		0: {Kind: event.Strict, Start: time.Hour + event.LimitInterval},
		1: {Kind: event.Leased, End: time.Hour},
		2: {Kind: event.Leased, Start: time.Hour, Result: event.Refused},
	}, slices.Repeat(script{{Kind: event.Strict, Start: time.Hour}, {Kind: event.Leased, Start: time.Hour}}, event.LimitBurst)), []violation{
		{"5 calls were admitted", func(s script) { s[0].Start -= time.Millisecond }},
		{"5 calls were admitted", func(s script) { s[2].Result = event.OK }},
	}},
	"once": {script{
		0: {Kind: event.OnceRun, Token: 1, Value: "interrupted"},
		1: {Kind: event.OnceRun, Token: 2, Value: "stored"},
		2: {Kind: event.Once, Value: "stored"},
		3: {Kind: event.Once, Value: "stored"},
	}, []violation{
		{"last run", func(s script) { s[3].Value = "interrupted" }},
		{"last run", func(s script) { s[3] = event.Event{Kind: event.OnceRun, Token: 3} }},
		{"last run", func(s script) { s[3].Key = "never ran" }},
		{"a token is repeated", func(s script) { s[0].Token = 2 }},
	}},
	"latches": {script{
		0: {Kind: event.CountDown},
		1: {Kind: event.CountDown, Proc: "n1.1"},
		2: {Kind: event.CountDown, Proc: "n2.1", Result: event.Unknown},
		3: {Kind: event.LatchOpen},
	}, []violation{
		{"opened early", func(s script) { s[2].Proc = "n1.2" }},
		{"opened early", func(s script) { s[2].Start = at(4) }},
		{"opened early", func(s script) { s[2].Result = event.NoEffect }},
	}},
	"barriers": {script{
		0: {Kind: event.Enter, N: 1, End: at(3)},
		1: {Kind: event.Enter, N: 1, End: at(3)},
		2: {Kind: event.Enter, Result: event.Unknown},
		3: {Kind: event.Exit, N: 1, End: at(5)},
		4: {Kind: event.Inside, N: 1},
	}, []violation{
		{"started early", func(s script) { s[2].Result = event.NoEffect }},
		{"started early", func(s script) { s[1].Start, s[1].End = at(4), at(5) }},
		{"started early", func(s script) { s[3] = event.Event{Kind: event.Enter, N: 2, End: at(5)}; s[4] = s[3] }},
		{"too many parties", func(s script) { s[2], s[3] = s[0], s[0] }},
		{"another was inside", func(s script) { s[3].End = at(3) }},
	}},
	"tasks": {script{
		0: {Kind: event.Submit, Key: "k", ID: "1"},
		1: {Kind: event.Submit, Key: "k", ID: "1", Result: event.Refused},
		2: {Kind: event.TaskStart, Key: "k", ID: "1", Token: 1},
		3: {Kind: event.TaskStart, Key: "k", ID: "1", Token: 2},
		4: {Kind: event.TaskDone, ID: "1"},
		5: {Kind: event.Submit, Key: "other", ID: "2"},
		6: {Kind: event.TaskDead, ID: "2"},
	}, []violation{
		{"two tasks", func(s script) { s[1].ID = "3" }},
		{"a claim is repeated", func(s script) { s[3].Token = 1 }},
		{"a task is lost", func(s script) { s.remove(4) }},
		{"a task is lost", func(s script) { s.remove(6) }},
	}},
	"schedules": {script{
		0: {Kind: event.Tick, ID: "2", N: 11},
		1: {Kind: event.Tick, ID: "1", N: 10},
		2: {Kind: event.Tick, ID: "1", N: 10},
		3: {Kind: event.Tick, ID: "4", N: 13},
		4: {Kind: event.TickDead, ID: "3"},
	}, []violation{
		{"two tasks", func(s script) { s[2].ID = "5" }},
		{"a tick is missing", func(s script) { s.remove(0) }},
		{"a tick is missing", func(s script) { s[4].ID = "1" }},
	}},
	"sagas": {script{
		0:  {Kind: event.SagaStart},
		1:  {Kind: event.SagaCall, Key: "a"},
		2:  {Kind: event.SagaCall, Key: "b", Value: "a"},
		3:  {Kind: event.SagaCall, Key: "c", Value: "ab"},
		4:  {Kind: event.SagaCall, Key: "C", Value: "ab"},
		5:  {Kind: event.SagaCall, Key: "B", Value: "abC"},
		6:  {Kind: event.SagaCall, Key: "A", Value: "abCB"},
		7:  {Kind: event.SagaEnd, Key: "undone", Value: "abCBA"},
		8:  {Kind: event.SagaCall, N: 1, Key: "a"},
		9:  {Kind: event.SagaCall, N: 1, Key: "a"},
		10: {Kind: event.SagaCall, N: 1, Key: "a"},
		11: {Kind: event.SagaEnd, N: 1, Key: "stuck"},
	}, []violation{
		{"out of order", func(s script) { s[4].Value = "abc" }},
		{"out of order", func(s script) { s[8].Key = "A" }},
		{"wrong outcome", func(s script) { s[7].Key = "done" }},
		{"wrong outcome", func(s script) { s.remove(10) }},
		{"skipped a call", func(s script) { s.remove(5) }},
		{"a run is lost", func(s script) { s.remove(7) }},
	}},
	"two-phase commit": {script{
		0: {Kind: event.Commit, ID: "1"},
		1: {Kind: event.Branch, ID: "1", Key: event.Orders, Value: event.Committed},
		2: {Kind: event.Branch, ID: "1", Key: event.Stock, Value: event.Committed},
		3: {Kind: event.Branch, ID: "1", Key: event.DecisionKey, Value: event.Committed},
		4: {Kind: event.Commit, ID: "2", Result: event.Unknown},
		5: {Kind: event.Branch, ID: "2", Key: event.Orders, Value: event.RolledBack},
	}, []violation{
		{"committed in part", func(s script) { s[2].Value = event.RolledBack }},
		{"committed in part", func(s script) { s.remove(3) }},
		{"wrong outcome", func(s script) { s[0].Result = event.Refused }},
		{"wrong outcome", func(s script) { s[4].Result = event.OK }},
		{"stays prepared", func(s script) { s[5].Value = event.Prepared }},
	}},
	"services": {script{{Kind: event.Register, ID: "a"}, {Kind: event.Lookup, List: []string{"a"}}}, []violation{
		{"unhealthy or unknown", func(s script) { s[1].List = []string{"unhealthy"} }},
		{"listed twice", func(s script) { s[1].List = []string{"a", "a"} }},
	}},
	"nodes": {script{
		0: {Kind: event.Status, Status: &event.NodeStatus{Applied: 5, Hash: 1}},
		1: {Kind: event.Status, Status: &event.NodeStatus{Applied: 5, Hash: 2}, Proc: "far.1"},
	}, []violation{
		{"diverged", func(s script) { s[1].Proc = "n1.1" }},
		{"a worker failed", func(s script) { s[1].Kind = event.Failure }},
	}},
}

func TestEachCheckerAcceptsAValidHistoryAndFindsPlantedViolations(t *testing.T) {
	t.Parallel()
	require.ElementsMatch(t, slices.Collect(maps.Keys(checkers)), slices.Collect(maps.Keys(checkerCases)))
	for name, c := range checkerCases {
		t.Run(name, func(t *testing.T) {
			valid := slices.Concat(c.valid, script{{Kind: event.Done, Key: string(event.Final)}})
			checkers[name](valid.history(), func(text string, evidence ...event.Event) {
				t.Errorf("false alarm: %s: %v", text, evidence)
			})
			for i, v := range c.violations {
				planted := slices.Clone(valid)
				v.plant(planted)
				require.Regexp(t, "(?m)^"+name+": .*"+v.want, fmt.Sprint(planted.history().Check()), "violation %d", i)
			}
		})
	}
}

func TestNothingCountsAsLostInARunThatEndedEarly(t *testing.T) {
	t.Parallel()
	s := script{{Kind: event.Put}, {Kind: event.Submit}, {Kind: event.SagaStart}, {Kind: event.Commit}}
	require.NoError(t, s.history().Check())
}
