package ui

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// fairKeys returns the largest keys of a queue, or none if the cluster's version does not count them.
func (d *dashboard) fairKeys(ctx context.Context, queue string) (inspect.FairKeys, error) {
	keys, err := d.queues.FairKeys(ctx, queue)
	if _, early := errors.AsType[*consensus.VersionError](err); early {
		return inspect.FairKeys{}, nil
	}
	return keys, err
}

func (d *dashboard) pauseFairKey(ctx context.Context, a arguments) (string, error) {
	err := d.queues.PauseKey(ctx, a.Name, a.ID, inspect.Indefinitely)
	return fmt.Sprintf("Paused key %s of queue %s", display.Quote(a.ID), a.Name), err
}

func (d *dashboard) resumeFairKey(ctx context.Context, a arguments) (string, error) {
	err := d.queues.ResumeKey(ctx, a.Name, a.ID)
	return fmt.Sprintf("Resumed key %s of queue %s", display.Quote(a.ID), a.Name), err
}
