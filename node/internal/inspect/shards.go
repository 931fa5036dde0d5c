package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func shardStatus(ctx context.Context, h shard.Host, name string) (shard.Status, error) {
	g, err := shard.Open(h, name, shard.Config{})
	if err != nil {
		return shard.Status{}, err
	}
	return g.Status(ctx)
}

// ShardGroups returns the groups that can be read, and the first error of the others. Each has only
// the shards for which keep is true; nil keeps none.
func ShardGroups(ctx context.Context, h shard.Host, names []string, keep func(shard.Info) bool) (groups []shard.Status, first error) {
	groups = []shard.Status{}
	for _, name := range names {
		if s, err := shardStatus(ctx, h, name); err == nil {
			s.Shards = append([]shard.Info(nil), slices.DeleteFunc(s.Shards, func(i shard.Info) bool { return keep == nil || !keep(i) })...)
			groups = append(groups, s)
		} else if first == nil && !errors.Is(err, shard.ErrNotFound) {
			first = err
		}
	}
	return groups, first
}

// ShardFilter selects shards. An empty field selects all.
type ShardFilter struct{ State, Node, Prefix, After string }

// ShardPage is a group with some of its shards.
type ShardPage struct {
	shard.Status
	Next string `json:"next"`
}

// Shards returns a group with the first shards that match. A limit of 0 is none.
func Shards(ctx context.Context, h shard.Host, group string, f ShardFilter, limit int) (page ShardPage, err error) {
	state, states := shard.State(strings.ToLower(f.State)), []shard.State{
		shard.Running, shard.Starting, shard.Moving, shard.Waiting, shard.Failing, shard.Stuck,
	}
	if state != "" && !slices.Contains(states, state) {
		return page, fmt.Errorf("%w: the state %s is none of %v", consensus.ErrInvalid, display.Quote(f.State), states)
	}
	if page.Status, err = shardStatus(ctx, h, group); err != nil {
		return page, err
	}
	order := strings.Compare
	if !page.Named {
		order = func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }
	}
	page.Shards = slices.DeleteFunc(page.Shards, func(s shard.Info) bool {
		return (state != "" && s.State != state) || (f.Node != "" && s.Owner != f.Node && s.Assigned != f.Node) ||
			!strings.HasPrefix(s.Name, f.Prefix) || order(s.Name, f.After) <= 0
	})
	slices.SortFunc(page.Shards, func(a, b shard.Info) int { return order(a.Name, b.Name) })
	if limit > 0 && len(page.Shards) > limit {
		page.Shards, page.Next = page.Shards[:limit], page.Shards[limit-1].Name
	}
	return page, nil
}

// HidesLock reports whether a list of the locks with a prefix leaves a name out. The locks of shards
// would crowd out all others, so only their own prefix shows them.
func HidesLock(prefix, name string) bool {
	return strings.HasPrefix(name, shard.Prefix) && !strings.HasPrefix(prefix+"/", shard.Prefix)
}
