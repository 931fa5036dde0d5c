//go:build upgrade && release9

package main

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// send gives the cluster a command that no public call makes.
func (d *dataset) send(cmd command.Cmd) (command.Result, error) {
	return hidden.Of(d.Node).Client.Do(d.ctx, cmd, nil)
}

// query asks the cluster what no public call asks.
func (d *dataset) query(q command.Query) (command.Result, error) {
	return hidden.Of(d.Node).Client.Query(d.ctx, &q)
}
