package machine

import (
	"cmp"
	"math"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// queuedTask is a task as a query lists it.
type queuedTask struct {
	command.TaskInfo
	queue string
}

// ask decodes the answer to a query that must succeed.
func ask(t require.TestingT, m *Machine, q *command.Query, answer command.Message) {
	r := m.Query(q)
	require.Equal(t, command.OK, r.Code)
	require.NoError(t, command.Decode(r.Body, answer))
}

func listQueues(t require.TestingT, m *Machine) []command.QueueEntry {
	var page command.QueueList
	ask(t, m, &command.Query{Kind: command.QueryQueues}, &page)
	require.False(t, page.More)
	return page.Queues
}

// listTasks returns the tasks of a small state in the order of their ids.
func listTasks(t require.TestingT, m *Machine) (all []queuedTask) {
	for _, queue := range listQueues(t, m) {
		q := &command.Query{Kind: command.QueryTasks, Name: queue.Name, Filter: command.TaskFilter{States: math.MaxUint64}}
		for more := true; more; more = q.Seq != 0 {
			var page command.TaskList
			ask(t, m, q, &page)
			for _, x := range page.Tasks {
				all = append(all, queuedTask{x, queue.Name})
			}
			q.Seq = uint64(page.Next)
		}
	}
	slices.SortFunc(all, func(a, b queuedTask) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// taskOf returns a task that must exist.
func taskOf(t require.TestingT, m *Machine, id command.TaskID) command.TaskInfo {
	var page command.TaskList
	ask(t, m, &command.Query{Kind: command.QueryTasks, Name: m.QueueOf(id), Filter: command.TaskFilter{States: math.MaxUint64, IDs: []command.TaskID{id}}}, &page)
	require.Len(t, page.Tasks, 1)
	return page.Tasks[0]
}

func statsOf(t require.TestingT, m *Machine, queue string) (s command.QueueStats) {
	ask(t, m, &command.Query{Kind: command.QueryStats, Name: queue}, &s)
	return s
}

// workerClaims is what one session has claimed of one queue.
type workerClaims struct {
	command.Assignment
	session command.SessionID
}

// listClaims returns the claims of the open sessions, by session and queue.
func listClaims(t require.TestingT, m *Machine) (all []workerClaims) {
	queues := listQueues(t, m)
	for _, id := range table.SortedKeys(m.sessions.byID) {
		for _, queue := range queues {
			w := workerClaims{session: id}
			if ask(t, m, &command.Query{Kind: command.QueryClaims, Session: id, Name: queue.Name}, &w.Assignment); len(w.Tasks) > 0 {
				all = append(all, w)
			}
		}
	}
	return all
}

// maxDemands is how many different demands for workers a queue may have.
const maxDemands = 1000
