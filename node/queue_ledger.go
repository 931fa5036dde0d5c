package node

import (
	"context"

	"github.com/clatter-go/clatter/workqueue"
)

// Own returns the session that Do uses, so that a queue can tell when its declared settings have
// ended with it.
func (l ledger) Own(ctx context.Context) (workqueue.Claimer, error) {
	s, err := l.keeper.Default(ctx)
	if err != nil {
		return nil, err
	}
	return claimer{s}, nil
}
