package main

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// atQuestion is a standard error that calls a function when the command asks.
type atQuestion func()

func (f atQuestion) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "[y/N]") {
		f()
	}
	return len(b), nil
}

func TestALongSearchShowsProgressAndOutlastsTheTimeout(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		_, err := m.queue.SubmitAll(p.Context(), func(yield func(string, []workqueue.TaskOption) bool) {
			for i := 0; i < 12_000 && yield("to ada", nil); i++ {
			}
		})
		require.NoError(p, err)

		// Nothing reads the terminal while fake time passes, so the screen must fit into its buffer.
		screen := func(ctx context.Context, args ...string) result {
			master, tty := openTerminal(p.T)
			var stdout strings.Builder
			code := m.runOn(ctx, nil, &stdout, tty, args...)
			require.NoError(p, tty.Close())
			shown, _ := io.ReadAll(master) // it ends with an error once the terminal is closed
			return result{stdout.String(), string(shown), code}
		}
		require.NotContains(p, screen(p.Context(), "tasks", "list", "mail").stderr, "\x1b", "a short search shows no bar")

		p.network.SetAll(memnet.Rule{Delay: 50 * time.Millisecond})
		search := []string{"tasks", "list", "mail", "--payload=ada", "--limit=0", "--timeout=1500ms"}
		began := time.Now()
		r := screen(p.Context(), search...)
		require.Equal(p, exitOK, r.code, r.stderr)
		require.Greater(p, time.Since(began), 1500*time.Millisecond)
		require.Equal(p, 1+12_000, strings.Count(r.stdout, "\n"))
		require.Regexp(p, `(?s)Searching \[=+ +\] +\d+%  \d+ tasks of 12000 tasks.*\r\x1b\[K$`, r.stderr)

		ctx, cancel := context.WithCancelCause(p.Context())
		defer cancel(nil)
		time.AfterFunc(1500*time.Millisecond, func() { cancel(&interruptedError{os.Interrupt}) })
		r = screen(ctx, search...)
		require.Equal(p, 130, r.code)
		require.Empty(p, r.stdout)
		require.Regexp(p, `(?s)Searching.*\r\x1b\[Kclatter: .*stopped by a signal`, r.stderr)
	})
}
