package node

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/internal/command"
)

// A Report lists 100 names of each kind. Alerts and the doctor must also see the others.

// readAllQueues makes s list every queue. After an error s is unchanged.
func (n *Node) readAllQueues(ctx context.Context, s *State) error {
	if len(s.Queues.First) >= s.Queues.Total {
		return nil
	}
	all := []QueueReport{}
	for q := (command.Query{Kind: command.QueryAllQueues}); ; {
		var page command.QueueList
		if _, err := n.readPage(ctx, q, command.QueryQueues, &page); err != nil {
			return err
		}
		for i := range page.Queues {
			all, q.After = append(all, queueOf(&page.Queues[i].QueueSummary)), page.Queues[i].Name
		}
		if !page.More {
			s.Queues = Excerpt[QueueReport]{len(all), len(all), all}
			return nil
		}
	}
}

// readVacancies adds every vacant election to s. Some may then be listed twice.
func (n *Node) readVacancies(ctx context.Context, s *State) error {
	q := command.Query{Kind: command.QueryVacancies, Space: command.SpaceElection}
	for more := len(s.Elections.First) < s.Elections.Total; more; {
		var page command.LockList
		res, err := n.readPage(ctx, q, command.QueryLocks, &page)
		if err != nil {
			return err
		}
		var idle time.Duration
		if res.N != 0 {
			idle = max(time.Since(time.Unix(0, int64(res.N))), 0)
		}
		for _, l := range page.Locks {
			s.Elections.First, q.After = append(s.Elections.First, election.Info{Name: l.Name, Free: time.Duration(l.Free) + idle}), l.Name
		}
		more = page.More
	}
	return nil
}

// readPage makes a linearizable read. It asks a voter that does not know q for the kind older.
func (n *Node) readPage(ctx context.Context, q command.Query, older command.QueryKind, page command.Message) (command.Result, error) {
	res, err := n.engine.Client().Query(ctx, &q)
	if err == nil && res.Code == command.Unknown {
		again := q
		again.Kind = older
		res, err = n.engine.Client().Query(ctx, &again)
	}
	if err != nil {
		return res, err
	}
	return res, decoded(res, page)
}
