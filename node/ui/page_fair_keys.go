package ui

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

func (d *dashboard) pauseFairKey(ctx context.Context, a arguments) (string, error) {
	err := d.queues.PauseKey(ctx, a.Name, a.ID, inspect.Indefinitely)
	return fmt.Sprintf("Paused key %s of queue %s", display.Quote(a.ID), a.Name), err
}

func (d *dashboard) resumeFairKey(ctx context.Context, a arguments) (string, error) {
	err := d.queues.ResumeKey(ctx, a.Name, a.ID)
	return fmt.Sprintf("Resumed key %s of queue %s", display.Quote(a.ID), a.Name), err
}
