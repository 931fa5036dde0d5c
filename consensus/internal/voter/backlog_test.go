package voter_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// slowDisk writes 1 MB a second while slow is set.
type slowDisk struct {
	vfs.FS
	slow *atomic.Bool
}

type slowFile struct {
	vfs.File
	slow *atomic.Bool
}

func (d slowDisk) Create(name string) (vfs.File, error) { return d.wrap(d.FS.Create(name)) }
func (d slowDisk) Open(name string) (vfs.File, error)   { return d.wrap(d.FS.Open(name)) }

func (d slowDisk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return slowFile{f, d.slow}, nil
}

func (f slowFile) WriteAt(b []byte, at int64) (int, error) {
	if f.slow.Load() {
		time.Sleep(time.Duration(len(b)) * time.Microsecond)
	}
	return f.File.WriteAt(b, at)
}

func TestASlowDiskDelaysWritesButNeitherLocksNorTheLeader(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		// The log writes 256 KiB of zeros ahead of small frames. At Fast pace that alone stalls this disk.
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.FS, cfg.Pace = slowDisk{cfg.FS, &slow}, config.LAN })
		defer c.Stop()
		leader, locker := c.Leader(), enginetest.NewWorker(t, c.Follower(), 0)
		writers := make([]*enginetest.Worker, 80)
		for i := range writers {
			writers[i] = enginetest.NewWorker(t, leader, 0)
		}
		term := leader.Engine.Status().Term
		slow.Store(true)
		defer slow.Store(false)
		var wg sync.WaitGroup
		for i, w := range writers {
			wg.Go(func() {
				r, err := w.Do(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprint(i), Value: make([]byte, 64<<10)}}})
				assert.NoError(t, err)
				assert.Equal(t, command.OK, r.Code)
			})
		}
		for range 3 {
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			assert.NoError(t, locker.LockUnlock())
			assert.Less(t, time.Since(began), 2*time.Second)
		}
		wg.Wait()
		require.Equal(t, term, leader.Engine.Status().Term)
	})
}
