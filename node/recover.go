package node

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node/internal/backupfile"
	"github.com/clatter-go/clatter/node/internal/datadir"
)

// Recovered says how far the backup that [Recover] wrote goes.
type Recovered struct {
	Cluster string // the name of the cluster
	Term    uint64 // of the last log entry in the backup
	Index   uint64 // of that entry

	// LeftOut is nil if the backup has the whole log.
	LeftOut *LeftOut
}

// LeftOut is the end of a log that [Recover] could not apply, because a bug in clatter makes the state
// machine panic at its first entry. If that bug stopped every replica, none of these commands was
// acknowledged. It contains no names or values of users.
type LeftOut struct {
	First    uint64         `json:"first"`    // the index of the entry that fails
	Last     uint64         `json:"last"`     // the index of the log's last entry
	Commands map[string]int `json:"commands"` // their number by operation, such as "submit" or "txn"
	Cause    string         `json:"cause"`
	Stack    string         `json:"stack"` // for a bug report
}

// Recover writes a backup of what one directory has ([Config].Dir), for when the others are
// gone: a majority of the voters has lost its disks for good, and what is left of the cluster
// can decide nothing any more. As long as a majority may come back, wait for it, or move its
// disks to other machines: then nothing is lost.
//
//  1. Stop every node that is left, and keep the directories.
//  2. Recover each directory of a voter or standby. Use the backup with the largest Term, and
//     among those the one with the largest Index: it has all that the others have (Raft 5.4.1).
//  3. Start the nodes with empty directories, which founds a new cluster, and give the
//     backup to [Admin.Restore] there.
//
// What only lost voters had is lost: those of the last writes that no survivor was sent yet.
// Writes that ended with [consensus.ErrUnknown] may turn out to have happened.
//
// The same steps get the data out of a cluster whose replicas a bug in clatter has stopped at one log
// entry. The backup then has everything before that entry, and [Recovered].LeftOut describes the rest.
//
// dir is not changed but for a write that was cut off in the middle, as at any start. Errors:
// [ErrDirInUse] while a node runs on it; one that Is fs.ErrNotExist where no node ever ran; a
// [*consensus.DamagedError] with file and offset; one that names a link or special file in dir, which
// is refused as by [Start]; those of w. After an error what was written is of no use.
func Recover(ctx context.Context, dir string, w io.Writer) (Recovered, error) {
	if w == nil {
		return Recovered{}, fmt.Errorf("recover %s: %w: there is nothing to write to", dir, consensus.ErrInvalid)
	}
	files := seam.From(ctx).FS
	if files == nil {
		files = vfs.OS()
	}
	state, err := datadir.Salvage(ctx, files, dir)
	if err != nil {
		return Recovered{}, fmt.Errorf("recover %s: %w", dir, err)
	}
	if _, err := backupfile.Write(ctx, w, state.Cluster, time.Now(), backupfile.InMemory(state.Index, state.Rev, state.State)); err != nil {
		return Recovered{}, fmt.Errorf("recover %s: %w", dir, err)
	}
	return Recovered{Cluster: state.Cluster, Term: state.Term, Index: state.Index, LeftOut: (*LeftOut)(state.LeftOut)}, nil
}
