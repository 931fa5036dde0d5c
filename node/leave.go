package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/membership"
)

// Leave takes leave: it hands tasks back, gives up leaderships and locks, hands
// over raft leadership, tells the others, and closes the node. Functions that run
// under Do or Run are told to stop and waited for: what they hold is freed only after
// they have returned, so one of them may call Leave only with a ctx that ends. A voter's
// seat goes to a standby if there is one, else a voter with a directory keeps it and is
// expected back. Nothing new can be locked or written meanwhile ([consensus.ErrClosed]),
// but for what those functions write with the kv.Guard of their hold.
//
// When ctx ends first it behaves as Close, and says so: what was not handed over is left to
// expire. The last node of a cluster has no quorum left to hand anything to, and waits for one up to
// [Config].SessionTTL: Close is enough there. After Close it is nil.
func (n *Node) Leave(ctx context.Context) error {
	select {
	case <-n.closed:
		return nil
	default:
	}
	if ctx.Err() != nil { // mostly the one that the signal to stop has ended: what still runs is not to blame
		err := fmt.Errorf("leave node %s: the ctx had ended before, nothing is handed over: %w", n.name, context.Cause(ctx))
		return errors.Join(err, n.Close())
	}
	var err error
	// From the roof down, because each needs those after it: the end of a task is reported under a
	// session, and a session is closed by a quorum.
	for _, step := range []func(context.Context) error{
		n.queues.Drain, n.sessions.Leave, n.engine.Leave, n.members.Leave,
	} {
		if err = step(ctx); err != nil {
			break // what is still in use is left to expire: freeing it now would let two use it
		}
	}
	if errors.Is(err, consensus.ErrClosed) || errors.Is(err, membership.ErrClosed) { // Close came in between
		err = nil
	}
	if err != nil {
		err = fmt.Errorf("leave node %s: %w", n.name, err)
	}
	return errors.Join(err, n.Close())
}
