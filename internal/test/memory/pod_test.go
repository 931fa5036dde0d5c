//go:build procedures && linux

package memory

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
)

// pod is one instance of the service over all its restarts.
type pod struct {
	*proc.Process
	c               *cluster
	name, addr, dir string

	peak  atomic.Int64 // MiB, of the latest process
	kills atomic.Int64 // by the watchdog
}

// start starts a process with the cluster's present sizes, and does not wait for it.
func (p *pod) start() {
	c := p.c
	self, err := os.Executable()
	require.NoError(c.t, err)
	cmd := exec.Command(self)
	if c.capped {
		// RLIMIT_DATA counts every writable private mapping, resident or not, so it is stricter than a cgroup.
		// That includes the whole stack of each thread in a build with cgo, so the stacks are made smaller.
		cmd = exec.Command("sh", "-c", fmt.Sprintf(`ulimit -s 512 && ulimit -d %d && exec "$0"`, c.sizes.container<<10), self)
	}

	cmd.Env = append(c.sizes.env(), folderVariable+"="+c.folder,
		"CLATTER_NAME="+p.name, "CLATTER_LISTEN="+p.addr, "CLATTER_JOIN="+strings.Join(c.addrs, ","),
		fmt.Sprint("CLATTER_EXPECT=", len(c.pods)), "CLATTER_SECRET="+secret)
	if c.store != "" {
		// Backups are more frequent than by default, so that they coincide with the other work.
		cmd.Env = append(cmd.Env, "CLATTER_BACKUP_DIR="+c.store, "CLATTER_BACKUP_INTERVAL=10s", "CLATTER_BACKUP_KEEP_LAST=2", "CLATTER_BACKUP_KEEP_HOURLY=-1", "CLATTER_BACKUP_KEEP_DAILY=-1")
	}
	cmd.Env = append(cmd.Env, c.env...)
	if c.durable {
		cmd.Env = append(cmd.Env, "CLATTER_DIR="+p.dir)
	} else {
		cmd.Env = append(cmd.Env, "CLATTER_IN_MEMORY=true", "CLATTER_JOIN_COMPLETE=true")
	}

	process, limit := proc.Start(c.t, cmd), int64(c.sizes.container)
	p.Process = process
	c.watchdogs.Go(func() { p.watch(process, limit) })
}

// watch reads the kernel's high-water mark, so it also sees a peak between two readings.
func (p *pod) watch(process *proc.Process, limitMiB int64) {
	for ; !process.Exited(); time.Sleep(20 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", process.Cmd.Process.Pid))
		_, field, _ := strings.Cut(string(status), "VmHWM:")
		var kiB int64
		if _, err := fmt.Sscan(field, &kiB); err != nil {
			continue // the process is exiting
		}
		p.peak.Store(kiB >> 10)
		if limitMiB == 0 || kiB <= limitMiB<<10 {
			continue
		}
		p.kills.Add(1)
		if !p.c.expectKills.Load() {
			p.c.t.Errorf("%s is killed, because it has used %d MiB of %d", p.name, kiB>>10, limitMiB)
			p.c.abort()
		}
		process.Kill()
	}

	if p.c.capped {
		p.c.abort() // the process has run out of memory, or the test is over
	}
}

func (p *pod) get(path string) ([]byte, error) {
	client := http.Client{Timeout: proc.Patience}
	res, err := client.Get("http://" + p.addr + path)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s: %s", path, p.name, body)
	}
	return body, errors.Join(err, res.Body.Close())
}

type report struct {
	Raft    node.Status       `json:"raft"`
	Backups node.BackupStatus `json:"backups"`
}

func (p *pod) report() (r report) {
	body, err := p.get("/report")
	require.NoError(p.c.t, err)
	require.NoError(p.c.t, json.Unmarshal(body, &r))
	return r
}
