//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7 && !release8 && !release9

package main

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
)

// send gives the cluster a command that no public call makes.
func (d *dataset) send(cmd command.Cmd) (command.Result, error) {
	return primitive.Keeper(d.Node).Unobserved.Do(d.ctx, cmd, nil)
}

// query asks the cluster what no public call asks.
func (d *dataset) query(q command.Query) (command.Result, error) {
	return primitive.Keeper(d.Node).Unobserved.Query(d.ctx, &q)
}
