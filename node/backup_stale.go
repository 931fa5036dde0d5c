package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/backupfile"
	"github.com/clatter-go/clatter/node/internal/operator"
)

// SnapshotStale is [Admin.Snapshot] for a cluster that has lost its quorum. It copies the voter or
// standby that has applied the most among those that answer, so the last writes may be missing.
// The error is [consensus.ErrNoQuorum] if none answers.
func (a *Admin) SnapshotStale(ctx context.Context, w io.Writer) error {
	if w == nil {
		return fmt.Errorf("snapshot: %w: there is nothing to write to", consensus.ErrInvalid)
	}
	from, err := a.node.newestReplica(ctx)
	if err == nil {
		_, err = backupfile.Write(ctx, w, a.node.cluster, time.Now(), func(ctx context.Context, to backupfile.Target) error {
			return a.node.engine.LocalState().Fetch(ctx, from, to)
		})
	}
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

// newestReplica returns the name of the node in reach that has applied the most.
func (n *Node) newestReplica(ctx context.Context) (name string, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.stretch(5*time.Second))
	defer cancel()
	peers := slices.DeleteFunc(n.members.Peers(), func(p membership.Peer) bool { return p.State == membership.StateFailed || !p.Note.Spoken })
	answers, errs := make([]struct{ Raft Status }, len(peers)), make([]error, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() {
			var answer []byte
			if answer, errs[i] = n.wire.Call(ctx, p.Name, operator.MethodStatus, nil); errs[i] == nil {
				errs[i] = json.Unmarshal(answer, &answers[i])
			}
		})
	}
	wg.Wait()
	name, applied := n.name, n.engine.Status().Applied
	for i, p := range peers {
		if denied := access.Remote(errs[i]); denied != nil {
			return "", denied
		}
		if answers[i].Raft.Applied > applied {
			name, applied = p.Name, answers[i].Raft.Applied
		}
	}
	if applied == 0 {
		return "", errors.Join(fmt.Errorf("%w, and no voter or standby answers", consensus.ErrNoQuorum), errors.Join(errs...))
	}
	return name, nil
}
