package voter

import (
	"context"
	"strconv"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/telemetry/deathlog"
)

// logDeaths logs the tasks that the state machine has declared dead. Only the writer of an entry does,
// because other replicas would repeat it, and may be replaying an old log.
func (v *Voter) logDeaths(out *command.Outcome) {
	if len(out.Deaths) == 0 || out.Stamp.Proposer != v.proposer {
		return
	}
	for _, d := range out.Deaths {
		id := "d" + strconv.FormatUint(uint64(d.ID), 16) // as package workqueue shows it
		if v.deaths.Add(deathlog.Death{Queue: d.Queue, Task: id, Attempt: int(d.Attempts), Cause: d.Cause, Err: d.Err}) {
			v.spawn(func(ctx context.Context) {
				v.deaths.Flush(v.cfg.Logger)
				v.deaths.Run(ctx, v.cfg.Logger)
			})
		}
	}
}
