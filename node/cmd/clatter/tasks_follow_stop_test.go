package main

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

func TestASignalEndsAStreamWhosePipeIsFull(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		m.attempt("a", nil)
		p.ok(m.pod, "kv", "put", "k", "v")

		streams := [][]string{{"tasks", "follow", "mail", "--from=oldest"}, {"kv", "watch", "--initial"}, {"events"}, {"top"}}
		for _, args := range streams {
			unread, pipe := io.Pipe()
			defer func() { _ = unread.Close() }()
			ctx, cancel := context.WithCancelCause(p.Context())
			code := make(chan int, 1)
			go func() { code <- m.runOn(ctx, nil, pipe, pipe, args...) }()

			time.Sleep(time.Minute)
			require.Empty(p, code, "%q must wait for a slow reader", args)
			cancel(&interruptedError{syscall.SIGTERM})
			time.Sleep(10 * time.Second)
			require.Len(p, code, 1, args)
			require.Equal(p, exitOK, <-code, args)
		}
	})
}

func TestAFollowerReportsAReplacedCluster(t *testing.T) {
	for name, dir := range map[string]string{"with directories": "/data", "without": ""} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				m := mailRigOn(p, p.ready(p.deploy(1, node.Config{Dir: dir})...)[0])
				m.attempt("a", nil)
				withCursor := m.background("tasks", "follow", "mail", "--from=oldest")
				withoutCursor := m.background("tasks", "follow", "mail")

				if dir != "" { // a restart is no replacement
					p.stop(m.pod)
					time.Sleep(30 * time.Second)
					p.ready(p.start(m.pod)...)
					time.Sleep(10 * time.Second)
				}

				m = mailRigOn(p, p.ready(p.start(emptied(p.stop(m.pod)...)...)...)[0])
				id := m.attempt("b", dies("new"))
				time.Sleep(time.Minute)

				afterwards := `\S+  gap .*unknown number.*\n\S+  dead +` + id + ` .*\n$`
				require.Regexp(p, `^\S+  done .*\n`+afterwards, withCursor().stdout)
				r := withoutCursor()
				require.Regexp(p, "^"+afterwards, r.stdout)
				require.Equal(p, 1, strings.Count(r.stderr, "has replaced"), r.stderr)
				require.Equal(p, exitOK, r.code)
			})
		})
	}
}
