package ui

import (
	"context"
	"errors"
	"strconv"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// searchable is a list that a node may be permitted to read only below a prefix. Its page then keeps
// the search field, and shows the refusal in place of the rows.
type searchable[T any] struct {
	list[T]
	Denied string `json:"denied,omitempty"`
}

func searchResult[T any](rows []T, next string, err error) (any, error) {
	if errors.Is(err, consensus.ErrDenied) {
		return searchable[T]{Denied: err.Error() + ". Search for a prefix that this node may read."}, nil
	}
	return searchable[T]{Rows: rows, Next: next}, err
}

type counterRow struct {
	Name  string `json:"name"`
	Value string `json:"value,omitempty"` // only with ReadValues
}

func (d *dashboard) counters(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "counters"); err != nil {
		return nil, err
	}
	counters, next, err := d.queues.Counters(ctx, r.Get("prefix"), r.Get("after"), pageSize)
	rows := make([]counterRow, len(counters))
	for i, c := range counters {
		rows[i].Name = c.Name
		if r.readValues {
			rows[i].Value = strconv.FormatInt(c.Value, 10)
		}
	}
	return searchResult(rows, next, err)
}

func (d *dashboard) addToCounter(ctx context.Context, a arguments) (string, error) {
	delta, err := inspect.ParseWhole("amount", a.Amount)
	if err == nil {
		_, err = d.node.Counter(a.Name).Add(ctx, delta)
	}
	if err == nil {
		inside.Audit(ctx, d.node, audit.ChangeCounter, a.Name)
	}
	return "Added to counter " + display.Text(a.Name), err
}

func (d *dashboard) setCounter(ctx context.Context, a arguments) (string, error) {
	value, err := inspect.ParseWhole("value", a.Amount)
	if err == nil {
		_, err = inspect.SetCounter(ctx, d.node.Counter(a.Name), a.Name, value)
	}
	if err == nil {
		inside.Audit(ctx, d.node, audit.ChangeCounter, a.Name)
	}
	return "Set counter " + display.Text(a.Name), err
}

func (d *dashboard) deleteCounter(ctx context.Context, a arguments) (string, error) {
	return "Deleted counter " + display.Text(a.Name), d.node.Counter(a.Name).Delete(ctx)
}
