//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/clatter-go/clatter/internal/test/external/soak"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// checkStoredState ends a run by reading its state back in every way that an operator can: by a restart
// from snapshots, on a new node, from a backup, and with Recover. It stops all workers.
func (c *cluster) checkStoredState(ctx context.Context) error {
	if err := c.execute(ctx, event.Backlog, 0); err != nil {
		return err
	}
	want, err := c.digest(ctx, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(c.snapshot(ctx, want.Status.Applied), c.stop(syscall.SIGKILL, allHosts...)); err != nil {
		return err
	}
	const added = 1
	err = c.phase(ctx, "restart", c.data, func(p *cluster) error {
		if err := p.requireDigest(ctx, want, homeHosts...); err != nil {
			return err
		}
		if err := errors.Join(p.wipe(ctx, 0, added), p.awaitReplicas(ctx), p.requireDigest(ctx, want, added)); err != nil {
			return fmt.Errorf("a new node: %w", err)
		}
		return p.execute(ctx, event.Backup, added)
	})
	if err != nil {
		return err
	}
	if err := errors.Join(c.restore(ctx, "restore", want), c.recover(ctx, added)); err != nil {
		return err
	}
	return c.restore(ctx, "recover", want)
}

// phase runs check on workers without a workload, whose data directories are in data. Their histories
// are kept apart, because a new cluster repeats log indexes.
func (c *cluster) phase(ctx context.Context, name, data string, check func(*cluster) error) error {
	p := &cluster{Config: c.Config, net: c.net, history: &soak.History{}, epoch: c.epoch, root: c.root, data: data, idle: true}
	p.Dir = filepath.Join(c.root, name)
	p.log(name)
	defer p.close()
	for _, step := range []func() error{
		func() error { return os.MkdirAll(p.Dir, 0o755) },
		func() error { return p.start(allHosts...) },
		func() error { return p.awaitReplicas(ctx) },
		func() error { return check(p) },
		func() error { return p.stop(syscall.SIGKILL, allHosts...) },
		p.history.Check,
	} {
		if err := step(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// restore bootstraps a new cluster and restores the backup file into it.
func (c *cluster) restore(ctx context.Context, name string, want event.Event) error {
	return c.phase(ctx, name, filepath.Join(c.root, name), func(p *cluster) error {
		if err := p.execute(ctx, event.Restore, 0); err != nil {
			return err
		}
		return p.requireDigest(ctx, want, homeHosts...)
	})
}

// recover replaces the backup file with what the directory of a stopped node holds.
func (c *cluster) recover(ctx context.Context, host int) error {
	if out, err := exec.CommandContext(ctx, c.program(), "-recover", "-dir", c.dataDir(host), "-backup", c.backupFile()).CombinedOutput(); err != nil {
		return fmt.Errorf("recover %s: %w\n%s", nodeName(host), err, out)
	}
	return nil
}

// snapshot makes every node of the home site write a snapshot that includes a log index.
func (c *cluster) snapshot(ctx context.Context, index uint64) error {
	if err := c.execute(ctx, event.Ballast, 0); err != nil {
		return err
	}
	includes := func(file string) bool {
		last, err := strconv.ParseUint(strings.TrimSuffix(filepath.Base(file), ".snap"), 16, 64)
		return err == nil && last >= index
	}
	return c.await(ctx, "snapshots", func() (missing []string) {
		for _, i := range homeHosts {
			files, _ := filepath.Glob(filepath.Join(c.dataDir(i), "consensus", "raft", "*.snap")) // a bad pattern matches nothing
			if !slices.ContainsFunc(files, includes) {
				missing = append(missing, nodeName(i))
			}
		}
		return missing
	})
}

func (c *cluster) awaitReplicas(ctx context.Context) error {
	since := c.now()
	return c.await(ctx, "replicas", func() []string { return c.history.Degraded(c.running(), since, standbys) })
}

func (c *cluster) digest(ctx context.Context, host int) (event.Event, error) {
	err := c.execute(ctx, event.Digest, host)
	return c.history.Latest(event.Stored, c.procs[host].name), err
}

func (c *cluster) requireDigest(ctx context.Context, want event.Event, hosts ...int) error {
	for _, i := range hosts {
		got, err := c.digest(ctx, i)
		if err != nil {
			return err
		}
		if got.Value != want.Value {
			return fmt.Errorf("%s has %q, but the run ended with %q", nodeName(i), got.Value, want.Value)
		}
	}
	return nil
}
