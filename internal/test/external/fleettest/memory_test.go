package fleettest

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

const lowestMemoryBytes = 64 << 20

// configureMemory gives the pods that start from now on the lowest MemoryBytes.
func (f *fleet) configureMemory() {
	f.configure = func(cfg *node.Config) {
		if f.size == 1 {
			foundAlone(cfg)
		}
		cfg.MemoryBytes = lowestMemoryBytes
	}
}

func (f *fleet) requireMemorySet(p *pod) {
	f.t.Helper()
	time.Sleep(3 * time.Second)
	synctest.Wait()
	limits, err := p.process.Load().Admin().Limits(f.within(time.Minute))
	require.NoError(f.t, err)
	require.Equal(f.t, node.LimitMemoryBytes, limits[0].Name)
	require.EqualValues(f.t, lowestMemoryBytes, limits[0].Max)
}

func TestASuccessorThatOnlySetItsMemoryBytesIsUnused(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		f.cutFromStore(time.Hour, prod...)
		f.write(prod[0], "unsaved")
		f.configureMemory()
		stray := f.elsewhere(f.bucket)
		f.requireMemorySet(stray[0])
		f.stop(sigterm, stray...)
		f.bucket.repair()
		time.Sleep(20 * time.Second)
		f.requireValue("unsaved", f.restartAll()...)
	})
}

func TestMemoryBytesDoesNotBlockTheRestoreOfALargerState(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		for i := range 60 {
			_, err := prod[0].process.Load().KV("large/").Put(f.within(time.Minute), fmt.Sprint(i), make([]byte, 1e6))
			require.NoError(f.t, err)
		}
		f.configureMemory()
		for range 2 { // the second backup has the limit that it exceeds
			next := f.restartAll()
			f.requireValue("old", next...)
			f.requireMemorySet(next[0])
		}
	})
}

func TestMemoryBytesAppliesToAReFormedCluster(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
		f.stop(sigkill, prod[1:]...)
		f.configureMemory()
		next := f.serving(f.start(specsOf(prod[1:]...)...)...)
		f.requireValue("old", next...)
		time.Sleep(20 * time.Second)
		f.requireMemorySet(prod[0])
	})
}
