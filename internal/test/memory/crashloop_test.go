//go:build procedures && linux

package memory

import (
	"context"
	"errors"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/workqueue"
)

// The numbers are those of the steps under "Voters run out of memory" in docs/runbooks/out-of-memory.md.
func TestTheManualLeadsOutOfACrashLoop(t *testing.T) {
	const size, purgedQueue = 4000, "mail"
	cli, err := proc.Build(t.TempDir(), "node/cmd/clatter")
	require.NoError(t, err)
	example := sizesOf(t, statefulSet)
	c := startCluster(t, sizes{container: example.container}, true) // as if the limit were set too high
	for range 50 {
		require.NoError(t, submitTo(purgedQueue)(c.ctx, c, randomBatch(size)))
	}

	// 1. The producer stops when this returns.
	c.expectKills.Store(true)
	accepted := c.produceUntilCrashLoop(size)
	t.Logf("%d tasks were accepted, and each voter was killed at least twice", len(accepted))

	// 2.
	c.crash()
	c.watchdogs.Wait()
	c.expectKills.Store(false)
	c.sizes.container *= 2
	c.sizes.visible = true
	c.start()
	c.logPeaks("restarted with more memory")

	c.whileLocking(func() {
		usage := c.runStep(cli, "3")
		require.Contains(t, usage, "memory_bytes")
		require.Contains(t, usage, workedQueue)

		c.runStep(cli, "4")
		require.ErrorIs(t, tasks.write(c.ctx, c, randomBatch(size)), workqueue.ErrFull)
		c.awaitLock()

		c.runStep(cli, "5")
		require.Zero(t, c.unfinished(purgedQueue))
		tasks.requireDrained(c, accepted)
		c.logPeaks("drained")

		// 6.
		for _, p := range c.pods {
			c.await("a small snapshot", func() bool { return p.snapshotBytes() < 150<<20 })
		}

		// 7.
		c.sizes = example
		for _, p := range c.pods {
			require.NoError(t, p.Stop(syscall.SIGTERM))
			p.start()
			c.awaitHealthy()
		}
		require.NoError(t, tasks.write(c.ctx, c, randomBatch(size)))
	})
	c.logPeaks("restarted with the example's sizes")
}

// produceUntilCrashLoop submits tasks and restarts the pods, as a platform would, until each was killed twice.
func (c *cluster) produceUntilCrashLoop(size int) (accepted []identity) {
	ctx, cancel := context.WithCancel(c.ctx)
	var producer sync.WaitGroup
	defer producer.Wait()
	defer cancel()
	producer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			more, _ := tasks.fill(ctx, c, size) // calls may fail while the voters are down
			accepted = append(accepted, more...)
		}
	})
	c.await("a crash loop", func() bool {
		looping := true
		for _, p := range c.pods {
			if p.Exited() {
				p.start()
			}
			looping = looping && p.kills.Load() >= 2
		}
		return looping
	})
	cancel()
	producer.Wait()
	return accepted
}

// snapshotBytes returns the size of the snapshots in the pod's directory.
func (p *pod) snapshotBytes() (size int64) {
	err := filepath.Walk(p.dir, func(path string, file fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the node has just deleted it
			return nil
		}
		if err == nil && filepath.Ext(path) == ".snap" {
			size += file.Size()
		}
		return err
	})
	require.NoError(p.c.t, err)
	return size
}

// runStep runs the commands that the manual shows in a step, confirms their questions, and returns their output.
func (c *cluster) runStep(cli, number string) (output string) {
	_, section, _ := strings.Cut(source(c.t, "docs/runbooks/out-of-memory.md"), "\n## Voters run out of memory\n")
	section, _, _ = strings.Cut(section, "\n#")
	step := regexp.MustCompile(`(?m)^` + number + `\. .*\n(?: .*\n|\n)*`).FindString(section)
	commands := regexp.MustCompile(`(?m)^ +clatter (.*)`).FindAllStringSubmatch(step, -1)
	require.NotEmpty(c.t, commands, "step %s has no commands", number)
	for _, command := range commands {
		out, err := c.command(cli, command[1]+" --yes", proc.Patience)
		require.NoError(c.t, err, "clatter %s: %s", command[1], out)
		output += out
	}
	return output
}

func (c *cluster) command(cli, line string, timeout time.Duration) (string, error) {
	cmd := exec.CommandContext(c.ctx, cli, strings.Fields(line)...)
	cmd.Env = []string{"CLATTER_ADDR=" + strings.Join(c.addrs, ","), "CLATTER_SECRET=" + secret, "CLATTER_TIMEOUT=" + timeout.String()}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
