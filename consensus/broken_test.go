package consensus

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Nothing is applied any more, and still the whole state is encoded each second.
func TestAFullDiskHasNoStateEncodedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, cfg *Config) { cfg.Retain = Retention{Entries: 1000, Keep: 64 << 10, Snapshot: 1 << 30} })
		defer c.stop()
		n := c.nodes[0]
		require.NoError(t, fill(n, 3))
		n.fs.Fault(func(op vfs.Op) error {
			if strings.Contains(op.Name, "segment.tmp") && (op.Kind == vfs.OpResize || op.Kind == vfs.OpCreate) || strings.Contains(op.Name, ".spare") {
				return syscall.ENOSPC
			}
			return nil
		})
		var err error
		for i := 0; i < 60 && err == nil; i++ {
			ctx, cancel := within(2 * time.Second)
			err = n.put(ctx, "big", strings.Repeat("x", 10<<10))
			cancel()
		}
		t.Log("stuck:", err, "engine:", n.engine.Err())
		v := n.replica()
		seen, applied := map[time.Time]bool{}, v.applied.Load()
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			v.snap.mu.Lock()
			seen[v.snap.at] = true
			v.snap.mu.Unlock()
		}
		require.Equal(t, applied, v.applied.Load())
		require.Less(t, len(seen), 4, "encodings of one and the same state in a minute")
	})
}

// The applier breaks an invariant while it has the machine: the replica ends, and Close returns.
func TestABrokenInvariantInTheApplierLeavesTheMachineUnlocked(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	require.NoError(t, fill(n, 3))
	v := n.replica()
	armed := false
	ctx, cancel := within(5 * time.Second)
	defer cancel()
	_, err := v.subscribe(ctx, watchRequest{place: place{1, "k"}, now: true}, func() {
		if armed {
			armed = false
			panic("an invariant")
		}
	})
	require.NoError(t, err)
	armed = true
	_ = fill(n, 1)
	require.Error(t, n.engine.Err(), "the replica has ended")
	said := make(chan struct{})
	go func() { n.engine.Status(); close(said) }()
	select {
	case <-said:
	case <-time.After(3 * time.Second):
		t.Error("Status hangs: the machine is locked for ever")
	}
	closed := make(chan struct{})
	go func() { n.stop(); close(closed) }()
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Fatal("Close hangs: the machine is locked for ever")
	}
}
