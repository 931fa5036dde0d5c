//go:build upgrade && release8

package main

import "github.com/clatter-go/clatter/internal/command"

// send gives the cluster a command that no public call makes.
func (d *dataset) send(cmd command.Cmd) (command.Result, error) {
	return d.Consensus().Do(d.ctx, cmd)
}
