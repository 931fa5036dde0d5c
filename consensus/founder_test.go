package consensus

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Protocol 14: a replica whose directory does not know that it has spoken could come back
// without its log and vote again under the same raft id.
func TestNoReplicaRunsBeforeItsDirectoryKnowsThatItMaySpeak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var met atomic.Int64
		c := newCluster(t, 1, func(_ int, cfg *Config) {
			logged := false // the log is made after the last promise of the founding
			cfg.FS.(*vfs.Mem).Fault(func(op vfs.Op) error {
				logged = logged || op.Kind == vfs.OpMkdir && strings.HasSuffix(op.Name, "raft")
				if logged && op.Kind == vfs.OpRename && strings.Contains(op.Name, identityFile) {
					met.Add(1)
					return syscall.EIO
				}
				return nil
			})
		})
		defer c.stop()
		time.Sleep(time.Minute)
		n := c.nodes[0]
		require.EqualValues(t, 1, met.Load())
		require.True(t, n.replica() == nil)
		require.ErrorIs(t, n.engine.Err(), syscall.EIO)
	})
}

// P6: what this node has promised in the founding is on its way to the disk, and that hangs.
func TestACallEndsByItsContextWhileTheDiskHangsInTheFounding(t *testing.T) {
	c := newCluster(t, 1, func(_ int, cfg *Config) { cfg.Expect = 3 })
	defer c.stop()
	n := c.nodes[0]
	writes := make(chan struct{})
	release := make(chan struct{})
	n.fs.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			close(writes)
			<-release
		}
		return nil
	})
	f := n.founder()
	promised := make(chan struct{})
	go func() {
		defer close(promised)
		m := founding.Prepare{Ballot: founding.Ballot{Round: 1, ID: 9}, Digest: f.rules.Digest()}
		_, _ = f.answer(func(s founding.State) (founding.State, founding.Reply) { return s.OnPrepare(&f.rules, m) })
	}()
	<-writes
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := within(10 * time.Millisecond)
		defer cancel()
		_, err := n.engine.Client().Do(ctx, machine.Cmd{Session: 1, Seq: 1, Op: machine.OpAdd})
		ended <- err
	}()
	select {
	case err := <-ended:
		require.ErrorIs(t, err, ErrNoQuorum)
	case <-time.After(3 * time.Second):
		t.Error("it waits for the disk")
	}
	n.fs.Fault(nil)
	close(release)
	<-promised
}
