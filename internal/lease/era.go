package lease

import (
	"context"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
)

// Querier makes linearizable reads.
type Querier interface {
	Query(ctx context.Context, q *command.Query) (command.Result, error)
}

// ReadEra returns the cluster's present era and revision. The caller must be allowed to read the keys below prefix.
func ReadEra(ctx context.Context, cluster Querier, prefix string) (command.Era, command.Rev, error) {
	res, err := cluster.Query(ctx, &command.Query{Kind: command.QueryScan, Name: prefix, Limit: 1})
	if err == nil {
		err = outcome.Refused("read the revision", res)
	}
	return command.EraOfScan(res), res.Rev, err
}
