package workqueue

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// threeNodes are n0, n1 and n2, of which none answers.
type threeNodes struct{ Peers }

func (threeNodes) List() []Peer {
	return []Peer{{Name: "n0", Alive: true}, {Name: "n1", Alive: true}, {Name: "n2", Alive: true}}
}

// backlog is a queue with a free worker, at which so many tasks wait.
type backlog struct {
	quarry
	tasks int
}

func (backlog) room() int                                   { return 1 }
func (backlog) prospects(peers []*origin) ([]*origin, bool) { return peers, true }
func (b backlog) waiting() int                              { return b.tasks }

// idleThief is not started, so that nobody but the test chooses.
func idleThief(node string, tasks int) *thief {
	e := newEnv(node, "", nil, threeNodes{}, slog.New(slog.DiscardHandler))
	th := &thief{}
	th.init(e, newExecutor(e, "jobs", options{}), backlog{tasks: tasks})
	return th
}

func victimsOf(th *thief, draws int) map[string]int {
	asked := map[string]int{}
	for range draws {
		o, _, _ := th.choose(time.Now())
		asked[o.name]++
	}
	return asked
}

// Both draws are the poorer one a quarter of the time. Seen to fail: with one draw.
func TestOfTwoVictimsAtRandomTheRicherOneIsAsked(t *testing.T) {
	th := idleThief("n0", 0)
	for name, left := range map[string]int{"n1": 10, "n2": 1000} {
		th.at(name).answered(&stealAnswer{left: left}, nil, 0, time.Now())
	}
	require.InDelta(t, 3000, victimsOf(th, 4000)["n2"], 300)
}

func TestVictimsThatWereNeverAskedAreComparedByGossip(t *testing.T) {
	th := idleThief("n0", 0)
	for name, tasks := range map[string]int{"n1": 10, "n2": 1000} {
		hinted([]*thief{th}, name, hints([]*thief{idleThief(name, tasks)}))
	}
	require.InDelta(t, 3000, victimsOf(th, 4000)["n2"], 300)
}

func TestNewsThatOvertakeAnEmptyAnswerAreNotForgotten(t *testing.T) {
	o := idleThief("n1", 0).at("n0")
	o.asking, o.fed = true, false
	o.thief.fed("n0", 0)
	o.answered(&stealAnswer{}, nil, 1, time.Now())
	standing, wait := o.look(time.Now())
	require.Equal(t, wealthy, standing)
	require.LessOrEqual(t, wait, maxPause)
}

// An origin starts anew while a report to its old start is under way. The ends of the new
// start's tasks that came meanwhile are still to be told.
func TestAnOldReportTakesNoNewEndsWithIt(t *testing.T) {
	th := &thief{origins: map[string]*origin{}, kick: make(chan struct{}, 1)}
	o := th.at("a")
	o.sending = true
	o.end(&job{number: 1, start: 1}, verdict{end: done})
	var m report
	require.True(t, o.batch(&m))
	th.judge(o, Peer{Name: "a", Boot: 2, Alive: true}, true, time.Now())
	o.end(&job{number: 7, start: 2}, verdict{end: done})
	o.told(len(m.ends))
	require.True(t, o.batch(&m))
	require.EqualValues(t, 7, m.ends[0].number)
	require.EqualValues(t, 1, th.unsent.Load())
}
