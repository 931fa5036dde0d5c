package voter_test

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Nothing is applied any more, and still the whole state is encoded each second.
func TestAFullDiskHasNoStateEncodedTwice(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1, func(_ int, cfg *config.Config) {
			cfg.Retain = config.Retention{Entries: 1000, Keep: 64 << 10, Snapshot: 1 << 30}
		})
		defer c.Stop()
		n := c.Nodes[0]
		require.NoError(t, enginetest.Fill(n, 3))
		n.FS.Fault(func(op vfs.Op) error {
			if strings.Contains(op.Name, "segment.tmp") && (op.Kind == vfs.OpResize || op.Kind == vfs.OpCreate) || strings.Contains(op.Name, ".spare") {
				return syscall.ENOSPC
			}
			return nil
		})
		var err error
		for i := 0; i < 60 && err == nil; i++ {
			ctx, cancel := enginetest.Within(2 * time.Second)
			err = n.Put(ctx, "big", strings.Repeat("x", 10<<10))
			cancel()
		}
		t.Log("stuck:", err, "engine:", n.Engine.Err())
		v := n.Replica()
		seen, applied := map[time.Time]bool{}, v.Applied().Load()
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			seen[v.LastSnapshot()] = true
		}
		require.Equal(t, applied, v.Applied().Load())
		require.Less(t, len(seen), 4, "encodings of one and the same state in a minute")
	})
}

// The applier breaks an invariant while it has the machine: the replica ends, and Close returns.
func TestABrokenInvariantInTheApplierLeavesTheMachineUnlocked(t *testing.T) {
	testsize.Large(t)
	c := enginetest.New(t, 1)
	n := c.Nodes[0]
	require.NoError(t, enginetest.Fill(n, 3))
	v := n.Replica()
	armed := false
	ctx, cancel := enginetest.Within(5 * time.Second)
	defer cancel()
	_, err := v.Subscribe(ctx, protocol.WatchRequest{Subject: protocol.Subject{Topic: 1, Name: "k"}, Now: true}, func() {
		if armed {
			armed = false
			panic("an invariant")
		}
	})
	require.NoError(t, err)
	armed = true
	_ = enginetest.Fill(n, 1)
	require.Error(t, n.Engine.Err(), "the replica has ended")
	said := make(chan struct{})
	go func() { n.Engine.Status(); close(said) }()
	select {
	case <-said:
	case <-time.After(3 * time.Second):
		t.Error("Status hangs: the machine is locked for ever")
	}
	closed := make(chan struct{})
	go func() { n.Stop(); close(closed) }()
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Fatal("Close hangs: the machine is locked for ever")
	}
}
