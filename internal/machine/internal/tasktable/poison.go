package tasktable

import (
	"bytes"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on, two rules keep a task from being blamed for the faults of its nodes.
//
// A task that has lost a worker starts again only after the next worker has confirmed the claim
// with EndReceived. When many nodes fail together, their sessions end one by one, and the task is
// assigned to those that are left. It has not run there, so those losses do not count.
//
// A task that stores a new checkpoint has made progress, which clears its earlier losses.

// demandReceipt marks a new claim that its worker has to confirm.
func (x *task) demandReceipt(a *table.Step) {
	if x.rank <= scheduler.Lost && a.ClusterVersion >= version.Second {
		x.extra().flags.set(flagUnconfirmed, true)
	}
}

// leftRunning reports whether e comes from a node that leaves while the attempt still runs. From
// version 4 on, the claim then becomes unconfirmed again, so that its expiry is not counted as a loss.
func (t *Table) leftRunning(e *command.End) bool {
	return t.fourth() && e.How == command.EndReceived && e.Interrupted
}

// unconfirmed reports whether the task is claimed and is not to blame if that claim expires.
func (x *task) unconfirmed() bool { return x.more != nil && x.more.flags.has(flagUnconfirmed) }

// progress clears a task of its losses if checkpoint differs from the stored one.
func (t *Table) progress(a *table.Step, x *task, checkpoint []byte) {
	if x.rank > scheduler.Lost || a.ClusterVersion < version.Second || len(checkpoint) == 0 || bytes.Equal(checkpoint, x.extra().checkpoint) {
		return
	}
	if x.owner != nil {
		t.unsuspect(x)
	}
	t.acquit(x)
	x.crashes, x.rank = 0, scheduler.Returned
}

// unsuspect lets the worker of x take another suspect, if x is one.
func (t *Table) unsuspect(x *task) {
	if x.rank != scheduler.Suspect {
		return
	}
	o := x.owner.owner
	o.suspects, o.suspect = o.suspects-1, nil
	t.suspectChanged(o)
}
