package matrix

import (
	"bytes"
	"os"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
)

func init() {
	column(condition{name: "restore", run: func(c *cell) {
		c.startAll()
		c.warmUp()
		c.rollBack(func() {
			var backup bytes.Buffer
			c.must(c.admin().Snapshot(c.ctx(), &backup))
			// With different distances, the nodes react to the restore in a fixed order.
			c.network.Set(c.a.addr(), c.core.addr(), memnet.Rule{Delay: 20 * time.Millisecond})
			c.addNames(1) // a name that the backup does not have
			c.work(5 * time.Second)
			c.allow(slices.Concat(timeouts, lostLeases, []error{consensus.ErrCompacted})...)
			c.must(c.admin().Restore(c.ctx(), &backup))
		})
	}})
	column(condition{name: "lost_majority", allVote: true, run: func(c *cell) {
		for _, h := range c.home() {
			h.diskless = true
		}
		c.startAll()
		c.lead(c.a)
		c.warmUp()
		c.rollBack(func() {
			c.allow(slices.Concat(timeouts, lostLeases, []error{consensus.ErrCompacted})...)
			lost := []*host{c.b, c.core}
			c.must(together(len(lost), func(i int) error { return lost[i].stop((*node.Node).Close) }))
			c.start(lost...)
		})
	}})
	column(condition{name: "restore_elsewhere", run: func(c *cell) {
		c.startAll()
		c.warmUp()
		c.rollBack(func() {
			var backup bytes.Buffer
			c.must(c.admin().Snapshot(c.ctx(), &backup))
			c.work(period)
			c.allow(slices.Concat(timeouts, lostLeases, []error{consensus.ErrCompacted, site.ErrSiteChanged})...)
			c.closeAll()
			for _, h := range c.home() {
				h.disk = vfs.NewMem()
			}
			if c.backupDir != "" { // the runbook moves the old cluster's folder out of the store first
				c.must(os.RemoveAll(c.backupDir))
				c.must(os.Mkdir(c.backupDir, 0o700))
			}
			c.start(c.core)
			c.must(c.admin().Restore(c.ctx(), &backup))
		})
		c.start(slices.DeleteFunc(c.hosts(), func(h *host) bool { return h == c.core })...)
	}})
}
