package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/transport/memnet"
)

// platform runs nodes and commands in this process, in fake time, on a simulated network and simulated disks.
type platform struct {
	*testing.T
	network *memnet.Net
	pods    []*pod

	buildLevel int // of the pods that start; 0 for that of this build
}

// pod is a node that can be started again, with another configuration or disk.
type pod struct {
	*node.Node
	cfg  node.Config
	disk *vfs.Mem
	log  logtest.Buffer
}

func onPlatform(t *testing.T, test func(p *platform)) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // tokens follow the clock only from 2026
		p := &platform{T: t, network: memnet.New(1)}
		p.network.SetAll(memnet.Rule{Delay: time.Millisecond})
		defer func() {
			for _, pod := range p.pods {
				require.NoError(t, pod.Close())
			}
			time.Sleep(time.Hour) // for timers
		}()
		test(p)
	})
}

// deploy starts new pods. Unless cfg has seeds, they form a cluster of their own.
func (p *platform) deploy(count int, cfg node.Config) (pods []*pod) {
	var addrs []string
	for i := range count {
		addrs = append(addrs, fmt.Sprintf("127.0.0.%d:7946", len(p.pods)+i+2))
	}
	if cfg.Join == nil {
		cfg.Join, cfg.Expect = addrs, count
	}
	for _, addr := range addrs {
		cfg.Name, cfg.Listen, cfg.Secret = fmt.Sprint("n", len(p.pods)), addr, testSecret
		added := &pod{cfg: cfg, disk: vfs.NewMem()}
		p.pods, pods = append(p.pods, added), append(pods, added)
	}
	return p.start(pods...)
}

func (p *platform) start(pods ...*pod) []*pod {
	for _, pod := range pods {
		pod.cfg.Logger = slog.New(slog.NewTextHandler(&pod.log, nil))
		n, err := node.Start(seam.With(p.Context(), seam.Env{FS: pod.disk, Listen: p.network.Listen, BuildLevel: p.buildLevel}), pod.cfg)
		require.NoError(p, err)
		pod.Node = n
	}
	return pods
}

func (p *platform) stop(pods ...*pod) []*pod {
	var wg sync.WaitGroup
	for _, pod := range pods {
		wg.Go(func() { _ = pod.Leave(p.within(25 * time.Second)) }) // a platform goes on after an error too
	}
	wg.Wait()
	return pods
}

// emptied gives stopped pods empty directories.
func emptied(pods ...*pod) []*pod {
	for _, pod := range pods {
		pod.disk = vfs.NewMem()
	}
	return pods
}

func (p *platform) ready(pods ...*pod) []*pod {
	p.Helper()
	for _, pod := range pods {
		require.NoError(p, pod.Ready(p.within(time.Minute)))
	}
	return pods
}

func (p *platform) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(p.Context(), d)
	p.Cleanup(cancel)
	return ctx
}

func (p *platform) gauge(at *pod, name string) float64 {
	p.Helper()
	metrics, _ := at.Metrics(p.within(5 * time.Second)) // without a quorum it returns the local ones
	for _, m := range metrics {
		if m.Name == name {
			return m.Samples[0].Value
		}
	}
	p.Fatalf("%s has no metric %s", at.Name(), name)
	return 0
}

// run runs a command line.
func (p *platform) run(args ...string) result {
	var stdout, stderr bytes.Buffer
	listen := func(string) (net.PacketConn, error) { return p.network.Listen("127.0.0.1:0") }
	a := &app{stdin: strings.NewReader(""), stdout: &stdout, stderr: &stderr}
	code := a.run(seam.With(p.Context(), seam.Env{Listen: listen}), append(args, "--secret", testSecret, "--yes"))
	return result{stdout.String(), stderr.String(), code}
}

// ok runs a command that must succeed, and returns its output.
func (p *platform) ok(at *pod, args ...string) string {
	p.Helper()
	r := p.run(append(args, "--addr", at.cfg.Listen)...)
	require.Equal(p, exitOK, r.code, "%q: %+v", args, r)
	return strings.TrimSpace(r.stdout)
}

// finding returns what doctor reports for a check.
func (p *platform) finding(at *pod, check string) doctor.Finding {
	p.Helper()
	r := p.run("doctor", "-o=json", "--addr", at.cfg.Listen)
	var d diagnosis
	require.NoError(p, json.Unmarshal([]byte(r.stdout), &d), r.stderr)
	for _, f := range d.Findings {
		if f.Check == check {
			return f
		}
	}
	p.Fatalf("doctor does not report %s: %s", check, r.stdout)
	return doctor.Finding{}
}

// follow runs the commands that a finding names. Backups go to a temporary directory.
func (p *platform) follow(f doctor.Finding) {
	p.Helper()
	lines := regexp.MustCompile(`'clatter ([^']*)'`).FindAllStringSubmatch(f.Action, -1)
	require.NotEmpty(p, lines, f.Action)
	for _, line := range lines {
		args := strings.Fields(line[1])
		for i, arg := range args {
			if strings.HasSuffix(arg, ".backup") {
				args[i] = p.TempDir() + "/" + arg
			}
		}
		r := p.run(args...)
		require.Equal(p, exitOK, r.code, "%s: %+v", line[0], r)
	}
}
